"""Names the other workloads of a node's kill, worst first, within the length of an Event."""

from collections.abc import Iterable, Sequence
from itertools import accumulate

from chaosd.evidence.workload_assessment import WorkloadAssessment
from chaosd.ledger.dead_node import DeadPods
from chaosd.text import several

_MAX_NAMES_LENGTH = 120


def measure_harm(assessed: WorkloadAssessment) -> tuple[float, int]:
    """Return for how many seconds a workload's requests failed, and how many of them.

    The time until Kubernetes noticed a dead node is about the same for all, so it is left out.
    """
    result = assessed.checks.result
    dead = result.dead or DeadPods()
    seconds = assessed.witnessed.outage if assessed.witnessed else result.seconds
    return seconds, result.failed + dead.failed


def name_worst_first(workloads: Iterable[WorkloadAssessment]) -> str:
    """Name workloads in the order of their harm, with lost data first."""
    ranked = sorted(
        workloads,
        key=lambda assessed: (assessed.has_lost_data, assessed.failed, measure_harm(assessed)),
        reverse=True,
    )
    return name_workloads([assessed.workload for assessed in ranked])


def name_workloads(workloads: Sequence[str]) -> str:
    """Name as many of the first workloads as fit in a sentence, and count the rest."""
    lengths = accumulate(map(len, workloads))
    named = workloads[: sum(length <= _MAX_NAMES_LENGTH for length in lengths)]
    if not named:
        return several(len(workloads), "other workload")
    more = len(workloads) - len(named)
    *first, last = (*named, several(more, "more workload")) if more else named
    return f"{', '.join(first)} and {last}" if first else last
