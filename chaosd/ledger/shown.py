"""What a kill showed about a workload, as the ledger and the history store it."""

from enum import StrEnum

from msgspec import Struct, field, structs

from chaosd.ledger.api_reads import ApiReads
from chaosd.ledger.callers import RealCallers
from chaosd.ledger.changes import Change
from chaosd.ledger.cut_shown import CutOff, CutPod
from chaosd.ledger.dead_node import DeadPods, HungCaller, HungCallers
from chaosd.ledger.noise import Noise
from chaosd.ledger.partial_drain import PartialDrain
from chaosd.ledger.proxied import Alternative, HitContainer, Proxied
from chaosd.ledger.sampling import Sampling
from chaosd.ledger.traffic import Counted, RealErrors
from chaosd.ledger.witnessed import Witnessed
from chaosd.ledger.worker import Worker
from chaosd.text import OpenEnum

MAX_HURT = 10
"""How many other workloads the record of one kill names."""
FREEZE_ROUNDING = 0.5
"""Seconds by which a freeze that lasted its whole tolerance can seem shorter."""
MAX_UNCHECKED = 5
"""How many other ports of its Service the record of one check names."""


class Weakness(Struct, frozen=True, rename="camel", omit_defaults=True):
    """Something that a kill showed about a workload, and what its owner can add to fix it.

    ``code`` is stable, for programs: ``dropsConnections``, ``readyTooEarly``, ... ``said`` is one
    sentence with figures, ``remedy`` the lines to add as YAML, or one sentence.
    """

    code: str
    said: str
    remedy: str = ""
    dependency: str | None = None
    """The dependency without which it showed; None unless a cut found it."""
    caller: str | None = None
    """The workload that needs the fix, if that is a caller of the one that was hit."""

    @property
    def key(self) -> str:
        """Its key in ``Shown.passed`` and ``Shown.unknown``."""
        return weakness_key(self.code, self.dependency)


SECOND_REPLICA = (
    "Run a second replica, if two pods may run at once. `chaosd risks` checks the manifest for"
    " that, and prints a patch if it finds nothing against it."
)
"""A kill shows neither that two pods may run, nor whether an autoscaler sets their number."""


def weakness_key(code: str, dependency: str | None) -> str:
    """Coping without one dependency says nothing about another."""
    return f"{code}({dependency})" if dependency else code


class Served(StrEnum):
    """Whether a workload kept serving its callers through a kill."""

    YES = "yes"
    """Callers lost no more than that kind of failure must cost."""
    NO = "no"
    NO_SERVICE = "noService"
    """No Service selects its pods, so only its recovery counts."""
    NOT_MEASURED = "notMeasured"


class Method(StrEnum):
    """How the Service check measured, from what sees least to what sees most."""

    ENDPOINTS = "endpoints"
    """Nothing was sent: the EndpointSlices were read."""
    CONNECTIONS = "connections"
    PROBE_PATH = "probePath"
    """Requests for the path of the application's HTTP probe. Any answer of its own is a success."""
    PATH = "path"
    """Requests for a path that the owner named. A 4xx or 5xx is a failure."""


class CheckCause(OpenEnum):
    """Why a check has failed, or has no result or better method, if that decides something."""

    NOT_OPTED_IN = "notOptedIn"
    """Nothing was sent, because some pods of the Service have not opted in."""
    UNSUITABLE_SERVICE = "unsuitableService"
    """The reason is in the Service: how it routes, or what became of it."""
    SIBLING_REFUSES = "siblingRefuses"
    """Nothing was sent, because another workload behind the Service doesn't accept the check."""
    SIBLING_FAILS = "siblingFails"
    """Tries failed before the kill, and ``why`` names another workload behind the Service."""
    NETWORK_POLICY = "networkPolicy"
    """Tries failed before the kill, and ``why`` names a NetworkPolicy that is in their way."""
    UNREACHABLE = "unreachable"
    """No try got through before the kill, and chaosd could not list the NetworkPolicies."""
    MESH_REFUSES = "meshRefuses"
    """The first request through a mesh was denied or got no answer, so no more were sent."""
    TEMPORARY_ERROR = "temporaryError"
    """Before the kill, the probe's path got an error that may not last, such as a rate limit."""
    NO_PORT = "noPort"
    """Nothing was sent, because the port isn't known to speak HTTP or gRPC."""
    SERVICE_FORBIDDEN = "serviceForbidden"
    """Nothing was sent, because chaosd may not read the Service."""
    SERVICE_UNREAD = "serviceUnread"
    """Nothing was sent, because the read of the Service failed for another reason."""
    OWNERS_PATH = "ownersPath"
    """The path in ``chaosd.io/check-path`` can't be used."""
    READINESS_PATH = "readinessPath"
    """The path in ``chaosd.io/check-path`` is the readiness probe's, which failed in a stop."""
    UNPROBED = "unprobed"
    """Nothing failed, but the readiness probe is missing or only connects."""
    TURNED_OFF = "turnedOff"
    """The policy or the owner has turned off the check of a cut, so no request was sent."""
    UNWATCHED = "unwatched"
    """A cut was not watched to its end, or has no stored result. No request may have been sent."""
    LATE_KUBELET = "lateKubelet"
    """A crash failed only because the pod stayed Ready for too long after it."""
    NO_PACKETS = "noPackets"
    """A cut dropped nothing."""
    REAL_ERRORS = "realErrors"
    """A drained workload passed, but real traffic speaks against that."""
    OVERLOAD = "overload"
    """The check failed, and requests to a remaining pod hung although its network worked."""
    SLOW_PODS = "slowPods"
    """The remaining pods timed out too, but chaosd can't tell that the kill was the cause."""
    NOISE = "noise"
    """The owner's path also fails without a kill, and that may hide or explain the failures."""
    NODE_LOCAL = "nodeLocal"
    """The check failed because a node-local Service had no pod on the victim's node."""
    PINNED = "pinned"
    """The check failed because the Service selects the victim by its name or index."""
    BEYOND_SHARE = "beyondShare"
    """Until Kubernetes noticed a dead node, more tries failed than that node's pods explain."""
    UNNOTICED = "unnoticed"
    """The check ended before Kubernetes had noticed a dead node, or too soon afterwards."""


class Routing(OpenEnum):
    """A setting of a Service that changes what a kill costs its callers."""

    LISTS_UNREADY = "publishNotReadyAddresses"
    NODE_LOCAL = "internalTrafficPolicy"
    SESSIONS = "sessionAffinity"
    PINNED = "selector"
    """It selects one of the workload's pods by name or index, which needn't be the victim."""


class ServiceCheck(Struct, frozen=True, omit_defaults=True):
    """What the callers of one workload experienced during a kill."""

    served: Served = Served.NOT_MEASURED
    service: str = ""
    method: Method | None = None
    tries: int = 0
    """How many connections or requests were made."""
    failed: int = 0
    """How many of them failed."""
    seconds: float = 0.0
    """The longest time for which they kept failing, or the Service had no serving endpoint."""
    why: str = ""
    """In a few words, why it was not measured, or not by a better method."""
    setup: str = ""
    """The ``setup`` of the workload's revision, if the intent is not the workload's own, as in a
    drain."""
    port: str = ""
    """The port of the Service that got the tries: its name, or else its number. Empty if nothing
    was sent, or if it wasn't recorded."""
    unchecked: tuple[str, ...] = ()
    """The first :data:`MAX_UNCHECKED` other ports of the Service, named likewise. Metrics ports are
    left out. Empty if ``port`` is."""
    grpc: bool = False
    """Whether ``port`` speaks gRPC, or only HTTP/2. Its requests are health calls."""
    was_slow: bool = False
    """Whether chaosd's own samples were too few or too far apart, as on a busy node."""
    is_failover: bool = False
    """Whether it is not measured only because a primary was hit by chance, and was soon replaced.
    ``why`` has the length of the gap."""
    cause: CheckCause | None = None
    """``why`` for programs."""
    has_balancer: bool = False
    """Whether the workload showed a sign of a load balancer, which the check doesn't go through."""
    bypasses_balancer: bool = False
    """Whether requests from a pod bypass that balancer, so that ``frontDoor`` can't check it."""
    lacks_http: bool = False
    """Whether no port that could be checked is known to speak HTTP/1.1, which a path needs."""
    in_mesh: bool = False
    """Whether the tries may have gone through a mesh's proxy, at the pod or in front of chaosd."""
    proxied: Proxied | None = None
    """None without a proxy, or if that wasn't recorded."""
    is_unproxied: bool = False
    """Whether the pod has several containers, and none is in front of the application."""
    stable_setup: str = ""
    """The ``stable_setup`` that goes with ``setup``."""

    @property
    def stops_at_proxy(self) -> bool:
        """Whether a proxy may have answered, so that only failures say something."""
        return self.proxied is not None and not self.proxied.is_proof

    is_port_chosen: bool = False
    """Whether the owner chose ``port`` over the ``unchecked`` ones."""
    excused: int = 0
    """How many tries got a 503 from a stopping application's readiness path. That is no failure."""
    unexplained: int = 0
    """How many more tries than ``failed`` went wrong, for a reason that may not be the kill."""
    worker: Worker | None = None
    """None for a server, or if that wasn't recorded."""
    routing: tuple[Routing, ...] = ()
    """Such settings of the pod's Services, as far as they were recorded."""
    pods: int = 0
    """How many Ready pods shared the load before the kill. 0 if no request was sent, or if
    that wasn't recorded."""
    path: str | None = None
    """The start of the path that was requested, without its query. None for gRPC, for a path with
    unusual characters, or if it wasn't recorded."""
    is_mixed: bool = False
    """Whether it is known that only some ``tries`` were requests, and the others connected."""
    dead: DeadPods | None = None
    """None unless a node went down without a drain."""
    noise: Noise | None = None
    """None unless the owner's path failed without the kill too. ``unexplained`` includes those."""
    is_health_check: bool = False
    """Whether the owner's path is one that a probe requests too."""
    has_odd_answers: bool = False
    """Whether requests were sent, but count as connections because their answers weren't 2xx."""
    route_path: str | None = None
    """A path of an Ingress or HTTPRoute to the Service, which its owner could name. It wasn't
    requested. None if there is none that no probe requests."""
    path_hash: str = ""
    """The hash of the path that the owner had named, even if it couldn't be requested. Empty
    without one, and in releases up to 0.5.0."""

    @property
    def may_be_health_check(self) -> bool:
        """Whether the owner's path may be ``/``, and a probe's too, without a record of that.

        Releases up to 0.5.0 took ``/`` for a page, whatever the probes requested.
        """
        is_root = not (self.path or "").strip("/.")  # or it wasn't recorded
        return self.method is Method.PATH and is_root and not self.path_hash

    @property
    def went_wrong(self) -> int:
        """How many tries failed for any reason, except for the excused ones."""
        return self.failed + self.unexplained

    def with_why(self, why: str, cause: CheckCause | None = None) -> ServiceCheck:
        """Replace the reason. The cause of the old one goes with it."""
        return structs.replace(self, why=why, cause=cause)


class FrozenPod(Struct, frozen=True, rename="camel", omit_defaults=True):
    """What became of a frozen pod's callers. Times are seconds since the pod froze."""

    held: float
    """For how long it was frozen."""
    tolerance: float
    """For how long the policy allows callers to fail."""
    callers_failed: float | None = None
    """Until when callers were sent to it: the last failed request. 0 if none failed, and None if
    requests were not measured."""
    left_service: float | None = None
    """When it left its Service; None if it was not seen to."""
    stayed: bool = False
    """Whether it was seen in its Service all the time."""
    promised: float | None = None
    """By when its readiness probe should notice; None if it has no probe that can."""
    restarted: bool = False
    """Whether the freeze ended because the container did, as after a failed liveness probe."""

    @property
    def is_too_short(self) -> bool:
        """Whether it thawed before its tolerance was used up, so that no caller could fail."""
        return not self.restarted and self.held < self.tolerance - FREEZE_ROUNDING


KEPT_ROLE = "the frozen leader kept its role, so nothing failed over"
"""A ``Failover.why``. Stored kills have no other sign of this case: don't reword it."""


class Failover(Struct, frozen=True, rename="camel", omit_defaults=True):
    """How a workload replaced the leader that was killed. Times are seconds since the kill."""

    seconds: float | None = None
    """When there was a leader again; None if that was not seen."""
    leaderless: float = 0.0
    """Until when it was seen to have no new leader."""
    lease: float | None = None
    """The Lease's duration; None if the leader is known by a label."""
    tolerance: float = 30.0
    """The policy's tolerance: how long a failover may take where there is no Lease."""
    successor: str | None = None
    """The name of the pod that led next."""
    is_victim: bool = False
    """Whether that is the victim itself, restarted or thawed, and not another pod."""
    kept: float = 0.0
    """Until when the victim was seen to renew its Lease, as during a preStop hook. The workload
    had a leader until then."""
    is_label_stale: bool = False
    """Whether the crashed victim had the leader's labels all the time. ``seconds`` is then only
    when it was Ready again: it may have led much later, or never."""
    why: str | None = None
    """In a few words, why it was not measured."""

    @property
    def was_freeze_too_short(self) -> bool:
        """Whether the leader thawed before any other pod had to take over."""
        return self.why == KEPT_ROLE


class Hurt(Struct, frozen=True, omit_defaults=True):
    """Another workload that was calm before a kill, and was not during it."""

    workload: str
    """``namespace/Kind/name``."""
    unready: int = 0
    """How many of its pods lost readiness."""
    restarts: int = 0
    """How often its containers restarted."""
    calm: int = 0
    """For how many seconds before the kill none of its pods had changed, or it had no such errors.
    0 if something else may explain its errors."""
    errors: int = 0
    """How many real requests to it failed, if that was more than the kill explains."""
    has_hung: bool = field(default=False, name="hasHung")
    """Whether it is a :class:`HungCaller`, whose ``errors`` are test requests. Never stored."""
    revision: tuple[str, str, str] | None = None
    """The first fields of its ``Revision``; None if that is unknown. Release 0.6.0 would take a
    fourth for damage."""
    is_specific: bool = field(default=False, name="isSpecific")
    """Whether its errors point at this victim: chaosd's own requests failed too, or it had none in
    most kills of others, nor at that time the day before."""
    template_hash: str = field(default="", name="templateHash")
    """The last field of its ``Revision``."""


class Bystanders(Struct, frozen=True, omit_defaults=True):
    """What happened to other workloads at the same time as a kill."""

    watched: int = 0
    """How many calm workloads were compared before and after."""
    hurt: tuple[Hurt, ...] = ()
    """At most :data:`MAX_HURT` of those that were hurt."""
    more: int = 0
    """How many more were hurt."""
    seconds: int = 0
    """The time between the two reads."""
    why: str | None = None
    """In a few words, why some or all were not measured."""
    counted: int = 0
    """Of how many Services real requests were counted too, some minutes later. Releases up
    to 0.5.0 counted workloads."""
    counted_seconds: int = field(default=0, name="countedSeconds")
    """For how long they were counted if the kill should cost no errors, else 0."""
    namespaces: tuple[str, ...] = ()
    """The namespaces in which every workload was watched, except for victims and Jobs."""


class Burst(Struct, frozen=True, array_like=True):
    """Tries that failed close together: the times of the first and the last, and how many."""

    first: float
    last: float
    count: int

    @property
    def seconds(self) -> float:
        """From the first failure to the last."""
        return round(self.last - self.first, 1)


class Moments(Struct, frozen=True, omit_defaults=True):
    """When samples showed what, in seconds since the kill began; None if it was not seen.

    Endpoints are read twice a second at most, so a change in them came up to one read earlier.
    """

    hit: float | None = None
    """By when the workload's first pod was told to stop, had crashed or was frozen."""
    tried: float | None = None
    """The last try of the Service."""
    failures: tuple[Burst, ...] = ()
    """The tries that the Service check counts as failed."""
    outage: tuple[float, float] | None = None
    """From when to when the Service had no serving pod, if that was long enough to count."""
    accepted: float | None = None
    """The last connection that the victim accepted."""
    refused: float | None = None
    """The first one that it refused for good."""
    left: float | None = None
    """When the victim was first seen outside its Service."""
    rejoined: float | None = None
    """When it was first seen in it again, after a crash or a freeze."""
    ended: float | None = None
    """When the victim was first seen to have ended."""
    successor: float | None = None
    """When its successor was first seen Ready."""
    serving: float | None = None
    """The first try that its successor answered."""
    stranded: Burst | None = None
    """The requests that the victim's proxy failed after its application had stopped."""
    over_limit: float | None = field(default=None, name="overLimit")
    """When the Service check had seen enough to fail. A failed check may lack it."""

    def failing_from(self, at: float) -> float | None:
        """Return the first time from ``at`` on at which tries failed, or no pod served."""
        spans = [(burst.first, burst.last) for burst in self.failures]
        spans += [self.outage] if self.outage else []
        return min((max(first, at) for first, last in spans if last >= at), default=None)


class KeptConnection(Struct, frozen=True, rename="camel", omit_defaults=True):
    """What requests on one open connection to the victim met, as a client with a pool sends them.

    Times are seconds since the kill began.
    """

    tries: int = 0
    failed: int = 0
    """How many got no 2xx, whatever the reason, except for the ``excused`` ones."""
    excused: int = 0
    """How many got a 503 from a stopping application's readiness path."""
    failures: Burst | None = None
    """The longest run of failed requests."""
    error: str = ""
    """What the first request of that run got."""
    proxy_errors: Burst | None = None
    """The longest run of errors that a proxy is known to have sent in the application's place."""
    has_hung: bool = False
    """Whether chaosd gave up on a request, so that the end of the failures is unknown."""
    may_be_unready: bool = False
    """Whether all failures were 503s of the readiness path, from an unknown sender."""
    own_errors: Burst | None = None
    """The application's own 5xx for the owner's path, after which it never served again."""


class DoorCause(OpenEnum):
    """Why a front door was not checked. It has the reasons that change the next step."""

    NO_PATH = "noPath"
    NO_REQUESTS = "noRequests"
    """The Service check can't request a path either."""
    NOT_LISTED = "notListed"
    OTHER_SERVICE = "otherService"
    """The balancer uses another Service or port than the one that is checked."""
    UNCLEAR_ROUTE = "unclearRoute"
    RIVAL = "rivalRoute"
    BYPASSED = "bypassed"
    """A pod's requests to the Service's address never reach its balancer."""
    FAILS_BEFORE = "failsBefore"
    CACHE = "cache"
    REFUSED = "refused"
    """The host answered 403 or 429."""
    TOO_MANY_PODS = "tooManyPods"
    READINESS_PATH = "readinessPath"
    """The readiness probe's path failed while the victim ran, which may be its own answer."""
    INCONCLUSIVE = "inconclusive"


class DoorResult(Struct, frozen=True, rename="camel", omit_defaults=True):
    """What requests through a load balancer met. Times are seconds since the eviction."""

    route: str = ""
    """Such as "Ingress web". Empty if none was chosen."""
    served: Served = Served.NOT_MEASURED
    why: str | None = None
    """In a few words, why it was not measured."""
    cause: DoorCause | None = None
    pods: int = 0
    """How many pods shared the requests."""
    tries: int = 0
    failed: int = 0
    slow: int = 0
    """How many succeeded only after 0.9 s, as when a proxy retries. They are not judged."""
    failures: tuple[Burst, ...] = ()
    tried: float | None = None
    """The last request."""
    ended: float | None = None
    """When the victim was first seen to have ended."""
    other: str | None = None
    """Another balancer of the same pods, which was not checked."""
    is_url: bool = False
    """Whether a person gave the URL, so that nothing ties it to the workload."""
    together: int | None = None
    """How many failed in groups of three or more. None if nothing failed, or if that wasn't
    recorded."""
    status: int | None = None
    """The status of most of the victim's failures, unless it is a balancer's 502, 503 or 504."""
    is_health_check: bool = False
    """Whether that person's URL has the path of a probe."""

    @property
    def seconds(self) -> float:
        """From the first failure to the last."""
        return round(self.failures[-1].last - self.failures[0].first, 1) if self.failures else 0.0


class Shown(Struct, frozen=True, omit_defaults=True):
    """What a kill showed about its workload."""

    weaknesses: tuple[Weakness, ...] = ()
    passed: dict[str, str] = {}
    """The weaknesses that it doesn't have, by code, with what was seen instead."""
    blind: str = ""
    """Why connections to its pods couldn't be measured."""
    unknown: dict[str, str] = {}
    """The weaknesses that could not be ruled out, by code, with the reason."""
    checks: dict[str, ServiceCheck] = {}
    """The Service check of each workload that lost a pod, by ``namespace/Kind/name``. A missing one
    was not measured."""
    outage: ServiceCheck | None = None
    """The Service check of a failure that must cost an outage: the loss of the leader, or of all
    pods. It is reported and not judged, so it is kept out of ``checks``."""
    freeze: FrozenPod | None = None
    """None unless a pod was frozen and its Service was watched."""
    failover: Failover | None = None
    """None unless the leader was killed, and until the failover was measured."""
    bystanders: Bystanders | None = None
    """None until other workloads were compared."""
    moments: dict[str, Moments] = {}
    """The moments behind each Service check, by ``namespace/Kind/name``."""
    witnesses: dict[str, Witnessed] = {}
    """What the witness of each workload that was hit showed, by ``namespace/Kind/name``."""
    cut: CutOff | None = None
    """None unless a pod was cut off. The ledger has it in the intent: read ``shown_so_far``."""
    cut_pod: CutPod | None = field(default=None, name="cutPod")
    """None unless that pod was watched."""
    ignored: tuple[str, ...] = ()
    """What is wrong with the first few labels and annotations that had no effect."""
    front_door: DoorResult | None = field(default=None, name="frontDoor")
    """None unless ``frontDoor`` is configured, and an evicted pod may have a load balancer."""
    callers: RealCallers | None = None
    """None unless a pod was frozen and its callers were recorded."""
    container: HitContainer | None = None
    """None unless one of several containers was crashed or frozen, and the kill was measured."""
    alternative: Alternative | None = None
    """None unless another of the pod's containers may be the application."""
    kept: KeptConnection | None = None
    """None unless the victim got such requests, and they were recorded."""
    real_errors: dict[str, RealErrors] = field(default_factory=dict, name="realErrors")
    """By ``namespace/Kind/name``. Only releases up to 0.4.0 store it, in place of ``traffic``."""
    traffic: dict[str, Counted] = {}
    """What gateways and meshes counted of each workload, by ``namespace/Kind/name``."""

    @property
    def traffic_due(self) -> int | None:
        """By how many seconds after the kill real traffic is counted; None unless it is awaited."""
        return max((each.due for each in self.traffic.values() if each.due), default=None)

    changes: dict[str, tuple[Change, ...]] = {}
    """What somebody else did to each workload while it was measured, by ``namespace/Kind/name``."""
    sampling: Sampling | None = None
    """Why a check is missing, if one is. None if that wasn't recorded."""
    check_settings: str | None = field(default=None, name="checkSettings")
    """For a crash or freeze, a hash of the policy's keys and the annotations that set its check."""

    @property
    def awaits_sampler(self) -> bool:
        """Whether its Service check has begun, and is neither stored nor known to be lost."""
        return self.sampling is Sampling.STARTED and not self.has_service_check

    kubernetes_api: ApiReads | None = field(default=None, name="kubernetesApi")
    """None unless the cluster's own etcd or an API server was hit, and reads were recorded."""

    @property
    def awaits_api_reads(self) -> bool:
        """Whether the Kubernetes API judges the kill, and that result isn't stored."""
        return self.kubernetes_api is not None and not self.kubernetes_api.is_final

    partial_drain: PartialDrain | None = field(default=None, name="partialDrain")
    """None unless the kill was a partial drain."""
    without_drain: bool = field(default=False, name="withoutDrain")
    """Whether a machine was rebooted or terminated with its pods on it."""
    cluster_dns: str | None = field(default=None, name="clusterDns")
    """The workload of cluster DNS, if all its pods were among those."""
    hung_callers: HungCallers | None = field(default=None, name="hungCallers")
    """None unless workloads without a pod on that machine got test requests too."""
    worker_freeze: FrozenPod | None = field(default=None, name="workerFreeze")
    """How long the freeze of a pod without callers lasted, if that was recorded."""

    @property
    def frozen_pod(self) -> FrozenPod | None:
        """The pod that was frozen, with or without a Service."""
        return self.freeze or self.worker_freeze

    @property
    def hung(self) -> tuple[HungCaller, ...]:
        """Those of them that kept failing."""
        return self.hung_callers.hung if self.hung_callers else ()

    @property
    def has_service_check(self) -> bool:
        """Whether the Service check has recorded its result."""
        return bool(self.checks or self.outage)

    def updated(self, newer: Shown) -> Shown:
        """Take over the fields that ``newer`` has. The parts of a kill are measured separately."""
        return structs.replace(
            self, **{name: value for name, value in structs.asdict(newer).items() if value}
        )
