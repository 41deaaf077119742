"""A stand-in for etcd clusters and for the gateway that asks them: members whose state a test sets.

They elect a leader at once when they have a quorum, and answer no linearizable read without one.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any

from chaosd.calls import Invalid, NotSent, Unanswered
from chaosd.config.model import EtcdCluster
from chaosd.sandbox.cluster import Cluster
from chaosd.victims.etcd.gateway import HttpGateway
from chaosd.victims.etcd.health import (
    Alarm,
    ClusterHealth,
    Header,
    Listed,
    MemberReply,
    Place,
    Status,
    read_health,
)
from chaosd.victims.etcd.placement import host_of

type Json = dict[str, Any]
AT = datetime(2026, 3, 4, 10, tzinfo=UTC)


def reply(
    name: str,
    *,
    of: str = "abc",
    leader: str = "a",
    applied: int = 5000,
    cluster_id: int = 0xC,
    alarms: Mapping[str, str] = {},
    error: str = "",
) -> MemberReply:
    """What a member says in a cluster that is well and led by ``a``; each letter is a voter."""
    listed = (Listed(int(item, 16), f"etcd-{item}") for item in of)
    return MemberReply(
        Status(Header(int(name, 16), cluster_id), int(leader or "0", 16), applied),
        error,
        tuple(listed),
        tuple(Alarm(int(member, 16), alarm) for member, alarm in alarms.items()),
    )


def health(*answers: MemberReply | str, name: str = "main", at: datetime = AT) -> ClusterHealth:
    """What these answers make of a cluster; by default three members that are well."""
    output = answers or tuple(map(reply, "abc"))
    places = (Place(f"http://10.0.0.{number}:2379") for number, _ in enumerate(output, 1))
    return read_health(name, at, list(zip(places, output, strict=False)))


@dataclass
class FakeMember:
    """One member; ``up`` unless somebody stopped it. ``lists`` overrides whom it lists (names)."""

    id: str
    name: str
    client: str
    learner: bool = False
    up: bool = True
    applied: int = 1000
    alarms: tuple[str, ...] = ()
    cluster_id: str = "c1"
    lists: tuple[str, ...] | None = None
    silent: bool = False
    peer: str = ""
    advertised: str = ""
    """Its client URL in the member list, if that isn't ``client``, where it is asked."""

    def listed(self) -> Listed:
        """As others list it."""
        peer = self.peer or f"{self.client.rpartition(':')[0]}:2380"
        clients = (self.advertised or self.client,)
        return Listed(int(self.id, 16), self.name, self.learner, (peer,), clients)


@dataclass
class FakeEtcd(HttpGateway):
    """One cluster and its gateway (an HttpGateway).

    ``aliases`` are further URLs of members, by name. ``moves`` are the transfers that happened.
    """

    members: dict[str, FakeMember] = field(default_factory=dict)
    aliases: dict[str, str] = field(default_factory=dict)
    led_by: str = ""
    moves: list[tuple[str, str]] = field(default_factory=list)
    on_move: Callable[[str, str], object] = lambda _old, _new: None
    lost_answer: bool = False
    refuses: bool = False
    asked: list[str] = field(default_factory=list)

    def alive(self, member: FakeMember) -> bool:
        """Whether it runs."""
        return member.up

    def voters(self) -> list[FakeMember]:
        """Those that vote, of the first cluster."""
        return [m for m in self.members.values() if not m.learner and m.cluster_id == "c1"]

    def quorate(self) -> bool:
        """Whether as many voters run as it takes."""
        voters = self.voters()
        return sum(map(self.alive, voters)) > len(voters) // 2

    def leader_id(self) -> str:
        """Who leads, after an election if it takes one; "" without a quorum."""
        able = [m for m in self.voters() if self.alive(m)]
        if not self.quorate():
            return ""
        if self.led_by not in {m.id for m in able}:
            self.led_by = able[0].id
        return self.led_by

    def at(self, endpoint: str) -> FakeMember | None:
        """Who is asked there."""
        if endpoint in self.aliases:
            return self.members[self.aliases[endpoint]]
        return next((m for m in self.members.values() if m.client == endpoint), None)

    def _reach(self, endpoint: str) -> FakeMember:
        self.asked.append(endpoint)
        member = self.at(endpoint)
        if member is None or not self.alive(member):
            raise NotSent("connection refused")
        if member.silent:
            raise Unanswered("no answer in time")
        return member

    def read_member(self, cluster: EtcdCluster, endpoint: str, timeout: float) -> MemberReply:
        member = self._reach(endpoint)
        names, leader = member.lists, self.leader_id()
        listed = (
            item.listed()
            for item in self.members.values()
            if (item.name in names if names is not None else item.cluster_id == member.cluster_id)
        )
        status = Status(
            Header(int(member.id, 16), int(member.cluster_id, 16)),
            leader=int(leader or "0", 16),
            raft_applied_index=member.applied,
            is_learner=member.learner,
        )
        return MemberReply(
            status,
            "" if leader else "no linearizable read: there is no leader",
            () if member.learner else tuple(listed),
            tuple(Alarm(int(member.id, 16), alarm) for alarm in member.alarms),
        )

    def status(self, cluster: EtcdCluster, endpoint: str, timeout: float) -> Status:
        return self.read_member(cluster, endpoint, timeout).status

    def read(self, cluster: EtcdCluster, endpoint: str, timeout: float) -> None:
        self._reach(endpoint)
        if not self.leader_id():
            raise Unanswered("no leader")

    def move_leader(self, cluster: EtcdCluster, endpoint: str, to: str, timeout: float) -> None:
        member = self._reach(endpoint)
        if self.refuses or member.id != self.leader_id():
            raise Invalid(400, "FailedPrecondition", "not leader")
        self.on_move(member.id, to)
        self.moves.append((member.id, to))
        self.led_by = to
        if self.lost_answer:
            raise Unanswered("the answer was lost")


class EtcdOfPods(FakeEtcd):
    """A cluster whose members run in the pods of a StatefulSet: where its pod is Ready, a member
    is up, and it is asked at its pod's address."""

    def __init__(self, cluster: Cluster, namespace: str, name: str, count: int) -> None:
        super().__init__()
        self._cluster = cluster
        self._namespace = namespace
        for number in range(count):
            pod = f"{name}-{number}"
            host = f"{pod}.{name}.{namespace}.svc"
            self.members[pod] = FakeMember(f"a{number}", pod, f"http://{host}:2379")

    def alive(self, member: FakeMember) -> bool:
        pod = self._cluster.get("pods", self._namespace, member.name)
        status: Json = (pod or {}).get("status", {})
        states = {
            condition["type"]: condition["status"] for condition in status.get("conditions", ())
        }
        return member.up and states.get("Ready") == "True"

    def at(self, endpoint: str) -> FakeMember | None:
        host = host_of(endpoint)
        for pod in self._cluster.all("pods", self._namespace):
            if pod.get("status", {}).get("podIP") == host:
                return self.members.get(pod["metadata"]["name"])
        return super().at(endpoint)
