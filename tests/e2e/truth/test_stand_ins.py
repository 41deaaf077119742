"""Workloads that hurt their users while a stand-in looks healthy, each beside a healthy twin."""

import json
from dataclasses import dataclass, replace

import pytest

from tests.e2e.disturbance import Mismatch
from tests.e2e.manifests import SLEEP, Workload, bare_pod
from tests.e2e.truth.callers import CONTROL, Client, Met, judge
from tests.support.waiting import until

pytestmark = pytest.mark.full

RATE = 60
"""Requests a second of the independent client. Each of two pods can take 43, and so carries 70%."""
SERVER = ("python3", "queue_server.py")
PAGES = Workload("web", SERVER, pre_stop=5, probe_path="/healthz", check_path="/", cpu="100m")
BUSY = replace(PAGES, command=(*SERVER, "--capacity=43", "--refuse=10"))
BUSY_WITH_PATH = replace(BUSY, command=(*SERVER, "--capacity=52", "--refuse=10"))
"""chaosd adds 12 pages a second. At 43, the queue would outlast the check, like a dependency's."""
COLD = replace(PAGES, command=(*SERVER, "--cold=5"))
_GET = "import sys, urllib.request; urllib.request.urlopen(sys.argv[1], timeout=30)"


@dataclass(frozen=True)
class Eviction:
    """What chaosd printed, and what the client on each node met."""

    text: str
    node: str
    met: dict[str, Met]

    def compare(self, word, *phrases, served, node=None):
        """Yield how it differs from what is expected. Only NOT MEASURED may be a disturbance's."""
        met = self.met[node] if node else next(iter(self.met.values()))
        if met.served != served:
            yield Mismatch(f"the client met served={met.served}", met.disturbance, str(self))
        if not self.text.startswith(f"{word} ") or any(it not in self.text for it in phrases):
            is_slow = self.text.startswith("NOT MEASURED") and "CPU request" in self.text
            disturbance = "chaosd was starved" if is_slow else met.disturbance
            yield Mismatch(f"expected {word}, with {phrases}", disturbance, str(self))


class Shop:
    """One namespace with chaosd, and a client on each steady node."""

    def __init__(self, cluster, chaosd):
        self.cluster, self.chaosd, self.name = cluster, chaosd, chaosd.shop
        self.clients = {node: f"client-{n}" for n, node in enumerate(cluster.steady_nodes)}
        image = cluster.workload_image
        pods = [bare_pod(pod, image, SLEEP, node, "300m") for node, pod in self.clients.items()]
        cluster.apply(self.name, pods)
        cluster.deploy(self.name, CONTROL, opt_in=False)
        policy = chaosd.policy("evict")
        policy["select"]["kinds"] = ["Deployment", "DaemonSet"]
        chaosd.install(chaosd.live(policy))
        for pod in self.clients.values():
            cluster.ready_pods(self.name, f"app={pod}", 1)

    def kubectl(self, *arguments):
        return self.cluster.kubectl("--namespace", self.name, *arguments)

    def warm_up(self, workload):
        """Wait until the workload is healthy, and each pod has served a page."""
        self.kubectl("rollout", "status", f"{workload.kind}/{workload.name}")
        pods = self.cluster.ready_pods(self.name, f"app={workload.name}", workload.replicas)
        for pod in pods:
            url = f"http://{pod['status']['podIP']}:8080/"
            self.kubectl("exec", "client-0", "--", "python3", "-c", _GET, url)
        return {pod["metadata"]["name"]: pod["spec"]["nodeName"] for pod in pods}

    def evict(self, workload, rate=10, *, from_each_node=False):
        nodes = self.warm_up(workload)
        script = ("client.py", "http", workload.name, "80", CONTROL.name, str(rate))
        callers = list(self.clients.items())[: None if from_each_node else 1]
        clients = {node: Client(self.cluster, self.name, *script, pod=pod) for node, pod in callers}
        try:
            key = workload.key(self.name)
            done = self.chaosd.run("attempt", "evict", "--target", key, "--verdict", check=False)
        finally:
            met = {node: judge("evict", **client.stop()) for node, client in clients.items()}
        text = " ".join(done.stdout.split())
        print(
            done.stdout, done.stderr, {node: replace(it, failed_at=()) for node, it in met.items()}
        )
        (victim,) = (pod for pod in nodes if pod in text)
        return Eviction(text, nodes[victim], met)

    def report(self, workload):
        (report,) = self.chaosd.ask("report", workload.key(self.name))["workloads"]
        return report

    def wait_until_fixed(self, workload, code):
        def is_fixed():
            return code in [fix["code"] for fix in self.report(workload)["fixed"]]

        until(is_fixed, lambda: self.report(workload))


@pytest.fixture
def shop(cluster, chaosd):
    return Shop(cluster, chaosd)


def play(referee, scene):
    """Each play gets a workload of its own, because the report remembers the first."""
    referee.play(lambda: scene("web"), lambda: scene("web-again"))


def test_two_busy_replicas_need_a_third(shop, referee):
    def scene(name):
        two = replace(BUSY_WITH_PATH, name=name)
        shop.cluster.deploy(shop.name, two)
        yield from shop.evict(two, RATE).compare("NOT SURVIVED", "add a replica", served="no")
        shop.kubectl("scale", f"deployment/{name}", "--replicas=3")
        retest = shop.evict(replace(two, replicas=3), RATE)
        yield from retest.compare("SURVIVED", served="yes")
        if retest.text.startswith("SURVIVED"):
            shop.wait_until_fixed(two, "tooLittleCapacity")

    play(referee, scene)


def test_without_a_path_there_is_no_pass(shop, referee):
    def scene(name):
        two = replace(BUSY, name=name, check_path=None)
        shop.cluster.deploy(shop.name, two)
        eviction = shop.evict(two, RATE)
        assert "Found nothing to fix" not in eviction.text
        phrases = ("health check (/healthz)", "chaosd.io/check-path")
        yield from eviction.compare("RECOVERED", *phrases, served="no")

    play(referee, scene)


def test_a_cold_server_fails_every_eviction_until_it_has_the_fix(shop, referee):
    def scene(name):
        cold = replace(COLD, name=name)
        shop.cluster.deploy(shop.name, cold)
        for _ in range(5):
            yield from shop.evict(cold).compare("NOT SURVIVED", "Ready too early", served="no")
        weaknesses = shop.report(cold)["weaknesses"]
        (patch,) = (each["remedy"] for each in weaknesses if each["code"] == "readyTooEarly")
        shop.kubectl("patch", "deployment", name, "--patch", patch)
        yield from shop.evict(cold).compare("SURVIVED", served="yes")

    play(referee, scene)


def test_a_node_local_daemon_set_does_not_pass_through_another_service(shop, referee):
    cluster = shop.cluster

    def scene(name):
        agent = replace(PAGES, name=name, kind="DaemonSet", command=(*SERVER, "--refuse=6"))
        agent = replace(agent, replicas=len(cluster.steady_nodes))
        daemon_set, local = agent.manifests(cluster.workload_image, cluster.steady_affinity)
        del daemon_set["spec"]["replicas"]
        daemon_set["metadata"]["annotations"]["chaosd.io/check-service"] = f"{name}-plain:http"
        plain = local | {"metadata": {"name": f"{name}-plain"}}
        local = local | {"spec": local["spec"] | {"internalTrafficPolicy": "Local"}}
        cluster.apply(shop.name, [daemon_set, local, plain])
        first = shop.evict(agent, from_each_node=True)
        yield from first.compare("NOT SURVIVED", "PreferSameNode", served="no", node=first.node)
        fix = {"internalTrafficPolicy": "Cluster", "trafficDistribution": "PreferSameNode"}
        shop.kubectl("patch", "service", name, "--patch", json.dumps({"spec": fix}))
        retest = shop.evict(agent, from_each_node=True)
        yield from retest.compare("SURVIVED", served="yes", node=retest.node)
        if retest.text.startswith("SURVIVED"):
            shop.wait_until_fixed(agent, "noPodOnNode")

    play(referee, scene)
