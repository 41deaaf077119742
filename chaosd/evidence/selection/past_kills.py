"""Summarize past kills, so that the daemon can keep 90 days of them in memory.

Three settings of a policy need a workload's past before each attempt. ``spareFailed`` doesn't
repeat a kill that failed, ``after`` demands a pass of a gentler kill first, and ``draw: evidence``
puts the workloads in a queue. Reading and judging thousands of records each time would be too slow,
and keeping them whole would take too much memory. So each kill is judged once, and becomes a
:class:`PastKill` with the answers that those rules ask for.

For example, a drain of node n1 that evicts pods of web and api gives three summaries: one for the
node, and one for each workload. If web stopped serving, only its summary has a ``failure``.

Finished kills come from the *history*. The latest attempts come from the *ledger*, chaosd's current
state, in which each is an *intent*. :class:`PastKills` joins the two.
"""

import zlib
from collections.abc import Callable, Iterable, Iterator, Sequence
from datetime import datetime
from hashlib import sha256
from sys import intern

import msgspec
from msgspec import Struct
from msgspec.structs import astuple, replace

from chaosd.evidence.assessment import assess, assess_intent
from chaosd.evidence.cascades import BystanderEvidence, find_bystander_evidence
from chaosd.evidence.coverage import Basis
from chaosd.evidence.fleet.finding import list_findings
from chaosd.evidence.fleet.later_kills import decides_after
from chaosd.evidence.other_services import has_failing_services
from chaosd.evidence.outcome import EVIDENCE_SPAN, Outcome
from chaosd.evidence.past_freeze import PastFreeze, summarize_freeze
from chaosd.evidence.proxy_doubts import ProxyDoubts, method_of_pass, proxy_of
from chaosd.evidence.selection.dead_ends import DeadEnd, dead_end_of
from chaosd.evidence.selection.failure import Failure, failure_of, unclean_exit_of
from chaosd.evidence.tested_container import Aim, Tested
from chaosd.evidence.workload_assessment import WorkloadAssessment
from chaosd.history.kinds import kind_of_failure
from chaosd.history.records import Kill
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import Intent, Ledger, Revision, Verdict
from chaosd.ledger.packing import to_json
from chaosd.ledger.proxied import Proxied
from chaosd.ledger.shown import Method, ServiceCheck

# Created at import: msgspec may crash if two threads decode a type for the first time at once.
_DECODER = msgspec.json.Decoder(Kill)
_MAX_DICTIONARIES = 50
_MAX_DICTIONARY_BYTES = 8192


class PastKill(Struct, frozen=True, gc=False):
    """One attempt, for one of the workloads that it hit or was aimed at."""

    id: str
    workload: str
    kind: FailureKind
    """What the policy intended, if it aimed at this workload. Otherwise what the workload met."""
    at: datetime
    policy: str
    revision: Revision
    """The workload's release, and its *setup*: a hash of its probes, hooks and the like."""
    outcome: Outcome = Outcome.INCONCLUSIVE
    aim: Aim = Aim()
    """What exactly was hit, such as which container."""

    has_finding: bool = False
    """Whether it showed a weakness, a failure or other harm of this workload."""
    record: bytes | None = None
    """The compressed kill. It is unpacked only for a workload with a finding."""
    dictionary: bytes = b""
    """The zlib dictionary of ``record``, which many kills share."""

    # For ``spareFailed``.
    failure: Failure | None = None
    """The harm that the workload should be spared from, if there was any."""
    unclean_exit: Failure | None = None
    """The same for a worker's jobs, which the kill may have cut off."""
    freeze: PastFreeze | None = None
    """What its callers did, if it was frozen."""
    bystander_evidence: BystanderEvidence | None = None
    """What other workloads did, if the kill was aimed at this one."""

    # For ``after``.
    decides_after: bool = False
    """Whether ``after`` goes by this kill, instead of earlier ones of its kind."""
    has_caveat: bool = False
    """Whether it was no clean test."""
    proxied: Proxied | None = None
    """Whether chaosd's test requests got past a proxy in the pod; None without a proxy."""
    passed_by: Method | None = None
    """How chaosd called its Service, if it passed by that alone, so that a proxy could fake it."""
    may_be_false_pass: bool = False
    """Whether it survived only by a path that may have been its health check."""

    # For the queue.
    tested_kind: FailureKind | None = None
    """The kind of failure that it really met, if any."""
    awaits_repeat: bool = False
    """Whether real traffic showed harm or another workload fell, which only a repeat confirms."""
    dead_end: DeadEnd = DeadEnd.NO
    """Whether it would have no verdict again, with the same setup and ``check_settings``."""
    check_settings: str | None = None
    """A hash of the policy's settings and the annotations that chose the test requests."""
    path_hash: str | None = None
    """The hash of the path that its owner had named. Empty if any named path needs a test, and None
    if the record doesn't tell."""

    @property
    def is_sidecar_pass(self) -> bool:
        """Whether the workload passed a fault in a sidecar that the policy names."""
        return self.outcome.has_passed and self.aim.tested is Tested.NAMED_SIDECAR

    @property
    def may_have_missed(self) -> bool:
        """Whether the kill may have missed the application's container, without being told to."""
        return not self.aim.tested.can_survive


def unpack_records(kills: Iterable[PastKill]) -> Iterator[Kill]:
    """Unpack the whole records of these attempts, as far as they have one."""
    for kill in kills:
        if kill.record:
            yield _DECODER.decode(zlib.decompressobj(zdict=kill.dictionary).decompress(kill.record))


def list_recent(kills: Iterable[PastKill], now: datetime) -> list[PastKill]:
    """List the kills that haven't expired."""
    begins = now - EVIDENCE_SPAN
    return [kill for kill in kills if kill.at >= begins]


def collect_proxy_doubts(kills: Iterable[PastKill]) -> ProxyDoubts:
    """Collect which test requests a proxy answers by itself, from a workload's kills in order."""
    return ProxyDoubts((kill.revision, kill.proxied) for kill in kills)


def summarize_kills(kills: Iterable[Kill], zone: str = "UTC") -> Iterator[PastKill]:
    """Summarize many kills in little memory. Failures are dated in ``zone``.

    Most of a record is field names and stock sentences. So the first kill with the same action and
    weaknesses serves as the dictionary for compressing the others.
    """
    dictionaries: dict[tuple[str, ...], bytes] = {}
    for kill in kills:
        key = (kill.action, *(weakness.code for weakness in kill.shown.weaknesses))
        if key not in dictionaries and len(dictionaries) < _MAX_DICTIONARIES:
            dictionaries[key] = to_json(kill)[:_MAX_DICTIONARY_BYTES]
        yield from summarize_kill(kill, zone, dictionaries.get(key, b""))


def summarize_kill(kill: Kill, zone: str = "UTC", dictionary: bytes = b"") -> Iterator[PastKill]:
    """Yield a summary of the kill for each workload that it hit or was aimed at."""
    compressor = zlib.compressobj(zdict=dictionary)
    record = compressor.compress(to_json(kill)) + compressor.flush()
    # Let the kills of one workload share its name and hashes, instead of holding a copy each.
    revision = Revision(*map(intern, astuple(kill.revision)))
    target, policy = intern(kill.workload), intern(kill.policy)
    kill = replace(kill, workload=target, policy=policy, revision=revision)
    assessment = assess(kill)
    intended = FailureKind(kill.planned or kill.action)
    freeze, beside = summarize_freeze(kill), find_bystander_evidence(kill)
    has_fall = bool(beside and beside.bystanders.hurt) or has_failing_services(kill.shown)
    # The workload that a kill was aimed at has had its turn in the queue, even without a result.
    if target not in assessment.workloads:
        turn = PastKill(kill.id, target, intended, kill.at, policy, revision)
        turn = replace(turn, awaits_repeat=has_fall)
        yield replace(
            turn, freeze=freeze, bystander_evidence=beside, record=record, dictionary=dictionary
        )
    for workload, assessed in assessment.workloads.items():
        has_caveat = bool(assessment.caveats_of(workload))
        summary = _summarize_result(kill, assessed, zone, has_caveat=has_caveat)
        if workload == target:
            # Any tenant can restart its pods, so a fall must not lift the victim's dead end.
            awaits_fall = has_fall and summary.dead_end is DeadEnd.NO
            summary = replace(
                summary,
                kind=intended,
                freeze=freeze,
                bystander_evidence=beside,
                awaits_repeat=summary.awaits_repeat or awaits_fall,
            )
        yield replace(summary, record=record, dictionary=dictionary)


def _summarize_result(
    kill: Kill, assessed: WorkloadAssessment, zone: str, *, has_caveat: bool
) -> PastKill:
    """Summarize what a kill showed of one workload."""
    # Only a workload that didn't recover is forgiven.
    outcome = Outcome.FAILED if assessed.is_forgiven else assessed.outcome
    failure, unclean_exit = failure_of(kill, assessed, zone), unclean_exit_of(assessed, zone)
    has_harm = bool(failure or unclean_exit or assessed.is_forgiven)
    return PastKill(
        id=kill.id,
        workload=assessed.workload,
        kind=assessed.kind,
        at=kill.at,
        policy=kill.policy,
        revision=assessed.revision,
        outcome=outcome,
        aim=assessed.aim,
        has_finding=has_harm or any(list_findings(assessed)),
        failure=failure,
        unclean_exit=unclean_exit,
        tested_kind=assessed.kind,
        decides_after=decides_after(assessed),
        has_caveat=has_caveat,
        proxied=proxy_of(assessed),
        passed_by=method_of_pass(assessed),
        awaits_repeat=any(
            assessed.may_be_chance(weakness.code) for weakness in assessed.weaknesses
        ),
        dead_end=DeadEnd.NO if has_caveat else dead_end_of(assessed),
        check_settings=assessed.shown.check_settings,
        may_be_false_pass=_may_be_false_pass(assessed),
        path_hash=_find_path_hash(assessed.checks.main.result),
    )


def _may_be_false_pass(assessed: WorkloadAssessment) -> bool:
    """Whether a workload survived only by a path that may have been its health check."""
    main, witnessed = assessed.checks.main, assessed.witnessed
    if assessed.outcome is not Outcome.SURVIVED or main.basis is not Basis.PATH:
        return False
    return main.result.may_be_health_check and not (witnessed and main.beside(witnessed).is_proof)


def _find_path_hash(check: ServiceCheck) -> str | None:
    """Return ``PastKill.path_hash`` for a kill with this check."""
    if check.path_hash:
        return intern(check.path_hash)
    # Releases up to 0.5.0 stored no hash, but their test of a page still counts.
    has_tested_page = check.method is Method.PATH and not check.may_be_health_check
    return "" if check.service and not has_tested_page else None


def _summarize_intent(intent: Intent, zone: str) -> Iterable[PastKill]:
    """Summarize an attempt from the ledger. Even one that killed nothing counts as a turn."""
    if kill := Kill.of(intent):
        return summarize_kill(kill, zone)
    # It was refused or a dry run, or a full ledger has dropped its measurements.
    kind = kind_of_failure(intent)
    # The turn is for what the policy intended, such as a reboot that ended after its drain.
    if intent.action != intent.performed:
        kind = FailureKind(intent.action)
    is_forgiven = intent.verdict is Verdict.FORGIVEN
    outcome = Outcome.FAILED if is_forgiven else assess_intent(intent).outcome
    at = intent.reserved_at
    turn = PastKill(intent.id, intent.workload, kind, at, intent.policy, intent.revision)
    return [replace(turn, outcome=outcome, decides_after=outcome.is_conclusive)]


class LedgerSummaries:
    """Summarizes an intent only when it has changed. Between two draws, few have."""

    def __init__(self, zone: str = "UTC") -> None:
        self._zone = zone
        self._by_id: dict[str, tuple[bytes, list[PastKill]]] = {}
        """The hash of each intent as it was summarized, and its summaries."""

    def read(self, intents: Iterable[Intent]) -> list[PastKill]:
        """Return the summaries of these intents, and forget all others."""
        current = {}
        for intent in intents:
            digest = sha256(to_json(intent)).digest()
            cached_digest, summaries = self._by_id.get(intent.id, (None, []))
            if cached_digest != digest:
                summaries = [*_summarize_intent(intent, self._zone)]
            current[intent.id] = digest, summaries
        self._by_id = current
        return [kill for _, kills in current.values() for kill in kills]


class PastKills:
    """The attempts of the history and of the ledger, by workload."""

    def __init__(
        self, kills: Iterable[PastKill], withdrawals: Callable[[str], Sequence[int]] = lambda _: ()
    ) -> None:
        self.withdrawals = withdrawals
        """When a person withdrew a workload's failures, in Unix seconds."""
        self.all = sorted(kills, key=lambda kill: kill.at)
        """Oldest first."""
        self._by_workload: dict[str, list[PastKill]] = {}
        for kill in self.all:
            self._by_workload.setdefault(kill.workload, []).append(kill)

    @classmethod
    def of(
        cls,
        stored: Sequence[PastKill],
        ledger: Ledger,
        *,
        dry_run: bool,
        summaries: LedgerSummaries | None = None,
    ) -> PastKills:
        """Add the ledger's attempts to those of the history. Dry runs count only for dry runs.

        If both have a kill, the ledger's is the newer record, unless a full ledger has
        *abridged* it by dropping its measurements.
        """
        stored_ids = {kill.id for kill in stored}
        intents = {
            intent.id: intent
            for intent in ledger.all_intents()
            if dry_run or not intent.dry_run
            if not (intent.is_abridged and intent.id in stored_ids)
        }
        recent = (summaries or LedgerSummaries()).read(intents.values())
        older = (kill for kill in stored if kill.id not in intents)
        return cls([*older, *recent], ledger.withdrawals)

    def of_workload(self, workload: str) -> Sequence[PastKill]:
        """Return a workload's attempts, oldest first."""
        return self._by_workload.get(workload, ())
