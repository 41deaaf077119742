"""A simulated cluster without chaosd, and somebody who runs ``chaosd try`` against it."""

import os
import pty
import secrets
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from typing import Any

from chaosd.sandbox import scenarios
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.controllers import Controllers
from chaosd.sandbox.pods import Timings
from chaosd.sandbox.server import AcceleratedClock, HttpPods
from tests.cli.support import Answer, chaosd
from tests.support.sandbox import Denial, SandboxServer
from tests.support.waiting import PATIENCE, until

CONTEXT = "chaosd-sandbox"
WEB = ("try", "deployment/web", "-n", "shop")
QUESTION = "Type the context name"
EDIT = (
    Denial(resource="nodes"),
    Denial(resource="pods/status"),
    Denial("list", namespace=""),
    Denial(namespace="chaosd"),
)
"""Some of what the role edit in one namespace lacks. tests/real has the role itself."""
_LOGS_CONNECTIONS = """
import signal, sys
from chaosd.cli.main import main
log = open(sys.argv.pop(1), "w", buffering=1)
sys.addaudithook(lambda event, args: event == "socket.connect" and log.write(args[1][0] + "\\n"))
signal.signal(signal.SIGINT, signal.default_int_handler)
main()
"""


class Laptop:
    """shop/web has two pods and no opt-in. Its Service learns 6 s late that a pod has gone."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        # Random addresses, because tests run side by side.
        self.cluster = cluster = Cluster(
            AcceleratedClock(datetime.now(UTC)).now, 5, secrets.randbits(24)
        )
        with cluster.backdated(timedelta(minutes=1)):
            scenarios.node(cluster, "node-a")
            probe = {"httpGet": {"path": "/ready", "port": scenarios.HTTP["containerPort"]}}
            self.deploy("web", container={"ports": [scenarios.HTTP], "readinessProbe": probe})
            spec = scenarios.service(cluster, "shop", "web")["spec"]
            scenarios.settle(cluster)
        self.ip = spec["clusterIP"]
        self.url = f"http://{self.ip}:{spec['ports'][0]['port']}/"
        timings = Timings(schedule=(0, 0), start=(0, 0), stop=(0, 0), proxy=(6, 6))
        controllers = partial(Controllers, timings=timings, kubelet=HttpPods)
        self.server = SandboxServer(cluster, controllers=controllers)
        self.kubeconfig = str(self.server.kubeconfig(folder / "kubeconfig"))
        self.api = self.server.api
        self.api.access.deny(*EDIT)

    def deploy(self, name: str, replicas: int = 2, **details: Any) -> None:
        details = {"replicas": replicas, "container": {"ports": [scenarios.HTTP]}, **details}
        scenarios.workload(self.cluster, "deployments.apps", "shop", name, **details)
        scenarios.settle(self.cluster)

    def mark(self, field: str, key: str, value: str) -> None:
        """Add one of web's labels or annotations."""
        with self.cluster.edit("deployments.apps", "shop", "web") as item:
            item["metadata"].setdefault(field, {})[key] = value

    def say(self, *arguments: str) -> Answer:
        return chaosd(*arguments, KUBECONFIG=self.kubeconfig)

    @property
    def writes(self) -> list[str]:
        """The last part of the path of each request that was no read."""
        requests = self.api.journal.requests
        return [each.path.rpartition("/")[2] for each in requests if each.method != "GET"]

    @contextmanager
    def terminal(self, *options: str) -> Iterator[Terminal]:
        """Try web in a process of its own, and wait for its question."""
        keyboard, stdin = pty.openpty()
        log = str(self.folder / "connections")
        command = [sys.executable, "-c", _LOGS_CONNECTIONS, log, *WEB, *options]
        command += ["--kubeconfig", self.kubeconfig]
        with (
            (self.folder / "err").open("w") as err,
            subprocess.Popen(
                command, stdin=stdin, stdout=subprocess.PIPE, stderr=err, text=True
            ) as process,
        ):
            try:
                terminal = Terminal(process, keyboard, self.folder)
                terminal.wait_for(QUESTION)
                yield terminal
            finally:
                process.kill()
                os.close(keyboard)
                os.close(stdin)


class Terminal:
    """A running command."""

    def __init__(self, process: subprocess.Popen[str], keyboard: int, folder: Path) -> None:
        self.process = process
        self._keyboard = keyboard
        self._err = folder / "err"
        self._connections = folder / "connections"

    def wait_for(self, text: str) -> None:
        until(lambda: text in self._err.read_text(), self._err.read_text)

    def enter(self, line: str) -> None:
        os.write(self._keyboard, f"{line}\n".encode())

    @property
    def pod(self) -> str:
        """The pod that it asks about."""
        return self._err.read_text().partition("  Pod ")[2].split()[0]

    @property
    def dialed(self) -> set[str]:
        """Each IP that it has connected to."""
        return set(self._connections.read_text().split())

    def finish(self) -> Answer:
        out, _ = self.process.communicate(timeout=2 * PATIENCE)
        return Answer(self.process.returncode, out, self._err.read_text())
