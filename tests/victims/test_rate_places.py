"""A kill rate counts on a workload, on its pod template and on its namespace."""

from datetime import timedelta

import pytest

from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.owner_keys import MEAN_TIME, MIN_GAP
from chaosd.victims.pod.target import PodTarget
from chaosd.victims.rate import MTBF_LABEL, rate_of
from tests.support import scenarios
from tests.support.lab import Lab
from tests.support.tables import named_rows
from tests.victims.scopes import MEAN, scope

WEB = WorkloadKey("shop", "Deployment", "web")


def read_web(namespace, only, **workload):
    lab = Lab()
    with lab.filled() as cluster:
        scenarios.deployment(cluster, "shop", "web", 2, opt_in=True, **workload)
        scenarios.deployment(cluster, "zoo", "web", 2, opt_in=True)
        with cluster.edit("namespaces", "", "shop") as item:
            item["metadata"].update(namespace)
    web, *others = PodTarget(lab.reads).candidates(scope(lab, schedule=MEAN), only)
    assert all(not other.reasons and rate_of(MEAN, other).mean == MEAN.mean for other in others)
    return web


@pytest.mark.parametrize("only", [None, WEB])
@named_rows(
    ("namespace", "workload", "days"),
    {
        "namespace mtbf label": ({"labels": {MTBF_LABEL: "30"}}, {}, 42),
        "namespace annotation": ({"annotations": {MEAN_TIME: "20d"}}, {}, 20),
        "namespace label": ({"labels": {MEAN_TIME: "20d"}}, {}, 20),
        "namespace is longer": ({"labels": {MTBF_LABEL: "30"}}, {"labels": {MEAN_TIME: "20d"}}, 42),
        "workload is longer": (
            {"annotations": {MEAN_TIME: "20d"}},
            {"labels": {MTBF_LABEL: "30"}},
            42,
        ),
        "namespace says both": (
            {"labels": {MTBF_LABEL: "30"}, "annotations": {MTBF_LABEL: "5"}},
            {},
            42,
        ),
        "namespace below the policy": ({"labels": {MTBF_LABEL: "1"}}, {}, 5),
        "pod annotation": ({}, {"pod_annotations": {MEAN_TIME: "20d"}}, 20),
        "pod mtbf label": ({}, {"pod_labels": {MTBF_LABEL: "30"}}, 42),
        "pod mtbf annotation": ({}, {"pod_annotations": {MTBF_LABEL: "30"}}, 42),
        "mean longer than mtbf": ({}, {"labels": {MEAN_TIME: "60d", MTBF_LABEL: "1"}}, 60),
        "mtbf longer than pod mean": (
            {},
            {"pod_annotations": {MEAN_TIME: "6d"}, "labels": {MTBF_LABEL: "30"}},
            42,
        ),
        "mtbf longer than mean": ({}, {"labels": {MEAN_TIME: "6d", MTBF_LABEL: "30"}}, 42),
        "workload mtbf before pod mtbf": (
            {},
            {"pod_labels": {MTBF_LABEL: "30"}, "labels": {MTBF_LABEL: "10"}},
            14,
        ),
    },
)
def test_the_mean_time_is_followed(namespace, workload, days, only):
    web = read_web(namespace, only, **workload)
    assert web.reasons == ()
    assert rate_of(MEAN, web).mean == timedelta(days=days)


def test_the_gap_of_a_namespace_is_followed():
    web = read_web({"annotations": {MIN_GAP: "2d"}}, WEB)
    assert rate_of(MEAN, web).min_gap == timedelta(days=2)


@pytest.mark.parametrize(
    "annotations",
    [{MEAN_TIME: "soon"}, {MIN_GAP: "9" * 200_000}, {"chaosd.io/enabled": "false"}],
)
def test_an_error_on_a_namespace_spares_only_its_workloads(annotations):
    (reason,) = read_web({"annotations": annotations}, None).reasons
    assert reason.code == "badAnnotation"
    assert "the namespace" in reason.detail
    assert len(reason.detail) < 300
