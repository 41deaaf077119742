"""Summarize each workload's past kills: all that the queue and ``after`` need of them."""

from __future__ import annotations

import zlib
from collections.abc import Callable, Iterable, Iterator, Sequence
from datetime import datetime
from hashlib import sha256

import msgspec
from msgspec import Struct

from chaosd.evidence.assessment import assess, assess_intent
from chaosd.evidence.codes import CALLER_STAYS
from chaosd.evidence.hit import Tested
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.proxy_doubts import ProxyDoubts, method_of_pass, proxy_of
from chaosd.evidence.selection.dead_ends import DeadEnd, dead_end_of
from chaosd.history.kinds import kind_of_failure
from chaosd.history.records import Kill
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import Intent, Ledger, Revision, Verdict
from chaosd.ledger.packing import to_json
from chaosd.ledger.proxied import Proxied
from chaosd.ledger.shown import Method

# Created at import: msgspec may crash if two threads decode a type for the first time at once.
_DECODER = msgspec.json.Decoder(Kill)
_MAX_DICTIONARIES = 50
_MAX_DICTIONARY_BYTES = 8192


class PastKill(Struct, frozen=True, gc=False):
    """One attempt, for one of the workloads that it hit or was aimed at.

    ``has_finding``: it showed a failure or a weakness, other than a caller's. ``has_caveat``: it
    was no clean test.
    """

    id: str
    workload: str
    kind: FailureKind
    at: datetime
    policy: str
    revision: Revision
    outcome: Outcome = Outcome.INCONCLUSIVE
    has_finding: bool = False
    has_caveat: bool = False
    proxied: Proxied | None = None
    passed_by: Method | None = None
    """The method of its Service check, if it has survived by that alone, maybe through a proxy."""
    is_unproxied: bool = False
    is_sidecar_pass: bool = False
    """Whether it passed a fault in a sidecar that the policy names."""
    allows_harsher: bool = False
    """Whether it meets a policy's ``after``, judged alone."""
    dead_end: DeadEnd = DeadEnd.NO
    """Whether it would have no verdict again, with the same setup and ``check_settings``."""
    check_settings: str | None = None
    may_have_missed: bool = False
    """Whether it may have hit another container than the application, without being told to."""
    record: bytes | None = None
    """The compressed kill. Only the few workloads with a failure and a later pass need it."""
    dictionary: bytes = b""
    """The zlib dictionary of ``record``, which many kills share."""


def records_of(kills: Iterable[PastKill]) -> Iterator[Kill]:
    """Unpack the whole records of these attempts, as far as they have one."""
    for kill in kills:
        if kill.record:
            yield _DECODER.decode(zlib.decompressobj(zdict=kill.dictionary).decompress(kill.record))


def doubts_from(kills: Iterable[PastKill]) -> ProxyDoubts:
    """What the kills of one workload, oldest first, saw of its proxy."""
    return ProxyDoubts((kill.revision, kill.proxied) for kill in kills)


def summarize_kills(kills: Iterable[Kill]) -> Iterator[PastKill]:
    """Summarize many kills in little memory.

    Most of a record is field names and stock sentences. So the first kill with the same action and
    weaknesses serves as the dictionary for compressing the others.
    """
    dictionaries: dict[tuple[str, ...], bytes] = {}
    for kill in kills:
        key = (kill.action, *(weakness.code for weakness in kill.shown.weaknesses))
        if key not in dictionaries and len(dictionaries) < _MAX_DICTIONARIES:
            dictionaries[key] = to_json(kill)[:_MAX_DICTIONARY_BYTES]
        yield from summarize_kill(kill, dictionaries.get(key, b""))


def summarize_kill(kill: Kill, dictionary: bytes = b"") -> Iterator[PastKill]:
    """Yield a summary of the kill for each workload that it hit or was aimed at.

    The workload that a kill was aimed at has had its turn, whatever came of it.
    """
    assessment = assess(kill)
    compressor = zlib.compressobj(zdict=dictionary)
    record = compressor.compress(to_json(kill)) + compressor.flush()
    aimed = FailureKind(kill.planned or kill.action)
    if kill.workload not in assessment.workloads:
        yield PastKill(kill.id, kill.workload, aimed, kill.at, kill.policy, kill.revision)
    for workload, assessed in assessment.workloads.items():
        outcome = Outcome.FAILED if assessed.is_forgiven else assessed.outcome
        caveats = assessment.caveats_of(workload)
        own = (weakness for weakness in assessed.weaknesses if weakness.code != CALLER_STAYS)
        has_weakness = outcome.is_conclusive and any(own)
        has_failed = outcome is Outcome.FAILED and not assessed.is_callers_fault
        yield PastKill(
            id=kill.id,
            workload=workload,
            kind=aimed if workload == kill.workload else assessed.kind,
            at=kill.at,
            policy=kill.policy,
            revision=assessed.revision,
            outcome=outcome,
            has_finding=has_failed or has_weakness,
            has_caveat=bool(caveats),
            proxied=proxy_of(assessed),
            passed_by=method_of_pass(assessed),
            is_unproxied=assessed.checks.main.result.is_unproxied,
            is_sidecar_pass=outcome.has_passed and assessed.aim.tested is Tested.NAMED_SIDECAR,
            allows_harsher=assessed.allows_harsher,
            dead_end=DeadEnd.NO if caveats else dead_end_of(assessed),
            check_settings=assessed.shown.check_settings,
            may_have_missed=not assessed.aim.tested.can_survive,
            record=record,
            dictionary=dictionary,
        )


def _unforgiven(outcome: Outcome, verdict: str | None) -> Outcome:
    """Count a forgiven kill as failed.

    Only a workload that didn't recover is forgiven. That must not let an older pass count.
    """
    return Outcome.FAILED if verdict == Verdict.FORGIVEN else outcome


def _summarize_intent(intent: Intent) -> Iterable[PastKill]:
    if kill := Kill.of(intent):
        return summarize_kill(kill)
    # It was refused or a dry run, or a full ledger has dropped its measurements.
    kind = kind_of_failure(intent)
    if intent.action != intent.performed:
        kind = FailureKind(intent.action)
    outcome = _unforgiven(assess_intent(intent).outcome, intent.verdict)
    at = intent.reserved_at
    return [PastKill(intent.id, intent.workload, kind, at, intent.policy, intent.revision, outcome)]


class LedgerSummaries:
    """Summarizes an intent only when it has changed. Between two draws, few have."""

    def __init__(self) -> None:
        self._by_id: dict[str, tuple[bytes, list[PastKill]]] = {}

    def read(self, intents: Iterable[Intent]) -> list[PastKill]:
        """Return the summaries of these intents, and forget all others."""
        current = {}
        for intent in intents:
            digest = sha256(to_json(intent)).digest()
            known = self._by_id.get(intent.id)
            if known is None or known[0] != digest:
                known = digest, [*_summarize_intent(intent)]
            current[intent.id] = known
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
        """Add the ledger's attempts to those of the history. Dry runs count only for dry runs."""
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
