"""Decides how much a Service check proves: the main check of an eviction, a crash or a drain.

The sampler has already stored whether the test requests passed. But a pass can be hollow. For
example, a database accepts connections even after it has lost its data, and a proxy answers without
its application. Such a pass is no proof, and the ``coverage`` names the step that would test more.
"""

from collections.abc import Iterator
from datetime import datetime
from typing import override

from msgspec.structs import replace

from chaosd.actions import facts_of
from chaosd.evidence.checks.base import STORE_TIME, BesideWitness, Check
from chaosd.evidence.codes import (
    CLOSES_WITHOUT_GOAWAY,
    CUTS_REQUESTS,
    LISTS_UNREADY_PODS,
    NO_POD_ON_NODE,
    NO_READY_ENDPOINT,
    TOO_LITTLE_CAPACITY,
)
from chaosd.evidence.coverage import (
    Basis,
    Blind,
    BlindSpot,
    Coverage,
    basis_of_tries,
    unchecked_callers,
)
from chaosd.evidence.steps import Step, write_path_command
from chaosd.ledger.failure_kind import Extent, FailureKind
from chaosd.ledger.ledger import Intent
from chaosd.ledger.proxied import Reach
from chaosd.ledger.shown import CheckCause, Method, Routing, Served, ServiceCheck, Shown, Weakness
from chaosd.ledger.witnessed import Witnessed
from chaosd.text import listed

_OUTAGE = ServiceCheck(Served.NO, method=Method.ENDPOINTS)
BEYOND_ENDPOINTS: dict[CheckCause | None, Step] = {
    CheckCause.OWNERS_PATH: Step.FIX_PATH,
    CheckCause.NOT_OPTED_IN: Step.OPT_IN,
    CheckCause.UNSUITABLE_SERVICE: Step.NAME_SERVICE,
    CheckCause.SIBLING_REFUSES: Step.OPT_IN_SIBLINGS,
    CheckCause.NO_PORT: Step.NAME_PROTOCOL,
    CheckCause.SERVICE_FORBIDDEN: Step.ALLOW_SERVICES,
    CheckCause.SERVICE_UNREAD: Step.REPEAT,
}
"""The step that lets chaosd send requests, by the reason why it only read the endpoints."""
_ADD_CAPACITY = (
    "Add a replica, or give each pod more CPU or workers, so that the others can carry the load"
    " while one is missing. With an autoscaler, raise minReplicas or lower its target."
)
_FALL_BACK = (
    "If callers may use a pod on another node, replace internalTrafficPolicy: Local in the Service"
    " with trafficDistribution: PreferSameNode (Kubernetes 1.34 or newer). Otherwise, make them"
    " retry for as long as a pod takes to start."
)
_LIST_READY_PODS = (
    "Remove publishNotReadyAddresses from the Service. If the pods need it to find each other, give"
    " them a second, headless Service with it."
)


class ServingCheck(Check):
    """Judges by the Service check: requests, connections, or else the endpoints."""

    @override
    def judge(self) -> ServiceCheck:
        if self.kind.costs_an_outage:
            return self.shown.outage or ServiceCheck()
        stored = self.shown.checks.get(self.workload)
        if stored is None:
            # Only for kills without a check: terminating pods can serve while none is ready.
            return _OUTAGE if self.has_weakness(NO_READY_ENDPOINT) else ServiceCheck()
        return stored

    @property
    def _is_graceful(self) -> bool:
        return facts_of(self.kind.action).is_graceful

    @property
    @override
    def basis(self) -> Basis:
        """What the result rests on."""
        if not self.is_measured:
            return Basis.NOTHING
        return basis_of_tries(self.result, Basis.ENDPOINTS)

    @property
    @override
    def could_have_failed(self) -> bool:
        if self.result.stops_at_proxy or self.result.worker:
            return False
        basis = self.basis
        if basis is Basis.CONNECTIONS:  # a store accepts them even after it has lost all its data
            return not self.keeps_data
        return basis in (Basis.PROBE_PATH, Basis.PATH)

    @property
    @override
    def failure(self) -> Weakness | None:
        result = self.result
        if result.cause is CheckCause.OVERLOAD:
            return Weakness(TOO_LITTLE_CAPACITY, result.why, _ADD_CAPACITY)
        if result.cause is CheckCause.NODE_LOCAL:
            seen = f"{result.why}, and had no serving pod on the victim's node"
            return Weakness(NO_POD_ON_NODE, seen, _FALL_BACK)
        # A freeze's sampler stores a weakness of its own for this.
        if Routing.LISTS_UNREADY in result.routing and result.failed and not self.shown.freeze:
            seen = f"Service {result.service} sent requests to pods that were starting or stopping"
            return Weakness(LISTS_UNREADY_PODS, seen, _LIST_READY_PODS)
        return None

    @override
    def beside(self, witnessed: Witnessed) -> BesideWitness:
        # The witness has been through any chance failover. For a store's other ports, a witness is
        # what chaosd would advise.
        seen = {Blind.FAILOVER}
        if self.keeps_data and self.basis is Basis.CONNECTIONS:
            seen.add(Blind.PORTS)
        if self.result.grpc and self.basis is Basis.PROBE_PATH:
            seen.add(Blind.REQUESTS)
        has_failed_tries = self.result.served is Served.NO and self.basis is not Basis.ENDPOINTS
        spots = super().beside(witnessed).blind_spots
        return BesideWitness(
            tuple(spot for spot in spots if spot.code not in seen),
            is_replaced=not has_failed_tries or self.result.seconds <= witnessed.tolerance,
            is_proof=True,
        )

    @classmethod
    @override
    def stored_by(cls, intent: Intent, judged_at: datetime, *, is_sampled: bool) -> datetime | None:
        return judged_at + STORE_TIME if is_sampled else None

    @property
    @override
    def coverage(self) -> Coverage:
        coverage = self._coverage_of_tries()
        if Routing.SESSIONS not in self.result.routing:
            return coverage
        why = "its Service keeps each caller on one pod, and that pod's sessions may end with it"
        sessions = BlindSpot(self.workload, Blind.SESSIONS, "sessions", why=why)
        return replace(coverage, blind_spots=(sessions, *coverage.blind_spots))

    def _coverage_of_tries(self) -> Coverage:
        basis = self.basis
        if self.result.worker and not self.result.is_failover:
            spots = unchecked_callers(self.workload, self.result, keeps_data=self.keeps_data)
            return Coverage(basis, self.result.port, tuple(spots), self.result.grpc)
        if basis in (Basis.NOTHING, Basis.ENDPOINTS):
            return Coverage(basis, blind_spots=tuple(self._without_tries()))
        return Coverage(basis, self.result.port, tuple(self._beyond_tries()), self.result.grpc)

    def _without_tries(self) -> Iterator[BlindSpot]:
        if self.result.is_failover:
            yield self._spot(Blind.FAILOVER, "the failover", Step.KILL_LEADER)
        if self.basis is Basis.ENDPOINTS and Routing.NODE_LOCAL in self.result.routing:
            # Requests to another Service would go to other nodes, and so show nothing.
            why = "its Service is node-local, so chaosd watched the endpoints on the victim's node"
            yield BlindSpot(self.workload, Blind.CALLERS, "callers", why=why)
        elif self.basis is Basis.ENDPOINTS and not self.keeps_data:
            step = BEYOND_ENDPOINTS.get(self.result.cause, step_past_proxy(self.result))
            yield self._spot(Blind.CALLERS, "callers", step)
        else:
            yield from unchecked_callers(self.workload, self.result, keeps_data=self.keeps_data)

    def _beyond_tries(self) -> Iterator[BlindSpot]:
        # Most stores speak no HTTP, and their witness sends requests of their own kind.
        is_store = self.keeps_data and self.basis is Basis.CONNECTIONS
        if self.result.stops_at_proxy and not is_store:
            yield self._spot(Blind.CALLERS, "the application", step_past_proxy(self.result))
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
        if self.basis is Basis.CONNECTIONS:
            yield self._unchecked_responses()
        elif self.basis is Basis.PROBE_PATH:
            yield self._unchecked_pages()
        was_checked = CUTS_REQUESTS in looked_for and CUTS_REQUESTS not in shown.unknown
        # A crash or a freeze must cost the requests in flight.
        if self._is_graceful and not was_checked:
            yield self._unchecked_in_flight(is_grpc=is_grpc)

    def _unchecked_responses(self) -> BlindSpot:
        if self.result.cause is CheckCause.OWNERS_PATH:
            fix = Step.FIX_CAUSE.text(why=self.result.why)
            return BlindSpot(self.workload, Blind.REQUESTS, "responses", fix)
        step = Step.ADD_CALLS if self.result.grpc else Step.ADD_PATH
        return self._spot(Blind.REQUESTS, "responses", step)

    def _unchecked_pages(self) -> BlindSpot:
        result = self.result
        if result.grpc:
            return self._spot(Blind.REQUESTS, "real calls", Step.ADD_WITNESS)
        has_path = result.is_health_check or result.cause is CheckCause.READINESS_PATH
        step = Step.OTHER_PATH if has_path else Step.ADD_PATH
        return self._spot(Blind.REQUESTS, "error responses", step)

    def _spot(self, code: Blind, what: str, step: Step) -> BlindSpot:
        """Build a blind spot, with a command if the step is to name a path."""
        spot = BlindSpot(self.workload, code, what, step.text())
        if step not in (Step.ADD_PATH, Step.OTHER_PATH):
            return spot
        has_path = step is Step.OTHER_PATH
        if has_path and self.result.path == (self.result.route_path or "/"):
            return spot  # the command would change nothing
        command = write_path_command(self.workload, self.result.route_path, overwrites=has_path)
        return replace(spot, command=command)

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


def step_past_proxy(result: ServiceCheck) -> Step:
    """The step after which the check reaches the application."""
    proxied = result.proxied
    if result.cause is CheckCause.OWNERS_PATH:
        return Step.FIX_PATH
    if result.cause is CheckCause.MESH_REFUSES:
        return Step.ADMIT_TO_MESH
    if proxied and proxied.reach is Reach.NOT_ASKED:
        return Step.ADD_CALLS
    if proxied and proxied.reach is Reach.UNCLEAR:
        return Step.REPEAT
    if result.lacks_http:
        return Step.ADD_WITNESS
    has_own_pages = proxied and (proxied.container or proxied.request)
    return Step.PATH_PAST_PROXY if has_own_pages else Step.ADD_PATH


def follows_pod(kind: FailureKind) -> bool:
    """Whether such a kill shows how one pod stops, and how its successor starts."""
    return kind.extent is Extent.ONE and facts_of(kind.action).removes_pod


def has_probed_pods(shown: Shown) -> bool:
    """Whether a kill showed more than its Service checks: how a pod stops, starts or hangs."""
    return bool(shown.weaknesses or shown.passed or shown.blind)
