"""The pods of one workload, and one of them examined in full."""

from collections.abc import Callable

import pytest

from chaosd.calls import Forbidden
from chaosd.config.model import Select
from chaosd.k8s.selector import Selector
from chaosd.sandbox.cluster import Cluster
from chaosd.victims.pod.target import PodTarget
from chaosd.victims.target import Impact
from tests.support import scenarios
from tests.support.lab import Lab
from tests.support.sandbox import Denial
from tests.victims.scopes import candidate, codes, found, inside, pods_of, scope

WEB = "shop/Deployment/web"
ALL = Select(
    kinds=("Deployment", "StatefulSet", "DaemonSet", "ReplicaSet", "Job", "CronJob", "Pod", "Foo"),
    min_replicas=1,
)


@pytest.fixture
def lab() -> Lab:
    lab = Lab()
    with lab.filled() as cluster:
        scenarios.deployment(cluster, "shop", "web", 4, opt_in=True)
        scenarios.pdb(cluster, "shop", "web", min_available=3)
        # Pods that the Deployment's selector finds, and that are not its own.
        scenarios.pod(cluster, "shop", "stray", pod_labels={"app": "web"})
        scenarios.replica_set(cluster, "shop", "other", 1, pod_labels={"app": "web"})
    return lab


def fill_kinds(cluster: Cluster) -> None:
    scenarios.stateful_set(cluster, "shop", "db", 3, opt_in=True)
    scenarios.daemon_set(cluster, "shop", "agent", opt_in=True)
    scenarios.replica_set(cluster, "shop", "old", 3, opt_in=True)
    scenarios.job(cluster, "shop", "once", parallelism=3, completions=3, opt_in=True)
    cron_job = scenarios.cron_job(cluster, "shop", "nightly", opt_in=True)
    with cluster.edit("cronjobs.batch", "shop", "nightly") as item:
        item["status"] = {"active": [{"name": "nightly-1"}, {"name": "nightly-2"}]}
    for number in (1, 2):
        scenarios.job(
            cluster,
            "shop",
            f"nightly-{number}",
            parallelism=2,
            completions=2,
            cron_job=cron_job,
        )
    scenarios.pod(cluster, "shop", "alone", pod_opt_in=True)
    kind = scenarios.custom_kind(cluster, "Foo")
    owner = scenarios.custom(cluster, kind, "shop", "f")
    for number in range(3):
        scenarios.pod(cluster, "shop", f"f-{number}", owner=(kind, owner), pod_opt_in=True)


@pytest.mark.parametrize(
    ("key", "resource", "pods", "desired"),
    [
        ("shop/StatefulSet/db", "statefulsets.apps", 3, 3),
        ("shop/DaemonSet/agent", "daemonsets.apps", 2, 2),
        ("shop/ReplicaSet/old", "replicasets.apps", 3, 3),
        ("shop/Job/once", "jobs.batch", 3, 3),
        ("shop/CronJob/nightly", "cronjobs.batch", 2, 2),
        ("shop/Pod/alone", "pods", 1, 1),
        ("shop/Foo/f", "foos.example.com", 3, 3),
    ],
)
def test_every_kind_has_its_pods(key: str, resource: str, pods: int, desired: int) -> None:
    """A drawn workload of any kind is opened, and any of its pods may become the victim; its UID
    goes along."""
    lab = Lab()
    with lab.filled() as cluster:
        fill_kinds(cluster)
    asked = scope(lab, select=ALL)
    target = PodTarget(lab.reads)
    found_pods = target.victims(asked, candidate(key))
    assert [pod.reasons for pod in found_pods] == [()] * pods
    examined = target.examine(asked, found_pods[0])
    assert examined.reasons == ()
    assert examined.desired == desired
    assert examined.impact.workloads == (key,)
    item = lab.cluster.get(resource, "shop", key.rpartition("/")[2]) or {}
    assert examined.uids == {key: item["metadata"]["uid"]}


def test_pods_are_owned_and_not_only_selected(lab: Lab) -> None:
    """A pod that a selector finds, but another owns, is none of its pods."""
    asked = scope(lab)
    expanded = found(PodTarget(lab.reads).victims(asked, candidate(WEB)))
    own = {name for name in pods_of(lab, "shop", "web") if name.startswith("web-")}
    assert expanded == {f"shop/{name}": set() for name in own}
    assert len(own) == 4


def test_nodes_that_a_policy_selects_are_one_more_request(lab: Lab) -> None:
    """Pods on others are spared."""
    lab.requests()
    asked = scope(lab, select=Select(nodes=Selector.parse("pool=b")))
    expanded = found(PodTarget(lab.reads).victims(asked, candidate(WEB)))
    assert lab.asked()[4:] == ["list /api/v1/nodes"]
    for name in pods_of(lab, "shop", "web"):
        node = (lab.cluster.get("pods", "shop", name) or {})["spec"]["nodeName"]
        if name.startswith("web-"):
            wanted = set() if node == "node-b" else {"nodeNotSelected"}
            assert expanded[f"shop/{name}"] == wanted


def test_one_unhealthy_pod_spares_its_siblings(lab: Lab) -> None:
    """Status lags, so the pods themselves are asked: one that is not Ready spares all."""
    asked = scope(lab)
    bad = next(name for name in pods_of(lab, "shop", "web") if name.startswith("web-"))
    scenarios.set_pod_ready(lab.cluster, "shop", bad, False)
    expanded = found(PodTarget(lab.reads).victims(asked, candidate(WEB)))
    assert expanded.pop(f"shop/{bad}") == {"notAllReady", "notReady"}
    assert set(map(frozenset, expanded.values())) == {frozenset({"notAllReady"})}


def test_a_workload_without_pods_is_reported(lab: Lab) -> None:
    """There is nothing to kill in it."""
    scenarios.deployment(lab.cluster, "shop", "new", 2, opt_in=True)
    [victim] = PodTarget(lab.reads).victims(scope(lab), candidate("shop/Deployment/new"))
    assert codes(victim.reasons) == {"gone"}


# ---- examine


def first(lab: Lab) -> str:
    return next(name for name in pods_of(lab, "shop", "web") if name.startswith("web-"))


def test_an_eligible_pod_is_the_victim(lab: Lab) -> None:
    """The very object, with what its death takes down, and how many pods are wanted."""
    name = first(lab)
    asked = scope(lab)
    lab.requests()
    examined = PodTarget(lab.reads).examine(asked, inside(WEB, name))
    stored = lab.cluster.get("pods", "shop", name) or {}
    assert examined.reasons == ()
    assert examined.victim is not None
    assert examined.victim.uid == stored["metadata"]["uid"]
    assert examined.victim.resource_version == stored["metadata"]["resourceVersion"]
    assert examined.victim.node == stored["spec"]["nodeName"]
    assert examined.impact == Impact((f"shop/{name}",), (WEB,), (), (WEB,))
    assert examined.desired == 4
    assert lab.asked() == [
        "get /api/v1/namespaces/shop",
        "get /apis/apps/v1/namespaces/shop/deployments/web",
        "list /apis/apps/v1/namespaces/shop/replicasets",
        "list /api/v1/namespaces/shop/pods",
        "list /apis/policy/v1/namespaces/shop/poddisruptionbudgets",
        f"get /api/v1/nodes/{examined.victim.node}",
        "list /api/v1/pods",  # those that wait for a node
        "get /api/v1/nodes/node-b",  # of a pod that remains
    ]


def spend_budget(lab: Lab) -> None:
    with lab.cluster.edit("poddisruptionbudgets.policy", "shop", "web") as item:
        item["status"]["disruptionsAllowed"] = 0


def second_budget(lab: Lab) -> None:
    scenarios.pdb(lab.cluster, "shop", "also", match={"app": "web"}, min_available=1)
    scenarios.settle(lab.cluster)


def node_not_ready(lab: Lab) -> None:
    node = (lab.cluster.get("pods", "shop", first(lab)) or {})["spec"]["nodeName"]
    scenarios.set_node_ready(lab.cluster, node, False)


def node_gone(lab: Lab) -> None:
    node = (lab.cluster.get("pods", "shop", first(lab)) or {})["spec"]["nodeName"]
    lab.cluster.remove("nodes", "", node)


def rollout(lab: Lab) -> None:
    with lab.cluster.edit("deployments.apps", "shop", "web") as item:
        item["metadata"]["generation"] += 1


def sibling_unready(lab: Lab) -> None:
    names = [name for name in pods_of(lab, "shop", "web") if name.startswith("web-")]
    scenarios.set_pod_ready(lab.cluster, "shop", names[-1], False)


def veto(lab: Lab) -> None:
    with lab.cluster.edit("namespaces", "", "shop") as item:
        item["metadata"]["labels"]["chaosd.io/enabled"] = "false"


def looks_like_etcd(lab: Lab) -> None:
    with lab.cluster.edit("pods", "shop", first(lab)) as item:
        item["spec"]["containers"][0]["ports"] = [{"containerPort": 2379}]


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        (spend_budget, "disruptionBudget"),
        (second_budget, "severalBudgets"),
        (node_not_ready, "nodeNotReady"),
        (node_gone, "nodeNotReady"),
        (rollout, "statusStale"),
        (sibling_unready, "notAllReady"),
        (veto, "vetoed"),
        (looks_like_etcd, "looksLikeEtcd"),
    ],
)
def test_changes_since_the_survey_are_seen(
    lab: Lab, change: Callable[[Lab], None], reason: str
) -> None:
    """Everything is read again: what was fine when it was drawn may not be now."""
    name = first(lab)
    change(lab)
    examined = PodTarget(lab.reads).examine(scope(lab), inside(WEB, name))
    assert reason in codes(examined.reasons)
    assert examined.victim is None
    assert examined.impact == Impact()


def test_an_unreadable_workload_is_no_victim(lab: Lab) -> None:
    """A forbidden read ends the check with an error, never with a victim."""
    lab.sandbox.access.deny(Denial("list", "policy", "poddisruptionbudgets"))
    with pytest.raises(Forbidden):
        PodTarget(lab.reads).examine(scope(lab), inside(WEB, first(lab)))
