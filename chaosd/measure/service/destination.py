"""Where a Service leads while a kill is measured, and whether traffic may still go there.

Owners can change a Service, its EndpointSlices and their consent at any time. So a permission to
send lasts only seconds, and each read renews it. All times are on the boot clock.
"""

import math
from collections.abc import Iterator
from contextlib import suppress
from functools import cached_property, partial

from msgspec.structs import replace

from chaosd.api_client.api import Api
from chaosd.api_client.resources import ENDPOINT_SLICES, SERVICES
from chaosd.calls import CallFailed, Forbidden
from chaosd.k8s.owner_keys import CHECK_PATH, CHECK_SERVICE, SHUTDOWN_PROBE, SLOW_PATH
from chaosd.k8s.pinned import find_pins, may_be_pinned
from chaosd.k8s.pods import Pod
from chaosd.kill.measurement_plan import Subject, allows_measuring
from chaosd.ledger.shown import CheckCause, Method
from chaosd.measure.front_door.listing import read_routed_ports
from chaosd.measure.service.containers import ServingPod
from chaosd.measure.service.network_barrier import Barrier, Callee, read_barrier
from chaosd.measure.service.service_choice import choose_serving
from chaosd.measure.service.services import SERVICE_NAME_LABEL, Endpoint, Service, ServiceSlice
from chaosd.measure.service.siblings import Siblings
from chaosd.measure.service.traffic_choice import (
    Route,
    choose_route,
    describe_change,
    why_not_dialed,
)
from chaosd.measure.why import NOT_OPTED_IN, REMOTE, Why, blame_service

_SLICES_PER_PAGE = 100  # each has up to 100 endpoints, or 1,000 if the cluster is set up so
_MAX_ENTRIES = 20_000
"""Slices, endpoints and ports of one Service. Anybody in its namespace can write more."""
_PERMIT_SECONDS = 3.0
"""For how long traffic goes on when a read of the endpoints is overdue."""
_SLICE_LAG_SECONDS = 10.0
"""For how long a slice may miss that a pod is gone. In a drain, its controller is often behind."""
_PAUSE_PER_RECHECK = 5
"""The pause after a recheck is at least so many times its duration, to spare the API server."""


def describe_read_failure(what: str, error: CallFailed) -> str:
    """Describe a failed read in a few words, to be stored in the ledger."""
    cause = "permission denied" if isinstance(error, Forbidden) else "the API server failed"
    return f"chaosd could not {what}: {cause}"


class Destination:
    """The Service of a subject's pod, and the pods behind it.

    With ``connects``, single pods are connected to as well, even if the Service is not. The
    constructor can raise CallFailed.
    """

    def __init__(self, api: Api, subject: Subject, pod: ServingPod, *, connects: bool) -> None:
        self._api = api
        self._clock = api.clock
        self._subject = subject
        self._namespace = pod.namespace
        self._pod = pod
        self.siblings = Siblings(api, subject)
        read_routes = partial(read_routed_ports, api, pod.namespace)
        pins = self._read_pins()
        slices, services = self._list_slices(""), self._list_services()
        self.serving = choose_serving(pod, slices, services, subject, read_routes, pins)
        if subject.is_remote:
            self.serving = replace(self.serving, why_blind=REMOTE.text)
        elif subject.why_blind and not self.serving.why_blind:
            self.serving = replace(self.serving, why_blind=subject.why_blind)
        self.endpoints: list[Endpoint] = []
        """All endpoints of the Service, also those that are not pods."""
        self.ports: set[tuple[str, int | None]] = set()
        """The names and numbers of the endpoints' ports."""
        self.pods: dict[str, Pod] = {}
        """The workload's pods that had not ended at the last recheck, by UID."""
        self.why_diverted: Why | None = None
        """Why the measurement is over for good: what was true at its start no longer is."""
        self.why_unread: str | None = None
        """The last read that failed. Nothing is sent until all is read again."""
        self.checked_at = self._clock.boot()
        """Until when all was known to be as at the start."""
        self.read_at = self.checked_at
        """When the endpoints came."""
        self._known: dict[str, Pod] = {}  # `pods`, the siblings', and those only just gone
        self._behind: dict[str, Pod] = {}  # `pods` and the siblings'
        self._gone: dict[str, tuple[float, Pod]] = {}  # when a pod or its address was last known
        self._refusing: frozenset[str] = frozenset()
        self._service: Service | None = None
        self._recheck_took = 0.0
        self._is_in_doubt = False
        self._permitted_until = -math.inf
        self.route = Route()
        if self.serving.service:
            self._read_slices()
        self._needs_consent = connects and not self.serving.why_blind
        self.route = self._choose_route()
        self._permitted_until = self._clock.boot() + _PERMIT_SECONDS

    def _list_slices(self, service: str) -> Iterator[ServiceSlice]:
        """List the EndpointSlices of a Service, or of the whole namespace for ""."""
        labels = f"{SERVICE_NAME_LABEL}={service}" if service else ""
        for page in self._api.pages(
            ENDPOINT_SLICES, self._namespace, ServiceSlice, labels=labels, limit=_SLICES_PER_PAGE
        ):
            yield from page

    def _list_services(self) -> Iterator[Service]:
        """List the namespace's Services, if that is possible. The endpoints still tell without."""
        with suppress(CallFailed):
            for page in self._api.pages(SERVICES, self._namespace, Service):
                yield from page

    def _read_pins(self) -> dict[str, list[str]]:
        """Name the Services that are pinned to each pod of the workload, by its UID."""
        pods = self._subject.as_drawn.pods
        if not any(map(may_be_pinned, pods)):
            return {}
        services = ((each.name, each.spec.selector or {}) for each in self._list_services())
        return find_pins(services, pods)

    def _read_slices(self) -> None:
        name = self.serving.service
        endpoints: list[Endpoint] = []
        ports: set[tuple[str, int | None]] = set()
        entries = 0
        for part in self._list_slices(name):
            entries += 1 + len(part.endpoints or ()) + len(part.ports or ())
            if entries > _MAX_ENTRIES:
                self.why_diverted = blame_service(name, "has too many endpoints or ports to follow")
                return
            endpoints += part.endpoints or ()
            ports |= {(port.name or "", port.port) for port in part.ports or ()}
        self.endpoints = endpoints
        self.ports = ports
        self.read_at = self._clock.boot()

    def _read_service(self) -> Service | None:
        return self._api.find(SERVICES, self._namespace, self.serving.service, Service)[1]

    def _choose_route(self) -> Route:
        served = self.serving
        why = None
        if self._subject.is_remote:
            why = REMOTE
        elif self._subject.silent:
            why = NOT_OPTED_IN
        elif served.why_blind and not served.port:
            why = Why(served.why_blind, CheckCause.NO_PORT if served.service else None)
        else:
            try:
                self._service = self._read_service()
            except CallFailed as error:
                is_denied = isinstance(error, Forbidden)
                cause = CheckCause.SERVICE_FORBIDDEN if is_denied else CheckCause.SERVICE_UNREAD
                why = Why(describe_read_failure(f"read Service {served.service}", error), cause)
        if self._service or self._needs_consent:
            self.why_diverted = self._read_consent() or self.why_diverted
        if self._service is None:
            return Route.unused(
                why or Why(f"there is no Service {served.service}", CheckCause.UNSUITABLE_SERVICE)
            )
        if self._refusing:
            return Route.unused(NOT_OPTED_IN)
        if why := self._find_siblings():
            return Route.unused(why)
        if misrouted := self._why_not_dialed(self._service):
            return Route.unused(misrouted)
        route = choose_route(
            self._subject, served, self._service, self.endpoints, self._known.values()
        )
        self._needs_consent |= route.method is not Method.ENDPOINTS
        return route

    def _find_siblings(self) -> Why | None:
        """Read the other workloads behind the Service. Says why they rule out traffic."""
        name = self.serving.service
        try:
            self.siblings.find(each for each in self.endpoints if each.uid not in self._known)
        except CallFailed as error:
            why = describe_read_failure(f"read all workloads behind Service {name}", error)
            return Why(why, CheckCause.SERVICE_UNREAD)
        if objection := self.siblings.objection:
            return Why(f"Service {name} {objection}", CheckCause.SIBLING_REFUSES)
        self._behind |= self.siblings.pods
        self._known |= self.siblings.pods
        return None

    @cached_property
    def barrier(self) -> Barrier | None:
        """The NetworkPolicy in the way of the port, if any. The first use reads them."""
        served = self.serving
        if not (self._service and self._subject.origin):
            return None
        pods = (self._pod, *self.siblings.examples)
        callee = Callee(pods, served.port, served.service, self._service.spec.selector or {})
        return read_barrier(self._api, self._subject.origin, callee)

    def _read_consent(self) -> Why | None:
        """Read the workload and its pods. Says why its owner no longer allows the measurement."""
        consent = self._subject.read_consent()
        if self.route.method is not Method.ENDPOINTS:
            self.siblings.recheck()
        # A slice lists a pod for a moment longer than it exists.
        leaving = {endpoint.uid for endpoint in self.endpoints if endpoint.is_terminating}
        lingering = self._known.keys() & (leaving | self._behind.keys())
        # A pod that has ended keeps its address in its status, but another pod can get it.
        self.pods = {pod.uid: pod for pod in consent.pods if not pod.finished}
        self._behind = self.pods | self.siblings.pods
        known = {uid: self._known[uid] for uid in lingering} | {
            uid: pod for uid, pod in self._behind.items() if pod.ips
        }
        now = self._clock.boot()
        self._gone = {
            uid: (at, pod) for uid, (at, pod) in self._gone.items() if now - at < _SLICE_LAG_SECONDS
        } | {
            uid: (now, pod)
            for uid, pod in self._known.items()
            if uid not in known or known[uid].ips != pod.ips  # as after a reboot of its node
        }
        self._known = known
        self._refusing = consent.refusing
        if consent.annotations is None:
            return None
        if not allows_measuring(consent.annotations):
            return Why(f"its annotation {SHUTDOWN_PROBE} turned the check off")
        if self._subject.path not in (None, consent.annotations.get(CHECK_PATH)):
            return Why(f"its annotation {CHECK_PATH} changed during the check")
        if self._subject.slow_path not in (None, consent.annotations.get(SLOW_PATH)):
            return Why(f"its annotation {SLOW_PATH} changed during the check")
        if self._subject.service != consent.annotations.get(CHECK_SERVICE):
            return Why(f"its annotation {CHECK_SERVICE} changed during the check")
        return None

    def _why_not_dialed(self, service: Service) -> Why | None:
        served = self.serving
        pods = (*(pod for _, pod in self._gone.values()), *self._known.values())
        why = self.siblings.objection or why_not_dialed(service, self.endpoints, pods)
        if any(name == served.port_name and port != served.port for name, port in self.ports):
            why = why or f"also leads to a port other than {served.port}"
        return blame_service(service.name, why) if why else None

    @property
    def is_permitted(self) -> bool:
        """Whether traffic may be sent now. Any thread may ask."""
        if self._subject.is_remote:
            return False
        return self.why_diverted is None and self._clock.boot() < self._permitted_until

    def may_connect(self, uid: str) -> bool:
        """Whether this pod of the workload may be connected to now."""
        if uid in self.siblings.uids:
            return False
        return self.is_permitted and uid in self._known and uid not in self._refusing

    def may_request(self, uid: str) -> bool:
        """Like :meth:`may_connect`, but never for a pod that is gone and still listed."""
        return self.may_connect(uid) and uid in self.pods

    def read_endpoints(self, interval: float) -> bool:
        """Read the endpoints, and return whether they still show what callers of the workload get.

        The next read is due in ``interval`` seconds.
        """
        if self.why_diverted:
            return False
        started = self._clock.boot()
        before = self._targets()
        try:
            self._read_slices()
        except CallFailed as error:
            self._doubt(f"read the endpoints of Service {self.serving.service}", error)
            return False
        if self._is_in_doubt or self._targets() != before:
            self.recheck()
        else:
            self._divert_if_misrouted()
        if not self._is_as_at_start:
            return False
        self._permitted_until = started + interval + _PERMIT_SECONDS
        return True

    @property
    def _is_as_at_start(self) -> bool:
        return not (self.why_diverted or self._is_in_doubt)

    def _targets(self) -> set[tuple[str, tuple[str, ...] | None]]:
        return {(endpoint.uid, endpoint.addresses) for endpoint in self.endpoints}

    def recheck_due(self, interval: float) -> float:
        """When to :meth:`recheck` if that is wanted every ``interval`` seconds; inf for never."""
        if not self._is_as_at_start or not (self._service or self._needs_consent):
            return math.inf
        return self.checked_at + max(interval, _PAUSE_PER_RECHECK * self._recheck_took)

    def recheck(self) -> None:
        """Read the Service and the workload again, and compare them with those at the start."""
        if self.why_diverted:
            return
        started = self._clock.boot()
        refusing = self._refusing
        what = f"read Service {self.serving.service}"
        try:
            if self._service:
                self.why_diverted = describe_change(
                    self._service, self._read_service(), self.serving
                )
            what = "read its pods"
            if self._needs_consent and not self.why_diverted:
                self.why_diverted = self._read_consent()
        except CallFailed as error:
            self._doubt(what, error)
            return
        if not self.why_diverted and not self._refusing <= refusing:
            self.why_diverted = Why(
                "one of its pods was vetoed or lost its opt-in during the check"
            )
        self._divert_if_misrouted()
        if not self.why_diverted:
            self._is_in_doubt = False
            self.checked_at = started
            self._recheck_took = self._clock.boot() - started

    def _divert_if_misrouted(self) -> None:
        if self.why_diverted or self._service is None or self.route.method is Method.ENDPOINTS:
            return
        if why := self._why_not_dialed(self._service):
            self.why_diverted = Why(f"since the check began, {why}")

    def _doubt(self, what: str, error: CallFailed) -> None:
        self._permitted_until = -math.inf
        self._is_in_doubt = True
        self.why_unread = describe_read_failure(what, error)
