"""What chaosd reports when things go wrong around a kill, in ways that need a real kubelet."""

import time
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime

import pytest
from kubernetes.utils import parse_quantity

from tests.e2e.cluster import PATIENCE, Cluster, restarts
from tests.e2e.manifests import SLEEP, Json, Workload, bare_pod, on_nodes, python
from tests.e2e.release import Release
from tests.support.waiting import until

pytestmark = pytest.mark.full

WEB = Workload("web")
_NEVER_ANSWER = (
    "import socket; server = socket.create_server(('', 8080)); held = []\n"
    "while True: held.append(server.accept()); print('called')"
)


def test_recovery_time_comes_from_the_pods_while_no_daemon_runs(
    cluster: Cluster, chaosd: Release
) -> None:
    late = Workload("late", python(refuse=45))
    timely = Workload("timely", python(refuse=25))
    for workload in (late, timely):
        manifests = workload.manifests(cluster.workload_image, cluster.steady_affinity)
        cluster.apply(chaosd.shop, manifests)
    strict = chaosd.policy("evict", name="strict", deadline="35s", shutdownProbe=False)
    chaosd.install(chaosd.live(strict, chaosd.policy("evict", shutdownProbe=False)))
    for workload in (late, timely):
        cluster.pod_uids(chaosd.shop, workload)
    timely_kill = chaosd.ask("attempt", "evict", "--target", timely.key(chaosd.shop))["intent"]
    late_kill = chaosd.ask("attempt", "strict", "--target", late.key(chaosd.shop))["intent"]
    chaosd.kubectl("scale", "deployment/chaosd", "--replicas=0")

    cluster.pod_uids(chaosd.shop, late)
    ready_at = max(map(read_ready_time, cluster.ready_pods(chaosd.shop, "app=timely", 2)))
    time.sleep(20)  # the outage goes on, well past both recoveries
    chaosd.kubectl("scale", "deployment/chaosd", "--replicas=1")
    chaosd.wait_for_rollout()

    assert chaosd.wait_for_verdict(late_kill)["verdict"] == "notRecovered"
    kill = chaosd.wait_for_verdict(timely_kill)
    assert kill["verdict"] == "recovered"
    took = ready_at - datetime.fromisoformat(kill["at"])
    assert kill["seconds"] == pytest.approx(took.total_seconds(), abs=3)


def read_ready_time(pod: Json) -> datetime:
    (ready,) = (c for c in pod["status"]["conditions"] if c["type"] == "Ready")
    return datetime.fromisoformat(ready["lastTransitionTime"])


def hanging_webhook(namespace: str, address: str) -> Json:
    """Holds each eviction in a namespace for some seconds, and then fails it."""
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"]}
    webhook = {
        "name": "hang.e2e.example",
        "clientConfig": {"url": f"https://{address}:8080"},
        "rules": [{**rule, "resources": ["pods/eviction"]}],
        "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": namespace}},
        "admissionReviewVersions": ["v1"],
        "sideEffects": "None",
        "timeoutSeconds": 10,
    }
    return {
        "apiVersion": "admissionregistration.k8s.io/v1",
        "kind": "ValidatingWebhookConfiguration",
        "metadata": {"name": namespace},
        "webhooks": [webhook],
    }


def test_a_pod_that_somebody_else_deletes_is_not_a_kill(
    cluster: Cluster, chaosd: Release, request: pytest.FixtureRequest
) -> None:
    shop = chaosd.shop
    command = ("python3", "-c", _NEVER_ANSWER)
    cluster.apply(shop, [bare_pod("hook", cluster.workload_image, command, cluster.workers[0])])
    (hook,) = cluster.ready_pods(shop, "app=hook", 1)
    cluster.apply(shop, [hanging_webhook(shop, hook["status"]["podIP"])])
    request.addfinalizer(lambda: cluster.kubectl("delete", "validatingwebhookconfiguration", shop))
    victim = Workload("victim", replicas=1, pre_stop=25)
    cluster.deploy(shop, victim)
    chaosd.install(chaosd.live(chaosd.policy("evict")))

    with ThreadPoolExecutor(1) as pool:
        attempt = pool.submit(chaosd.ask, "attempt", "evict", check=False)
        until(lambda: cluster.kubectl("-n", shop, "logs", "hook"), "the eviction", PATIENCE)
        cluster.kubectl("-n", shop, "delete", "pod", "--selector=app=victim", "--wait=false")
        intent = attempt.result()["intent"]

    (settled,) = chaosd.wait_for_log("result reported", intent=intent)
    assert settled["result"] == "unclear"
    until(lambda: "ChaosUnclear" in cluster.event_reasons(shop), "the result's Event", PATIENCE)
    assert "ChaosKilled" not in cluster.event_reasons(shop)
    cluster.pod_uids(shop, victim)
    (judged,) = chaosd.ask("report", victim.key(shop))["workloads"]
    assert (judged["kills"], judged["survived"]) == (0, 0)


def test_a_crash_on_request_exits_0_and_restarts_one_container(
    cluster: Cluster, chaosd: Release
) -> None:
    chaosd.install(chaosd.live(chaosd.policy("crash")))
    pods = cluster.deploy(chaosd.shop, WEB)

    assert WEB.key(chaosd.shop) in chaosd.run("attempt", "crash").stdout

    chaosd.wait_for_log("verdict reported", verdict="recovered")
    assert cluster.pod_uids(chaosd.shop, WEB) == pods
    (crashed,) = filter(restarts, cluster.pods(chaosd.shop, "app=web"))
    assert crashed["status"]["containerStatuses"][0]["lastState"]["terminated"]["exitCode"] == 137


def test_a_node_without_room_for_a_helper_pod_is_spared(
    cluster: Cluster, spare_node: str, chaosd: Release
) -> None:
    chaosd.install(chaosd.live(chaosd.policy("crash")))
    cluster.deploy(chaosd.shop, WEB, on_nodes(spare_node))
    pods = cluster.get("/api/v1/pods", fieldSelector=f"spec.nodeName={spare_node}")["items"]
    requested = sum(
        parse_quantity(container["resources"].get("requests", {}).get("cpu", 0))
        for pod in pods
        for container in pod["spec"]["containers"]
    )
    free = parse_quantity(cluster.node(spare_node)["status"]["allocatable"]["cpu"]) - requested
    filler = bare_pod("filler", cluster.workload_image, SLEEP, spare_node, cpu=str(free))
    cluster.apply(chaosd.shop, [filler])
    cluster.ready_pods(chaosd.shop, "app=filler", 1)

    answer = chaosd.ask("attempt", "crash", check=False)

    assert "has no room for a helper pod" in str(answer)
    assert chaosd.ask("halt", "--timeout=5")["acknowledged"]
    assert list(map(restarts, cluster.pods(chaosd.shop, "app=web"))) == [0, 0]


def test_status_reports_a_pending_configuration_change(chaosd: Release) -> None:
    policy = chaosd.policy("evict")
    chaosd.install(chaosd.live(policy, dryRun=True))
    assert not chaosd.ask("status").get("pendingChange")
    chaosd.upgrade(chaosd.live(policy))

    def is_live() -> bool:
        done = chaosd.run("status")
        text = " ".join((done.stdout + done.stderr).split())
        if "dry run" in text:
            assert "a change is pending" in text
        return "dry run" not in text and "has not reached" not in text

    until(is_live, "the new configuration", PATIENCE)
    until(lambda: not chaosd.ask("status").get("pendingChange"), "the end of the note")
