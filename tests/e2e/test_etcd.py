"""Members of etcd that are static pods, as kubeadm runs them."""

from collections.abc import Iterator

import pytest

from tests.e2e.cluster import Cluster, restarts
from tests.e2e.manifests import Json, bare_pod
from tests.e2e.release import NEVER, Release
from tests.e2e.static_pods import address_of, keeper

CLIENT_PORT = 12379
PEER_PORT = 12380


def member(cluster: Cluster, namespace: str, node: str, addresses: dict[str, str]) -> Json:
    peers = {name: f"http://{address}:{PEER_PORT}" for name, address in addresses.items()}
    clients = f"http://{addresses[node]}:{CLIENT_PORT}"
    command = (
        *("etcd", f"--name={node}", "--data-dir=/data/etcd"),
        *("--heartbeat-interval=500", "--election-timeout=5000"),  # the machine may be busy
        *(f"--listen-client-urls={clients}", f"--advertise-client-urls={clients}"),
        *(f"--listen-peer-urls={peers[node]}", f"--initial-advertise-peer-urls={peers[node]}"),
        "--initial-cluster=" + ",".join(f"{name}={url}" for name, url in peers.items()),
    )
    pod = bare_pod("etcd", cluster.workload_image, command, node)
    pod["metadata"]["namespace"] = namespace
    pod["spec"] |= {
        "hostNetwork": True,
        "volumes": [{"name": "data", "emptyDir": {"medium": "Memory"}}],
    }
    pod["spec"]["containers"][0] |= {
        "volumeMounts": [{"name": "data", "mountPath": "/data"}],
        "readinessProbe": {
            "httpGet": {"path": "/health", "port": CLIENT_PORT},
            "periodSeconds": 2,
            "timeoutSeconds": 5,
        },
    }
    return pod


@pytest.fixture
def members(cluster: Cluster, spare_node: str, chaosd: Release) -> Iterator[None]:
    """A member on each worker. One is on the spare node, which can't be drained meanwhile."""
    addresses = {node: address_of(cluster, node) for node in cluster.workers}
    keepers = [
        keeper(cluster, node, member(cluster, chaosd.shop, node, addresses)) for node in addresses
    ]
    cluster.apply(chaosd.shop, keepers)
    yield
    names = [pod["metadata"]["name"] for pod in keepers]
    cluster.kubectl("-n", chaosd.shop, "delete", "pod", *names)


@pytest.mark.usefixtures("members")
def test_one_static_member_is_killed_and_recovers(cluster: Cluster, chaosd: Release) -> None:
    pods = {"namespace": chaosd.shop, "labels": "app=etcd", "port": CLIENT_PORT, "scheme": "http"}
    policy = {
        "name": "member",
        "target": "etcd",
        "action": "kill",
        "clusters": ["main"],
        "schedule": NEVER,
    }
    chaosd.install(chaosd.live(policy, etcd=[{"name": "main", "pods": pods}]))
    before = {
        pod["metadata"]["name"]: restarts(pod)
        for pod in cluster.ready_pods(chaosd.shop, "app=etcd", 3)
    }

    answer = chaosd.ask("attempt", "member")
    kill = chaosd.wait_for_verdict(answer["intent"])

    assert kill["verdict"] == "recovered"
    restarted = [
        f"{chaosd.shop}/{pod['metadata']['name']}"
        for pod in cluster.ready_pods(chaosd.shop, "app=etcd", 3)
        if restarts(pod) > before[pod["metadata"]["name"]]
    ]
    assert restarted == [kill["victim"]]
