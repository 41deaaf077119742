"""Which nodes are eligible by their own fields, and every reason why others are not."""

from datetime import timedelta

import pytest

from chaosd.config.model import Action, Configuration, Helper, NodeRules, OptIn, Select
from chaosd.k8s.pods import Taint
from chaosd.k8s.selector import Selector
from chaosd.reasons import Code
from chaosd.victims.node.eligibility import NodeFilter
from tests.support.tables import named_rows
from tests.victims.node_subjects import DRAINED, MASTER, USUAL, node, policy
from tests.victims.subjects import ALWAYS, NOW, OPTED_IN, ago, codes, texts

HELPER = Helper("chaosd-helpers", "registry.example/chaosd:1")
USUAL_LABEL = OptIn()


def sift(
    action: Action = Action.DRAIN,
    *,
    rules: NodeRules = USUAL,
    select: Select | None = None,
    opt_in: OptIn = USUAL_LABEL,
    helper: Helper | None = HELPER,
) -> NodeFilter:
    item = policy(action, rules, select)
    configuration = Configuration(windows=ALWAYS, policies=(item,), opt_in=opt_in, helper=helper)
    return NodeFilter(configuration, item, NOW)


@pytest.mark.parametrize("action", [Action.DRAIN, Action.REBOOT, Action.TERMINATE])
def test_a_node_that_is_fine_has_no_reasons(action: Action) -> None:
    """What opted in, is Ready, old enough and nobody's business otherwise may be killed."""
    assert sift(action).reasons(node()) == ()


@pytest.mark.parametrize(
    ("labels", "opt_in", "expected"),
    [
        (OPTED_IN, OptIn(), []),
        ({}, OptIn(), ["notOptedIn: no chaosd.io/enabled=true on the node"]),
        (
            {"chaosd.io/enabled": "yes"},
            OptIn(),
            ["vetoed: the node says chaosd.io/enabled=yes"],
        ),
        (
            {"chaosd.io/enabled": "False"},
            OptIn(),
            ["vetoed: the node says chaosd.io/enabled=False"],
        ),
        ({"kube-monkey/enabled": "on"}, OptIn("kube-monkey/enabled", "on"), []),
        (OPTED_IN, OptIn("a", "b"), ["notOptedIn: no a=b on the node"]),
        ({"a": "c"}, OptIn("a", "b"), ["vetoed: the node says a=c"]),
    ],
)
def test_opting_in(labels: dict[str, str], opt_in: OptIn, expected: list[str]) -> None:
    """Only the node's own label opts it in, and any other value is a veto."""
    item = sift(opt_in=opt_in)
    assert texts(item.reasons(node(labels=labels))) == expected
    assert item.selected(node(labels=labels)) is not bool(expected)


@named_rows(
    ("changes", "expected"),
    {
        "not Ready": ({"ready": False}, ["nodeNotReady: its Ready condition is not True"]),
        "being deleted": ({"deleting": True}, ["nodeNotReady: it is being deleted"]),
        "cordoned": (
            {"unschedulable": True},
            ["unschedulable: somebody cordoned it; kubectl uncordon n1 when they are done"],
        ),
        "drain taint": (
            {"taints": DRAINED},
            [
                (
                    "locked: it carries the taint chaosd.io/drain for intent 9f2c;"
                    " chaosd undo n1 removes it"
                )
            ],
        ),
        "drain taint without an intent": (
            {"taints": (Taint("chaosd.io/drain"),)},
            [
                (
                    "locked: it carries the taint chaosd.io/drain for no intent;"
                    " kubectl taint node n1 chaosd.io/drain- removes it"
                )
            ],
        ),
        "Karpenter taint": (
            {"taints": (Taint("karpenter.sh/disrupted", "", "NoSchedule"),)},
            ["unschedulable: its taint karpenter.sh/disrupted marks it for removal"],
        ),
        "spot interruption": (
            {"taints": (Taint("aws-node-termination-handler/spot-itn", "1", "NoExecute"),)},
            [
                (
                    "unschedulable: its taint aws-node-termination-handler/spot-itn marks it for"
                    " removal"
                )
            ],
        ),
        "unrelated taint": ({"taints": (Taint("team", "a", "NoSchedule"),)}, []),
        "too young": ({"created": ago(minutes=9)}, ["tooYoung: 9m old, minAge is 10m"]),
        "do-not-disrupt": (
            {"annotations": {"karpenter.sh/do-not-disrupt": "true"}},
            ["doNotDisrupt: the node says karpenter.sh/do-not-disrupt: true"],
        ),
        "do-not-disrupt false": ({"annotations": {"karpenter.sh/do-not-disrupt": "false"}}, []),
        "do-not-disrupt duration": (
            {"annotations": {"karpenter.sh/do-not-disrupt": "4h"}},
            ["doNotDisrupt: the node says karpenter.sh/do-not-disrupt: 4h"],
        ),
    },
)
def test_the_state_of_a_node(changes: dict[str, object], expected: list[str]) -> None:
    """Whatever is wrong with a node is told in words that say what."""
    assert texts(sift().reasons(node(**changes))) == expected


@pytest.mark.parametrize(
    ("select", "expected"),
    [
        (Select(nodes=Selector.parse("pool=spot")), []),
        (
            Select(nodes=Selector.parse("pool=big,gpu")),
            ["nodeNotSelected: pool=big does not hold: pool=spot; gpu does not hold: no gpu"],
        ),
        (Select(names="^n[0-9]$"), []),
        (Select(names="^ip-"), ["nameNotSelected: n1 does not match ^ip-"]),
        (Select(min_age=timedelta(days=2)), ["tooYoung: 1d old, minAge is 2d"]),
    ],
)
def test_what_is_selected(select: Select, expected: list[str]) -> None:
    """By labels of the node, its name and its age."""
    assert texts(sift(select=select).reasons(node())) == expected


def test_a_young_or_unhealthy_node_is_still_selected() -> None:
    """The budget of a policy counts nodes in whatever state they are."""
    by = sift(select=Select(nodes=Selector.parse("pool=spot"), names="^n"))
    assert by.selected(node(created=NOW, ready=False, unschedulable=True, taints=DRAINED))
    assert not by.selected(node("x1"))
    assert not by.selected(node(labels={**OPTED_IN, "pool": "big"}))


@pytest.mark.parametrize(
    ("action", "rules", "expected"),
    [
        (
            Action.DRAIN,
            NodeRules(),
            ["controlPlane: a control plane node, spared unless node.controlPlane is true"],
        ),
        (Action.DRAIN, NodeRules(control_plane=True), []),
        (Action.REBOOT, NodeRules(control_plane=True), []),
        (
            Action.TERMINATE,
            NodeRules(control_plane=True),
            ["controlPlane: a control plane node, which is never terminated"],
        ),
        (
            Action.TERMINATE,
            NodeRules(),
            ["controlPlane: a control plane node, which is never terminated"],
        ),
    ],
)
def test_the_control_plane(action: Action, rules: NodeRules, expected: list[str]) -> None:
    """Only if the policy names it, and never terminated."""
    item = node(labels={**MASTER, **OPTED_IN})
    assert texts(sift(action, rules=rules).reasons(item)) == expected


@pytest.mark.parametrize(
    ("action", "expected"),
    [(Action.DRAIN, []), (Action.REBOOT, [Code.NO_HELPER]), (Action.TERMINATE, [Code.NO_PROVIDER])],
)
def test_what_an_action_needs(action: Action, expected: list[Code]) -> None:
    """A reboot a helper, a termination the name of the machine, a drain neither."""
    assert codes(sift(action, helper=None).reasons(node(provider_id=""))) == expected


@pytest.mark.parametrize(
    ("action", "expected"), [(Action.DRAIN, []), (Action.REBOOT, ["noHelper"])]
)
def test_helpers_run_on_linux_only(action: Action, expected: list[str]) -> None:
    """So a Windows node can be drained, but not rebooted."""
    windows = node(labels={"kubernetes.io/os": "windows", **OPTED_IN})
    assert codes(sift(action).reasons(windows)) == expected
