"""Patches for spread constraints, and what to check where no patch is safe.

Only Deployments get one. ``forecast`` decides whether to offer it. A hard spread is relaxed only if
every pod then fits, and never for a single pod that may keep data: one with a claim, a ``hostPath``
or the image of a data store. A single pod, or pods with a ``hostPath``, get no new spread.
"""

from collections.abc import Sequence

from msgspec import structs

from chaosd.findings import Manifest
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.patches import change_pod
from chaosd.risks.advice import header
from chaosd.risks.cluster import HOSTNAME, ZONE
from chaosd.risks.zones.demands import Demands
from chaosd.risks.zones.layout import Layout
from chaosd.risks.zones.nodes import ZONE_LABELS
from chaosd.risks.zones.objects import HARD, HONOR
from chaosd.risks.zones.outage import Cause

_RELEASE = (
    "If a node is definitely off, delete it or taint it node.kubernetes.io/out-of-service, and"
    " its pods are deleted."
)
REASONS = {
    Cause.STATEFUL_SET: "a StatefulSet doesn't replace a pod on an unreachable node",
    Cause.DAEMON_SET: "its DaemonSet runs in no other zone",
    Cause.NO_CONTROLLER: "it has no controller",
    Cause.TOLERATION: "it tolerates unreachable nodes, so its pods stay in the failed zone",
    Cause.NODE_SELECTOR: "its node selector, affinity or name allows no node in another zone",
    Cause.TAINTS: "the nodes that it may use in other zones are tainted or cordoned",
    Cause.VOLUME: "the volume of claim {subject} can't be mounted in another zone",
    Cause.VOLUME_IN_USE: "the volume of claim {subject} stays attached to the unreachable node",
    Cause.AFFINITY: "its pod affinity by {subject} finds no partner in another zone",
    Cause.ANTI_AFFINITY: "required anti-affinity by {subject} rules out all other nodes",
    Cause.SPREAD: "its hard spread constraint by {subject} allows no node in another zone",
    Cause.CAPACITY: "the nodes that it may use have no room for its requests or host ports",
}
CHECKS = {
    Cause.STATEFUL_SET: f"Run replicas in several zones, if the application can. {_RELEASE}",
    Cause.DAEMON_SET: "If other zones depend on it, give it nodes there.",
    Cause.NO_CONTROLLER: "If it is needed, run it in a Deployment.",
    Cause.TOLERATION: "Tolerate node.kubernetes.io/unreachable only with the effect NoExecute and"
    " tolerationSeconds. A toleration without a key matches it too.",
    Cause.NODE_SELECTOR: "Add nodes with these labels in another zone, or allow more nodes.",
    Cause.TAINTS: "Add nodes for it in another zone, or see whether it should tolerate the taints.",
    Cause.VOLUME: "Replicate the data to another zone, or plan to restore it from a backup.",
    Cause.VOLUME_IN_USE: f"Check whether its storage can fail over by itself. {_RELEASE}",
    Cause.AFFINITY: "Run the pods that it needs in several zones, or make the affinity preferred.",
    Cause.ANTI_AFFINITY: "If the remaining pods can't carry the load, add nodes or zones, or make"
    " the anti-affinity preferred. Roll that out with maxUnavailable of at least 1, because the old"
    " pods keep the new ones away.",
    Cause.SPREAD: "Check the constraint's nodeTaintsPolicy, nodeAffinityPolicy and minDomains, and"
    " that nodes have its label. With whenUnsatisfiable: ScheduleAnyway it never blocks a pod.",
    Cause.CAPACITY: "Keep spare nodes in the other zones, or check that an autoscaler adds them."
    " A pod with a higher priority may preempt others instead.",
}


def relaxed(demands: Demands, zones: int) -> Demands:
    """The demands after :func:`relax_spread`."""
    spreads = tuple(
        structs.replace(
            spread,
            honors_taints=True,
            min_domains=_min_domains(spread.key, spread.min_domains, zones),
        )
        for spread in demands.spreads
    )
    return structs.replace(demands, spreads=spreads)


def relax_spread(layout: Layout, key: WorkloadKey) -> Manifest | None:
    """A patch by which hard constraints don't count a failed zone. None if none is safe."""
    if (controller := layout.controllers.get(key)) is None:
        return None
    written = controller.spec.template.spec.topology_spread_constraints or ()
    hard = [entry["topologyKey"] for entry in written if entry["whenUnsatisfiable"] == HARD]
    # kubectl merges this list by topologyKey, and a webhook may have added constraints to the pods.
    is_ambiguous = len({entry["topologyKey"] for entry in written}) < len(written)
    groups = layout.workloads[key]
    if is_ambiguous or any(group.demands.spread_keys != tuple(hard) for group in groups):
        return None
    for entry in written:
        if entry["whenUnsatisfiable"] == HARD:
            entry["nodeTaintsPolicy"] = HONOR
        if wanted := entry.get("minDomains"):
            zones = len(layout.nodes.zones)
            entry["minDomains"] = _min_domains(entry["topologyKey"], wanted, zones)
    return _patch(key, written)


def add_spread(layout: Layout, key: WorkloadKey) -> Manifest | None:
    """A patch that prefers different zones. None if something else decides where the pods go."""
    controller = layout.controllers.get(key)
    groups = layout.workloads[key]
    if controller is None or any(group.demands.affinity for group in groups):
        return None
    spec = controller.spec
    if spec.template.spec.topology_spread_constraints or not layout.nodes.with_label(ZONE):
        return None
    soft = {"maxSkew": 1, "whenUnsatisfiable": "ScheduleAnyway", "labelSelector": spec.selector}
    # Any constraint turns off the scheduler's default ones, so the one for nodes is repeated.
    return _patch(key, [{"topologyKey": label, **soft} for label in (ZONE, HOSTNAME)])


def _min_domains(key: str, wanted: int, zones: int) -> int:
    return min(wanted, max(1, zones - 1)) if key in ZONE_LABELS else wanted


def _patch(key: WorkloadKey, constraints: Sequence[Manifest]) -> Manifest | None:
    if key.kind != "Deployment":
        return None
    spec = change_pod({"topologySpreadConstraints": list(constraints)})
    return {**header("apps/v1", key.kind, key.namespace, key.name), "spec": spec}
