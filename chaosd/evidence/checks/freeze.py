"""Judge whether callers stopped reaching a frozen pod in time."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from datetime import datetime

from msgspec.structs import replace

from chaosd.evidence.checks.service import ServingCheck
from chaosd.evidence.coverage import Basis, Blind, BlindSpot
from chaosd.evidence.figures import (
    NOT_TESTED,
    describe_failed,
    describe_tries,
    figures,
    freeze_figures,
)
from chaosd.evidence.steps import Step
from chaosd.evidence.timeline.context import TimelineContext
from chaosd.evidence.timeline.freeze import FreezeRows
from chaosd.evidence.timeline.rows import Entry
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import Served
from chaosd.ledger.witnessed import Witnessed


class FreezeCheck(ServingCheck):
    """The Service check with the policy's tolerance, and what became of the frozen pod."""

    histogram = "chaosd_freeze_impact_seconds"
    tells_recovery = False  # it includes the hold

    @property
    def seconds(self) -> float | None:
        return self.shown.freeze.callers_failed if self.shown.freeze else None

    @classmethod
    def stored_by(cls, intent: Intent, judged_at: datetime, *, is_sampled: bool) -> datetime | None:
        # The Service of a container that restarted while frozen is tried until the hold is over.
        held_until = intent.freeze.until if intent.freeze else judged_at
        return super().stored_by(intent, max(judged_at, held_until), is_sampled=is_sampled)

    @property
    def has_figures(self) -> bool:
        return self.shown.freeze is not None or super().has_figures

    def describe(self, *, is_proof: bool) -> str:
        parts = [super().describe(is_proof=is_proof)]
        if pod := self.shown.freeze:
            parts.append(freeze_figures(pod))
            if self.result.grpc and pod.left_service is not None and not self.shown.callers:
                parts.append("open gRPC channels stay on a frozen pod unless callers use keepalive")
        return "; ".join(parts)

    def _beyond_tries(self) -> Iterator[BlindSpot]:
        # Each try is a new connection, but a channel stays on the pod that it has.
        if self.result.grpc:
            step = Step.ADD_GRPC_WITNESS.text()
            yield BlindSpot(self.workload, Blind.OPEN_CHANNELS, "open gRPC channels", step)
        yield from super()._beyond_tries()

    def blind_spots_beside(self, witnessed: Witnessed) -> Iterable[BlindSpot]:
        """Yield the blind spots that remain beside a witness, including open gRPC channels.

        A witness without a failure may have had its channel to another pod.
        """
        for spot in super().blind_spots_beside(witnessed):
            if spot.code is not Blind.OPEN_CHANNELS:
                yield spot
            elif not witnessed.outage:
                yield replace(spot, step=Step.REPEAT_FOR_WITNESS.text())

    def cost_after_others(self, *, is_covered: bool) -> str | None:
        """Always give the tries' figures: what real callers did doesn't say whether any failed."""
        return super().cost_after_others(is_covered=is_covered and not self.result.tries)

    def _cost_of_tries(self) -> str:
        pod = self.shown.freeze
        result = self.result
        if pod is None or self.kind.costs_an_outage:
            return super()._cost_of_tries()
        if self._basis is Basis.ENDPOINTS:
            return f"{NOT_TESTED}; {freeze_figures(pod)}"
        if not pod.callers_failed:
            return super()._cost_of_tries()
        cost = describe_failed(result.failed, describe_tries(result), pod.callers_failed)
        limit = f"{pod.tolerance:g} s"
        if pod.callers_failed <= pod.tolerance:
            is_tolerated = result.served is Served.YES
            return f"{cost}, which is within the limit of {limit}" if is_tolerated else cost
        if result.served is Served.YES:  # the check allows a few seconds, and a few requests, more
            return f"{cost}, which is close enough to the limit of {limit} to pass"
        return f"{cost}. The limit is {limit}"

    def _figures(self) -> str:
        if self.seconds:  # the figures of the frozen pod have the time
            return figures(replace(self.result, seconds=0.0))
        return super()._figures()

    def remarks(self) -> Iterator[str]:
        pod = self.shown.freeze
        if pod is None or not self.kind.costs_an_outage:
            yield from super().remarks()
        if pod:
            yield freeze_figures(pod)

    def timeline(self, context: TimelineContext) -> Iterator[Entry]:
        return FreezeRows(context, self.workload, self.result).entries()
