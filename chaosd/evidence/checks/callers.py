"""Decides whether real callers let go of a frozen pod in time.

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
from chaosd.evidence.codes import CALLER_STAYS
from chaosd.evidence.coverage import Basis, Blind, BlindSpot, Coverage
from chaosd.evidence.steps import Step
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
        check = cls(main)
        return bool(check.record.seen) or check._is_needed

    @cached_property
    def record(self) -> RealCallers:
        """What the sockets showed."""
        if stored := self.main.shown.callers:
            return stored
        pod = self.main.shown.freeze
        were_freed = pod is not None and pod.restarted and pod.held <= pod.tolerance
        return RealCallers(were_freed=were_freed, why=_NOT_RECORDED)

    @property
    def _is_needed(self) -> bool:
        """Whether the Service check called a port at which its own pass is not enough."""
        result, record = self.main.result, self.record
        is_unbalanced = record.is_judged
        if is_unbalanced is None:
            proxied = result.proxied or Proxied()
            is_unbalanced = proxied.only_relays_tcp or not (
                result.in_mesh or proxied.balances_calls
            )
        has_channels = record.has_channels or (result.grpc and is_unbalanced)
        return has_channels and not self.main.kind.costs_an_outage

    @cached_property
    def harmed(self) -> list[Caller]:
        """The callers that may have been hurt beyond the limit, worst first."""
        record = self.record
        seen = () if record.were_freed else record.seen
        return [caller for caller in seen if caller.shows_harm(record.limit)]

    @cached_property
    def tested(self) -> Caller | None:
        """The worst caller that could have stayed. An unknown one may have been a probe."""
        for caller in self.record.seen:
            could_stay = caller.has_channel or (caller.is_multiplexed and not self._is_needed)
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
                return AdditionalResult(Effect.FAILS, worst.last, fix=self._weakness(worst))
            return AdditionalResult(Effect.SUSPECTS, worst.last)
        if self._have_callers_left and not self.record.is_behind_proxy:
            return AdditionalResult(Effect.PASSES)
        is_missed = (self._is_needed or self._may_have_stayed) and not self._has_witness
        return AdditionalResult(Effect.WITHHOLDS_PASS if is_missed else Effect.UNCHECKED)

    @property
    def _may_have_stayed(self) -> bool:
        """Whether calls piled up on a connection that wasn't seen to close by the limit."""
        record = self.record
        closed = (caller.closed for caller in record.seen if caller.is_multiplexed)
        return any(at is None or at > record.limit for at in closed)

    @property
    def _have_callers_left(self) -> bool:
        record, tested = self.record, self.tested
        # Any pod can connect, send and close, and a scraper does.
        has_let_go = tested is not None and tested.has_let_go and tested.has_opted_in
        return record.were_freed or (has_let_go and not record.why)

    @override
    def is_excused_by(self, witnessed: Witnessed | None) -> bool:
        """A witness overrules the sockets. Only a store's overrules a stuck, opted-in caller."""
        if any(caller.is_stuck and caller.has_opted_in for caller in self.harmed):
            return super().is_excused_by(witnessed)
        return witnessed is not None

    @property
    def is_overruled(self) -> bool:
        """Whether it suspects harm, and a witness decides instead."""
        witnessed = self.main.shown.witnesses.get(self.main.workload)
        return self.result.effect is Effect.SUSPECTS and self.is_excused_by(witnessed)

    def _weakness(self, caller: Caller) -> Weakness:
        seen = describe_stay(caller, self.main.workload, self.main.shown.freeze)
        return Weakness(CALLER_STAYS, seen, suggest_caller_fix(caller), caller=caller.workload)

    @override
    def add_blind_spots(self, coverage: Coverage) -> Coverage:
        effect = self.result.effect
        if effect is Effect.UNCHECKED or self.is_overruled:
            return coverage
        spots = [spot for spot in coverage.blind_spots if spot.code is not Blind.OPEN_CHANNELS]
        if effect is Effect.FAILS:
            left = tuple(spot for spot in spots if spot.code is not Blind.CALLERS)
            return Coverage(Basis.SOCKETS, blind_spots=left)
        if effect is not Effect.PASSES and (spot := self._blind_spot()):
            spots.insert(0, spot)
        return replace(coverage, blind_spots=tuple(spots))

    @property
    def _has_witness(self) -> bool:
        return self.main.workload in self.main.shown.witnesses

    def _blind_spot(self) -> BlindSpot | None:
        workload = self.main.workload
        if self.harmed:
            worst = self.harmed[0]
            step = _choose_step(worst).text(caller=worst.workload or "all its callers")
            what = f"errors in {name_caller(worst, workload)}"
            return BlindSpot(workload, Blind.OPEN_CHANNELS, what, step)
        if not self.main.is_measured:
            return None
        record, pod = self.record, self.main.shown.freeze
        step = Step.REPEAT_WITH_CALLERS.text()
        if record.is_behind_proxy:
            step = Step.ADD_WITNESS.text()
        elif record.why and pod and pod.held < record.limit:
            step = Step.HOLD_LONGER.text(limit=record.limit)
        elif record.why and record.limit:  # the next summary may be no better
            step = (Step.ADD_GRPC_WITNESS if self._is_needed else Step.ADD_WITNESS).text()
        what = "open gRPC channels" if self._is_needed else "open connections"
        return BlindSpot(workload, Blind.OPEN_CHANNELS, what, step)


def _choose_step(harmed: Caller) -> Step:
    """Choose what would settle whether a caller was hurt."""
    if harmed.is_stuck:
        return Step.FIX_CALLER
    return Step.FIX_REDIAL if harmed.has_let_go else Step.ADD_WITNESS
