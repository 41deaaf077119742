"""Sealed Vaults, Karpenter's durations, and critical priority classes."""

from datetime import timedelta

import pytest

from chaosd.config.model import Action, BudgetMode, Select
from chaosd.victims.pod.target import PodTarget
from tests.support import scenarios
from tests.support.lab import Lab
from tests.support.tables import named_rows
from tests.victims.scopes import codes, inside, scope


def examine(lab, **policy):
    name = lab.cluster.pods_on("node-a")[0]["metadata"]["name"]
    asked = inside("shop/Deployment/web", name)
    return PodTarget(lab.reads).examine(scope(lab, **policy), asked).reasons


def make_lab(**options):
    lab = Lab()
    with lab.filled() as cluster:
        scenarios.deployment(cluster, "shop", "web", 2, **{"opt_in": True, **options})
    return lab


@pytest.mark.parametrize("label", ["vault-sealed", "openbao-sealed"])
@pytest.mark.parametrize("value", ["true", "false"])
def test_a_sealed_member_spares_the_others(label, value):
    lab = make_lab()
    name = lab.cluster.pods_on("node-b")[0]["metadata"]["name"]
    with lab.cluster.edit("pods", "shop", name) as pod:
        pod["metadata"]["labels"][label] = value
    assert (f"{name} (sealed)" in str(examine(lab))) is (value == "true")


@pytest.mark.parametrize(
    ("value", "is_spared"), [("1s", False), ("9999h", True), ("true", True), ("1d", True)]
)
def test_karpenters_duration_runs_out(value, is_spared):
    lab = make_lab()
    annotations = {"karpenter.sh/do-not-disrupt": value}
    with lab.cluster.edit("deployments.apps", "shop", "web") as item:
        item["spec"]["template"]["metadata"]["annotations"] = annotations
    name = lab.cluster.pods_on("node-a")[0]["metadata"]["name"]
    with lab.cluster.edit("pods", "shop", name) as pod:
        pod["metadata"]["annotations"] = annotations
    assert ("doNotDisrupt" in codes(examine(lab))) is is_spared


@named_rows(
    ("has_own_label", "namespace", "action", "is_spared"),
    {
        "singled out": (True, "shop", Action.EVICT, False),
        "no label of its own": (None, "shop", Action.EVICT, True),
        "a glob": (True, "sho*", Action.EVICT, True),
        "a crash": (True, "shop", Action.CRASH, True),
    },
)
def test_a_critical_pod_is_evicted_only_if_singled_out(has_own_label, namespace, action, is_spared):
    lab = make_lab(opt_in=has_own_label, pod_spec={"priorityClassName": "system-cluster-critical"})
    with lab.cluster.edit("namespaces", "", "shop") as item:
        item["metadata"].setdefault("labels", {})["chaosd.io/enabled"] = "true"
    select = Select(namespaces=(namespace,), min_age=timedelta(0))
    assert ("criticalPriority" in codes(examine(lab, select=select, action=action))) is is_spared


@pytest.mark.parametrize("force", [{"grace_period_seconds": 1}, {"pdb": BudgetMode.BYPASS}])
def test_a_critical_pod_is_never_forced_out(force):
    lab = make_lab(opt_in=True, pod_spec={"priorityClassName": "system-cluster-critical"})
    select = Select(namespaces=("shop",), min_age=timedelta(0))
    assert "criticalPriority" in codes(examine(lab, select=select, **force))
