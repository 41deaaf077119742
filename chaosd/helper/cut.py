"""Drops the packets between one pod and its peers for a while.

Nothing has to be undone. The kernel ends the cut when this process dies, or its time is up.
"""

import socket
from collections.abc import Callable, Sequence
from contextlib import closing
from typing import NamedTuple

from chaosd.helper.holding import EndedBy, GaveUp, answer_probe, bind_ready_port
from chaosd.helper.network import Address, enter_pod, read_own_ports
from chaosd.helper.nft import Table
from chaosd.helper.processes import Refused
from chaosd.helper.report import write_report
from chaosd.helper.rules import Peer, build_rules
from chaosd.helper.world import World

_HOLD_CHECK_SECONDS = 0.1


class CutOrder(NamedTuple):
    """Cut the pod that has this ``container`` and ``address`` off from ``peers``."""

    container: str
    address: Address
    peers: Sequence[Peer]
    seconds: int


def cut(world: World, order: CutOrder, check_time: Callable[[], None]) -> str:
    """Carry out a cut, and return the report. Raises Ended.

    ``check_time`` raises Refused outside of the order's time window.
    """
    # First, so that the port stays in the helper's own network.
    with bind_ready_port(world.ready_address) as port:
        try:
            enter_pod(world.proc, order.container, order.address)
            own_ports = read_own_ports(world.proc)
            table = Table()
        except OSError as error:
            raise Refused(f"nothing was cut: {error}") from None
        with closing(table):
            if world.sleep(0):
                raise Refused("it was told to end before it began")
            check_time()
            try:
                table.create(build_rules(table.name, order.peers, own_ports, order.seconds))
                return _hold(world, table, order.seconds, port)
            except OSError as error:
                raise GaveUp(f"the cut may have begun, and was ended: {error}") from None


def _hold(world: World, table: Table, seconds: int, port: socket.socket) -> str:
    began_at = world.now()
    since = world.monotonic()
    write_report(world, stoppedAt=began_at)
    port.listen()
    ended_by = _wait(world, table, since + seconds, port)
    packets = table.count_dropped()  # the counter goes with the table
    held = round(min(world.monotonic() - since, seconds), 3)
    return write_report(
        world,
        stoppedAt=began_at,
        heldSeconds=held,
        endedBy=ended_by,
        packets=packets,
        message=f"cut the pod off for {held:.1f} s",
    )


def _wait(world: World, table: Table, until: float, port: socket.socket) -> EndedBy:
    while (left := until - world.monotonic()) > 0:
        if world.sleep(min(left, _HOLD_CHECK_SECONDS)):
            return EndedBy.SIGNAL
        if not table.is_held:
            return EndedBy.ERROR
        answer_probe(port)
    return EndedBy.HOLD
