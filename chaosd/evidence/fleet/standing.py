"""The one model of a workload's past: its findings, and what has become of each.

A *finding* is a failure or a weakness that one kill showed. Each stands alone: nothing replaces it,
and its *standing* follows from the later kills, ``chaosd forgive`` and what runs now. For example:

    web drops connections in an eviction      open: it needs a fix
    its owner adds a preStop hook             unconfirmed: it awaits a retest
    the next eviction drops none              fixed
    its owner rolls the hook back             open

The last line needs no rule of its own, because a kill counts only while its change is in place.
What a new *setup* (probes, hooks, resources and the like) has shown says nothing once the finding's
own setup runs again. The same goes for a new *release* (any other rollout, such as a new image).

The report, sparing, a policy's ``after`` and the queue of retests all read these standings.
"""

from collections.abc import Iterable, Sequence
from datetime import UTC, datetime
from enum import IntEnum, auto
from sys import intern
from typing import NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.fleet.finding import Finding, list_findings
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.workload_assessment import WorkloadAssessment, by_setup
from chaosd.history.revision import has_new_release, has_new_setup
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import UNKNOWN, Revision

_MAX_ALIKE = 10
"""Of findings that repeat each other, only the newest are kept. Kubernetes keeps as many releases
for a rollback."""
_MAX_FINDINGS = 200  # each kill goes through them, and a tenant can have a new setup for every kill
_UNCHANGED, _NEW_RELEASE, _NEW_SETUP = range(3)
"""How far a workload has changed since a finding."""


class Standing(IntEnum):
    """What has become of a finding, worst first."""

    OPEN = auto()
    INTERMITTENT = auto()
    """The workload fails sometimes: a pass followed, but not the change that a fix needs."""
    MAY_BE_CHANCE = auto()
    """Real traffic showed harm in one kill, and no other has confirmed it or ruled it out."""
    WITHDRAWN = auto()
    """A person has forgiven the finding, and no kill has repeated the test since."""
    UNCONFIRMED = auto()
    """The workload has changed, and no kill has confirmed a fix."""
    FIXED = auto()
    ABSENT = auto()
    """The finding is not on record, or has gone without a fix."""

    @property
    def needs_fix(self) -> bool:
        return self <= Standing.INTERMITTENT

    @property
    def is_settled(self) -> bool:
        """Whether no later kill can change the standing."""
        return self >= Standing.FIXED


class Fate(NamedTuple):
    """A standing, and the kill that gave it, if any."""

    standing: Standing
    at: datetime | None = None
    kill_id: str | None = None


_FATES = {standing: Fate(standing) for standing in Standing}
"""Those that no kill has given are shared, to save memory."""
_UNCONFIRMED = _FATES[Standing.UNCONFIRMED]


class TrackedFinding(Struct, kw_only=True, gc=False):
    """What later kills have made of one finding. It is small, so that the daemon can keep it."""

    key: str
    """``Finding.key`` as text, which is equal for findings of the same problem."""
    kind: FailureKind
    at: datetime
    kill_id: str | None
    is_failure: bool
    is_unclean_exit: bool
    is_listed: bool
    """False for harm that spares the workload, but is too uncertain for the report."""
    may_be_withdrawn: bool
    revision: Revision
    """The release and the setup that showed the finding."""
    fates: list[Fate]
    """Its fate while the workload is unchanged, has a new release, or has a new setup."""
    last_killed: Revision
    """The revision of the workload's newest kill."""
    last_tested: Revision
    """The revision of the newest kill that ran the same test, with a clear result."""
    has_had_retest: bool = False
    """Whether a new release of its setup has met the same test, with or without a clear result."""
    is_forgiven: bool = False

    def fate_in(self, present: Revision) -> Fate:
        """Return the fate in this revision. What isn't known of it is as in the newest kill."""
        if not present.release and not has_new_setup(self.last_killed, present):
            present = self.last_killed
        return self.fates[_measure_change(self.revision, _with_setup(present, self.last_killed))]

    def standing_in(self, present: Revision) -> Standing:
        """Return what has become of the finding, if the workload runs this revision."""
        return self.fate_in(present).standing

    @property
    def is_settled(self) -> bool:
        """Whether not even a rollback would bring the finding back."""
        return self.fates[_UNCHANGED].standing.is_settled


class Findings:
    """Collects a workload's findings. Add its kills as :func:`list_in_order` gives them.

    ``withdrawals`` are the Unix times at which ``chaosd forgive`` withdrew its failures.
    """

    def __init__(self, withdrawals: Iterable[int] = ()) -> None:
        self.all: list[tuple[TrackedFinding, Finding]] = []
        """Oldest first."""
        self._withdrawals = sorted(withdrawals)  # those that the replay has yet to reach

    def forgive_until(self, end: datetime | None = None) -> datetime | None:
        """Replay ``chaosd forgive`` up to a time, or to the end. Return when it first ran."""
        due = [at for at in self._withdrawals if end is None or at <= end.timestamp()]
        if not due:
            return None
        del self._withdrawals[: len(due)]
        for tracked, _ in self.all:
            if tracked.may_be_withdrawn and not tracked.is_settled:
                tracked.is_forgiven = True
                tracked.fates = [
                    fate if fate.standing.is_settled else Fate(Standing.WITHDRAWN)
                    for fate in tracked.fates
                ]
        return datetime.fromtimestamp(due[0], UTC)

    def add(self, kill: WorkloadAssessment, unlisted: Iterable[Finding] = ()) -> WorkloadAssessment:
        """Retest the earlier findings with the next kill, and add its own.

        ``unlisted`` are further findings of the kill, which the report doesn't list. Returns the
        kill as it stood at its time.
        """
        self.forgive_until(kill.at)
        if kill.is_forgiven and self._withdrawals and not kill.has_lost_data:
            # Forgiving has replaced the kill's verdict. But the replay hasn't reached that
            # withdrawal yet, and until then the workload had not recovered.
            kill = replace(kill, outcome=Outcome.FAILED, stayed_down=True)
        own = [(it, True) for it in list_findings(kill)] + [(it, False) for it in unlisted]
        shown_again = {finding.key for finding, _ in own}
        for tracked, finding in self.all:
            # A drain doesn't know the release, which must not look like a rollback.
            if kill.revision.release or has_new_setup(tracked.last_killed, kill.revision):
                _note_revision(tracked, kill.revision)
            # Times are in whole seconds. Within one second, the finding wins.
            if kill.at > tracked.at and not tracked.is_settled:
                _retest(tracked, finding, kill, is_shown_again=finding.key in shown_again)
        for finding, is_listed in own:
            self._make_room_for(finding)
            self.all.append((_track(finding, is_listed=is_listed), finding))
        return kill

    def _make_room_for(self, new: Finding) -> None:
        """Forget the finding that matters least, so that the cost stays linear in the kills."""
        alike = [index for index, (_, old) in enumerate(self.all) if old.likeness == new.likeness]
        if len(alike) >= _MAX_ALIKE:
            del self.all[alike[0]]
        elif len(self.all) >= _MAX_FINDINGS:
            urgency = [_rank_by_urgency(tracked, old) for tracked, old in self.all]
            del self.all[urgency.index(min(urgency))]


def list_in_order(kills: Iterable[WorkloadAssessment]) -> list[WorkloadAssessment]:
    """List a workload's kills, oldest first. One without a setup gets that of the next kill."""
    newest_first, later = [], UNKNOWN
    for _, of_setup in by_setup(kills):
        for kill in of_setup:
            later = _with_setup(kill.revision, later)
            newest_first.append(replace(kill, revision=later))
    return newest_first[::-1]


def rank(tracked: TrackedFinding, present: Revision) -> tuple[Standing, float]:
    """The sort key by which the first finding of a problem stands for all: the worst, then newest.

    An old fix is void once the problem has come back, so all that are settled rank alike.
    """
    return min(tracked.standing_in(present), Standing.FIXED), -tracked.at.timestamp()


def list_worst(findings: Sequence[TrackedFinding], present: Revision) -> list[TrackedFinding]:
    """List the finding that stands for each problem."""
    ranked = sorted(findings, key=lambda tracked: rank(tracked, present), reverse=True)
    return [*{tracked.key: tracked for tracked in ranked}.values()]


def _rank_by_urgency(tracked: TrackedFinding, finding: Finding) -> tuple[bool, ...]:
    may_spare = tracked.is_failure or tracked.is_unclean_exit
    return not tracked.is_settled, may_spare, finding.assessment.has_lost_data


def _track(finding: Finding, *, is_listed: bool) -> TrackedFinding:
    kill = finding.assessment
    fate = _FATES[Standing.MAY_BE_CHANCE if finding.may_be_chance else Standing.OPEN]
    return TrackedFinding(
        key=intern(str(finding.key)),
        kind=kill.kind,
        at=kill.at,
        kill_id=kill.kill_id,
        is_failure=finding.weakness is None,
        is_unclean_exit=finding.is_unclean_exit,
        is_listed=is_listed,
        may_be_withdrawn=finding.may_be_withdrawn,
        revision=kill.revision,
        fates=[fate, fate, _UNCONFIRMED],
        last_killed=kill.revision,
        last_tested=kill.revision,
    )


def _note_revision(tracked: TrackedFinding, revision: Revision) -> None:
    """Note what the workload ran in a kill. The next change after a rollback may lack the fix."""
    change = _measure_change(tracked.revision, revision)
    if change < _measure_change(tracked.revision, tracked.last_killed) and not tracked.is_settled:
        if change == _UNCHANGED and tracked.fates[_NEW_RELEASE].standing.is_settled:
            tracked.fates[_NEW_RELEASE], tracked.has_had_retest = tracked.fates[change], False
        is_decided = tracked.is_forgiven or tracked.fates[change].standing.is_settled
        tracked.fates[_NEW_SETUP] = tracked.fates[change] if is_decided else _UNCONFIRMED
    tracked.last_killed = revision


def _retest(
    tracked: TrackedFinding, finding: Finding, kill: WorkloadAssessment, *, is_shown_again: bool
) -> None:
    """Update a finding with what a later kill has shown."""
    change = _measure_change(tracked.revision, kill.revision)
    is_repeat = kill.outcome.is_conclusive and finding.is_repeated_by(kill)
    if is_repeat:
        # Even an unmeasured kill uses up the retest, because it did the harm.
        tracked.has_had_retest |= change == _NEW_RELEASE
        if kill.is_decided:
            tracked.last_tested = kill.revision
    # A person has doubted the finding, so any clear repeat settles it, whatever runs later.
    has_passed = kill.outcome.has_passed and not kill.has_failed_probe
    has_lapsed = tracked.is_forgiven and is_repeat and (has_passed or kill.failed)
    is_moot = is_shown_again or tracked.fates[change].standing.is_settled
    shown = None if is_moot else _find_standing(finding, kill)
    for level, fate in enumerate(tracked.fates):
        if fate.standing.is_settled:
            continue
        # The kill counts only while the workload has changed at least as far as it had then.
        if shown and level >= change and (shown.is_settled or not tracked.is_forgiven):
            tracked.fates[level] = Fate(max(shown, fate.standing), kill.at, kill.kill_id)
        elif has_lapsed:
            tracked.fates[level] = Fate(Standing.ABSENT)


def _find_standing(finding: Finding, later: WorkloadAssessment) -> Standing | None:
    """Return the standing that one later kill gives a finding; None if it says nothing."""
    # The report must not call a weakness fixed while the failure that it explains awaits a retest.
    # A kill that fails has a finding of its own, which is then the one to fix.
    failure = finding.explained_failure
    if failure and not (later.failed or failure.is_ruled_out_by(later)):
        return None
    if finding.is_fixed_in(later):
        return Standing.ABSENT if finding.may_be_hidden_in(later) else Standing.FIXED
    # A survival alone ends no failure, since the same setup can fail one kill in two.
    if finding.weakness is None:
        return Standing.INTERMITTENT if finding.is_ruled_out_by(later) else None
    # A weakness that explains a failure has that failure's fix, so it can't simply vanish.
    if failure or not finding.is_absent_from(later):
        return None
    # After a change it may be fixed, but this kill had no result to confirm that.
    return Standing.UNCONFIRMED if finding.has_changed_by(later) else Standing.ABSENT


def _measure_change(then: Revision, now: Revision) -> int:
    if has_new_setup(then, now):
        return _NEW_SETUP
    return _NEW_RELEASE if has_new_release(then, now) else _UNCHANGED


def _with_setup(revision: Revision, assumed: Revision) -> Revision:
    """Give a revision the setup of another, unless its own is known."""
    if revision.setup:
        return revision
    return replace(revision, setup=assumed.setup, stable_setup=assumed.stable_setup)
