"""Folders as people keep them: by kind, by environment, with charts and other files."""

from pathlib import Path

import pytest

from tests.cli.support import chaosd
from tests.risks.repository import (
    CASES,
    app,
    budget,
    deployment,
    documents,
    places_of,
    rules_of,
    scan,
    service,
    write,
)

SAFE = documents(app(), budget())
NAMESPACE = "apiVersion: v1\nkind: Namespace\nmetadata: {name: shop}\n"
CHART = {
    "chart/Chart.yaml": "apiVersion: v2\nname: shop\nversion: 1.0.0\n",
    "chart/values.yaml": "kind: Deployment\n",
    "chart/templates/api.yaml": deployment("{{ .Values.replicas }}", "api"),
}
LAYOUTS = {
    "by kind": (
        {
            "deployments/web.yaml": documents(NAMESPACE, deployment()),
            "services/web.yml": documents(NAMESPACE, service()),
            "budgets/web.YAML": budget(limit="minAvailable: 2"),
        },
        ["budget-never-allows deployments/web.yaml:5"],
    ),
    "by environment": (
        {"staging/app.yaml": app(), "production/app.yaml": SAFE},
        ["no-budget staging/app.yaml:1"],
    ),
    "by region": ({"eu/app.yaml": SAFE, "us/app.yaml": app()}, ["no-budget us/app.yaml:1"]),
    "by kind, then environment": (
        {
            "apps/dev/a.yaml": app(),
            "apps/prod/a.yaml": app(),
            "budgets/production/a.yaml": budget(),
        },
        ["no-budget apps/dev/a.yaml:1"],
    ),
    "shared app": (
        {"app.yaml": app(), "envs/a/pdb.yaml": budget("a"), "envs/b/pdb.yaml": budget("b")},
        [],
    ),
    "a test is no environment": (
        {"app.yaml": app(), "pdb-prod.yaml": budget(), "smoke-test.yaml": "kind: Pod\n"},
        [],
    ),
    "shared budget": ({"eu/app.yaml": app(), "us/app.yaml": app(), "pdb.yaml": budget()}, []),
    "a bundle next to its parts": ({"all.yaml": SAFE, "app.yaml": app(), "pdb.yaml": budget()}, []),
    "other files": (
        {
            "app.yaml": app(),
            "tsconfig.json": '{\n// a comment\n"a": [1,]}',
            "grafana.yaml": "apiVersion: 1\n",
            "playbook.yaml": "- k8s: {kind: Deployment}\n",
            "patch.yaml": "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: web}\n",
            "node_modules/broken.yaml": "kind: Deployment\n  oops: 1\n",
        },
        ["no-budget app.yaml:1"],
    ),
    "next to a chart": ({**CHART, "chart/app.yaml": app(1)}, ["one-replica chart/app.yaml:1"]),
}


@pytest.mark.parametrize("layout", LAYOUTS)
def test_layouts(tmp_path: Path, layout: str) -> None:
    files, findings = LAYOUTS[layout]
    answer = scan(write(tmp_path, files))
    assert places_of(answer, tmp_path) == findings
    assert answer.json["coverage"]["workloads"] > 0


def test_a_finding_in_a_shared_file_names_its_environment(tmp_path: Path) -> None:
    files = {"app.yaml": app(), "prod/pdb.yaml": budget(), "qa/api.yaml": deployment(name="api")}
    answer = scan(write(tmp_path, files))
    assert answer.json["coverage"]["workloads"] == 2
    (finding,) = answer.json["findings"]
    assert finding["what"].endswith("(in qa)")


def test_a_chart_is_named_with_the_command_that_renders_it(tmp_path: Path) -> None:
    command = f"helm template {tmp_path}/chart | chaosd risks -f -"
    answer = chaosd("risks", "-f", write(tmp_path, CHART))
    assert (answer.code, command in answer.err) == (2, True)
    answer = chaosd("risks", "-f", write(tmp_path, {"app.yaml": SAFE}))
    assert (answer.code, command in answer.out) == (0, True)
    assert scan(tmp_path, "--strict").code == 2


@pytest.mark.parametrize(
    "files",
    [
        {**CHART, "chart/templates/pdb.yaml": budget(limit="minAvailable: {{ .Values.least }}")},
        {**CHART, "chart/templates/more.yaml": '{{ include "common.pdb" . }}'},
        {"pdb.yaml.j2": budget()},
        {"pdb.yaml": budget().replace("app: web", "app: ${APP}")},
        {"more/kustomization.yaml": "resources: [https://git.example/budgets]"},
    ],
)
def test_a_budget_that_was_not_read_is_not_missing(tmp_path: Path, files: dict[str, str]) -> None:
    answer = scan(write(tmp_path, {"app.yaml": app(), **files}))
    assert (answer.code, rules_of(answer)) == (0, [])
    assert "no-budget" in answer.json["coverage"]["skippedRules"]
    assert len(answer.json["unread"]) == 1


def test_a_broken_manifest_in_a_folder_is_an_error(tmp_path: Path) -> None:
    answer = scan(write(tmp_path, {"app.yaml": app(), "pdb.yaml": budget() + " oops"}))
    assert (answer.code, f"{tmp_path}/pdb.yaml:9: not YAML" in answer.err) == (2, True)


def test_a_file_that_is_named_twice_counts_once(tmp_path: Path) -> None:
    answer = scan(write(tmp_path, {"app.yaml": app()}), "-f", tmp_path / "app.yaml")
    assert (rules_of(answer), answer.json["coverage"]["workloads"]) == (["no-budget"], 1)


def test_a_missing_file_is_an_error(tmp_path: Path) -> None:
    answer = scan(tmp_path / "oops.yaml")
    assert (answer.code, "No such file" in answer.err) == (2, True)


def test_a_template_hides_no_closed_budget() -> None:
    answer = scan(CASES / "template-silences-budgets")
    assert (answer.code, rules_of(answer)) == (1, ["budget-never-allows"])


@pytest.mark.parametrize(
    "files",
    [
        {**CHART, "chart/templates/pdb.yaml": budget().replace("web", "{{ .Release.Name }}")},
        {"chart/Chart.yaml": "name: all\ndependencies:\n- name: redis\n"},
        {"api.yaml": budget(limit="minAvailable: ${N}").replace("web", "api")},
        {"api.yaml.j2": budget("web\n  namespace: other")},
        {"more/kustomization.yaml": "resources: [https://git.example/operator]"},
        {"more/kustomization.yaml": "resources: [a.yaml]", "more/a.yaml": app("${N:=2}", "api")},
    ],
)
def test_a_template_for_other_pods_silences_no_rule(tmp_path: Path, files: dict[str, str]) -> None:
    answer = scan(write(tmp_path, {"app.yaml": app(), **files}), "--namespace", "shop")
    assert (rules_of(answer), len(answer.json["unread"])) == (["no-budget"], 1)


@pytest.mark.parametrize("template", [budget("other"), "kind: HorizontalPodAutoscaler"])
@pytest.mark.parametrize(
    ("limit", "code"), [("maxUnavailable: 0", 1), ("minAvailable: 100%", 1), ("minAvailable: 2", 0)]
)
def test_beside_its_template_a_budget_is_closed_only_if_more_pods_would_not_help(
    tmp_path: Path, template: str, limit: str, code: int
) -> None:
    files = {"app.yaml": documents(app(), budget(limit=limit)), "more.yaml.j2": template}
    assert scan(write(tmp_path, files)).code == code


def test_a_shared_file_is_reported_once_if_one_environment_names_default(tmp_path: Path) -> None:
    other = deployment(name="other")
    named = other.replace("name: other", "name: other\n  namespace: default")
    write(tmp_path, {"web.yaml": app(), "dev/other.yaml": other, "prod/other.yaml": named})
    answer = scan(tmp_path)
    assert places_of(answer, tmp_path) == ["no-budget web.yaml:1"]
    assert answer.json["coverage"]["workloads"] == 3


def test_a_misspelt_kind_is_a_gap_with_its_line() -> None:
    answer = chaosd("risks", "--file", CASES / "misspelt-kind.yaml", "--strict")
    assert answer.code == 2
    assert "misspelt-kind.yaml:17" in answer.out


@pytest.mark.parametrize(
    ("api_version", "kind", "is_gap"),
    [
        ("v1", "Servcie", True),
        ("apps/v1", "Service", True),
        ("policy/v1", "PodDisruptonBudget", True),
        ("policy/v1", "PDB", True),
        ("v1", "PodDisruptionBudget", True),
        ("autoscaling/v2", "HorizontalPodAutoScaler", True),
        ("v1", "ServiceAccount", False),
        ("policy", "PodDisruptionBudget", True),
        ("v3", "service", False),
        ("v1", "Route", False),
        ("policy/v1beta1", "PodSecurityPolicy", False),
        ("serving.knative.dev/v1", "Service", False),
    ],
)
def test_a_kind_that_its_group_lacks_is_a_gap(api_version: str, kind: str, is_gap: bool) -> None:
    text = documents(SAFE, f"apiVersion: {api_version}\nkind: {kind}\nmetadata: {{name: x}}\n")
    assert scan("-", "--strict", stdin=text).code == (2 if is_gap else 0)


def test_a_charts_plain_service_is_not_judged_without_its_templated_pods() -> None:
    answer = scan(CASES / "half-read-chart")
    assert (rules_of(answer), len(answer.json["unread"])) == ([], 1)


def test_a_charts_plain_budget_is_not_judged_without_them_either(tmp_path: Path) -> None:
    files = {
        **CHART,
        "chart/templates/pdb.yaml": budget(limit="minAvailable: 2").replace("web", "api"),
        "canary.yaml": app(2, "api"),
    }
    assert rules_of(scan(write(tmp_path, files))) == []
    files["chart/templates/pdb.yaml"] = budget(limit="maxUnavailable: 0").replace("web", "api")
    assert rules_of(scan(write(tmp_path, files)))


def test_a_charts_plain_service_counts_for_its_plain_workload(tmp_path: Path) -> None:
    plain = {"chart/templates/web.yaml": deployment(1), "chart/templates/service.yaml": service()}
    assert rules_of(scan(write(tmp_path, CHART | plain))) == ["one-replica"]
