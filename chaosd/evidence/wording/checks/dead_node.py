"""The sentences on what a dead node cost one workload, before and after Kubernetes noticed it.

When chaosd reboots or terminates a machine without a drain, its pods stay in their Services until
Kubernetes notices. chaosd's test requests to those pods fail whatever the owner does, so that time
is *excused*, and only the rest is judged. But a pass that hid the excused time would mislead. So
this class puts it before the usual words of the Service check (``ServingWording``), in results, the
report and the timeline on a kill's page.

For example: "157 of 480 test requests to /orders failed for 48 s, until Kubernetes noticed the dead
node. After that, none of 150 test requests to /orders failed."
"""

from collections.abc import Iterator
from typing import override

from msgspec.structs import replace

from chaosd.evidence.checks.dead_node import DeadNodeCheck
from chaosd.evidence.checks.service import STEPS_TO_SEND_REQUESTS, step_past_proxy
from chaosd.evidence.coverage import Basis
from chaosd.evidence.service_figures import describe_tries, in_seconds
from chaosd.evidence.timeline.context import TimelineContext
from chaosd.evidence.timeline.rows import Entry, Mark, Row, Shape, by_time, mark_moment, time_span
from chaosd.evidence.wording.checks.base import REPEAT
from chaosd.evidence.wording.checks.service import ServingWording
from chaosd.ledger.dead_node import DeadPods
from chaosd.ledger.shown import CheckCause, Method, Served
from chaosd.ledger.witnessed import Witnessed
from chaosd.text import as_sentence

_STEPS: dict[CheckCause | None, str] = {
    CheckCause.BEYOND_SHARE: (
        "check whether it needs another workload of this node, or its other pods were overloaded"
    ),
    CheckCause.UNNOTICED: "give the policy a longer deadline, and repeat the test",
}
"""What to do next, by the cause for which the check has no result."""


class DeadNodeWording(ServingWording):
    """The words for the excused time, before those of the Service check."""

    @property
    def _dead(self) -> DeadPods:
        """The figures of the excused time; all zero if none were stored."""
        return self.check.result.dead or DeadPods()

    @override
    def outcome(self, *, is_proof: bool) -> str:
        """Give the result in a phrase that follows the workload's name."""
        could_fail = is_proof or self.check.could_have_failed
        # Requests failed in the excused time, so "kept serving" would be false.
        if could_fail and self._dead.failed and self.check.result.served is Served.YES:
            return "served again in time"
        return super().outcome(is_proof=is_proof)

    @override
    def cost(self, *, in_full: bool = False) -> str:
        """Give the figures of the excused time, and then those that were judged."""
        judged, dead = super().cost(in_full=in_full), self._dead
        if isinstance(self.check, DeadNodeCheck) and self.check.has_failed_to_the_end:
            judged += ", and they still failed when the test ended"
        # chaosd sent nothing, and only read the EndpointSlices. Real requests still met dead pods.
        if self.check.basis is Basis.ENDPOINTS and dead.noticed and not dead.failed:
            late = f"Kubernetes took up to {in_seconds(dead.noticed)} to notice the dead node"
            return f"{judged}; {late}, and sent requests to dead pods meanwhile"
        if not dead.failed:
            return judged
        return f"{self._describe_excused()}{'; after' if in_full else '. After'} that, {judged}"

    def _describe_excused(self) -> str:
        """Count the test requests that failed until Kubernetes noticed the dead node."""
        dead = self._dead
        tries = describe_tries(replace(self.check.result, tries=dead.tries))
        lasting = f" for {in_seconds(dead.seconds)}" if dead.seconds else ""
        until = "" if dead.noticed is None else ", until Kubernetes noticed the dead node"
        return f"{dead.failed:,} of {tries} failed{lasting}{until}"

    @override
    def cost_beside_witness(self, witnessed: Witnessed) -> str | None:
        # A witness (the owner's test client) keeps its connection, and may have used no dead pod.
        return self.cost() if self._dead.failed else super().cost_beside_witness(witnessed)

    @property
    @override
    def has_figures(self) -> bool:
        return bool(self._dead.failed)

    @property
    @override
    def why_unmeasured(self) -> str:
        why = super().why_unmeasured
        # The reason for BEYOND_SHARE is about those very failures: too many for the dead pods.
        if self.check.result.cause is CheckCause.BEYOND_SHARE or not self._dead.failed:
            return why
        return f"{why} ({self._describe_excused()})"

    @property
    @override
    def step_to_measure(self) -> str | None:
        """What to do about a check that neither passed nor failed; None to repeat the test."""
        result = self.check.result
        # Nothing was sent, so the step is what would let chaosd send requests.
        if result.method is Method.ENDPOINTS:
            if result.cause in STEPS_TO_SEND_REQUESTS:
                return STEPS_TO_SEND_REQUESTS[result.cause].text()
            if result.stops_at_proxy and not (result.cause or result.was_slow):
                return f"{REPEAT}. For test requests, {step_past_proxy(result).text()}"
        return _STEPS.get(result.cause) or super().step_to_measure

    @override
    def timeline(self, context: TimelineContext) -> Iterator[Entry]:
        """Yield rows for the excused time, and then those of the Service check."""
        dead, name = self._dead, self.check.workload
        if dead.failing:
            marks = (Mark(Shape.FAILING, *dead.failing),)
            note = f"{as_sentence(self._describe_excused())} That time isn't judged."
            label = f"Requests to dead pods of {name}"
            yield Row("unnoticed", label, time_span(*dead.failing), marks, note=note)
        if dead.noticed is not None:
            label = f"Dead pods left the Service of {name}"
            yield Row("noticed", label, by_time(dead.noticed), mark_moment(dead.noticed))
        # Two rows of failed requests need labels that tell them apart.
        has_two_rows = dead.failing and self.check.basis is not Basis.ENDPOINTS
        for entry in super().timeline(context):
            if has_two_rows and isinstance(entry, Row) and entry.code == "requests":
                yield replace(entry, label=f"Other failed test requests to {name}")
            else:
                yield entry
