"""Finds the class that puts a check into words, so that the checks know nothing of sentences.

A *check* judges one view of a kill, and answers with figures and codes. Each workload has a *main*
check, which the kind of failure selects, and may have *additional* ones, such as requests through
its load balancer. Results, the report, messages and pages ask here for a check's *wording*. For
example, ``wording_of(check).cost()`` is "none of 240 test requests failed".

A new check needs one row here. The lookup is by exact type, so a subclass needs its own.
"""

from chaosd.evidence.checks.additional import AdditionalCheck
from chaosd.evidence.checks.all_pods import AllPodsCheck
from chaosd.evidence.checks.base import Check
from chaosd.evidence.checks.cut import CutCheck
from chaosd.evidence.checks.dead_node import DeadNodeCheck
from chaosd.evidence.checks.failover import FailoverCheck
from chaosd.evidence.checks.freeze import FreezeCheck
from chaosd.evidence.checks.front_door import FrontDoorCheck
from chaosd.evidence.checks.frozen_pod_callers import CallersCheck
from chaosd.evidence.checks.kept_connection import KeptConnectionCheck
from chaosd.evidence.checks.kubernetes_api import KubernetesApiCheck
from chaosd.evidence.checks.missing_counts import MissingCountsCheck
from chaosd.evidence.checks.other_services import OtherServicesCheck
from chaosd.evidence.checks.real_traffic import RealTrafficCheck
from chaosd.evidence.checks.service import ServingCheck
from chaosd.evidence.checks.table import check_types
from chaosd.evidence.wording.checks.all_pods import AllPodsWording
from chaosd.evidence.wording.checks.base import AdditionalWording, CheckWording
from chaosd.evidence.wording.checks.cut import CutWording
from chaosd.evidence.wording.checks.dead_node import DeadNodeWording
from chaosd.evidence.wording.checks.failover import FailoverWording
from chaosd.evidence.wording.checks.freeze import FreezeWording
from chaosd.evidence.wording.checks.front_door import FrontDoorWording
from chaosd.evidence.wording.checks.kept_connection import KeptConnectionWording
from chaosd.evidence.wording.checks.kubernetes_api import KubernetesApiWording
from chaosd.evidence.wording.checks.missing_counts import MissingCountsWording
from chaosd.evidence.wording.checks.real_callers import CallersWording
from chaosd.evidence.wording.checks.service import ServingWording
from chaosd.evidence.wording.checks.traffic import OtherServicesWording, RealTrafficWording
from chaosd.ledger.failure_kind import FailureKind

WORDINGS: dict[type[Check], type[CheckWording[Check]]] = {
    ServingCheck: ServingWording,
    FreezeCheck: FreezeWording,
    CutCheck: CutWording,
    DeadNodeCheck: DeadNodeWording,
    FailoverCheck: FailoverWording,
    AllPodsCheck: AllPodsWording,
    KubernetesApiCheck: KubernetesApiWording,
}
ADDITIONAL_WORDINGS: dict[type[AdditionalCheck], type[AdditionalWording[AdditionalCheck]]] = {
    FrontDoorCheck: FrontDoorWording,
    CallersCheck: CallersWording,
    KeptConnectionCheck: KeptConnectionWording,
    MissingCountsCheck: MissingCountsWording,
    OtherServicesCheck: OtherServicesWording,
    RealTrafficCheck: RealTrafficWording,
}


def wording_of(check: Check) -> CheckWording[Check]:
    """Return the wording of a main check."""
    return WORDINGS[type(check)](check)


def wording_of_additional(check: AdditionalCheck) -> AdditionalWording[AdditionalCheck]:
    """Return the wording of an additional check."""
    return ADDITIONAL_WORDINGS[type(check)](check)


def what_counts(kind: FailureKind) -> str:
    """Name what a kind of failure is judged by besides the recovery, such as "serving".

    The words precede "not measured" in the report.
    """
    return WORDINGS[check_types(kind)[0]].measures
