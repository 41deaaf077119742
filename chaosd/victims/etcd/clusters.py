"""Read the health of declared etcd clusters, and guard their quorum and their data."""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from datetime import datetime, timedelta
from functools import partial
from itertools import zip_longest
from typing import Any, override

from msgspec.structs import replace

from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import Answered, CallFailed, NotSent
from chaosd.config.model import ETCD, NO_NODE, Configuration, EtcdCluster, EtcdPods, pod_of_url
from chaosd.k8s.nodes import Node
from chaosd.k8s.pods import Pod
from chaosd.ledger.ledger import Intent
from chaosd.reasons import Code, Reason, not_checked_here
from chaosd.victims.etcd.gateway import HttpGateway
from chaosd.victims.etcd.guard import Guarded, MemberGuard
from chaosd.victims.etcd.health import ClusterHealth, Member, MemberReply, Place, read_health
from chaosd.victims.etcd.placement import address_of, node_of
from chaosd.victims.target import Impact, Recovery

_MEMBER_TIMEOUT = 2.0
"""Seconds that a member may take to answer. All are asked at once."""
_RETRY_SILENT_AFTER = timedelta(seconds=10)
"""How long a cluster is not asked again after no member answered. Otherwise each candidate of an
attempt would wait for the timeout."""
ETCD_CHECK_INTERVAL = timedelta(seconds=15)
_CHECK_INTERVAL_WHILE_LOCKED = timedelta(seconds=1)
"""How often a cluster is checked while an intent holds its lock."""
_UNREAD = (Code.ETCD_UNREADABLE, Code.NOT_CHECKED_HERE)
_NODES_ADVICE = "name the members' nodes under nodes, or write nodes: none if they run on no node"


class EtcdClusters:
    """What this process knows about the declared clusters. Threads may share it.

    ``ask_all`` is a ``map`` that may run in parallel, so that several silent members cost only one
    timeout. With ``once``, each cluster is read only once, which is enough for one command or API
    request. ``is_remote`` marks a command that runs outside chaosd's pod.
    """

    def __init__(
        self,
        reads: ClusterClient,
        gateway: HttpGateway,
        ask_all: Callable[..., Iterable[Any]] = map,
        *,
        once: bool = False,
        is_remote: bool = False,
    ) -> None:
        self._ask_all = ask_all
        self._reads = reads
        self._once = once
        self._is_remote = is_remote
        self.gateway = gateway
        self.declared: dict[str, EtcdCluster] = {}
        """The clusters by name, for calls that have no configuration."""
        self.seen: dict[str, ClusterHealth] = {}
        """The latest health of each, by name."""

    def for_one_question(self, reads: ClusterClient, *, is_remote: bool = False) -> EtcdClusters:
        """A copy that reads each cluster only once."""
        copy = EtcdClusters(reads, self.gateway, self._ask_all, once=True, is_remote=is_remote)
        copy.declared = self.declared
        return copy

    def learn(self, configuration: Configuration) -> None:
        """Remember which clusters are declared."""
        self.declared = {cluster.name: cluster for cluster in configuration.etcd}

    def watch(
        self, configuration: Configuration, open_intents: Iterable[Intent], now: datetime
    ) -> Mapping[str, ClusterHealth]:
        """The health of each cluster by name: at most 15 seconds old, or 1 while it is locked."""
        self.learn(configuration)
        locks = {lock for intent in open_intents for lock in intent.locks}
        by_name = {}
        for cluster in configuration.etcd:
            health = self.seen.get(cluster.name)
            interval = _CHECK_INTERVAL_WHILE_LOCKED if cluster.key in locks else ETCD_CHECK_INTERVAL
            if health is None or not timedelta(0) <= now - health.at < interval:
                health = self.read_health(cluster, now, nodes=False)
            by_name[cluster.name] = health
        return by_name

    def read_health(
        self, cluster: EtcdCluster, now: datetime, *, nodes: bool = True
    ) -> ClusterHealth:
        """Read a cluster's health now, with every reason against taking a member down.

        Without ``nodes``, don't find out which nodes the members of ``endpoints`` run on. Never
        raises: whatever can't be read becomes a reason.
        """
        previous = self.seen.get(cluster.name)
        if previous and (
            self._once or (not previous.known and abs(now - previous.at) < _RETRY_SILENT_AFTER)
        ):
            return previous
        answers: Sequence[MemberReply | CallFailed]
        all_nodes: list[Node] = []
        try:
            if nodes and cluster.endpoints and not cluster.nodes:
                all_nodes = [node for page in self._reads.nodes("") for node in page]
            places = self._places(cluster, nodes=nodes)
            answers = list(self._ask_all(partial(self._ask, cluster), places))
        except CallFailed as error:
            places = [Place()]
            answers = [CallFailed(f"its members can't be found: {error}")]
        replies = map(_reply_or_error, answers)
        health = read_health(cluster.name, now, list(zip(places, replies, strict=True)))
        if self._is_remote and all(isinstance(answer, NotSent) for answer in answers):
            unchecked = not_checked_here(f"etcd {cluster.name}", str(answers[0]))
            health = replace(health, against=(unchecked,))
        if all_nodes:
            members = tuple(
                member if member.pod else replace(member, node=node_of(member, all_nodes))
                for member in health.members
            )
            health = replace(health, members=members)
        if not health.known and previous:
            health = replace(health, answered_at=previous.answered_at)
        self.seen[cluster.name] = health
        return health

    def _ask(self, cluster: EtcdCluster, place: Place) -> MemberReply | CallFailed:
        """A member's reply, or why there is none."""
        if not place.endpoint:
            return CallFailed(f"pod {place.pod} has no address")
        try:
            return self.gateway.read_member(cluster, place.endpoint, _MEMBER_TIMEOUT)
        except CallFailed as error:
            return error

    def _places(self, cluster: EtcdCluster, *, nodes: bool) -> Sequence[Place]:
        """Where the declared members are, as far as the declaration says."""
        if (declared := cluster.pods) is not None:
            pages = self._reads.pods(declared.namespace, declared.labels.text)
            pods = {pod.uid: pod for page in pages for pod in page if not pod.finished}
            if not pods:
                raise NotSent(f"no running pod has the labels {declared.labels.text}")
            return [
                Place(_url(declared, pod), str(pod), pod.node, pod.deleting)
                for pod in pods.values()
            ]
        names = cluster.nodes if nodes and cluster.nodes != NO_NODE else ()
        return [self._place(url, name) for url, name in zip_longest(cluster.endpoints, names)]

    def _place(self, endpoint: str, node: str | None) -> Place:
        """The pod whose DNS name an endpoint has, or the declared node if there is such a node."""
        if path := pod_of_url(endpoint):
            pod = self._reads.pod(*path.split("/"))
            # Without such a pod, the name may be of another Kubernetes cluster.
            if pod is not None:
                return Place(endpoint, path, pod.node, pod.deleting)
        return Place(endpoint, node=node if node and self._reads.node(node) else "")


def _reply_or_error(answer: MemberReply | CallFailed) -> MemberReply | str:
    if isinstance(answer, MemberReply):
        return answer
    return answer.message if isinstance(answer, Answered) else str(answer)


def _url(declared: EtcdPods, pod: Pod) -> str:
    """The client URL of a pod's member; empty while the pod has no address."""
    if not pod.ips:
        return ""
    host = f"[{pod.ips[0]}]" if ":" in pod.ips[0] else pod.ips[0]
    return f"{declared.scheme}://{host}:{declared.port}"


class EtcdGuard(MemberGuard):
    """Protects declared clusters from every action. Without any, it sends no requests.

    An impact may only take a member down if the cluster is healthy and keeps its quorum and data,
    and the control plane can do without the member. The intent must then hold the cluster's lock
    until the cluster is healthy again.
    """

    def __init__(self, reads: ClusterClient, clusters: EtcdClusters) -> None:
        self._reads = reads
        self._clusters = clusters

    @override
    def object_to(self, configuration: Configuration, impact: Impact, now: datetime) -> Guarded:
        reasons = [
            Reason(Code.ETCD_UNREADABLE, f"{ETCD}/{name} is not declared any more")
            for name in _locked_clusters(impact.locks)
            if configuration.etcd_cluster(name) is None
        ]
        locks = []
        for cluster in configuration.etcd:
            if not _may_hit(cluster, impact):
                continue
            self._clusters.learn(configuration)
            health = self._clusters.read_health(cluster, now)
            outside = _members_on_no_known_node(cluster, health) if impact.machines else []
            hit = [member for member in _members_hit(health, impact) if member not in outside]
            # If its members can't be identified, anything that goes down may be one.
            is_unreadable = any(reason.code in _UNREAD for reason in health.against)
            if hit or outside or is_unreadable:
                reasons += [*health.against, *self._loss_reasons(health, hit, outside, impact)]
                locks.append(cluster.key)
        return Guarded(tuple(dict.fromkeys(reasons)), tuple(locks))

    @override
    def healed(
        self, configuration: Configuration | None, intent: Intent, now: datetime
    ) -> Recovery | None:
        """Check that all voters are healthy and caught up, agree on a leader, and have no alarm.

        A cluster that is no longer declared counts as healthy.
        """
        names = _locked_clusters(intent.locks)
        if not names:
            return None
        if configuration is None:
            why = f"etcd {', '.join(names)} can't be asked without a valid configuration"
            return Recovery(whole=False, detail=why)
        self._clusters.learn(configuration)
        is_healthy = True
        ready = 0
        desired = 0
        details = []
        for name in names:
            cluster = configuration.etcd_cluster(name)
            if cluster is None:
                details.append(f"{ETCD}/{name} is not declared any more")
                continue
            health = self._clusters.read_health(cluster, now, nodes=False)
            summary = f"{health.healthy} of {health.voters} voters healthy, {health.leader} leads"
            details.append(
                "; ".join(reason.detail for reason in health.against) or f"etcd {name}: {summary}"
            )
            is_healthy = is_healthy and not health.against
            ready += health.healthy
            desired += health.voters
        return Recovery(whole=is_healthy, ready=ready, desired=desired, detail="; ".join(details))

    def _loss_reasons(
        self,
        health: ClusterHealth,
        hit: Sequence[Member],
        outside: Sequence[Member],
        impact: Impact,
    ) -> Iterator[Reason]:
        """The reasons against losing the ``hit`` members, and perhaps those ``outside``."""
        try:
            losses = health.loss_reasons([*hit, *self._worst_case(outside, impact)])
            yield from losses
            if outside and (losses or health.against or impact.disks_lost):
                code = Code.ETCD_DATA if impact.disks_lost else Code.ETCD_UNREADABLE
                yield health.reason(code, f"{outside[0]} may run on any node: {_NODES_ADVICE}")
            for member in hit:
                if member.node is None:
                    detail = f"can't tell on which node {member} runs"
                    advice = _NODES_ADVICE
                    if not member.endpoint:
                        advice = "no declared pod or endpoint matches it"
                    yield health.reason(Code.ETCD_UNREADABLE, f"{detail}: {advice}")
                elif impact.disks_lost or self._deletes_data(member, impact):
                    yield health.reason(Code.ETCD_DATA, f"{member} would lose its data")
            yield from self._control_plane_reasons(health, hit)
        except CallFailed as error:
            detail = f"what would go down with its members can't be read: {error}"
            yield health.reason(Code.ETCD_UNREADABLE, detail)

    def _worst_case(self, outside: Sequence[Member], impact: Impact) -> Sequence[Member]:
        """The most of these members that the machines can take down.

        A node doesn't report all its addresses, so each machine may have one of theirs, beside
        those of its pods.
        """
        if not outside:
            return ()
        pages = (page for machine in impact.machines for page in self._reads.pods_on(machine))
        lost = {ip for page in pages for pod in page for ip in pod.ips}
        others = Counter(ip for ip in map(address_of, outside) if ip and ip not in lost)
        lost.update(ip for ip, _ in others.most_common(len(impact.machines)))
        return [member for member in outside if address_of(member) in lost]

    def _deletes_data(self, member: Member, impact: Impact) -> bool:
        """Whether it is a pod that is deleted and has no PersistentVolumeClaim."""
        if member.pod is None or member.pod not in impact.pods:
            return False
        pod = self._reads.pod(*member.pod.split("/"))
        return pod is not None and not pod.claims

    def _control_plane_reasons(
        self, health: ClusterHealth, hit: Sequence[Member]
    ) -> Iterator[Reason]:
        """Protect the control plane when a member on one of its nodes is hit.

        All control plane nodes with members must be Ready, and so must an API server on another
        node.
        """
        lost = {member.node for member in hit}
        names = sorted({member.node for member in health.members if member.node})
        nodes = [node for name in names if (node := self._reads.node(name)) and node.control_plane]
        hit_nodes = [node for node in nodes if node.name in lost]
        if not hit_nodes:
            return
        if unready := ", ".join(node.name for node in nodes if not node.ready):
            detail = f"of the control plane's nodes with its members, {unready} is not Ready"
            yield health.reason(Code.ETCD_CONTROL_PLANE, detail)
        lost_addresses = {address for node in hit_nodes for address in node.addresses}
        if self._reads.api_servers() <= lost_addresses:
            names = [node.name for node in hit_nodes]
            detail = f"no API server is ready except on {', '.join(names)}"
            yield health.reason(Code.ETCD_CONTROL_PLANE, detail)


def _locked_clusters(locks: Iterable[str]) -> list[str]:
    """The names of the clusters that these locks hold."""
    return [lock.removeprefix(f"{ETCD}/") for lock in locks if lock.startswith(f"{ETCD}/")]


def _may_hit(cluster: EtcdCluster, impact: Impact) -> bool:
    """Whether the impact might hit a member, through a pod of its namespace or a machine.

    If so, the members have to be asked.
    """
    pods = {*impact.pods, *impact.crashed}
    if cluster.pods is None:
        is_named = any(pod_of_url(url) in pods for url in cluster.endpoints)
        return is_named or (bool(impact.machines) and cluster.nodes != NO_NODE)
    inside = f"{cluster.pods.namespace}/"
    return bool(impact.machines) or any(pod.startswith(inside) for pod in pods)


def _members_on_no_known_node(cluster: EtcdCluster, health: ClusterHealth) -> list[Member]:
    """The members at an address that no node reports, where the declaration names no nodes."""
    if cluster.pods or cluster.nodes:
        return []
    return [
        member
        for member in health.members
        if not member.node and not member.pod and address_of(member)
    ]


def _members_hit(health: ClusterHealth, impact: Impact) -> Sequence[Member]:
    """The members that go down. One whose node isn't known may be on any machine, unless its pod
    has none yet."""
    pods = {*impact.pods, *impact.crashed}
    return [
        member
        for member in health.members
        if member.node in impact.machines
        or member.pod in pods
        or (impact.machines and not member.node and not member.pod)
    ]
