"""The Events of actions on nodes: on the node, and on each pod that it lost."""

from typing import Any

import msgspec
import pytest

from chaosd.config.model import Action
from chaosd.kill.events import build_step_events
from chaosd.ledger.ledger import Result, Step, StepAction, StepState, Verdict
from chaosd.review.events import build_events
from tests.outputs.scene import START
from tests.outputs.statuses import drain, draining, eviction

ID = "a" * 20


def told(**changes: Any) -> list[str]:
    intent = drain(**{"result": Result.KILLED, "detail": "", **changes})
    return [
        notice.message.removesuffix(f" [intent {ID}]")
        for notice in build_events(intent, verdict=intent.verdict is not None)
    ]


def machine_struck(action: Action) -> dict[str, Any]:
    last = Step(2, drain().victim, START, START, StepState.KILLED, action=StepAction(action))
    return {"action": action, "steps": (*drain().steps, last)}


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({}, "chaosd policy weekly drained node n1"),
        (
            {"detail": "not drained in time: 1 pods left"},
            "chaosd policy weekly drained node n1; stopped early: not drained in time: 1 pods left",
        ),
        (machine_struck(Action.REBOOT), "chaosd policy weekly rebooted node n1"),
        (machine_struck(Action.TERMINATE), "chaosd policy weekly terminated node n1"),
        (
            {"result": Result.REFUSED, "detail": "the node has changed"},
            "chaosd policy weekly couldn't drain node n1: the node has changed",
        ),
        (
            {"result": Result.DRY_RUN},
            "chaosd policy weekly would have drained node n1 (dry run, nothing was touched)",
        ),
        (
            {"verdict": Verdict.RECOVERED, "verdict_at": START},
            "Node n1 recovered 362 s after node n1 was drained by chaosd policy weekly",
        ),
    ],
)
def test_a_node_gets_one_event_worded_for_its_action(changes: dict[str, Any], message: str) -> None:
    """It is its own workload, so there is one Event and not two."""
    assert told(**changes) == [message]


def test_the_event_names_the_nodes_uid() -> None:
    """kubectl describe node finds it by kind, name and UID; a node is in no namespace."""
    intent = drain(result=Result.KILLED, verdict=Verdict.RECOVERED, verdict_at=START)
    result = build_events(intent, verdict=False) + build_events(intent, verdict=True)

    where = {(item.kind, item.namespace, item.object_name, item.uid) for item in result}
    assert where == {("Node", "", "n1", "u-1")}
    assert [item.reason for item in result] == ["ChaosDrained", "ChaosRecovered"]


def test_each_drained_pod_gets_an_event() -> None:
    """Only what was killed is told, under a name that no other step has."""
    (event,) = build_step_events(draining())

    assert (event.kind, event.namespace, event.object_name) == ("Pod", "shop", "web-2")
    assert event.name == f"chaosd-{ID}-s2"
    assert event.message == (
        f"chaosd policy weekly killed pod shop/web-2, to drain node n1 [intent {ID}]"
    )


def test_a_termination_creates_no_pod_event() -> None:
    """The step that kills the node itself is reported with the result."""
    last = msgspec.structs.replace(eviction(9, StepState.KILLED), victim=drain().victim)

    assert build_step_events(drain(steps=(last,), action=Action.TERMINATE)) == []
