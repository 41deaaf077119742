"""Whether the pods of a node are estimated to fit on the other nodes."""

import itertools
from collections.abc import Iterable

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from chaosd.k8s.nodes import Node
from chaosd.k8s.placed_pods import PlacedPod
from chaosd.k8s.pods import Phase, Pod, Taint, Toleration
from chaosd.k8s.quantity import Resources
from chaosd.k8s.scheduling import are_tolerated
from chaosd.reasons import Code, Reason, Reasons
from chaosd.victims.node.capacity import Room, largest_first
from tests.support.tables import named_rows
from tests.victims import subjects
from tests.victims.subjects import codes, texts

GI = 2**30
EVERYTHING = Toleration(operator="Exists")
TEAM = Taint("team", "a", "NoSchedule")


def node(name: str = "n1", /, **changes: object) -> Node:
    """Four CPUs, 8 GiB, ten pods."""
    facts: dict[str, object] = {"allocatable": gives(4000)}
    return subjects.node(name=name, **{**facts, **changes})


def gives(cpu: int, memory: int = 8, pods: int = 10) -> Resources:
    """``cpu`` in thousandths, ``memory`` in GiB."""
    return Resources(cpu, memory * GI, pods)


def pod(number: int = 1, /, cpu: int = 1000, memory: int = 1, **changes: object) -> Pod:
    """``cpu`` in thousandths, ``memory`` in GiB."""
    return subjects.pod(number, requests=Resources(cpu, memory * GI, 1), **changes)


def placed(name: str = "n1", cpu: int = 0, memory: int = 0, **changes: object) -> Pod:
    return pod(cpu=cpu, memory=memory, node=name, **changes)


def fits(pods: Iterable[Pod], *nodes: Node, used: Iterable[Pod] = ()) -> Reasons:
    """Whether they fit beside those that are there."""
    there = [*map(as_placed, used)]
    room = Room(nodes, lambda name: [item for item in there if item.node == name])
    for item in sorted(pods, key=largest_first):
        leaving = as_placed(item, nodeName="drained")
        destination = room.find(leaving)
        if isinstance(destination, Reason):
            return (destination,)
        room.take(leaving, destination)
    return ()


def as_placed(item: Pod, **spec: str) -> PlacedPod:
    written = msgspec.json.decode(msgspec.json.encode(item))
    return msgspec.convert({**written, "spec": written["spec"] | spec}, PlacedPod)


def test_no_pods_always_fit() -> None:
    """A node without pods to move needs no other."""
    assert fits([]) == ()


@named_rows(
    ("changes", "used", "enough"),
    {
        "all CPU": ({"cpu": 4000}, [], True),
        "too much CPU": ({"cpu": 4001}, [], False),
        "all memory": ({"memory": 8}, [], True),
        "too much memory": ({"memory": 9}, [], False),
        "remaining CPU": ({"cpu": 1000}, [placed(cpu=2000), placed(cpu=1000)], True),
        "over the remaining CPU": ({"cpu": 1000}, [placed(cpu=2000), placed(cpu=1001)], False),
        "remaining memory": ({"memory": 3}, [placed(memory=5)], True),
        "over the remaining memory": ({"memory": 4}, [placed(memory=5)], False),
        "used on another node": ({"cpu": 4000}, [placed("n2", cpu=4000)], True),
        "last pod slot": ({"cpu": 0, "memory": 0}, [placed()] * 9, True),
        "no pod slot": ({"cpu": 0, "memory": 0}, [placed()] * 10, False),
        "needs no CPU": ({"cpu": 0}, [placed(cpu=5000)], True),
        "needs no memory": ({"memory": 0}, [placed(memory=9)], True),
        "needs no CPU, memory full": ({"cpu": 0}, [placed(memory=8)], False),
        "used by a finished pod": ({"cpu": 4000}, [placed(cpu=4000, phase=Phase.SUCCEEDED)], True),
    },
)
def test_requests_are_compared_with_free_capacity(
    changes: dict[str, int], used: list[Pod], enough: bool
) -> None:
    """Of CPU, memory and pods; who requests nothing fits even where too much is used."""
    assert (not fits([pod(**changes)], node(), used=used)) is enough


def test_the_largest_pods_are_placed_first() -> None:
    """Small ones fill the gaps that they leave, whatever the order in which they were read."""
    two = [node("n1", allocatable=gives(3000)), node("n2", allocatable=gives(3000))]
    pods = [pod(number, cpu=cpu) for number, cpu in enumerate([1000, 1000, 2000, 2000])]
    for some in itertools.permutations(pods):
        assert fits(some, *two) == ()


def test_pods_that_do_not_fit_are_reported() -> None:
    """An example with its requests, and whether it lacks capacity or a node at all."""
    full, used = node("n1", allocatable=gives(2500, 3)), [placed(cpu=500)]
    pods = [pod(number, cpu=750) for number in (1, 2, 3)]
    assert texts(fits(pods, full, used=used)) == [
        (
            "noCapacity: shop/web-3, which requests 750m CPU and 1024Mi of memory, would not fit"
            " elsewhere: no room on 1 other node (cpu)"
        )
    ]
    picky = pod(cpu=2000, memory=0, node_selector={"pool": "big"})
    assert texts(fits([picky], full)) == [
        (
            "noCapacity: shop/web-1, which requests 2000m CPU and 0Mi of memory, would not fit"
            " elsewhere: no other node matches its labels and taints"
        )
    ]


# ---- on which nodes a pod may start at all


@pytest.mark.parametrize(
    ("selector", "enough"),
    [
        ({}, True),
        ({"pool": "spot"}, True),
        ({"pool": "big"}, False),
        ({"pool": "spot", "disk": "ssd"}, False),
    ],
)
def test_node_selectors(selector: dict[str, str], enough: bool) -> None:
    """All of a pod's labels must be on the node."""
    assert (not fits([pod(node_selector=selector)], node())) is enough


@named_rows(
    ("toleration", "taint", "tolerates"),
    {
        "equal": (Toleration("team", "Equal", "a"), TEAM, True),
        "default operator": (Toleration("team", "", "a"), TEAM, True),
        "another value": (Toleration("team", "Equal", "b"), TEAM, False),
        "another key": (Toleration("other", "Equal", "a"), TEAM, False),
        "key exists": (Toleration("team", "Exists"), TEAM, True),
        "another key exists": (Toleration("other", "Exists"), TEAM, False),
        "everything": (EVERYTHING, TEAM, True),
        "both keys empty": (Toleration("", "Equal", ""), Taint("", "", "NoSchedule"), True),
        "empty key with a value": (Toleration("", "Equal", "a"), TEAM, False),
        "same effect": (Toleration("team", "Equal", "a", "NoSchedule"), TEAM, True),
        "another effect": (Toleration("team", "Equal", "a", "NoExecute"), TEAM, False),
        "NoExecute": (
            Toleration("team", "Exists", "", "NoExecute"),
            Taint("team", "a", "NoExecute"),
            True,
        ),
        "any key, another effect": (Toleration(operator="Exists", effect="NoExecute"), TEAM, False),
        "Gt operator": (Toleration("team", "Gt", "0"), Taint("team", "1", "NoSchedule"), False),
        "soft taint": (Toleration("x", "Equal"), Taint("team", "a", "PreferNoSchedule"), True),
    },
)
def test_tolerations(toleration: Toleration, taint: Taint, tolerates: bool) -> None:
    """By key, value and effect, as the documentation of Kubernetes has them."""
    assert are_tolerated([taint], [toleration]) is tolerates
    expected = [] if tolerates else [Code.NO_CAPACITY]
    result = fits([pod(tolerations=(toleration,))], node(taints=(taint,)))
    assert codes(result) == expected


def test_every_taint_must_be_tolerated() -> None:
    """One that is not is enough; no taint needs no toleration."""
    other = Taint("gpu", "", "NoExecute")
    assert are_tolerated([], [])
    assert not are_tolerated([TEAM], [])
    assert not are_tolerated([TEAM, other], [Toleration("team", "Exists")])
    assert are_tolerated([TEAM, other], [Toleration("gpu", "Exists"), Toleration("team", "Exists")])


# ---- as all ways of placing have it


NODES = st.lists(
    st.builds(
        lambda cpu, memory, pods, pool, taints: node(
            allocatable=gives(cpu, memory, pods), labels={"pool": pool}, taints=taints
        ),
        st.integers(0, 4),
        st.integers(0, 4),
        st.integers(0, 3),
        st.sampled_from(["a", "b"]),
        st.sampled_from([(), (TEAM,)]),
    ),
    max_size=3,
).map(lambda found: [named(item, f"n{at}") for at, item in enumerate(found)])
POD = st.builds(
    lambda cpu, memory, pool, tolerations: pod(
        cpu=cpu,
        memory=memory,
        node_selector={"pool": pool} if pool else {},
        tolerations=tolerations,
    ),
    st.integers(0, 3),
    st.integers(0, 3),
    st.sampled_from(["", "a", "b"]),
    st.sampled_from([(), (EVERYTHING,)]),
)
PODS = st.lists(POD, max_size=4)
USED = st.lists(
    st.builds(placed, st.sampled_from(["n0", "n1"]), st.integers(0, 2), st.integers(0, 2)),
    max_size=3,
)


def named(one: Node, name: str) -> Node:
    return msgspec.structs.replace(one, metadata=msgspec.structs.replace(one.metadata, name=name))


def possible(nodes: list[Node], used: list[Pod], pods: list[Pod]) -> bool:
    """Whether any way at all of sharing out the pods keeps every rule: all ways are tried."""
    return any(
        all(
            sum(item.spec.requests.cpu for item in here) <= max(0, left[0])
            and sum(item.spec.requests.memory for item in here) <= max(0, left[1])
            and len(here) <= max(0, left[2])
            and all(
                (item.spec.node_selector or {}).items() <= target.labels.items()
                and (not target.taints or item.spec.tolerations)
                for item in here
            )
            for at, target in enumerate(nodes)
            for here in [[item for item, to in zip(pods, ways, strict=True) if to == at]]
            for left in [left_on(target, used)]
        )
        for ways in itertools.product(range(len(nodes)), repeat=len(pods))
    )


def left_on(target: Node, used: list[Pod]) -> tuple[int, int, int]:
    here = [item.spec.requests for item in used if item.spec.node_name == target.name]
    give = target.allocatable
    return (
        give.cpu - sum(item.cpu for item in here),
        give.memory - sum(item.memory for item in here),
        give.pods - len(here),
    )


@given(NODES, USED, PODS)
def test_pods_estimated_to_fit_can_really_be_placed(
    nodes: list[Node], used: list[Pod], pods: list[Pod]
) -> None:
    """The estimate never says yes where no placing exists; a lone pod is judged exactly."""
    enough = not fits(pods, *nodes, used=used)
    if enough or len(pods) == 1:
        assert possible(nodes, used, pods) is enough
