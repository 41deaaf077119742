"""Drains, the risk scan and the zone forecast agree on where a pod may run."""

from collections.abc import Iterator, Mapping
from typing import Any

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from chaosd.k8s.nodes import Node
from chaosd.k8s.placed_pods import PlacedPod
from chaosd.k8s.pods import REQUIRED, PodSpec
from chaosd.k8s.scheduling import NodeIndex, numbers_in
from chaosd.reasons import Code, Reason
from chaosd.risks.cluster import Cluster, NodeSummary
from chaosd.risks.pod_template import TemplateSpec
from chaosd.risks.zones import objects
from chaosd.risks.zones.demands import demands_of
from chaosd.risks.zones.nodes import Nodes
from chaosd.victims.node.capacity import Room
from tests.support.tables import named_rows

type Json = dict[str, Any]
META = {"uid": "1", "creationTimestamp": "2026-01-01T00:00:00Z"}
TEAM = {"key": "team", "effect": "NoSchedule"}


def node(name: str, labels: Json, *, is_tainted: bool = False) -> Json:
    return {
        "metadata": {**META, "name": name, "labels": labels},
        "spec": {"taints": [TEAM] * is_tainted},
        "status": {"allocatable": {"cpu": "1", "memory": "1Gi", "pods": "10"}},
    }


def rule(key: str, operator: str, *values: str) -> Json:
    return {"key": key, "operator": operator, "values": list(values)}


def term(*rules: Json) -> Json:
    return {"matchExpressions": list(rules)}


def requiring(*terms: Json) -> Json:
    return {"affinity": {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": list(terms)}}}}


def pod(spec: Json) -> Json:
    return {"metadata": {**META, "name": "web-1", "namespace": "shop"}, "spec": spec}


def drain_codes(spec: Json, others: list[Json]) -> list[Code]:
    room = Room(msgspec.convert(others, list[Node]), lambda _: ())
    destination = room.find(msgspec.convert(pod(spec), PlacedPod))
    return [destination.code] if isinstance(destination, Reason) else []


def count_for_risks(spec: Json, nodes: list[Json]) -> int:
    decoded = msgspec.convert(nodes, list[Node])
    summaries = {item.name: NodeSummary(item.labels, item.taints, "") for item in decoded}
    return Cluster(live=True, nodes=summaries).placement(msgspec.convert(spec, TemplateSpec)).nodes


def names_for_zones(spec: Json, nodes: list[Json]) -> list[str]:
    index = Nodes()
    for item in msgspec.convert(nodes, list[objects.Node]):
        index.add(item)
    demands = demands_of(msgspec.convert(pod(spec), objects.Pod), (), {})
    allowed = index.selected(demands.node_selector, demands.node_affinity)
    allowed &= index.tolerated(demands.tolerations)
    return [nodes[number]["metadata"]["name"] for number in numbers_in(allowed)]


def assert_all_allow(spec: Json, nodes: list[Json], names: list[str]) -> None:
    assert [item["metadata"]["name"] for item in nodes if not drain_codes(spec, [item])] == names
    assert drain_codes(spec, nodes) == ([] if names else [Code.NO_CAPACITY])
    assert count_for_risks(spec, nodes) == len(names)
    assert names_for_zones(spec, nodes) == names


def is_met(requirement: Json, labels: Json) -> bool:
    """Kubernetes' rules for one node, written as plainly as possible."""
    value = labels.get(requirement["key"])
    match requirement["operator"], requirement["values"]:
        case "In", values:
            return value in values
        case "NotIn", [_, *_] as values:
            return value not in values
        case "Exists", []:
            return value is not None
        case "DoesNotExist", []:
            return value is None
        case "Gt" | "Lt" as operator, [bound] if bound.isdigit() and (value or "").isdigit():
            difference = int(value or "") - int(bound)
            return difference > 0 if operator == "Gt" else difference < 0
    return False


def may_run(spec: Json, item: Json) -> bool:
    name, labels = item["metadata"]["name"], item["metadata"]["labels"]
    if not spec["nodeSelector"].items() <= labels.items():
        return False
    if item["spec"]["taints"] and not spec["tolerations"]:
        return False
    return "affinity" not in spec or any(
        any(one.values())
        and all(is_met(each, labels) for each in one["matchExpressions"])
        and all(is_met(each, {"metadata.name": name}) for each in one["matchFields"])
        for one in spec["affinity"]["nodeAffinity"][REQUIRED]["nodeSelectorTerms"]
    )


KEYS = st.sampled_from(["pool", "cores"])
VALUES = st.sampled_from(["big", "2", "8", "08", "16"])
OPERATORS = st.sampled_from(["In", "NotIn", "Exists", "DoesNotExist", "Gt", "Lt", "Near"])
RULES = st.fixed_dictionaries(
    {"key": KEYS, "operator": OPERATORS, "values": st.lists(VALUES, max_size=2)}
)
NAME_RULES = st.builds(
    rule, st.just("metadata.name"), st.sampled_from(["In", "NotIn"]), st.sampled_from("012")
)
TERMS = st.fixed_dictionaries(
    {
        "matchExpressions": st.lists(RULES, max_size=2),
        "matchFields": st.lists(NAME_RULES, max_size=1),
    }
)


@pytest.mark.slow
@given(
    selector=st.just({}) | st.dictionaries(KEYS, VALUES, max_size=1),
    terms=st.none() | st.lists(TERMS, max_size=3),
    tolerates=st.booleans(),
    machines=st.lists(st.tuples(st.dictionaries(KEYS, VALUES), st.booleans()), max_size=6),
)
def test_all_three_allow_the_nodes_that_kubernetes_allows(
    selector: Json, terms: list[Json] | None, tolerates: bool, machines: list[tuple[Json, bool]]
) -> None:
    spec = {"nodeSelector": selector, "tolerations": [TEAM] * tolerates}
    spec |= {} if terms is None else requiring(*terms)
    nodes = [
        node(str(number), labels, is_tainted=is_tainted)
        for number, (labels, is_tainted) in enumerate(machines)
    ]
    names = [item["metadata"]["name"] for item in nodes if may_run(spec, item)]
    assert_all_allow(spec, nodes, names)


SMALL = node("small", {"pool": "small", "cores": "2"})
BIG = node("big", {"pool": "big", "cores": "16"})
ONLY_BIG = [
    term(rule("pool", "In", "big")),
    term(rule("cores", "Gt", "2")),
    {"matchFields": [rule("metadata.name", "In", "big")]},
]


@pytest.mark.parametrize("only_big", ONLY_BIG)
def test_a_drain_is_refused_if_an_affinity_allows_only_the_drained_node(only_big: Json) -> None:
    assert drain_codes(requiring(only_big), [SMALL]) == [Code.NO_CAPACITY]
    assert_all_allow(requiring(only_big), [SMALL, BIG], ["big"])


@named_rows(
    "invalid",
    {
        "not a number": rule("cores", "Gt", "many"),
        "negative": rule("cores", "Gt", "-1"),
        "two values": rule("cores", "Gt", "1", "2"),
        "no value": rule("cores", "Lt"),
        "overflow": rule("cores", "Lt", "9" * 20),
        "huge number": rule("cores", "Lt", "9" * 5000),
        "invalid value": rule("cores", "NotIn", "no label value"),
        "invalid key": rule("no key", "DoesNotExist"),
        "empty": {},
    },
)
def test_an_invalid_term_allows_no_node_and_the_other_terms_still_count(invalid: Json) -> None:
    assert_all_allow(requiring(term(invalid)), [SMALL, BIG], [])
    assert_all_allow(requiring(term(invalid), ONLY_BIG[0]), [SMALL, BIG], ["big"])


class CountedLabels(Mapping[str, str]):
    """The labels of a node, which count how often one is read."""

    def __init__(self, **labels: str) -> None:
        self.labels = labels
        self.reads = 0

    def __getitem__(self, key: str) -> str:
        self.reads += 1
        return self.labels[key]

    def __iter__(self) -> Iterator[str]:
        return iter(self.labels)

    def __len__(self) -> int:
        return len(self.labels)


def test_thousands_of_terms_read_a_label_of_each_node_once() -> None:
    labels = [CountedLabels(rank=str(number)) for number in range(100)]
    index = NodeIndex()
    for number, of_node in enumerate(labels):
        index.add_node(str(number), of_node, ())
    terms = [
        term(rule("rank", "In", *map(str, range(99, 5000)))),
        *(term(rule("rank", "Gt", str(bound))) for bound in range(97, 2000)),
        *(term(rule(f"key-{number}", "Exists")) for number in range(2000)),
    ]
    allowed = index.allowed(msgspec.convert(requiring(*terms), PodSpec))
    assert list(numbers_in(allowed)) == [98, 99]
    assert {of_node.reads for of_node in labels} == {1}
