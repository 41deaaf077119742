"""Leading: the lease proposes, the ledger decides, and no ledger is ever replaced silently."""

from collections.abc import Callable
from datetime import timedelta

import pytest

from chaosd.history.records import PIECES, period_of
from chaosd.history.store import NAMES
from chaosd.kill.halt import resume_now
from chaosd.kill.lead import LeaseSpec, read_spec, write_spec
from chaosd.ledger.ledger import Leader
from chaosd.ledger.store import LEDGER_UID, Document
from chaosd.reasons import Code
from chaosd.schedule.times import Every
from tests.support.daemon import Died
from tests.support.scenes import troubles as on
from tests.support.scenes.cluster_side import NAMESPACE, connection
from tests.support.scenes.process import Hook, Process, die
from tests.support.scenes.scene import LEASE, LEDGER, Scene, codes, configured, policy

MINUTELY = configured(policy(schedule=Every(timedelta(minutes=1))))


def lease(scene: Scene) -> Document:
    result = connection(scene.sandbox, scene.clock).lease.read()
    assert result
    return result


def holder(scene: Scene) -> str:
    return read_spec(lease(scene).text).holder_identity or ""


def ledger_uid(scene: Scene) -> str:
    item = scene.cluster.get("configmaps", NAMESPACE, "chaosd-ledger")
    return str(item["metadata"]["uid"]) if item else ""


def drop(scene: Scene, resource: str, name: str) -> None:
    scene.cluster.remove(resource, NAMESPACE, name)


def results(process: Process) -> list[str]:
    return [ended.result for ended in process.ended]


# ------------------------------------------------------------------ the first start


def test_the_first_start_makes_the_ledger_and_names_it_in_the_lease() -> None:
    """Before there was nothing; afterwards the lease trusts exactly this ledger."""
    scene = Scene(fill=on.shop)
    scene.leader()
    assert lease(scene).annotations[LEDGER_UID] == ledger_uid(scene)
    assert scene.ledger().leader == Leader("a", 1, scene.now())


@pytest.mark.parametrize(
    "where",
    [
        f"POST {LEASE.rpartition('/')[0]}",
        f"POST {LEDGER.rpartition('/')[0]}",
        f"PATCH {LEASE}",
        f"PATCH {LEDGER}",
    ],
    ids=["before the lease", "before the ledger", "before it is named", "before the first term"],
)
def test_a_first_start_that_dies_half_way_is_finished_by_the_next(where: str) -> None:
    """Whatever was made before the crash is taken up, and there is one ledger."""
    scene = Scene(fill=on.shop)
    with pytest.raises(Died):
        scene.process(through=Hook(where, die)).start()
    scene.processes[0].die()
    made = ledger_uid(scene)
    after = scene.process("b")
    scene.run(40)
    assert after.context.leading
    assert lease(scene).annotations[LEDGER_UID] == ledger_uid(scene)
    assert made in ("", ledger_uid(scene))
    assert after.attempt().result == "killed"


def test_an_existing_ledger_is_adopted_with_its_contents() -> None:
    """Where a lease is new and the ledger is not, its limits go on counting."""
    scene = Scene(configured(policy(), limits=on.one_an_hour()), on.shop)
    first = scene.leader()
    assert first.attempt().result == "killed"
    scene.run(10)
    first.die()
    drop(scene, "leases.coordination.k8s.io", "chaosd")
    second = scene.process("b").start()
    assert second.context.leading
    assert codes(second.attempt()) == {Code.LIMIT_PER_HOUR}


# ------------------------------------------------------------------ a ledger gone, or new


def gone(scene: Scene) -> None:
    drop(scene, "configmaps", "chaosd-ledger")


def gone_with_the_lease(scene: Scene) -> None:
    gone(scene)
    drop(scene, "leases.coordination.k8s.io", "chaosd")


def restored(scene: Scene) -> None:
    """As from a backup: the same text in another object."""
    item = scene.cluster.remove("configmaps", NAMESPACE, "chaosd-ledger")
    meta = {**item["metadata"], "uid": scene.cluster.new_uid()}
    scene.cluster.add("configmaps", {**item, "metadata": meta})


@pytest.mark.parametrize("lose", [gone, gone_with_the_lease, restored])
def test_a_lost_ledger_is_recreated_and_halted(lose: Callable[[Scene], None]) -> None:
    """Limits, and perhaps a halt, are forgotten: nothing is killed until somebody resumes."""
    scene = Scene(MINUTELY, on.shop)
    process = scene.process()
    scene.run(100)
    struck = len(scene.victims())
    lose(scene)
    scene.run(200)
    assert len(scene.victims()) == struck
    assert process.context.leading
    assert lease(scene).annotations[LEDGER_UID] == ledger_uid(scene)
    halt = scene.ledger().halt
    assert halt is not None
    assert halt.who == "chaosd"
    resume_now(scene.store())
    scene.run(150)
    assert len(scene.victims()) > struck


def lost_while_no_daemon_ran() -> Scene:
    """chaosd has killed and written its history. It stops, and ledger and Lease are deleted."""
    scene = Scene(fill=on.shop)
    first = scene.leader()
    assert first.attempt().result == "killed"
    scene.run(11 * 60)
    first.die()
    gone_with_the_lease(scene)
    return scene


@pytest.mark.parametrize("left", ["all", "only the kills", "only damaged sums"])
def test_a_history_without_ledger_and_lease_is_not_a_first_start(left: str) -> None:
    """A halt may have been lost with the ledger, so a person has to resume."""
    scene = lost_while_no_daemon_ran()
    if left == "only the kills":
        drop(scene, "configmaps", "chaosd-history-sums")
    if left == "only damaged sums":
        drop(scene, "configmaps", NAMES[period_of(scene.now()) % PIECES])
        with scene.cluster.edit("configmaps", NAMESPACE, "chaosd-history-sums") as item:
            item["binaryData"] = dict.fromkeys(item["binaryData"], "AAAA")
    second = scene.process("b")
    scene.run(10)
    assert second.context.leading
    assert lease(scene).annotations[LEDGER_UID] == ledger_uid(scene)
    assert codes(second.attempt()) == {Code.HALTED}
    resume_now(scene.store())
    assert second.attempt().result == "killed"


@pytest.mark.parametrize("status", [403, 500])
def test_no_ledger_is_made_until_the_history_could_be_read(status: int) -> None:
    """An error doesn't say that there is no history."""
    scene = lost_while_no_daemon_ran()
    scene.fault(do="status", status=status, verbs=("get",), path="chaosd-history", count=20)
    scene.process("b").start()
    assert ledger_uid(scene) == ""
    scene.run(120)
    assert scene.ledger().halt is not None


def test_a_deleted_lease_is_recreated_and_names_the_same_ledger() -> None:
    """Its holder takes it again, and goes on in the same term."""
    scene = Scene(MINUTELY, on.shop)
    process = scene.process()
    scene.run(100)
    struck = len(scene.victims())
    drop(scene, "leases.coordination.k8s.io", "chaosd")
    scene.run(150)
    assert len(scene.victims()) > struck
    assert lease(scene).annotations[LEDGER_UID] == ledger_uid(scene)
    assert scene.ledger().leader == Leader("a", 1, scene.start)
    assert process.context.leading


# ------------------------------------------------------------------ two of them


def test_a_leader_that_stops_hands_over_at_once() -> None:
    """The other leads as soon as it looks again, not after the lease has run out."""
    scene = Scene(MINUTELY, on.shop)
    first, second = scene.process("a"), scene.process("b")
    scene.run(100)
    first.stop()
    assert holder(scene) == ""
    scene.run(2.5)
    assert second.context.leading
    leader = scene.ledger().leader
    assert leader
    assert (leader.holder, leader.term, holder(scene)) == ("b", 2, "b")
    assert results(second) == []
    scene.run(130)
    assert "killed" in results(second)


def test_stopping_a_follower_leaves_the_lease_alone() -> None:
    """What is not its own is not given away."""
    scene = Scene(MINUTELY, on.shop)
    first, second = scene.process("a"), scene.process("b")
    scene.run(20)
    second.stop()
    assert holder(scene) == "a"
    assert first.context.leading


def test_a_replaced_leader_does_not_release_the_lease() -> None:
    """It stood still, did not notice, and is told to stop: the lease is another's."""
    scene = Scene(MINUTELY, on.shop)
    first, second = scene.process("a"), scene.process("b")
    scene.run(20)
    first.awake = False
    scene.run(40)
    assert first.context.leader.entry
    first.stop()
    assert holder(scene) == "b"
    assert second.context.leading


def test_a_late_response_does_not_extend_the_lease() -> None:
    """Others count from when the renewal arrived."""
    scene = Scene()
    process = scene.leader()
    scene.fault(do="delay", when="after", seconds=4, verbs=("patch",), path="/leases/", count=1)
    process.step("lead")
    assert process.context.leading
    scene.clock.advance(10)
    assert not process.context.leading


# ------------------------------------------------------------------ clocks


def test_lease_expiry_is_measured_on_the_local_clock() -> None:
    """What it says about its renewal, an hour ahead or long ago, does not count."""
    scene = Scene(fill=on.shop)
    ports = connection(scene.sandbox, scene.clock)
    for renewed in ("2030-01-01T00:00:00.000000Z", "2001-01-01T00:00:00.000000Z"):
        spec = LeaseSpec("ghost", 15, renewed, renewed, 3)
        seen = ports.lease.read() or ports.lease.create("{}", {})
        ports.lease.swap(seen, write_spec(spec))
        process = scene.process(f"after {renewed}")
        process.step("lead")
        for seconds, leads in ((14.9, False), (0.2, True)):
            scene.clock.advance(seconds)
            process.step("lead")
            assert process.context.leading is leads


# ------------------------------------------------------------------ the others


def test_a_standby_with_another_configuration_says_so() -> None:
    """And no more once they agree."""
    scene = Scene(fill=on.shop)
    leader = scene.leader(without=["reload"])
    scene.file.write(MINUTELY, "second")
    standby = scene.process("b")
    scene.run(10)
    assert "has a different configuration" in standby.context.leader.other_configuration
    leader.step("reload")
    scene.run(10)
    assert standby.context.leader.other_configuration == ""
