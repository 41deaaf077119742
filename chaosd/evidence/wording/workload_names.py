"""Lists the workloads of a node's kill for a sentence, worst first.

A drain or a reboot hits many workloads. Its result gives the figures of one, and only names the
others, as in "shop/Deployment/cart, shop/Deployment/web and 7 more workloads did not survive
either". A result must fit into a Kubernetes Event, so the list is cut short, and the order decides
who is named. The input is each workload's assessment: what the kill proved of it.
"""

from collections.abc import Iterable, Sequence
from itertools import accumulate

from chaosd.evidence.assessment import Assessment, has_callers
from chaosd.evidence.workload_assessment import WorkloadAssessment
from chaosd.history.records import Kill
from chaosd.text import several

_MAX_NAMES_LENGTH = 120
"""Characters of all names in one list together."""


def list_with_callers(kill: Kill, assessment: Assessment) -> list[WorkloadAssessment]:
    """List a kill's workloads that have more to measure than a recovery, unlike the node itself."""
    return [hit for hit in assessment.workloads.values() if has_callers(kill, hit.workload)]


def measure_harm(assessed: WorkloadAssessment) -> tuple[float, int]:
    """Return for how many seconds a workload's requests failed, and how many of them."""
    result = assessed.checks.result
    # A witness is the owner's own test client. If there is one, its outage counts.
    seconds = assessed.witnessed.outage if assessed.witnessed else result.seconds
    # The time until Kubernetes noticed a dead node is about the same for all workloads, so only the
    # requests that failed in it are added.
    return seconds, result.failed + (result.dead.failed if result.dead else 0)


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
    if more := len(workloads) - len(named):
        named = [*named, several(more, "more workload")]
    *first, last = named
    return f"{', '.join(first)} and {last}" if first else last
