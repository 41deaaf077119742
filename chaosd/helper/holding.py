"""What the orders that last share: the helper's pod is Ready while their fault is in effect."""

import socket
from contextlib import suppress
from enum import StrEnum

from chaosd.helper.processes import Ended, Refused

MAX_HOLD_SECONDS = 300


class GaveUp(Ended):
    """The fault began, or may have, but not for the hold. It is over."""

    code = 5


class EndedBy(StrEnum):
    """Why a fault ended."""

    HOLD = "hold"
    SIGNAL = "signal"
    CONTAINER_ENDED = "containerEnded"
    RESUMED = "resumed"
    ERROR = "error"


def bind_ready_port(address: tuple[str, int]) -> socket.socket:
    """Take the port of the readiness probe, which refuses connections until it listens."""
    both_families = not address[0] and socket.has_dualstack_ipv6()
    port = socket.socket(socket.AF_INET6 if both_families else socket.AF_INET)
    try:
        if both_families:
            port.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
        port.setblocking(False)
        port.bind(address)
    except OSError as error:
        port.close()
        raise Refused(f"port {address[1]} can't be opened: {error}") from None
    return port


def answer_probe(port: socket.socket) -> None:
    """Accept the kubelet's connection, if one waits."""
    with suppress(OSError):
        port.accept()[0].close()
