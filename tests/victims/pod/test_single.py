"""One workload that was named."""

import pytest

from chaosd.config.model import Select
from chaosd.k8s.meta import WorkloadKey
from chaosd.victims.pod.target import PodTarget
from tests.support import scenarios
from tests.support.lab import Lab
from tests.victims.scopes import codes, scope


@pytest.fixture
def lab() -> Lab:
    lab = Lab()
    with lab.filled() as cluster:
        scenarios.deployment(cluster, "shop", "web", 2, opt_in=True)
        scenarios.deployment(cluster, "shop", "plain", 2)
        scenarios.deployment(cluster, "shop", "by-pods", 2)
        scenarios.deployment(cluster, "quiet", "web", 2)
        cron_job = scenarios.cron_job(cluster, "shop", "nightly")
        with cluster.edit("cronjobs.batch", "shop", "nightly") as item:
            item["status"] = {"active": [{"name": "nightly-1"}]}
        scenarios.job(cluster, "shop", "nightly-1", cron_job=cron_job, pod_opt_in=True)
        scenarios.pod(cluster, "shop", "alone", pod_opt_in=True)
        kind = scenarios.custom_kind(cluster, "Foo")
        owner = scenarios.custom(cluster, kind, "shop", "f")
        for number in range(2):
            scenarios.pod(cluster, "shop", f"f-{number}", owner=(kind, owner), pod_opt_in=True)
    with lab.cluster.edit("namespaces", "", "quiet") as item:
        item["metadata"]["labels"]["chaosd.io/enabled"] = "false"
    for pod in lab.cluster.all("pods", "shop"):
        if pod["metadata"]["labels"]["app"] == "by-pods":
            with lab.cluster.edit("pods", "shop", pod["metadata"]["name"]) as item:
                item["metadata"]["labels"]["chaosd.io/enabled"] = "true"
            break
    return lab


ANY = Select(kinds=("Deployment", "CronJob", "Pod", "Foo"), min_replicas=1)


@pytest.mark.parametrize(
    ("key", "reasons"),
    [
        ("shop/Deployment/web", set()),
        ("shop/Deployment/plain", {"notOptedIn"}),
        ("shop/Deployment/by-pods", set()),
        ("quiet/Deployment/web", {"notOptedIn", "vetoed"}),
        ("shop/CronJob/nightly", set()),
        ("shop/Pod/alone", set()),
        ("shop/Foo/f", set()),
        ("shop/Deployment/nobody", {"gone"}),
        ("shop/Pod/f-0", {"gone"}),
        ("shop/Foo/nobody", {"gone"}),
        ("nowhere/Deployment/web", {"gone"}),
        ("shop/Job/nightly-1", {"gone"}),
    ],
)
def test_one_workload_with_all_its_reasons(lab: Lab, key: str, reasons: set[str]) -> None:
    """Whether it opted in is answered in every way that it may have."""
    asked = scope(lab, select=ANY)
    [candidate] = PodTarget(lab.reads).candidates(asked, WorkloadKey.parse(key))
    assert candidate.key == key
    assert codes(candidate.reasons) == reasons


def test_a_slot_that_names_its_workload_reads_only_that(lab: Lab) -> None:
    """Its namespace, it and its pods, in a cluster of any size. That is all it takes to choose a
    pod, too."""
    asked, target = scope(lab), PodTarget(lab.reads)
    lab.requests()
    [web] = target.candidates(asked, WorkloadKey("shop", "Deployment", "web"))
    assert {victim.reasons for victim in target.victims(asked, web)} == {()}
    assert lab.asked() == [
        "get /api/v1/namespaces/shop",
        "get /apis/apps/v1/namespaces/shop/deployments/web",
        "list /apis/apps/v1/namespaces/shop/replicasets",
        "list /api/v1/namespaces/shop/pods",
    ]
