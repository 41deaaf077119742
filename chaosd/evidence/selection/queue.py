"""Choose which workload a policy with ``draw: evidence`` tests next.

By chance alone, some of 300 services would wait months for a test, and a team that has just made a
fix would wait as long to see it confirmed. So the workloads take turns: overdue ones first, then
new ones, then the oldest tests. One kill in three may skip the queue, to retest a possible fix.

For example, web dropped connections last week, and has a new preStop hook today. It goes first.
Next comes cart, which was never tested, and then api, whose last test is a month old.

Nothing is stored for the queue. For each draw, the daemon builds :class:`Turns` from past kills,
and sorts its candidates by the keys that it returns. A *finding* is a kill that showed a failure or
a weakness. A *setup* is a workload's probes, hooks, resources and so on, and a *release* is any
other rollout. A kill is a *retest* if the workload had a finding before it, and had changed since.
So is a gentler kill that ``after`` demands before that test, and a freeze that could confirm a
client's fix, and the first test of a newly named path. docs/report.md explains the queue to users.

A custom kind without a known setup shows no change, so its fixes get no priority. Workloads that
are spared only once their pods are read, as by a full budget, stay at the head of the queue. So an
attempt limits how many of them it passes, and then picks at random.
"""

from collections.abc import Iterable, Mapping, Sequence, Set
from datetime import UTC, datetime, timedelta
from enum import IntEnum
from itertools import islice

from msgspec import Struct, field

from chaosd.config.model import Policy
from chaosd.evidence.outcome import EVIDENCE_SPAN
from chaosd.evidence.selection.caller_retests import CallerRetests
from chaosd.evidence.selection.dead_ends import MAX_TEMPORARY_ERRORS, DeadEnd, hash_check_settings
from chaosd.evidence.selection.past_kills import PastKill, PastKills, list_recent
from chaosd.evidence.selection.standings import (
    RetestReason,
    Retests,
    Standings,
    Unsettled,
    list_retests,
)
from chaosd.history.kinds import intended_kind
from chaosd.history.revision import has_new_release, has_new_setup
from chaosd.k8s.owner_keys import CHECK_PATH
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import Revision
from chaosd.ledger.request_path import hash_path

_KILLS_PER_RETEST = 3
_MAX_UNJUDGED_RETESTS = 3
"""After so many retests whose real traffic couldn't be judged, a workload waits for its turn."""
_AGING_AFTER_RELEASE = 3
"""A test counts as so many times older once there is a newer release."""


_RETEST_GAPS = {
    RetestReason.SETUP: timedelta(days=7),
    RetestReason.FORGIVEN: timedelta(0),
    RetestReason.RELEASE: timedelta(days=14),
    RetestReason.NONE: timedelta(days=7),
    RetestReason.PATH: timedelta(days=1),
}
"""The least time between two retests for the same kind of change, so that a workload which changes
all the time can't keep the front of the queue."""


class _QueuePart(IntEnum):
    """The parts of the queue, in order."""

    OVERDUE = 0
    """Its last test has expired, or it is older than 90 days and has had none."""
    NEW = 1
    """It is younger, and has had no test."""
    TESTED = 2


class _TurnsTaken(Struct, gc=False):
    """The turns that a workload has had for one kind of failure, and which of them were retests."""

    unsettled: Unsettled = field(default_factory=Unsettled)
    withdrawals: Sequence[int] = ()
    """When ``chaosd forgive`` withdrew the workload's failures, in Unix seconds."""
    kinds: set[FailureKind | None] = field(default_factory=set)
    """The kinds of failure that these turns came to."""
    harsher: Set[FailureKind] = frozenset()
    """The kinds that come ``after`` this one."""
    last_turn: PastKill | None = None
    """The newest kill. Even one without a result counts, so that nobody is killed over and over."""
    last_clear: PastKill | None = None
    """The newest kill that passed or had a finding."""
    retested_at: dict[RetestReason, datetime] = field(default_factory=dict)
    """When each kind of change last got a retest."""
    retest_ids: set[str] = field(default_factory=set)
    unjudged_retests: int = 0
    """How many turns have come since the last one whose harm may be chance."""

    def add(self, kill: PastKill) -> None:
        """Take in the workload's next turn."""
        due = self.unsettled.due_before.get(kill.id, ())
        change = self.find_change(due, kill.revision, kill.at, kill.path_hash)
        if change is not None:
            self.retested_at[change] = kill.at
            self.retest_ids.add(kill.id)
        self.kinds.add(kill.tested_kind)
        self.unjudged_retests = 0 if kill.awaits_repeat else self.unjudged_retests + 1
        self.last_turn = kill
        if kill.has_finding or kill.outcome.has_passed:
            self.last_clear = kill

    def find_change(
        self, due: Retests, revision: Revision, now: datetime, path_hash: str | None
    ) -> RetestReason | None:
        """Return why a workload deserves a retest, with this revision and named path, or None."""
        reasons = {reason for kind, reason in due if kind in self.kinds}
        # A new setup has to earn the harsher failures again. So their findings need this gentler
        # kill first, unless the setup has had it.
        is_new = self.last_clear is None or has_new_setup(self.last_clear.revision, revision)
        if is_new and any((kind, RetestReason.SETUP) in due for kind in self.harsher):
            reasons.add(RetestReason.SETUP)
        if last := self.last_turn:
            # Forgiving earns one turn, whatever comes of it.
            if not any(last.at.timestamp() < at <= now.timestamp() for at in self.withdrawals):
                reasons.discard(RetestReason.FORGIVEN)
            if self.unjudged_retests >= _MAX_UNJUDGED_RETESTS:
                reasons.discard(RetestReason.NONE)
            if last.awaits_repeat:
                reasons.add(RetestReason.NONE)
            if path_hash and last.path_hash not in (None, path_hash):
                reasons.add(RetestReason.PATH)
        return min(reasons, default=None)


def _find_harsher_kinds(kind: FailureKind, policies: Sequence[Policy]) -> set[FailureKind]:
    """Return the kinds of failure whose policies wait for this one, directly or through others."""
    kinds = {kind}
    while True:
        waiting = {intended_kind(policy) for policy in policies if kinds & {*policy.after}}
        if waiting <= kinds:
            return kinds - {kind}
        kinds |= waiting


class Turns:
    """The queue of one policy at one moment.

    ``long_ago`` has the last kill of workloads whose records have expired, in Unix seconds.
    ``policies`` are all that are configured. ``callers`` knows the clients that are stuck on frozen
    pods. Methods take a workload's present release and setup as ``revision``.
    """

    def __init__(
        self,
        policy: Policy,
        past: PastKills,
        now: datetime,
        long_ago: Mapping[str, int],
        policies: Iterable[Policy] = (),
        callers: CallerRetests | None = None,
        standings: Standings | None = None,
    ) -> None:
        self._standings = standings or Standings()
        self._callers = callers or CallerRetests()
        self._policy = policy
        self._kind = intended_kind(policy)
        self._harsher = _find_harsher_kinds(self._kind, [*policies])
        self._past = past
        self._now = now
        self._long_ago = long_ago
        self._states: dict[str, _TurnsTaken] = {}
        self._group_retests: dict[tuple[str, str], float] = {}
        """When each namespace and each Helm chart last had a retest, in Unix seconds."""

    def _list_turns(self, workload: str) -> list[PastKill]:
        """List a workload's kills that count as its turns under this policy, oldest first."""
        # A policy with ``take`` aims at several pods. Its kills count for it, however many pods
        # they came to.
        own = self._policy.name if self._policy.take else None
        kills = self._past.of_workload(workload)
        return [kill for kill in kills if kill.kind == self._kind or kill.policy == own]

    def _state_of(self, workload: str) -> _TurnsTaken:
        """Replay a workload's past kills, once for each draw."""
        kills = self._past.of_workload(workload)
        if not kills:
            return _TurnsTaken()
        if workload not in self._states:
            withdrawals = self._past.withdrawals(workload)
            unsettled = self._standings.judge(list_recent(kills, self._now), withdrawals)
            state = _TurnsTaken(unsettled, withdrawals, {self._kind}, self._harsher)
            for kill in self._list_turns(workload):
                state.add(kill)
            self._states[workload] = state
        return self._states[workload]

    def place(
        self, workload: str, revision: Revision, created: datetime | None = None
    ) -> tuple[int, float]:
        """Return a workload's sort key: first overdue ones, then new ones, then the oldest test."""
        last = self._state_of(workload).last_turn
        if last is None:
            # New workloads come last among the untested. Preview environments come and go all day,
            # and must not keep an expired test from its turn.
            is_new = created is None or self._now - created <= EVIDENCE_SPAN
            if workload not in self._long_ago and is_new:
                return _QueuePart.NEW, 0
            return _QueuePart.OVERDUE, self._long_ago.get(workload, 0)
        age = self._now - last.at
        if age > EVIDENCE_SPAN:
            return _QueuePart.OVERDUE, last.at.timestamp()
        if has_new_release(last.revision, revision):
            age *= _AGING_AFTER_RELEASE
        return _QueuePart.TESTED, -age.total_seconds()

    def is_dead_end(
        self, workload: str, revision: Revision, annotations: Mapping[str, str]
    ) -> bool:
        """Whether the policy would repeat a crash or freeze that couldn't show if it serves."""
        kills = self._past.of_workload(workload)
        settings = hash_check_settings(self._policy, annotations) if kills else None
        if settings is None:
            return False
        # Other settings or annotations could give a better test, so only kills with these count.
        alike = (
            kill
            for kill in reversed(kills)
            if (kill.kind, kill.check_settings) == (self._kind, settings)
        )
        last = next(alike, None)
        if last is None or last.dead_end is DeadEnd.NO or self._now - last.at > EVIDENCE_SPAN:
            return False
        # An error such as a rate limit may pass, so it has to repeat first.
        has_met_error = last.dead_end is DeadEnd.IF_ERROR_LASTS
        if has_met_error and not _has_error_lasted(last, alike):
            return False
        if (last.may_have_missed or has_met_error) and has_new_release(last.revision, revision):
            return False  # the fix may be in an annotation or the image, which the setup omits
        has_changed = has_new_setup(last.revision, revision)
        return not has_changed and self.possible_fix(workload, revision) is None

    def may_retest(self) -> bool:
        """Whether the next kill may skip the queue: one may in each three of the policy's kills."""
        # The groups of three count from the start of the month, which the history always has.
        month = self._now.astimezone(UTC).replace(day=1, hour=0, minute=0, second=0, microsecond=0)
        # A kill has a summary for each workload. That of its target is first, so here it wins.
        by_id = {
            kill.id: kill
            for kill in reversed(self._past.all)
            if kill.policy == self._policy.name and kill.at >= month
        }
        newest_first = list(by_id.values())
        for kill in newest_first[: len(newest_first) % _KILLS_PER_RETEST]:
            own_retests = self._state_of(kill.workload).retest_ids
            if kill.id in own_retests or kill.id in self._callers.stuck.retest_ids:
                return False
        return True

    def possible_fix(
        self, workload: str, revision: Revision, annotations: Mapping[str, str] = frozendict()
    ) -> RetestReason | None:
        """Return the change for which the workload is due for a retest, if any.

        A newly named path is only noticed with the workload's ``annotations``.
        """
        state = self._state_of(workload)
        due = list_retests(state.unsettled.findings, revision)
        change = state.find_change(due, revision, self._now, hash_path(annotations.get(CHECK_PATH)))
        if change is not None:
            retested_at = state.retested_at.get(change)
            if retested_at is None or self._now - retested_at >= _RETEST_GAPS[change]:
                return change
        # A retest that couldn't be judged hasn't been one, so the next needn't wait for a week.
        is_doubted = any((kind, RetestReason.NONE) in due for kind in state.kinds)
        if is_doubted and 0 < state.unjudged_retests < _MAX_UNJUDGED_RETESTS:
            return RetestReason.NONE
        # The workload itself isn't due, but its freeze may confirm the fix of a stuck client.
        return RetestReason.RELEASE if self._callers.may_skip_queue(workload) else None

    def note(self, workload: str, chart: str | None) -> None:
        """Count a workload's last retest for its namespace and its Helm chart.

        Call this for all candidates, eligible or not, before :meth:`retest_place`.
        """
        if retested_at := self._state_of(workload).retested_at:
            at = max(retested_at.values()).timestamp()
            for group in _list_groups(workload, chart):
                self._group_retests[group] = max(self._group_retests.get(group, 0), at)

    def retest_place(
        self, workload: str, chart: str | None, change: RetestReason
    ) -> Sequence[float]:
        """Return a workload's sort key among those that are due for a retest.

        The likeliest fix comes first. Then charts and namespaces take turns, and then the oldest
        finding goes first.
        """
        times = [self._group_retests.get(group, 0) for group in _list_groups(workload, chart)]
        findings = self._state_of(workload).unsettled.findings
        newest_finding_at = max((tracked.at.timestamp() for tracked in findings), default=0)
        return change, max(times), min(times), newest_finding_at


def _list_groups(workload: str, chart: str | None) -> list[tuple[str, str]]:
    """List the groups with which a workload shares its turns for retests."""
    namespace = ("namespace", workload.partition("/")[0])
    return [namespace, ("chart", chart)] if chart else [namespace]


def _has_error_lasted(last: PastKill, earlier: Iterable[PastKill]) -> bool:
    """Whether enough kills of one setup met an error in a row. ``earlier`` is newest first."""
    latest = (last, *islice(earlier, MAX_TEMPORARY_ERRORS - 1))
    return len(latest) == MAX_TEMPORARY_ERRORS and all(
        kill.dead_end is DeadEnd.IF_ERROR_LASTS and not has_new_setup(kill.revision, last.revision)
        for kill in latest
    )
