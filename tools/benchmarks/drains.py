"""Drains equal nodes with chaosd and with kubectl, in clusters that record every request."""

import subprocess
import tempfile
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from functools import partial
from itertools import compress
from operator import not_
from pathlib import Path
from typing import NamedTuple

from chaosd.interfaces import Clock
from chaosd.kill.attempt import BEGUN, Attempts
from chaosd.kill.observer import Observer
from chaosd.ledger import store
from chaosd.ledger.ledger import Intent
from chaosd.review.follow_up import FollowUp
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.controllers import Controllers
from chaosd.sandbox.pods import STOP, Timings
from chaosd.schedule.times import EVERY_WORKLOAD, Slot
from tests.support import scenarios
from tests.support.sandbox import RequestRecord, SandboxServer
from tools.benchmarks import attempts
from tools.benchmarks.children import environment, until

HOME = "chaosd"
DECISION = "decision"
DRAIN = "drain"
BACK = "back"
RECOVERY = "recovery"
NODE = "worker-1"
TIMEOUT = 600.0
_NAMESPACES = 3
_REPLICAS = 3
_OTHER_NODES = 3
_TIMINGS = Timings(schedule=(0, 0), start=(0.2, 0.5), stop=(0, 0))
_RENEW_SECONDS = 4.0
"""Seconds between renewals of the lease, as in the daemon."""
_POLICY = """
dryRun: false
windows: {allow: always}
limits: {perHour: 1000, perDay: 1000, concurrent: 1}
policies:
  - name: it
    target: node
    action: drain
    schedule: {every: 1h}
    node: {allowOutage: true}
    hold: 1s
    deadline: 30m
"""

Requests = Counter[str]
"""How many of each kind, as ``list pods``."""


class Shop(NamedTuple):
    """The pods on the node: Deployments with all three replicas there, and one DaemonSet pod.

    Each pod takes ``stop`` seconds to terminate. Each Deployment's budget allows ``at_once``
    unavailable pods.
    """

    name: str
    deployments: int
    stop: float = 0.0
    at_once: int = _REPLICAS

    @property
    def pods(self) -> int:
        """How many pods are evicted."""
        return self.deployments * _REPLICAS

    def build(self) -> Cluster:
        """The cluster, a day old."""
        cluster = Cluster(lambda: datetime.now(UTC), seed=1)
        with cluster.backdated(timedelta(days=1)):
            for name in ("kube-system", HOME):
                scenarios.namespace(cluster, name)
            scenarios.node(cluster, NODE, opt_in=True)
            for number in range(self.deployments):
                namespace = f"team-{number % _NAMESPACES}"
                name = f"app-{number:02}"
                scenarios.deployment(
                    cluster, namespace, name, _REPLICAS, pod_annotations={STOP: str(self.stop)}
                )
                scenarios.pdb(cluster, namespace, name, max_unavailable=self.at_once)
            scenarios.daemon_set(cluster, "kube-system", "agent")
            scenarios.settle(cluster)
            for number in range(_OTHER_NODES):
                scenarios.node(cluster, f"worker-{number + 2}")
            scenarios.settle(cluster)
        return cluster


class DrainCost(NamedTuple):
    """The requests and the wall-clock seconds of a drain.

    ``parts`` has the requests of the decision, the drain itself (from the first to the last read
    of the node), restoring the node, and the recovery. ``own`` has those for chaosd's ledger,
    lease and Events.
    """

    parts: dict[str, Requests]
    own: Requests
    seconds: float


def drain_with_kubectl(shop: Shop, kubectl: Path) -> DrainCost:
    """Run ``kubectl drain`` and ``kubectl uncordon``, with a warm discovery cache."""
    with _serve(shop) as (server, folder):
        command = [str(kubectl), f"--kubeconfig={folder / 'kubeconfig'}"]
        command += [f"--cache-dir={folder / 'cache'}"]

        def run(*arguments: str) -> Requests:
            server.api.journal.clear()
            process = subprocess.run(
                [*command, *arguments],
                env=environment(),
                capture_output=True,
                text=True,
                check=False,
                timeout=TIMEOUT,
            )
            if process.returncode:
                raise RuntimeError(
                    f"kubectl {' '.join(arguments)}: {process.stdout}{process.stderr}"
                )
            return Requests(map(request_kind, server.api.journal.requests))

        run("get", "nodes")
        begin = time.monotonic()
        drain = run("drain", NODE, "--ignore-daemonsets")
        seconds = time.monotonic() - begin
        _check_drained(server.cluster)
        return DrainCost({DRAIN: drain, BACK: run("uncordon", NODE)}, Requests(), seconds)


def drain_with_chaosd(shop: Shop) -> DrainCost:
    """Run one attempt, then the observer until every workload has recovered."""
    with _serve(shop) as (server, folder):
        kubeconfig = str(folder / "kubeconfig")
        context, lead, _ = attempts.engine(kubeconfig, HOME, str(folder), _POLICY)
        tally = _Tally(server)
        begin = time.monotonic()
        renewed = begin
        slot = Slot("it", EVERY_WORKLOAD, context.clock.now())
        outcome = Attempts(context).run(slot, slot.action_id(0))
        if outcome.result != BEGUN:
            raise RuntimeError(f"the drain did not begin: {outcome}")
        tally.count_attempt()
        observer, follow_up = Observer(context), FollowUp(context)
        seconds = 0.0
        while (intent := _read_intent(server.cluster)).verdict is None:
            if intent.result is not None:
                seconds = seconds or time.monotonic() - begin
            wake = observer.step()
            follow_up.step()
            tally.count_observer_step(intent)
            if time.monotonic() > renewed + _RENEW_SECONDS:
                lead.step()
                renewed = time.monotonic()
            until(partial(_is_past, context.clock, wake), "the observer's next step")
        _check_drained(server.cluster)
        return DrainCost(tally.parts, tally.own, seconds)


class _Tally:
    """Sorts the requests in the server's journal into the parts of a drain."""

    def __init__(self, server: SandboxServer) -> None:
        self._journal = server.api.journal
        self._journal.clear()
        self.parts: dict[str, Requests] = {}
        self.own = Requests()

    def count_attempt(self) -> None:
        """An attempt ends with the taint, which reads the node right before it changes it."""
        requests = self._journal.requests
        taint = next(
            index
            for index, request in enumerate(requests)
            if request_kind(request) == "patch nodes"
        )
        self._add(DECISION, requests[: taint - 1])
        self._add(DRAIN, requests[taint - 1 :])

    def count_observer_step(self, intent: Intent) -> None:
        """Count one step of the observer; ``intent`` is the state before that step."""
        requests = list(self._journal.requests)
        if intent.result is None:
            self._add(DRAIN, requests)
            return
        # The observer already checks the recovery while the node is still out of service.
        is_back = [intent.owes_undo and "/nodes" in request.path for request in requests]
        self._add(BACK, list(compress(requests, is_back)))
        self._add(RECOVERY, list(compress(requests, map(not_, is_back))))

    def _add(self, name: str, requests: Sequence[RequestRecord]) -> None:
        own = Requests(request_kind(request) for request in requests if is_own(request))
        part = Requests(request_kind(request) for request in requests if not is_own(request))
        self.own += own
        self.parts[name] = self.parts.get(name, Requests()) + part
        self._journal.clear()


def is_own(request: RequestRecord) -> bool:
    """Whether it is about chaosd's own ledger and lease, or an Event that tells of a drain."""
    return f"/namespaces/{HOME}/" in request.path or request.path.endswith("/events")


def request_kind(request: RequestRecord) -> str:
    """Name a request, such as ``list pods``, ``create pods/eviction`` or ``discovery``."""
    parts = request.path.strip("/").split("/")
    parts = parts[2:] if parts[0] == "api" else parts[3:]
    if parts[:1] == ["namespaces"] and len(parts) > 2:
        parts = parts[2:]
    if not parts:
        return "discovery"
    return f"{request.verb} {parts[0]}" + (f"/{parts[2]}" if len(parts) > 2 else "")


def _is_past(clock: Clock, wake: datetime) -> bool:
    return clock.now() >= wake


def _read_intent(cluster: Cluster) -> Intent:
    """Return the ledger's only intent, without sending a request."""
    item = cluster.get("configmaps", HOME, "chaosd-ledger")
    assert item is not None
    (intent,) = store.decode(item["data"]["ledger.json"]).all_intents()
    return intent


def _check_drained(cluster: Cluster) -> None:
    """Raise RuntimeError unless only the DaemonSet's pod is left on the node."""
    remaining = [pod for pod in cluster.all("pods") if pod["spec"].get("nodeName") == NODE]
    if len(remaining) != 1:
        names = [pod["metadata"]["name"] for pod in remaining]
        raise RuntimeError(f"what was drained should run one pod, not {names}")


@contextmanager
def _serve(shop: Shop) -> Iterator[tuple[SandboxServer, Path]]:
    with (
        tempfile.TemporaryDirectory(prefix="chaosd-bench-") as name,
        SandboxServer(shop.build(), controllers=partial(Controllers, timings=_TIMINGS)) as server,
    ):
        server.kubeconfig(Path(name) / "kubeconfig")
        yield server, Path(name)
