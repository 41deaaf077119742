"""Free ports for programs that need theirs before they listen."""

import os
import random
import socket
from collections.abc import Iterator
from contextlib import ExitStack
from functools import cache
from itertools import cycle, repeat
from pathlib import Path

_OURS = Path("/proc/sys/net/ipv4/ip_local_port_range")
_USUALLY = 32_768
_ROOMY = 4096


def steady_ports(count: int) -> list[int]:
    """Ports on loopback that nobody listens on, and that the system gives to nobody else.

    One out of the system's own range (ip(7), ip_local_port_range) might become somebody else's
    before it is listened on, or while whoever listens there is down: a server's that asks for any
    port, or the near end of a connection.
    """
    with ExitStack() as stack:
        ports: list[int] = []
        while len(ports) < count:
            taken = stack.enter_context(socket.socket())
            try:
                taken.bind(("127.0.0.1", next(_candidates())))
            except OSError:
                continue
            ports.append(taken.getsockname()[1])
        return ports


@cache
def _candidates() -> Iterator[int]:
    """This worker's share of the ports, in turn: one that was handed out may still look free."""
    lowest = int(_OURS.read_text().split()[0]) if _OURS.exists() else _USUALLY
    if lowest < _ROOMY:  # the system's own range leaves hardly any, so let it choose
        return repeat(0)
    worker = int(os.environ.get("PYTEST_XDIST_WORKER", "0").removeprefix("gw"))
    workers = int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", "1"))
    share = range(lowest // 2 + worker, lowest, workers)
    return cycle(random.SystemRandom().sample(share, len(share)))
