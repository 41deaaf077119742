"""Facts about workloads, pods, nodes and budgets, as chaosd reads them."""

from datetime import UTC, datetime, timedelta

import pytest
from msgspec.structs import astuple

from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.pods import Pod
from chaosd.k8s.workloads import Workload
from chaosd.sandbox.objects import field
from tests.contract.manifests import (
    OPT_IN,
    budget,
    cron_job,
    daemon_set,
    deployment,
    job,
    pod,
    replica_set,
    stateful_set,
)
from tests.contract.site import Place, Site
from tests.support.waiting import until


@pytest.fixture(scope="module")
def shop(site: Site) -> Place:
    """A namespace with one workload of each kind, all of them whole."""
    place = site.namespace(team="shop")
    place.workload("deployments", deployment("web", 2, labels=OPT_IN))
    place.workload("statefulsets", stateful_set("db", 2))
    place.workload("replicasets", replica_set("old"))
    place.make("daemonsets", daemon_set("agent"))
    until(lambda: field(place.get("daemonsets", "agent"), "status.numberReady") == 3)
    nightly = place.make("cronjobs", cron_job("nightly"))
    endless = {"endless": "yes"}
    place.make("jobs", job("nightly-1", owner=nightly, labels=endless))
    place.make("jobs", job("once", labels=endless))
    until(lambda: field(place.get("jobs", "nightly-1"), "status.ready") == 1)
    until(lambda: field(place.get("jobs", "once"), "status.ready") == 1)
    place.make("pods", pod("bare"))
    until(lambda: field(place.get("pods", "bare"), "status.phase") == "Running")
    place.budget(budget("web", minAvailable=1), 2)
    return place


def workload(place: Place, kind: str, name: str) -> Workload:
    result = place.reads.workload(WorkloadKey(place.name, kind, name))
    assert result is not None
    return result


def some_pod(place: Place, app: str) -> Pod:
    return next(pod for page in place.reads.pods(place.name, f"app={app}") for pod in page)


@pytest.mark.parametrize(
    ("kind", "names"),
    [
        ("Deployment", ["web"]),
        ("StatefulSet", ["db"]),
        ("DaemonSet", ["agent"]),
        ("ReplicaSet", ["old"]),
        ("Job", ["once"]),
        ("CronJob", ["nightly"]),
    ],
)
def test_topmost_workloads(shop: Place, kind: str, names: list[str]) -> None:
    """Listed and read by name, without those that another controls."""
    listed = [item for page in shop.reads.workloads(kind, shop.name, "") for item in page]
    assert [item.key.name for item in listed] == names
    read = workload(shop, kind, names[0])
    assert (read.key, read.uid) == (listed[0].key, listed[0].uid)
    assert shop.reads.workload(WorkloadKey(shop.name, kind, "nobody")) is None


def test_all_namespaces(shop: Place) -> None:
    """With a label that only one has."""
    labels = f"{next(iter(OPT_IN))}=true"
    keys = {item.key for page in shop.reads.workloads("Deployment", None, labels) for item in page}
    assert WorkloadKey(shop.name, "Deployment", "web") in keys


@pytest.mark.parametrize(
    ("kind", "name", "replicas"), [("Deployment", "web", 2), ("StatefulSet", "db", 2)]
)
def test_the_status_of_a_healthy_workload(shop: Place, kind: str, name: str, replicas: int) -> None:
    """Generation seen, and every number the same."""
    result = workload(shop, kind, name)
    assert astuple(result.counts) == (replicas,) * 5
    assert result.generation == result.status.observed_generation == 1
    assert result.template.metadata.labels == {"app": name}
    assert result.selector is not None
    assert result.selector.text == f"app={name}"
    assert abs(result.created - datetime.now(UTC)) < timedelta(minutes=10)
    assert not result.deleting


def test_the_other_kinds(shop: Place) -> None:
    """Each says in its own way what it wants and has."""
    old, agent = workload(shop, "ReplicaSet", "old"), workload(shop, "DaemonSet", "agent")
    assert astuple(old.counts) == (1, 1, 1, None, 1)
    assert astuple(agent.counts)[:4] == (3, 3, 3, 3)
    once = workload(shop, "Job", "once")
    assert (astuple(once.counts)[:3], once.finished) == ((1, 1, 1), False)
    db = workload(shop, "StatefulSet", "db")
    assert db.status.update_revision != ""
    assert not db.counts.rolling_out


def test_intermediate_owners(shop: Place) -> None:
    """ReplicaSets and Jobs, found by the UID of their owner."""
    web, nightly = workload(shop, "Deployment", "web"), workload(shop, "CronJob", "nightly")
    owner = some_pod(shop, "web").owner
    assert owner is not None
    assert (owner.kind, owner.api_version) == ("ReplicaSet", "apps/v1")
    assert shop.reads.replica_sets(shop.name, "app=web", web.uid) == {owner.uid}
    [item] = [job for job in shop.reads.parts("Job", shop.name) if job.owner is not None]
    assert item.key.name == "nightly-1"
    assert item.owner is not None
    assert item.owner.uid == nightly.uid
    pairs = [pair for page in shop.reads.part_owners("Job", shop.name) for pair in page]
    assert pairs == [(item.key, nightly.key)]
    assert item.selector is not None
    pods = [pod for page in shop.reads.pods(shop.name, item.selector.text) for pod in page]
    assert [pod.owner.uid for pod in pods if pod.owner] == [item.uid]


def test_a_pod(shop: Place) -> None:
    """Ready, on a node, of its owner, with its containers; and read again by name."""
    result = some_pod(shop, "web")
    assert (result.phase, result.ready, result.deleting) == ("Running", True, False)
    assert result.ready_since is not None
    assert result.node.startswith("node-")
    assert result.labels["app"] == "web"
    assert result.owner is not None
    assert result.owner.name.endswith(result.labels["pod-template-hash"])
    assert [container.image for container in result.containers] == ["registry.example/web:1"]
    again = shop.reads.pod(shop.name, result.name)
    assert again is not None
    assert (again.uid, again.resource_version) == (result.uid, result.resource_version)
    assert shop.reads.pod(shop.name, "nobody") is None


def test_pods_by_their_metadata(shop: Place) -> None:
    """The same pods, with owners and labels and without spec and status."""
    full = {pod.uid: pod for page in shop.reads.pods(shop.name, "") for pod in page}
    slim = {pod.uid: pod for page in shop.reads.pod_metadata(shop.name, "") for pod in page}
    assert slim.keys() == full.keys()
    for uid, entry in slim.items():
        assert (entry.name, entry.labels, entry.owner) == (
            full[uid].name,
            full[uid].labels,
            full[uid].owner,
        )
        assert entry.node == ""
    [bare] = [item for item in full.values() if item.owner is None]
    assert bare.name == "bare"


def test_nodes(shop: Place) -> None:
    """One by name, and names by label."""
    result = shop.reads.node("node-a")
    assert result is not None
    assert (result.name, result.ready, result.deleting) == ("node-a", True, False)
    assert result.labels["pool"] == "a"
    assert shop.reads.node("nobody") is None
    assert shop.reads.node_names("pool in (a, b)") == {"node-a", "node-b"}


def test_namespaces(shop: Place) -> None:
    """Labels of one, and all with a label."""
    item = shop.reads.namespace(shop.name)
    assert item is not None
    assert item.labels["team"] == "shop"
    assert item.labels["kubernetes.io/metadata.name"] == shop.name
    assert shop.reads.namespace("nobody") is None
    names = [name.name for page in shop.reads.namespaces("team=shop") for name in page]
    assert shop.name in names


def test_budgets(shop: Place) -> None:
    """What a budget covers and allows now."""
    [budget] = shop.reads.budgets(shop.name)
    assert budget.selector is not None
    assert (budget.name, budget.selector.text) == ("web", "app=web")
    status = budget.status
    assert (status.disruptions_allowed, status.current_healthy, status.desired_healthy) == (1, 2, 1)
    assert status.expected_pods == 2
    assert budget.generation == status.observed_generation == 1
    assert not status.disrupted_pods
