"""The words for a partial drain, whose pass must not be taken for that of a full one.

For example: "moved 14 of 20 pods", and "A full drain would leave shop/Deployment/mail without a
Ready pod."
"""

from collections.abc import Iterator

from chaosd.history.records import Kill
from chaosd.ledger.partial_drain import PartialDrain, SomeWorkloads
from chaosd.text import several


def count_moved(drain: PartialDrain, moved: int) -> str:
    """Count the pods that move, as in "14 of 20 pods"."""
    return f"{moved} of {several(drain.pods, 'pod')}" if drain.pods else several(moved, "pod")


def describe_moves(kill: Kill, drain: PartialDrain) -> str:
    """Say in a phrase what a partial drain did. A pod has moved once it is Ready elsewhere."""
    evicted = 0 if kill.unclear else sum(map(len, kill.others.values()))
    moved = sum(kill.fate_of(name).moved for name in kill.others) if kill.node_pods else evicted
    if moved >= evicted:
        return f"moved {count_moved(drain, evicted)}"
    outcome = f", and {moved or 'none'} of them moved" if kill.verdict else ""
    return f"evicted {count_moved(drain, evicted)}{outcome}"


def describe_full_drain(drain: PartialDrain) -> Iterator[str]:
    """Say in sentences what a full drain of the same node would run into."""
    if drain.taken_down.count:
        yield f"A full drain would leave {_name(drain.taken_down)} without a Ready pod."
    if drain.blocking.count:
        budgets = "budget" if drain.blocking.count == 1 else "budgets"
        yield f"The disruption {budgets} of {_name(drain.blocking)} would block a full drain."


def _name(workloads: SomeWorkloads) -> str:
    if not workloads.names:
        return several(workloads.count, "workload")
    more = workloads.count - len(workloads.names)
    *first, last = (*workloads.names, f"{more} more") if more > 0 else workloads.names
    return f"{', '.join(first)} and {last}" if first else last
