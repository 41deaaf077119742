"""Scans of a cluster: what only its pods show, and what happens when something can't be read."""

import json
from typing import Any

import pytest

from chaosd.findings import Coverage
from chaosd.risks.scan import Reader, scan_cluster
from tests.risks.repository import CASES, load
from tests.risks.sandboxed import deny, lab_with, resource_id
from tests.risks.scans import TOO_TIGHT, scan
from tests.risks.shop import SHOP, Json, shop
from tests.support.lab import Lab


def rules(lab: Lab) -> list[str]:
    return [finding.rule for finding in scan(lab)[0]]


def recorded(case: str) -> Lab:
    """A cluster with the objects that Kubernetes made of a case."""
    lab = lab_with([], nodes=0)
    state = json.loads((CASES / "cluster" / f"{case}.state.json").read_text())
    by_plural = {resource.plural: resource.id for resource in lab.cluster.resources.values()}
    for plural, items in state["lists"].items():
        for item in items:
            metadata = item["metadata"]
            if not lab.cluster.get(
                by_plural[plural], metadata.get("namespace", ""), metadata["name"]
            ):
                lab.cluster.add(by_plural[plural], item)
    return lab


def add_pod(lab: Lab, name: str, owner: tuple[str, str] | None, phase: str, **labels: str) -> None:
    metadata: Json = {"name": name, "namespace": "shop", "labels": labels}
    if owner:
        api_version = "batch/v1" if owner[0] == "Job" else "apps/v1"
        reference = {"apiVersion": api_version, "kind": owner[0], "name": owner[1], "uid": name}
        metadata["ownerReferences"] = [{**reference, "controller": True}]
    pod = {"metadata": metadata, "spec": {"containers": [{"name": "main"}]}}
    lab.cluster.add("pods", pod)
    with lab.cluster.edit("pods", "shop", name) as item:
        item["status"] = {"phase": phase}


def test_a_budget_over_the_pod_of_a_job_refuses_every_eviction() -> None:
    (finding,) = scan(recorded("budget-over-job"))[0]
    assert (finding.rule, finding.about) == (
        "budget-never-allows",
        "g-budget-over-job/Deployment/web",
    )
    assert "Job report" in finding.what


def test_a_webhook_on_a_daemon_set_runs_on_every_node() -> None:
    findings, coverage = scan(recorded("webhook-daemonset"))
    assert (findings, coverage.other_objects, coverage.has_gaps) == ([], 1, False)


def test_budgets_that_cannot_be_read_are_not_missing() -> None:
    lab = recorded("unread-budgets")
    assert rules(lab) == ["budget-never-allows"]
    deny(lab, "PodDisruptionBudget")
    findings, coverage = scan(lab)
    assert findings == []
    assert coverage.skipped_rules["no-budget"] == "poddisruptionbudgets could not be read"
    assert coverage.unread_essentials[0].startswith("poddisruptionbudgets: ")


def test_a_built_in_kind_that_is_not_served_is_named_and_an_add_on_is_not() -> None:
    reader = Reader(Lab().api)
    list(scan_cluster(reader, {}))
    assert "horizontalpodautoscalers: not served by this API server" in reader.cluster.unread
    assert "rollouts" not in str(reader.cluster.unread)


def test_no_budget_is_created_where_one_may_exist() -> None:
    lab = lab_with(shop({"Deployment": {"spec": {"replicas": 1}}}).values())
    deny(lab, "PodDisruptionBudget")
    (finding,) = scan(lab)[0]
    assert (finding.rule, finding.create) == ("one-replica", ())


@pytest.mark.parametrize(
    ("kind", "rule", "is_essential"),
    [
        ("Service", "no-readiness", True),
        ("Pod", "no-budget", True),
        ("Node", "one-node", False),
        ("HorizontalPodAutoscaler", "one-replica", False),
        ("APIService", "certificate-expires", False),
    ],
)
def test_a_rule_without_its_inputs_is_skipped(kind: str, rule: str, is_essential: bool) -> None:
    lab = lab_with(SHOP.values())
    deny(lab, kind)
    findings, coverage = scan(lab)
    assert (findings, rule in coverage.skipped_rules) == ([], True)
    assert bool(coverage.unread_essentials) == is_essential


def test_kinds_that_are_not_installed_are_no_gap() -> None:
    """The API server says 404 to those who may list them, and 403 to everybody else."""
    lab = lab_with(SHOP.values())
    deny(lab, "Rollout")
    deny(lab, "ScaledObject")
    del lab.cluster.resources[resource_id(lab, "DeploymentConfig")]
    assert scan(lab, ["shop"]) == ([], Coverage(workloads=1))


@pytest.mark.parametrize("namespaces", [None, ["shop"]])
def test_rollouts_that_have_pods_but_cannot_be_read_are_a_gap(namespaces: list[str] | None) -> None:
    lab = lab_with(SHOP.values())
    deny(lab, "Rollout")
    hashed = {"rollouts-pod-template-hash": "5f"}
    add_pod(lab, "shy-5f-a", ("ReplicaSet", "shy-5f"), "Running", **hashed)
    _, coverage = scan(lab, namespaces)
    assert (coverage.skipped_kinds, coverage.unread_essentials) == ({"Rollout": 1}, ())
    assert coverage.unjudged == ("The rollouts could not be read, so they were not checked.",)


def test_an_evicted_pod_that_is_left_over_hides_nothing() -> None:
    """The budget's status expects it, as if there were three."""
    lab = lab_with(shop(TOO_TIGHT).values())
    hashed = {"app": "web", "pod-template-hash": "5f"}
    add_pod(lab, "web-5f-a", ("ReplicaSet", "web-5f"), "Failed", **hashed)
    with lab.cluster.edit("poddisruptionbudgets.policy", "shop", "web") as item:
        item["status"]["expectedPods"] = 3
    assert rules(lab) == ["budget-never-allows"]


def test_the_finished_pod_of_a_job_still_breaks_a_budget() -> None:
    lab = lab_with(SHOP.values())
    add_pod(lab, "migrate-a", ("Job", "migrate"), "Succeeded", app="web")
    assert rules(lab) == ["budget-never-allows"]


def test_labels_that_only_a_running_pod_has_count() -> None:
    selector = {"matchLabels": {"app": None, "role": "primary"}}
    spec: Any = {"maxUnavailable": None, "minAvailable": 1, "selector": selector}
    lab = lab_with(shop({"PodDisruptionBudget": {"spec": spec}}).values())
    assert rules(lab) == ["no-budget"]
    with lab.cluster.edit("pods", *lab.cluster.keys("pods", "shop")[0]) as item:
        item["metadata"]["labels"]["role"] = "primary"
    assert rules(lab) == ["budget-never-allows"]


def test_a_standalone_replica_set_is_a_workload() -> None:
    manifests = shop({"Deployment": {"kind": "ReplicaSet", "spec": {"replicas": 1}}})
    (finding,) = scan(lab_with(manifests.values()))[0]
    assert (finding.rule, finding.about) == ("one-replica", "shop/ReplicaSet/web")


def test_a_webhook_whose_service_has_no_selector_is_not_judged() -> None:
    """Its endpoints are kept by hand, so there are no pods to count."""
    _, service, webhook = load("webhook-on-daemonset")
    del service["spec"]["selector"]
    findings, coverage = scan(lab_with([service, webhook]))
    assert (findings, len(coverage.unjudged)) == ([], 1)
