"""Tells a platform team how many workloads a kill could judge, and what would add the most.

It sums up ``best_result`` over a cluster. For example, 40 of 90 workloads could get a verdict, and
31 of the others lack only the annotation ``chaosd.io/check-path``.
"""

from collections.abc import Mapping, Sequence

from msgspec import Struct

from chaosd.evidence.best_result import BestResult
from chaosd.evidence.outcome import Outcome

_MAX_STEPS = 3
_MAX_EXAMPLES = 3


class OutlookStep(Struct, frozen=True, rename="camel"):
    """The next ``step`` of so many ``workloads`` without a verdict. Some may need another."""

    step: str
    workloads: int
    examples: tuple[str, ...]


class Outlook(Struct, frozen=True, rename="camel"):
    """Of the ``checked`` workloads, so many ``can_get_verdict`` under at least one policy.

    A NetworkPolicy may keep chaosd from the ``doubtful`` ones among those. Besides the checked
    ones, ``spared`` workloads can't be killed as they are, and ``unchecked`` ones were not read.
    """

    checked: int
    can_get_verdict: int
    doubtful: int
    spared: int
    unchecked: int
    steps: tuple[OutlookStep, ...]


def summarize(results: Mapping[str, Sequence[BestResult]], spared: int, unchecked: int) -> Outlook:
    """``results`` has each workload's best results, in the order of the policies."""
    verdicts: list[BestResult] = []
    by_step: dict[str, list[str]] = {}
    unread = 0
    for workload, own in sorted(results.items()):
        if passing := next((best for best in own if best.outcome is Outcome.SURVIVED), None):
            verdicts.append(passing)
        elif step := next((best.step for best in own if best.step), None):
            by_step.setdefault(step.replace(workload, "WORKLOAD"), []).append(workload)
        unread += all(best.outcome is None for best in own)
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
