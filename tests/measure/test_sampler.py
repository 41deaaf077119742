"""Sampling a kill in the sandbox, whose pods are real servers or unreachable."""

from collections.abc import Callable
from datetime import timedelta
from pathlib import Path
from threading import Thread
from typing import Any

import pytest
from msgspec import structs

from chaosd.actions import ACTIONS, CheckName
from chaosd.cli.sandbox import Stage
from chaosd.config.model import Action
from chaosd.evidence.checks.table import CHECKS
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import Shown
from chaosd.measure.sampler import SAMPLERS, KillMeter
from chaosd.measure.service.service_sampler import ServiceSampler
from chaosd.sandbox.cluster import Change, Cluster
from chaosd.sandbox.controllers import DEPLOYMENTS
from chaosd.sandbox.objects import Json, is_ready, key_of
from chaosd.sandbox.scenarios import HTTP, OPT_IN, add, workload
from chaosd.sandbox.server import AcceleratedClock, HttpPods
from tests.daemon.inside import Inside
from tests.daemon.site import EVICTION, Site
from tests.support import scenarios
from tests.support.marks import linux_only
from tests.support.sandbox import Faults, Rule
from tests.support.waiting import until
from tools.benchmarks.crowd import silent

pytestmark = pytest.mark.realtime

FILE = """
dryRun: false
windows: {allow: always}
pauseAfterOutage: 0s
policies:
  - name: web
    target: pod
    action: evict
    schedule: {every: 10s}
    deadline: 10m
"""
ONE_KILL = "limits: {perDay: 1}" + FILE.replace("10s", "1s")
SLICES_OF_SHOP = "/shop/endpointslices$"
OPTED_IN = {OPT_IN: "true"}


def deaf(cluster: Cluster) -> Cluster:
    """Pods that are behind a Service for HTTP, and listen nowhere."""
    with cluster.backdated(timedelta(days=3)):
        scenarios.node(cluster, "node-1")
        scenarios.usual(cluster)
        scenarios.deployment(cluster, "shop", "web", 2, opt_in=True)
        scenarios.endpoints(cluster, "shop", "web")
        scenarios.settle(cluster)
    return cluster


def test_a_pod_that_accepts_nothing_before_its_kill_is_not_to_blame(tmp_path: Path) -> None:
    """That is known once its successor is Ready, long before the deadline."""
    file = tmp_path / "chaosd.yaml"
    file.write_text(FILE)
    with Stage(10, None, file, 0, 0, silent, deaf) as stage:

        def measured() -> Intent | None:
            last = stage.context.store.last
            result = last.ledger.all_intents() if last else ()
            return next((item for item in result if item.shown.blind), None)

        kill = until(measured)
        assert stage.clock.now() < kill.recover_by - timedelta(minutes=5)
    assert kill.shown.weaknesses == ()
    assert "didn't accept any before the kill (connection refused)" in kill.shown.blind


def serving_web(cluster: Cluster) -> None:
    """Pods that answer HTTP behind a Service, and stop as soon as they are told to."""
    http = {"ports": [HTTP]}
    workload(cluster, DEPLOYMENTS, "shop", "web", replicas=3, labels=OPTED_IN, container=http)
    scenarios.endpoints(cluster, "shop", "web")


def one_kill(site: Site, meanwhile: Callable[[], None] = lambda: None) -> list[dict[str, Any]]:
    """Run a daemon until its only kill has been sampled; what it logged that the kill showed.
    Fails if a sampler waits for the wrong pod, and so for the deadline."""
    site.write(ONE_KILL)
    samplers: list[Thread] = []

    def start(sample: Callable[[], None]) -> None:
        samplers.append(Thread(target=sample, daemon=True))
        samplers[-1].start()

    daemon = Inside(site, AcceleratedClock(), "one")
    daemon.context.instruments.kill_meter = KillMeter(daemon.context, daemon.connection.api, start)
    with site, daemon:
        meanwhile()
        until(lambda: site.removals() and not any(map(Thread.is_alive, samplers)))
    return daemon.said("showed")


@linux_only
def test_a_baseline_that_begins_late_ends_before_the_kill(tmp_path: Path) -> None:
    """Else the refusals that the kill causes would pass for a NetworkPolicy."""
    slow = Faults([Rule("delay", path=SLICES_OF_SHOP, count=2, seconds=0.5)])
    site = Site(tmp_path, fill=serving_web, faults=slow, kubelet=HttpPods)
    (showed,) = one_kill(site)
    (moments,) = (seen for intent in site.intents() for seen in intent.shown.moments.values())
    assert None not in (moments.accepted, moments.refused, moments.left, moments.successor)
    assert "blind" not in showed
    assert "stopped accepting connections" in showed["weaknesses"][0]


@linux_only
def test_a_kill_that_is_known_only_when_all_is_over_still_shows_the_stop(tmp_path: Path) -> None:
    """Until then, a refusal may have come before the kill, so the pod was tried no more."""
    late = Faults([Rule("delay", "after", path=EVICTION, seconds=2)])
    (showed,) = one_kill(Site(tmp_path, fill=serving_web, faults=late, kubelet=HttpPods))
    assert "stopped accepting connections" in str(showed["weaknesses"])


def test_a_pod_that_is_spared_after_its_baseline_shows_nothing(tmp_path: Path) -> None:
    """Another one is killed in its place. That the first lives on is no sign of a weakness."""
    held = Faults([Rule("delay", path=SLICES_OF_SHOP, count=1, seconds=1)])
    site = Site(tmp_path, fill=serving_web, faults=held, patient=True)
    spared: list[str] = []

    def veto() -> None:
        site.until(lambda: site.waiting)
        paths = [request.path for request in site.api.journal.requests if "/pods/" in request.path]
        spared.append(paths[-1].rpartition("/")[2])
        with site.cluster.edit("pods", "shop", spared[0]) as pod:
            pod["metadata"]["labels"][OPT_IN] = "false"
        site.let_go()

    (showed,) = one_kill(site, veto)
    assert [removal.name in spared for removal in site.removals()] == [False]
    assert "SIGTERM" not in str(showed["weaknesses"])


@linux_only
def test_a_new_pod_of_another_workload_is_no_successor(tmp_path: Path) -> None:
    """A canary behind the same Service gets one during the baseline. It never listens."""
    site = Site(tmp_path, fill=serving_web, kubelet=HttpPods)

    def canary() -> None:
        site.until(lambda: looks(site) > 2)
        pod = {"spec": {"containers": [{"name": "main"}]}}
        add(site.cluster, "pods", "shop", "canary", pod, {"app": "web"})

    (showed,) = one_kill(site, canary)
    assert "was Ready" not in str(showed["weaknesses"])


class FirstSuccessorHangs(HttpPods):
    """The fourth pod neither listens nor gets Ready."""

    def ready(self, pod: Json) -> bool:
        created = [change.key for change in self._cluster.changes(0) if is_new_pod(change)]
        return key_of(pod) not in created[3:4] and super().ready(pod)


def is_new_pod(change: Change) -> bool:
    return change.resource == "pods" and change.old is None


@linux_only
def test_a_successor_that_is_deleted_gives_way_to_the_next(tmp_path: Path) -> None:
    """Else chaosd would go on connecting to its address, which any pod may get."""
    site = Site(tmp_path, fill=serving_web, kubelet=FirstSuccessorHangs)

    def delete_it() -> None:
        def hanging() -> list[Json]:
            pods = site.cluster.all("pods")
            running = [pod for pod in pods if pod["status"]["phase"] == "Running"]
            return [pod for pod in running if not is_ready(pod)]

        (pod,) = site.until(hanging)
        before = looks(site)
        site.until(lambda: looks(site) > before + 2)
        site.cluster.remove("pods", *key_of(pod))

    (showed,) = one_kill(site, delete_it)
    assert "was Ready" not in str(showed["weaknesses"])


def looks(site: Site) -> int:
    """How often the EndpointSlices were read."""
    return sum(
        request.path.endswith("/shop/endpointslices") for request in site.api.journal.requests
    )


def test_each_check_has_a_sampler() -> None:
    assert SAMPLERS.keys() == set(CheckName)


def test_a_new_check_needs_only_its_rows(tmp_path: Path) -> None:
    class TrialSampler(ServiceSampler):
        def evaluate(self, intent: Intent) -> Shown:
            return Shown(blind=f"a trial of {intent.workload}")

    trial = CheckName("trial")
    eviction = ACTIONS[Action.EVICT]
    SAMPLERS[trial] = TrialSampler
    CHECKS[trial] = CHECKS[CheckName.SERVICE]
    ACTIONS[Action.EVICT] = structs.replace(eviction, check=trial)
    try:
        (showed,) = one_kill(Site(tmp_path, fill=serving_web))
    finally:
        ACTIONS[Action.EVICT] = eviction
        del SAMPLERS[trial], CHECKS[trial]
    assert showed["blind"] == "a trial of shop/Deployment/web"
