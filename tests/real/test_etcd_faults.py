"""chaosd refuses to kill real etcd members during a fault, and says why."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from chaosd.reasons import Code
from chaosd.victims.etcd.health import MAX_LAG
from tests.real.etcd_scene import EtcdScene, mend, scene_of
from tests.support.etcd_members import Authority, EtcdCluster, Member, Tls
from tests.support.waiting import until


@pytest.fixture(scope="module")
def shared() -> Iterator[EtcdCluster]:
    """Three members for all tests that leave them as they were."""
    with EtcdCluster(count=3) as cluster:
        yield cluster


@pytest.fixture
def three(shared: EtcdCluster) -> Iterator[EtcdScene]:
    """Three healthy members in pods, of which any one may be killed."""
    shared.wait_healthy()
    with scene_of(shared) as scene:
        scene.allows()
        try:
            yield scene
        finally:
            mend(shared)


def codes(scene: EtcdScene, *members: Member) -> dict[Code, str]:
    """What the guard says of killing these together."""
    return {reason.code: reason.detail for reason in scene.against(*members).reasons}


def healed(scene: EtcdScene) -> None:
    """Once the members are well again, any one may be killed."""
    scene.etcd.wait_healthy()
    scene.allows()


@pytest.mark.parametrize("leads", [True, False])
def test_a_member_that_is_cut_off_from_the_others(three: EtcdScene, leads: bool) -> None:
    """It answers chaosd still, and knows no leader: 2 of 3 are healthy, from the first check on."""
    cut = three.etcd.leader() if leads else three.etcd.followers()[0]
    others = [member for member in three.etcd.members if member is not cut]
    cut.partition()
    assert codes(three, others[0]) != {}
    until(lambda: cut.leader_id() == "", cut.log)
    until(lambda: all(other.healthy() for other in others), cut.log)
    three.refuses(
        Code.ETCD_UNHEALTHY,
        f"2 of 3 voters healthy, not {cut.name} ({cut.id}): ",
        "no linearizable read: RAFT NO LEADER",
        asked=[cut, others[0]],
    )
    cut.heal()
    healed(three)


def test_a_member_that_is_stopped_and_lags(three: EtcdScene) -> None:
    """SIGSTOP: its connections stay, it answers nothing, and each check of it ends in time."""
    paused = three.etcd.followers()[0]
    paused.pause()
    write(three.etcd, MAX_LAG + 200)
    three.refuses(
        Code.ETCD_UNHEALTHY,
        f"2 of 3 voters healthy, not {paused.name} ({three.ids[paused.name]}): ",
        "no complete answer in time",
        asked=[three.etcd.leader()],
    )
    paused.resume()
    healed(three)


def test_a_member_that_lags_by_more_than_is_allowed(shared: EtcdCluster) -> None:
    """All are healthy, and one has applied 1,000 entries less than the leader: none may go."""
    shared.wait_healthy()
    leader = shared.leader()
    followers = shared.followers()

    # Many entries are written after the followers have answered, and before the leader does.
    busy = [MAX_LAG + 1]

    def before(what: str, endpoint: str) -> None:
        if what == "look" and endpoint == leader.client_url:
            write(shared, sum(busy))

    with scene_of(shared, before=before) as scene:
        detail = scene.refuses(
            Code.ETCD_LAG,
            *(f"{follower.name} ({follower.id}) by 1" for follower in followers),
            "entries behind the leader; 1000 is the most allowed",
            asked=[followers[0]],
        )
        assert "etcd main: " in detail
        busy.clear()
        healed(scene)


def test_an_expired_certificate_and_its_replacement(three: EtcdScene) -> None:
    """The files are read again: an expired one is refused, the next one is not."""
    three.etcd.rotate_client_cert(expired=True)
    three.refuses(Code.ETCD_UNREADABLE, "it refuses our certificate: ")
    three.etcd.rotate_client_cert()
    healed(three)
    three.etcd.rotate_client_cert()
    healed(three)


def test_members_with_an_untrusted_certificate_authority(
    shared: EtcdCluster, tmp_path: Path
) -> None:
    """Whoever answers with such a certificate is not asked."""
    files = shared.tls
    assert files is not None
    wrong = Tls(Authority(tmp_path, "wrong").ca, files.cert, files.key)
    with scene_of(shared, tls=wrong) as scene:
        scene.refuses(Code.ETCD_UNREADABLE, "its certificate is not trusted: ")


def write(cluster: EtcdCluster, entries: int) -> None:
    """So many entries of the log, through the leader."""
    leader = cluster.leader()
    with cluster.client() as client:
        for _ in range(entries):
            answer = client.post(
                f"{leader.client_url}/v3/kv/put", json={"key": "bGFn", "value": "bGFn"}
            )
            answer.raise_for_status()
