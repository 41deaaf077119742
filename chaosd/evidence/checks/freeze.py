"""Adds to the Service check what is special about a freeze, in which a pod hangs but stays up.

Each test request makes a new connection, so it soon avoids the frozen pod. A real gRPC channel may
stay on it for good. So a pass at a gRPC port, for example, names open channels as not tested.
"""

from collections.abc import Iterable, Iterator
from datetime import datetime
from typing import override

from msgspec.structs import replace

from chaosd.evidence.checks.base import BesideWitness
from chaosd.evidence.checks.service import ServingCheck
from chaosd.evidence.checks.thaw import (
    find_unreached_limit,
    step_to_outlast,
    untested_hang,
    was_saved_by_thaw,
)
from chaosd.evidence.coverage import Blind, BlindSpot
from chaosd.evidence.steps import Step
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import Method, Routing
from chaosd.ledger.witnessed import Witnessed


class FreezeCheck(ServingCheck):
    """The Service check with the policy's tolerance, and what became of the frozen pod."""

    histogram = "chaosd_freeze_impact_seconds"

    @property
    @override
    def seconds(self) -> float | None:
        return self.shown.freeze.callers_failed if self.shown.freeze else None

    @classmethod
    @override
    def stored_by(cls, intent: Intent, judged_at: datetime, *, is_sampled: bool) -> datetime | None:
        # The Service of a container that restarted while frozen is tried until the hold is over.
        held_until = intent.freeze.until if intent.freeze else judged_at
        return super().stored_by(intent, max(judged_at, held_until), is_sampled=is_sampled)

    @property
    def _defers_to_witness(self) -> bool:
        """Whether chaosd could send no request, as to a DNS server, in a freeze that was valid."""
        was_nothing_sent = not self.is_measured and self.result.method is Method.ENDPOINTS
        return was_nothing_sent and self.shown.freeze is not None and self.unreached_limit is None

    @property
    def unreached_limit(self) -> float | None:
        """The limit that a longer freeze must outlast, before a witness can fail or pass it."""
        return find_unreached_limit(self.shown, self.workload)

    @property
    @override
    def could_have_failed(self) -> bool:
        return super().could_have_failed and not was_saved_by_thaw(self.shown, self.workload)

    @override
    def beside(self, witnessed: Witnessed) -> BesideWitness:
        usual = super().beside(witnessed)
        is_in_doubt = self._may_hide_failures or self.unreached_limit or self._may_be_elsewhere
        return replace(
            usual,
            blind_spots=tuple(self._missed_by(witnessed, usual.blind_spots)),
            defers=self._defers_to_witness,
            is_proof=not is_in_doubt,
        )

    @property
    def _may_be_elsewhere(self) -> bool:
        """Whether a witness decides, and may have used the pod of another node all the time."""
        witnessed = self.shown.witnesses.get(self.workload)
        is_local = self._defers_to_witness and Routing.NODE_LOCAL in self.result.routing
        return is_local and witnessed is not None and not witnessed.outage

    @property
    def _may_hide_failures(self) -> bool:
        """Whether a witness decides, and callers could reach the frozen pod beyond the limit.

        It may have used another pod. And it times only full outages, so a third of its operations
        can fail throughout the freeze without one.
        """
        pod = self.shown.freeze
        if pod is None or self.keeps_data or not self._defers_to_witness:
            return False
        out_at = pod.held if pod.restarted and pod.left_service is None else pod.left_service
        return out_at is None or out_at > pod.tolerance

    @override
    def _beyond_tries(self) -> Iterator[BlindSpot]:
        # Each try is a new connection, but a channel stays on the pod that it has.
        if self.result.grpc:
            step = Step.ADD_GRPC_WITNESS.text()
            yield BlindSpot(self.workload, Blind.OPEN_CHANNELS, "open gRPC channels", step)
        yield from super()._beyond_tries()

    def _missed_by(self, witnessed: Witnessed, usual: Iterable[BlindSpot]) -> Iterator[BlindSpot]:
        """Yield the blind spots that remain beside a witness, including open gRPC channels.

        A witness without a failure may have had its channel to another pod.
        """
        if self._may_hide_failures:
            yield BlindSpot(
                self.workload, Blind.CALLERS, "all its callers", Step.NOTICE_HANG.text()
            )
        elif self._may_be_elsewhere:
            why = "its Service is node-local, and its witness may run on another node"
            yield BlindSpot(self.workload, Blind.CALLERS, "the callers on its node", why=why)
        if limit := self.unreached_limit:
            yield untested_hang(self.workload, step_to_outlast(limit))
        for spot in usual:
            if spot.code is not Blind.OPEN_CHANNELS:
                yield spot
            elif not witnessed.outage:
                yield replace(spot, step=Step.REPEAT_FOR_WITNESS.text())
