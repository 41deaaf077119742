"""Decides whether real callers let go of a frozen pod in time.

In a *freeze*, chaosd pauses a pod's container to imitate a hang. Meanwhile it reads the pod's
sockets, and stores a summary (``RealCallers``) of which workloads kept sending to it beyond the
freeze's *limit*. This *additional* check judges that summary, and returns an ``Effect`` on the
result of the ``main`` check, which judges test requests to the Service. A *witness*, the owner's
own client of the workload, can overrule it.

For example, a frozen pod leaves its Service after 20 s, and all test requests succeed again. But
the gRPC channel of the workload ``checkout`` keeps sending to it until the freeze ends. That fails
the freeze, and the fix belongs in ``checkout``.

A caller that hasn't let go when a shorter freeze ends prevents a pass, and so does an HTTP/1.1 pool
that still sends at the limit. A new connection that waits for the frozen pod does too: that is
harmless with ``round_robin``, and an outage without.

At a gRPC or h2c port, seeing no harm isn't enough, because no channel may have used that pod. A
pass needs a witness, or a complete summary with a caller that has opted in, sent, and let go
without restarting. That includes an ambient mesh, but not a sidecar, which balances each call.
Behind the pod's own proxy, only a witness counts: the proxy goes on reading, so nothing piles up.
"""

import math
from functools import cached_property
from typing import override

from msgspec.structs import replace

from chaosd.actions import CheckName, facts_of
from chaosd.evidence.caller_figures import describe_stay, name_caller
from chaosd.evidence.checks.additional import AdditionalCheck, AdditionalResult, Effect
from chaosd.evidence.checks.base import Check
from chaosd.evidence.coverage import Basis, BlindSpot, BlindSpotKind, Coverage
from chaosd.evidence.next_steps import Step
from chaosd.evidence.weakness_table import CALLER_STAYS
from chaosd.ledger.callers import Caller, RealCallers
from chaosd.ledger.proxied import Proxied
from chaosd.ledger.shown import Served, Weakness
from chaosd.ledger.witnessed import Witnessed

_GRPC_REMEDY = (
    "First let the server permit keepalive pings, or it will drop the connections that send them."
    " Then turn on keepalive for the caller's gRPC channels, and give each call a deadline. grpc-js"
    " also needs round_robin and a headless Service."
)
_HTTP_REMEDY = (
    "The connection may be HTTP/2 or a WebSocket. Make the caller send pings on it, and close it"
    " when one gets no answer. Give each request, and each attempt to connect, a deadline."
)
_DOUBT = (
    "chaosd saw the caller send, but can't see whether its calls failed. A caller that only polls"
    " this pod's health, or that also sends each call to another pod, may need no fix."
)
_NOT_RECORDED = "the pod's connections were not recorded"


def suggest_caller_fix(caller: Caller) -> str:
    """Say how to make a stuck caller let go, and when that may be needless."""
    remedy = _GRPC_REMEDY if caller.is_grpc else _HTTP_REMEDY
    return f"{remedy} See docs/fixes.md#fix-the-caller for the settings. {_DOUBT}"


class CallersCheck(AdditionalCheck):
    """Judges what the sockets of a frozen pod showed of its real callers.

    The Service check makes new connections, but gRPC, HTTP/2 and WebSockets stay on the pod that
    they have. A caller that has opted in, and keeps sending to an HTTP or gRPC port, fails the
    freeze. Any other harm beyond the limit prevents a pass, until a witness overrules it.
    """

    @classmethod
    @override
    def applies_to(cls, main: Check) -> bool:
        if facts_of(main.kind.action).check is not CheckName.FREEZE:
            return False
        # Even without any caller, it applies if it must withhold a pass for the lack of one.
        check = cls(main)
        return bool(check.record.seen) or check._needs_real_caller

    @cached_property
    def record(self) -> RealCallers:
        """What the frozen pod's sockets showed of its callers."""
        if stored := self.main.shown.callers:
            return stored
        # Nothing was recorded. But a container that restarted in time has freed all its callers.
        pod = self.main.shown.freeze
        were_freed = pod is not None and pod.restarted and pod.held <= pod.tolerance
        return RealCallers(were_freed=were_freed, why=_NOT_RECORDED)

    @property
    def _needs_real_caller(self) -> bool:
        """Whether a pass needs a real caller that let go, or a witness.

        That is so at a port whose callers keep one *channel*, an HTTP/2 connection for all calls.
        """
        result, record = self.main.result, self.record
        # A proxy that chooses a pod for each call leaves no channel on the frozen one. If the
        # record doesn't say whether there is such a proxy, go by what the main check saw.
        is_unbalanced = record.is_judged
        if is_unbalanced is None:
            proxied = result.proxied or Proxied()
            has_balancing_proxy = result.in_mesh or proxied.balances_calls
            is_unbalanced = proxied.only_relays_tcp or not has_balancing_proxy
        has_channels = record.has_channels or (result.grpc and is_unbalanced)
        return has_channels and not self.main.kind.costs_an_outage

    @cached_property
    def harmed(self) -> list[Caller]:
        """The callers that may have been hurt beyond the limit, worst first."""
        record = self.record
        # The container ended by the limit, and that closed all connections.
        if record.were_freed:
            return []
        return [caller for caller in record.seen if caller.shows_harm(record.limit)]

    @cached_property
    def tested(self) -> Caller | None:
        """The worst caller that could have stayed on the frozen pod, and so was really tested."""
        for caller in self.record.seen:
            # A WebSocket, for example, could stay too, but it can't stand in for a channel.
            is_other_multiplexed = caller.is_multiplexed and not self._needs_real_caller
            could_stay = caller.has_channel or is_other_multiplexed
            # A caller without a known workload may have been a probe.
            if caller.is_judged and caller.workload and could_stay:
                return caller
        return None

    @property
    @override
    def over_limit_at(self) -> float | None:
        if any(caller.is_stuck for caller in self.harmed):
            return -math.inf  # no change to other pods makes a caller stay on this one
        frozen_at = self.main.moments.hit
        return None if frozen_at is None else frozen_at + self.record.limit

    @cached_property
    @override
    def result(self) -> AdditionalResult:
        if self.harmed:
            worst = self.harmed[0]
            # If new connections fail too, the workload's own fix comes first.
            if worst.is_at_fault and self.main.result.served is not Served.NO:
                evidence = describe_stay(worst, self.main.workload, self.main.shown.freeze)
                fix = suggest_caller_fix(worst)
                weakness = Weakness(CALLER_STAYS, evidence, fix, caller=worst.workload)
                return AdditionalResult(Effect.FAILS, worst.last, fix=weakness)
            return AdditionalResult(Effect.SUSPECTS, worst.last)
        # Behind the pod's own proxy, the sockets show nothing of a freeze.
        if self._have_callers_left and not self.record.is_behind_proxy:
            return AdditionalResult(Effect.PASSES)
        # No harm was seen, but no caller was seen to let go either.
        has_witness = self.main.workload in self.main.shown.witnesses
        lacks_proof = (self._needs_real_caller or self._may_have_stayed) and not has_witness
        return AdditionalResult(Effect.WITHHOLDS_PASS if lacks_proof else Effect.UNCHECKED)

    @property
    def _may_have_stayed(self) -> bool:
        """Whether calls piled up on a connection that wasn't seen to close by the limit."""
        record = self.record
        closed = (caller.closed for caller in record.seen if caller.is_multiplexed)
        return any(at is None or at > record.limit for at in closed)

    @property
    def _have_callers_left(self) -> bool:
        """Whether the sockets prove that no caller stayed on the frozen pod."""
        if self.record.were_freed:
            return True
        # With a reason, the summary is incomplete, and may lack a stuck caller.
        if self.tested is None or self.record.why:
            return False
        # The caller must have opted in: any pod can connect, send and close, and a scraper does.
        return self.tested.has_let_go and self.tested.has_opted_in

    @override
    def is_excused_by(self, witnessed: Witnessed | None) -> bool:
        # A stuck caller that has opted in is only excused by the witness of a workload with data.
        if any(caller.is_stuck and caller.has_opted_in for caller in self.harmed):
            return super().is_excused_by(witnessed)
        # Whatever else the sockets suggest, any witness overrules them.
        return witnessed is not None

    @property
    def is_overruled(self) -> bool:
        """Whether this check suspects harm, and a witness decides instead."""
        witnessed = self.main.shown.witnesses.get(self.main.workload)
        return self.result.effect is Effect.SUSPECTS and self.is_excused_by(witnessed)

    @override
    def add_blind_spots(self, coverage: Coverage) -> Coverage:
        """Replace the main check's *blind spot* "open channels" by what the sockets left open."""
        effect = self.result.effect
        if effect is Effect.UNCHECKED or self.is_overruled:
            return coverage
        spots = [
            spot for spot in coverage.blind_spots if spot.code is not BlindSpotKind.OPEN_CHANNELS
        ]
        # A real caller failed the freeze, so the result rests on the sockets.
        if effect is Effect.FAILS:
            seen = (BlindSpotKind.CALLERS, BlindSpotKind.REQUESTS)
            left = tuple(spot for spot in spots if spot.code not in seen)
            return Coverage(Basis.SOCKETS, blind_spots=left)
        if effect is not Effect.PASSES and (spot := self._find_blind_spot()):
            spots.insert(0, spot)
        return replace(coverage, blind_spots=tuple(spots))

    def _find_blind_spot(self) -> BlindSpot | None:
        """Say what keeps this check from a pass, with the step that would settle it."""
        workload = self.main.workload
        if self.harmed:
            worst = self.harmed[0]
            if worst.is_stuck:
                remedy = Step.FIX_CALLER
            elif worst.has_let_go:  # and then waited for the frozen pod on a new connection
                remedy = Step.FIX_REDIAL
            else:
                remedy = Step.ADD_WITNESS
            step = remedy.text(caller=worst.workload or "all its callers")
            what = f"errors in {name_caller(worst, workload)}"
            return BlindSpot(workload, BlindSpotKind.OPEN_CHANNELS, what, step)
        if not self.main.is_measured:
            return None
        record, pod = self.record, self.main.shown.freeze
        step = Step.REPEAT_WITH_CALLERS.text()
        if record.is_behind_proxy:
            step = Step.ADD_WITNESS.text()
        elif record.why and pod and pod.held < record.limit:  # the freeze ended before the limit
            step = Step.HOLD_LONGER.text(limit=record.limit)
        elif record.why and record.limit:  # the next summary may be no better
            step = (Step.ADD_GRPC_WITNESS if self._needs_real_caller else Step.ADD_WITNESS).text()
        what = "open gRPC channels" if self._needs_real_caller else "open connections"
        return BlindSpot(workload, BlindSpotKind.OPEN_CHANNELS, what, step)
