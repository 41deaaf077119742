"""Tainting and untainting nodes of a simulated cluster."""

from typing import Any

import msgspec
import pytest

from chaosd.api_client.cluster import FENCED, ClusterClient
from chaosd.calls import Conflict, Forbidden, NotFound, Unanswered
from chaosd.k8s.drain_mark import DrainMark
from chaosd.k8s.nodes import DRAIN_TAINT, Node
from chaosd.k8s.pods import Taint
from chaosd.ledger.ledger import Victim
from tests.support import scenarios
from tests.support.lab import Lab
from tests.support.sandbox import Denial, Rule

OTHERS = {"key": "team", "value": "x", "effect": "NoExecute", "timeAdded": "2026-01-05T09:00:00Z"}


@pytest.fixture
def lab() -> Lab:
    lab = Lab()
    with lab.filled() as cluster:
        scenarios.node(cluster, "node-c", taints=[OTHERS])
    lab.requests()
    return lab


@pytest.fixture
def reads(lab: Lab) -> ClusterClient:
    return ClusterClient(lab.api)


def node(reads: ClusterClient, name: str = "node-a") -> Node:
    result = reads.node(name)
    assert result is not None
    return result


def victim(of: Node, **changes: Any) -> Victim:
    result = Victim("", of.name, of.uid, of.resource_version, kind="Node")
    return msgspec.structs.replace(result, **changes)


def mine(value: str = "intent-a") -> Taint:
    return Taint(DRAIN_TAINT, value, "NoSchedule")


def stored(lab: Lab, name: str) -> dict[str, Any]:
    nodes = lab.cluster.get("nodes", "", name)
    assert nodes is not None
    return nodes


def test_a_taint_is_one_write(lab: Lab, reads: ClusterClient) -> None:
    """One read and one write, and not again after an answer that got lost."""
    chosen = victim(node(reads))
    lab.requests()
    lab.fault(Rule(do="lost", when="after", verbs=("patch",)))
    with pytest.raises(Unanswered):
        reads.taint(chosen, "intent-a", 5.0)
    assert [request.verb for request in lab.requests()] == ["get", "patch"]


@pytest.mark.parametrize("changes", [{"uid": "another"}, {"resource_version": "1"}])
def test_another_node_is_not_tainted(
    lab: Lab, reads: ClusterClient, changes: dict[str, str]
) -> None:
    """Neither one of the same name nor one that has changed."""
    before = stored(lab, "node-a")
    with pytest.raises(Conflict):
        reads.taint(victim(node(reads), **changes), "intent-a", 5.0)
    assert stored(lab, "node-a") == before
    with pytest.raises(NotFound):
        reads.taint(victim(node(reads), name="nobody"), "intent-a", 5.0)


def test_untainting_removes_only_chaosds_taint(lab: Lab, reads: ClusterClient) -> None:
    """The taint of this intent and the mark of a fence; no other intent's, nobody else's."""
    reads.taint(victim(node(reads, "node-c")), "intent-a", 5.0)
    reads.untaint(reads.fence_node(victim(node(reads, "node-c")), "intent-b"), "intent-b")
    kept = node(reads, "node-c")
    assert kept.taints == (Taint("team", "x", "NoExecute"), mine())
    assert FENCED not in kept.annotations
    reads.untaint(kept, "intent-a")
    assert stored(lab, "node-c")["spec"]["taints"] == [OTHERS]


@pytest.mark.parametrize("others", [None, {"team": "x"}])
def test_a_mark_comes_and_goes_with_its_taint(
    lab: Lab, reads: ClusterClient, others: dict[str, str] | None
) -> None:
    with lab.cluster.edit("nodes", "", "node-a") as item:
        item["metadata"].pop("annotations", None)
        item["metadata"] |= {"annotations": others} if others else {}
    mark = DrainMark("chaosd", "intent-a")
    reads.taint(victim(node(reads)), "intent-a", 5.0, mark=mark)
    reads.untaint(node(reads), "intent-b")
    assert node(reads).drain_mark == mark
    reads.untaint(node(reads), "intent-a")
    assert node(reads).annotations == (others or {})


def test_untainting_what_is_not_tainted_sends_nothing(lab: Lab, reads: ClusterClient) -> None:
    """There is nothing to change."""
    result = node(reads, "node-c")
    lab.requests()
    reads.untaint(result, "intent-a")
    assert lab.requests() == []


@pytest.mark.parametrize("how", ["labelled", "untainted", "replaced"])
def test_untainting_an_old_view_is_a_conflict(lab: Lab, reads: ClusterClient, how: str) -> None:
    """Also when the operations don't fit the node any more."""
    reads.taint(victim(node(reads)), "intent-a", 5.0)
    seen = node(reads)
    if how == "replaced":
        other = msgspec.structs.replace(seen.metadata, uid="another")
        seen = msgspec.structs.replace(seen, metadata=other)
    else:
        with lab.cluster.edit("nodes", "", "node-a") as item:
            item["metadata"]["labels"]["team"] = "x"
            if how == "untainted":
                del item["spec"]["taints"]
    with pytest.raises(Conflict):
        reads.untaint(seen, "intent-a")


def test_a_refusal_is_no_conflict(lab: Lab, reads: ClusterClient) -> None:
    """Without the permission, asking again would be of no use."""
    chosen = victim(node(reads))
    lab.sandbox.access.deny(Denial("patch", "", "nodes"))
    with pytest.raises(Forbidden):
        reads.taint(chosen, "intent-a", 5.0)
