"""Real members of etcd with TLS, each in a pod of a simulated cluster, under chaosd's own engine.

The pods are objects whose processes are the members of :mod:`tests.support.etcd_members`: to kill
a pod ends its member for real, and the pod that comes back starts it again on its data. All members
listen on 127.0.0.1; their pods have addresses of their own, which the adapter translates.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from datetime import timedelta
from typing import Any

from chaosd.api_client.cluster import ClusterClient
from chaosd.config.model import Action, EtcdAuth, EtcdPods, Policy, TargetKind, TlsFiles
from chaosd.config.model import EtcdCluster as Declared
from chaosd.daemon.wiring import parallel_map
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.selector import Selector
from chaosd.ledger.ledger import Intent
from chaosd.reasons import Code, Reasons
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.objects import Json
from chaosd.sandbox.pods import Timings
from chaosd.sandbox.processes import Life, with_processes
from chaosd.victims.etcd.clusters import EtcdClusters, EtcdGuard
from chaosd.victims.etcd.gateway import HttpGateway
from chaosd.victims.etcd.guard import Guarded
from chaosd.victims.etcd.health import ClusterHealth, MemberReply
from chaosd.victims.etcd.target import EtcdTarget
from chaosd.victims.target import Candidate, Impact, Scope
from tests.support import scenarios
from tests.support.context import swap
from tests.support.etcd_members import EtcdCluster, Member, Tls
from tests.support.scenes.cluster_side import connection
from tests.support.scenes.process import Ended, Process
from tests.support.scenes.scene import Scene, configured, policy
from tests.support.waiting import until

SPACE = "data"
KEY = "Etcd/main"
CLAIM = {"volumes": [{"name": "d", "persistentVolumeClaim": {"claimName": "data"}}]}
MORE_NODES = 3
"""Beside the three that every scene has."""


class Inside:
    """What is in the pods: members (see :class:`chaosd.sandbox.processes.Processes`)."""

    def __init__(self, etcd: EtcdCluster) -> None:
        self._etcd = etcd
        self._kept: set[str] = set()

    def address(self, pod: Json) -> str:
        """One of its own for each member."""
        if pod["metadata"]["namespace"] != SPACE:
            return ""
        return address_of(pod["metadata"]["labels"]["app"])

    def run(self, pod: Json) -> Life:
        """A new pod starts its member; one that its own test ended stays down."""
        uid = pod["metadata"]["uid"]
        if uid not in self._kept:
            self._kept.add(uid)
            member = self._etcd.member(pod["metadata"]["labels"]["app"])
            if not member.running:
                member.start()
        return Life.READY

    def kill(self, pod: Json) -> None:
        """What a kubelet does at the end of the grace period."""
        if pod["metadata"]["uid"] in self._kept:
            self._kept.discard(pod["metadata"]["uid"])
            self._etcd.member(pod["metadata"]["labels"]["app"]).kill()


def address_of(name: str) -> str:
    """The address of the pod in which a member runs, such as ``main-0``."""
    return f"10.9.0.{int(name.rpartition('-')[2]) + 1}"


class Passing(HttpGateway):
    """The adapter, which finds members at ``urls`` (by their names; the others at their own), and
    what is done ``before`` it looks or moves: given which, and that URL."""

    def __init__(
        self, etcd: EtcdCluster, urls: Mapping[str, str], before: Callable[[str, str], object]
    ) -> None:
        super().__init__()
        self._urls = urls
        self._etcd = etcd
        self._before = before

    def read_member(self, cluster: Declared, endpoint: str, timeout: float) -> MemberReply:
        """Ask one member for everything."""
        real = self._real(endpoint)
        self._before("look", real)
        return super().read_member(cluster, real, timeout)

    def move_leader(self, cluster: Declared, endpoint: str, to: str, timeout: float) -> None:
        """Tell a leader to hand over."""
        real = self._real(endpoint)
        self._before("move", real)
        super().move_leader(cluster, real, to, timeout)

    def _real(self, endpoint: str) -> str:
        members = [*self._etcd.members, *self._etcd.removed]
        result = next((member for member in members if in_its_pod(member) == endpoint), None)
        return self._urls.get(result.name, result.client_url) if result else endpoint


def in_its_pod(member: Member) -> str:
    """The client URL of a member in its pod."""
    return f"https://{address_of(member.name)}:2379"


class EtcdScene:
    """The members of ``etcd`` in pods, and one process of chaosd that leads.

    ``ids`` are those of the members by their names, also once they are down.

    They are declared as ``main`` by their pods and ``tls`` (None: those of the client), and reached
    at ``urls`` (see :class:`Passing`). ``before`` is called before the adapter asks anything, and
    ``through`` wraps the engine's way to the API server (not that of the guard and the target).
    """

    def __init__(
        self,
        etcd: EtcdCluster,
        *,
        tls: Tls | None = None,
        auth: EtcdAuth | None = None,
        urls: Mapping[str, str] | None = None,
        before: Callable[[str, str], object] = lambda _what, _endpoint: None,
        through: Callable[[Any], Any] = lambda transport: transport,
        **fields: Any,
    ) -> None:
        self.etcd = etcd
        self.ids = {member.name: member.id for member in etcd.members if member.answering}
        self.declared = replace(declared(etcd, tls), auth=auth)
        policies = [member_policy("kill"), member_policy("leader", member="leader")]
        policies += [member_policy("follower", member="follower")]
        policies += [member_policy("move", action=Action.MOVE_LEADER)]
        self.configuration = configured(*policies, etcd=(self.declared,), **fields)
        self.scene = Scene(self.configuration, fill=_more_nodes)
        self._fill()
        reads = ClusterClient(connection(self.scene.sandbox, self.scene.clock).api)
        self._http = Passing(etcd, urls or {}, before)
        self.clusters = EtcdClusters(reads, self._http, parallel_map)
        self.guard = EtcdGuard(reads, self.clusters)
        self.target = EtcdTarget(reads, self.clusters)
        self.process = self._leading(through)
        self.scene.asked()

    def close(self) -> None:
        """Close connections to members, and listen to the cluster no more."""
        self._http.close()
        self.scene.sandbox.controllers.close()

    def _fill(self) -> None:
        sandbox = self.scene.sandbox
        sandbox.controllers.close()
        controllers = with_processes(Inside(self.etcd), Timings.instant())
        sandbox.controllers = controllers(sandbox.cluster)
        with sandbox.cluster.backdated(timedelta(days=1)):
            for number, member in enumerate(self.etcd.members):
                set_of_one(sandbox.cluster, member, f"node-{number}")
            sandbox.step()

    def _leading(self, through: Callable[[Any], Any]) -> Process:
        process = self.scene.process(guard=self.guard, without=["plan"], through=through)
        targets = {**process.context.targets, TargetKind.ETCD: self.target}
        swap(process.context, targets=targets)
        process.start()
        assert process.context.leading
        return process

    # ---- asking

    def look(self) -> ClusterHealth:
        """What chaosd sees of the cluster now."""
        return self.clusters.read_health(self.declared, self.scene.now())

    def asked(self, impact: Impact) -> Guarded:
        """What the guard says of an impact; the scene's clock stands still, so nothing is kept."""
        self.clusters.seen.clear()
        return self.guard.object_to(self.configuration, impact, self.scene.now())

    def against(self, *members: Member) -> Guarded:
        """What the guard says of an eviction of these members' pods, of whichever policy."""
        return self.asked(Impact(pods=tuple(pod_of(member) for member in members)))

    def inside(self, name: str = "kill") -> dict[str, Reasons]:
        """The candidates of a policy, as drawn from, with what is said against each."""
        policy_ = self.configuration.policy(name)
        assert policy_ is not None
        scope = Scope(self.configuration, policy_, self.scene.now())
        cluster = Candidate(KEY, WorkloadKey.parse(KEY))
        return {victim.key: victim.reasons for victim in self.target.victims(scope, cluster)}

    def attempt(self, name: str = "kill") -> Ended:
        """One complete attempt of a policy, now."""
        return self.process.attempt(policy=name)

    def intent(self, ended: Ended) -> Intent:
        """The attempt's intent as the ledger has it."""
        assert ended.intent is not None, ended
        result = self.scene.ledger().find(ended.intent.id)
        assert result is not None
        return result

    def strikes(self) -> list[str]:
        """What was sent to the API server to take a pod down, since the last call."""
        asked = [request for request in self.scene.asked() if request.verb in ("create", "delete")]
        return [request.path for request in asked if "/pods" in request.path]

    # ---- judging

    def refuses(self, code: Code, *words: str, asked: Sequence[Member] = ()) -> str:
        """The guard says no with ``code`` to taking any of these (all) members down, and each of
        ``words`` is in the detail, which is returned; an attempt ends without a kill, and no
        member's process is another one than before."""
        before = pids(self.etcd)
        detail = ""
        for member in asked or self.etcd.members:
            guarded = self.against(member)
            result = {reason.code: reason.detail for reason in guarded.reasons}
            assert code in result, guarded
            detail = result[code]
            for word in words:
                assert word in detail, f"{word!r} in {detail!r}"
        ended = self.attempt()
        assert ended.result == "skipped", ended
        assert {reason.code for reason in ended.reasons} & ETCD_CODES, ended
        assert self.strikes() == []
        assert self.scene.victims() == []
        assert pids(self.etcd) == before
        return detail

    def allows(self, *learners: Member) -> None:
        """The guard has nothing against taking down any one member, and would hold the cluster;
        all but ``learners`` may be drawn."""
        never = {f"main/{learner.name}" for learner in learners}
        for member in self.etcd.members:
            self.allows_together(member)
        until(lambda: {key for key, reasons in self.inside().items() if reasons} == never)

    def allows_together(self, *members: Member) -> None:
        """The guard has nothing against taking down these at once, as soon as it can say so: on a
        busy machine there may be an election at any time."""
        allowed = Guarded((), (KEY,))
        until(lambda: self.against(*members) == allowed, lambda: self.against(*members))


ETCD_CODES = {code for code in Code if code.name.startswith("ETCD_")}


@contextmanager
def scene_of(etcd: EtcdCluster, **options: Any) -> Iterator[EtcdScene]:
    """A scene until the end of the block."""
    made = EtcdScene(etcd, **options)
    try:
        yield made
    finally:
        made.close()


def declared(etcd: EtcdCluster, tls: Tls | None = None) -> Declared:
    """The declaration ``main`` of these members."""
    files = tls or etcd.tls
    assert files is not None
    return Declared(
        name="main",
        pods=EtcdPods(SPACE, Selector.parse("app")),
        tls=TlsFiles(str(files.ca), str(files.cert), str(files.key)),
    )


def member_policy(name: str, **fields: Any) -> Policy:
    """A policy that kills members of ``main``, with ten minutes to recover."""
    usual: dict[str, Any] = {
        "target": TargetKind.ETCD,
        "action": Action.KILL,
        "clusters": ("main",),
        "deadline": timedelta(minutes=10),
    }
    return policy(name, **{**usual, **fields})


def set_of_one(cluster: Cluster, member: Member, node: str) -> None:
    """A StatefulSet of one pod with a claim, which runs the member, on a node."""
    command = ["etcd", f"--listen-client-urls={member.client_url}"]
    scenarios.stateful_set(
        cluster,
        SPACE,
        member.name,
        1,
        pod_spec={**CLAIM, "nodeName": node},
        container={"name": "etcd", "command": command},
    )


def pod_of(member: Member) -> str:
    """Its pod, ``namespace/name``."""
    return f"{SPACE}/{member.name}-0"


def pids(etcd: EtcdCluster) -> dict[str, int]:
    """The processes of those members that run."""
    return {member.name: member.pid for member in [*etcd.members, *etcd.removed] if member.running}


def mend(cluster: EtcdCluster) -> None:
    """Undo what a test that failed has left."""
    for member in cluster.members:
        member.heal()
        if not member.running:
            member.start()
        elif not member.answering:
            member.resume()
    cluster.rotate_client_cert()


def _more_nodes(cluster: Cluster) -> None:
    for number in range(3, 3 + MORE_NODES):
        scenarios.node(cluster, f"node-{number}")
