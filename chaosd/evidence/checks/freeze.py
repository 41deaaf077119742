"""The main check of a *freeze*, in which chaosd pauses a container: the pod hangs, but stays up.

It extends the Service check, whose stored result says whether chaosd's test requests stopped going
to the frozen pod within the policy's *tolerance*. This module decides how much a pass proves, and
names its *blind spots*, which are what went untested:

- Each test request makes a new connection, so it soon avoids the frozen pod. A real gRPC channel
  may stay on it for good.
- A *witness*, the owner's own client, may have used another pod, or have stayed within its limit
  only because the freeze ended. It is then no proof that the workload survives a hang.
"""

from collections.abc import Iterator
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
from chaosd.evidence.coverage import BlindSpot, BlindSpotKind
from chaosd.evidence.next_steps import Step
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import Method, Routing
from chaosd.ledger.witnessed import Witnessed


class FreezeCheck(ServingCheck):
    """Judges whether a workload's callers got away from its frozen pod in time."""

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
        """Whether the witness decides alone, because chaosd could send no request.

        That happens with a DNS server, for example. The freeze must have been long enough.
        """
        was_nothing_sent = not self.is_measured and self.result.method is Method.ENDPOINTS
        return was_nothing_sent and self.shown.freeze is not None and self.unreached_limit is None

    @property
    def unreached_limit(self) -> float | None:
        """The seconds that a longer freeze must outlast for the witness; None if this one did."""
        return find_unreached_limit(self.shown, self.workload)

    @property
    @override
    def could_have_failed(self) -> bool:
        return super().could_have_failed and not was_saved_by_thaw(self.shown, self.workload)

    @override
    def beside(self, witnessed: Witnessed) -> BesideWitness:
        usual = super().beside(witnessed)
        blind_spots = list(self._list_doubts_about_witness())
        is_proof = not blind_spots
        for spot in usual.blind_spots:
            if spot.code is not BlindSpotKind.OPEN_CHANNELS:
                blind_spots.append(spot)
            # A witness with an outage has tested open channels. One without may have had its
            # channel to another pod.
            elif not witnessed.outage:
                blind_spots.append(replace(spot, step=Step.REPEAT_FOR_WITNESS.text()))
        defers = self._defers_to_witness
        return replace(
            usual, blind_spots=tuple(blind_spots), defers_to_witness=defers, is_proof=is_proof
        )

    def _list_doubts_about_witness(self) -> Iterator[BlindSpot]:
        """Yield a blind spot for each reason why the witness can't prove that it survived."""
        if self._may_witness_hide_failures:
            step = Step.NOTICE_HANG.text()
            yield BlindSpot(self.workload, BlindSpotKind.CALLERS, "all its callers", step)
        elif self._may_witness_be_elsewhere:
            why = "its Service is node-local, and its witness may run on another node"
            yield BlindSpot(
                self.workload, BlindSpotKind.CALLERS, "the callers on its node", why=why
            )
        if limit := self.unreached_limit:
            yield untested_hang(self.workload, step_to_outlast(limit))

    @property
    def _may_witness_be_elsewhere(self) -> bool:
        """Whether a witness decides, and may have used the pod of another node all the time."""
        witnessed = self.shown.witnesses.get(self.workload)
        is_local = self._defers_to_witness and Routing.NODE_LOCAL in self.result.routing
        return is_local and witnessed is not None and not witnessed.outage

    @property
    def _may_witness_hide_failures(self) -> bool:
        """Whether a witness decides, and callers could reach the frozen pod beyond the limit.

        The witness may have used another pod. And it times only full outages, so a third of its
        operations can fail throughout the freeze without one.
        """
        pod = self.shown.freeze
        if pod is None or self.keeps_data or not self._defers_to_witness:
            return False
        unreachable_at = pod.left_service
        # A restart ends the hang too, even if the pod wasn't seen to leave its Service.
        if unreachable_at is None and pod.restarted:
            unreachable_at = pod.held
        return unreachable_at is None or unreachable_at > pod.tolerance

    @override
    def _list_spots_of_tries(self) -> Iterator[BlindSpot]:
        # Each test request is a new connection, but a channel stays on the pod that it has.
        if self.result.grpc:
            step = Step.ADD_GRPC_WITNESS.text()
            yield BlindSpot(self.workload, BlindSpotKind.OPEN_CHANNELS, "open gRPC channels", step)
        yield from super()._list_spots_of_tries()
