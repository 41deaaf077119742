"""Kills of real etcd members, and changes between the guard's check and the kill."""

from collections.abc import Iterator

import pytest

from chaosd.ledger.ledger import StepState
from tests.real.etcd_scene import KEY, EtcdScene, mend, pids, pod_of, scene_of
from tests.support.etcd_members import EtcdCluster, Member
from tests.support.scenes.process import Ended
from tests.support.waiting import until


@pytest.fixture(scope="module")
def shared() -> Iterator[EtcdCluster]:
    """Three members; every test leaves them healthy."""
    with EtcdCluster(count=3) as cluster:
        yield cluster


@pytest.fixture
def etcd(shared: EtcdCluster) -> Iterator[EtcdCluster]:
    """Three healthy members."""
    shared.wait_healthy()
    yield shared
    mend(shared)


def move_leader(etcd: EtcdCluster) -> Member:
    """Somebody else has the leader hand over; returns who leads now."""
    before = etcd.leader()
    heir = etcd.followers()[0]
    etcd.etcdctl("move-leader", heir.id, member=before)
    until(lambda: all(member.leader_id() == heir.id for member in etcd.members))
    return heir


def outcome(scene: EtcdScene, ended: Ended) -> tuple[StepState | None, str]:
    """What became of the attempt's one step, by the ledger."""
    [step] = scene.intent(ended).steps
    return step.state, step.detail


def recover(scene: EtcdScene) -> None:
    """The pod comes back, the members are well, and the observer sees it."""
    scene.scene.run(5)
    scene.etcd.wait_healthy()
    scene.scene.run(30)


@pytest.mark.parametrize("name", ["kill", "leader", "follower"])
def test_a_member_is_killed_and_comes_back(etcd: EtcdCluster, name: str) -> None:
    """One pod is evicted, its process ends for real, the two others serve on, and it recovers."""
    before, leader = pids(etcd), etcd.leader()
    with scene_of(etcd) as scene:
        ended = scene.attempt(name)
        assert ended.result == "killed", ended
        [path] = scene.strikes()
        assert path.endswith("/eviction")
        intent = scene.intent(ended)
        [struck] = [member for member in etcd.members if pod_of(member) == intent.victim.path]
        assert {"kill": True, "leader": struck is leader, "follower": struck is not leader}[name]
        assert KEY in intent.locks
        recover(scene)
        after = pids(etcd)
        changed = [member for member in before if after[member] != before[member]]
        assert changed == [struck.name]
        assert scene.process.tape.verdicts == [(intent.id, "recovered")]
        events = scene.scene.events("ChaosRecovered")
        assert {event["involvedObject"]["kind"] for event in events} == {"Etcd", "StatefulSet"}
        assert all(f"pod {intent.victim.path} was " in event["message"] for event in events)
        scene.allows()


def test_a_leader_hands_over(etcd: EtcdCluster) -> None:
    """To a follower: no process ends, nothing is asked of the API server, and it recovers."""
    before, leader = pids(etcd), etcd.leader()
    with scene_of(etcd) as scene:
        ended = scene.attempt("move")
        assert ended.result == "killed", ended
        state, detail = outcome(scene, ended)
        heir = etcd.leader()
        assert heir is not leader
        assert state is StepState.KILLED
        assert detail == f"{leader.name} ({leader.id}) handed its role to {heir.name} ({heir.id})"
        scene.scene.run(30)
        assert scene.process.tape.verdicts == [(scene.intent(ended).id, "recovered")]
        assert (scene.strikes(), pids(etcd)) == ([], before)


def test_the_leader_changes_during_a_handover(etcd: EtcdCluster) -> None:
    """etcd itself refuses it, "not leader", and nothing else is sent: that leader stays. Nobody can
    tell whether a gateway had sent it twice."""
    moves: list[str] = []
    leads: list[Member] = []

    def before(what: str, endpoint: str) -> None:
        if what == "move":
            moves.append(endpoint)
            leads.append(move_leader(etcd))

    with scene_of(etcd, before=before) as scene:
        ended = scene.attempt("move")
        state, detail = outcome(scene, ended)
        assert state is StepState.UNCLEAR
        assert "not leader" in detail
        assert len(moves) == 1
        scene.scene.run(30)
        assert (len(moves), etcd.leader()) == (1, leads[0])
        assert scene.strikes() == []
