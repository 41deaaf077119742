"""What the freeze helper reports of a pod's sockets. Times are seconds since the pod froze."""

from ipaddress import ip_address
from typing import Annotated

import msgspec
from msgspec import Meta, Struct

from chaosd.http import UNREADABLE

HOST_NETWORK = "hostNetwork"
"""A ``Summary.problem``."""
_Seconds = Annotated[float, Meta(ge=0, le=1_000_000)]


class Peer(Struct, frozen=True, rename="camel"):
    """The accepted connections from one address to one ``port`` that had a request unread."""

    address: str
    port: Annotated[int, Meta(ge=0, le=65535)]
    first_sent: _Seconds
    sends: int = 0
    """In how many reads the unread bytes had grown by a call."""
    last_sent: _Seconds | None = None
    closed: _Seconds | None = None
    queued_until: _Seconds | None = None
    sends_on_one: int | None = None
    """The most ``sends`` on a single connection, if that is fewer."""

    @property
    def is_multiplexed(self) -> bool:
        """Whether the peer sent again on a connection that had no answer yet. HTTP/1.1 doesn't."""
        return (self.sends if self.sends_on_one is None else self.sends_on_one) > 1

    def __post_init__(self) -> None:
        # It goes into a field selector. An IPv6 zone could have any text.
        ip_address(self.address.replace("%", "/"))


class Summary(Struct, frozen=True, rename="camel"):
    """The ``peers``, as far as the sockets were read: ``until`` then."""

    until: _Seconds = 0.0
    longest_gap: _Seconds = 0.0
    peers: tuple[Peer, ...] = ()
    left_out: int = 0
    left_out_closed: _Seconds | None = None
    """By when all the peers that didn't fit had closed; None if one had not."""
    problem: str | None = None


class _Report(Struct, frozen=True):
    sockets: Summary | None = None


_REPORTS = msgspec.json.Decoder(_Report)


def parse_summary(report: str) -> Summary | None:
    """Read the summary in a helper's termination message; None if it is missing or damaged."""
    try:
        return _REPORTS.decode(report).sockets
    except UNREADABLE:
        return None
