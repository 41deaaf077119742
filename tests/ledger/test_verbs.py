"""The verbs that describe actions."""

import pytest

from chaosd.config.model import Action
from chaosd.ledger.verbs import describe_victim, verb
from tests.outputs.statuses import drain, open_intent


@pytest.mark.parametrize("action", Action)
def test_every_action_has_a_verb(action: Action) -> None:
    """Each can be told in the present and in the past."""
    result = verb(action)

    assert result.do
    word, *rest = result.do.split()
    assert result.does.startswith(word)
    assert result.does.split()[1:] == rest
    assert result.did.startswith({"freeze": "frozen"}.get(action, result.do[:4]))


def test_a_pod_is_named_with_its_workload_and_a_node_alone() -> None:
    """A node is its own workload."""
    assert describe_victim(open_intent()).endswith(" of shop/Deployment/web")
    assert describe_victim(drain()) == "node n1"


@pytest.mark.parametrize(
    ("action", "does", "did"),
    [
        ("dump", "dumps", "dumped"),
        ("deny", "denies", "denied"),
        ("delay", "delays", "delayed"),
        ("stop", "stops", "stopped"),
        ("unplug", "unplugs", "unplugged"),
        ("sleep", "sleeps", "slept"),
        ("loop", "loops", "looped"),
        ("cordon", "cordons", "cordoned"),
        ("slow", "slows", "slowed"),
        ("stress", "stresses", "stressed"),
        ("detach", "detaches", "detached"),
        ("pause", "pauses", "paused"),
        ("reset", "resets", "reset"),
        ("scaleDown", "scales down", "scaled down"),
        ("cut-off", "cuts off", "cut off"),
    ],
)
def test_the_verbs_of_plug_ins_are_spelled_right(action: str, does: str, did: str) -> None:
    spelled = verb(Action(action))
    assert (spelled.does, spelled.did) == (does, did)
