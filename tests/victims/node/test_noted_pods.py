"""Which pods of a node chaosd watches, if there are too many for the ledger."""

import msgspec

from chaosd.k8s.nodes import Node
from chaosd.k8s.pods import Pod
from chaosd.ledger.node_pods import MAX_NOTED
from chaosd.victims.node.fates import note_pods

CREATED = {"creationTimestamp": "2026-01-01T00:00:00Z"}


def pods_of(namespace, prefix, count):
    names = (f"{prefix}-{number}" for number in range(count))
    metas = ({"namespace": namespace, "name": name, "uid": f"{name[-36:]:>36}"} for name in names)
    return [msgspec.convert({"metadata": meta | CREATED}, Pod) for meta in metas]


def noted(pods):
    node = msgspec.convert({"metadata": {"name": "n1"} | CREATED}, Node)
    return note_pods(node, pods, [(pod, None) for pod in pods])


def test_pods_with_usual_names_are_watched_up_to_the_limit():
    record = noted(pods_of("payments", "checkout-service-7f9c8d6b5d", MAX_NOTED + 1))
    assert (len(record.noted), record.unnoted) == (MAX_NOTED, 1)


def test_the_longest_names_neither_fill_the_ledger_nor_crowd_out_other_pods():
    record = noted([*pods_of("x" * 63, "x" * 249, 150), *pods_of("shop", "web", 100)])
    assert len(msgspec.json.encode(record)) < 50_000
    assert sum(workload.startswith("shop/") for workload in record.noted) == 100
    assert len(record.noted) + record.unnoted == 250
