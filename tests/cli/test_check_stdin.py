"""``chaosd check -``: rendered manifests, or a configuration, on standard input."""

import json
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.cli.shop import Shop
from tests.cli.support import ROOT, chaosd, config
from tests.support.tables import named_rows

CRASH = """\
helper: {namespace: helpers}
policies:
  - {name: web, target: pod, action: crash, schedule: {every: 1d}}
"""
IMAGE = {"name": "CHAOSD_HELPER__IMAGE", "value": f"registry.example/chaosd@sha256:{'1' * 64}"}
type Json = dict[str, Any]


def deployment(*env: Json, name: str = "chaosd") -> Json:
    container = {"args": ["run", "/etc/chaosd/chaosd.yaml"], "env": list(env)}
    pod = {"containers": [container], "volumes": [{"configMap": {"name": "chaosd-config"}}]}
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"namespace": "chaosd", "labels": {"app.kubernetes.io/name": name}},
        "spec": {"template": {"spec": pod}},
    }


def config_map(text: object = CRASH, namespace: str = "chaosd") -> Json:
    metadata = {"name": "chaosd-config", "namespace": namespace}
    data = {"chaosd.yaml": text}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}


def stream(*objects: object) -> str:
    return yaml.safe_dump_all(objects)


@pytest.mark.parametrize("arguments", [["-"], ["--file", "-"]])
@pytest.mark.parametrize("name", ["cluster.yaml", "namespaced.yaml"])
def test_the_rendered_chart_is_valid(name: str, arguments: list[str]) -> None:
    answer = chaosd("check", *arguments, stdin=(ROOT / "deploy/manifests" / name).read_text())
    assert (answer.code, answer.err) == (0, "")
    assert "ConfigMap chaosd-config in namespace chaosd is valid: 1 policy, 0 live" in answer.out


def test_the_variables_of_the_deployment_count_and_those_of_the_shell_do_not() -> None:
    complete = stream(config_map(), deployment(IMAGE))
    assert chaosd("check", "-", stdin=complete, CHAOSD_LIMITS__PER_HOUR="none").code == 0
    lacking = stream(config_map(), deployment())
    answer = chaosd("check", "-", stdin=lacking, CHAOSD_HELPER__IMAGE=IMAGE["value"])
    assert (answer.code, "helper.image" in answer.err) == (2, True)
    assert "helm template" not in answer.err


def test_other_objects_are_ignored() -> None:
    others: list[object] = [
        deployment(name="web"),
        config_map("nonsense", "shop"),
        {"kind": 1},
        [],
        None,
    ]
    assert chaosd("check", "-", stdin=stream(config_map(), deployment(IMAGE), *others)).code == 0


def test_the_config_map_alone_takes_the_variables_of_the_shell() -> None:
    alone = stream(config_map())
    answer = chaosd("check", "-", stdin=alone, CHAOSD_HELPER__IMAGE=IMAGE["value"])
    assert (answer.code, "ConfigMap chaosd-config is valid: 1 policy" in answer.out) == (0, True)
    answer = chaosd("check", "-", stdin=alone)
    assert (answer.code, "get deployment,configmap" in answer.err) == (2, True)


@pytest.mark.slow
def test_an_oversized_configuration_is_refused_like_a_file(tmp_path: Path) -> None:
    text = CRASH + CRASH.splitlines(keepends=True)[-1] * 1_000_000
    answer = chaosd("check", "-", "-o", "json", stdin=text)
    assert (answer.code, "larger than 1024 KiB" in answer.err) == (2, True)
    assert answer.json == chaosd("check", config(tmp_path, text[:2_000_000]), "-o", "json").json


def test_an_after_that_no_policy_can_meet_is_a_warning() -> None:
    freeze = "  - {name: b, target: pod, action: freeze, schedule: {every: 2h}, after: crash}\n"
    for action in ("evict", "crash"):
        text = CRASH.replace("crash", action) + freeze
        answer = chaosd("check", "-", stdin=text, CHAOSD_HELPER__IMAGE=IMAGE["value"])
        assert (answer.code, "has crash in `after`" in answer.out) == (0, action == "evict")


def test_a_list_in_json() -> None:
    items = {"apiVersion": "v1", "kind": "List", "items": [deployment(IMAGE), config_map()]}
    assert chaosd("check", "-", stdin=json.dumps(items)).code == 0


def test_errors_have_the_lines_of_the_configuration() -> None:
    manifests = stream(deployment(IMAGE), config_map(CRASH + "limts: {}\n"))
    answer = chaosd("check", "-", "--output", "json", stdin=manifests)
    assert answer.code == 2
    assert [(error["path"], error["line"]) for error in answer.json] == [("limts", 4)]


def test_a_variable_that_cannot_be_read_is_named() -> None:
    source = {"valueFrom": {"secretKeyRef": {"name": "chaosd", "key": "live"}}}
    variables: list[Json] = [
        IMAGE,
        {"name": "CHAOSD_DRY_RUN", **source},
        {"name": "POD_NAME", **source},
    ]
    answer = chaosd("check", "-", stdin=stream(config_map(), deployment(*variables)))
    assert answer.code == 0
    assert "CHAOSD_DRY_RUN is not checked" in answer.err
    assert "POD_NAME" not in answer.err


def test_the_shell_can_supply_a_variable_that_cannot_be_read() -> None:
    indirect = {"name": IMAGE["name"], "valueFrom": {"secretKeyRef": {"name": "a", "key": "b"}}}
    manifests = stream(config_map(), deployment(indirect))
    assert chaosd("check", "-", stdin=manifests).code == 2
    answer = chaosd("check", "-", stdin=manifests, CHAOSD_HELPER__IMAGE=IMAGE["value"])
    assert (answer.code, answer.err) == (0, "")


def test_manifests_are_checked_against_a_cluster_too(shop: Shop) -> None:
    manifests = (ROOT / "deploy/manifests/cluster.yaml").read_text()
    answer = shop.say("check", "-", "--cluster", stdin=manifests)
    assert (answer.code, "first: DRY RUN" in answer.out) == (0, True)


def test_a_configuration_is_checked_like_a_file() -> None:
    assert chaosd("check", "-", stdin=CRASH).code == 2
    answer = chaosd("check", "-", stdin=CRASH, CHAOSD_HELPER__IMAGE=IMAGE["value"])
    assert (answer.code, "stdin is valid: 1 policy" in answer.out) == (0, True)


@named_rows(
    ("content", "says"),
    {
        "Latin-1": (b"policies: []\ncluster: caf\xe9\n", "save the file as UTF-8"),
        "tab": (b"limits:\n\tperHour: 1\n", "indent with spaces"),
        "open quote": (b'cluster: "a\n', "close the quotes"),
        "Markdown": (b"```yaml\npolicies: []\n```\n", "Markdown"),
        "no image": (CRASH.encode(), "With the chart"),
    },
)
def test_a_configuration_has_the_errors_of_a_file(
    tmp_path: Path, content: bytes, says: str
) -> None:
    file = tmp_path / "chaosd.yaml"
    file.write_bytes(content)
    answer = chaosd("check", "-", "--output", "json", stdin=content)
    assert (answer.code, says in answer.err) == (2, True)
    assert answer.json == chaosd("check", file, "--output", "json").json


@pytest.mark.parametrize("output", ["text", "json"])
def test_the_placeholder_image_is_a_warning(output: str) -> None:
    fleet = ROOT / "config/fleet.yaml"
    live = fleet.read_text().replace("dryRun: true", "dryRun: false")
    from_chart = IMAGE | {"value": f"chaosd@sha256:{'0' * 64}"}
    for answer in (
        chaosd("check", fleet, "-o", output),
        chaosd("check", "-", "-o", output, stdin=stream(config_map(live), deployment())),
        chaosd("check", "-", "-o", output, stdin=stream(config_map(), deployment(from_chart))),
    ):
        assert (answer.code, "helper.image is a placeholder" in answer.err) == (0, True)
    assert chaosd("check", fleet, "-o", output, CHAOSD_HELPER__IMAGE=IMAGE["value"]).err == ""


@named_rows(
    ("text", "says"),
    {
        "helm failed": ("\n", "empty: did the command before the pipe fail?"),
        "not YAML": (stream(config_map()) + "---\na: [\n", "not YAML"),
        "tab": ("apiVersion: v1\nmetadata:\n\tname: a\n", "line 3 has a tab"),
        "Markdown": ("```yaml\napiVersion: v1\n```\n", "line 1 has Markdown's ```"),
        "no-break space": ("apiVersion:\xa0v1\nkind: Pod\n", "line 1 has a no-break space"),
        "not a map": ("Error: no chart", "unknown key"),
        "no Deployment": (stream(config_map(), deployment(name="web")), "no Deployment of chaosd"),
        "another ConfigMap": (stream(config_map() | {"data": {}}), "no Deployment of chaosd"),
        "two ConfigMaps alone": (stream(config_map(), config_map()), "one at a time"),
        "map as the file, alone": (stream(config_map({"a": 1})), "invalid ConfigMap"),
        "two Deployments": (stream(deployment(), deployment()), "2 Deployments of chaosd"),
        "no ConfigMap": (stream(deployment()), "no chaosd.yaml in ConfigMap chaosd-config"),
        "two ConfigMaps": (stream(deployment(), config_map(), config_map()), "more than once"),
        "no pod": (stream(deployment() | {"spec": {}}), "invalid Deployment"),
        "number as a variable": (stream(deployment(IMAGE | {"value": 1})), "invalid Deployment"),
        "map as the file": (stream(deployment(), config_map({"a": 1})), "invalid ConfigMap"),
    },
)
def test_bad_input_is_one_error(text: str, says: str) -> None:
    answer = chaosd("check", "-", "--output", "json", stdin=text)
    assert answer.code == 2
    assert says in answer.err
    assert says in answer.json[0]["message"]


def test_a_file_without_the_helper_image_points_to_the_chart(tmp_path: Path) -> None:
    answer = chaosd("check", config(tmp_path, CRASH))
    assert answer.code == 2
    assert "helm template ... | chaosd check -" in answer.err


def test_a_file_of_manifests_points_to_standard_input() -> None:
    answer = chaosd("check", ROOT / "deploy/manifests/cluster.yaml")
    assert (answer.code, "chaosd check - < FILE" in answer.err) == (2, True)


@pytest.mark.parametrize("arguments", [["-"], ["--file", "-"]])
def test_other_commands_read_no_standard_input(arguments: list[str]) -> None:
    assert chaosd("windows", *arguments, stdin="policies: []").code == 2
