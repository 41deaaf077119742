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
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from datetime import datetime
from hashlib import sha256
from sys import intern

import msgspec
from msgspec import Struct
from msgspec.structs import astuple, replace

from chaosd.evidence.assessment import assess, assess_intent
from chaosd.evidence.cascades import MAX_KILLS, BystanderEvidence, Series, find_bystander_evidence
from chaosd.evidence.checks.service import follows_pod
from chaosd.evidence.coverage import Basis
from chaosd.evidence.fleet.finding import Finding
from chaosd.evidence.fleet.later_kills import decides_after, ends_sparing, may_end_sparing
from chaosd.evidence.other_services import has_failing_services
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.proxy_doubts import ProxyDoubts, method_of_pass, proxy_of
from chaosd.evidence.selection.dead_ends import DeadEnd, dead_end_of
from chaosd.evidence.selection.failure import Failure, failure_of
from chaosd.evidence.stuck_callers import PastFreeze, summarize_freeze
from chaosd.evidence.tested_container import Aim, Tested
from chaosd.evidence.weakness_table import CALLER_STAYS
from chaosd.evidence.workload_assessment import WorkloadAssessment
from chaosd.history.kinds import kind_of_failure
from chaosd.history.records import Kill
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import Intent, Ledger, Revision, Verdict
from chaosd.ledger.packing import to_json
from chaosd.ledger.proxied import Proxied
from chaosd.ledger.shown import Method, ServiceCheck
from chaosd.ledger.worker import Worker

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

    # For ``spareFailed``.
    tested_kind: FailureKind | None = None
    """The kind of failure that it really met; None without a conclusive result."""
    dependency: str | None = None
    """What a cut took away from it."""
    failure: Failure | None = None
    """The harm that the workload should be spared from, if there was any."""
    may_end_sparing: bool = False
    """Whether it is a pass: a clear result without a failure, which may end an earlier one."""
    test_hash: int = 0
    """Equal for kills that were measured alike, so that one's pass can stand for the others."""
    worker: Worker | None = None
    """How it exited, if it is a worker and was evicted."""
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
    record: bytes | None = None
    """The compressed kill. It is unpacked only for a workload with a failure and a later pass."""
    dictionary: bytes = b""
    """The zlib dictionary of ``record``, which many kills share."""

    # For the queue.
    has_finding: bool = False
    """Whether it showed a failure or a weakness, other than a caller's."""
    awaits_repeat: bool = False
    """Whether real traffic showed harm or another workload fell, which only a repeat confirms."""
    has_real_harm: bool | None = None
    """Whether real traffic showed harm, or ruled it out; None if it couldn't be judged."""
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


def list_standing_failures(kills: Iterable[PastKill]) -> list[PastKill]:
    """List the failed kills that no later pass has ended. The kills can come in any order."""
    standing: list[PastKill] = []
    for series in group_by_failure(kills).values():
        # Only the whole records tell whether a pass ends a failure. To unpack and judge them is
        # slow, so failures stay packed until a pass follows, and alike ones are compared only once.
        packed: list[PastKill] = []
        alike: dict[Hashable, tuple[Finding, list[PastKill]]] = {}
        for kill in series:
            if kill.failure:
                packed.append(kill)
            elif kill.may_end_sparing and (packed or alike):
                for failed in packed:
                    finding = Finding(_assess_again(failed))
                    key = finding.key, failed.aim, failed.test_hash
                    earlier = alike[key][1] if key in alike else []
                    alike[key] = finding, [*earlier, failed]
                packed = []
                passed = _assess_again(kill)
                for group, (finding, _) in list(alike.items()):
                    if ends_sparing(finding, passed):
                        del alike[group]
        standing += packed
        for _, failures in alike.values():
            standing += failures
    return standing


def group_by_failure(
    kills: Iterable[PastKill],
) -> dict[tuple[str, FailureKind, str | None], list[PastKill]]:
    """Group the conclusive kills by workload, kind and dependency, oldest first."""
    groups: dict[tuple[str, FailureKind, str | None], list[PastKill]] = {}
    # Times are in whole seconds. Within one second, the failure wins.
    for kill in sorted(kills, key=lambda kill: (kill.at, kill.failure is not None)):
        if kill.tested_kind is not None:
            groups.setdefault((kill.workload, kill.tested_kind, kill.dependency), []).append(kill)
    return groups


def _assess_again(kill: PastKill) -> WorkloadAssessment:
    """Unpack a summary's record, and judge its workload in full."""
    (record,) = unpack_records([kill])
    return assess(record).workloads[kill.workload]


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
            worker = assessed.worker if follows_pod(kill.kind) else None
            # Any tenant can restart its pods, so a fall must not lift the victim's dead end.
            awaits_fall = has_fall and summary.dead_end is DeadEnd.NO
            summary = replace(
                summary,
                kind=intended,
                freeze=freeze,
                worker=worker,
                bystander_evidence=beside,
                awaits_repeat=summary.awaits_repeat or awaits_fall,
            )
        yield replace(summary, record=record, dictionary=dictionary)


def summarize_for_sparing(kills: Iterable[Kill], zone: str = "UTC") -> list[PastKill]:
    """Summarize only what ``spareFailed`` needs, for a chaosd without ``after`` or a queue.

    A pass hides all earlier results of the same test, so of a thousand passes only one is kept.
    """
    summaries = [*summarize_kills(kills, zone)]
    standing = {(kill.id, kill.workload) for kill in list_standing_failures(summaries)}
    passes = sorted((kill for kill in summaries if kill.may_end_sparing), key=lambda kill: kill.at)
    last_passes = {_test_of(kill): kill.at for kill in passes}
    last_alike = {(_test_of(kill), kill.test_hash): kill.at for kill in passes}
    compared = _find_compared(summaries)
    return [
        replace(kill, proxied=None, check_settings=None)  # these take memory of their own
        for kill in summaries
        # Other rules need these even if they passed: workers' exits, freezes, harm that has yet to
        # repeat, and the kills in which other workloads are compared.
        if kill.worker
        or kill.freeze
        or kill.awaits_repeat
        or (kill.bystander_evidence and kill.id in compared)
        # An open failure.
        or (kill.id, kill.workload) in standing
        # The last pass among those that were measured alike.
        or (kill.may_end_sparing and kill.at >= last_alike[_test_of(kill), kill.test_hash])
        # Any result since the last pass.
        or (kill.tested_kind and kill.at >= last_passes.get(_test_of(kill), kill.at))
    ]


def _find_compared(kills: Iterable[PastKill]) -> set[str]:
    """Return the IDs of each victim's newest kills, which show who else goes down with it."""
    by_series: dict[Series, list[str]] = {}
    for kill in sorted(kills, key=lambda kill: kill.at, reverse=True):
        if kill.bystander_evidence:
            by_series.setdefault(kill.bystander_evidence.series, []).append(kill.id)
    return {kill_id for ids in by_series.values() for kill_id in ids[:MAX_KILLS]}


def _test_of(kill: PastKill) -> Hashable:
    """Return a key that is equal for the kills that put one workload through the same failure."""
    return kill.workload, kill.tested_kind, kill.dependency, kill.aim


def _summarize_result(
    kill: Kill, assessed: WorkloadAssessment, zone: str, *, has_caveat: bool
) -> PastKill:
    """Summarize what a kill showed of one workload."""
    # Only a workload that didn't recover is forgiven.
    outcome = Outcome.FAILED if assessed.is_forgiven else assessed.outcome
    # A client that stayed on a frozen pod needs the fix itself, so that is no finding here.
    has_own_weakness = any(weakness.code != CALLER_STAYS for weakness in assessed.weaknesses)
    has_failed = outcome is Outcome.FAILED and not assessed.is_callers_fault
    failure = failure_of(kill, assessed, zone)
    return PastKill(
        id=kill.id,
        workload=assessed.workload,
        kind=assessed.kind,
        at=kill.at,
        policy=kill.policy,
        revision=assessed.revision,
        outcome=outcome,
        aim=assessed.aim,
        tested_kind=assessed.kind if assessed.outcome.is_conclusive else None,
        dependency=assessed.dependency,
        failure=failure,
        may_end_sparing=failure is None and may_end_sparing(assessed),
        test_hash=_hash_test(assessed),
        decides_after=decides_after(assessed),
        has_caveat=has_caveat,
        proxied=proxy_of(assessed),
        passed_by=method_of_pass(assessed),
        has_finding=has_failed or (outcome.is_conclusive and has_own_weakness),
        awaits_repeat=any(
            assessed.may_be_chance(weakness.code) for weakness in assessed.weaknesses
        ),
        has_real_harm=assessed.has_real_harm,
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


def _hash_test(assessed: WorkloadAssessment) -> int:
    """Hash how a workload was measured in a kill, as far as that decides what a pass can end."""
    result, shown, witnessed = assessed.checks.main.result, assessed.shown, assessed.witnessed
    door = shown.front_door
    test = (
        (assessed.outcome, assessed.has_withstood, assessed.has_failed_probe),
        (result.served, result.method, result.service, result.port, result.path, result.path_hash),
        sorted({spot.code for spot in assessed.coverage.blind_spots}),
        sorted(shown.passed),
        shown.kept is None,
        door and (door.route, door.served),
        witnessed and (witnessed.tolerance, witnessed.lost),
    )
    return int.from_bytes(sha256(repr(test).encode()).digest()[:7])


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
