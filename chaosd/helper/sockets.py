"""Lists the TCP connections that others have opened to a pod. No payload is read."""

import struct
from collections.abc import Iterator
from ipaddress import IPv4Address, IPv6Address
from pathlib import Path
from typing import NamedTuple

_ESTABLISHED = "01"
_CLOSE_WAIT = "08"
_LISTEN = "0A"
"""States of the kernel's tcp_states.h, as /proc/net/tcp writes them."""


class Peer(NamedTuple):
    """A caller's address as /proc writes it, and the pod's port that it calls."""

    hex_address: str
    port: int

    @property
    def address(self) -> str:
        """The usual form of the address. /proc has words of 32 bits in the machine's byte order."""
        words = struct.iter_unpack(">I", bytes.fromhex(self.hex_address))
        packed = b"".join(struct.pack("=I", *word) for word in words)
        if len(packed) == 4:
            return str(IPv4Address(packed))
        address = IPv6Address(packed)
        return str(address.ipv4_mapped or address)


class Connection(NamedTuple):
    """One connection. ``inode`` is 0 until the server accepts it, and ``unread`` is in bytes."""

    peer: Peer
    inode: int
    unread: int
    is_open: bool


def is_on_host_network(proc: Path, pid: int) -> bool:
    """Whether a process shares the network of the node's first process. Raises OSError.

    Reading ``ns/net`` would take CAP_SYS_PTRACE. But each network's table has an inode of its own.
    """
    return (proc / str(pid) / "net/tcp").samefile(proc / "1/net/tcp")


def read_tables(proc: Path, pid: int) -> Iterator[str]:
    """Stream the rows of the TCP sockets in a process's network (proc_pid_net(5)). Raises OSError.

    While sockets come and go, the kernel may skip or repeat a row.
    """
    for name in ("tcp", "tcp6"):
        table = proc / str(pid) / "net" / name
        if name == "tcp" or table.exists():  # a kernel may have no IPv6
            with table.open() as rows:
                next(rows, None)
                yield from rows


def parse_connections(rows: Iterator[str]) -> Iterator[Connection]:
    """The connections from other addresses to ports on which the pod listens. Raises ValueError."""
    listening = set()
    for row in rows:
        _, local, remote, state, queues, _, _, _, _, inode, _ = row.split(maxsplit=10)
        own_address, _, port = local.partition(":")
        if state == _LISTEN:  # those come first in each table
            listening.add(port)
        elif state in (_ESTABLISHED, _CLOSE_WAIT) and port in listening:
            address = remote.partition(":")[0]
            if address != own_address:
                peer = Peer(address, int(port, 16))
                unread = int(queues.partition(":")[2], 16)
                yield Connection(peer, int(inode), unread, state == _ESTABLISHED)
