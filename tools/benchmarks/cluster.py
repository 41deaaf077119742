"""A simulated cluster in a process of its own, so that its CPU time is not counted.

Nothing moves in it (no controllers): everything in it is Ready and a day old.
"""

import json
import subprocess
import sys
import tempfile
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Self

from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.objects import Resource
from chaosd.sandbox.scenarios import OPT_IN
from tests.support import scenarios
from tests.support.sandbox import SandboxServer
from tools.benchmarks import big_nodes
from tools.benchmarks.bulk import bulk
from tools.benchmarks.children import start

HOMES = tuple(f"chaosd-{number}" for number in range(12))
"""Namespaces for a ledger and a lease each, so that daemons can run side by side."""


class SimulatedCluster:
    """A context manager that runs the cluster.

    ``opted_in`` is the share of the Deployments that are labelled; all ``nodes`` are. Objects are
    as heavy as an API server sends them, managedFields included.
    """

    def __init__(self, deployments: int, pods_each: int, nodes: int, opted_in: float) -> None:
        self._shape = (str(deployments), str(pods_each), str(nodes), str(opted_in))

    def __enter__(self) -> Self:
        self._folder = tempfile.TemporaryDirectory(prefix="chaosd-bench-")
        self.folder = Path(self._folder.name)
        self.kubeconfig = self.folder / "kubeconfig"
        arguments = ("-m", __name__, *self._shape, str(self.kubeconfig))
        self._process = start(*arguments, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self._process.stdout is not None
        line = self._process.stdout.readline()
        if not line:
            raise RuntimeError("the simulated cluster did not start")
        self.url: str = json.loads(line)["url"]
        return self

    def __exit__(self, *_: object) -> None:
        # It serves until its standard input ends, so it can't outlive this process.
        self._process.communicate()
        self._folder.cleanup()


def serve(deployments: int, pods_each: int, nodes: int, opted_in: float, kubeconfig: Path) -> None:
    """Fill a cluster, say where it is, and serve it until standard input ends."""
    cluster = Cluster(lambda: datetime.now(UTC), seed=1)
    with cluster.backdated(timedelta(days=1)):
        for name in ("kube-system", *HOMES):
            scenarios.namespace(cluster, name)
        bulk(
            cluster,
            deployments=deployments,
            pods_each=pods_each,
            opted_in=opted_in,
            nodes=nodes,
            managed_fields=True,
        )
        _add_services(cluster)
        _enlarge_nodes(cluster)
    with SandboxServer(cluster, controllers=None) as server:
        server.kubeconfig(kubeconfig)
        print(json.dumps({"url": server.url}), flush=True)
        sys.stdin.read()


def _add_services(cluster: Cluster) -> None:
    """Put each Deployment behind a Service."""
    services = Resource("", "services", "Service")
    cluster.resources[services.id] = services
    for namespace, name in cluster.keys("deployments.apps"):
        spec = {"selector": {"app": name}, "ports": [{"name": "http", "port": 80}]}
        meta = {"name": name, "namespace": namespace}
        cluster.add(services.id, {"metadata": meta, "spec": spec})


def _enlarge_nodes(cluster: Cluster) -> None:
    """Opt every node in, and make it as large as a real node object."""
    images = big_nodes.images()
    fields = big_nodes.managed_fields()
    for number, node in enumerate(cluster.all("nodes")):
        meta = node["metadata"]
        status = node["status"]
        meta = {**meta, "labels": {**meta["labels"], OPT_IN: "true"}, "managedFields": fields}
        status = {**status, "images": images, "nodeInfo": big_nodes.info(number)}
        cluster.put("nodes", {**node, "metadata": meta, "status": status})


if __name__ == "__main__":
    counts = sys.argv[1:4]
    share = sys.argv[4]
    config = sys.argv[5]
    deployments, pods_each, nodes = map(int, counts)
    serve(deployments, pods_each, nodes, float(share), Path(config))
