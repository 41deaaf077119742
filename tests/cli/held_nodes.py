"""Nodes that chaosd has tainted and drained, for tests of commands."""

from datetime import timedelta
from typing import Any

import msgspec

from chaosd.config.model import Action, TargetKind
from chaosd.ledger.ledger import Intent, Result, Step, StepAction, StepState, Undo, Victim
from tests.cli.shop import Shop

ID = "a" * 20


def taint(shop: Shop, node: str = "node-a", value: str = ID) -> None:
    with shop.cluster.edit("nodes", "", node) as item:
        own = {"key": "chaosd.io/drain", "value": value, "effect": "NoSchedule"}
        item["spec"]["taints"] = [{"key": "team", "value": "x", "effect": "NoSchedule"}, own]


def taints(shop: Shop, node: str = "node-a") -> list[str]:
    item = shop.cluster.get("nodes", "", node)
    assert item is not None
    return [taint["key"] for taint in item["spec"].get("taints", ())]


def drain(shop: Shop, node: str = "node-a", intent: str = ID, **changes: Any) -> Intent:
    """A node that somebody tainted a minute ago and drained."""
    item = shop.cluster.get("nodes", "", node)
    assert item is not None
    meta = item["metadata"]
    victim = Victim("", node, meta["uid"], meta["resourceVersion"], node, "Node")
    at = shop.now - timedelta(minutes=1)
    step = Step(
        number=1,
        victim=victim,
        reserved_at=at,
        strike_by=at + timedelta(seconds=10),
        state=StepState.DONE,
        settled_at=at,
        action=StepAction.TAINT,
    )
    made = Intent(
        id=intent,
        action_id=f"weekly/{node}/then#0",
        policy="weekly",
        target=TargetKind.NODE,
        action=Action.DRAIN,
        workload=f"Node/{node}",
        victim=victim,
        reserved_at=at,
        deadline=900,
        recover_by=at + timedelta(minutes=15),
        steps=(step,),
        result=Result.KILLED,
        settled_at=at,
        undo=Undo(node, meta["uid"], intent),
        hold=300.0,
    )
    return msgspec.structs.replace(made, **changes)


def holding(shop: Shop) -> None:
    """A chaosd that is gone has node-a out of service."""
    shop.write(shop.holding(drain(shop)))
    taint(shop)
