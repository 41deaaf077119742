"""Tells a platform team how many workloads a kill could judge, and what would add the most.

A kill can only give a workload a *verdict* here, meaning that it could end in SURVIVED, if chaosd
can test what the workload's users get. Before any kill, ``chaosd explain`` works out each
workload's ``BestResult``, and this module sums those up over a cluster. For example, 40 of 90
workloads could get a verdict, and the next step for 31 of the others is the annotation
``chaosd.io/check-path``. The fields of both classes appear in JSON.
"""

from collections.abc import Mapping, Sequence

from msgspec import Struct

from chaosd.evidence.best_result import BestResult
from chaosd.evidence.outcome import Outcome

_MAX_STEPS = 3
_MAX_EXAMPLES = 3


class OutlookStep(Struct, frozen=True, rename="camel"):
    """A next step that workloads without a verdict share. Some may need another after it."""

    step: str
    workloads: int
    """How many workloads need this step."""
    examples: tuple[str, ...]
    """The names of the first few."""


class Outlook(Struct, frozen=True, rename="camel"):
    """How many of a cluster's workloads a kill could judge."""

    checked: int
    """How many workloads have a known best result."""
    can_get_verdict: int
    """How many checked workloads could survive a kill of at least one policy."""
    doubtful: int
    """How many of ``can_get_verdict`` a NetworkPolicy may keep chaosd from reaching."""
    spared: int
    """How many more workloads can't be killed as they are."""
    unchecked: int
    """How many more workloads were not read."""
    steps: tuple[OutlookStep, ...]
    """The steps that the most workloads need, the most common first."""


def summarize(results: Mapping[str, Sequence[BestResult]], spared: int, unchecked: int) -> Outlook:
    """Count the workloads that could get a verdict, and rank the next steps of the others.

    ``results`` has each workload's best results, in the order of the policies. ``spared`` and
    ``unchecked`` count the workloads that it lacks.
    """
    verdicts: list[BestResult] = []
    by_step: dict[str, list[str]] = {}
    unread = 0
    for workload, by_policy in sorted(results.items()):
        passes = [best for best in by_policy if best.outcome is Outcome.SURVIVED]
        steps = [best.step for best in by_policy if best.step]
        if passes:
            verdicts.append(passes[0])
        elif steps:
            # A step may name its workload, and should still count as the same step.
            by_step.setdefault(steps[0].replace(workload, "WORKLOAD"), []).append(workload)
        if all(best.outcome is None for best in by_policy):
            unread += 1
    ranked = sorted(by_step.items(), key=lambda item: (-len(item[1]), item[0]))
    return Outlook(
        checked=len(results) - unread,
        can_get_verdict=len(verdicts),
        doubtful=sum(best.doubt is not None for best in verdicts),
        spared=spared,
        unchecked=unchecked + unread,
        steps=tuple(
            OutlookStep(step, len(names), tuple(names[:_MAX_EXAMPLES]))
            for step, names in ranked[:_MAX_STEPS]
        ),
    )
