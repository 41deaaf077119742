"""Records, Events and metrics name what was done to a node, not what the policy intended."""

from collections.abc import Callable

import pytest

from chaosd.config.model import Action
from chaosd.history.kinds import TAINT
from chaosd.history.records import Kill
from chaosd.ledger.ledger import Result, Verdict
from chaosd.outputs.metrics.metrics import Metrics
from tests.support.scenes.node_outcomes import after, budget_refuses_one_pod
from tests.support.scenes.scene import Scene, only


def helper_is_forbidden(scene: Scene) -> None:
    """Only after the dry run that comes before the drain."""
    scene.fault(do="status", status=403, verbs=("create",), path="/pods$", skip=1)


def volumes_are_unreadable(scene: Scene) -> None:
    scene.fault(do="status", status=403, path="volumeattachments")


def budget_refuses_all(scene: Scene) -> None:
    scene.fault(do="status", status=429, path="/eviction$")


def events_of_node(scene: Scene) -> dict[str, str]:
    events = [event for event in scene.events() if event["involvedObject"]["kind"] == "Node"]
    return {event["reason"]: event["message"] for event in events}


def counted(scene: Scene, action: str) -> float | None:
    metrics = Metrics("1")
    metrics.settled(only(scene))
    labels = {"target": "node", "policy": "nodes", "namespace": "", "result": "killed"}
    return metrics.get_sample_value("chaosd_kills_total", labels | {"action": action})


@pytest.mark.parametrize(
    ("trouble", "shortfall"),
    [
        (helper_is_forbidden, "reboot failed: no helper pod was created"),
        (budget_refuses_one_pod, "reboot refused: not drained in time"),
        (volumes_are_unreadable, "reboot refused: can't tell whether its volumes"),
    ],
)
def test_a_reboot_that_did_not_happen_is_recorded_as_a_drain(
    trouble: Callable[[Scene], None], shortfall: str
) -> None:
    scene = after(trouble)
    intent = only(scene)
    assert (intent.result, intent.verdict) == (Result.KILLED, Verdict.RECOVERED)
    kill = Kill.of(intent)
    assert kill is not None
    assert (kill.action, kill.planned) == (Action.DRAIN, Action.REBOOT)
    assert kill.shortfall.startswith(shortfall)
    scene.run(90)  # the conclusion waits for the measurements
    events = events_of_node(scene)
    assert events.keys() == {"ChaosDrained", "ChaosRecovered", "ChaosUndecided"}
    assert "  Node/n1, drain. " in events["ChaosUndecided"]
    assert shortfall in events["ChaosUndecided"].lower()
    assert f"drained node n1; {shortfall}" in events["ChaosDrained"]
    assert "after node n1 was drained" in events["ChaosRecovered"]
    assert (counted(scene, "drain"), counted(scene, "reboot")) == (1, None)


def test_a_reboot_that_happened_is_recorded_as_a_reboot() -> None:
    scene = after(lambda _: None)
    kill = Kill.of(only(scene))
    assert kill is not None
    assert (kill.action, kill.shortfall) == (Action.REBOOT, "")
    assert events_of_node(scene).keys() == {"ChaosRebooted", "ChaosRecovered", "ChaosUndecided"}
    assert counted(scene, "reboot") == 1


def test_a_drain_says_that_it_stopped_early() -> None:
    scene = after(budget_refuses_one_pod, reboot=False)
    assert "drained node n1; stopped early: not drained" in events_of_node(scene)["ChaosDrained"]


@pytest.mark.parametrize("reboot", [True, False])
def test_a_node_that_lost_no_pod_was_only_tainted(reboot: bool) -> None:
    scene = after(budget_refuses_all, reboot=reboot)
    kill = Kill.of(only(scene))
    assert kill is not None
    assert (kill.action, kill.verdict) == (TAINT, "")
    assert events_of_node(scene).keys() == {"ChaosRefused"}


def test_a_node_that_could_not_be_tainted_was_not_touched() -> None:
    scene = after(
        lambda scene: scene.fault(do="status", status=403, verbs=("patch",), path="/nodes/")
    )
    assert Kill.of(only(scene)) is None
