"""Names the cause and the fix when a workload goes down because all its pods were on one node.

Before a node is drained, a dry run warns: "that would leave no Ready pod of shop/Deployment/mail".
If a workload then really stops serving, its assessment asks here for the *weakness*: the finding
("its only pod was on this node") with a suggested fix. The fix depends on the number of pods, on
whether the workload keeps data, and on whether the node was drained or died without warning.
"""

from collections.abc import Mapping

from msgspec.structs import replace

from chaosd.evidence.weakness_table import ALL_PODS_ON_NODE, ONLY_POD_ON_NODE
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.shown import SECOND_REPLICA, Weakness
from chaosd.text import listed

# These fixes are in words, because only ``chaosd risks`` reads enough to know that a patch is safe.
_REPLICATE = (
    "Add a replica, but set up replication first: without it, two pods would have different data."
    " To keep chaosd from draining its node, label the workload chaosd.io/enabled=false."
)
_SPREAD = (
    "Add a topologySpreadConstraint with the topologyKey kubernetes.io/hostname, unless its pods"
    " share a volume of one node. Also add a PodDisruptionBudget, so that a drain evicts them"
    " one by one. `chaosd risks` prints the patches that it finds safe."
)
_SPREAD_FOR_DEATH = (
    "Add a topologySpreadConstraint with the topologyKey kubernetes.io/hostname, unless its pods"
    " share a volume of one node. A PodDisruptionBudget doesn't help when a node dies."
)
_REPLACE_SOONER = (
    "If only one may run, shorten the outage instead: tolerate node.kubernetes.io/unreachable and"
    " not-ready with tolerationSeconds: 10. Kubernetes then replaces the pod of a dead node after"
    " about one minute instead of six, even if that node is only cut off and the old pod runs on."
)


def describe_outages(outages: Mapping[str, int]) -> str | None:
    """Name the first few workloads that a drain would take down, in a clause; None if none."""
    return f"that would leave no Ready pod of {listed(sorted(outages))}" if outages else None


def explain_outage(pods: int, *, keeps_data: bool) -> Weakness:
    """Return the weakness of a workload that failed when a drain took all its ``pods`` pods."""
    if pods > 1:
        count = "both" if pods == 2 else f"all {pods:,}"
        return Weakness(ALL_PODS_ON_NODE, f"{count} of its pods were on this node", _SPREAD)
    remedy = _REPLICATE if keeps_data else SECOND_REPLICA
    return Weakness(ONLY_POD_ON_NODE, "its only pod was on this node", remedy)


def explain_sudden_outage(workload: str, pods: int, *, keeps_data: bool) -> Weakness:
    """Return the weakness of a workload whose node went down with all its pods, without a drain."""
    weakness = explain_outage(pods, keeps_data=keeps_data)
    if pods > 1:
        return replace(weakness, remedy=_SPREAD_FOR_DEATH)
    # A shorter toleration helps only a Deployment without data. A StatefulSet's pod isn't replaced
    # until it is known to be gone, and a volume has to detach.
    if keeps_data or WorkloadKey.parse(workload).kind != "Deployment":
        return weakness
    return replace(weakness, remedy=f"{weakness.remedy} {_REPLACE_SOONER}")
