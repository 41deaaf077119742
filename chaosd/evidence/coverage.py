"""Says how a kill was measured and what that can't see, so that a pass never claims too much.

A :class:`Coverage` has a *basis* (what a workload was judged by) and *blind spots* (what stayed
untested, each with the owner's step to test it). For example, test connections show that a database
listens, but not that it kept its data. Its result then says "checked by test connections to the
Service; data not checked", and suggests a *witness*: the owner's own test client.

Each check builds a coverage from its stored figures, and ``measurement`` extends that with the
``with_...`` functions here. The *Service check* sends test connections or requests (*tries*) to the
workload's Service.

A new source of evidence is a :class:`Basis`, and clears the blind spots that it covers.
``survival`` decides which bases are enough to have survived.
"""

from collections.abc import Iterator, Sequence
from enum import StrEnum

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.next_steps import Step, StepText
from chaosd.k8s.meta import NODE, WorkloadKey
from chaosd.ledger.shown import CheckCause, Served, ServiceCheck
from chaosd.ledger.witnessed import Witnessed
from chaosd.text import OpenEnum, as_sentence

OPEN_CONNECTIONS = "streams and idle keep-alive connections"
"""What a stopping pod can cut unseen. No step would check it, so it is no :class:`BlindSpot`."""
HUNG_STREAMS = "streams, such as WebSockets, which can hang with a frozen pod"
"""What a frozen pod can hold up unseen. No step would check that either."""
_NOTHING_SENT = (
    CheckCause.NO_PORT,
    CheckCause.NOT_OPTED_IN,
    CheckCause.SERVICE_FORBIDDEN,
    CheckCause.SIBLING_REFUSES,
    CheckCause.UNSUITABLE_SERVICE,
)
"""The causes for which the Service check sends nothing, whatever path the owner names."""


class Basis(OpenEnum):
    """What a workload was judged by, besides its recovery. ``CHECKED_BY`` explains each value."""

    NOTHING = "nothing"
    ENDPOINTS = "endpoints"
    CONNECTIONS = "connections"
    PROBE_PATH = "probePath"
    PATH = "path"
    FAILOVER = "failover"
    WITNESS = "witness"
    READINESS = "readiness"
    URL = "url"
    SOCKETS = "sockets"
    API_READS = "apiReads"
    REAL_TRAFFIC = "realTraffic"


CHECKED_BY: dict[Basis, str] = {
    Basis.NOTHING: "its recovery alone",
    Basis.ENDPOINTS: "reading the Service's endpoints",
    Basis.CONNECTIONS: "test connections to the Service",
    Basis.PROBE_PATH: "test requests for the health check's path",
    Basis.PATH: "test requests for the path in chaosd.io/check-path",
    Basis.FAILOVER: "the time until there was a leader again",
    Basis.WITNESS: "its witness",
    Basis.READINESS: "the pod's readiness and restarts",
    Basis.API_READS: "test reads from each API server",
    Basis.REAL_TRAFFIC: "the errors that your gateway or mesh counted",
    Basis.URL: "test requests for a URL",
    Basis.SOCKETS: "reading the frozen pod's connections",
}
"""Each basis in words that follow "checked by"."""


class BlindSpotKind(StrEnum):
    """The kinds of blind spot: what a measurement can't see of a workload."""

    DATA = "data"
    """Whether it took writes, and kept them."""
    REPLICAS = "replicas"
    """Whether its replicas had caught up, before or after the kill."""
    CALLERS = "callers"
    """Whether it did its work: nothing was sent to it, or what was sent isn't judged."""
    REQUESTS = "requests"
    """Whether it answered, or whether its answers were errors."""
    IN_FLIGHT = "inFlight"
    """Whether a stopping pod finished the requests that it had begun."""
    PORTS = "ports"
    """Whether the Service's other ports kept serving."""
    RECONNECTING = "reconnecting"
    """Whether a pod that was cut off uses its dependency again."""
    FAILOVER = "failover"
    """Whether another pod can take over from the leader."""
    OPEN_CHANNELS = "openChannels"
    """For how long callers that keep a connection open stayed on a frozen pod."""
    LOAD_BALANCER = "loadBalancer"
    """For how long a load balancer went on using the pod."""
    STAYS_DOWN = "staysDown"
    """What happens if the victim doesn't come back."""
    SESSIONS = "sessions"
    """Whether callers that a Service keeps on one pod lose their sessions with it."""
    WRITES = "writes"
    """For how long writes hung, where chaosd sent only reads."""


class BlindSpot(Struct, frozen=True, rename="camel"):
    """Something that a kill didn't check of a ``workload``. Its fields appear in JSON."""

    workload: str
    code: BlindSpotKind
    what: str
    """Its name in words that precede "not checked", such as "data"."""
    step: StepText | None = None
    """What the owner can do to check it; None if chaosd has no way to."""
    why: str | None = None
    """Why there is no ``step``, if that is worth saying."""
    command: str | None = None
    """The shell command that takes the ``step``, if one can."""


class Coverage(Struct, frozen=True):
    """How one workload was measured in one kill. The most important blind spot comes first."""

    basis: Basis
    port: str = ""
    """The port of the Service that got the tries; empty if none is to be named."""
    blind_spots: tuple[BlindSpot, ...] = ()
    grpc: bool = False
    """Whether that port speaks gRPC."""
    has_witness: bool = False
    """Whether a witness was read besides the ``basis``."""

    @property
    def measured_by(self) -> str:
        """The basis, in words that follow "checked by"."""
        is_call = self.grpc and self.basis is Basis.PROBE_PATH
        method = "gRPC health calls" if is_call else CHECKED_BY[self.basis]
        method = f"{CHECKED_BY[Basis.WITNESS]} and {method}" if self.has_witness else method
        return method + (f" on port {self.port}" if self.port else "")

    @property
    def clause(self) -> str:
        """The method and the blind spots, in one clause.

        For example: "checked by test connections to the Service; data not checked".
        """
        parts = (f"checked by {self.measured_by}", name_blind_spots(self.blind_spots))
        return "; ".join(filter(None, parts))

    @property
    def sentences(self) -> str:
        """The method, the blind spots and the next step, as sentences."""
        return " ".join(
            filter(None, (as_sentence(self.clause), describe_next_step(self.blind_spots)))
        )


def basis_of_tries(result: ServiceCheck, default: Basis) -> Basis:
    """Return the basis for what a Service check has sent, or ``default`` if it has no method."""
    # A path that a probe requests is a health check, whoever named it.
    return Basis.PROBE_PATH if result.is_health_check else Basis(result.method or default)


def name_blind_spots(spots: Sequence[BlindSpot]) -> str | None:
    """List blind spots, as in "data and port grpc not checked"; None if there are none."""
    if not spots:
        return None
    *others, last = (spot.what for spot in spots)
    return f"{', '.join(others)} and {last} not checked" if others else f"{last} not checked"


def describe_next_step(spots: Sequence[BlindSpot]) -> str | None:
    """Say how to check the first blind spot that can be checked; None if none can."""
    return next((f"To check {spot.what}, {spot.step}." for spot in spots if spot.step), None)


def find_unchecked_callers(
    workload: str, result: ServiceCheck, *, keeps_data: bool
) -> Iterator[BlindSpot]:
    """Yield the blind spot, if any, of a workload whose Service got no tries that count."""
    key = WorkloadKey.parse(workload)
    # Without a namespace, this is a node, etcd, the control plane or a plug-in's victim. A node
    # has no clients of its own.
    if not key.namespace:
        if key.kind != NODE:
            why = "to notice such errors, add a probe (a query or URL) to chaosd's configuration"
            yield BlindSpot(workload, BlindSpotKind.CALLERS, "clients", why=why)
    # Its data is a blind spot already, and the witness for that would cover its clients too.
    elif keeps_data:
        return
    # The reason why it wasn't measured says more than a step could.
    elif result.served is Served.NOT_MEASURED:
        yield BlindSpot(workload, BlindSpotKind.CALLERS, "callers")
    else:
        what = "its jobs" if result.worker else "clients"
        yield BlindSpot(workload, BlindSpotKind.CALLERS, what, Step.ADD_WITNESS.text())


def with_unchecked_data(coverage: Coverage, workload: str) -> Coverage:
    """Add data as the first blind spot. Only a witness sees whether a workload kept its data."""
    data = BlindSpot(workload, BlindSpotKind.DATA, "data", Step.ADD_DATA_WITNESS.text())
    return replace(coverage, blind_spots=(data, *coverage.blind_spots))


def with_unchecked_balancer(coverage: Coverage, workload: str, result: ServiceCheck) -> Coverage:
    """Add the load balancer as a blind spot, with the step to check it or why there is none.

    chaosd calls the cluster IP, and can't know which address a witness calls.
    """
    if result.bypasses_balancer:
        return with_balancer_spot(coverage, workload, why="requests from a pod bypass it")
    if why := why_path_is_unused(result.why, result.cause, lacks_http=result.lacks_http):
        return with_balancer_spot(coverage, workload, why=why)
    return with_balancer_spot(coverage, workload, Step.ADD_DOOR.text())


def why_path_is_unused(why: str, cause: CheckCause | None, *, lacks_http: bool) -> str | None:
    """Say why a Service check would request no path that its owner names; None if it would."""
    if cause in _NOTHING_SENT:
        return why
    return "its port speaks only gRPC or HTTP/2" if lacks_http else None


def with_balancer_spot(
    coverage: Coverage,
    workload: str,
    step: StepText | None = None,
    what: str = "load balancer",
    why: str | None = None,
) -> Coverage:
    """Add a load balancer that was not checked, in its place among the blind spots."""
    spot = BlindSpot(workload, BlindSpotKind.LOAD_BALANCER, what, step, why)
    spots = coverage.blind_spots
    # A load balancer can fail callers for minutes, and a request that is cut off fails only one.
    # So it goes before these lesser blind spots, or else last.
    lesser = (BlindSpotKind.IN_FLIGHT, BlindSpotKind.PORTS)
    index = next((index for index, other in enumerate(spots) if other.code in lesser), len(spots))
    return replace(coverage, blind_spots=(*spots[:index], spot, *spots[index:]))


def with_witness(
    coverage: Coverage, workload: str, witnessed: Witnessed, *, keeps_data: bool
) -> Coverage:
    """Add a witness to a coverage that has only the blind spots which the witness leaves open."""
    spots = []
    # A witness vouches for data only if it counts lost writes, and for replicas only if it
    # reports that they have caught up.
    if keeps_data and witnessed.lost is None:
        spots.append(BlindSpot(workload, BlindSpotKind.DATA, "data", Step.ADD_READ_BACK.text()))
    if keeps_data and not witnessed.checks_replicas:
        spots.append(BlindSpot(workload, BlindSpotKind.REPLICAS, "replicas", Step.ADD_SAFE.text()))
    elif keeps_data and witnessed.is_safe is False:
        step = Step.SEE_REPLICAS.text(workload=workload)
        spots.append(BlindSpot(workload, BlindSpotKind.REPLICAS, "replicas catching up", step))
    spots += coverage.blind_spots
    # Name the witness alone if chaosd's own check adds nothing to it.
    weak_for_data = (Basis.CONNECTIONS, Basis.FAILOVER, Basis.READINESS) if keeps_data else ()
    if coverage.basis in (Basis.NOTHING, Basis.ENDPOINTS, *weak_for_data):
        return Coverage(Basis.WITNESS, blind_spots=tuple(spots))
    return replace(coverage, blind_spots=tuple(spots), has_witness=True)
