"""Real API servers and schedulers as static pods."""

import json
import os
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from tests.e2e.cluster import PATIENCE, Cluster, restarts
from tests.e2e.control_plane import PORT, SELECTOR, ControlPlane, control_plane
from tests.e2e.manifests import SLEEP, Json, Workload
from tests.e2e.release import NEVER, Release
from tests.e2e.static_pods import address_of
from tests.support.waiting import until

pytestmark = [
    pytest.mark.full,
    pytest.mark.skipif(
        os.environ.get("E2E_CLUSTER") != "namespaces", reason="it needs the cluster's etcd and keys"
    ),
]

POLICY = {
    "name": "crash",
    "target": "controlPlane",
    "action": "crash",
    "select": {"minAge": "0s"},
    "schedule": NEVER,
    "deadline": "4m",
}
FRAGILE = Workload("fragile", SLEEP, replicas=1, probe=None, grace=1, has_service=False)
COPING = Workload("coping", SLEEP, replicas=1, probe=None, grace=1, has_service=False)
CALM = timedelta(seconds=62)
"""chaosd watches only the pods that have been Ready for a minute."""


@pytest.fixture
def plane(
    cluster: Cluster, spare_node: str, chaosd: Release, tmp_path: Path
) -> Iterator[ControlPlane]:
    with control_plane(cluster, chaosd.shop, tmp_path) as started:
        yield started


def deploy_client(cluster: Cluster, namespace: str, client: Workload, *addresses: str) -> None:
    """Start a client that is Ready while one of these API servers accepts connections."""
    (deployment,) = client.manifests(cluster.workload_image, cluster.steady_affinity, opt_in=False)
    connects = " || ".join(f"true </dev/tcp/{address}/{PORT}" for address in addresses)
    # On a fast machine, the port is closed for less than the second between two probes.
    script = f"for _ in {{1..20}}; do {connects} || exit 1; sleep 0.05; done"
    deployment["spec"]["template"]["spec"]["containers"][0]["readinessProbe"] = {
        "exec": {"command": ["bash", "-c", script]},
        "periodSeconds": 1,
        "timeoutSeconds": 30,
        "failureThreshold": 1,
    }
    cluster.apply(namespace, [deployment])


def wait_until_calm(cluster: Cluster, namespace: str, client: Workload) -> None:
    def is_calm() -> bool:
        (pod,) = cluster.ready_pods(namespace, f"app={client.name}", 1)
        ready = next(item for item in pod["status"]["conditions"] if item["type"] == "Ready")
        return datetime.now(UTC) - datetime.fromisoformat(ready["lastTransitionTime"]) > CALM

    until(is_calm, f"{client.name} to be calm", PATIENCE)


def count_restarts(cluster: Cluster) -> dict[str, int]:
    return {pod["spec"]["nodeName"]: restarts(pod) for pod in cluster.pods("kube-system", SELECTOR)}


def reason_codes(chaosd: Release) -> set[str]:
    (policy,) = chaosd.ask("explain")["policies"]
    return {reason["code"] for item in policy["workloads"] for reason in item["reasons"]}


def read_intents(cluster: Cluster, chaosd: Release) -> list[Json]:
    ledger = cluster.get(f"/api/v1/namespaces/{chaosd.namespace}/configmaps/chaosd-ledger")
    (text,) = ledger["data"].values()
    return [*json.loads(text)["intents"].values(), *json.loads(text)["outcomes"].values()]


def crash(cluster: Cluster, chaosd: Release) -> Json:
    """Ask for a kill, and return it once all is measured.

    On a busy machine a helper may start too late. The command may lose its API server.
    """

    def is_measured() -> bool:
        intents = read_intents(cluster, chaosd)
        if all(item.get("result") in ("refused", "failed") for item in intents):
            print(chaosd.run("attempt", "crash", check=False).stdout)
        return any("bystanders" in item.get("shown", {}) for item in intents)

    until(is_measured, lambda: read_intents(cluster, chaosd), 2 * PATIENCE)
    print(chaosd.run("history").stdout)
    (kill,) = chaosd.kills()
    return kill


def test_one_of_two_api_servers_is_crashed_once_and_its_client_is_named(
    cluster: Cluster, chaosd: Release, spare_node: str, plane: ControlPlane
) -> None:
    """chaosd itself talks only to the one that it crashes."""
    other_node = cluster.steady_nodes[0]
    address = address_of(cluster, spare_node)
    cluster.kubectl("label", "namespace", chaosd.shop, "chaosd.io/enabled=true")
    deploy_client(cluster, chaosd.shop, FRAGILE, address)
    deploy_client(cluster, chaosd.shop, COPING, address, address_of(cluster, other_node))
    plane.start_api_server(spare_node)
    server = {"KUBERNETES_SERVICE_HOST": address, "KUBERNETES_SERVICE_PORT": str(PORT)}
    variables = [{"name": name, "value": value} for name, value in server.items()]
    chaosd.install(chaosd.live(POLICY), f"--set-json=extraEnv={json.dumps(variables)}")

    alone = chaosd.ask("attempt", "crash", check=False)

    assert alone["result"] == "skipped"
    assert "tooFewReplicas" in reason_codes(chaosd)
    assert read_intents(cluster, chaosd) == []
    assert count_restarts(cluster) == {spare_node: 0}

    plane.start_api_server(other_node)
    for client in (FRAGILE, COPING):
        wait_until_calm(cluster, chaosd.shop, client)

    kill = crash(cluster, chaosd)

    assert kill["victim"] == f"kube-system/kube-apiserver-{spare_node}"
    assert kill["verdict"] == "recovered"
    (pod,) = cluster.ready_pods(chaosd.shop, f"app={FRAGILE.name}", 1)
    ready = next(item for item in pod["status"]["conditions"] if item["type"] == "Ready")
    ready_since = datetime.fromisoformat(ready["lastTransitionTime"])
    assert ready_since >= datetime.fromisoformat(kill["at"]), "the client never lost readiness"
    hurt = [item["workload"] for item in kill["shown"]["bystanders"]["hurt"]]
    assert hurt == [FRAGILE.key(chaosd.shop)]
    assert kill["shown"]["bystanders"]["watched"] >= 2
    assert count_restarts(cluster) == {spare_node: 1, other_node: 0}
    assert "ChaosCrashed" in cluster.event_reasons("kube-system")
    assert cluster.pods(chaosd.helpers, "") == []


def test_the_leading_scheduler_is_crashed_and_its_failover_is_measured(
    cluster: Cluster, chaosd: Release, spare_node: str, plane: ControlPlane
) -> None:
    other_node = cluster.steady_nodes[0]
    leases = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases"
    plane.start_scheduler(spare_node)
    until(lambda: f"{spare_node}_" in str(cluster.get(leases)), "the first scheduler to lead")
    plane.start_scheduler(other_node)
    chaosd.install(chaosd.live(POLICY))

    kill = crash(cluster, chaosd)

    assert kill["victim"] == f"kube-system/kube-scheduler-{spare_node}"
    assert (kill["action"], kill["verdict"]) == ("crashLeader", "recovered")
    holder = cluster.get(f"{leases}/kube-scheduler")["spec"]["holderIdentity"]
    assert kill["shown"]["failover"]["successor"] == f"kube-scheduler-{holder.partition('_')[0]}"
    assert count_restarts(cluster) == {spare_node: 1, other_node: 0}
