"""The CPU that sampling one eviction takes, against the least that its traffic and reads can take.

The cluster and its three pods run in another process, on loopback. Nothing is killed, so every
kind of sample goes on all the time: this is a sampler at its busiest.
"""

import math
import multiprocessing
import socket
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from functools import partial
from http.client import HTTPConnection
from multiprocessing.connection import Connection as Pipe
from pathlib import Path
from threading import Thread
from urllib.parse import urlsplit

from chaosd.config.model import TargetKind
from chaosd.daemon.wiring import Connection, connect
from chaosd.kill.measurement_plan import MeasurementPlan, measured_subject, read_named_workload
from chaosd.ledger.ledger import Victim
from chaosd.loading.load import FileSettings
from chaosd.measure.service.service_sampler import ServiceSampler
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.controllers import DEPLOYMENTS
from chaosd.sandbox.scenarios import HTTP, OPT_IN, workload
from chaosd.sandbox.server import HttpPods
from chaosd.victims.target import Scope
from tests.daemon.site import Site
from tests.support import scenarios
from tools.benchmarks.figures import Figure
from tools.benchmarks.lab import Lab

_CPU_REQUEST = 100
"""Goal: the chart's request, in thousandths of a core."""
_CONNECTIONS_PER_SECOND = 22  # to the Service, to the victim, and to the controls
_READS_PER_SECOND = 7


def measure(lab: Lab) -> Iterator[Figure]:
    """CPU, threads and reads for each second of a sampler."""
    seconds = lab.scale.idle_seconds / 3
    reads: list[object] = []
    threads: list[Thread] = []

    def start(function: Callable[[], None]) -> None:
        threads.append(Thread(target=function, daemon=True))
        threads[-1].start()

    with tempfile.TemporaryDirectory() as name, _cluster(Path(name)) as (url, address):
        folder = Path(name)
        connection = connect(str(folder / "kubeconfig"), observe=lambda *call: reads.append(call))
        with closing(ServiceSampler(connection.api, _plan(connection, folder))) as sampler:
            sampler.begin(start, math.inf)
            reads.clear()
            ours = _millicores(partial(_sample, sampler, seconds), seconds)
        least = _millicores(partial(_send_bare, url, address, seconds), seconds)
    against = "the same with bare sockets"
    yield Figure("sampling one eviction", ours, "m CPU", least, against, at_most=_CPU_REQUEST)
    yield Figure("  threads started", len(threads) / seconds, "a second")
    yield Figure(
        "  reads of the API server", len(reads) / seconds, "a second", at_most=_READS_PER_SECOND
    )


def _millicores(work: Callable[[], None], seconds: float) -> float:
    began = time.process_time()
    work()
    return 1000 * (time.process_time() - began) / seconds


def _sample(sampler: ServiceSampler, seconds: float) -> None:
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        sampler.take_samples(baseline=True)
        time.sleep(sampler.pause)


def _send_bare(url: str, address: tuple[str, int], seconds: float) -> None:
    """Open as many connections and read as often, on one thread, and look at no answer."""
    with closing(HTTPConnection(urlsplit(url).netloc)) as api:
        for number in range(round(seconds * _CONNECTIONS_PER_SECOND)):
            socket.create_connection(address).close()
            if number % (_CONNECTIONS_PER_SECOND // _READS_PER_SECOND) == 0:
                api.request("GET", "/api/v1/namespaces/shop")
                api.getresponse().read()
            time.sleep(1 / _CONNECTIONS_PER_SECOND)


def _plan(connection: Connection, folder: Path) -> MeasurementPlan:
    configuration = FileSettings(folder / "chaosd.yaml", {}).load().configuration
    assert configuration is not None
    scope = Scope(configuration, configuration.policies[0], connection.clock.now())
    target = connection.targets[TargetKind.POD]
    (web,) = read_named_workload(target, scope, "shop/Deployment/web")
    pods = target.victims(scope, web)
    name = pods[0].key.partition("/")[2]
    subject = measured_subject(target, scope, web, pods, name)
    return MeasurementPlan("none", Victim("shop", name, "", ""), (subject,), shutdown=True)


@contextmanager
def _cluster(folder: Path) -> Iterator[tuple[str, tuple[str, int]]]:
    """Run the cluster in a child, and yield its URL and the address of a pod."""
    context = multiprocessing.get_context("spawn")
    ours, theirs = context.Pipe()
    child = context.Process(target=_serve, args=(folder, theirs), daemon=True)
    child.start()
    theirs.close()
    try:
        yield ours.recv()
    finally:
        child.kill()
        child.join()


def _serve(folder: Path, parent: Pipe) -> None:
    def fill(cluster: Cluster) -> None:
        keys = {"replicas": 3, "labels": {OPT_IN: "true"}, "container": {"ports": [HTTP]}}
        workload(cluster, DEPLOYMENTS, "shop", "web", **keys)  # type: ignore[arg-type]
        scenarios.service(cluster, "shop", "web")

    with Site(folder, fill=fill, kubelet=HttpPods) as site:
        pod = site.cluster.all("pods", "shop")[0]
        parent.send((site.server.url, (pod["status"]["podIP"], HTTP["containerPort"])))
        parent.poll(None)
