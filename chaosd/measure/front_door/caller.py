"""The HTTP client that sends test requests through a workload's load balancer, its *front door*.

While chaosd evicts a pod, it calls :meth:`Caller.send` several times a second, and later judges the
samples that this returns. Each request is a GET on its own connection. Only a 2xx is a success, and
no redirect is followed.

Two answers end the test for good: a 403 or 429, because chaosd may have set off a firewall or a
rate limit, and an answer from a cache, because such requests don't reach the pods.
"""

import re
import socket
from collections.abc import Callable
from contextlib import closing
from http import HTTPStatus
from itertools import chain, cycle, product

from msgspec.structs import replace

from chaosd.http import Deadline, describe_os_error
from chaosd.ledger.shown import DoorCause
from chaosd.measure.client.dial import LOCAL_ERRNOS, TRY_TIMEOUT
from chaosd.measure.client.http1 import HttpConnection
from chaosd.measure.client.proxy_errors import is_proxy_error
from chaosd.measure.front_door.door import Door, NotChecked
from chaosd.measure.front_door.lag import REFUSALS
from chaosd.measure.shutdown.stop_and_start import Sample

_SLOW_SECONDS = 0.9
"""A success that takes longer may be a proxy's retry. Those are reported, but not judged."""
_CACHED = re.compile(
    rb"^(age:[ \t]*0*[1-9]|(x-cache|x-proxy-cache|(x-|cf-)?cache-status):.*(hit|stale|updating))",
    re.IGNORECASE | re.MULTILINE,
)
"""Response headers that show an answer from a cache."""


class Caller:
    """Calls one door. Call ``connect`` first. After that, any thread may ``send``."""

    def __init__(self, door: Door) -> None:
        self.door = door
        self._addresses = cycle([""])
        self.port = door.ports[0]
        self.slow_request_times: list[float] = []
        """When the requests were sent that succeeded, but slowly."""
        self.stop_reason: NotChecked | None = None
        """Set by an answer after which no more requests are sent."""

    def connect(self, may_connect: Callable[[str], bool]) -> None:
        """Resolve the door's name once, and keep the first port and IP family that get a 2xx.

        Raises NotChecked if none does, or if ``may_connect`` rejects any IP of the name.
        """
        families = _resolve(self.door.address)
        for address in chain.from_iterable(families):
            if not may_connect(address):
                raise NotChecked(f"chaosd never calls {address}", DoorCause.NOT_LISTED)
        failures = []
        for port, family in product(self.door.ports, families):
            # Requests take turns among the IPs: a zonal balancer reaches each pod from only one.
            self.port, self._addresses = port, cycle(family)
            tried = self.send(0.0) or Sample(0.0, "chaosd is out of sockets")
            if self.stop_reason:
                raise self.stop_reason
            if not tried.error:
                return
            failures.append(tried)
        # An HTTP status tells the owner more than a closed port does.
        clearest = max(failures, key=lambda failure: failure.status or 0)
        raise explain_baseline_failure(self.door.route, clearest)

    def send(self, at: float) -> Sample | None:
        """Send one request, and return its outcome with the time ``at``.

        Returns None if the test has ended, or if this process is out of resources.
        """
        if self.stop_reason:
            return None
        deadline = Deadline(TRY_TIMEOUT)
        tls_host = self.door.host if self.port.tls else None
        address = next(self._addresses)
        try:
            with closing(HttpConnection(address, self.port.number, deadline, tls_host)) as http:
                status = http.get(self.door.host_header(self.port), self.door.path, deadline)
                tried = self._judge_answer(at, status, http.read_head(deadline))
                if not tried.error and TRY_TIMEOUT - deadline.left > _SLOW_SECONDS:
                    self.slow_request_times.append(at)
                body = http.discard_rest(deadline)
                return replace(tried, is_from_proxy=is_proxy_error(status, body))
        except TimeoutError:
            return Sample(at, f"no answer from {address} within {TRY_TIMEOUT:g} s")
        except OSError as error:
            if error.errno in LOCAL_ERRNOS:  # chaosd's own trouble says nothing about the door
                return None
            return Sample(at, f"{address}: {describe_os_error(error).lower()}")

    def _judge_answer(self, at: float, status: int, headers: bytes) -> Sample:
        """Turn a response into a sample, and set ``stop_reason`` if it must end the test."""
        host = self.door.host
        is_success = HTTPStatus.OK <= status < HTTPStatus.MULTIPLE_CHOICES
        if status in REFUSALS:
            self.stop_reason = NotChecked(f"{host} answered {status}", DoorCause.REFUSED)
        elif is_success and _CACHED.search(headers) and not self.stop_reason:
            self.stop_reason = NotChecked(f"a cache answered for {host}", DoorCause.CACHE)
        return Sample(at, "" if is_success else f"status {status}", status)


def explain_baseline_failure(route: str, tried: Sample) -> NotChecked:
    """Build the reason to give up after a request has failed before the kill.

    Later failures would prove nothing.
    """
    why = f"a request through {route} failed before the kill ({tried.error})"
    return NotChecked(why, DoorCause.FAILS_BEFORE)


def _resolve(name: str) -> list[list[str]]:
    """Return the IPs of a name, in one list for IPv4 and one for IPv6. Raises NotChecked."""
    try:
        answers = socket.getaddrinfo(name, None, type=socket.SOCK_STREAM)
    except OSError as error:
        raise NotChecked(f"{name} could not be resolved", DoorCause.FAILS_BEFORE) from error
    by_family: dict[int, list[str]] = {}
    for family, *_, address in answers:
        by_family.setdefault(family, []).append(str(address[0]))
    return [*by_family.values()]
