"""The sentences on how long requests went to a frozen pod, and what Kubernetes did about it.

In a *freeze*, a pod hangs but stays up for a set time (the *hold*). chaosd's test requests to its
Service fail until a probe takes the pod out. The policy's ``tolerance`` says for how long they may.
This class adds that limit, and what became of the pod, to the usual words of the Service check
(``ServingWording``). Results, the report and the timeline on a kill's page quote them.

For example: "73 of 224 test requests failed, over 24 s, which is within the limit of 30 s".
``in_full`` asks for the report's long form of a clause.
"""

from collections.abc import Iterator
from typing import override

from chaosd.evidence.checks.freeze import FreezeCheck
from chaosd.evidence.checks.thaw import step_to_outlast
from chaosd.evidence.service_figures import (
    NOT_TESTED,
    describe_failed,
    describe_frozen_pod,
    describe_tries,
    in_seconds,
)
from chaosd.evidence.timeline.context import TimelineContext
from chaosd.evidence.timeline.freeze import FreezeRows
from chaosd.evidence.timeline.rows import Entry
from chaosd.evidence.wording.checks.service import ServingWording
from chaosd.ledger.shown import Served


class FreezeWording(ServingWording):
    """The words of the Service check, with the policy's limit and the frozen pod."""

    tells_recovery = False  # the recovery time includes the hold

    @override
    def _describe_endpoints(self, *, in_full: bool) -> str:
        """Word a freeze in which chaosd sent nothing, and only watched the endpoints."""
        pod = self.check.shown.freeze
        if pod is None or in_full or self.check.kind.costs_an_outage:
            return super()._describe_endpoints(in_full=in_full)
        return f"{NOT_TESTED}; {describe_frozen_pod(pod)}"

    @override
    def _describe_failed(self, *, in_full: bool) -> str:
        """Count the failed test requests, and compare their duration with the tolerance."""
        pod, result = self.check.shown.freeze, self.check.result
        # The freeze of a leader must cost an outage, so the tolerance doesn't judge its requests.
        if pod is None or not pod.callers_failed or self.check.kind.costs_an_outage:
            return super()._describe_failed(in_full=in_full)
        tries = describe_tries(result, in_full=in_full)
        cost = describe_failed(result.failed, tries, pod.callers_failed)
        limit = f"{pod.tolerance:g} s"
        is_within = pod.callers_failed <= pod.tolerance
        if result.served is Served.YES and not is_within:
            # The check allows a few seconds, and a few requests, more.
            return f"{cost}, which is close enough to the limit of {limit} to pass"
        if in_full:
            return f"{cost} (the limit is {limit})"
        if result.served is Served.YES:
            return f"{cost}, which is within the limit of {limit}"
        return cost + self._name_exceeded_limit(pod.callers_failed, pod.tolerance)

    @override
    def details(self) -> Iterator[str]:
        """Yield the report's clauses on the frozen pod, which hold even without a result."""
        check, pod = self.check, self.check.shown.freeze
        if pod is None:
            return
        # Without a result the report has no cost, so the failures would go untold.
        if pod.callers_failed and not check.is_measured:
            limit = f"the limit is {pod.tolerance:g} s"
            yield f"test requests failed for {in_seconds(pod.callers_failed)} ({limit})"
        yield describe_frozen_pod(pod)
        # Leaving the Service only helps new connections, and no real caller was observed.
        if check.result.grpc and pod.left_service is not None and not check.shown.callers:
            yield "open gRPC channels stay on a frozen pod unless callers use keepalive"

    @override
    def timeline(self, context: TimelineContext) -> Iterator[Entry]:
        return FreezeRows(context, self.check.workload, self.check.result).entries()

    @property
    @override
    def has_figures(self) -> bool:
        return self.check.shown.freeze is not None or super().has_figures

    @property
    @override
    def step_to_measure(self) -> str | None:
        """What to do about a check that neither passed nor failed; None to repeat the test."""
        # The pod thawed before the limit was reached, so only a longer freeze can decide.
        if isinstance(self.check, FreezeCheck) and (limit := self.check.unreached_limit):
            return step_to_outlast(limit)
        return super().step_to_measure

    @override
    def cost_after_others(self, *, is_covered: bool) -> str | None:
        """Word the figures of the test requests to follow what real callers did."""
        # What real callers did doesn't say whether any request failed, so never omit the requests.
        return super().cost_after_others(is_covered=is_covered and not self.check.result.tries)
