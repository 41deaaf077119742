"""The sentences on what a client with a connection pool would have met at a stopping pod.

Test requests to a Service open new connections, and soon avoid a pod that is evicted. A client with
a pool stays on it. So chaosd also sends requests on one *kept connection* to that pod.
``KeptConnectionCheck`` decides their ``Effect`` on the result, and this class words it for results,
the report and the timeline on a kill's page.

For example: "on a connection that chaosd kept open, 12 test requests failed (502), over 5.0 s".
"""

from collections.abc import Iterator
from typing import override

from chaosd.evidence.checks.additional import Effect
from chaosd.evidence.checks.kept_connection import KeptConnectionCheck
from chaosd.evidence.service_figures import describe_excused, in_seconds
from chaosd.evidence.timeline.context import TimelineContext
from chaosd.evidence.timeline.rows import Entry, Mark, Row, Shape, Tone, time_span
from chaosd.evidence.wording.checks.base import AdditionalWording
from chaosd.text import as_sentence, several


class KeptConnectionWording(AdditionalWording[KeptConnectionCheck]):
    """The words for requests on one open connection."""

    covers_main = False  # one connection to one pod says nothing about the Service

    @override
    def cost(self, *, in_full: bool = False) -> str | None:
        """Count the failed requests, and say why they may not count; None if all went well."""
        check, effect = self.check, self.check.result.effect
        errors = self.describe_errors()
        if not errors:
            if effect is Effect.WITHHOLDS_PASS and not check.has_excused_owners_path:
                return "requests on open connections can fail while the pod stops"
            # A 503 from a stopping pod's readiness path is excused. The Service check may already
            # have said so.
            return None if check.main.result.excused else describe_excused(check.kept.excused)
        if effect is Effect.SUSPECTS and check.kept.may_be_unready:
            return f"{errors}. The pod may only have been reporting that it isn't Ready"
        if effect is not Effect.PASSES:
            return errors
        # The check has passed despite the errors, which needs a reason.
        if check.is_beyond_limit:
            return (
                f"{errors}, which doesn't count, because the mesh moves real callers to other pods"
            )
        of_what = "" if check.result.seconds else " of failures"
        return f"{errors}, which is within the limit of {check.limit:g} s{of_what}"

    @override
    def describe_errors(self) -> str | None:
        """Count the failed requests, with their error and duration; None if none failed."""
        kept, seconds = self.check.kept, self.check.result.seconds
        if not kept.failed:
            return None
        error = f" ({kept.error})" if kept.error else ""
        lasting = f", over {in_seconds(seconds)}" if seconds else ""
        requests = several(kept.failed, "test request")
        return f"on a connection that chaosd kept open, {requests} failed{error}{lasting}"

    @override
    def timeline(self, context: TimelineContext) -> Iterator[Entry]:
        """Yield a row for the longest run of failed requests, if there was one."""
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
