"""Workloads that other tools manage: kube-monkey's labels, and OpenShift's controllers."""

from datetime import timedelta

import pytest

from chaosd.config.model import OptIn, Select
from chaosd.k8s.owner_keys import MEAN_TIME
from chaosd.reasons import Code
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.objects import owner_reference
from chaosd.schedule.times import MeanTime, Rate
from chaosd.victims.opt_in import UNMARKED
from chaosd.victims.pod.target import PodTarget
from chaosd.victims.rate import MTBF_LABEL, rate_of
from chaosd.victims.workloads import candidate_of
from tests.support import scenarios
from tests.support.lab import Lab
from tests.support.scenes.scene import Scene, configured
from tests.victims.scopes import scope
from tests.victims.subjects import codes, sift, workload

WEEKLY = MeanTime(timedelta(days=7), timedelta(days=1))


@pytest.mark.parametrize(
    ("mtbf", "annotations", "days"),
    [
        ("30", {}, 42),
        ("5", {}, 7),
        ("1", {}, 7),
        ("30", {MEAN_TIME: "10d"}, 10),
        ("30d", {}, 42),
        ("240h", {}, 14),
        ("14400m", {}, 14),
        ("1m", {}, 7),
    ],
)
def test_mtbf_lowers_the_rate(mtbf: str, annotations: dict[str, str], days: int) -> None:
    """It counts working days. The policy's rate is the highest, and chaosd's annotation wins."""
    web = workload(labels={MTBF_LABEL: mtbf}, annotations=annotations)
    rate = rate_of(WEEKLY, candidate_of(sift(schedule=WEEKLY), web, UNMARKED, ()))
    assert isinstance(rate, Rate)
    assert rate.mean == timedelta(days=days)


@pytest.mark.parametrize(
    "mtbf", ["", "0", "0h", "d", "2w", "2D", "30s", "1d2h", "10000d", "1.5", "9" * 63]
)
def test_an_invalid_mtbf_spares_the_workload_where_it_would_count(mtbf: str) -> None:
    web = workload(labels={MTBF_LABEL: mtbf, "chaosd.io/enabled": "true"})
    assert codes(sift(schedule=WEEKLY).reasons(web, UNMARKED)) == [Code.BAD_ANNOTATION]
    assert sift().reasons(web, UNMARKED) == ()


@pytest.mark.parametrize("is_on_workload", [True, False])
@pytest.mark.parametrize("label", ["kube-monkey/enabled", "example.com/chaos"])
def test_kube_monkeys_label_on_a_template_opts_nothing_in(label: str, is_on_workload: bool) -> None:
    """A team leaves kube-monkey by removing the workload's label, which needs no rollout."""
    labels = {label: "enabled"}

    def fill(cluster: Cluster) -> None:
        own = labels if is_on_workload else {}
        scenarios.deployment(cluster, "shop", "web", 2, labels=own, pod_labels=labels)

    scene = Scene(configured(opt_in=OptIn(label, "enabled")), fill)
    scene.leader().attempt()
    assert bool(scene.victims()) is (is_on_workload or label != "kube-monkey/enabled")


def test_the_kind_that_replaces_deployment_config_selects_its_pods() -> None:
    lab = Lab()
    with lab.filled() as cluster:
        kind = scenarios.custom_kind(cluster, "ReplicationController", "")
        owner = scenarios.custom(cluster, kind, "shop", "web-1")
        scenarios.replica_set(cluster, "shop", "web", 1, pod_opt_in=True)
    (pod,) = lab.cluster.all("pods")
    with lab.cluster.edit("pods", "shop", pod["metadata"]["name"]) as item:
        item["metadata"]["ownerReferences"] = [owner_reference("v1", kind.kind, owner)]
    target = PodTarget(lab.reads)
    asked = scope(lab, select=Select(kinds=("ReplicationController",), min_replicas=1))
    (candidate,) = target.candidates(asked, None)
    (victim,) = target.victims(asked, candidate)
    assert (candidate.key, victim.reasons) == ("shop/ReplicationController/web-1", ())
