"""The spare node's machine, and a mock of EC2 that is asked to terminate it."""

import os
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qsl

from tests.e2e.cluster import PATIENCE, Cluster, is_ready
from tests.support.waiting import until

_SCRIPT = Path(__file__).parents[3] / "tools/cluster/namespaces.sh"
_HUB = "10.200.0.1"
"""The tests' own address, inside the cluster's network namespaces."""
_NO_OBJECTION = "<R><disableApiTermination><value>false</value></disableApiTermination></R>"
_DRY_RUN = "<Response><Errors><Error><Code>DryRunOperation</Code></Error></Errors></Response>"


class Machine:
    def __init__(self, cluster: Cluster, name: str) -> None:
        self._cluster = cluster
        self.name = name
        self.died_at = 0.0
        self._missing_steps: list[str] = []

    def _run(self, command: str) -> None:
        folder = Path(os.environ["E2E_KUBECONFIG"]).parents[2]
        self._cluster.run(str(_SCRIPT), str(folder), command, self.name.removeprefix("node"))

    def die(self) -> None:
        self._run("power-off")
        self.died_at = time.time()
        self._missing_steps = ["power-on", "plug-in"]

    def stay_away(self, seconds: float) -> None:
        """Let so many seconds pass since its death. That time is the scene, and no wait."""
        time.sleep(max(0, self.died_at + seconds - time.time()))

    def come_back(self, after: float = 0) -> None:
        """Boot, and join the network so many seconds after its death."""
        while self._missing_steps:
            step = self._missing_steps.pop(0)
            self.stay_away(after if step == "plug-in" else after - 20)
            self._run(step)

    def get_replaced(self) -> None:
        """Do what a cloud does: delete the Node, and let a new machine of that name join."""
        cluster = self._cluster
        until(lambda: not is_ready(cluster.node(self.name)), "NotReady", PATIENCE)
        cluster.kubectl("delete", "node", self.name)
        cluster.wait_until_empty(self.name)
        self.come_back()

    def restore(self) -> None:
        self.come_back()

        def is_back() -> bool:
            nodes = self._cluster.get("/api/v1/nodes")["items"]
            own = (node for node in nodes if node["metadata"]["name"] == self.name)
            return any(is_ready(node) and not node["spec"].get("taints") for node in own)

        until(is_back, "the node's return", PATIENCE)


class Ec2(ThreadingHTTPServer):
    """Allows every termination, and only notes it."""

    def __init__(self) -> None:
        super().__init__((_HUB, 0), _Handler)
        self.was_asked = threading.Event()

    @property
    def environment(self) -> list[dict[str, str]]:
        """What keeps chaosd's client to this server."""
        variables = {
            "AWS_ENDPOINT_URL": f"http://{_HUB}:{self.server_port}",
            "AWS_EC2_METADATA_DISABLED": "true",
            "AWS_ACCESS_KEY_ID": "test",
            "AWS_SECRET_ACCESS_KEY": "test",
        }
        return [{"name": name, "value": value} for name, value in variables.items()]


class _Handler(BaseHTTPRequestHandler):
    server: Ec2

    def do_POST(self) -> None:
        query = dict(parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        status, body = (412, _DRY_RUN) if query.get("DryRun") == "true" else (200, _NO_OBJECTION)
        if query["Action"] == "TerminateInstances" and status == 200:
            self.server.was_asked.set()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body.encode())


@contextmanager
def serve_ec2() -> Iterator[Ec2]:
    with Ec2() as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()
