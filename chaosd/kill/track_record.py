"""Choose victims by what earlier kills showed: ``after``, and the queue of ``draw: evidence``."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from datetime import datetime
from functools import cache

from msgspec import Struct
from msgspec.structs import replace

from chaosd.calls import CallFailed
from chaosd.config.model import Policy
from chaosd.evidence.outcome import EVIDENCE_SPAN
from chaosd.evidence.selection.caller_retests import CallerRetests
from chaosd.evidence.selection.past_kills import (
    LedgerSummaries,
    PastKill,
    PastKills,
    doubts_from,
    summarize_kills,
)
from chaosd.evidence.selection.prerequisites import unearned_reasons
from chaosd.evidence.selection.queue import Change, Turns
from chaosd.evidence.selection.standings import Standings
from chaosd.history.store import HistoryStore
from chaosd.interfaces import Clock
from chaosd.k8s.owner_keys import ACTIONS
from chaosd.k8s.owner_values import parse_list
from chaosd.kill.history_cache import HistoryCache, PieceCache
from chaosd.kill.measurement_plan import Subject
from chaosd.kill.survey import ReadCandidates, read_candidates
from chaosd.ledger.ledger import Ledger
from chaosd.ledger.store import LedgerStore, LedgerUnusable
from chaosd.reasons import Code, Reason, Reasons
from chaosd.victims.draw import lowest
from chaosd.victims.target import Candidate, Scope, Target


class TrackRecord:
    """Earlier kills, for one draw of one policy."""

    def __init__(
        self,
        policy: Policy,
        past: PastKills,
        now: datetime,
        long_ago: Mapping[str, int],
        policies: Iterable[Policy] = (),
        callers: CallerRetests | None = None,
        *,
        standings: Standings | None = None,
    ) -> None:
        self._standings = standings
        self._policy = policy
        self._past = past
        self._now = now
        has_queue = policy.draw == "evidence"
        self._turns = Turns(policy, past, now, long_ago, policies, callers) if has_queue else None

    def reasons(self, candidate: Candidate, *, is_drawn: bool = False) -> Reasons:
        """Why earlier kills speak against this one. ``is_drawn``: nobody has named the workload."""
        unearned = self._unearned_reasons(candidate)
        return unearned or (self._dead_end_reasons(candidate) if is_drawn else ())

    def _dead_end_reasons(self, candidate: Candidate) -> Reasons:
        name = str(candidate.workload)
        if not (
            self._turns and self._turns.is_dead_end(name, candidate.revision, candidate.annotations)
        ):
            return ()
        detail = (
            f"its last {self._policy.action} couldn't show whether it keeps serving,"
            " and its setup and check are the same"
        )
        return (Reason(Code.NOTHING_TO_SHOW, detail),)

    def _unearned_reasons(self, candidate: Candidate) -> Reasons:
        """What the workload has to survive before the policy may take it."""
        if not self._policy.after:
            return ()
        kills = self._past.of_workload(str(candidate.workload))
        is_asked = self._policy.action in parse_list(candidate.annotations.get(ACTIONS, ""))
        return unearned_reasons(
            self._policy,
            kills,
            candidate.revision,
            self._now,
            is_asked=is_asked,
            possible_proxy=candidate.possible_proxy,
            withdrawals=self._past.withdrawals(str(candidate.workload)),
            standings=self._standings,
        )

    def note(self, candidate: Candidate) -> None:
        """Call this for each candidate of a draw, also for those that aren't eligible."""
        if self._turns:
            self._turns.note(str(candidate.workload), candidate.chart)

    def draw(
        self, eligible: Iterable[Candidate], seed: str, action_id: str, depth: int
    ) -> list[Candidate]:
        """The first ``depth`` candidates. Chance decides between those in the same place."""
        turns = self._turns
        if turns is None:
            return lowest(eligible, seed, action_id, depth)
        may_retest = turns.may_retest()
        retests: dict[str, tuple[Candidate, Change]] = {}

        def noting_retests() -> Iterator[Candidate]:
            for candidate in eligible:
                change = turns.possible_fix(str(candidate.workload), candidate.revision)
                if may_retest and change is not None:
                    retests[candidate.key] = candidate, change
                yield candidate

        def place(candidate: Candidate) -> Sequence[float]:
            return turns.place(str(candidate.workload), candidate.revision, candidate.created)

        def retest_place(candidate: Candidate) -> Sequence[float]:
            _, change = retests[candidate.key]
            return turns.retest_place(str(candidate.workload), candidate.chart, change)

        queue = lowest(noting_retests(), seed, action_id, depth, place)
        # Only half, because all of them may turn out to be spared.
        due = (candidate for candidate, _ in retests.values())
        first = lowest(due, seed, action_id, depth // 2, retest_place)
        return [*{candidate.key: candidate for candidate in (*first, *queue)}.values()][:depth]


class _Stored(Struct, frozen=True):
    kills: Sequence[PastKill] = ()
    long_ago: Mapping[str, int] = {}


class TrackRecords:
    """Reads earlier kills from the history and the ledger."""

    def __init__(self, history: HistoryStore, clock: Clock) -> None:
        self._history = history
        self._clock = clock
        self._stored = HistoryCache[_Stored](clock)
        self._pieces = PieceCache(summarize_kills)
        self._recent = LedgerSummaries()
        self._standings = Standings()

    def of(
        self,
        policy: Policy,
        ledger: Ledger,
        policies: Iterable[Policy] = (),
        callers: CallerRetests | None = None,
    ) -> TrackRecord:
        """Reads nothing for a policy that doesn't go by results. Raises CallFailed.

        Only a draw needs the other ``policies``, and the stuck ``callers``.
        """
        now = self._clock.now()
        if not policy.goes_by_results:
            return TrackRecord(policy, PastKills(()), now, {})
        try:
            stored = self._stored.get(ledger, self._read)
        except CallFailed:
            if policy.after:
                raise
            stored = self._stored.last or _Stored()  # that only affects the order
        past = PastKills.of(stored.kills, ledger, dry_run=policy.dry_run, summaries=self._recent)
        return TrackRecord(
            policy, past, now, stored.long_ago, policies, callers, standings=self._standings
        )

    def refutations(self, ledger: Ledger) -> Callable[[Subject], Subject]:
        """Return a function that adds the requests which a subject's proxy answers by itself.

        It reads the history only for a pod with a sidecar, and never raises.
        """

        @cache
        def read_past() -> PastKills:
            try:
                stored = self._stored.get(ledger, self._read)
            except CallFailed:  # the report and `after` still withdraw the pass
                stored = self._stored.last or _Stored()
            return PastKills.of(stored.kills, ledger, dry_run=False, summaries=self._recent)

        def with_refuted(subject: Subject) -> Subject:
            if not subject.has_sidecars:
                return subject
            since = self._clock.now() - EVIDENCE_SPAN
            kills = read_past().of_workload(str(subject.workload))
            doubts = doubts_from(kill for kill in kills if kill.at >= since)
            return replace(subject, refuted=doubts.refuted_requests(subject.revision))

        return with_refuted

    def with_after(
        self, store: LedgerStore, read: ReadCandidates = read_candidates
    ) -> ReadCandidates:
        """Return a reader of candidates that adds the reasons of ``after`` to those of ``read``."""

        def read_with_after(scope: Scope, target: Target) -> Iterable[Candidate]:
            if not scope.policy.after:
                return read(scope, target)
            find_reasons = self._read_after(scope.policy, store)
            return (
                replace(candidate, reasons=candidate.reasons or find_reasons(candidate))
                for candidate in read(scope, target)
            )

        return read_with_after

    def _read_after(self, policy: Policy, store: LedgerStore) -> Callable[[Candidate], Reasons]:
        try:
            ledger = store.newest().ledger
        except LedgerUnusable:  # as before the first start
            ledger = Ledger()
        try:
            return self.of(policy, ledger).reasons
        except CallFailed as error:  # the permission to read the history is optional
            reason = Reason(Code.UNREADABLE, f"can't read the history for `after`: {error}")
            return lambda _: (reason,)

    def _read(self) -> _Stored:
        sums = self._history.sums(lambda _: None)
        totals = sums.workloads if sums else {}
        kills = self._pieces.read(self._history)
        self._standings.keep_only({kill.workload for kill in kills})
        return _Stored(
            kills=kills,
            long_ago={workload: total.last for workload, total in totals.items()},
        )
