"""Whether chaosd will test a workload again, and if not, why and what ends that.

For example, db lost data in a crash. Its owner has rolled out a fix, so its status says that it
awaits a retest. Its next test says "no": the obstacle is ``dataLost``, and the step is ``chaosd
forgive``. :mod:`chaosd.risks.selection` finds the obstacles, with the checks of an attempt.
"""

from typing import Literal

from msgspec import Struct

from chaosd.reasons import Reason
from chaosd.refusals import find_step
from chaosd.text import as_sentence, clipped, listed

_MAX_DETAIL_LENGTH = 600
"""A detail can quote what a tenant wrote."""


class Obstacle(Struct, frozen=True, rename="camel"):
    """One reason why a policy doesn't test a workload."""

    code: str
    """The reason's code, such as ``dataLost``. docs/reasons.md lists them."""
    why: str
    """The reason, in sentences."""
    step: str
    """What ends it."""
    lasts: bool
    """Whether it stays until somebody acts. Otherwise it may end by itself."""
    policies: tuple[str, ...] = ()
    """The policies that it stops. Empty if it stops all of them."""

    @classmethod
    def of(cls, reason: Reason, policies: tuple[str, ...], *, lasts: bool) -> Obstacle:
        """Put a reason into words for the workload's owner."""
        why = clipped(reason.facts.background.format(reason.clause), _MAX_DETAIL_LENGTH)
        way_out = None if reason.is_single_on_purpose else reason.facts.way_out
        step = way_out or find_step((reason,)) or "run `chaosd explain` on it for the details"
        return cls(str(reason.code), as_sentence(why), step, lasts, policies)

    @property
    def text(self) -> str:
        """The reason and its step, in one paragraph."""
        scope = f"For {_name_policies(self.policies)}: " if self.policies else ""
        return f"{scope}{self.why} Next step: {self.step} [{self.code}]"


class NextTest(Struct, frozen=True, rename="camel"):
    """Whether a policy for pods will test a workload. A node's drain may hit it in any case."""

    answer: Literal["yes", "likely", "notNow", "no", "unknown"] = "unknown"
    """``yes``: when its turn comes. ``likely``: the same, but its pods or its witness weren't
    read. ``notNow``: something that may pass is in the way. ``no``: not until somebody acts.
    ``unknown``: chaosd hasn't checked, or couldn't."""
    policies: tuple[str, ...] = ()
    """The first few policies that will test it, or that would without ``dryRun``."""
    obstacles: tuple[Obstacle, ...] = ()
    """What is in the way. Even with ``yes``, another policy may have some."""
    dry_run: bool = False
    """Whether all policies for pods are dry runs, so that none really tests it."""

    @property
    def is_refused(self) -> bool:
        """Whether an obstacle keeps some policy from testing it until somebody acts."""
        return any(obstacle.lasts for obstacle in self.obstacles)

    @property
    def in_short(self) -> str:
        """The answer in one sentence. The ``obstacles`` follow it."""
        who = _name_policies(self.policies)
        if self.dry_run and self.policies:
            return f"Next test: none. In a dry run, {who} only pretends to test it."
        return {
            "yes": f"Next test: by {who}, when its turn comes.",
            "likely": f"Next test: probably by {who}. Not all checks were run for this answer.",
            "notNow": "Next test: not right now.",
            "no": "Next test: none. No policy kills its pods until somebody acts.",
            "unknown": "Next test: unknown. chaosd couldn't check whether a policy would take it.",
        }[self.answer]

    @property
    def sentences(self) -> list[str]:
        """The answer, and then each obstacle with its step."""
        return [self.in_short, *(obstacle.text for obstacle in self.obstacles)]


def _name_policies(names: tuple[str, ...]) -> str:
    return f"{'policy' if len(names) == 1 else 'policies'} {listed(names)}"
