"""The requests to a front door. Each has its own connection, and no redirect is followed."""

import re
import socket
from collections.abc import Callable
from contextlib import closing
from http import HTTPStatus
from itertools import cycle, product

from msgspec.structs import replace

from chaosd.http import Deadline, describe_os_error
from chaosd.ledger.shown import DoorCause
from chaosd.measure.client.dial import LOCAL_ERRNOS, TIMEOUT
from chaosd.measure.client.http1 import HttpConnection
from chaosd.measure.client.proxy_errors import is_proxy_error
from chaosd.measure.front_door.check import REFUSALS
from chaosd.measure.front_door.door import Door, NotChecked
from chaosd.measure.shutdown.check import Sample

SLOW_SECONDS = 0.9
_CACHED = re.compile(
    rb"^(age:[ \t]*0*[1-9]|(x-cache|x-proxy-cache|(x-|cf-)?cache-status):.*(hit|stale|updating))",
    re.IGNORECASE | re.MULTILINE,
)


class Caller:
    """Calls one door. Any thread may ``send``."""

    def __init__(self, door: Door) -> None:
        self.door = door
        self._addresses = cycle([""])
        self.port = door.ports[0]
        self.slow: list[float] = []
        """When the requests were sent that succeeded, but slowly."""
        self.ended_by: NotChecked | None = None
        """An answer after which no request is sent."""

    def connect(self, may_connect: Callable[[str], bool]) -> None:
        """Resolve the name once, and keep addresses and a port that answer. Raises NotChecked."""
        families = _resolve(self.door.address)
        addresses = (address for family in families for address in family)
        if forbidden := next((each for each in addresses if not may_connect(each)), None):
            raise NotChecked(f"chaosd never calls {forbidden}", DoorCause.NOT_LISTED)
        failures = []
        for port, family in product(self.door.ports, families):
            self.port, self._addresses = port, cycle(family)
            tried = self.send(0.0) or Sample(0.0, "chaosd is out of sockets")
            if self.ended_by:
                raise self.ended_by
            if not tried.error:
                return
            failures.append(tried)
        raise failed_beforehand(self.door.route, max(failures, key=lambda each: each.status or 0))

    def send(self, at: float) -> Sample | None:
        """One request. None if it wasn't sent, or this process is out of resources."""
        if self.ended_by:
            return None
        deadline = Deadline(TIMEOUT)
        tls_host = self.door.host if self.port.tls else None
        address = next(self._addresses)
        try:
            with closing(HttpConnection(address, self.port.number, deadline, tls_host)) as http:
                status = http.get(self.door.authority(self.port), self.door.path, deadline)
                tried = self._judge(at, status, http.read_head(deadline))
                if not tried.error and TIMEOUT - deadline.left > SLOW_SECONDS:
                    self.slow.append(at)
                body = http.discard_rest(deadline)
                return replace(tried, is_from_proxy=is_proxy_error(status, body))
        except TimeoutError:
            return Sample(at, f"no answer from {address} within {TIMEOUT:g} s")
        except OSError as error:
            is_local = error.errno in LOCAL_ERRNOS
            return (
                None if is_local else Sample(at, f"{address}: {describe_os_error(error).lower()}")
            )

    def _judge(self, at: float, status: int, headers: bytes) -> Sample:
        host = self.door.host
        is_success = HTTPStatus.OK <= status < HTTPStatus.MULTIPLE_CHOICES
        if status in REFUSALS:
            self.ended_by = NotChecked(f"{host} answered {status}", DoorCause.REFUSED)
        elif is_success and _CACHED.search(headers) and not self.ended_by:
            self.ended_by = NotChecked(f"a cache answered for {host}", DoorCause.CACHE)
        return Sample(at, "" if is_success else f"status {status}", status)


def failed_beforehand(route: str, tried: Sample) -> NotChecked:
    """Later failures would prove nothing."""
    why = f"a request through {route} failed before the kill ({tried.error})"
    return NotChecked(why, DoorCause.FAILS_BEFORE)


def _resolve(name: str) -> list[list[str]]:
    """The addresses, by family. A zonal balancer reaches each pod from only one of them."""
    try:
        answers = socket.getaddrinfo(name, None, type=socket.SOCK_STREAM)
    except OSError as error:
        raise NotChecked(f"{name} could not be resolved", DoorCause.FAILS_BEFORE) from error
    by_family: dict[int, list[str]] = {}
    for family, *_, address in answers:
        by_family.setdefault(family, []).append(str(address[0]))
    return [*by_family.values()]
