"""``--output sarif``, with what GitHub's code scanning requires of it."""

import json
from contextlib import chdir
from pathlib import Path
from typing import Any

import pytest
import yaml

from chaosd.risks.rules import RULES
from tests.cli.support import chaosd
from tests.risks.repository import CASES, app, budget, documents, scan, write
from tests.risks.shop import container, pods, shop
from tests.support.tables import named_rows


def run_of(path: Path | str, *options: object) -> Any:
    log = chaosd("risks", "-f", path, "-o", "sarif", *options).json
    assert (log["version"], "2.1.0" in log["$schema"]) == ("2.1.0", True)
    (run,) = log["runs"]
    return run


def test_a_result_has_its_rule_level_place_and_fix(tmp_path: Path) -> None:
    text = "# the shop\n" + documents(app(), budget(limit="minAvailable: 2"))
    write(tmp_path, {".git/HEAD": "", "k8s/my app.yaml": text})
    with chdir(tmp_path / "k8s"):
        run = run_of(tmp_path)
        assert run_of(".") == run
    rules = run["tool"]["driver"]["rules"]
    assert [rule["id"] for rule in rules] == list(RULES)
    texts = ("shortDescription", "fullDescription", "help")
    assert all(0 < len(rule[key]["text"]) <= 1024 for rule in rules for key in texts)
    (result,) = run["results"]
    assert result["ruleId"] == rules[result["ruleIndex"]]["id"] == "budget-never-allows"
    assert result["level"] == "error"
    assert "maxUnavailable: 1" in result["message"]["text"]
    assert result["locations"][0]["physicalLocation"] == {
        "artifactLocation": {"uri": "k8s/my%20app.yaml"},
        "region": {"startLine": text.splitlines().index("  minAvailable: 2") + 1},
    }


def test_fingerprints_differ_by_file_and_survive_edits(tmp_path: Path) -> None:
    def fingerprints(text: str) -> set[str]:
        results = run_of(write(tmp_path, {"eu/a.yaml": text, "us/a.yaml": text}))["results"]
        return {result["partialFingerprints"]["primaryLocationLineHash"] for result in results}

    assert len(fingerprints(app())) == 2
    assert fingerprints(app()) == fingerprints("# moved\n" + app(5))


def test_findings_of_the_baseline_stay_open(tmp_path: Path) -> None:
    write(tmp_path, {"baseline.json": scan(write(tmp_path, {"web.yaml": app()})).out})
    write(tmp_path, {"api.yaml": app(1, "api")})
    results = run_of(tmp_path, "--baseline", tmp_path / "baseline.json")["results"]
    assert [result["baselineState"] for result in results] == ["new", "unchanged"]


def test_gaps_are_notifications() -> None:
    (invocation,) = run_of(CASES / "unseen-budget-alone.yaml")["invocations"]
    texts = [entry["message"]["text"] for entry in invocation["toolExecutionNotifications"]]
    assert "Nothing was judged." in texts


def test_a_name_cannot_undo_the_escaping_of_a_link(tmp_path: Path) -> None:
    odd = documents(app()).replace("name: web", r"name: '[a](1) [b\](1)'", 1)
    write(tmp_path, {"app.yaml": odd})
    texts = [result["message"]["text"] for result in run_of(tmp_path)["results"]]
    assert r"[a\](1) [b\\\](1)" in texts[0]


def test_every_finding_in_a_file_has_its_line() -> None:
    text = (CASES / "crash-webhook-selector.yaml").read_text().replace("notin", "NotIn")
    findings = scan("-", stdin=text).json["findings"]
    assert "webhook-blocks-pods" in [finding["rule"] for finding in findings]
    for finding in findings:
        line = int(finding["place"].removeprefix("stdin:"))
        assert text.splitlines()[line] == f"kind: {finding['about'].split('/')[-2]}"


def test_a_cluster_has_no_lines() -> None:
    answer = chaosd("risks", "-o", "sarif")
    assert (answer.code, "--file" in answer.err) == (2, True)


SCALER = {
    "apiVersion": "autoscaling/v2",
    "metadata": {"name": "web", "namespace": "shop"},
    "spec": {"scaleTargetRef": {"name": "web"}, "minReplicas": 1, "maxReplicas": 4},
}


@pytest.mark.parametrize("form", ["yaml", "list", "json"])
@named_rows(
    ("changes", "expected"),
    {
        "one replica": ({"Deployment": {"spec": {"replicas": 1}}}, "replicas: 1"),
        "autoscaler minimum": ({"HorizontalPodAutoscaler": SCALER}, "minReplicas: 1"),
        "budget allows none": (
            {"PodDisruptionBudget": {"spec": {"maxUnavailable": 0}}},
            "maxUnavailable: 0",
        ),
        "budget allows all": (
            {"PodDisruptionBudget": {"spec": {"maxUnavailable": 5}}},
            "maxUnavailable: 5",
        ),
        "Bitnami image": (container(image="bitnami/nginx:1"), "image: bitnami"),
        "no readiness probe": (container(readinessProbe=None), "name: main"),
        "liveness like readiness": (
            container(livenessProbe={"httpGet": {"path": "/ready"}}),
            "livenessProbe:",
        ),
        "pinned to a node": (pods(nodeSelector={"kubernetes.io/hostname": "a"}), "hostname: a"),
    },
)
def test_a_result_is_on_the_line_of_its_cause(
    tmp_path: Path, changes: Any, expected: str, form: str
) -> None:
    for kind, manifest in shop(changes).items():
        value = manifest if form == "yaml" else {"kind": "List", "items": [manifest]}
        text = json.dumps(value, indent=2)
        write(tmp_path, {f"{kind}.yaml": text if form == "json" else yaml.dump(json.loads(text))})
    with chdir(tmp_path):
        (result,) = run_of(".")["results"]
    location = result["locations"][0]["physicalLocation"]
    lines = (tmp_path / location["artifactLocation"]["uri"]).read_text().splitlines()
    assert expected in lines[location["region"]["startLine"] - 1].replace('"', "")


def test_a_fingerprint_is_that_of_the_workload_wherever_its_cause_is(tmp_path: Path) -> None:
    closed = budget(limit="maxUnavailable: 0")
    with chdir(tmp_path):
        (together,) = run_of(write(tmp_path, {"a.yaml": documents(app(), closed)}))["results"]
        (apart,) = run_of(write(tmp_path, {"a.yaml": app(), "b.yaml": closed}))["results"]
    assert together["partialFingerprints"] == apart["partialFingerprints"]
