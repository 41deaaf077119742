"""The sentences for a partial drain, whose pass must not be taken for that of a full one.

A *partial drain* evicts only some of a node's pods, and leaves the others alone. Before it begins,
chaosd records a ``PartialDrain``: how many pods a full drain would evict, and what it would run
into. Results, dry runs and ``chaosd explain`` show both with these words. For example: "moved 14 of
20 pods", and "A full drain would leave shop/Deployment/mail without a Ready pod."
"""

from collections.abc import Iterator

from chaosd.history.records import Kill
from chaosd.ledger.partial_drain import PartialDrain, SomeWorkloads
from chaosd.text import several


def count_moved(drain: PartialDrain, moved: int) -> str:
    """Count the pods that move, as in "14 of 20 pods". If the total wasn't recorded, "14 pods"."""
    return f"{moved} of {several(drain.pods, 'pod')}" if drain.pods else several(moved, "pod")


def describe_moves(kill: Kill, drain: PartialDrain) -> str:
    """Say in a phrase what a partial drain did. A pod has moved once it is Ready elsewhere."""
    # The victim is the node, and `others` has the evicted pods by workload. If the kill is
    # `unclear`, it is unknown whether chaosd caused it, so no pod counts.
    evicted = 0 if kill.unclear else sum(map(len, kill.others.values()))
    # `node_pods` records what became of the pods. Without it, all evicted ones count as moved.
    moved = sum(kill.fate_of(name).moved for name in kill.others) if kill.node_pods else evicted
    if moved >= evicted:
        return f"moved {count_moved(drain, evicted)}"
    # Until the verdict on the recovery, more pods may still move.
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
    """Name the few workloads whose names were stored, and count the rest."""
    names = workloads.names
    if not names:
        return several(workloads.count, "workload")
    if workloads.count > len(names):
        names += (f"{workloads.count - len(names)} more",)
    *first, last = names
    return f"{', '.join(first)} and {last}" if first else last
