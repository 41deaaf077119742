"""The two ways in: a route that the platform team has listed, and a URL that a person gave."""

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
from chaosd.measure.front_door.search import Found, Search
from chaosd.measure.service.destination import Destination

INTERVAL = 1.0
"""Seconds between two calls of ``refresh``."""
_REREAD_OWN = 2.0
_REREAD_ALL = 20.0
_MAX_UNREAD = 6.0
"""Seconds after the last good read in which a failed one doesn't end the check."""


class Entrance(Protocol):
    """Says where requests go, and for how long they may. Its methods can raise NotChecked."""

    def find(self) -> Found | None:
        """None if the workload seems to have no load balancer."""

    def may_connect(self, address: str) -> bool:
        """Whether the door's name may stand for this IP address."""

    def refresh(self) -> Mapping[str, Pod]:
        """Read again what permits requests. Returns the pods that haven't ended, by UID."""

    def is_permitted(self) -> bool:
        """Whether a request may be sent now. Any thread may ask."""

    def may_control(self, uid: str) -> bool:
        """Whether this pod may be called directly, as a control."""


class ListedRoute:
    """Requests go on only while the route, the Service and the owner's consent stay the same."""

    def __init__(
        self, search: Search, listed: FrontDoor, destination: Destination, clock: ServerClock
    ) -> None:
        self._search = search
        self._listed = listed
        self._destination = destination
        self._clock = clock
        self._found: Found | None = None
        self._read_own = self._read_all = -math.inf

    def find(self) -> Found | None:
        self._found = self._search.find(self._listed)
        self._read_own = self._read_all = self._clock.boot()
        return self._found

    def may_connect(self, address: str) -> bool:
        pods = self._destination.pods.values()
        return may_connect(address, next((pod.status.pod_ip for pod in pods if pod.ips), ""))

    def refresh(self) -> Mapping[str, Pod]:
        destination = self._destination
        try:
            self._reread_route()
        except RoutesUnread:
            if self._clock.boot() > self._read_own + _MAX_UNREAD:
                raise
        if destination.recheck_due(INTERVAL) <= self._clock.boot():
            destination.recheck()
        destination.read_endpoints(INTERVAL)
        if destination.diverted:
            raise NotChecked(destination.diverted.text, DoorCause.INCONCLUSIVE)
        return destination.pods

    def _reread_route(self) -> None:
        now = self._clock.boot()
        if self._found is None or now < self._read_own + _REREAD_OWN:
            return
        everywhere = now >= self._read_all + _REREAD_ALL
        entry = self._search.find(self._listed, everywhere=everywhere)
        if entry is None or entry.door != self._found.door:
            why = f"{self._found.door.route} changed during the check"
            raise NotChecked(why, DoorCause.INCONCLUSIVE)
        self._read_own = self._clock.boot()
        if everywhere:
            self._read_all = self._read_own

    def is_permitted(self) -> bool:
        return self._destination.is_permitted

    def may_control(self, uid: str) -> bool:
        return self._destination.may_request(uid)


class GivenUrl:
    """Only the URL is called. On a laptop, the address of a pod may be another machine's."""

    def __init__(self, url: str, subject: Subject) -> None:
        self._url = url
        self._subject = subject
        self._pods = self._read_pods()

    def find(self) -> Found:
        return Found(parse_url(self._url), None)

    def may_connect(self, address: str) -> bool:  # noqa: ARG002 - its user has chosen it
        return True

    def refresh(self) -> Mapping[str, Pod]:
        with suppress(CallFailed):  # the pod's end is then seen later
            self._pods = self._read_pods()
        return self._pods

    def _read_pods(self) -> dict[str, Pod]:
        return {pod.uid: pod for pod in self._subject.read_consent().pods if not pod.finished}

    def is_permitted(self) -> bool:
        return True

    def may_control(self, uid: str) -> bool:  # noqa: ARG002 - none may be called
        return False
