"""Manifests in files: what is read, what is skipped, and where an error is."""

import json
from pathlib import Path
from random import Random
from typing import Any

import pytest
import yaml

from chaosd.risks.files.files import parse
from tests.cli.support import chaosd
from tests.risks.repository import (
    CASES,
    app,
    break_value,
    deployment,
    documents,
    rules_of,
    scan,
    service,
)
from tests.risks.shop import SHOP

WEB = """\
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  annotations:
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
"""


def test_unknown_kinds_are_skipped() -> None:
    """Custom kinds may be as long and as odd as they like; comments and empty documents too."""
    odd = "kind: Odd\nspec: [1, {}\n---\nreplicas: 3\n"
    text = f"# all of it\n---\n{WEB}---\n---\n{odd}--- # the last\n{WEB}"
    found, problems = parse("web.yaml", text)
    assert problems == []
    assert [one.place for one in found] == ["web.yaml:3", "web.yaml:18"]


def test_a_list_is_as_good_as_documents() -> None:
    """As ``kubectl get -o json`` prints them."""
    text = json.dumps({"kind": "List", "items": [*SHOP.values(), {"kind": "Secret"}]}, indent=1)
    found, problems = parse("all.json", text)
    assert problems == []
    assert [type(one.item).__name__ for one in found] == ["Deployment", "Service", "Budget"]


@pytest.mark.parametrize(
    ("text", "line", "path", "said"),
    [
        (WEB.replace("replicas: 2", "replicas: two"), 7, "spec.replicas", "expected int, got str"),
        (WEB.replace("app: web", "app: 7"), 8, "spec.selector", "quote numbers"),
        (f"kind: Secret\n---\n{WEB}  oops\n", 12, "", "not YAML"),
        (WEB.replace("  name", "\tname"), 4, "", "indent with spaces"),
        ("---\n\n```yaml\n" + WEB, 3, "", "line 3 has Markdown's ```"),
        (WEB.replace("kind: Deployment\n", ""), 1, "", "expected a manifest"),
        (f"{WEB}  template: {{{{ .Values.pods }}}}\n", 9, "", "helm template"),
    ],
)
def test_an_error_has_its_line(text: str, line: int, path: str, said: str) -> None:
    """With what was expected there."""
    found, problems = parse("web.yaml", text)
    assert found == []
    assert [(one.line, one.path) for one in problems] == [(line, path)]
    assert said in problems[0].message


@pytest.mark.parametrize(
    "name",
    [
        "read-folder",
        "read-label-twice.yaml",
        "read-stream.json",
        "read-tab-after-value.yaml",
        "read-tabs.json",
        "read-utf16.yaml",
        "crash-escaped-emoji.json",
    ],
)
def test_what_kubectl_reads_is_judged(name: str) -> None:
    answer = chaosd("risks", "-f", CASES / name)
    assert (answer.code, answer.out.splitlines()[2]) == (1, "one-replica")
    assert "1 workload checked" in answer.out


@pytest.mark.parametrize(
    ("name", "error"),
    [
        ("crash-affinity-without-dash.yaml", ":25: spec.template.spec.affinity.podAntiAffinity."),
        ("crash-metadata-text.yaml", ":3: metadata: expected object, got str"),
        ("crash-webhook-selector.yaml", ": webhooks[0].namespaceSelector: expected"),
        ("unseen-values-file.yaml", ": there is no manifest in it"),
    ],
)
def test_what_the_api_server_rejects_is_an_error(name: str, error: str) -> None:
    answer = chaosd("risks", "-f", CASES / name)
    assert (answer.code, answer.out) == (2, "")
    assert error in answer.err


@pytest.mark.parametrize(
    ("name", "rules"),
    [
        ("crash-period-zero.yaml", ["same-probes"]),
        ("unseen-typed-list.json", ["image-gone"]),
        ("unseen-workload-kind.yaml", ["budget-never-allows"]),
        ("same-objects-per-environment", []),
    ],
)
def test_cases(name: str, rules: list[str]) -> None:
    answer = scan(CASES / name)
    assert (answer.code, rules_of(answer)) == (bool(rules), rules)
    assert answer.json["coverage"]["workloads"] > 0


def test_a_budget_alone_is_not_an_all_clear() -> None:
    file = CASES / "unseen-budget-alone.yaml"
    assert "nothing was judged" in chaosd("risks", "-f", file).out
    assert chaosd("risks", "-f", file, "--strict").code == 2


@pytest.mark.slow
def test_a_long_list_has_the_line_of_each_item() -> None:
    services = [yaml.safe_load(service("other"))] * 2000
    items = [*json.loads(json.dumps(services)), *yaml.safe_load_all(app(1))]
    dump = {"apiVersion": "v1", "items": items, "kind": "List"}
    for text in (yaml.dump(dump, Dumper=yaml.CSafeDumper), json.dumps(dump, indent=4)):
        (finding,) = scan("-", stdin=text).json["findings"]
        line = int(finding["place"].removeprefix("stdin:"))
        assert "apps/v1" in "".join(text.splitlines()[line - 1 : line + 1])


@pytest.mark.parametrize("dump", [json.dumps, yaml.safe_dump])
def test_typed_and_nested_lists(dump: Any) -> None:
    """The API server leaves out the kind of each item."""
    item = yaml.safe_load(deployment())
    del item["kind"], item["apiVersion"]
    typed = {"apiVersion": "apps/v1", "items": [item], "kind": "DeploymentList"}
    for value in (typed, {"kind": "List", "items": [typed, None]}):
        objects, problems = parse("all", dump(value))
        assert ([type(item).__name__ for item, _ in objects], problems) == (["Deployment"], [])


def test_an_error_in_json_has_its_line() -> None:
    text = json.dumps({"kind": "List", "items": [yaml.safe_load(deployment("two"))]}, indent=2)
    (problem,) = parse("all.json", text)[1]
    assert "replicas" in text.splitlines()[(problem.line or 0) - 1]


@pytest.mark.parametrize(
    ("replicas", "rules"),
    [("null", ["one-replica"]), ("1.0", ["one-replica"]), ("2147483647", ["no-budget"])],
)
def test_numbers_as_the_api_server_takes_them(replicas: str, rules: list[str]) -> None:
    assert rules_of(scan("-", stdin=app(replicas))) == rules


def test_a_quantity_may_be_a_number() -> None:
    container = "{name: a, resources: {requests: {cpu: 0.5, memory: 1024}}}"
    objects, problems = parse("pod", f"kind: Pod\nspec: {{containers: [{container}]}}")
    assert (len(objects), problems) == (1, [])


def test_an_unknown_kind_with_pods_is_a_gap() -> None:
    other = deployment().replace("apps/v1", "serving.knative.dev/v1")
    text = documents(deployment(), other.replace("Deployment", "Service"), "kind: Secret\n")
    answer = chaosd("risks", "-f", "-", stdin=text)
    assert answer.code == 0
    assert "1 workload checked; 2 kinds skipped: Secret, Service.serving.knative.dev" in answer.out
    assert scan("-", "--strict", stdin=text).code == 2
    assert scan("-", "--strict", stdin=documents(deployment(), "kind: Secret\n")).code == 0


def test_a_missing_separator_is_pointed_out() -> None:
    assert "Is a --- missing?" in scan("-", stdin=deployment() + service()).out


def break_text(random: Random, text: bytes) -> bytes:
    """Overwrite a few bytes by some that mean something in YAML or JSON."""
    start = random.randint(0, len(text))
    noise = bytes(random.choices(b" \t\n-:{}[]\"'&*!<|#%\\\x00\xff", k=random.randrange(3)))
    return text[:start] + noise + text[start + random.randrange(4) :]


def broken_case(seed: int) -> bytes:
    random = Random(seed)
    case = random.choice(sorted(CASES.glob("*.yaml")))
    manifests = list(yaml.load_all(case.read_bytes(), yaml.CSafeLoader))
    for _ in range(random.randint(1, 2)):
        break_value(random, manifests)
    as_yaml = yaml.dump_all(manifests, Dumper=yaml.CSafeDumper)
    as_list = json.dumps({"kind": "List", "items": manifests})
    text = random.choice([as_yaml, as_list, "".join(map(json.dumps, manifests))]).encode()
    return break_text(random, text) if seed % 4 == 0 else text


def test_no_broken_manifest_gives_a_traceback(tmp_path: Path) -> None:
    file = tmp_path / "broken.yaml"
    codes = set()
    for seed in range(36):
        file.write_bytes(broken_case(seed))
        answer = chaosd("risks", "-f", file, "-o", ("text", "json", "sarif")[seed % 3])
        assert str(file) in answer.err if answer.code == 2 else answer.out, seed
        codes.add(answer.code)
    assert codes == {0, 1, 2}
