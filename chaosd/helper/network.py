"""Enters the network namespace of one pod, and then gives up the means to enter another."""

import ctypes
import os
import socket
from contextlib import suppress
from ipaddress import IPv4Address, IPv6Address
from pathlib import Path

from chaosd.helper.members import read_member
from chaosd.helper.processes import Gone, Refused, list_pids

type Address = IPv4Address | IPv6Address

_PR_SET_NO_NEW_PRIVS = 38
_CAPABILITY_VERSION_3 = 0x20080522
_NET_ADMIN = 1 << 12
_TCP_LISTEN = "0A"
_MAX_OWN_PORTS = 1000


def call_libc(function: str, *arguments: object) -> None:
    """Call a function of the C library that returns 0 or sets errno. Raises OSError."""
    words = (ctypes.c_long(value) if isinstance(value, int) else value for value in arguments)
    if getattr(ctypes.CDLL(None, use_errno=True), function)(*words) != 0:
        number = ctypes.get_errno()
        raise OSError(number, f"{function}: {os.strerror(number)}")


def enter_pod(proc: Path, container: str, address: Address) -> None:
    """Enter a container's network, which must have the pod's ``address``. Raises Ended, OSError."""
    members = filter(None, (read_member(proc, pid, container) for pid in list_pids(proc)))
    oldest = min(members, default=None)
    if oldest is None:
        raise Gone(f"no process of container {container} runs here")
    with (proc / str(oldest.pid) / "ns/net").open("rb") as namespace:
        if read_member(proc, oldest.pid, container) != oldest:  # its pid may have been reused
            raise Gone(f"container {container} has ended by itself")
        for process, owner in (("1", "the node"), ("self", "this helper")):
            if os.path.samestat(os.fstat(namespace.fileno()), (proc / process / "ns/net").stat()):
                raise Refused(f"container {container} is on the network of {owner}")
        os.setns(namespace, os.CLONE_NEWNET)
    _keep_only_net_admin()
    family = socket.AF_INET if address.version == 4 else socket.AF_INET6
    with socket.socket(family, socket.SOCK_DGRAM) as trial:
        try:
            trial.bind((str(address), 0))
        except OSError:
            why = f"the network of container {container} doesn't have the pod's address {address}"
            raise Refused(why) from None


def _keep_only_net_admin() -> None:
    # Otherwise a child of root would get all capabilities of the container again.
    call_libc("prctl", _PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
    header = (ctypes.c_uint32 * 2)(_CAPABILITY_VERSION_3, 0)
    effective_and_permitted = (ctypes.c_uint32 * 6)(_NET_ADMIN, _NET_ADMIN)
    call_libc("capset", header, effective_and_permitted)


def read_own_ports(proc: Path) -> set[int]:
    """The TCP ports on which something in this network listens. Raises Refused and OSError."""
    ports = set()
    for name in ("tcp", "tcp6"):
        with suppress(FileNotFoundError), (proc / "self/net" / name).open() as sockets:
            next(sockets)
            for line in sockets:
                _, local, _, state, *_ = line.split()
                if state != _TCP_LISTEN:  # those come first, and millions may follow
                    break
                ports.add(int(local.rpartition(":")[2], 16))
    if len(ports) > _MAX_OWN_PORTS:
        raise Refused(f"the pod listens on more than {_MAX_OWN_PORTS} ports")
    return ports
