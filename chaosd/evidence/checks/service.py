"""Judge whether a kill cost the callers of a workload's Service no more than it must."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from datetime import datetime

from msgspec.structs import replace

from chaosd.actions import facts_of
from chaosd.evidence.checks.base import STORE_TIME, Check
from chaosd.evidence.checks.proxied import describe_reach, step_past_proxy, with_view
from chaosd.evidence.codes import (
    CLOSES_WITHOUT_GOAWAY,
    CUTS_REQUESTS,
    NO_READY_ENDPOINT,
    facts_of_weakness,
)
from chaosd.evidence.coverage import Basis, Blind, BlindSpot, Coverage, unchecked_callers
from chaosd.evidence.figures import (
    NOT_TESTED,
    describe_excused,
    describe_failed,
    describe_tries,
    figures,
    reword_stored,
)
from chaosd.evidence.steps import Step, StepText
from chaosd.evidence.timeline.context import TimelineContext
from chaosd.evidence.timeline.rows import Entry
from chaosd.evidence.timeline.service import ServiceRows
from chaosd.evidence.workers import describe_sign
from chaosd.ledger.failure_kind import Extent, FailureKind
from chaosd.ledger.ledger import Intent
from chaosd.ledger.old_causes import with_cause
from chaosd.ledger.shown import CheckCause, Method, Served, ServiceCheck, Shown
from chaosd.ledger.witnessed import Witnessed
from chaosd.text import listed

_OUTAGE = ServiceCheck(Served.NO, method=Method.ENDPOINTS)
_ONLY_ENDPOINTS = "only its Service's endpoints were watched"
_ADD_PROBE = "add a readiness probe that sends a request"
_FIX_SELECTOR = "make the Service select only pods that answer at its port"
_BEYOND_ENDPOINTS: dict[CheckCause | None, Step] = {
    CheckCause.OWNERS_PATH: Step.FIX_PATH,
    CheckCause.NOT_OPTED_IN: Step.OPT_IN,
    CheckCause.UNSUITABLE_SERVICE: Step.NAME_SERVICE,
    CheckCause.SIBLING_REFUSES: Step.OPT_IN_SIBLINGS,
    CheckCause.NO_PORT: Step.NAME_PROTOCOL,
    CheckCause.SERVICE_FORBIDDEN: Step.ALLOW_SERVICES,
    CheckCause.SERVICE_UNREAD: Step.REPEAT,
}


class ServingCheck(Check):
    """Judges by the Service check: requests, connections, or else the endpoints."""

    def judge(self) -> ServiceCheck:
        if self.kind.costs_an_outage:
            return self.shown.outage or ServiceCheck()
        stored = self.shown.checks.get(self.workload)
        if stored is None:
            # Only for kills without a check: terminating pods can serve while none is ready.
            return _OUTAGE if self.has_weakness(NO_READY_ENDPOINT) else ServiceCheck()
        why = reword_stored(stored.why)
        return with_cause(stored if why == stored.why else replace(stored, why=why))

    @property
    def _is_graceful(self) -> bool:
        return facts_of(self.kind.action).is_graceful

    @property
    def _basis(self) -> Basis:
        if not self.is_measured:
            return Basis.NOTHING
        return Basis(self.result.method or Method.ENDPOINTS)

    @property
    def is_proof(self) -> bool:
        if self.result.stops_at_proxy or self.result.worker:
            return False
        basis = self._basis
        if basis is Basis.CONNECTIONS:  # a store accepts them even after it has lost all its data
            return not self.keeps_data
        return basis in (Basis.PROBE_PATH, Basis.PATH)

    def is_replaced_by(self, witnessed: Witnessed) -> bool:
        has_failed_tries = self.result.served is Served.NO and self._basis is not Basis.ENDPOINTS
        return not has_failed_tries or self.result.seconds <= witnessed.tolerance

    def is_proven_by(self, witnessed: Witnessed) -> bool:
        return True

    def blind_spots_beside(self, witnessed: Witnessed) -> Iterable[BlindSpot]:
        """Return the blind spots that remain beside a witness.

        The witness has been through any chance failover. For a store's other ports, a witness is
        what chaosd would advise.
        """
        seen = {Blind.FAILOVER}
        if self.keeps_data and self._basis is Basis.CONNECTIONS:
            seen.add(Blind.PORTS)
        return (spot for spot in super().blind_spots_beside(witnessed) if spot.code not in seen)

    @classmethod
    def stored_by(cls, intent: Intent, judged_at: datetime, *, is_sampled: bool) -> datetime | None:
        return judged_at + STORE_TIME if is_sampled else None

    @property
    def has_figures(self) -> bool:
        return self.shown.outage is not None

    @property
    def no_result(self) -> str:
        return "chaosd can't tell whether it kept serving"

    def describe(self, *, is_proof: bool) -> str:
        result = self.result
        if result.served is Served.NO_SERVICE:
            return "has no callers to check" if result.service else "has no Service to check"
        if result.is_failover:
            return f"failed over: {result.why}"
        if result.served is Served.NOT_MEASURED:
            return f"serving not measured: {self.why_unmeasured}"
        served = f"{self._describe_served(is_proof=is_proof)}: {self._figures()}"
        reach = describe_reach(result) if result.served is Served.YES else None
        return with_view(f"{served}; {reach}" if reach else served, result)

    def _describe_served(self, *, is_proof: bool) -> str:
        if self.result.served is Served.NO:
            return "did not keep serving"
        if self.has_weakness(CUTS_REQUESTS):
            return "cut off slow requests, but took new ones"
        if is_proof and self.result.went_wrong:
            return "stayed within the limit"
        if is_proof:
            return "kept serving"
        if self.result.worker and self._basis is Basis.PROBE_PATH:
            return "answered health checks"
        return "accepted connections" if self._basis is Basis.CONNECTIONS else "kept its endpoints"

    def _figures(self) -> str:
        return figures(self.result)

    @property
    def _hidden_costs(self) -> list[str]:
        """Clauses for the weaknesses that cost callers something, whatever this check saw."""
        rows = (facts_of_weakness(weakness.code) for weakness in self.shown.weaknesses)
        return [row.hidden_cost for row in rows if row.hidden_cost]

    def cost(self) -> str:
        result = self.result
        if (sign := describe_sign(result)) and not self._has_worker_cost:
            return f"{sign}, so chaosd treats it as a worker, whose jobs no test request can check"
        if result.served is Served.NO_SERVICE:
            return "it has no Service, so chaosd sent it no test requests"
        if result.is_failover:
            return f"it failed over: {result.why}"
        cost = self._cost_of_tries()
        if result.excused:
            cost = f"{cost}; {describe_excused(result.excused)}"
        is_hollow = result.served is Served.YES and result.stops_at_proxy
        if is_hollow and (reach := describe_reach(result)):
            cost = f"{cost}, but {reach}"
        return "; ".join((*self._hidden_costs, with_view(cost, result)))

    @property
    def _has_worker_cost(self) -> bool:
        """Whether anything went wrong at a worker's Service. Successes there say nothing."""
        result = self.result
        has_passed = result.served in (Served.YES, Served.NO_SERVICE)
        return not has_passed or bool(result.went_wrong or result.excused or self._hidden_costs)

    def cost_after_others(self, *, is_covered: bool) -> str | None:
        has_failed = self.result.went_wrong or self.result.served is Served.NO
        if self.result.worker and not self._has_worker_cost:
            return None
        has_cost = has_failed or self.result.excused or self._hidden_costs or not is_covered
        return (
            f"At the workload's Service, {self.cost()}" if self.is_measured and has_cost else None
        )

    def cost_beside_witness(self, witnessed: Witnessed) -> str | None:
        # The witness of a workload without data may have called other pods.
        saw_more = not self.keeps_data or self.result.seconds >= witnessed.outage
        has_cost = bool(self._hidden_costs)
        return self.cost() if has_cost or (self.result.failed and saw_more) else None

    def _cost_of_tries(self) -> str:
        result = self.result
        if self._basis is Basis.ENDPOINTS:
            if result.served is Served.NO:
                return figures(result)
            return f"{NOT_TESTED}: {result.why or _ONLY_ENDPOINTS}"
        cost = describe_failed(result.went_wrong, describe_tries(result), result.seconds)
        is_tolerated = result.served is Served.YES and not self.kind.costs_an_outage
        return f"{cost}, which is within the limit" if result.went_wrong and is_tolerated else cost

    def describe_failure(self, kill: str) -> str:
        return f"did not keep serving during {kill}: {figures(self.result)}"

    def remarks(self) -> Iterator[str]:
        if self.is_measured:
            yield figures(self.result)

    def timeline(self, context: TimelineContext) -> Iterator[Entry]:
        return ServiceRows(context, self.workload, self.result).entries()

    @property
    def step_to_measure(self) -> str:
        if self.result.cause in (CheckCause.NETWORK_POLICY, CheckCause.UNREACHABLE):
            return super().step_to_measure
        if self.result.cause is CheckCause.OWNERS_PATH:
            return Step.FIX_PATH.text()
        if self.result.cause is CheckCause.READINESS_PATH:
            return Step.OTHER_PATH.text()
        is_refused = self.result.cause is CheckCause.MESH_REFUSES
        if is_refused or (self.result.stops_at_proxy and self._was_nothing_sent):
            return step_past_proxy(self.result).text()
        if self.result.cause is CheckCause.SIBLING_FAILS:
            return _FIX_SELECTOR
        if self.shown.freeze and self.result.method is Method.ENDPOINTS:
            return _BEYOND_ENDPOINTS.get(self.result.cause, Step.ADD_PATH).text()
        if self.result.cause is not CheckCause.UNPROBED:
            return super().step_to_measure
        if self.result.method in (Method.CONNECTIONS, Method.PROBE_PATH) and not self.result.grpc:
            return f"{_ADD_PROBE}, or {Step.ADD_PATH.text()}"
        return _ADD_PROBE  # it has a path, or chaosd may be unable to call one

    @property
    def _was_nothing_sent(self) -> bool:
        """Whether it lacks a result only for want of a request, as a freeze can."""
        result = self.result
        has_no_obstacle = result.cause in (None, CheckCause.TEMPORARY_ERROR)
        is_unexplained = result.method is Method.ENDPOINTS and has_no_obstacle
        return is_unexplained and facts_of(self.kind.action).hangs

    @property
    def coverage(self) -> Coverage:
        basis = self._basis
        if self.result.worker and not self.result.is_failover:
            spots = unchecked_callers(self.workload, self.result, keeps_data=self.keeps_data)
            return Coverage(basis, self.result.port, tuple(spots), self.result.grpc)
        if basis in (Basis.NOTHING, Basis.ENDPOINTS):
            return Coverage(basis, blind_spots=tuple(self._without_tries()))
        return Coverage(basis, self.result.port, tuple(self._beyond_tries()), self.result.grpc)

    def _without_tries(self) -> Iterator[BlindSpot]:
        if self.result.is_failover:
            step = Step.KILL_LEADER.text()
            yield BlindSpot(self.workload, Blind.FAILOVER, "the failover", step)
        if self._basis is Basis.ENDPOINTS and not self.keeps_data:
            step = _BEYOND_ENDPOINTS.get(self.result.cause, step_past_proxy(self.result)).text()
            yield BlindSpot(self.workload, Blind.CALLERS, "callers", step)
        else:
            yield from unchecked_callers(self.workload, self.result, keeps_data=self.keeps_data)

    def _beyond_tries(self) -> Iterator[BlindSpot]:
        # Most stores speak no HTTP, and their witness sends requests of their own kind.
        is_store = self.keeps_data and self._basis is Basis.CONNECTIONS
        if self.result.stops_at_proxy and not is_store:
            step = step_past_proxy(self.result).text()
            yield BlindSpot(self.workload, Blind.CALLERS, "the application", step)
        elif not is_store:
            yield from self._unchecked_requests()
        if unchecked := self.result.unchecked:
            ports = f"port{'s' if len(unchecked) > 1 else ''} {listed(unchecked)}"
            if self.result.is_port_chosen:  # naming another would only swap them
                why = "chaosd checks only the port in chaosd.io/check-service"
                yield BlindSpot(self.workload, Blind.PORTS, ports, why=why)
                return
            port = f"{self.result.service}:{unchecked[0]}"
            step = Step.NAME_PORT.text(port=port)
            yield BlindSpot(self.workload, Blind.PORTS, ports, step)

    def _unchecked_requests(self) -> Iterator[BlindSpot]:
        """Yield what tries of the Service can't see. They are over in an instant."""
        shown = self.shown
        looked_for = {*shown.passed, *shown.unknown, *(found.code for found in shown.weaknesses)}
        is_grpc = self.result.grpc or CLOSES_WITHOUT_GOAWAY in looked_for  # which has no paths
        if self._basis is Basis.CONNECTIONS:
            yield BlindSpot(self.workload, Blind.REQUESTS, "responses", self._step_to_requests())
        was_checked = CUTS_REQUESTS in looked_for and CUTS_REQUESTS not in shown.unknown
        # A crash or a freeze must cost the requests in flight.
        if self._is_graceful and not was_checked:
            yield self._unchecked_in_flight(is_grpc=is_grpc)
        if self._basis is Basis.PROBE_PATH and not is_grpc:
            has_path = self.result.cause is CheckCause.READINESS_PATH
            step = Step.OTHER_PATH if has_path else Step.ADD_PATH
            yield BlindSpot(self.workload, Blind.REQUESTS, "error responses", step.text())

    def _step_to_requests(self) -> StepText:
        if self.result.cause is CheckCause.OWNERS_PATH:
            return Step.FIX_CAUSE.text(why=self.result.why)
        return (Step.ADD_CALLS if self.result.grpc else Step.ADD_PATH).text()

    def _unchecked_in_flight(self, *, is_grpc: bool) -> BlindSpot:
        spot = BlindSpot(self.workload, Blind.IN_FLIGHT, "requests in flight")
        if is_grpc:
            return spot
        if self.result.in_mesh:
            return replace(spot, why="chaosd sends no slow requests through a mesh")
        if why := self.shown.unknown.get(CUTS_REQUESTS):
            return replace(spot, step=Step.FIX_CAUSE.text(why=why))
        step = Step.ADD_SLOW_PATH if follows_pod(self.kind) else Step.EVICT_WITH_SLOW_PATH
        return replace(spot, step=step.text())


def follows_pod(kind: FailureKind) -> bool:
    """Whether such a kill shows how one pod stops, and how its successor starts."""
    return kind.extent is Extent.ONE and facts_of(kind.action).removes_pod


def has_probed_pods(shown: Shown) -> bool:
    """Whether a kill showed more than its Service checks: how a pod stops, starts or hangs."""
    return bool(shown.weaknesses or shown.passed or shown.blind)
