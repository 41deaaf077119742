"""The changes of the ledger by which each workload of a node answers for itself. Pure.

The intent has one verdict, and stays open while anything is down. The workloads that have recovered
are released earlier: their cooldowns begin, and other kills may take them.
"""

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
from chaosd.reasons import Code


def unsettled_workloads(intent: Intent) -> list[str]:
    """List the drained workloads that have yet to be seen healthy, or again without the taint."""
    pods = intent.node_pods or NodePods()
    fates = {name: pods.fate_of(name) for name in intent.struck if name != intent.workload}
    return [
        name
        for name, fate in fates.items()
        if not (fate.is_settled if intent.owes_undo else fate.is_confirmed)
    ]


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
    """Forgive a node, or a workload that its own kill or a node's has left down."""
    # Stored, and compared below to recognize a repeated change: don't reword it.
    note = f"forgiven by {who}"
    for intent in [*ledger.intents.values()]:
        stuck = stuck_in(intent)
        if intent.node_pods and stuck and workload in (intent.workload, *stuck):
            ledger = _forgive_fate(ledger, intent, workload, note, now)
    forgiven = forgive(ledger, workload, who, now)
    if not isinstance(forgiven, Refusal) or forgiven.reasons[0].code is not Code.GONE:
        return forgiven
    fates = (each.node_pods.fate_of(workload) for each in ledger.all_intents() if each.node_pods)
    is_done = any(fate.why.endswith(note) for fate in fates)
    return ledger if is_done else forgiven


def _forgive_fate(
    ledger: Ledger, intent: Intent, workload: str, note: str, now: datetime
) -> Ledger:
    """Replace one verdict of a node's kill. Its intent closes with the last that is awaited."""
    pods = intent.node_pods or NodePods()
    fate = pods.fate_of(workload)
    if fate.verdict == Verdict.NOT_RECOVERED:
        fate = replace(fate, verdict=Verdict.FORGIVEN.word)
    if workload != intent.workload:
        fate = replace(fate, why=f"{fate.why}; {note}")
    ledger = put_intent(ledger, replace(intent, node_pods=pods.with_fates({workload: fate})))
    if workload == intent.workload:
        return ledger  # `forgive` closes it
    ledger = withdraw_failures(ledger, workload, now)
    if pods.awaited != (workload,):
        return release(ledger, intent.id, (workload,), now)
    noted = note_seen(ledger, intent.id, f"{workload} was {note}")
    return record_verdict(noted, intent.id, Verdict.FORGIVEN, now)
