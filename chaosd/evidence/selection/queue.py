"""Choose which workload a policy with ``draw: evidence`` tests next.

By chance alone, some of 300 services would wait months for a test, and a team that has just made a
fix would wait as long to see it confirmed. So the workloads take turns: the untested first, then
the oldest tests. One kill in three may skip the queue, to retest a possible fix.

For example, web dropped connections last week, and has a new preStop hook today. It goes first.
Next comes cart, which was never tested, and then api, whose last test is a month old.

Nothing is stored for the queue: it is worked out from past kills. One of those counts as a *retest*
if the workload had a finding before it, and had changed since. So does a gentler kill that
``after`` demands before that test, and a freeze that could confirm a caller's fix. docs/report.md
explains the queue to users.

A kill without a clear result still counts as a turn, so that no workload is killed over and over.
Among the untested, new workloads come last. A withdrawn failure is retested first, like a possible
fix, and so is harm in real traffic that has yet to repeat.
A custom kind without a known setup shows no change, so its fixes get no priority.

Workloads that are spared only once their pods are read, as by a full budget, stay at the head of
the queue. So :mod:`chaosd.kill.attempt` limits how many of them it passes, and then picks at
random.
"""

from collections.abc import Iterable, Mapping, Sequence
from datetime import UTC, datetime, timedelta
from enum import IntEnum
from itertools import islice

from msgspec import Struct, field

from chaosd.config.model import Policy
from chaosd.evidence.outcome import EVIDENCE_SPAN, Outcome
from chaosd.evidence.selection.caller_retests import CallerRetests
from chaosd.evidence.selection.dead_ends import MAX_TEMPORARY_ERRORS, DeadEnd, hash_check_settings
from chaosd.evidence.selection.past_kills import PastKill, PastKills
from chaosd.history.kinds import intended_kind
from chaosd.history.revision import has_new_release, has_new_setup, releases_since
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import Revision

_KILLS_PER_RETEST = 3
_AGING_AFTER_RELEASE = 3
"""A test counts as so many times older once there is a newer release."""


class Change(IntEnum):
    """Why a finding may be fixed. The more likely fix is the lower one."""

    SETUP = 0
    FORGIVEN = 1
    RELEASE = 2
    NONE = 3
    """Nothing has changed, but harm in real traffic may have been chance."""


_RETEST_GAPS = {
    Change.SETUP: timedelta(days=7),
    Change.FORGIVEN: timedelta(0),
    Change.RELEASE: timedelta(days=14),
    Change.NONE: timedelta(days=7),
}
"""So that a workload which changes all the time can't keep the front of the queue."""


class _QueuePart(IntEnum):
    """The parts of the queue, in order."""

    OVERDUE = 0
    NEW = 1
    TESTED = 2


class _RetestState(Struct, gc=False):
    """When a workload last had its turn for one kind of failure, and what a retest could confirm.

    This only orders the queue. Whether a finding is fixed is up to the report.

    ``finding`` is that of the newest result. ``by_kind`` has the open findings of this kind and of
    those that come ``after`` it.
    """

    withdrawals: Sequence[int] = ()
    last: PastKill | None = None
    last_clear: PastKill | None = None
    finding: PastKill | None = None
    has_failed: bool = False
    """Whether it has failed since it was last forgiven and retested."""
    by_kind: dict[FailureKind, PastKill] = field(default_factory=dict)
    retested: dict[Change, datetime] = field(default_factory=dict)
    retest_ids: set[str] = field(default_factory=set)

    def add(self, kill: PastKill) -> None:
        if (change := self.change(kill.revision, kill.at)) is not None:
            self.retested[change] = kill.at
            self.retest_ids.add(kill.id)
        self.has_failed = kill.outcome is Outcome.FAILED or (
            self.has_failed and change is not Change.FORGIVEN
        )
        if kill.has_finding:
            self.finding = kill
        elif kill.outcome.has_passed and not self._fails_sometimes(change):
            self.finding = None
        self.note_finding(kill)
        self.last = kill
        if kill.has_finding or kill.outcome.has_passed:
            self.last_clear = kill

    def _fails_sometimes(self, change: Change | None) -> bool:
        """Whether a pass leaves a failure open, because nothing has changed."""
        return (
            change is None and self.finding is not None and self.finding.outcome is Outcome.FAILED
        )

    def note_finding(self, kill: PastKill) -> None:
        """Open or close the finding for this kill's kind of failure.

        A setup may fail only one kill in two, so its own pass doesn't end a failure.
        """
        earlier = self.by_kind.get(kill.kind)
        has_failed = earlier and earlier.outcome is Outcome.FAILED and earlier.revision.setup
        if earlier and has_failed and not has_new_setup(earlier.revision, kill.revision):
            return
        if kill.has_finding:
            self.by_kind[kill.kind] = kill
        elif kill.outcome.has_passed:
            self.by_kind.pop(kill.kind, None)

    def change(self, revision: Revision, now: datetime) -> Change | None:
        """Return the change that may have fixed a finding, if any.

        A new setup has to earn the harsher failures again.
        """
        last = self.last_clear
        if self.by_kind and (last is None or has_new_setup(last.revision, revision)):
            findings = self.by_kind.values()
            if any(has_new_setup(finding.revision, revision) for finding in findings):
                return Change.SETUP
        if self._is_newly_forgiven(now):
            return Change.FORGIVEN
        change = _change_since(self.finding, revision) if self.finding else None
        return Change.NONE if change is None and self.last and self.last.awaits_repeat else change

    def _is_newly_forgiven(self, now: datetime) -> bool:
        """Whether a person has withdrawn a failure since its last turn."""
        if not (self.withdrawals and self.last and self.has_failed):
            return False
        return any(self.last.at.timestamp() < at <= now.timestamp() for at in self.withdrawals)


def _change_since(finding: PastKill, revision: Revision) -> Change | None:
    if has_new_setup(finding.revision, revision):
        return Change.SETUP
    return Change.RELEASE if releases_since(finding.revision.release, revision.release) else None


def _kinds_after(kind: FailureKind, policies: Sequence[Policy]) -> set[FailureKind]:
    """The kinds of failure that wait for this one, also through others."""
    kinds = {kind}
    while more := {intended_kind(each) for each in policies if kinds & {*each.after}} - kinds:
        kinds |= more
    return kinds - {kind}


class Turns:
    """The queue of one policy at one moment.

    ``long_ago`` has the last kill of workloads that are known only from totals, in Unix seconds.
    ``policies`` are all that are configured.
    """

    def __init__(
        self,
        policy: Policy,
        past: PastKills,
        now: datetime,
        long_ago: Mapping[str, int],
        policies: Iterable[Policy] = (),
        callers: CallerRetests | None = None,
    ) -> None:
        self._callers = callers or CallerRetests()
        self._policy = policy
        self._kind = intended_kind(policy)
        self._harsher = _kinds_after(self._kind, [*policies])
        self._past = past
        self._now = now
        self._long_ago = long_ago
        self._states: dict[str, _RetestState] = {}
        self._retested: dict[tuple[str, str], float] = {}  # by namespace, and by chart

    def _state_of(self, workload: str) -> _RetestState:
        kills = self._past.of_workload(workload)
        if not kills:
            return _RetestState()
        if workload not in self._states:
            self._states[workload] = state = _RetestState(self._past.withdrawals(workload))
            for kill in kills:
                # The kills of a take count for it, however many pods they came to.
                is_own_take = self._policy.take and kill.policy == self._policy.name
                if kill.kind == self._kind or is_own_take:
                    state.add(kill)
                elif kill.kind in self._harsher:
                    state.note_finding(kill)
        return self._states[workload]

    def place(
        self, workload: str, revision: Revision, created: datetime | None = None
    ) -> tuple[int, float]:
        """A workload's sort key: the untested come first, then the oldest tests."""
        last = self._state_of(workload).last
        if last is None:
            # Previews come and go all day, and must not keep an expired test from its turn.
            is_new = created is None or self._now - created <= EVIDENCE_SPAN
            if workload not in self._long_ago and is_new:
                return _QueuePart.NEW, 0
            return _QueuePart.OVERDUE, self._long_ago.get(workload, 0)
        age = self._now - last.at
        if age > EVIDENCE_SPAN:
            return _QueuePart.OVERDUE, last.at.timestamp()
        if releases_since(last.revision.release, revision.release):
            age *= _AGING_AFTER_RELEASE
        return _QueuePart.TESTED, -age.total_seconds()

    def is_dead_end(
        self, workload: str, revision: Revision, annotations: Mapping[str, str]
    ) -> bool:
        """Whether the policy would repeat a crash or freeze that can't get a verdict."""
        kills = self._past.of_workload(workload)
        settings = hash_check_settings(self._policy, annotations) if kills else None
        if settings is None:
            return False
        same = (
            kill
            for kill in reversed(kills)
            if (kill.kind, kill.check_settings) == (self._kind, settings)
        )
        last = next(same, None)
        if last is None or last.dead_end is DeadEnd.NO or self._now - last.at > EVIDENCE_SPAN:
            return False
        has_met_error = last.dead_end is DeadEnd.IF_ERROR_LASTS
        if has_met_error and not _has_error_lasted(last, same):
            return False
        if (last.may_have_missed or has_met_error) and has_new_release(last.revision, revision):
            return False  # the fix may be in an annotation or the image, which the setup omits
        has_changed = has_new_setup(last.revision, revision)
        return not has_changed and self.possible_fix(workload, revision) is None

    def may_retest(self) -> bool:
        """Whether the next kill may skip the queue: one may in each three of the policy's kills.

        They are counted from the start of the month, which the history always has.
        """
        month = self._now.astimezone(UTC).replace(day=1, hour=0, minute=0, second=0, microsecond=0)
        own = {
            kill.id: kill
            for kill in reversed(self._past.all)  # a kill's own workload is its first
            if kill.policy == self._policy.name and kill.at >= month
        }
        of_this_three = [*own.values()][: len(own) % _KILLS_PER_RETEST]
        return not any(map(self._is_retest, of_this_three))

    def _is_retest(self, kill: PastKill) -> bool:
        own = self._state_of(kill.workload).retest_ids
        return kill.id in own or kill.id in self._callers.stuck.retest_ids

    def possible_fix(self, workload: str, revision: Revision) -> Change | None:
        """Return the change that may have fixed a finding, if the workload is due for a retest."""
        state = self._state_of(workload)
        change = state.change(revision, self._now)
        of_caller = Change.RELEASE if self._callers.may_skip_queue(workload) else None
        if change is None:
            return of_caller
        retested = state.retested.get(change)
        return of_caller if retested and self._now - retested < _RETEST_GAPS[change] else change

    def note(self, workload: str, chart: str | None) -> None:
        """Learn a workload's chart. Call it for all, eligible or not, before ``retest_place``."""
        if retested := self._state_of(workload).retested:
            at = max(retested.values()).timestamp()
            for group in _namespace_and_chart(workload, chart):
                self._retested[group] = max(self._retested.get(group, 0), at)

    def retest_place(self, workload: str, chart: str | None, change: Change) -> Sequence[float]:
        """A sort key among retests. Charts and namespaces take turns, then the oldest finding."""
        waits = [self._retested.get(group, 0) for group in _namespace_and_chart(workload, chart)]
        state = self._state_of(workload)
        finding = state.finding or next(iter(state.by_kind.values()), None)
        return change, max(waits), min(waits), finding.at.timestamp() if finding else 0


def _namespace_and_chart(workload: str, chart: str | None) -> list[tuple[str, str]]:
    namespace = ("namespace", workload.partition("/")[0])
    return [namespace, ("chart", chart)] if chart else [namespace]


def _has_error_lasted(last: PastKill, earlier: Iterable[PastKill]) -> bool:
    """Whether enough kills of one setup met an error in a row. ``earlier`` is newest first."""
    latest = (last, *islice(earlier, MAX_TEMPORARY_ERRORS - 1))
    return len(latest) == MAX_TEMPORARY_ERRORS and all(
        kill.dead_end is DeadEnd.IF_ERROR_LASTS and not has_new_setup(kill.revision, last.revision)
        for kill in latest
    )
