"""Turn what each policy has against a workload into one answer for its owner. Pure.

This module knows no reason against a kill. It gets them from a preview of an attempt, and sorts
them by their rows.
"""

from collections.abc import Iterator, Sequence
from itertools import islice
from typing import Literal, NamedTuple

from chaosd.config.model import Policy
from chaosd.evidence.fleet.next_test import NextTest, Obstacle
from chaosd.reasons import Lasts, Reason, Reasons, Spared

_MAX_POLICIES = 5
_MAX_OBSTACLES = 10
_ORDER = {spared: place for place, spared in enumerate(Spared)}
_NO_NEWS = {Spared.NOT_EARNED, *(spared for spared in Spared if spared.is_intended)}


class Objections(NamedTuple):
    """What one policy has against a workload. ``is_complete``: all its checks were run."""

    policy: Policy
    lasting: Reasons
    passing: Reasons = ()
    is_complete: bool = False

    @property
    def spared(self) -> Spared | None:
        """The group for its ``lasting`` reasons. A plug-in's reason has none of its own."""
        groups = (reason.facts.spared or Spared.UNSUITED for reason in self.lasting)
        return min(groups, key=_ORDER.__getitem__, default=None)

    @property
    def waits_for(self) -> Reasons:
        """The ``passing`` reasons that are worth telling. A cooldown is only part of the pace."""
        return tuple(it for it in self.passing if it.facts.lasts is not Lasts.UNTIL_ITS_TIME)


class Answer(NamedTuple):
    """A workload's next test, and its group in the report if it gets none."""

    next_test: NextTest = NextTest()
    spared: Spared | None = None


def answer_for(by_policy: Sequence[Objections]) -> Answer:
    """Combine the objections of the policies that count, of which there must be one."""
    groups = [each.spared for each in by_policy]
    spared = max(filter(None, groups), key=_ORDER.__getitem__) if all(groups) else None
    free = [each for each in by_policy if not (each.lasting or each.waits_for)]
    # That a policy is meant for others, or for later, is only news if no policy gets further.
    relevant = [
        each
        for each, group in zip(by_policy, groups, strict=True)
        if group in (None, spared) or group not in _NO_NEWS
    ]
    obstacles = tuple(islice(_list_obstacles(relevant, has_free=bool(free)), _MAX_OBSTACLES))
    dry_run = by_policy[0].policy.dry_run
    answer: Literal["yes", "likely", "notNow", "no"] = "notNow"
    if spared or dry_run:
        answer = "no"
    elif free:
        answer = "yes" if any(each.is_complete for each in free) else "likely"
    policies = tuple(each.policy.name for each in free[:_MAX_POLICIES])
    return Answer(NextTest(answer, policies, obstacles, dry_run), spared)


def _list_obstacles(by_policy: Sequence[Objections], *, has_free: bool) -> Iterator[Obstacle]:
    """Yield each reason once. If some policy is free to test, others' delays don't matter."""
    stopped: dict[tuple[Reason, bool], list[str]] = {}
    for each in by_policy:
        for reason in each.lasting or (() if has_free else each.waits_for):
            stopped.setdefault((reason, bool(each.lasting)), []).append(each.policy.name)
    for (reason, lasts), names in stopped.items():
        policies = tuple(names[:_MAX_POLICIES]) if len(names) < len(by_policy) else ()
        yield Obstacle.of(reason, policies, lasts=lasts)
