"""Helper pods that a lost ledger knew are stopped, and pods that imitate them are left alone."""

from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from chaosd.config.model import Action, Configuration
from chaosd.interfaces import Loaded
from chaosd.kill.halt import Halting
from chaosd.ledger.ledger import Halt, Ledger
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.freeze_helpers import EXIT_REFUSED, kill_helper
from chaosd.sandbox.pods import START
from tests.support import scenarios
from tests.support.consent import TO_LOST_JOBS
from tests.support.sandbox import Denial
from tests.support.scenes import troubles as on
from tests.support.scenes.helper_side import HELPER, HELPERS, helpers
from tests.support.scenes.process import Process
from tests.support.scenes.scene import Scene, configured, only, policy


def begun(action: Action, starts_after: int = 0) -> tuple[Scene, Process]:
    def fill(cluster: Cluster) -> None:
        scenarios.namespace(cluster, HELPERS)
        scenarios.deployment(cluster, "shop", "web", 3, opt_in=True, annotations=TO_LOST_JOBS)

    chosen = policy(action=action, hold=timedelta(seconds=100), deadline=timedelta(minutes=5))
    scene = Scene(configured(chosen, helper=HELPER), fill)
    process = scene.leader()
    process.attempt()
    with scene.cluster.edit("pods", HELPERS, helpers(scene)[0]) as pod:
        pod["metadata"].setdefault("annotations", {})[START] = str(starts_after)
    scene.run(3)
    return scene, process


def lose_ledger(scene: Scene, process: Process) -> None:
    """What is left is the halted ledger that a leader starts, and no leader."""
    process.die()
    halt = Halt("chaosd", "the ledger is gone", scene.now())
    scene.rewrite(lambda old: Ledger(revision=old.revision + 1, halt=halt))


def halt_command(scene: Scene, configuration: Configuration | None) -> Halting:
    targets = Process(scene, "ann").context.targets
    return Halting(
        scene.store(), scene.clock, targets, on.STOP, read_configuration=lambda: configuration
    )


def confirm(scene: Scene, halting: Halting) -> None:
    while halting.step():
        assert scene.seconds() < 60
        scene.run(1)


def is_frozen(scene: Scene) -> bool:
    scene.settle()
    return bool(scene.cluster.freezer.frozen(scene.now()))


def was_hit(scene: Scene) -> bool:
    statuses = (pod["status"]["containerStatuses"] for pod in scene.cluster.all("pods", "shop"))
    return bool(scene.cluster.freezer.log) or any(each[0]["restartCount"] for each in statuses)


@pytest.mark.parametrize("has_configuration", [True, False])
def test_a_halt_is_confirmed_only_after_the_thaw(has_configuration: bool) -> None:
    scene, process = begun(Action.FREEZE)
    victim = only(scene).victim.path
    lose_ledger(scene, process)
    halting = halt_command(scene, scene.configuration if has_configuration else None)
    assert victim in "".join(halting.step())
    confirm(scene, halting)
    assert not is_frozen(scene)


@pytest.mark.parametrize("action", [Action.CRASH, Action.FREEZE])
def test_a_halt_stops_a_helper_that_has_yet_to_start(action: Action) -> None:
    scene, process = begun(action, starts_after=20)
    lose_ledger(scene, process)
    confirm(scene, halt_command(scene, scene.configuration))
    scene.run(40)
    assert (was_hit(scene), helpers(scene)) == (False, [])


@pytest.mark.parametrize("action", [Action.CRASH, Action.FREEZE])
def test_the_leader_stops_it_too(action: Action) -> None:
    scene, process = begun(action, starts_after=20)
    on.ledger_deleted(scene, process)
    scene.run(60)
    assert (was_hit(scene), helpers(scene)) == (False, [])


def left_frozen() -> Scene:
    """The helper was killed, and so was chaosd. Then somebody deleted the ledger."""
    scene, process = begun(Action.FREEZE)
    process.die()
    kill_helper(scene.cluster, HELPERS, helpers(scene)[0])
    on.ledger_deleted(scene, process)
    assert is_frozen(scene)
    return scene


@pytest.mark.parametrize("change", [{"dry_run": True}, {"action": Action.EVICT}])
def test_the_next_leader_thaws_although_no_policy_freezes_any_more(change: dict[str, Any]) -> None:
    scene = left_frozen()
    (before,) = scene.configuration.policies
    scene.file.write(configured(replace(before, **change), helper=HELPER), "second")
    scene.process("b")
    scene.run(60)
    assert (is_frozen(scene), helpers(scene)) == (False, [])


@pytest.mark.parametrize("is_ours", [True, False])
def test_without_a_valid_configuration_it_thaws_only_where_it_may_have_helpers(
    is_ours: bool,
) -> None:
    scene = left_frozen()
    scene.file.loaded = Loaded(None, ("it is spoiled",), "spoiled")
    if not is_ours:
        scene.sandbox.api.access.deny(Denial("create", "", "pods", HELPERS))
    scene.process("b").add_preflight()
    scene.asked()
    scene.run(60)
    touched = [it for it in scene.asked() if f"/{HELPERS}/pods" in it.path]
    assert (is_frozen(scene), bool(touched)) == (not is_ours, is_ours)


def test_a_halt_is_not_confirmed_if_they_cannot_be_listed() -> None:
    """Only after a loss: otherwise the permission to write to the ledger is enough."""
    scene, process = begun(Action.FREEZE)
    lose_ledger(scene, process)
    scene.sandbox.api.access.deny(Denial("list", "", "pods"))
    assert "helper pods" in "".join(halt_command(scene, scene.configuration).step())
    scene.rewrite(lambda old: Ledger(revision=old.revision + 1))
    assert not halt_command(scene, scene.configuration).step()


def test_a_second_run_that_refuses_proves_no_thaw() -> None:
    scene, process = begun(Action.FREEZE)
    kill_helper(scene.cluster, HELPERS, helpers(scene)[0])
    with scene.cluster.edit("pods", HELPERS, helpers(scene)[0]) as pod:
        pod["status"]["containerStatuses"][0]["state"]["terminated"]["exitCode"] = EXIT_REFUSED
    lose_ledger(scene, process)
    confirm(scene, halt_command(scene, scene.configuration))
    assert not is_frozen(scene)


def test_a_halt_does_not_wait_for_a_dead_node_whose_frozen_pod_is_gone() -> None:
    scene, process = begun(Action.FREEZE)
    victim = only(scene).victim
    scenarios.set_node_ready(scene.cluster, victim.node, False)
    lose_ledger(scene, process)
    halting = halt_command(scene, scene.configuration)
    assert halting.step()
    scene.cluster.remove("pods", victim.namespace, victim.name)
    assert not halting.step()


def imitate(scene: Scene, name: str, kind: str, intent_id: str, **spec: Any) -> None:
    """Add a pod with a helper's name, labels and arguments to the namespace of a tenant."""
    container = {"name": "helper", "image": "tenant:1", "args": [kind, "--container-id", "0" * 64]}
    labels = {"chaosd.io/helper": kind, "chaosd.io/intent": intent_id}
    spec |= {"containers": [container], "restartPolicy": "Never"}
    scenarios.pod(scene.cluster, "shop", name, pod_labels=labels, pod_spec=spec)
    scene.settle()


@pytest.mark.parametrize("kind", ["freeze", "crash"])
def test_a_tenants_imitation_is_not_deleted_and_its_image_is_not_run(kind: str) -> None:
    """Without a configuration, all namespaces are searched."""
    scene = Scene(configured(), on.web(1))
    scene.leader().die()
    imitate(scene, "chaosd-helper-x", kind, "x")
    with scene.cluster.edit("pods", "shop", "chaosd-helper-x") as pod:
        pod["status"]["containerStatuses"][0]["state"] = {"terminated": {"exitCode": 137}}
    scene.writes()
    assert not halt_command(scene, None).step()
    assert [write for write in scene.writes() if "/pods" in write] == []


@pytest.mark.parametrize("host_pid", [False, True])
def test_a_proof_from_another_namespace_counts_for_nothing(host_pid: bool) -> None:
    scene, process = begun(Action.FREEZE)
    intent_id = only(scene).id
    kill_helper(scene.cluster, HELPERS, helpers(scene)[0])
    lose_ledger(scene, process)
    imitate(scene, f"chaosd-helper-{intent_id}-thaw-1", "thaw", intent_id, hostPID=host_pid)
    confirm(scene, halt_command(scene, None))
    assert not is_frozen(scene)
