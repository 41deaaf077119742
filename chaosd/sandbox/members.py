"""Runs real etcd members as the processes of the pods of the StatefulSet etcd/etcd.

Each pod has its own address in 127.0.0.0/8, all of which is local on Linux. So all members can use
the same ports, as in a real cluster.
"""

import os
import signal
import socket
import subprocess
import sys
import threading
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from itertools import product
from pathlib import Path
from typing import Self

import urllib3

from chaosd.sandbox.objects import Json, controller_of
from chaosd.sandbox.processes import Life

ETCD = "etcd"
"""The name of the namespace, the StatefulSet and its budget."""
_WORKLOAD = (ETCD, "StatefulSet", ETCD)
CLIENT_PORT = 2379
PEER_PORT = 2380
PROBE_SECONDS = 0.5
FAILURES = 6
"""Failed probes in a row before a Ready pod turns unready. It is enough to outlast an election."""
_MAX_FAILED_STARTS = 3
"""After this many starts in a row that never became healthy, a crash loop is reported."""
_MAX_LOG_BYTES = 10_000_000
"""A longer log is emptied when its member starts."""
_LAUNCHER = Path(__file__).with_name("launch.py")


class NoFreeNetwork(Exception):
    """etcd's ports are taken on all addresses that members could have."""


@dataclass
class Member:
    """One process, and how many probes in a row it has failed."""

    address: str
    process: subprocess.Popen[bytes]
    failures: int = FAILURES
    was_healthy: bool = False

    def kill(self) -> None:
        """SIGKILL, also for its children: the program may be a script around etcd."""
        if self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()


class Members:
    """The processes of the pods of etcd/etcd (see :class:`Processes`).

    ``count`` members are run by the program ``binary``, with their data and logs in ``folder``; the
    member etcd-N listens on ``NETWORK.N+1``, a network that no other sandbox has at the same time.
    They end with the ``with`` block, and with the thread that started them, however that ends.
    ``on_crash_loop`` gets the name and the log of the first member that fails to start repeatedly.
    Raises NoFreeNetwork.
    """

    def __init__(
        self,
        binary: Path,
        folder: Path,
        count: int = 3,
        on_crash_loop: Callable[[str, Path], None] | None = None,
    ) -> None:
        self.folder = folder
        self.running: dict[str, Member] = {}
        """By the UIDs of their pods."""
        folder.mkdir(parents=True, exist_ok=True)
        self.network, self._claim = _claim_network(count)
        self.addresses = {
            f"{ETCD}-{index}": f"{self.network}.{index + 1}" for index in range(count)
        }
        self._command = [sys.executable, "-I", "-S", str(_LAUNCHER), str(os.getpid()), str(binary)]
        self._failed_starts = Counter[str]()
        self._on_crash_loop = on_crash_loop
        self._ended = threading.Event()
        self._prober = threading.Thread(target=self._probe, name="etcd-probe", daemon=True)
        self._prober.start()

    @property
    def endpoints(self) -> list[str]:
        """The client URLs of the members."""
        return [f"http://{address}:{CLIENT_PORT}" for address in self.addresses.values()]

    def address(self, pod: Json) -> str:
        """The address of a member's pod; "" for every other pod."""
        owner = controller_of(pod)
        meta = pod["metadata"]
        if owner is None or (meta["namespace"], owner["kind"], owner["name"]) != _WORKLOAD:
            return ""
        # Nobody adds members, so nothing listens at the address of further replicas.
        return self.addresses.get(meta["name"], f"{self.network}.253")

    def run(self, pod: Json) -> Life:
        """Start the pod's member if it isn't started yet, and return its state."""
        name = pod["metadata"]["name"]
        uid = pod["metadata"]["uid"]
        if name not in self.addresses:
            return Life.STARTING
        if uid not in self.running:
            self.running[uid] = Member(self.addresses[name], self._start(name))
        member = self.running[uid]
        if member.process.poll() is not None:
            return Life.ENDED
        return Life.READY if member.failures < FAILURES else Life.STARTING

    def kill(self, pod: Json) -> None:
        """SIGKILL the pod's member, if it has one."""
        member = self.running.pop(pod["metadata"]["uid"], None)
        if member is not None:
            self._count_failed_start(pod["metadata"]["name"], member)
            member.kill()

    def _count_failed_start(self, name: str, member: Member) -> None:
        if member.was_healthy or member.process.poll() is None:
            self._failed_starts[name] = 0
            return
        self._failed_starts[name] += 1
        if self._on_crash_loop and self._failed_starts[name] == _MAX_FAILED_STARTS:
            self._on_crash_loop(name, self.folder / f"{name}.log")
            self._on_crash_loop = None

    def _start(self, name: str) -> subprocess.Popen[bytes]:
        address = f"http://{self.addresses[name]}"
        client = f"{address}:{CLIENT_PORT}"
        peer = f"{address}:{PEER_PORT}"
        peers = (f"{pod}=http://{ip}:{PEER_PORT}" for pod, ip in self.addresses.items())
        options = {
            "name": name,
            "data-dir": self.folder / f"data-{name}",
            "listen-client-urls": client,
            "advertise-client-urls": client,
            "listen-peer-urls": peer,
            "initial-advertise-peer-urls": peer,
            "initial-cluster": ",".join(peers),
            # A SIGKILL takes nothing from the page cache, and nobody cuts the power of a sandbox.
            "unsafe-no-fsync": "true",
        }
        with (self.folder / f"{name}.log").open("ab") as log:
            if log.tell() > _MAX_LOG_BYTES:
                log.truncate(0)
            return subprocess.Popen(
                [*self._command, *(f"--{key}={value}" for key, value in options.items())],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=subprocess.STDOUT,
                env={key: text for key, text in os.environ.items() if not key.startswith("ETCD_")},
                # Ctrl-C in the terminal is for the sandbox.
                start_new_session=True,
            )

    def _probe(self) -> None:
        """Poll each member's /health: it needs a leader, a quorum read, and no alarm."""
        with urllib3.PoolManager(retries=False, timeout=PROBE_SECONDS) as http:
            while not self._ended.wait(PROBE_SECONDS):
                for member in list(self.running.values()):
                    try:
                        url = f"http://{member.address}:{CLIENT_PORT}/health"
                        healthy = http.request("GET", url).status == 200
                    except urllib3.exceptions.HTTPError:
                        healthy = False
                    member.failures = 0 if healthy else member.failures + 1
                    member.was_healthy |= healthy

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._ended.set()
        self._prober.join()
        for member in self.running.values():
            member.kill()
        self._claim.close()


def _claim_network(count: int) -> tuple[str, socket.socket]:
    """Find a free /24 network. Returns its first three octets and the socket that reserves it."""
    for number in range(256):
        network = f"127.1.{number}"
        claim = socket.socket()
        try:
            # Bound without listening: nobody connects to it, and no other sandbox can bind it.
            claim.bind((f"{network}.254", CLIENT_PORT))
            # chaosd must not take somebody else's etcd for a member.
            for host, port in product(range(1, count + 1), (CLIENT_PORT, PEER_PORT)):
                socket.create_server((f"{network}.{host}", port)).close()
        except OSError:
            claim.close()
        else:
            return network, claim
    raise NoFreeNetwork(
        f"port {CLIENT_PORT} or {PEER_PORT} is taken on all of 127.1.0.0/16: "
        "does an etcd on this machine listen on 0.0.0.0?"
    )
