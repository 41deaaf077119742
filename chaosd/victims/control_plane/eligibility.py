"""Why the control plane can't spare an instance of a component now. Pure."""

from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime, timedelta

from chaosd.config.model import COMPONENTS, NO_NODE, EtcdCluster
from chaosd.duration import render
from chaosd.k8s.leases import Lease
from chaosd.k8s.meta import SYSTEM_NAMESPACE
from chaosd.k8s.nodes import Node
from chaosd.reasons import Code, Reason, Reasons
from chaosd.text import clipped, listed
from chaosd.victims.control_plane.instances import ETCD, ControlPlane, Instance
from chaosd.victims.eligibility import describe_mismatch, etcd_signs
from chaosd.victims.etcd.health import ClusterHealth
from chaosd.victims.etcd.placement import declared_pods
from chaosd.victims.node.eligibility import is_in_service
from chaosd.victims.opt_in import eviction_opt_outs, label_state, pod_opt_outs, vetoes
from chaosd.victims.target import Scope

MAX_SILENCE = timedelta(seconds=15)
"""How old a node's heartbeat may be. A kubelet renews its Lease every 10 seconds."""
_ETCD_FAULTS = (Code.ETCD_UNHEALTHY, Code.ETCD_NO_LEADER, Code.ETCD_DISAGREES, Code.ETCD_ALARM)


def absence_reasons(plane: ControlPlane, component: str) -> Reasons:
    """A reason if the component has no static pod at all."""
    if plane.of(component):
        return ()
    detail = f"no static pod of {component} runs in {SYSTEM_NAMESPACE} on a control plane node"
    if not plane.nodes:
        detail = (
            "no node belongs to the control plane, so there is no static pod to kill. In a managed"
            " cluster (EKS, GKE, AKS) the provider runs the control plane out of chaosd's reach"
        )
    return (Reason(Code.NO_STATIC_POD, detail),)


def redundancy_reasons(plane: ControlPlane, component: str) -> Iterator[Reason]:
    """The reasons why no other instance may be there to take over."""
    hosts = {instance.node.name for instance in plane.of(component)}
    if len(hosts) == 1:
        detail = f"{component} runs only on node {min(hosts)}, so nothing could take over"
        yield Reason(Code.TOO_FEW_REPLICAS, detail)
        return
    # The other components count too: a scheduler may use only the API server of its own node.
    for name in (*COMPONENTS, ETCD):
        hosts = {instance.node.name for instance in plane.of(name)}
        if hosts and (lacking := sorted(plane.expected_hosts(name) - hosts)):
            yield Reason(Code.NOT_ALL_READY, f"{name} is missing on node {listed(lacking)}")


def health_reasons(
    plane: ControlPlane, heartbeats: Mapping[str, Lease], scope: Scope
) -> Iterator[Reason]:
    """Every sign that the control plane has a fault already, or is being changed."""
    for node in plane.nodes.values():
        yield from _node_reasons(node, heartbeats.get(node.name), scope.now)
    min_age = scope.policy.select.min_age
    for instance in plane.instances:
        age = max(scope.now - instance.pod.started, timedelta(0))
        if not instance.is_ready:
            yield Reason(Code.NOT_ALL_READY, f"pod {instance.pod} is not Ready")
        elif age < min_age:
            started = f"pod {instance.pod} started {_render_seconds(age)} ago"
            yield Reason(Code.TOO_YOUNG, f"{started}, minAge is {render(min_age)}")
        elif doubt := plane.serving_doubt(instance, scope.now):
            yield Reason(Code.NOT_ALL_READY, doubt)
    for component in dict.fromkeys(instance.component for instance in plane.instances):
        versions = sorted({clipped(instance.version) for instance in plane.of(component)})
        if len(versions) > 1:
            yield Reason(Code.ROLLOUT, f"{component} runs mixed versions: {listed(versions)}")


def may_be_stacked(cluster: EtcdCluster) -> bool:
    """Whether a declared etcd cluster may be part of the control plane, beside its API servers."""
    return cluster.pods.namespace == SYSTEM_NAMESPACE if cluster.pods else cluster.nodes != NO_NODE


def stacked_etcd_reasons(
    plane: ControlPlane, clusters: Sequence[ClusterHealth]
) -> Iterator[Reason]:
    """The faults of those etcd clusters that have a member on a control plane node.

    The pod of a member that hangs stays Ready if its kubelet reports through that member.
    """
    for health in clusters:
        if any(member.node in plane.nodes for member in health.members):
            yield from (reason for reason in health.against if reason.code in _ETCD_FAULTS)


def undeclared_etcd_reasons(
    plane: ControlPlane, clusters: Sequence[ClusterHealth], scope: Scope
) -> Reasons:
    """A reason if etcd has pods here whose health chaosd can't read, since nobody declared them."""
    pods = [instance.pod for instance in plane.of(ETCD)]
    declared = declared_pods(scope.configuration, pods)
    hosts = {member.node for health in clusters for member in health.members}
    undeclared = [str(pod) for pod in pods if str(pod) not in declared and pod.node not in hosts]
    # From outside the cluster, a command may not learn where the declared members run.
    if not undeclared or any(health.has_unchecked for health in clusters):
        return ()
    detail = (
        f"etcd runs in {listed(undeclared)}, and a crash beside a member that hangs could take the"
        " API down. chaosd checks that once the cluster is declared under the key etcd"
    )
    return (Reason(Code.ETCD_UNDECLARED, detail),)


def _node_reasons(node: Node, heartbeat: Lease | None, now: datetime) -> Iterator[Reason]:
    """A dead node and its pods stay Ready for most of a minute. Its Lease shows it sooner."""
    name = f"control plane node {node.name}"
    renewed = heartbeat.renewed if heartbeat else None
    if not node.ready:
        yield Reason(Code.NODE_NOT_READY, f"{name} is not Ready")
    elif not is_in_service(node):
        yield Reason(Code.UNSCHEDULABLE, f"{name} is cordoned, drained or being removed")
    elif node.is_etcd_unhealthy:
        yield Reason(Code.NOT_ALL_READY, f"the etcd member of {name} has no vote (EtcdIsVoter)")
    elif renewed is None:
        yield Reason(Code.STATUS_STALE, f"{name} has no Lease, so it may be dead")
    elif now - renewed > MAX_SILENCE:
        silence = _render_seconds(now - renewed)
        detail = f"{name} has not renewed its Lease for {silence}, so it may be dead"
        yield Reason(Code.STATUS_STALE, detail)
    elif renewed - now > MAX_SILENCE:
        detail = f"the clock of {name} is ahead, so its Lease doesn't show that it is alive"
        yield Reason(Code.STATUS_STALE, detail)


def _render_seconds(span: timedelta) -> str:
    return render(timedelta(seconds=int(span.total_seconds())))


def opt_in_reasons(instances: Sequence[Instance], scope: Scope) -> Reasons:
    """If no instance runs on a node that has opted in without a veto, the reasons of each node."""
    by_node = [tuple(_consent_reasons(instance.node, scope)) for instance in instances]
    return tuple(reason for reasons in by_node for reason in reasons) if all(by_node) else ()


def _consent_reasons(node: Node, scope: Scope) -> Iterator[Reason]:
    opt_in = scope.configuration.opt_in
    if reasons := vetoes(opt_in, f"node {node.name}", label_state(node.labels, scope)):
        yield from reasons
    elif node.labels.get(opt_in.label) != opt_in.value:
        yield Reason(Code.NOT_OPTED_IN, f"no {opt_in.label}={opt_in.value} on node {node.name}")


def instance_reasons(instance: Instance, scope: Scope) -> Iterator[Reason]:
    """The reasons against one instance that its own pod and node show."""
    configuration = scope.configuration
    pod = instance.pod
    node = instance.node
    yield from _consent_reasons(node, scope)
    if mismatch := describe_mismatch(scope.policy.select.nodes, node.labels):
        yield Reason(Code.NODE_NOT_SELECTED, mismatch)
    yield from vetoes(configuration.opt_in, "the pod", label_state(pod.labels, scope))
    yield from eviction_opt_outs("the node", node.annotations)
    yield from pod_opt_outs(pod, scope.now)
    if signs := etcd_signs(pod):
        yield Reason(Code.LOOKS_LIKE_ETCD, ", ".join(signs))
    if instance.container_id is None:
        yield Reason(Code.NO_CONTAINER, f"no container {instance.container} of {pod} is running")
