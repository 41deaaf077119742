"""The changes of the ledger by which each workload of a node answers for itself. Pure.

The intent has one verdict, and stays open while anything is down. The workloads that have recovered
are released earlier: their cooldowns begin, and other kills may take them.
"""

from __future__ import annotations

from collections.abc import Collection
from datetime import datetime

from msgspec.structs import replace

from chaosd.ledger.ledger import Intent, Ledger, Verdict
from chaosd.ledger.node_pods import NodePods
from chaosd.ledger.rules import (
    Refusal,
    begin_cooldowns,
    forgive,
    note_seen,
    put_intent,
    record_verdict,
    withdraw_failures,
)
from chaosd.ledger.unrecovered import stuck_in


def note_node_pods(ledger: Ledger, intent_id: str, pods: NodePods) -> Ledger:
    """Record what became of a node's pods, unless the intent has its verdict already."""
    intent = ledger.intents.get(intent_id)
    if intent is None or intent.verdict is not None:
        return ledger
    return put_intent(ledger, replace(intent, node_pods=pods))


def note_fates(ledger: Ledger, intent_id: str, pods: NodePods, now: datetime) -> Ledger:
    """Record each workload's verdict, right before the intent's, and release those not awaited."""
    intent = ledger.intents.get(intent_id)
    if intent is None or intent.verdict is not None:
        return ledger
    if pods.awaited:
        released = [name for name in intent.struck if name not in pods.awaited]
        ledger = begin_cooldowns(ledger, intent, released, now)
    return put_intent(ledger, replace(intent, node_pods=pods))


def release(ledger: Ledger, intent_id: str, names: Collection[str], now: datetime) -> Ledger:
    """Stop waiting for these workloads. The last ones are released by closing the intent."""
    intent = ledger.intents.get(intent_id)
    if intent is None or (pods := intent.node_pods) is None:
        return ledger
    awaited = tuple(name for name in pods.awaited if name not in names)
    if not awaited:
        return ledger
    ledger = begin_cooldowns(ledger, intent, set(pods.awaited).intersection(names), now)
    return put_intent(ledger, replace(intent, node_pods=replace(pods, awaited=awaited)))


def forgive_everywhere(ledger: Ledger, workload: str, who: str, now: datetime) -> Ledger | Refusal:
    """Forgive a workload, whether its own kill or a node's has left it down."""
    of_nodes = (each for each in ledger.all_intents() if each.workload != workload)
    fates = [(each, each.node_pods.fate_of(workload)) for each in of_nodes if each.node_pods]
    stuck = [intent for intent, _ in fates if workload in stuck_in(intent)]
    for intent in stuck:
        ledger = withdraw_failures(
            _forgive_on_node(ledger, intent, workload, who, now), workload, now
        )
    forgiven = forgive(ledger, workload, who, now)
    is_repeated = any(fate.verdict == Verdict.FORGIVEN for _, fate in fates)
    is_done = bool(stuck) or is_repeated
    return ledger if is_done and isinstance(forgiven, Refusal) else forgiven


def _forgive_on_node(
    ledger: Ledger, intent: Intent, workload: str, who: str, now: datetime
) -> Ledger:
    pods = intent.node_pods or NodePods()
    fate = replace(pods.fate_of(workload), verdict=Verdict.FORGIVEN.word)
    ledger = put_intent(ledger, replace(intent, node_pods=pods.with_fates({workload: fate})))
    if pods.awaited != (workload,):
        return release(ledger, intent.id, (workload,), now)
    noted = note_seen(ledger, intent.id, f"{workload} was forgiven by {who}")
    return record_verdict(noted, intent.id, Verdict.FORGIVEN, now)
