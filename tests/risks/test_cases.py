"""Small manifests that once got a wrong finding or a harmful fix, each with its right answer."""

import json

import pytest

from chaosd.findings import Finding
from chaosd.risks.files.manifests import judge_manifests
from chaosd.risks.files.reach import Reach
from tests.risks.repository import load
from tests.risks.shop import NOW, Json, followed, has_no_doubt, located

NEVER = "budget-never-allows"
RULES_BY_CASE: dict[str, list[str]] = {
    "control-plain": ["one-replica"],
    "control-budget-below-hpa-floor": [],
    "control-shared-budget-too-tight": [NEVER, NEVER],
    "budget-at-hpa-floor": [NEVER],
    "budget-lets-all-go": ["no-budget"],
    "probe-on-exporter-sidecar": [],
    "webhooks-in-a-circle": ["one-replica"] * 2 + ["webhook-blocks-pods"] * 2,
    "shared-budget": [],
    "shared-service": [],
    "keda-minimum": [],
    "probe-on-tls-port": ["no-readiness"],
    "probe-invented-path": ["no-readiness"],
    "second-copy-of-a-store": [],
    "advised-budgets-overlap": ["no-budget", "no-budget"],
    "advised-budget-name-taken": ["no-budget"],
    "advised-minimum-above-maximum": ["one-replica"],
    "advised-delete-strips-others": ["two-budgets"],
    "image-not-withdrawn": [],
    "image-withdrawn-kubebuilder": ["image-gone"],
    "image-withdrawn-other-host": ["image-gone"],
    "image-withdrawn-cronjob": ["image-gone"],
    "image-withdrawn-twice": ["image-gone"],
    "webhook-on-daemonset": [],
    "webhook-with-hpa": [],
    "spared-by-name": ["one-replica"],
    "store-by-image-suffix": ["one-replica"],
    "spared-by-service-name": ["one-replica"],
    "spared-by-image-name": ["one-replica"],
    "same-probes-not-http": ["same-probes"],
    "unseen-workload-kind": [NEVER],
    "crash-period-zero": ["same-probes"],
    "cluster/budget-over-job": [NEVER],
    "cluster/database-with-standby": [],
    "cluster/webhook-daemonset": [],
}


def judged(manifests: list[Json]) -> list[Finding]:
    return judge_manifests(located(manifests), None, NOW)[0]


@pytest.mark.parametrize("case", RULES_BY_CASE)
def test_each_case_has_its_findings_and_none_after_its_fixes(case: str) -> None:
    manifests = load(case)
    findings = judged(manifests)
    assert [finding.rule for finding in findings] == RULES_BY_CASE[case]
    assert all(finding.place for finding in findings)
    assert judged(followed(manifests, findings)) == []


@pytest.mark.parametrize(
    ("case", "rule"),
    [
        ("control-plain", "one-replica"),
        ("advised-minimum-above-maximum", "one-replica"),
        ("second-copy-of-node-data", "one-replica"),
        ("second-copy-harms", "one-replica"),
        ("probe-on-port-nobody-declares", "no-readiness"),
        ("unpin-from-its-data", "fits-nowhere"),
        ("cluster/owner-without-scale", NEVER),
        ("cluster/database-alone", NEVER),
    ],
)
def test_it_offers_no_patch(case: str, rule: str) -> None:
    (finding,) = judged(load(case))
    assert (finding.rule, finding.change, finding.create, finding.run) == (rule, (), (), "")
    assert finding.check


@pytest.mark.parametrize(
    ("case", "port"), [("probe-on-tls-port", 8443), ("probe-invented-path", 8080)]
)
def test_a_probe_only_opens_a_connection(case: str, port: int) -> None:
    (finding,) = judged(load(case))
    assert f'"readinessProbe": {{"tcpSocket": {{"port": {port}}}}}' in json.dumps(finding.change)


def test_the_only_budget_of_another_workload_stays() -> None:
    (finding,) = judged(load("advised-delete-strips-others"))
    assert finding.run == "kubectl delete pdb a-own"


def test_single_pods_behind_one_service_get_one_budget() -> None:
    """A budget for each would let both go at once."""
    manifests = [
        manifest for manifest in load("shared-service") if "Budget" not in manifest["kind"]
    ]
    findings = judged(manifests)
    assert [finding.rule for finding in findings] == ["no-budget", "no-budget"]
    (budget,) = (manifest for finding in findings for manifest in finding.create)
    assert budget["spec"]["selector"] == {"matchLabels": {"app": "web"}}


def test_a_budget_without_its_workload_is_not_judged() -> None:
    findings, coverage = judge_manifests(located(load("unseen-budget-alone")), None, NOW)
    assert (findings, coverage.workloads) == ([], 0)
    assert coverage.unjudged == ("Budget web selects no pod of these manifests.",)


def test_a_rule_is_skipped_if_its_objects_may_be_in_an_unread_file() -> None:
    unread = {("horizontalpodautoscalers", Reach()): "a chart was not rendered"}
    findings, coverage = judge_manifests(located(load("control-plain")), None, NOW, unread)
    assert findings == []
    assert "one-replica" in coverage.skipped_rules


@pytest.mark.parametrize(
    ("image", "is_plain"),
    [
        ("routes-with-zipkin", True),
        ("jaeger", False),
        ("shop-jaeger", False),
        ("routes-with-redis", False),
        ("keycloak-with-jaeger", False),
    ],
)
def test_only_a_tracer_after_with_is_taken_for_a_library(image: str, is_plain: bool) -> None:
    text = json.dumps(load("store-by-image-suffix")).replace("routes-with-jaeger", image)
    assert any(map(has_no_doubt, judged(json.loads(text)))) is is_plain
