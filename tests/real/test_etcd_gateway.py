"""The adapter of etcd against real members with TLS, and what goes wrong with them."""

import json
from collections.abc import Iterator
from contextlib import closing

import pytest

from chaosd.calls import Answered, CallFailed, NotSent, ServerFault, Unanswered
from chaosd.config.model import EtcdCluster as Declared
from chaosd.config.model import TlsFiles
from chaosd.victims.etcd.gateway import HttpGateway
from chaosd.victims.etcd.health import MemberReply
from tests.support.etcd_members import EtcdCluster, Member, Tls
from tests.support.ports import steady_ports
from tests.support.waiting import until

PATIENT = 30.0
SMALL = 2_000_000


@pytest.fixture(scope="module")
def shared() -> Iterator[EtcdCluster]:
    """Three members with TLS for all tests that leave them as they were."""
    with EtcdCluster(count=3) as cluster:
        yield cluster


@pytest.fixture
def three(shared: EtcdCluster) -> EtcdCluster:
    """Three healthy members."""
    shared.wait_healthy()
    return shared


@pytest.fixture
def gateway() -> Iterator[HttpGateway]:
    with closing(HttpGateway()) as gateway:
        yield gateway


def declared(cluster: EtcdCluster, tls: Tls | None = None) -> Declared:
    """As a configuration would, with the client's files or others."""
    files = tls or cluster.tls
    reported = TlsFiles(str(files.ca), str(files.cert), str(files.key)) if files else None
    return Declared(cluster.name, endpoints=tuple(cluster.endpoints), tls=reported)


def look(gateway: HttpGateway, cluster: EtcdCluster, member: Member) -> MemberReply:
    return gateway.read_member(declared(cluster), member.client_url, PATIENT)


def test_each_member_reports_what_etcdctl_reports(gateway: HttpGateway, three: EtcdCluster) -> None:
    """Ids, names, URLs, leader, indexes, sizes: by the two ways the same."""
    listed = json.loads(three.etcdctl("member", "list", "-w", "json"))["members"]
    ids = sorted(item["ID"] for item in listed)
    leader = three.leader()
    for member in three.members:
        own = look(gateway, three, member)
        [mine] = [item for item in own.listed if item.id == own.id]
        status, reported = own.status, member.status()
        assert (f"{own.id:x}", mine.name, mine.is_learner) == (member.id, member.name, False)
        assert (own.error, f"{status.leader:x}", own.alarms) == ("", leader.id, ())
        assert status.header.cluster_id == int(reported["header"]["cluster_id"])
        assert 0 < status.raft_applied_index <= int(reported["raftAppliedIndex"])
        assert sorted(item.id for item in own.listed) == ids
        gateway.read(declared(three), member.client_url, PATIENT)


def test_the_leader_moves_and_only_the_leader_can_do_it(
    gateway: HttpGateway, three: EtcdCluster
) -> None:
    """A follower answers that it is none; so does a leader that is told to hand over to nobody."""
    leader, (follower, other) = three.leader(), three.followers()
    cluster = declared(three)
    with pytest.raises(Answered, match="not leader") as refused:
        gateway.move_leader(cluster, follower.client_url, other.id, PATIENT)
    assert not isinstance(refused.value, ServerFault)
    with pytest.raises(Answered, match="bad leader transferee"):
        gateway.move_leader(cluster, leader.client_url, "abcdef", PATIENT)
    gateway.move_leader(cluster, leader.client_url, follower.id, PATIENT)
    assert three.leader() is follower


def test_a_member_without_quorum_is_not_healthy(gateway: HttpGateway, three: EtcdCluster) -> None:
    """Cut off from the others it answers still, and serves no read; they do."""
    cut = three.leader()
    cut.partition()
    try:
        alone = until(lambda: _unhealthy(gateway, three, cut), cut.log)
        assert f"{alone.id:x}" == cut.id
        assert len(alone.listed) == 3
        with pytest.raises(CallFailed):
            gateway.read(declared(three), cut.client_url, 2.0)
        until(lambda: not look(gateway, three, cut).status.leader, cut.log)
        assert "RAFT NO LEADER" in look(gateway, three, cut).error
        for other in three.members:
            if other is not cut:
                until(lambda: not look(gateway, three, other).error, other.log)  # noqa: B023
    finally:
        cut.heal()
    three.wait_healthy()
    assert look(gateway, three, cut).error == ""


def _unhealthy(gateway: HttpGateway, cluster: EtcdCluster, member: Member) -> MemberReply | None:
    """What it says with no more than a few seconds for it, once it isn't healthy."""
    looked = gateway.read_member(declared(cluster), member.client_url, 3.0)
    return looked if looked.error else None


def test_a_frozen_member_is_given_up_in_time(gateway: HttpGateway, three: EtcdCluster) -> None:
    """On a kept connection and on a new one; thawed, it answers again."""
    frozen = three.followers()[0]
    look(gateway, three, frozen)
    frozen.pause()
    try:
        for _ in range(2):
            with pytest.raises(CallFailed, match="in time"):
                gateway.read_member(declared(three), frozen.client_url, 0.5)
        with pytest.raises(CallFailed, match="in time"):
            gateway.move_leader(declared(three), frozen.client_url, three.members[0].id, 0.5)
    finally:
        frozen.resume()
    three.wait_healthy()
    assert look(gateway, three, frozen).error == ""


def test_a_member_that_is_down_is_reported_and_found_again(
    gateway: HttpGateway, three: EtcdCluster
) -> None:
    """Nothing is sent to a closed port; a restarted member is asked on a new connection."""
    down = three.followers()[0]
    look(gateway, three, down)
    down.kill()
    with pytest.raises(NotSent, match=f"{down.client_url}: Connection refused"):
        look(gateway, three, down)
    down.start()
    three.wait_healthy()
    assert look(gateway, three, down).error == ""


def test_other_certificates_are_reported(gateway: HttpGateway, three: EtcdCluster) -> None:
    """Expired, foreign, or none: by the member. Its own, or its name: by us."""
    url = three.members[0].client_url
    expired, foreign = three.other_client_cert(expired=True), three.other_client_cert(foreign=True)
    with pytest.raises(Unanswered, match=r"it refuses our certificate: .* certificate expired"):
        gateway.read(declared(three, expired), url, PATIENT)
    with pytest.raises(Unanswered, match="it refuses our certificate"):
        gateway.read(declared(three, foreign), url, PATIENT)
    with pytest.raises(Unanswered, match="it refuses our certificate"):
        gateway.read(Declared("main", (url,), tls=TlsFiles(str(foreign.ca))), url, PATIENT)
    with pytest.raises(NotSent, match="its certificate is not trusted"):
        gateway.read(Declared("main", (url,), tls=TlsFiles()), url, PATIENT)
    assert three.tls is not None
    named = TlsFiles(str(three.tls.ca), str(three.tls.cert), str(three.tls.key), "example.com")
    with pytest.raises(NotSent, match="its certificate is not trusted"):
        gateway.read(Declared("main", (url,), tls=named), url, PATIENT)
    with pytest.raises(Unanswered):
        gateway.read(declared(three), url.replace("https:", "http:"), PATIENT)


def test_a_rotated_certificate_is_used_from_then_on(
    gateway: HttpGateway, three: EtcdCluster
) -> None:
    """The files are read again; an expired one is told, and the next is good."""
    url = three.members[0].client_url
    gateway.read(declared(three), url, PATIENT)
    three.rotate_client_cert()
    gateway.read(declared(three), url, PATIENT)
    three.rotate_client_cert(expired=True)
    with pytest.raises(Unanswered, match="expired"):
        gateway.read(declared(three), url, PATIENT)
    three.rotate_client_cert()
    gateway.read(declared(three), url, PATIENT)


@pytest.mark.parametrize("flags", [[], ["--client-cert-auth=false"]], ids=["named", "nameless"])
def test_authentication_that_is_on_is_reported(gateway: HttpGateway, flags: list[str]) -> None:
    """By a member that takes the certificate for a user, and by one that doesn't."""
    with EtcdCluster(count=1, name="auth", flags=flags) as cluster:
        cluster.etcdctl("user", "add", "root:a password")
        cluster.etcdctl("user", "grant-role", "root", "root")
        cluster.etcdctl("auth", "enable")
        with pytest.raises(Answered, match=r"authentication (is )?on.* set auth"):
            look(gateway, cluster, cluster.members[0])


def test_a_learner_is_reported_as_one() -> None:
    """It refuses to list members; the others list it, and it can't be made leader."""
    with EtcdCluster(count=3, name="grows") as cluster, closing(HttpGateway()) as gateway:
        learner = cluster.add_learner()
        cluster.wait_healthy()
        own = look(gateway, cluster, learner)
        assert (own.error, f"{own.id:x}", own.status.is_learner) == ("", learner.id, True)
        assert f"{own.status.leader:x}" == cluster.leader().id
        assert own.listed == ()
        seen = look(gateway, cluster, cluster.members[0])
        assert [item.is_learner for item in seen.listed if item.id == own.id] == [True]
        leader = cluster.leader()
        with pytest.raises(Answered, match="bad leader transferee"):
            gateway.move_leader(declared(cluster), leader.client_url, learner.id, PATIENT)


def test_a_full_database_is_an_alarm_and_the_member_stays_healthy() -> None:
    """NOSPACE, raised for real: on the member that raised it; reads go on meanwhile."""
    with (
        EtcdCluster(count=3, quota_bytes=SMALL, name="small") as cluster,
        closing(HttpGateway()) as gateway,
    ):
        cluster.fill_quota()
        raised = {int(alarm["memberID"]) for alarm in cluster.alarms()}
        reported = [look(gateway, cluster, member) for member in cluster.members]
        for entry in reported:
            assert {(alarm.member_id, alarm.alarm) for alarm in entry.alarms} == {
                (id_, "NOSPACE") for id_ in raised
            }
        assert [item.error for item in reported] == ["", "", ""]
        cluster.make_room()
        assert not any(look(gateway, cluster, member).alarms for member in cluster.members)


def test_a_port_that_serves_only_grpc(gateway: HttpGateway) -> None:
    """As on k3s and RKE2. The error names the way out, and that way works."""
    with EtcdCluster(count=1) as cluster:
        (member,) = cluster.members
        grpc = member.client_url
        member.client_url = f"https://127.0.0.1:{steady_ports(1)[0]}"
        member.flags.append(f"--listen-client-http-urls={member.client_url}")
        member.restart()
        until(member.healthy, member.log)
        with pytest.raises(Unanswered, match=r"only gRPC.*--listen-client-http-urls"):
            gateway.read_member(declared(cluster), grpc, PATIENT)
        assert look(gateway, cluster, member).error == ""
