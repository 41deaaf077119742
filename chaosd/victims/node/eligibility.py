"""Why a node is spared: its own state, and what its pool and zone would have left. Pure."""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from datetime import datetime

from chaosd.config.model import Action, Configuration, NodeRules, Policy
from chaosd.k8s.nodes import CONTROL_PLANE_ROLES, Node
from chaosd.k8s.scheduling import BLOCKING_EFFECTS
from chaosd.reasons import Code, Reason, Reasons
from chaosd.text import listed
from chaosd.victims.eligibility import age_reasons, describe_mismatch
from chaosd.victims.helper_reach import unsupported_node_reasons
from chaosd.victims.names import name_matches
from chaosd.victims.node.quorum import control_plane_reasons
from chaosd.victims.opt_in import eviction_opt_outs, label_state, vetoes
from chaosd.victims.platforms import Feature, obstacle_on
from chaosd.victims.target import Scope

ZONE = "topology.kubernetes.io/zone"
CONTROL_PLANE_POOL = "(control plane)"
_SCALE_DOWN_DISABLED = "cluster-autoscaler.kubernetes.io/scale-down-disabled"

# Prefixes of taints that announce a node's removal. They are set by the cluster autoscaler, by
# Karpenter (now and before v1), by a person whose machine is dead, and by clouds that reclaim it.
_REMOVAL_TAINTS = (
    "ToBeDeletedByClusterAutoscaler",
    "karpenter.sh/disrupted",
    "karpenter.sh/disruption",
    "node.kubernetes.io/out-of-service",
    "aws-node-termination-handler/",
    "cloud.google.com/impending-node-termination",
)


class NodeFilter:
    """The rules of one policy at one instant that only need a node's own object."""

    def __init__(self, configuration: Configuration, policy: Policy, now: datetime) -> None:
        self.policy = policy
        self.now = now
        self._scope = Scope(configuration, policy, now)
        self._opt_in = configuration.opt_in
        self._has_helper = configuration.helper is not None

    def selected(self, node: Node) -> bool:
        """Whether the node opted in, has no veto, and matches ``select.nodes`` and ``names``."""
        return not self.opt_in_reasons(node) and not any(self._selection_reasons(node))

    def reasons(self, node: Node, intent_id: str | None = None) -> Reasons:
        """Every reason against ``node`` that its own object shows, except that intent's taint."""
        return (
            *self.lasting_reasons(node),
            *age_reasons(node.created, self.now, self.policy.select.min_age),
            *_state_reasons(node, intent_id),
        )

    def lasting_reasons(self, node: Node) -> Reasons:
        """The reasons that apply whatever state the node is in."""
        return (
            *self.opt_in_reasons(node),
            *self._selection_reasons(node),
            *self._action_reasons(node),
        )

    def opt_in_reasons(self, node: Node) -> Reasons:
        """The node's vetoes, or else a reason if it has not opted in."""
        label = self._opt_in.label
        value = self._opt_in.value
        reasons = vetoes(self._opt_in, "the node", label_state(node.labels, self._scope))
        if reasons or node.labels.get(label) == value:
            return reasons
        return (Reason(Code.NOT_OPTED_IN, f"no {label}={value} on the node"),)

    def _selection_reasons(self, node: Node) -> Iterator[Reason]:
        if mismatch := describe_mismatch(self.policy.select.nodes, node.labels):
            yield Reason(Code.NODE_NOT_SELECTED, mismatch)
        if not name_matches(self.policy.select.names, node.name):
            detail = f"{node.name} does not match {self.policy.select.names}"
            yield Reason(Code.NAME_NOT_SELECTED, detail)

    def _action_reasons(self, node: Node) -> Iterator[Reason]:
        action = self.policy.action
        if node.control_plane and action is Action.TERMINATE:
            detail = "a control plane node, which is never terminated"
            yield Reason(Code.CONTROL_PLANE, detail)
        elif node.control_plane and not self.policy.node.control_plane:
            detail = "a control plane node, spared unless node.controlPlane is true"
            yield Reason(Code.CONTROL_PLANE, detail)
        if action is Action.TERMINATE and not node.spec.provider_id:
            detail = "no spec.providerID, so its cloud instance is unknown"
            yield Reason(Code.NO_PROVIDER, detail)
        if action is Action.REBOOT and not self._has_helper:
            detail = "a reboot needs a helper pod, and helper.namespace allows none"
            yield Reason(Code.NO_HELPER, detail)
        if why := obstacle_on(node, Feature.NODES):
            yield Reason(Code.NO_PROVIDER, why)
        if action is Action.REBOOT:
            yield from unsupported_node_reasons(node) or _reboot_reasons(node)


def _reboot_reasons(node: Node) -> Reasons:
    why = obstacle_on(node, Feature.NODES, Action.REBOOT)
    return (Reason(Code.NO_HELPER, f"no helper pod can reboot it: {why}"),) if why else ()


class Fleet:
    """All nodes, for one policy: how many are unavailable, and what one more loss would leave.

    ``selected`` says which nodes the policy selects. ``held`` are those that open intents have
    taken; they count as unavailable. ``stops_machines`` is False if the policy only drains.
    """

    def __init__(
        self,
        rules: NodeRules,
        nodes: Iterable[Node],
        selected: Callable[[Node], bool],
        held: frozenset[str] = frozenset(),
        *,
        stops_machines: bool = True,
    ) -> None:
        self._stops_machines = stops_machines
        self._rules = rules
        self._held = held
        # A list that had to be started again brings some of them twice.
        self.nodes = {node.name: node for node in nodes}
        """All of them, by name."""
        self._serving = [node for node in self.nodes.values() if is_in_service(node)]
        self.left = {node.name: node for node in self._serving if node.name not in held}
        """Those that are in service and not held, by name."""
        unavailable = (node for name, node in self.nodes.items() if name not in self.left)
        self._unavailable = sorted(node.name for node in unavailable if selected(node))
        self._pools = Counter(map(self.pool_of, self.left.values()))
        takes_pods = (node for node in self.left.values() if not _is_reserved(node))
        self._zones = Counter(node.labels.get(ZONE) for node in takes_pods)
        self._control_plane = [node for node in self.nodes.values() if node.control_plane]

    def pool_of(self, node: Node) -> str:
        """The value of the policy's pool label. Nodes without it form a pool named "".

        Control plane nodes without it form :data:`CONTROL_PLANE_POOL`, which no label can name.
        """
        named = node.labels.get(self._rules.pool, "") if self._rules.pool else ""
        return CONTROL_PLANE_POOL if not named and node.control_plane else named

    def others(self, drained: str) -> list[Node]:
        """The nodes that could take the pods of a ``drained`` one, the next by name first.

        Those are often in the same pool, and they differ from one node to the next.
        """
        names = sorted(self.left.keys() - {drained}, key=lambda name: (name < drained, name))
        return [self.left[name] for name in names]

    def ready_in_pool(self, pool: str) -> int:
        """How many nodes of a pool are in service, including those that open intents hold."""
        return sum(self.pool_of(node) == pool for node in self._serving)

    def reasons(self, node: Node) -> Reasons:
        """Every reason why the cluster can't spare ``node``. It never counts against itself."""
        return tuple(self._reasons(node))

    def _reasons(self, node: Node) -> Iterator[Reason]:
        rules = self._rules
        is_available = node.name in self.left
        others = [name for name in self._unavailable if name != node.name]
        if len(others) >= rules.max_unavailable:
            detail = f"{len(others)} of the selected nodes are unavailable"
            if others:
                names = [
                    f"{name} (held by chaosd)" if name in self._held else name for name in others
                ]
                detail += f": {listed(names)}"
            detail += f"; node.maxUnavailable is {rules.max_unavailable}"
            yield Reason(Code.MAX_UNAVAILABLE, detail)
        pool = self.pool_of(node)
        zone = node.labels.get(ZONE)
        left = self._pools[pool] - is_available
        if left < rules.min_nodes:
            where = f"in pool {pool}" if pool else "in its pool"
            detail = f"{left} Ready nodes would be left {where}, node.minNodes is {rules.min_nodes}"
            yield Reason(Code.MIN_NODES, detail)
        counts_in_zone = is_available and not _is_reserved(node)
        if zone and not rules.last_of_zone and self._zones[zone] - counts_in_zone < 1:
            detail = f"no other Ready node would take pods in zone {zone}"
            yield Reason(Code.LAST_OF_ZONE, f"{detail}; node.lastOfZone allows that")
        yield from control_plane_reasons(
            node,
            self._control_plane,
            lambda other: other.name in self.left,
            stops_machine=self._stops_machines,
        )


def _is_reserved(node: Node) -> bool:
    """Whether it keeps ordinary pods off for the sake of the control plane."""
    return node.control_plane and any(
        taint.key in CONTROL_PLANE_ROLES and taint.effect in BLOCKING_EFFECTS
        for taint in node.taints
    )


def is_in_service(node: Node) -> bool:
    """Whether a node takes pods: Ready, not cordoned, not being drained or removed."""
    if not node.ready or node.spec.unschedulable or node.deleting:
        return False
    return not node.taints or not (node.held or _removal_taint(node))


def _removal_taint(node: Node) -> str | None:
    """The key of the taint that announces the node's removal, or None."""
    return next((taint.key for taint in node.taints if taint.key.startswith(_REMOVAL_TAINTS)), None)


def claim_reasons(node: Node) -> Reasons:
    """Return the signs that somebody else is working on a node, or removing it."""
    reasons = []
    if node.deleting:
        reasons.append(Reason(Code.NODE_NOT_READY, "it is being deleted"))
    if node.spec.unschedulable:
        detail = f"somebody cordoned it; kubectl uncordon {node.name} when they are done"
        reasons.append(Reason(Code.UNSCHEDULABLE, detail))
    if taint := _removal_taint(node):
        reasons.append(Reason(Code.UNSCHEDULABLE, f"its taint {taint} marks it for removal"))
    return tuple(reasons)


def opt_out_reasons(node: Node) -> Reasons:
    """Honor the annotations by which a node asks an autoscaler to keep it."""
    reasons = eviction_opt_outs("the node", node.annotations)
    if node.annotations.get(_SCALE_DOWN_DISABLED, "").lower() == "true":
        reasons += (Reason(Code.DO_NOT_DISRUPT, f"the node says {_SCALE_DOWN_DISABLED}: true"),)
    return reasons


def _state_reasons(node: Node, intent_id: str | None) -> Iterator[Reason]:
    if not node.ready:
        yield Reason(Code.NODE_NOT_READY, "its Ready condition is not True")
    yield from claim_reasons(node)
    if node.held and not (intent_id and node.drained_by == intent_id):
        owner = f"for intent {node.drained_by}"
        command = f"chaosd undo {node.name}"
        if not node.drained_by:  # set by a person
            owner = "for no intent"
            command = f"kubectl taint node {node.name} {node.drain_taint_key}-"
        detail = f"it carries the taint {node.drain_taint_key} {owner}; {command} removes it"
        yield Reason(Code.LOCKED, detail)
    yield from opt_out_reasons(node)
