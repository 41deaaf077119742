"""Chooses the checks of a kill, so that no other code asks for an action by its name.

For example, the eviction of one pod gets the Service check. The eviction of a leader must cost an
outage, so the failover judges it, and the Service check is only reported.
"""

from collections.abc import Mapping

from chaosd.actions import CheckName, facts_of
from chaosd.evidence.checks.additional import AdditionalCheck
from chaosd.evidence.checks.all_pods import AllPodsCheck
from chaosd.evidence.checks.base import Check
from chaosd.evidence.checks.callers import CallersCheck
from chaosd.evidence.checks.cut import CutCheck
from chaosd.evidence.checks.dead_node import DeadNodeCheck
from chaosd.evidence.checks.failover import FailoverCheck
from chaosd.evidence.checks.freeze import FreezeCheck
from chaosd.evidence.checks.front_door import FrontDoorCheck
from chaosd.evidence.checks.kept import KeptConnectionCheck
from chaosd.evidence.checks.kubernetes_api import KubernetesApiCheck
from chaosd.evidence.checks.service import ServingCheck
from chaosd.evidence.checks.traffic import RealTrafficCheck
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
ADDITIONAL_CHECKS: list[type[AdditionalCheck]] = [
    FrontDoorCheck,
    CallersCheck,
    KeptConnectionCheck,
    RealTrafficCheck,
]
_BY_EXTENT: dict[Extent, type[Check]] = {Extent.LEADER: FailoverCheck, Extent.ALL: AllPodsCheck}
"""These failures must cost an outage, so the action's own check is only reported."""


def check_types(kind: FailureKind, shown: Shown | None = None) -> tuple[type[Check], ...]:
    """Return the check classes for a kind: the main one, then those that are only reported.

    Only what a kill has ``shown`` says whether it hit something that the Kubernetes API needs,
    or left out a drain.
    """
    if shown and shown.kubernetes_api:
        return (KubernetesApiCheck,)
    is_dead = shown is not None and shown.without_drain
    own = CHECKS[CheckName.DEAD_NODE if is_dead else facts_of(kind.action).check]
    return (_BY_EXTENT[kind.extent], own) if kind.extent in _BY_EXTENT else (own,)


def build_checks(
    workload: str,
    kind: FailureKind,
    shown: Shown,
    *,
    is_own: bool,
    keeps_data: bool,
    outages: Mapping[str, int | None] | None = None,
) -> tuple[Check, ...]:
    """Build the checks of one workload. ``is_own``: the kill was aimed at it."""
    if is_own:
        shown = with_traffic_findings(shown, workload)
    else:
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
    """The checks of a workload that a kill hit; by default, of the one that it was aimed at.

    ``shown`` takes the place of all that the kill showed.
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
    """Build the checks of a workload from an intent, which needs no verdict."""
    return build_checks(
        workload,
        kind_of_failure(intent),
        read_shown(intent),
        is_own=workload == intent.workload,
        keeps_data=intent.keeps_data(workload),
        outages=_time_outages(intent),
    )


def _time_outages(kill: Kill | Intent) -> dict[str, int | None]:
    if not (kill.shown.without_drain and kill.node_pods):
        return {}
    # A record has already left out the workloads that lacked a pod before.
    names = kill.outages.keys() - (kill.incomplete if isinstance(kill, Intent) else ())
    return {name: kill.node_pods.fate_of(name).seconds for name in names}
