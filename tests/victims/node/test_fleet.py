"""What would be left of a fleet of nodes, and how many are unavailable already."""

from collections.abc import Iterable

import pytest
from hypothesis import given
from hypothesis import strategies as st

from chaosd.config.model import NodeRules
from chaosd.k8s.nodes import Node
from chaosd.k8s.pods import Taint
from chaosd.reasons import Code, Reasons
from chaosd.victims.node.eligibility import CONTROL_PLANE_POOL, ZONE, Fleet
from tests.victims.node_subjects import DRAINED, MASTER, USUAL, node
from tests.victims.subjects import OPTED_IN, codes, texts

KEPT_FREE = (Taint("node-role.kubernetes.io/control-plane", "", "NoSchedule"),)
NOBODY: frozenset[str] = frozenset()


def fleet(
    nodes: Iterable[Node],
    rules: NodeRules = USUAL,
    held: frozenset[str] = NOBODY,
    *,
    selected: bool = True,
) -> Fleet:
    return Fleet(rules, nodes, lambda _: selected, held)


def asked(
    victim: Node,
    others: Iterable[Node],
    rules: NodeRules = USUAL,
    ours: frozenset[str] = NOBODY,
) -> Reasons:
    return fleet([victim, *others], rules, ours).reasons(victim)


def test_one_of_many_nodes_can_be_spared() -> None:
    """Nothing is away and enough is left."""
    assert asked(node(), [node("n2"), node("n3")]) == ()


@pytest.mark.parametrize(
    "changes",
    [
        {"ready": False},
        {"unschedulable": True},
        {"deleting": True},
        {"taints": DRAINED},
        {"taints": (Taint("chaosd.io/drain"),)},
        {"taints": (Taint("ToBeDeletedByClusterAutoscaler", "1", "NoSchedule"),)},
    ],
)
def test_which_nodes_are_unavailable(changes: dict[str, object]) -> None:
    """A node that is not in service for whatever reason counts as away, and not as left."""
    away = node("n2", **changes)
    assert texts(asked(node(), [away, node("n3")])) == [
        "maxUnavailable: 1 of the selected nodes are unavailable: n2; node.maxUnavailable is 1"
    ]
    two = NodeRules(max_unavailable=2)
    assert asked(node(), [away, node("n3")], two) == ()
    assert texts(asked(node(), [away], two)) == [
        "minNodes: 0 Ready nodes would be left in its pool, node.minNodes is 1"
    ]


def test_only_selected_nodes_count_against_max_unavailable() -> None:
    """Others that are away, or held by other policies, are not this policy's."""
    nodes, held = [node(), node("n2"), node("n3", ready=False), node("n4")], {"n4", "unheard-of"}
    result = Fleet(USUAL, nodes, lambda item: item.name in ("n1", "n2"), frozenset(held))
    assert result.reasons(node()) == ()


def test_nodes_that_open_intents_hold_are_unavailable() -> None:
    """However fine it looks: its taint may come at any moment."""
    others, rules = [node("n2"), node("n3")], NodeRules(min_nodes=2)
    assert texts(asked(node(), others, rules, frozenset({"n2"}))) == [
        (
            "maxUnavailable: 1 of the selected nodes are unavailable: n2 (held by chaosd);"
            " node.maxUnavailable is 1"
        ),
        "minNodes: 1 Ready nodes would be left in its pool, node.minNodes is 2",
    ]
    assert codes(asked(node(), others, rules)) == []


def test_a_node_does_not_count_against_itself() -> None:
    """Whether an intent holds it already, or it is away by itself."""
    others = [node("n2"), node("n3")]
    assert asked(node(), others, ours=frozenset({"n1"})) == ()
    assert asked(node(ready=False), others) == ()


def test_max_unavailable_of_zero() -> None:
    """A budget of nothing lets nothing go."""
    result = asked(node(), [node("n2")], NodeRules(max_unavailable=0))
    assert texts(result) == [
        "maxUnavailable: 0 of the selected nodes are unavailable; node.maxUnavailable is 0"
    ]


def test_a_long_list_of_unavailable_nodes_is_cut() -> None:
    """The first few, without the node itself, and how many more."""
    away = [node(f"n{number}", ready=False) for number in range(1, 9)]
    result = fleet([*away, node("n9")], NodeRules(max_unavailable=2))
    assert texts(result.reasons(away[1])) == [
        (
            "maxUnavailable: 7 of the selected nodes are unavailable: n1, n3, n4, n5, n6 and"
            " 2 more; node.maxUnavailable is 2"
        )
    ]


@pytest.mark.parametrize(
    ("labels", "rule", "expected"),
    [
        ({"pool": "spot"}, "", ""),
        ({"pool": "spot"}, "pool", "spot"),
        ({}, "pool", ""),
        (MASTER, "", CONTROL_PLANE_POOL),
        (MASTER, "pool", CONTROL_PLANE_POOL),
        ({**MASTER, "pool": "all"}, "pool", "all"),
    ],
)
def test_pools(labels: dict[str, str], rule: str, expected: str) -> None:
    """By a label; without one, all but the control plane are one pool."""
    assert fleet([], NodeRules(pool=rule)).pool_of(node(labels=labels)) == expected


def test_a_pool_keeps_its_minimum() -> None:
    """Nodes of other pools don't help, and its own that are away don't either."""
    rules = NodeRules(pool="pool", min_nodes=2, max_unavailable=9)
    big = {"labels": {"pool": "big", **OPTED_IN}}
    nodes = [
        node("b1", **big),
        node("b2", **big),
        node("b3", ready=False, **big),
        node(),
        node("n2"),
    ]
    result = fleet(nodes, rules)
    assert (result.ready_in_pool("big"), result.ready_in_pool("spot")) == (2, 2)
    assert result.ready_in_pool("none") == 0
    assert texts(result.reasons(nodes[0])) == [
        "minNodes: 1 Ready nodes would be left in pool big, node.minNodes is 2"
    ]
    assert fleet([*nodes, node("b4", **big)], rules).reasons(nodes[0]) == ()


def zoned(name: str, zone: str = "a", **changes: object) -> Node:
    labels: dict[str, str] = {ZONE: zone, **OPTED_IN, **changes.pop("more", {})}  # type: ignore[dict-item]
    return node(name, labels=labels, **changes)


def test_the_last_of_a_zone() -> None:
    """Is spared unless the policy allows it; without zones nobody asks."""
    victim, elsewhere = zoned("n1"), zoned("n3", "b")
    nodes = [victim, zoned("n2", unschedulable=True), elsewhere, node("n4")]
    two = NodeRules(max_unavailable=2)
    assert texts(fleet(nodes, two).reasons(victim)) == [
        "lastOfZone: no other Ready node would take pods in zone a; node.lastOfZone allows that"
    ]
    allowed = NodeRules(max_unavailable=2, last_of_zone=True)
    assert fleet(nodes, allowed).reasons(victim) == ()
    assert fleet([*nodes, zoned("n5")], two).reasons(victim) == ()
    held = fleet([*nodes, zoned("n5")], NodeRules(max_unavailable=9), frozenset({"n5"}))
    assert codes(held.reasons(victim)) == [Code.LAST_OF_ZONE]
    assert fleet(nodes, two).reasons(nodes[3]) == ()


@pytest.mark.parametrize(("taints", "expected"), [(KEPT_FREE, [Code.LAST_OF_ZONE]), ((), [])])
def test_control_planes_in_a_zone(taints: tuple[Taint, ...], expected: list[Code]) -> None:
    """They are of use to a zone's pods only when they take any."""
    others = [zoned("m1", more=MASTER, taints=taints), zoned("n2", "b")]
    assert codes(asked(zoned("n1"), others)) == expected


@pytest.mark.parametrize(
    ("other", "expected"),
    [
        ({}, []),
        ({"ready": False}, [Code.CONTROL_PLANE]),
        ({"unschedulable": True}, [Code.CONTROL_PLANE]),
        ({"deleting": True}, [Code.CONTROL_PLANE]),
        ({"taints": KEPT_FREE}, []),
        ({"labels": {}}, [Code.CONTROL_PLANE]),
    ],
)
def test_the_last_of_the_control_plane(other: dict[str, object], expected: list[Code]) -> None:
    """Of three, the other two have to be left, in service."""
    masters = [node(name, labels=MASTER, taints=KEPT_FREE) for name in ("m1", "m2", "m3")]
    changed = node("m2", **{"labels": MASTER, **other})
    rules = NodeRules(max_unavailable=9, min_nodes=0)
    assert codes(asked(masters[0], [changed, masters[2], node("n1")], rules)) == expected
    assert codes(asked(masters[0], masters[1:], rules, frozenset({"m2"}))) == [Code.CONTROL_PLANE]


def test_a_node_that_the_fleet_has_not_seen() -> None:
    """Is judged against those that it has."""
    result = fleet([node("n2")])
    assert result.reasons(node()) == ()
    assert codes(fleet([]).reasons(node())) == [Code.MIN_NODES]


NODES = st.builds(
    lambda name, ready, cordoned, pool, zone, master: node(
        name,
        ready=ready,
        unschedulable=cordoned,
        labels={
            **({"pool": pool} if pool else {}),
            **({ZONE: zone} if zone else {}),
            **(MASTER if master else {}),
        },
    ),
    st.sampled_from([f"n{number}" for number in range(6)]),
    st.booleans(),
    st.booleans(),
    st.sampled_from(["", "a", "b"]),
    st.sampled_from(["", "x", "y"]),
    st.booleans(),
)
RULES = st.builds(
    NodeRules,
    max_unavailable=st.integers(0, 3),
    pool=st.sampled_from(["", "pool"]),
    min_nodes=st.integers(0, 3),
    last_of_zone=st.booleans(),
)
HELD = st.frozensets(st.sampled_from(["n0", "n1", "gone"]))


@pytest.mark.slow
@given(st.lists(st.tuples(NODES, st.booleans()), min_size=1, max_size=8), RULES, HELD)
def test_any_allowed_victim_leaves_the_fleet_within_its_rules(
    read: list[tuple[Node, bool]], rules: NodeRules, ours: frozenset[str]
) -> None:
    """A node without reasons can go, one with a reason breaks a rule. Of a node that was read twice
    the newest counts."""
    latest = {item.name: (item, selected) for item, selected in read}
    result = Fleet(rules, [item for item, _ in read], lambda item: latest[item.name][1], ours)

    def pool(one: Node) -> str:
        return result.pool_of(one)

    for victim, _ in latest.values():
        gone = ours | {victim.name}
        left = [
            item
            for item, _ in latest.values()
            if item.ready and not item.spec.unschedulable and item.name not in gone
        ]
        away = [
            item
            for item, selected in latest.values()
            if selected
            and item.name != victim.name
            and (item.name in ours or not item.ready or item.spec.unschedulable)
        ]
        zone = victim.labels.get(ZONE)
        expected = set()
        if len(away) >= rules.max_unavailable:
            expected.add(Code.MAX_UNAVAILABLE)
        if sum(pool(item) == pool(victim) for item in left) < rules.min_nodes:
            expected.add(Code.MIN_NODES)
        if zone and not rules.last_of_zone and zone not in [item.labels.get(ZONE) for item in left]:
            expected.add(Code.LAST_OF_ZONE)
        servers = sum(item.control_plane for item, _ in latest.values())
        servers_left = sum(item.control_plane for item in left)
        if victim.control_plane and servers_left < max(2, servers - 1):
            expected.add(Code.CONTROL_PLANE)
        assert codes(result.reasons(victim)) == sorted(expected)
