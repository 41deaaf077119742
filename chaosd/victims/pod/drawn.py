"""A drawn workload with its pods, and the reasons against each of them."""

from collections.abc import Iterator, Sequence

from chaosd.actions import ActionFacts
from chaosd.api_client.cluster import ClusterClient
from chaosd.k8s.default_container import DEFAULT_CONTAINER, name_default_container
from chaosd.k8s.mesh import namespace_proxy
from chaosd.k8s.nodes import Node
from chaosd.k8s.pods import HELPER_LABEL, Phase, Pod
from chaosd.reasons import Code, Reason, Reasons
from chaosd.text import clipped, listed
from chaosd.victims.eligibility import (
    CHAOSD_LABEL,
    Filter,
    age_reasons,
    describe_mismatch,
    etcd_signs,
    label_reasons,
)
from chaosd.victims.family import Family
from chaosd.victims.helper_reach import (
    room_reasons,
    sandbox_reasons,
    unsupported_node_reasons,
    unsupported_pod_reasons,
)
from chaosd.victims.opt_in import (
    OptInState,
    label_state,
    opt_in_reasons,
    opt_in_state,
    pod_opt_outs,
    unaccepted_reasons,
    vetoes,
)
from chaosd.victims.pod.replacement import read_replacement_reasons
from chaosd.victims.pod.roles import Roles
from chaosd.victims.serving import OutageCheck, broken_pod_reasons
from chaosd.victims.witness.search import WitnessSearch
from chaosd.victims.workloads import BARE, WorkloadPods, pods_on

CAUSED_BY_KILL = (Code.TERMINATING, Code.NOT_ALL_READY, Code.TOO_FEW_REPLICAS, Code.ROLLOUT)
"""Reasons that an action's own first steps can cause. They don't stop its next step."""
_KILLED_EXIT_CODE = 137  # 128 + SIGKILL


class DrawnWorkload(WorkloadPods, frozen=True, kw_only=True):
    """A workload with its pods, its namespace and the policy's rules."""

    namespace: OptInState | None
    """None if chaosd may not read the namespace."""
    rules: Filter
    outage_check: OutageCheck
    """Shared by the examinations of its pods, like ``witnesses``."""
    roles: Roles = Roles()
    witnesses: WitnessSearch | None = None
    family: Family | None = None

    @property
    def desired(self) -> int:
        """How many pods it wants, or how many are Ready if its kind doesn't say."""
        desired = self.workload.desired
        return sum(pod.ready for pod in self.pods) if desired is None else desired

    def shared(self) -> Reasons:
        """The reasons that apply to all of its pods."""
        rules = self.rules
        part = self.part
        pods_opted_in = rules.opted_in(self.pods)
        reasons = rules.reasons(
            self.workload, self.namespace, self.pods, pods_opted_in=pods_opted_in
        )
        reasons = (*reasons, *self.roles.reasons)
        if self.family and not self.roles.reasons:  # which may name the same sibling
            reasons += self.family.reasons()
        if part is None:
            return reasons
        part_state = label_state(part.labels, rules.scope)
        return (*reasons, *vetoes(rules.opt_in, f"{part.kind} {part.name}", part_state))

    @property
    def namespace_proxy(self) -> str | None:
        """The proxy of a mesh that only its namespace shows."""
        return namespace_proxy(self.namespace.labels) if self.namespace else None

    def reasons(self, pod: Pod) -> Reasons:
        """The reasons against one of its pods, apart from those of its node."""
        rules = self.rules
        workload = self.workload
        pod_state = opt_in_state(pod, rules.scope)
        return (
            *opt_in_reasons(rules.opt_in, rules.state_of(workload), pod_state, self.namespace),
            *unaccepted_reasons(rules.scope, rules.state_of(workload), self.namespace, pod),
            *label_reasons(rules.select.labels, workload, pod.labels),
            *self._permanent_reasons(pod),
            *rules.priority_reasons(workload, pod.spec.priority_class_name),
            *_state_reasons(pod),
            *age_reasons(pod.created, rules.now, rules.select.min_age),
            *pod_opt_outs(pod, rules.now),
            *self.roles.against(pod),
            *broken_pod_reasons(rules.scope, (self, *self.roles.siblings), pod.uid),
        )

    def _permanent_reasons(self, pod: Pod) -> Iterator[Reason]:
        """The reasons that come from what the pod is, whatever its state."""
        rules = self.rules
        is_selected_bare_pod = self.workload.key.kind == BARE and BARE in rules.select.kinds
        if str(pod) == rules.own or CHAOSD_LABEL in pod.labels.items():
            yield Reason(Code.OWN_POD, "it is chaosd itself")
        if HELPER_LABEL in pod.labels:
            yield Reason(Code.OWN_POD, "a helper pod of chaosd")
        if pod.mirror:
            detail = "a static pod: its kubelet runs it, whatever the API says"
            yield Reason(Code.MIRROR_POD, detail)
        if pod.owner is None and not is_selected_bare_pod:
            yield Reason(Code.NO_CONTROLLER, "nothing would recreate it")
        elif pod.owner is None and rules.facts.keeps_pod and pod.spec.restart_policy == "Never":
            detail = "nothing would restart its container: its restartPolicy is Never"
            yield Reason(Code.NO_CONTROLLER, detail)
        if rules.facts.keeps_pod:
            yield from unsupported_pod_reasons(pod)
        signs = etcd_signs(pod)
        if signs and str(pod) not in rules.members:
            yield Reason(Code.LOOKS_LIKE_ETCD, ", ".join(signs))

    def node_reasons(self, pod: Pod, node: Node | None) -> Iterator[Reason]:
        """The reasons against killing ``pod`` that come from its node.

        ``node`` is None if it doesn't exist or could not be read. That is a reason, except in
        namespaced mode.
        """
        rules = self.rules
        if node is None:
            if rules.nodes_readable:
                detail = f"node {pod.node} can't be found" if pod.node else "it is on no node"
                yield Reason(Code.NODE_NOT_READY, detail)
            return
        yield from vetoes(rules.opt_in, f"node {node.name}", label_state(node.labels, rules.scope))
        if mismatch := describe_mismatch(rules.select.nodes, node.labels):
            yield Reason(Code.NODE_NOT_SELECTED, f"node {node.name}: {mismatch}")
        if not node.ready or node.deleting:
            state = "is being deleted" if node.deleting else "is not Ready"
            yield Reason(Code.NODE_NOT_READY, f"node {node.name} {state}")
        if rules.facts.keeps_pod and not unsupported_pod_reasons(pod):
            yield from unsupported_node_reasons(node)
        if node.held:
            detail = f"chaosd drains or holds node {node.name}, so no new pod could take its place"
            yield Reason(Code.LOCKED, detail)


def read_node(reads: ClusterClient, drawn: DrawnWorkload, pod: Pod) -> Node | None:
    """Read the pod's node; None if it has none, and in namespaced mode."""
    return reads.node(pod.node) if pod.node and drawn.rules.nodes_readable else None


def read_pod_reasons(reads: ClusterClient, drawn: DrawnWorkload, pod: Pod) -> Reasons:
    """Read the pod's node, and return every reason against either of them."""
    return read_placed_pod_reasons(reads, drawn, pod, read_node(reads, drawn, pod))


def read_placed_pod_reasons(
    reads: ClusterClient,
    drawn: DrawnWorkload,
    pod: Pod,
    node: Node | None,
    *,
    is_spared: bool = False,
) -> Reasons:
    """The same, for a pod whose node was read already. One that ``is_spared`` needs no room."""
    reasons = (*drawn.reasons(pod), *drawn.node_reasons(pod, node))
    if reasons or is_spared or node is None or drawn.rules.facts.keeps_pod:
        return reasons
    return read_replacement_reasons(reads, pod, node)


def _state_reasons(pod: Pod) -> Iterator[Reason]:
    if pod.deleting:
        yield Reason(Code.TERMINATING, "it is terminating")
    if pod.finished:
        yield Reason(Code.FINISHED, f"its phase is {pod.phase}")
    elif pod.phase != Phase.RUNNING:
        yield Reason(Code.NOT_READY, f"its phase is {pod.phase}")
    elif not pod.ready:
        detail = "it is sealed" if pod.sealed else "its Ready condition is not True"
        yield Reason(Code.NOT_READY, detail)


def container_of(pod: Pod, named: str) -> tuple[str, Reasons]:
    """Choose the container to crash or freeze. Returns its name, and the reasons why it can't be.

    It is ``named``, or else the one in the pod's annotation, or else the first. The proxy of
    a mesh is chosen only if it is ``named``.
    """
    names = [container.name for container in pod.containers]
    name = named or name_default_container(pod)
    if name not in names:
        source = "the policy" if named else f"its annotation {DEFAULT_CONTAINER}"
        detail = f"{source} names container {clipped(name, 63)!r}; it has {listed(names) or 'none'}"
        return name, (Reason(Code.NO_CONTAINER, detail),)
    if not pod.running_id(name):
        return name, (Reason(Code.NOT_READY, f"container {name} does not run"),)
    return name, ()


def restart_reasons(pod: Pod, name: str, facts: ActionFacts) -> Reasons:
    """A reason if a container's own ``restartPolicy`` would leave the pod without it for good.

    During a fault that lasts, a container may end with any exit code, as by its liveness probe.
    https://kubernetes.io/docs/concepts/workloads/pods/pod-lifecycle/#container-restart-rules
    """
    if pod.spec.restart_policy == "Never":  # its controller expects it to end, as a Job does
        return ()
    for container in pod.containers:
        is_hit = container.name == name or facts.isolates  # all containers share the network
        has_rule = facts.ends_container and container.has_restart_rule(_KILLED_EXIT_CODE)
        if is_hit and container.restart_policy == "Never" and not has_rule:
            detail = f"nothing would restart container {container.name}: its restartPolicy is Never"
            return (Reason(Code.NO_CONTROLLER, detail),)
    return ()


def read_helper_reasons(
    reads: ClusterClient, drawn: DrawnWorkload, pod: Pod, node: Node | None, container: str
) -> Reasons:
    """The reasons against sending a helper that cost requests. Namespaced mode has no ``node``."""
    runtime = pod.spec.runtime_class_name
    handler = reads.runtime_handler(runtime) if runtime and node else None
    if sandboxed := sandbox_reasons(runtime, handler, has_overhead=pod.spec.overhead is not None):
        return sandboxed
    neighbours = pods_on(reads, node.name) if node else reads.pods_beside(pod)
    return (
        *_dispute_reasons(drawn, pod, container, neighbours),
        *(room_reasons(node, neighbours, needs_thaw=drawn.rules.facts.needs_thaw) if node else ()),
    )


def _dispute_reasons(
    drawn: DrawnWorkload, pod: Pod, container: str, neighbours: Sequence[Pod]
) -> Reasons:
    """A reason if a pod of another workload has the same container ID.

    The helper acts on that ID alone, and whoever may write a pod's status can put any ID there.
    In namespaced mode only the pod's own namespace can be checked.
    """
    claimed = pod.running_id(container).rpartition("://")[2]
    own = {other.uid for other in drawn.pods}
    others = (other for other in neighbours if other.uid not in own)
    ids = (status.container_id for other in others for status in other.statuses)
    if any(found.rpartition("://")[2] == claimed for found in ids):
        detail = f"another pod on node {pod.node} also reports the ID of container {container}"
        return (Reason(Code.NO_CONTAINER, detail),)
    return ()
