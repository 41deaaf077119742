"""The pod target as a whole: from survey to recovery."""

import pytest

from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.ledger import Intent, Victim
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.controllers import Controllers
from chaosd.sandbox.objects import set_condition
from chaosd.sandbox.pods import Timings
from chaosd.victims.pod.target import PodTarget
from tests.support import scenarios
from tests.support.intents import reserved
from tests.support.lab import Lab
from tests.victims.scopes import candidate, scope


def intent(lab: Lab, workload: str, struck: Victim, desired: int = 3) -> Intent:
    return reserved(struck, lab.clock.now(), workload=workload, desired=desired)[0]


def struck_one(lab: Lab, workload: str) -> Victim:
    """Delete one pod of a workload through the API, as a kill would."""
    key = WorkloadKey.parse(workload)
    asked = scope(lab)
    [first, *_] = PodTarget(lab.reads).victims(asked, candidate(workload))
    pod = lab.reads.pod(key.namespace, first.key.partition("/")[2])
    assert pod is not None
    result = Victim(pod.namespace, pod.name, pod.uid, pod.resource_version, pod.node)
    lab.reads.delete_pod(result, None, 5.0)
    return result


def fill(cluster: Cluster) -> None:
    scenarios.deployment(cluster, "shop", "web", 3)
    scenarios.stateful_set(cluster, "shop", "db", 3)
    scenarios.daemon_set(cluster, "shop", "agent")
    scenarios.replica_set(cluster, "shop", "old", 3)
    scenarios.job(cluster, "shop", "once", parallelism=3, completions=3)
    cron_job = scenarios.cron_job(cluster, "shop", "nightly")
    with cluster.edit("cronjobs.batch", "shop", "nightly") as item:
        item["status"] = {"active": [{"name": "nightly-1"}]}
    scenarios.job(
        cluster,
        "shop",
        "nightly-1",
        parallelism=3,
        completions=3,
        cron_job=cron_job,
    )
    scenarios.pod(cluster, "shop", "alone")
    kind = scenarios.custom_kind(cluster, "Foo")
    owner = scenarios.custom(cluster, kind, "shop", "f")
    scenarios.pod(cluster, "shop", "f-0", owner=(kind, owner))


@pytest.fixture
def lab() -> Lab:
    lab = Lab()
    with lab.filled() as cluster:
        fill(cluster)
    return lab


@pytest.mark.parametrize(
    ("workload", "pods"),
    [
        ("shop/Deployment/web", 3),
        ("shop/StatefulSet/db", 3),
        ("shop/DaemonSet/agent", 2),
        ("shop/ReplicaSet/old", 3),
        ("shop/Job/once", 3),
        ("shop/CronJob/nightly", 3),
    ],
)
def test_a_workload_recovers_when_its_pod_was_replaced(lab: Lab, workload: str, pods: int) -> None:
    """Not healthy while the victim is on its way out, healthy when as many as wanted are Ready."""
    controllers = Controllers(lab.cluster, Timings())
    made = intent(lab, workload, struck_one(lab, workload), pods)
    target = PodTarget(lab.reads)
    seen = target.recovered(made, lab.clock.now())
    assert (seen.whole, seen.closed, seen.ready, seen.desired) == (False, False, pods - 1, pods)
    for _ in range(600):
        controllers.step()
        lab.clock.advance(1)
        if target.recovered(made, lab.clock.now()).whole:
            break
    seen = target.recovered(made, lab.clock.now())
    assert (seen.whole, seen.closed, seen.ready) == (True, False, pods)


def test_a_cron_job_whose_job_failed_after_the_kill_has_not_recovered(lab: Lab) -> None:
    """Until a later one completes: its controller keeps both for people to look at."""
    made = intent(lab, "shop/CronJob/nightly", Victim("shop", "x", "u", "1"))
    name = next(
        item["metadata"]["name"]
        for item in lab.cluster.all("jobs.batch", "shop")
        if item["metadata"].get("ownerReferences")
    )
    lab.clock.advance(60)
    with lab.cluster.edit("jobs.batch", "shop", name) as item:
        set_condition(item, "Failed", "True", lab.clock.now(), reason="BackoffLimitExceeded")
    seen = PodTarget(lab.reads).recovered(made, lab.clock.now())
    assert (seen.whole, seen.closed) == (False, False)
    assert "BackoffLimitExceeded" in seen.detail


def test_a_custom_kind_is_not_taken_for_deleted(lab: Lab) -> None:
    """Without a pod it can't be seen; it is waited for until its pods are back."""
    made = intent(lab, "shop/Foo/f", struck_one(lab, "shop/Foo/f"), desired=1)
    lab.cluster.remove("pods", "shop", "f-0")
    seen = PodTarget(lab.reads).recovered(made, lab.clock.now())
    assert (seen.whole, seen.closed, seen.ready, seen.desired) == (False, False, 0, 1)
    kind = lab.cluster.resources["foos.example.com"]
    owner = lab.cluster.get("foos.example.com", "shop", "f") or {}
    scenarios.pod(lab.cluster, "shop", "f-1", owner=(kind, owner))
    scenarios.settle(lab.cluster)
    assert PodTarget(lab.reads).recovered(made, lab.clock.now()).whole
