"""A reboot or termination without a drain: its forecast, its recovery, and whom it measures."""

from datetime import timedelta

import pytest

from chaosd.config.model import Action, BudgetMode
from chaosd.daemon.explain_dead_node import explain_dead_node
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.ledger import Verdict
from chaosd.sandbox.objects import for_status
from chaosd.sandbox.pods import Kubelet
from chaosd.victims.target import Candidate, Scope
from tests.support import scenarios
from tests.support.consent import TO_LOST_DATA
from tests.support.sandbox import Denial
from tests.support.scenes.cluster_side import cordon
from tests.support.scenes.drains import begun, reboots
from tests.support.scenes.helper_side import HELPERS
from tests.support.scenes.scene import only
from tests.support.scenes.silent_meter import SilentMeter

BYPASS = {"pdb": BudgetMode.BYPASS}
PATH = {"chaosd.io/check-path": "/"}


def tolerating(seconds):
    toleration = {"key": "node.kubernetes.io/unreachable", "operator": "Exists"}
    return {"tolerations": [toleration | {"effect": "NoExecute", "tolerationSeconds": seconds}]}


def crowded(cluster):
    """Only ``spread`` has pods on other nodes than n1."""
    cordon(cluster)
    scenarios.namespace(cluster, HELPERS)
    scenarios.node(cluster, "n1", zone="a", opt_in=True)
    for name, seconds in {"usual": 300, "quick": 10, "patient": None, "spread": 300}.items():
        scenarios.deployment(cluster, "shop", name, pod_spec=tolerating(seconds))
    scenarios.stateful_set(cluster, "shop", "db", pod_spec=tolerating(10), annotations=TO_LOST_DATA)
    scenarios.settle(cluster)
    for name in ("n2", "n3"):
        scenarios.node(cluster, name, zone="a")
    with cluster.edit("deployments.apps", "shop", "spread") as spread:
        spread["spec"]["replicas"] = 3
    scenarios.settle(cluster)


def explain(action, **fields):
    configuration = reboots(**fields)
    scene, process = begun(crowded, configuration)
    scope = Scope(configuration, configuration.policies[0], process.context.clock.now())
    node = Candidate("Node/n1", WorkloadKey.parse("Node/n1"))
    examined = process.context.targets[scope.policy.target].examine(scope, node)
    assert (examined.reasons, scene.cluster.get("nodes", "", "n1") is None) == ((), False)
    return explain_dead_node(examined, action)


@pytest.mark.parametrize(
    ("action", "workload", "words"),
    [
        (Action.REBOOT, "Deployment/usual", "replaces its pods after about 6 min"),
        (Action.REBOOT, "Deployment/quick", "replaces its pods after about 1 min"),
        (Action.REBOOT, "Deployment/patient", "never replaces"),
        (Action.REBOOT, "StatefulSet/db", "never replaces"),
        (Action.TERMINATE, "Deployment/quick", "down for about 1 min"),
        (Action.TERMINATE, "StatefulSet/db", "down for about 2 min"),
    ],
)
def test_explain_says_for_how_long_each_workload_would_be_down(action, workload, words):
    explained = explain(action, **BYPASS)
    assert words in explained.down[f"shop/{workload}"]
    (summary,) = explained.summary
    assert summary.startswith("Some requests to shop/Deployment/spread would fail")


def test_a_drain_has_no_such_forecast():
    assert explain(Action.REBOOT) is None


def test_pods_do_not_count_as_back_before_their_kubelet_has_reported(monkeypatch):
    # The simulated kubelet then reports its new boot ID, and nothing about its pods.
    monkeypatch.setattr(Kubelet, "_reboot", report_new_boot)
    scene, process = begun(crowded, reboots(**BYPASS))
    process.attempt(policy="nodes")
    scene.run(40)
    assert (only(scene).machine_struck, only(scene).verdict) == (True, None)
    scene.run(40)  # the node's clock may be behind
    assert only(scene).verdict is Verdict.RECOVERED
    assert only(scene).verdict_at - only(scene).settled_at >= timedelta(seconds=60)


def report_new_boot(kubelet, node, _now):
    booted = for_status(node)
    booted["status"]["nodeInfo"]["bootID"] = "another"
    kubelet._cluster.put("nodes", booted)


def with_neighbors(cluster):
    crowded(cluster)
    scenarios.namespace(cluster, "other")
    away = {"nodeSelector": {"kubernetes.io/hostname": "n2"}}
    neighbors = {
        ("shop", "caller"): (True, PATH),
        ("shop", "pathless"): (True, {}),
        ("shop", "private"): (None, PATH),
        ("shop", "unmeasured"): (True, PATH | {"chaosd.io/shutdown-probe": "false"}),
        ("other", "stranger"): (True, PATH),
        ("other", "secret"): (None, PATH),
    }
    for (namespace, name), (opt_in, notes) in neighbors.items():
        scenarios.deployment(cluster, namespace, name, pod_spec=away, opt_in=opt_in)
        with cluster.edit("deployments.apps", namespace, name) as deployment:
            deployment["metadata"]["annotations"] = dict(notes)


def plan(fill, denial=None, **fields):
    scene, process = begun(fill, reboots(**fields))
    plans = []

    class Meter(SilentMeter):
        def begin(self, plan, seconds):
            plans.append(plan)

    if denial:
        scene.sandbox.api.access.deny(denial)
    process.context.instruments.kill_meter = Meter()
    process.attempt(policy="nodes")
    (planned,) = plans
    return planned


def callers_of(planned):
    return [subject.workload.name for subject in planned.subjects if subject.is_bystander]


def test_callers_in_any_namespace_get_requests_if_they_opted_in_and_named_a_path():
    assert callers_of(plan(with_neighbors, **BYPASS)) == ["caller", "stranger"]
    assert callers_of(plan(with_neighbors)) == []


def test_a_list_that_fails_costs_only_the_search_for_callers():
    planned = plan(with_neighbors, Denial(resource="deployments", verb="list"), **BYPASS)
    assert (callers_of(planned), len(planned.subjects)) == ([], 5)


def test_callers_get_only_the_places_that_are_left():
    def fill(cluster):
        with_neighbors(cluster)
        for number in range(30):
            away = {"nodeSelector": {"kubernetes.io/hostname": "n3"}}
            scenarios.deployment(cluster, "shop", f"c{number}", pod_spec=away, opt_in=True)
            with cluster.edit("deployments.apps", "shop", f"c{number}") as deployment:
                deployment["metadata"]["annotations"] = dict(PATH)

    planned = plan(fill, **BYPASS)
    assert (len(planned.subjects), len(callers_of(planned))) == (20, 15)
    assert "stranger" in callers_of(planned)
