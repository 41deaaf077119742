"""One failure that chaosd shouldn't cause again, and the change that allows a retest.

If web didn't survive an eviction, a second eviction would only hurt its users again. But chaosd has
to retest at some point, or it could never confirm a fix. So a failure remembers the workload's
setup (its probes, hooks, resources and so on) and its release.

For example, web drops connections because it has no preStop hook. A new image changes nothing, but
a new hook is a new setup, and allows a retest. If the fix may lie in the image, as when web is
Ready too early, one new release gets a retest too.
"""

from datetime import datetime
from zoneinfo import ZoneInfo

from msgspec import Struct

from chaosd.evidence.codes import FixPlace
from chaosd.evidence.wording.measurement import describe_failure
from chaosd.evidence.workload_assessment import WorkloadAssessment
from chaosd.history.kinds import nouns
from chaosd.history.records import Kill
from chaosd.history.revision import has_new_release, has_new_setup
from chaosd.ledger.ledger import Revision
from chaosd.ledger.shown import Served


class Failure(Struct, frozen=True):
    """A kill that a workload didn't survive, or that hurt its callers until a probe ended it.

    ``summary`` follows its name, like "did not recover from the crash on 3 December". ``policy`` is
    the one that caused it. ``is_retested``: another release of that setup has had its retest.
    """

    at: datetime
    revision: Revision
    summary: str
    policy: str
    fix_place: FixPlace = FixPlace.SETUP
    is_retested: bool = False

    @property
    def awaits_release(self) -> bool:
        """Whether a new release would earn a retest."""
        is_in_release = self.fix_place is FixPlace.RELEASE
        return is_in_release and bool(self.revision.release) and not self.is_retested

    def may_be_fixed_in(self, revision: Revision) -> bool:
        """Whether the workload has changed enough to meet this failure again."""
        is_released = self.awaits_release and has_new_release(self.revision, revision)
        return is_released or has_new_setup(self.revision, revision)


def failure_of(kill: Kill, assessment: WorkloadAssessment, zone: str) -> Failure | None:
    """Return what a kill would spare one workload from; None if it did that one no harm."""
    if _is_agreed_outage(assessment):
        return None
    day = assessment.at.astimezone(ZoneInfo(zone))
    if assessment.has_own_failure:
        summary = describe_failure(assessment, zone)
    elif _has_left_pod_broken(assessment):
        summary = f"had a pod that stayed broken after the cut on {day.day} {day:%B}"
    elif kill.ended_by_probe and assessment.recovered and _has_hurt_callers(assessment):
        fault = f"the {nouns(assessment.kind)[0]} on {day.day} {day:%B}"
        summary = f'failed its callers in {fault}, which the probe "{kill.ended_by_probe}" ended'
    else:
        return None
    place = assessment.fix_place if assessment.has_own_failure else FixPlace.SETUP
    return Failure(assessment.at, assessment.revision, summary, assessment.policy, place)


def _is_agreed_outage(assessment: WorkloadAssessment) -> bool:
    """Whether it was only down while it had no pod. Without consent, that node is spared anyway."""
    is_worse = assessment.stayed_down or assessment.has_lost_data
    return bool(assessment.last_pods_lost) and not is_worse


def _has_left_pod_broken(assessment: WorkloadAssessment) -> bool:
    """Whether its pod kept failing after a cut whose packets are unknown, as after an early end."""
    cut, check = assessment.shown.cut, assessment.shown.checks.get(assessment.workload)
    return bool(cut and cut.packets is None and check and check.served is Served.NO)


def _has_hurt_callers(assessment: WorkloadAssessment) -> bool:
    """Whether the kill's own measurement saw failures. A probe alone can fail for any reason."""
    cut, pod = assessment.shown.cut, assessment.shown.cut_pod
    if cut and cut.packets == 0:
        return False
    has_outage = assessment.witnessed and assessment.witnessed.outage
    failed = assessment.checks.result.failed or assessment.checks.main.result.failed
    return bool(failed or (pod and pod.hung) or has_outage)
