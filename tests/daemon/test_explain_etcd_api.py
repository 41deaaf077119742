"""``/why``, the API and ``chaosd explain`` for members of an etcd cluster."""

from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from chaosd.api_client.cluster import ClusterClient
from chaosd.config.model import Configuration, TargetKind
from chaosd.daemon.explain import Explanation, TargetNotFoundError, explain
from chaosd.daemon.wiring import Connection
from chaosd.kill.admission import Conditions
from chaosd.ledger.ledger import Ledger
from chaosd.loading.load import load_text
from chaosd.outputs.status import status
from chaosd.victims.etcd.clusters import EtcdClusters, EtcdGuard
from chaosd.victims.etcd.target import EtcdTarget
from chaosd.victims.node.target import NodeTarget
from chaosd.victims.pod.target import PodTarget
from tests.cli.shop import Shop
from tests.support import scenarios
from tests.support.etcd import EtcdOfPods, FakeEtcd, FakeMember
from tests.victims.etcd.lab import members_of_pods

FILE = """
dryRun: false
seed: abc
windows: {allow: always}
etcd: [{name: main, pods: {namespace: data, labels: app=etcd, scheme: http}}]
policies:
  - {name: etcd, target: etcd, action: kill, clusters: [main], schedule: {every: 1h}}
  - {name: pods, target: pod, action: evict, schedule: {every: 1h}}
  - {name: nodes, target: node, action: drain, schedule: {every: 1h}}
"""


@dataclass
class Asking:
    """A cluster behind real HTTP, with members of etcd that a test can stop."""

    connection: Connection
    etcd: EtcdOfPods
    shop: Shop

    def ask(self, target: str, text: str = FILE) -> Explanation:
        """As a person asks."""
        configuration = load_text(text, {}).configuration
        assert isinstance(configuration, Configuration)
        now = Conditions(self.connection.clock.now())
        against = status(Ledger(), configuration, now).against
        return explain(target, self.connection, configuration, Ledger(), against, {})


@pytest.fixture
def asking(tmp_path: Path) -> Iterator[Asking]:
    shop = Shop(tmp_path)
    members_of_pods(shop.cluster)
    scenarios.settle(shop.cluster)
    with shop.server:
        shop.server.kubeconfig(shop.kubeconfig)
        connection = shop.connect()
        reads, etcd = ClusterClient(connection.api), EtcdOfPods(shop.cluster, "data", "etcd", 3)
        clusters = EtcdClusters(reads, etcd)
        connection.etcd = clusters
        connection.targets = {
            TargetKind.POD: PodTarget(reads),
            TargetKind.NODE: NodeTarget(reads),
            TargetKind.ETCD: EtcdTarget(reads, clusters),
        }
        connection.etcd_guard = EtcdGuard(reads, clusters)
        yield Asking(connection, etcd, shop)


def members(asked: Explanation, policy: str = "etcd") -> list[str]:
    """Those that a policy tells of."""
    (result,) = [item for item in asked.policies if item.policy == policy]
    return sorted(pod.pod for workload in result.workloads for pod in workload.pods)


@pytest.mark.parametrize("target", ["data/etcd-1", "data/Pod/etcd-1"])
def test_a_pod_is_a_member(asking: Asking, target: str) -> None:
    """Its cluster's picture, and what each policy says of it: pods' and etcd's."""
    asked = asking.ask(target)
    assert asked.part_of == ["main"]
    assert [answer.cluster for answer in asked.etcd] == ["main"]
    assert [policy.policy for policy in asked.policies] == ["etcd", "pods"]
    assert members(asked) == [f"main/etcd-{number}" for number in range(3)]
    assert members(asked, "pods") == ["data/etcd-1"]


def test_the_workload_of_members(asking: Asking) -> None:
    """The same."""
    asked = asking.ask("data/StatefulSet/etcd")
    assert members(asked) == ["main/etcd-0", "main/etcd-1", "main/etcd-2"]
    assert [policy.policy for policy in asked.policies] == ["etcd", "pods"]


def test_a_node_that_hosts_a_member(asking: Asking) -> None:
    """Beside the policies for nodes."""
    pod = asking.shop.cluster.get("pods", "data", "etcd-1")
    assert pod is not None
    asked = asking.ask(f"node/{pod['spec']['nodeName']}")
    assert "main/etcd-1" in members(asked)
    assert [policy.policy for policy in asked.policies] == ["etcd", "nodes"]
    assert asked.part_of == ["main"]


def test_policies_that_do_not_name_its_cluster_are_left_out(asking: Asking) -> None:
    """The cluster is shown anyway."""
    text = (
        FILE[: FILE.index("  - {name: etcd")] + "  - {name: nodes" + FILE.split("- {name: nodes")[1]
    )
    asked = asking.ask("data/etcd-1", text)
    assert (asked.policies, [answer.cluster for answer in asked.etcd]) == ((), ["main"])


def test_a_non_member_is_not_explained_by_etcd_policies(asking: Asking) -> None:
    """And no member is asked."""
    asked = asking.ask("shop/Deployment/web")
    assert (asked.part_of, list(asked.etcd), asking.etcd.asked) == ([], [], [])
    assert [policy.policy for policy in asked.policies] == ["pods"]


def test_a_cluster_that_is_not_declared(asking: Asking) -> None:
    """Those that are, are named."""
    with pytest.raises(
        TargetNotFoundError, match="no etcd cluster nope is declared; declared are: main"
    ):
        asking.ask("Etcd/nope")


def test_a_node_that_runs_a_member_outside_of_pods(asking: Asking) -> None:
    """The member is found by its address, which here is the node's name."""
    (_, its_node), (_, other_node), *_ = asking.shop.cluster.keys("nodes")
    endpoint = f"http://{its_node}:2379"
    etcd = FakeEtcd()
    etcd.members["a"] = FakeMember("a0", "a", endpoint)
    asking.connection.etcd = EtcdClusters(ClusterClient(asking.connection.api), etcd)
    text = FILE.replace(
        "pods: {namespace: data, labels: app=etcd, scheme: http}", f"endpoints: ['{endpoint}']"
    ).replace("action: kill", "action: moveLeader")
    assert asking.ask(f"Node/{its_node}", text).part_of == ["main"]
    assert asking.ask(f"Node/{other_node}", text).part_of == []


def test_a_declared_cluster_in_lower_case(asking: Asking) -> None:
    assert asking.ask("etcd/main").target == "Etcd/main"
    with pytest.raises(TargetNotFoundError, match="no etcd cluster other is declared"):
        asking.ask("etcd/other")
