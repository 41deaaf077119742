"""One failure that chaosd shouldn't cause again, and the change that allows a retest.

If an eviction left web without a Ready pod, a second one would only hurt its users again, so a
policy skips web. But chaosd has to retest at some point, or it could never confirm a fix. So
:func:`failure_of` turns a past kill into a :class:`Failure`, which remembers the workload's
*setup* (its probes, hooks, resources and so on) and its *release* (any other rollout).

For example, web drops connections because it has no preStop hook. A new image changes nothing, but
a new hook is a new setup, and allows a retest. If the fix may lie in the image, as when web is
Ready too early, one new release gets a retest too.

A *worker* takes jobs from a queue, so test requests can't show that an eviction hurt it. Its exit
code can: a Celery worker that is still busy at the end of its grace period is killed with code 137.
:func:`unclean_exit_of` makes that a ``Failure`` too.
"""

from datetime import datetime
from zoneinfo import ZoneInfo

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.checks.service import follows_pod
from chaosd.evidence.fleet.standing import Standing, TrackedFinding
from chaosd.evidence.selection.rollouts import is_in_rollouts
from chaosd.evidence.weakness_table import FixPlace
from chaosd.evidence.wording.long_form import describe_failure
from chaosd.evidence.worker_figures import describe_exit
from chaosd.evidence.workload_assessment import WorkloadAssessment
from chaosd.history.kinds import nouns
from chaosd.history.records import Kill
from chaosd.history.revision import has_new_release, has_new_setup
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import Revision
from chaosd.ledger.shown import Served


class Failure(Struct, frozen=True, gc=False):
    """A kill that did a workload harm, and that the workload is spared from."""

    at: datetime
    kind: FailureKind
    revision: Revision
    """The release and the setup that the workload had then."""
    summary: str
    """A phrase that follows its name, like "did not recover from the crash on 3 December"."""
    policy: str
    """The policy that caused the failure."""
    fix_place: FixPlace = FixPlace.SETUP
    """Where the fix lies, and so what has to change before a retest."""
    is_retested: bool = False
    """Whether another release of that setup has had the one retest."""
    has_recovered: bool = True
    """Whether its pods were Ready again by the deadline."""
    has_lost_data: bool = False
    """Whether its witness missed writes. Then no change allows a kill without ``forgive``."""
    took_several: bool = False
    """Whether it lost more than one pod with a node."""
    without_drain: bool = False
    """Whether its pods went down with their machine."""
    has_hung_caller: bool = False
    """Whether a caller without a name hung too, which has agreed to nothing."""
    is_in_rollouts: bool = False
    """Whether each rollout has this failure too, so that an eviction adds no new harm."""
    is_unclean_exit: bool = False
    """Whether the harm is that a worker may have cut off its jobs."""
    tracked: TrackedFinding | None = None
    """What later kills have made of it; None until they are judged, and for another's fall."""

    @property
    def awaits_release(self) -> bool:
        """Whether a new release would earn a retest."""
        is_in_release = self.fix_place is FixPlace.RELEASE
        return is_in_release and bool(self.revision.release) and not self.is_retested

    def may_be_fixed_in(self, revision: Revision) -> bool:
        """Whether the workload has changed enough to meet this failure again."""
        standing = self.tracked.standing_in(revision) if self.tracked else Standing.OPEN
        # A change alone is judged below. The report may only assume which setup has failed.
        if standing not in (Standing.OPEN, Standing.UNCONFIRMED):
            return True
        is_released = self.awaits_release and has_new_release(self.revision, revision)
        return is_released or has_new_setup(self.revision, revision)


def failure_of(kill: Kill, assessment: WorkloadAssessment, zone: str) -> Failure | None:
    """Return what a past kill spares one workload from; None if it did that workload no harm.

    The summary has the date in the time ``zone``.
    """
    # It was only down while it had lost all its pods with a node. Its owner has agreed to that:
    # without consent, such a node is spared anyway.
    if assessment.last_pods_lost and not (assessment.stayed_down or assessment.has_lost_data):
        return None
    day = assessment.at.astimezone(ZoneInfo(zone))
    cut, check = assessment.shown.cut, assessment.shown.checks.get(assessment.workload)
    if assessment.has_own_failure:
        summary = describe_failure(assessment, zone)
    # A cut (of a pod from its dependency) fails no workload unless it is known to have dropped
    # packets. After an early end that can be unknown, but the pod still kept failing.
    elif cut and cut.packets is None and check and check.served is Served.NO:
        summary = f"had a pod that stayed broken after the cut on {day.day} {day:%B}"
    # A probe (a query or URL that must stay healthy) ended a freeze or cut early. A probe can fail
    # for any reason, so chaosd must have seen harm too.
    elif kill.ended_by_probe and assessment.recovered and _has_hurt_callers(assessment):
        fault = f"the {nouns(assessment.kind)[0]} on {day.day} {day:%B}"
        summary = f'failed its callers in {fault}, which the probe "{kill.ended_by_probe}" ended'
    # A stuck caller without a name has no release to wait for, so the backend has to change.
    elif _has_hung_unknown_caller(assessment):
        summary = f"had an unknown caller stay on its frozen pod on {day.day} {day:%B}"
    else:
        return None
    place = assessment.fix_place if assessment.has_own_failure else FixPlace.SETUP
    return Failure(
        assessment.at,
        assessment.kind,
        assessment.revision,
        summary,
        assessment.policy,
        place,
        has_recovered=assessment.recovered,
        has_lost_data=assessment.has_lost_data,
        took_several=bool(kill.planned) and len(kill.others.get(assessment.workload, ())) > 1,
        without_drain=kill.shown.without_drain,
        has_hung_caller=_has_hung_unknown_caller(assessment),
        is_in_rollouts=is_in_rollouts(assessment),
    )


def unclean_exit_of(assessed: WorkloadAssessment, zone: str) -> Failure | None:
    """Return the failure of a worker that didn't exit cleanly when it was evicted, or else None."""
    worker = assessed.worker
    if not (worker and worker.has_unclean_exit and follows_pod(assessed.kind)):
        return None
    day = assessed.at.astimezone(ZoneInfo(zone))
    summary = (
        f"{describe_exit(worker)} in the eviction on {day.day} {day:%B}, so another one may"
        " cut off its jobs"
    )
    failure = Failure(assessed.at, assessed.kind, assessed.revision, summary, assessed.policy)
    return replace(failure, fix_place=FixPlace.RELEASE, is_unclean_exit=True)


def _has_hung_unknown_caller(assessment: WorkloadAssessment) -> bool:
    """Whether a caller that chaosd can't name stayed on a frozen pod, and no witness excuses it."""
    callers = assessment.shown.callers
    if callers is None or assessment.has_withstood:
        return False
    return any(caller.is_stuck and caller.workload is None for caller in callers.seen)


def _has_hurt_callers(assessment: WorkloadAssessment) -> bool:
    """Whether test requests failed or hung, or the owner's own test client saw an outage."""
    cut, pod = assessment.shown.cut, assessment.shown.cut_pod
    # A cut that dropped nothing can't be the cause.
    if cut and cut.packets == 0:
        return False
    has_outage = assessment.witnessed and assessment.witnessed.outage
    failed_tries = assessment.checks.result.failed or assessment.checks.main.result.failed
    return bool(failed_tries or (pod and pod.hung) or has_outage)
