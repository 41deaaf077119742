"""Tells an owner for how long requests went to a frozen pod, and what Kubernetes did about it.

For example: "73 of 224 test requests failed, over 24 s, which is within the limit of 30 s".
"""

from collections.abc import Iterator
from typing import override

from chaosd.evidence.checks.freeze import FreezeCheck
from chaosd.evidence.checks.thaw import step_to_outlast
from chaosd.evidence.figures import (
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

    tells_recovery = False  # it includes the hold

    @override
    def _describe_endpoints(self, *, in_full: bool) -> str:
        pod = self.check.shown.freeze
        if pod is None or in_full or self.check.kind.costs_an_outage:
            return super()._describe_endpoints(in_full=in_full)
        return f"{NOT_TESTED}; {describe_frozen_pod(pod)}"

    @override
    def _describe_failed(self, *, in_full: bool) -> str:
        pod, result = self.check.shown.freeze, self.check.result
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
        check, pod = self.check, self.check.shown.freeze
        if pod is None:
            return
        if pod.callers_failed and not check.is_measured:
            limit = f"the limit is {pod.tolerance:g} s"
            yield f"test requests failed for {in_seconds(pod.callers_failed)} ({limit})"
        yield describe_frozen_pod(pod)
        if check.result.grpc and pod.left_service is not None and not check.shown.callers:
            yield "open gRPC channels stay on a frozen pod unless callers use keepalive"

    @override
    def timeline(self, context: TimelineContext) -> Iterator[Entry]:
        return self._rows(context, FreezeRows)

    @property
    @override
    def has_figures(self) -> bool:
        return self.check.shown.freeze is not None or super().has_figures

    @property
    @override
    def step_to_measure(self) -> str | None:
        if isinstance(self.check, FreezeCheck) and (limit := self.check.unreached_limit):
            return step_to_outlast(limit)
        return super().step_to_measure

    @override
    def cost_after_others(self, *, is_covered: bool) -> str | None:
        """Always give the tries' figures: what real callers did doesn't say whether any failed."""
        return super().cost_after_others(is_covered=is_covered and not self.check.result.tries)
