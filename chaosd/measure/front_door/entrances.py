"""Decides where test requests through a load balancer go, and for how long chaosd may send them.

While a pod is evicted, chaosd calls its workload's *front door*: the load balancer or ingress that
users come through. The thread that sends those requests gets the address from an :class:`Entrance`,
and asks it every second whether to go on. There are two kinds:

- :class:`ListedRoute` finds a route in the cluster, among those that the platform team has listed
  under ``frontDoor`` in the configuration. Tenants can edit routes, so it keeps rereading them.
- :class:`GivenUrl` calls the URL that a person gave to ``chaosd try``, and trusts it.
"""

import math
from collections.abc import Mapping
from contextlib import suppress
from typing import Protocol

from chaosd.api_client.clock import ServerClock
from chaosd.calls import CallFailed
from chaosd.config.front_door import FrontDoor
from chaosd.k8s.pods import Pod
from chaosd.kill.measurement_plan import Subject
from chaosd.ledger.shown import DoorCause
from chaosd.measure.front_door.door import NotChecked, RoutesUnread, parse_url
from chaosd.measure.front_door.guard import may_connect
from chaosd.measure.front_door.search import FoundDoor, Search
from chaosd.measure.service.destination import Destination

REFRESH_SECONDS = 1.0
"""Seconds between two calls of ``refresh``."""
_REREAD_NAMESPACE_SECONDS = 2.0
_REREAD_CLUSTER_SECONDS = 20.0
_MAX_UNREAD_SECONDS = 6.0
"""Seconds after the last good read in which a failed one doesn't end the check."""


class Entrance(Protocol):
    """Says where requests go, and for how long they may. Its methods can raise NotChecked."""

    def find(self) -> FoundDoor | None:
        """Return the door to call; None if the workload seems to have no load balancer."""

    def may_connect(self, address: str) -> bool:
        """Whether chaosd may connect to an IP address that the door's name has resolved to."""

    def refresh(self) -> Mapping[str, Pod]:
        """Reread what permits requests. Return the workload's pods that haven't ended, by UID."""

    def is_permitted(self) -> bool:
        """Whether a request may be sent now. Any thread may ask."""

    def may_call_pod(self, uid: str) -> bool:
        """Whether this pod may be called directly, to see if it fails along with the door."""


class ListedRoute:
    """A route that the configuration allows chaosd to call.

    Requests go on only while the route, the Service and the owner's consent stay the same.
    ``destination`` watches the last two. The *consent* says which of the workload's pods have opted
    in to traffic from chaosd.
    """

    def __init__(
        self, search: Search, listed: FrontDoor, destination: Destination, clock: ServerClock
    ) -> None:
        self._search = search
        self._listed = listed
        self._destination = destination
        self._clock = clock
        self._found: FoundDoor | None = None
        # When the routes of the workload's namespace, and of all namespaces, were last read.
        # These are times of `clock.boot()`: seconds that never jump.
        self._namespace_read_at = self._cluster_read_at = -math.inf

    def find(self) -> FoundDoor | None:
        self._found = self._search.find(self._listed)
        self._namespace_read_at = self._cluster_read_at = self._clock.boot()
        return self._found

    def may_connect(self, address: str) -> bool:
        # A loopback address is allowed only if the pods have one too, as in the sandbox (chaosd's
        # simulated cluster).
        pods = self._destination.pods.values()
        return may_connect(address, next((pod.status.pod_ip for pod in pods if pod.ips), ""))

    def refresh(self) -> Mapping[str, Pod]:
        destination = self._destination
        try:
            self._reread_route()
        except RoutesUnread:
            # One failed read needn't end the test, but an unseen change must not go on for long.
            if self._clock.boot() > self._namespace_read_at + _MAX_UNREAD_SECONDS:
                raise
        if destination.recheck_due(REFRESH_SECONDS) <= self._clock.boot():
            destination.recheck()
        destination.read_endpoints(REFRESH_SECONDS)
        # The Service or the consent has changed, so requests may reach pods that haven't agreed.
        if destination.why_diverted:
            raise NotChecked(destination.why_diverted.text, DoorCause.INCONCLUSIVE)
        return destination.pods

    def _reread_route(self) -> None:
        """Search for the door again if that is due, and raise NotChecked if it has changed.

        If the changed route may not be called, as when its new host isn't listed, the search itself
        raises NotChecked, with its own reason.
        """
        now = self._clock.boot()
        if self._found is None or now < self._namespace_read_at + _REREAD_NAMESPACE_SECONDS:
            return
        # A route in any namespace can take the requests over, but listing all can take seconds.
        everywhere = now >= self._cluster_read_at + _REREAD_CLUSTER_SECONDS
        current = self._search.find(self._listed, everywhere=everywhere)
        if current is None or current.door != self._found.door:
            why = f"{self._found.door.route} changed during the check"
            raise NotChecked(why, DoorCause.INCONCLUSIVE)
        self._namespace_read_at = self._clock.boot()
        if everywhere:
            self._cluster_read_at = self._namespace_read_at

    def is_permitted(self) -> bool:
        return self._destination.is_permitted

    def may_call_pod(self, uid: str) -> bool:
        return self._destination.may_request(uid)


class GivenUrl:
    """A URL that a person chose for the workload ``subject``.

    Only the URL is called, and never a pod: on a laptop, a pod's IP may be another machine's.
    """

    def __init__(self, url: str, subject: Subject) -> None:
        self._url = url
        self._subject = subject
        self._pods = self._read_pods()

    def find(self) -> FoundDoor:
        # None: chaosd doesn't search for other balancers of the same pods.
        return FoundDoor(parse_url(self._url), None)

    def may_connect(self, address: str) -> bool:  # noqa: ARG002 - its user has chosen it
        return True

    def refresh(self) -> Mapping[str, Pod]:
        with suppress(CallFailed):  # the pod's end is then seen later
            self._pods = self._read_pods()
        return self._pods

    def _read_pods(self) -> dict[str, Pod]:
        # The consent comes with all of the workload's current pods. Only those are needed here.
        return {pod.uid: pod for pod in self._subject.read_consent().pods if not pod.finished}

    def is_permitted(self) -> bool:
        return True

    def may_call_pod(self, uid: str) -> bool:  # noqa: ARG002 - none may be called
        return False
