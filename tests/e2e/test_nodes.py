"""Drains, and reboots that don't happen."""

import json
import os

import pytest

from tests.e2e.cluster import PATIENCE, Cluster, nodes_of
from tests.e2e.manifests import Workload, first_pod_on
from tests.e2e.release import Release
from tests.support.waiting import until

WEB = Workload("web")


def test_an_uninstall_during_a_drain_returns_the_node(
    cluster: Cluster, spare_node: str, chaosd: Release
) -> None:
    chaosd.install(chaosd.live(chaosd.policy("drain", deadline="30m", hold="10m")))
    cluster.deploy(chaosd.shop, WEB, first_pod_on(spare_node, WEB))
    assert spare_node in nodes_of(cluster, chaosd.shop)
    chaosd.run("attempt", "drain")
    until(lambda: spare_node not in nodes_of(cluster, chaosd.shop), "the eviction", PATIENCE)
    assert cluster.is_drained(spare_node)

    chaosd.helm("uninstall", "chaosd")

    assert not cluster.is_drained(spare_node)
    assert "helm uninstall" in chaosd.kubectl("get", "configmap/chaosd-ledger", "-o", "yaml")


def test_a_scratch_folder_does_not_spare_the_node(
    cluster: Cluster, spare_node: str, chaosd: Release
) -> None:
    chaosd.install(chaosd.live(chaosd.policy("drain", node={"allowOutage": False})))
    web, service = WEB.manifests(cluster.workload_image, first_pod_on(spare_node, WEB))
    pod = web["spec"]["template"]["spec"]
    pod["volumes"] = [{"name": "scratch", "emptyDir": {}}]
    pod["containers"][0]["volumeMounts"] = [{"name": "scratch", "mountPath": "/tmp"}]
    cluster.apply(chaosd.shop, [web, service])
    cluster.pod_uids(chaosd.shop, WEB)
    assert nodes_of(cluster, chaosd.shop).count(spare_node) == 1

    kill = chaosd.wait_for_verdict(chaosd.ask("attempt", "drain")["intent"])

    assert (kill["action"], kill["verdict"]) == ("drain", "recovered")
    assert spare_node not in nodes_of(cluster, chaosd.shop)


def test_a_node_is_returned_although_its_ledger_was_deleted(
    cluster: Cluster, spare_node: str, chaosd: Release
) -> None:
    chaosd.install(chaosd.live(chaosd.policy("drain", deadline="30m", hold="10m")))
    cluster.deploy(chaosd.shop, WEB, first_pod_on(spare_node, WEB))
    assert spare_node in nodes_of(cluster, chaosd.shop)
    intent = chaosd.ask("attempt", "drain")["intent"]
    until(lambda: spare_node not in nodes_of(cluster, chaosd.shop), "the eviction", PATIENCE)
    assert cluster.is_drained(spare_node)
    mark = cluster.node(spare_node)["metadata"]["annotations"]["chaosd.io/drained-by"]
    assert json.loads(mark) == {"namespace": chaosd.namespace, "intent": intent}

    chaosd.kubectl("delete", "configmap/chaosd-ledger")

    chaosd.wait_for_log("returned a node that the ledger had lost", node=spare_node)
    assert not cluster.is_drained(spare_node)
    assert "chaosd.io/drained-by" not in cluster.node(spare_node)["metadata"]["annotations"]
    assert "the ledger is gone" in chaosd.kubectl("get", "configmap/chaosd-ledger", "-o", "json")


@pytest.mark.full
@pytest.mark.skipif("E2E_CLUSTER" not in os.environ, reason="it would reboot a real machine")
def test_a_reboot_that_the_helper_refuses_is_not_reported_as_one(
    cluster: Cluster, spare_node: str, chaosd: Release
) -> None:
    """The helper refuses on nodes that are containers, after the drain has evicted a pod."""
    chaosd.install(chaosd.live(chaosd.policy("reboot", deadline="6m")))
    cluster.deploy(chaosd.shop, WEB, first_pod_on(spare_node, WEB))
    if cluster.node(spare_node)["spec"].get("providerID", "").startswith("kind://"):
        # chaosd recognizes kind, and refuses before the drain.
        assert "noHelper" in str(chaosd.ask("attempt", "reboot", check=False))
        assert spare_node in nodes_of(cluster, chaosd.shop)
        return

    intent = chaosd.ask("attempt", "reboot")["intent"]
    chaosd.wait_for_verdict(intent)

    assert spare_node not in nodes_of(cluster, chaosd.shop)
    assert not cluster.is_drained(spare_node)
    history = " ".join(chaosd.run("history").stdout.split())
    assert "Reboot refused" in history
    assert f"Node/{spare_node}, drain" in history
    assert f"Node/{spare_node}, reboot" not in history
    events = cluster.get("/api/v1/namespaces/default/events")["items"]
    reasons = {event["reason"] for event in events if intent in event.get("message", "")}
    assert "ChaosDrained" in reasons
    assert "ChaosRebooted" not in reasons
    metrics = cluster.kubectl(
        "get", "--raw", f"/api/v1/namespaces/{chaosd.namespace}/services/chaosd:http/proxy/metrics"
    )
    killed = [
        line
        for line in metrics.splitlines()
        if line.startswith("chaosd_kills_total{") and 'result="killed"' in line
    ]
    assert [
        line for line in killed if 'action="reboot"' in line and not line.endswith(" 0.0")
    ] == []
