"""The main check of an eviction, a crash or a drain: did the workload's Service keep serving?

During the kill, a sampler made *tries* of the Service: requests for a path that the owner named,
requests for a probe's path, or mere connections. If it could send nothing, it read the Service's
endpoints. Which of these a result rests on is its *basis*. The sampler has already stored whether
the workload passed, and this module decides how much that proves.

A pass can be hollow. For example, a database accepts connections even after it has lost its data,
and a proxy answers without its application. Such a pass is no proof. The ``coverage`` lists what
went untested as *blind spots*, each with the *step* by which the owner can test more. One such step
is a *witness*: the owner's own client of the workload.
"""

from collections.abc import Iterator
from datetime import datetime
from typing import override

from msgspec.structs import replace

from chaosd.actions import facts_of
from chaosd.evidence.checks.base import STORE_TIME, BesideWitness, Check
from chaosd.evidence.coverage import (
    Basis,
    BlindSpot,
    BlindSpotKind,
    Coverage,
    basis_of_tries,
    find_unchecked_callers,
)
from chaosd.evidence.next_steps import Step, write_path_command
from chaosd.evidence.weakness_table import (
    CLOSES_WITHOUT_GOAWAY,
    CUTS_REQUESTS,
    LISTS_UNREADY_PODS,
    NO_POD_ON_NODE,
    NO_READY_ENDPOINT,
    PINNED_SERVICE,
    TOO_LITTLE_CAPACITY,
)
from chaosd.ledger.failure_kind import Extent, FailureKind
from chaosd.ledger.ledger import Intent
from chaosd.ledger.proxied import Reach
from chaosd.ledger.shown import CheckCause, Method, Routing, Served, ServiceCheck, Shown, Weakness
from chaosd.ledger.witnessed import Witnessed
from chaosd.text import listed

_OUTAGE = ServiceCheck(Served.NO, method=Method.ENDPOINTS)
"""The result of a workload whose Service was seen without a ready endpoint."""
STEPS_TO_SEND_REQUESTS: dict[CheckCause | None, Step] = {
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
        # After the loss of a leader or of all pods, tries are only reported, and stored apart.
        if self.kind.costs_an_outage:
            return self.shown.outage or ServiceCheck()
        if stored := self.shown.checks.get(self.workload):
            return stored
        # This never overrides a stored result: terminating pods can serve while none is ready.
        return _OUTAGE if self.has_weakness(NO_READY_ENDPOINT) else ServiceCheck()

    @property
    @override
    def basis(self) -> Basis:
        if not self.is_measured:
            return Basis.NOTHING
        return basis_of_tries(self.result, Basis.ENDPOINTS)

    @property
    @override
    def could_have_failed(self) -> bool:
        # A proxy may answer without its application, and a worker's port says nothing of its jobs.
        if self.result.stops_at_proxy or self.result.worker:
            return False
        basis = self.basis
        # A database accepts connections even after it has lost all its data.
        if basis is Basis.CONNECTIONS:
            return not self.keeps_data
        return basis in (Basis.PROBE_PATH, Basis.PATH)

    @property
    @override
    def failure(self) -> Weakness | None:
        result = self.result
        if result.cause is CheckCause.OVERLOAD:
            return Weakness(TOO_LITTLE_CAPACITY, result.why, _ADD_CAPACITY)
        if result.cause is CheckCause.NODE_LOCAL:
            evidence = f"{result.why}, and had no serving pod on the victim's node"
            return Weakness(NO_POD_ON_NODE, evidence, _FALL_BACK)
        if result.cause is CheckCause.PINNED:
            # A Service's name is a DNS label, so it is safe in a result.
            remedy = f"Let Service {result.service} select its pod by a role label that fails over."
            return Weakness(PINNED_SERVICE, result.why, remedy)
        # A freeze's sampler stores a weakness of its own for this.
        if Routing.LISTS_UNREADY in result.routing and result.failed and not self.shown.freeze:
            seen = f"Service {result.service} sent requests to pods that were starting or stopping"
            return Weakness(LISTS_UNREADY_PODS, seen, _LIST_READY_PODS)
        return None

    @override
    def beside(self, witnessed: Witnessed) -> BesideWitness:
        # The witness has been through any failover that the kill happened to cause.
        covered = {BlindSpotKind.FAILOVER}
        # For a database's other ports, and for real gRPC calls, chaosd would advise a witness.
        if self.keeps_data and self.basis is Basis.CONNECTIONS:
            covered.add(BlindSpotKind.PORTS)
        if self.result.grpc and self.basis is Basis.PROBE_PATH:
            covered.add(BlindSpotKind.REQUESTS)
        has_failed_tries = self.result.served is Served.NO and self.basis is not Basis.ENDPOINTS
        spots = super().beside(witnessed).blind_spots
        return BesideWitness(
            tuple(spot for spot in spots if spot.code not in covered),
            # Tries that failed for longer than the owner tolerates count even beside a witness.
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
        result, basis = self.result, self.basis
        # A worker takes its jobs from a queue or a clock, so no try tests its work.
        if result.worker and not result.is_failover:
            spots = find_unchecked_callers(self.workload, result, keeps_data=self.keeps_data)
            coverage = Coverage(basis, result.port, tuple(spots), result.grpc)
        elif basis in (Basis.NOTHING, Basis.ENDPOINTS):
            coverage = Coverage(basis, blind_spots=tuple(self._list_spots_without_tries()))
        else:
            coverage = Coverage(basis, result.port, tuple(self._list_spots_of_tries()), result.grpc)
        if Routing.SESSIONS not in result.routing:
            return coverage
        why = "its Service keeps each caller on one pod, and that pod's sessions may end with it"
        sessions = BlindSpot(self.workload, BlindSpotKind.SESSIONS, "sessions", why=why)
        return replace(coverage, blind_spots=(sessions, *coverage.blind_spots))

    def _list_spots_without_tries(self) -> Iterator[BlindSpot]:
        """Yield the blind spots of a check that has no result, or only read the endpoints."""
        # The kill happened to hit a primary. Only a kill that aims at it times the failover.
        if self.result.is_failover:
            yield self._build_spot(BlindSpotKind.FAILOVER, "the failover", Step.KILL_LEADER)
        if self.basis is Basis.ENDPOINTS and Routing.NODE_LOCAL in self.result.routing:
            # Requests to another Service would go to other nodes, and so show nothing.
            why = "its Service is node-local, so chaosd watched the endpoints on the victim's node"
            yield BlindSpot(self.workload, BlindSpotKind.CALLERS, "callers", why=why)
        elif self.basis is Basis.ENDPOINTS and not self.keeps_data:
            step = STEPS_TO_SEND_REQUESTS.get(self.result.cause, step_past_proxy(self.result))
            yield self._build_spot(BlindSpotKind.CALLERS, "callers", step)
        else:
            yield from find_unchecked_callers(
                self.workload, self.result, keeps_data=self.keeps_data
            )

    def _list_spots_of_tries(self) -> Iterator[BlindSpot]:
        """Yield the blind spots of a check that sent connections or requests."""
        result = self.result
        # Most databases speak no HTTP, so no path would help. Their witness sends real requests.
        is_database = self.keeps_data and self.basis is Basis.CONNECTIONS
        if result.stops_at_proxy and not is_database:
            yield self._build_spot(
                BlindSpotKind.CALLERS, "the application", step_past_proxy(result)
            )
        elif not is_database:
            yield from self._list_spots_of_responses()
            yield from self._list_spots_in_flight()
        # Only one of the Service's ports gets tries.
        if not result.unchecked:
            return
        ports = f"port{'s' if len(result.unchecked) > 1 else ''} {listed(result.unchecked)}"
        if result.is_port_chosen:  # naming another would only swap them
            why = "chaosd checks only the port in chaosd.io/check-service"
            yield BlindSpot(self.workload, BlindSpotKind.PORTS, ports, why=why)
        else:
            step = Step.NAME_PORT.text(port=f"{result.service}:{result.unchecked[0]}")
            yield BlindSpot(self.workload, BlindSpotKind.PORTS, ports, step)

    def _list_spots_of_responses(self) -> Iterator[BlindSpot]:
        """Yield the blind spot of tries that didn't request a real page, if they didn't."""
        result, basis = self.result, self.basis
        # The owner has named a path, but it can't be used.
        if basis is Basis.CONNECTIONS and result.cause is CheckCause.OWNERS_PATH:
            fix = Step.FIX_CAUSE.text(why=result.why)
            yield BlindSpot(self.workload, BlindSpotKind.REQUESTS, "responses", fix)
        elif basis is Basis.CONNECTIONS:
            step = Step.ADD_CALLS if result.grpc else Step.ADD_PATH
            yield self._build_spot(BlindSpotKind.REQUESTS, "responses", step)
        # At a gRPC port, chaosd can only send health calls.
        elif basis is Basis.PROBE_PATH and result.grpc:
            yield self._build_spot(BlindSpotKind.REQUESTS, "errors in gRPC calls", Step.ADD_WITNESS)
        elif basis is Basis.PROBE_PATH:
            # The owner may have named a path already, but one that a probe requests too.
            has_path = result.is_health_check or result.cause is CheckCause.READINESS_PATH
            step = Step.OTHER_PATH if has_path else Step.ADD_PATH
            yield self._build_spot(BlindSpotKind.REQUESTS, "error responses", step)

    def _list_spots_in_flight(self) -> Iterator[BlindSpot]:
        """Yield the blind spot of long requests, which a stopping pod may cut off.

        Tries are over in an instant, so only a request for a slow path can test that.
        """
        shown = self.shown
        # A crash or a freeze must cost the requests in flight.
        if not facts_of(self.kind.action).is_graceful:
            return
        judged = {*shown.passed, *(weakness.code for weakness in shown.weaknesses)}
        if CUTS_REQUESTS in judged and CUTS_REQUESTS not in shown.unknown:
            return
        spot = BlindSpot(self.workload, BlindSpotKind.IN_FLIGHT, "requests in flight")
        # gRPC has no paths, so there is no step. GOAWAY is only looked for at such a port.
        if self.result.grpc or CLOSES_WITHOUT_GOAWAY in {*judged, *shown.unknown}:
            yield spot
        elif self.result.in_mesh:
            yield replace(spot, why="chaosd sends no slow requests through a mesh")
        elif why := shown.unknown.get(CUTS_REQUESTS):
            yield replace(spot, step=Step.FIX_CAUSE.text(why=why))
        else:
            step = Step.ADD_SLOW_PATH if follows_pod(self.kind) else Step.EVICT_WITH_SLOW_PATH
            yield replace(spot, step=step.text())

    def _build_spot(self, code: BlindSpotKind, what: str, step: Step) -> BlindSpot:
        """Build a blind spot, with a command if the step is to name a path."""
        spot = BlindSpot(self.workload, code, what, step.text())
        if step not in (Step.ADD_PATH, Step.OTHER_PATH):
            return spot
        has_path = step is Step.OTHER_PATH
        if has_path and self.result.path == self.result.route_path:
            return spot  # the command would change nothing
        command = write_path_command(self.workload, self.result.route_path, overwrites=has_path)
        return replace(spot, command=command)


def step_past_proxy(result: ServiceCheck) -> Step:
    """Choose the step after which tries reach the application, and not only a proxy before it."""
    proxied = result.proxied
    if result.cause is CheckCause.OWNERS_PATH:
        return Step.FIX_PATH
    if result.cause is CheckCause.MESH_REFUSES:
        return Step.ADMIT_TO_MESH
    # chaosd knows a request that gets past the proxy, but the policy asks only for connections.
    if proxied and proxied.reach is Reach.NOT_ASKED:
        return Step.ADD_CALLS
    # It sent such a request, and this kill didn't show whether that got past.
    if proxied and proxied.reach is Reach.UNCLEAR:
        return Step.REPEAT
    # A path needs a port that speaks HTTP/1.1.
    if result.lacks_http:
        return Step.ADD_WITNESS
    may_proxy_answer_path = proxied and (proxied.container or proxied.request)
    return Step.PATH_PAST_PROXY if may_proxy_answer_path else Step.ADD_PATH


def follows_pod(kind: FailureKind) -> bool:
    """Whether a kill of this kind shows how one pod stops, and how its successor starts."""
    return kind.extent is Extent.ONE and facts_of(kind.action).removes_pod


def has_probed_pods(shown: Shown) -> bool:
    """Whether a kill showed more than its Service checks: how a pod stops, starts or hangs."""
    return bool(shown.weaknesses or shown.passed or shown.blind)
