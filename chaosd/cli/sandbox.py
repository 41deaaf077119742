"""The sandbox: the real daemon and a simulated cluster, both in this process."""

import json
import secrets
from collections.abc import Callable
from contextlib import ExitStack, suppress
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Self, override

from chaosd.api_client.clock import ServerClock
from chaosd.calls import CallFailed
from chaosd.cli.sandbox_etcd import make_members
from chaosd.daemon.process import make_process
from chaosd.daemon.web import listen, serve
from chaosd.daemon.wiring import connect
from chaosd.interfaces import Loaded
from chaosd.loading.load import FileSettings, read_file
from chaosd.outputs.logs.reporter import Reporter
from chaosd.outputs.metrics.metrics import Metrics
from chaosd.risks.night import NightlyScanner
from chaosd.sandbox import examples, scenarios
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.controllers import Controllers
from chaosd.sandbox.members import ETCD, Members
from chaosd.sandbox.paced_clock import PacedClock
from chaosd.sandbox.processes import with_processes
from chaosd.sandbox.server import AcceleratedClock, HttpPods, SandboxServer

NAMESPACE = "chaosd"
SEED = 11
SPEED = 10.0
"""How many times faster than real time the demo runs."""
START = datetime(2026, 3, 4, 11, 57, 0, tzinfo=UTC)
"""A fixed start, shortly before the blackout window of demo.yaml."""
_CONFIG = "chaosd-config"


SCENARIOS = {
    "shop": examples.demo,
    "nodes": examples.nodes,
    "etcd": examples.etcd,
    "control-plane": examples.control_plane,
}
"""The function that fills the cluster. Its configuration has the same name, as in demo.yaml."""


class Stage:
    """A cluster and a daemon on one clock that runs ``speed`` times as fast as real time.

    ``start`` is the clock's first time (None: now). ``file`` is the configuration (None: an
    editable copy of the one for ``fill``). ``reporting`` builds the daemon's reporter.
    ``controllers`` act in the cluster (None: with HTTP servers in its pods). ``etcd`` is the
    program for that scenario's pods. A ``clock`` replaces ``start``.
    """

    def __init__(  # noqa: PLR0913
        self,
        speed: float,
        start: datetime | None,
        file: Path | None,
        port: int,
        listen: int,
        reporting: Callable[[Metrics, AcceleratedClock], Reporter],
        fill: Callable[[Cluster], Cluster] = examples.demo,
        controllers: Callable[[Cluster], Controllers] | None = None,
        *,
        etcd: Path | None = None,
        clock: PacedClock | None = None,
    ) -> None:
        self.clock = clock or AcceleratedClock(start or datetime.now(UTC), speed)
        self.cluster = fill(Cluster(self.clock.now, SEED, secrets.randbits(24)))
        self.metrics = Metrics("sandbox")
        self.reporter = reporting(self.metrics, self.clock)
        self.members: Members | None = None
        with ExitStack() as cleanup:
            temporary = TemporaryDirectory(prefix="chaosd-sandbox-", ignore_cleanup_errors=True)
            folder = Path(cleanup.enter_context(temporary))
            if etcd is not None:
                self.members = cleanup.enter_context(make_members(etcd, folder / ETCD))
                controllers = with_processes(self.members)
            controllers = controllers or partial(Controllers, kubelet=HttpPods)
            self.server = SandboxServer(self.cluster, port, speed=speed, controllers=controllers)
            namespace = "shop" if etcd is None else ETCD
            self.kubeconfig = self.server.kubeconfig(folder / "kubeconfig", namespace=namespace)
            self.file = file or folder / "chaosd.yaml"
            if file is None:
                example = Path(__file__).with_name(f"{fill.__name__}.yaml")
                self.file.write_bytes(example.read_bytes())
            self._cleanup = cleanup.pop_all()
        self._listen = listen
        self.address = ""

    def __enter__(self) -> Self:
        clock = ServerClock(self.clock.now, speed=self.clock.speed)
        if isinstance(self.clock, PacedClock):
            clock = _PacedServerClock(self.clock)
        observe = self.metrics.observe_request
        with self._cleanup as cleanup:
            cleanup.enter_context(self.server)
            self.connection = connect(str(self.kubeconfig), None, NAMESPACE, clock, observe, {})
            # The port comes first, because links to kills name it.
            sockets = [cleanup.enter_context(each) for each in listen("localhost", self._listen)]
            host, port = sockets[0].getsockname()
            self.address = f"http://{host}:{port}"
            settings = _Installed(self.file, self.cluster, {"CHAOSD_PAGE_URL": self.address})
            self.process = make_process(
                self.connection, settings, self.reporter, self.metrics, "sandbox", sandbox=True
            )
            self.context = self.process.context
            cleanup.callback(self.process.stop)
            self.process.start()
            pages = serve(self.process.answers(self.metrics), host, port, sockets=sockets)
            self.process.http.append(pages)
            self._cleanup = cleanup.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self._cleanup.close()

    def scan_for_risks(self) -> bool:
        """Run the nightly scan now, because nobody waits for the night. False if it can't yet."""
        configuration = self.context.loaded.configuration
        if configuration is None or not self.context.leading:
            return False
        scanner = NightlyScanner(self.context, self.connection.api, NAMESPACE, self.server.url)
        try:
            scanner.scan(configuration)
        except CallFailed:
            return False
        return True


class _PacedServerClock(ServerClock):
    """The daemon waits longer when the cluster slows down, or its samples would swamp it."""

    def __init__(self, paced: PacedClock) -> None:
        super().__init__(paced.now, paced.elapsed, paced.speed)
        self._paced = paced

    @override
    def real(self, seconds: float) -> float:
        """Convert at the present pace."""
        return seconds / self._paced.pace


class _Installed(FileSettings):
    """The configuration file, mirrored in a Deployment and ConfigMap as the chart creates them.

    Commands that get no file find the configuration there.
    """

    def __init__(self, file: Path, cluster: Cluster, environ: dict[str, str]) -> None:
        super().__init__(file, environ, cluster.now)
        self._file = file
        self._cluster = cluster
        labels = {"app.kubernetes.io/name": "chaosd"}
        volumes = [{"name": "config", "configMap": {"name": _CONFIG}}]
        details: dict[str, Any] = {"labels": labels, "pod": {"volumes": volumes}}
        details["container"] = {"env": [{"name": key, "value": environ[key]} for key in environ]}
        scenarios.workload(cluster, "deployments.apps", NAMESPACE, "chaosd", replicas=0, **details)
        scenarios.add(cluster, "configmaps", NAMESPACE, _CONFIG, {"data": {}})

    @override
    def load(self) -> Loaded:
        """Copy the file into the ConfigMap, then load it."""
        with suppress(UnicodeDecodeError):
            if isinstance(content := read_file(self._file), bytes):
                text = content.decode(json.detect_encoding(content))  # UTF-8 or UTF-16
                with self._cluster.edit("configmaps", NAMESPACE, _CONFIG) as item:
                    item["data"] = {"chaosd.yaml": text}
        return super().load()
