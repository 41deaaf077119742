"""``chaosd sandbox --scenario try``: the shop without a daemon, which ``chaosd try`` would find."""

import secrets
import sys
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from threading import Event

from chaosd.cli.output import write
from chaosd.cli.sandbox import SEED
from chaosd.sandbox import examples
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.controllers import Controllers
from chaosd.sandbox.pods import Timings
from chaosd.sandbox.server import AcceleratedClock, HttpPods, SandboxServer

_TIMINGS = Timings(proxy=(8.0, 8.0))
"""A Service stands in for a load balancer, which learns late that a pod has gone."""


def run_without_daemon(port: int, ended: Event) -> None:
    """Serve the cluster in real time until ``ended`` is set."""
    clock = AcceleratedClock(datetime.now(UTC))
    cluster = examples.demo(Cluster(clock.now, SEED, secrets.randbits(24)))
    controllers = partial(Controllers, timings=_TIMINGS, kubelet=HttpPods)
    with (
        TemporaryDirectory(prefix="chaosd-sandbox-") as folder,
        SandboxServer(cluster, port, controllers=controllers) as server,
    ):
        kubeconfig = server.kubeconfig(Path(folder, "kubeconfig"), namespace="shop")
        write("The sandbox runs without chaosd, until Ctrl-C. In another terminal, try:")
        write(f"  export KUBECONFIG={kubeconfig}")
        for name in ("web", "api", "search"):
            write(f"  chaosd try deployment/{name} -n shop{_url_option(cluster, name)}")
        ended.wait()


def _url_option(cluster: Cluster, name: str) -> str:
    service = cluster.get("services", "shop", name)
    if service is None or sys.platform != "linux":  # others lack most loopback addresses
        return ""
    spec = service["spec"]
    return f" --url http://{spec['clusterIP']}:{spec['ports'][0]['port']}/"
