"""Kustomizations: what is applied, and what is named as not judged."""

import subprocess
from pathlib import Path
from random import Random

import pytest
import yaml

from chaosd.risks.files.files import parse
from chaosd.risks.files.overlays import render
from tests.risks.repository import (
    app,
    break_value,
    budget,
    documents,
    places_of,
    rules_of,
    scan,
    write,
)
from tests.support.missing import find_program

AUTOSCALER = """\
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: web}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}
  minReplicas: 3
  maxReplicas: 5
"""
PATCH = "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: web}\nspec: %s\n"
CONTAINER = PATCH % "{template: {spec: {containers: [{name: app, %s}]}}}"
FILES = {
    "base/kustomization.yaml": "resources: [app.yaml]\n",
    "base/app.yaml": app(1),
    "ha/kustomization.yaml": "apiVersion: kustomize.config.k8s.io/v1alpha1\nkind: Component\n"
    "resources: [more.yaml]\n",
    "ha/more.yaml": documents(budget(), AUTOSCALER),
    "live/three.yaml": PATCH % "{replicas: 3}",
    "live/no-probe.yaml": CONTAINER % "readinessProbe: null",
    "live/operations.yaml": "- {op: replace, path: /spec/replicas, value: 2}\n",
    "live/delete.yaml": "$patch: delete\napiVersion: v1\nkind: Service\nmetadata: {name: web}\n",
}
HA = "components: [../ha]\n"
OVERLAYS = {
    "": ["one-replica"],
    "replicas: [{name: web, count: 2}]": ["no-budget"],
    "patchesStrategicMerge: [three.yaml]": ["no-budget"],
    "patches: [{path: operations.yaml, target: {kind: Deployment, name: 'w.*'}}]": ["no-budget"],
    "patches: [{path: three.yaml, target: {labelSelector: tier=db}}]": ["one-replica"],
    "patches: [{path: delete.yaml}]": [],
    f"{HA}patches: [{{path: no-probe.yaml}}]": ["no-readiness"],
    f"{HA}namePrefix: live-\nnamespace: shop\ncommonLabels: {{tier: web}}": [],
    f"{HA}labels: [{{pairs: {{app: other}}, includeTemplates: false}}]": [],
    f"{HA}images: [{{name: registry.example/web, newName: bitnami/nginx}}]": ["image-gone"],
}


def overlay(folder: Path, text: str) -> Path:
    write(folder, {**FILES, "live/kustomization.yaml": f"resources: [../base]\n{text}"})
    return folder / "live"


@pytest.mark.parametrize("text", OVERLAYS)
def test_an_overlay_is_judged_with_its_changes(tmp_path: Path, text: str) -> None:
    answer = scan(overlay(tmp_path, text) / "kustomization.yaml")
    assert places_of(answer, tmp_path) == [f"{rule} base/app.yaml:1" for rule in OVERLAYS[text]]
    assert answer.json["unread"] == []


def assert_same_as_kustomize(folder: Path) -> None:
    command = [find_program("kubectl", "kubernetes-client"), "kustomize", str(folder)]
    rendered = subprocess.run(command, capture_output=True, text=True, check=True).stdout
    expected = {type(item): item for item, _ in parse("-", rendered)[0]}
    assert {type(item): item for item, _ in render(folder).objects} == expected


@pytest.mark.parametrize("text", OVERLAYS)
def test_kustomize_gives_the_same_objects(tmp_path: Path, text: str) -> None:
    assert_same_as_kustomize(overlay(tmp_path, text))


def with_operations(folder: Path, operations: str) -> Path:
    overlay(folder, "patches: [{path: operations.yaml, target: {kind: Deployment}}]")
    (folder / "live/operations.yaml").write_text(f"- {operations}\n")
    return folder / "live"


CONTAINERS = "/spec/template/spec/containers"


@pytest.mark.parametrize(
    "operations",
    [
        "{op: replace, path: /spec/template/spec/nodeName, value: missing-before}",
        f"{{op: replace, path: {CONTAINERS}/-1/image, value: last}}",
        f"{{op: replace, path: {CONTAINERS}/00/image, value: first}}",
        f"{{op: add, path: {CONTAINERS}/-1, value: {{name: last, image: x}}}}",
        f"{{op: add, path: {CONTAINERS}/-, value: {{name: last, image: x}}}}",
        f"{{op: add, path: {CONTAINERS}/0/readinessProbe}}",
        "{op: add, path: /spec/template/metadata/labels/a~b~1c, value: x}",
        "{op: add, path: ignored/spec/replicas, value: 4}",
        "{op: test, path: /spec/replicas, value: 1}\n- {op: remove, path: /spec/replicas}",
    ],
)
def test_a_json_patch_is_applied_as_by_kustomize(tmp_path: Path, operations: str) -> None:
    assert_same_as_kustomize(with_operations(tmp_path, operations))


@pytest.mark.parametrize(
    "operations",
    [
        "{op: remove, path: /spec/missing}",
        "{op: replace, path: /spec/missing/key, value: 1}",
        f"{{op: add, path: {CONTAINERS}/7, value: {{}}}}",
        f"{{op: remove, path: {CONTAINERS}/-2}}",
        "{op: test, path: /spec/replicas, value: 2}",
        "{op: replace, path: '', value: text}",
        "{op: remove, path: /kind}",
        "{op: move, from: /spec/replicas, path: /spec/other}",
        "{op: copy, from: /spec, path: /spec/twice}",
        "{op: unknown, path: /spec}",
        "{op: add, path: 1}",
        "text",
    ],
)
def test_a_json_patch_that_does_not_fit_is_an_error(tmp_path: Path, operations: str) -> None:
    answer = scan(with_operations(tmp_path, operations))
    assert (answer.code, "can't apply the changes" in answer.err) == (2, True)


def test_each_overlay_is_an_environment_and_a_base_is_not(tmp_path: Path) -> None:
    files = {name: text for name, text in FILES.items() if not name.startswith("live/")}
    for name, more in {"blue": HA, "green": HA, "small": ""}.items():
        files[f"{name}/kustomization.yaml"] = f"resources: [../base]\nnameSuffix: -{name}\n{more}"
    answer = scan(write(tmp_path, files), "--strict")
    (finding,) = answer.json["findings"]
    assert (answer.code, finding["about"]) == (1, "Deployment/web-small")
    assert finding["what"].endswith(f"(in {tmp_path}/small)")


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("replacements: [{path: replicas.yaml}]", "doesn't apply the replacements"),
        ("patches: [{path: missing.yaml}]", "can't apply the changes"),
        ("components: [.]", "includes itself"),
        ("namespace: [1]", "can't be read"),
    ],
)
def test_what_needs_kustomize_is_not_judged(tmp_path: Path, text: str, reason: str) -> None:
    folder = overlay(tmp_path, text)
    answer = scan(folder)
    assert (answer.code, reason in answer.err) == (2, True)
    assert f"kubectl kustomize {folder} | chaosd risks -f -" in answer.err


def test_a_file_that_no_kustomization_uses_is_named(tmp_path: Path) -> None:
    files = {"kustomization.yaml": "resources: [app.yaml]", "app.yaml": app(), "pdb.yaml": budget()}
    answer = scan(write(tmp_path, files))
    assert rules_of(answer) == ["no-budget"]
    assert "pdb.yaml was not judged" in answer.json["coverage"]["unjudged"][0]


def broken_overlay(folder: Path, seed: int) -> Path:
    random = Random(seed)
    overlay(folder, random.choice(list(OVERLAYS)))
    file = random.choice([folder / "live/kustomization.yaml", folder / random.choice(list(FILES))])
    values = list(yaml.load_all(file.read_text(), yaml.CSafeLoader))
    break_value(random, values)
    file.write_text(yaml.dump_all(values, Dumper=yaml.CSafeDumper))
    return folder


def test_no_broken_overlay_gives_a_traceback(tmp_path: Path) -> None:
    assert {scan(broken_overlay(tmp_path, seed)).code for seed in range(15)} == {0, 1, 2}
