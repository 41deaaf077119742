"""Tells an owner what a client with a connection pool would have met at the stopping pod.

For example: "on a connection that chaosd kept open, 12 test requests failed (502), over 5.0 s".
"""

from collections.abc import Iterator
from typing import override

from chaosd.evidence.checks.additional import Effect
from chaosd.evidence.checks.kept import KeptConnectionCheck
from chaosd.evidence.figures import describe_excused, in_seconds
from chaosd.evidence.timeline.context import TimelineContext
from chaosd.evidence.timeline.rows import Entry, Mark, Row, Shape, Tone, time_span
from chaosd.evidence.wording.checks.base import AdditionalWording
from chaosd.text import as_sentence, several

_KEPT = "a connection that chaosd kept open"


class KeptConnectionWording(AdditionalWording[KeptConnectionCheck]):
    """The words for requests on one open connection."""

    covers_main = False

    @override
    def cost(self, *, in_full: bool = False) -> str | None:
        if errors := self.describe_errors():
            return errors + self._explain()
        is_withheld = self.check.result.effect is Effect.WITHHOLDS_PASS
        if is_withheld and not self.check.has_excused_owners_path:
            return "requests on open connections can fail while the pod stops"
        return None if self.check.main.result.excused else describe_excused(self.check.kept.excused)

    @override
    def describe_errors(self) -> str | None:
        kept, seconds = self.check.kept, self.check.result.seconds
        if not kept.failed:
            return None
        error = f" ({kept.error})" if kept.error else ""
        lasting = f", over {in_seconds(seconds)}" if seconds else ""
        return f"on {_KEPT}, {several(kept.failed, 'test request')} failed{error}{lasting}"

    def _explain(self) -> str:
        effect = self.check.result.effect
        if effect is Effect.SUSPECTS and self.check.kept.may_be_unready:
            return ". The pod may only have been reporting that it isn't Ready"
        if effect is not Effect.PASSES:
            return ""
        if self.check.is_beyond_limit:
            return ", which doesn't count, because the mesh moves real callers to other pods"
        of_what = "" if self.check.result.seconds else " of failures"
        return f", which is within the limit of {self.check.limit:g} s{of_what}"

    @override
    def timeline(self, context: TimelineContext) -> Iterator[Entry]:
        if (failures := self.check.kept.failures) is None:
            return
        is_of_proxy = self.check.kept.proxy_errors is not None
        yield Row(
            "stranded",
            "Errors from its proxy" if is_of_proxy else "Errors on an open connection",
            time_span(max(0.0, failures.first), max(0.0, failures.last)),
            (Mark(Shape.FAILING, failures.first, failures.last),),
            Tone.NEUTRAL if self.check.result.effect is Effect.PASSES else Tone.BAD,
            as_sentence(self.cost() or ""),
        )

    @property
    @override
    def has_figures(self) -> bool:
        return self.check.result.effect is not Effect.PASSES
