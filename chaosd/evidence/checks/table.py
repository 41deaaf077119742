"""Chooses and builds the checks of a kill, so that no other code asks for an action by its name.

A *check* judges one workload by a kill's stored measurements (``Shown``). Each kill has one *main*
check. For example, the eviction of one pod gets the Service check, which judges chaosd's test
requests. The eviction of a leader must cost an outage, so the time of the failover judges it, and
the Service check is only reported. *Additional* checks are further views, which say themselves
whether they apply.

Whoever reads a kill calls :func:`checks_of` with its record for the history, or
:func:`checks_of_intent` with its record in the ledger. :mod:`chaosd.evidence.measurement` then
weighs the checks against each other.
"""

from collections.abc import Mapping

from chaosd.actions import CheckName, facts_of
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
from chaosd.evidence.traffic_findings import doubt_drained_checks, with_traffic_findings
from chaosd.history.kinds import kind_of_failure
from chaosd.history.old_records import read_shown
from chaosd.history.records import Kill
from chaosd.ledger.failure_kind import Extent, FailureKind
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import Shown

CHECKS: dict[CheckName, type[Check]] = {
    CheckName.SERVICE: ServingCheck,
    CheckName.FREEZE: FreezeCheck,
    CheckName.CUT: CutCheck,
    CheckName.DEAD_NODE: DeadNodeCheck,
}
"""The class of each check that an action can name as its own."""
ADDITIONAL_CHECKS: list[type[AdditionalCheck]] = [
    MissingCountsCheck,  # first, because the last doubt gives the reason
    FrontDoorCheck,
    CallersCheck,
    KeptConnectionCheck,
    OtherServicesCheck,
    RealTrafficCheck,
]
_BY_EXTENT: dict[Extent, type[Check]] = {Extent.LEADER: FailoverCheck, Extent.ALL: AllPodsCheck}
"""These failures must cost an outage, so the action's own check is only reported."""


def check_types(kind: FailureKind, shown: Shown | None = None) -> tuple[type[Check], ...]:
    """Return the check classes for a kind: the main one, then those that are only reported.

    Without the kill's measurements, ``shown``, it goes by the kind alone.
    """
    # Only the measurements say whether the victim was something that the Kubernetes API needs, or
    # whether a node went down without a drain.
    if shown and shown.kubernetes_api:
        return (KubernetesApiCheck,)
    is_node_dead = shown is not None and shown.without_drain
    action_check = CHECKS[CheckName.DEAD_NODE if is_node_dead else facts_of(kind.action).check]
    if kind.extent in _BY_EXTENT:
        return (_BY_EXTENT[kind.extent], action_check)
    return (action_check,)


def build_checks(
    workload: str,
    kind: FailureKind,
    shown: Shown,
    *,
    is_own: bool,
    keeps_data: bool,
    outages: Mapping[str, int | None] | None = None,
) -> tuple[Check, ...]:
    """Build a workload's main check, followed by those that are only reported.

    ``is_own`` says whether the kill was aimed at this workload, and not at its node, for example.
    """
    if is_own:
        shown = with_traffic_findings(shown, workload)
    else:
        # Weaknesses, and figures such as a frozen pod's, belong to the workload that the kill was
        # aimed at. Another one gets only what is stored by workload, or is true of the whole kill.
        shown = Shown(
            checks=doubt_drained_checks(shown) if shown.traffic else shown.checks,
            failover=shown.failover,
            moments=shown.moments,
            sampling=shown.sampling,
            changes=shown.changes,
            witnesses=shown.witnesses,
            real_errors=shown.real_errors,
            traffic=shown.traffic,
            partial_drain=shown.partial_drain,
            without_drain=shown.without_drain,
            cluster_dns=shown.cluster_dns,
        )
    types = check_types(kind, shown)
    return tuple(check(workload, kind, shown, keeps_data, outages or {}) for check in types)


def additional_checks(main: Check) -> tuple[AdditionalCheck, ...]:
    """Build the checks that a workload gets besides this main one."""
    return tuple(check(main) for check in ADDITIONAL_CHECKS if check.applies_to(main))


def checks_of(
    kill: Kill, workload: str | None = None, shown: Shown | None = None
) -> tuple[Check, ...]:
    """Build the checks of a workload that a kill hit; by default, of the one it was aimed at.

    ``shown``, if given, takes the place of the kill's own measurements.
    """
    name = workload or kill.workload
    return build_checks(
        name,
        kill.kind,
        kill.shown if shown is None else shown,
        is_own=name == kill.workload,
        keeps_data=kill.keeps_data(name),
        outages=_time_outages(kill),
    )


def checks_of_intent(intent: Intent, workload: str) -> tuple[Check, ...]:
    """Build the checks of a workload from a kill's record in the ledger, even an open one."""
    return build_checks(
        workload,
        kind_of_failure(intent),
        read_shown(intent),
        is_own=workload == intent.workload,
        keeps_data=intent.keeps_data(workload),
        outages=_time_outages(intent),
    )


def _time_outages(kill: Kill | Intent) -> dict[str, int | None]:
    """Return each workload that lost all its pods with a dead node, and its seconds to recover."""
    if not (kill.shown.without_drain and kill.node_pods):
        return {}
    # Workloads that lacked a pod before don't count. A Kill has already left them out.
    names = kill.outages.keys() - (kill.incomplete if isinstance(kill, Intent) else ())
    return {name: kill.node_pods.fate_of(name).seconds for name in names}
