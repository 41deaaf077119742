"""A real etcd and API server on loopback. No controllers run, so objects never change.

The binaries are those of ``make tools``. The store is written straight into etcd once, in the form
in which the API server keeps it, and kept in a folder for the next time.
"""

import os
import secrets
import shutil
import signal
import ssl
import subprocess
import tempfile
import urllib.request
from collections.abc import Callable
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path
from typing import Self
from urllib.error import HTTPError

from chaosd.api_client.api import Api
from chaosd.api_client.clock import ServerClock
from chaosd.api_client.resources import (
    BUDGETS,
    DEPLOYMENTS,
    NAMESPACES,
    NODES,
    PODS,
    REPLICA_SETS,
    Resource,
)
from chaosd.api_client.transport import ApiServer as Server
from chaosd.calls import CallFailed, Conflict
from chaosd.k8s.meta import Object
from tests.real.control_plane import binary
from tests.real.keeper import Keeper
from tests.real.kubeconfig import write_kubeconfig
from tests.support.ports import steady_ports
from tests.support.scripted import NO_RETRIES
from tools.benchmarks.children import until
from tools.benchmarks.fill import delete_prefixes, fill, fingerprint
from tools.benchmarks.stock import Stock

HOMES = tuple(f"chaosd-{number}" for number in range(17))
"""Namespaces for a ledger and a lease each."""
_BINARIES = ("etcd", "kube-apiserver")
_GOGC = "40"
"""Saves memory at the cost of the servers' CPU time, which isn't measured."""
_BOOT_SECONDS = 900.0
"""Seconds that an API server may take to read its store."""
_LEFTOVER_KINDS = ("configmaps", "leases", "events")
"""Kinds of objects that daemons of an earlier run left in their namespaces."""


def missing() -> list[str]:
    """Return the names of the binaries that are not installed."""
    return [name for name in _BINARIES if binary(name) is None]


class ApiServer:
    """A context manager that runs etcd and an API server with the objects of ``stock``.

    ``progress`` receives status messages. The filled store is kept below ``cache``.
    """

    def __init__(self, stock: Stock, progress: Callable[[str], None], cache: Path) -> None:
        self.stock = stock
        self._progress = progress
        self._store = cache / f"bench-{stock.deployments}"
        self._processes: dict[str, subprocess.Popen[bytes]] = {}

    def __enter__(self) -> Self:
        with ExitStack() as opened:
            self._keeper = opened.enter_context(Keeper())
            name = opened.enter_context(tempfile.TemporaryDirectory(prefix="chaosd-bench-"))
            self._keeper.remove(Path(name))
            self.folder = Path(name)
            opened.callback(self._close)
            self._fill()
            self._boot()
            self._opened = opened.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self._opened.close()

    def _fill(self) -> None:
        """Fill the store, unless a folder holds this very stock already."""
        marker = self._store / "filled"
        wanted = fingerprint(self.stock)
        if marker.exists() and marker.read_text() == wanted:
            return
        shutil.rmtree(self._store, ignore_errors=True)
        self._store.mkdir(parents=True)
        etcd = self._start_etcd()
        fill(etcd, self.stock, self._progress)
        # The writes made etcd's memory grow; a new process starts small.
        self._stop("etcd")
        marker.write_text(wanted)

    def _boot(self) -> None:
        etcd = self._start_etcd()
        delete_prefixes(etcd, [f"{kind}/{home}/" for kind in _LEFTOVER_KINDS for home in HOMES])
        self._progress("starting the API server")
        self._start_api_server(etcd)
        self._wait_until_ready()

    def _start_etcd(self) -> str:
        client, peer = (f"http://127.0.0.1:{port}" for port in steady_ports(2))
        self._run(
            "etcd",
            f"--data-dir={self._store / 'etcd'}",
            f"--listen-client-urls={client}",
            f"--advertise-client-urls={client}",
            f"--listen-peer-urls={peer}",
            f"--initial-advertise-peer-urls={peer}",
            f"--initial-cluster=default={peer}",
            "--unsafe-no-fsync=true",
            f"--quota-backend-bytes={8 << 30}",
            # Transactions of some MB: many objects each, and few of them kept in memory.
            "--max-txn-ops=1000",
            f"--max-request-bytes={8 << 20}",
            "--snapshot-count=100",
            "--snapshot-catchup-entries=5",
        )
        until(lambda: _is_healthy(f"{client}/health"), "etcd", every=0.1)
        return client

    def _start_api_server(self, etcd: str) -> None:
        (port,) = steady_ports(1)
        key = self.folder / "accounts.key"
        tokens = self.folder / "tokens.csv"
        command = ["openssl", "genrsa", "-out", str(key), "2048"]
        subprocess.run(command, check=True, capture_output=True)
        token = secrets.token_hex(16)
        tokens.touch(mode=0o600)
        tokens.write_text(f'{token},admin,admin,"system:masters"\n')
        self.url = f"https://127.0.0.1:{port}"
        self._certificate = self.folder / "certs" / "apiserver.crt"
        self.kubeconfig = self.folder / "admin.kubeconfig"
        write_kubeconfig(self.kubeconfig, self.url, token=token, ca=self._certificate)
        self._run(
            "kube-apiserver",
            f"--etcd-servers={etcd}",
            "--bind-address=127.0.0.1",
            "--advertise-address=127.0.0.1",
            f"--secure-port={port}",
            f"--cert-dir={self._certificate.parent}",
            "--authorization-mode=RBAC",
            f"--token-auth-file={tokens}",
            "--service-account-issuer=https://kubernetes.default.svc",
            f"--service-account-key-file={key}",
            f"--service-account-signing-key-file={key}",
            "--service-cluster-ip-range=10.0.0.0/24",
            "--endpoint-reconciler-type=none",
            # Where no pod ever changes, a compaction leaves the server's cache without a snapshot
            # to page through, and it reads every pod from etcd for each list.
            "--etcd-compaction-interval=0",
        )

    def _wait_until_ready(self) -> None:
        """Wait until the server is ready and its caches are full, then create the namespaces."""
        until(self._is_ready, "the API server", seconds=_BOOT_SECONDS, every=0.2)
        api = Api(
            Server(str(self.kubeconfig), environ={}),
            ServerClock(),
            retry=NO_RETRIES,
        )
        wanted = {
            DEPLOYMENTS: self.stock.deployments,
            PODS: self.stock.pods,
            NODES: self.stock.nodes,
            BUDGETS: self.stock.deployments,
            REPLICA_SETS: self.stock.replica_sets,
        }
        for resource, count in wanted.items():
            self._progress(f"starting the API server: {count:,} {resource.plural}")
            until(partial(_has_count, api, resource, count), resource, _BOOT_SECONDS, 0.5)
        for home in HOMES:
            with suppress(Conflict):
                api.create(NAMESPACES, None, {"metadata": {"name": home}}, Object)

    def _run(self, name: str, *arguments: str) -> None:
        command = binary(name)
        assert command is not None, f"{name} is missing"
        with (self.folder / f"{name}.log").open("ab") as log:
            process = subprocess.Popen(
                [str(command), *arguments],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=subprocess.STDOUT,
                env={**os.environ, "HOME": str(self.folder), "GOGC": _GOGC},
                cwd=self.folder,
                start_new_session=True,
            )
        self._keeper.started(process.pid)
        self._processes[name] = process

    def _stop(self, name: str) -> None:
        """Send SIGTERM, so that etcd leaves a consistent store, then SIGKILL after a timeout."""
        process = self._processes.pop(name)
        process.terminate()
        try:
            process.wait(60 if name == "etcd" else 5)
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, signal.SIGKILL)
            process.wait()
        self._keeper.ended(process.pid)

    def _close(self) -> None:
        for name in reversed(list(self._processes)):
            self._stop(name)

    def log(self, name: str) -> str:
        """Return the end of a process's log."""
        return (self.folder / f"{name}.log").read_text(errors="replace")[-3000:]

    def _is_ready(self) -> bool:
        code = self._processes["kube-apiserver"].poll()
        if code is not None:
            raise RuntimeError(f"the API server ended with {code}: {self.log('kube-apiserver')}")
        if not self._certificate.exists():
            return False
        context = ssl.create_default_context(cafile=str(self._certificate))
        return _is_healthy(f"{self.url}/readyz", context)


def _is_healthy(url: str, context: ssl.SSLContext | None = None) -> bool:
    try:
        with urllib.request.urlopen(url, timeout=5, context=context) as answer:
            return bool(answer.status == 200)
    except HTTPError as refusal:
        refusal.close()
        return False
    except OSError:
        return False


def _has_count(api: Api, resource: Resource, count: int) -> bool:
    """Whether the server lists ``count`` objects.

    Until its cache is full, it refuses lists with a selector.
    """
    try:
        for _ in api.pages(resource, None, Object, labels="example.com/nobody=has-this"):
            pass
        return sum(map(len, api.pages(resource, None, Object))) == count
    except CallFailed:
        return False
