"""Old spellings work, print one hint on standard error, and are not in the help."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
import yaml

from chaosd.cli.aliases import describe_rule
from chaosd.ledger.ledger import Ledger
from chaosd.victims.target import Right
from tests.cli.held_nodes import holding, taint, taints
from tests.cli.shop import WEB, Shop, leading
from tests.cli.support import EXAMPLES, ROOT, Answer, chaosd
from tests.support.sandbox import Rule

HIDDEN = [
    ("attempt", "--wait"),
    ("attempt", "--no-wait"),
    ("undo", "--stray"),
    ("explain", "--deep"),
    ("schema", "--write"),
]


def hints(answer: Answer) -> list[str]:
    return [line for line in answer.err.splitlines() if line.startswith("hint: ")]


@pytest.mark.parametrize(("command", "option"), HIDDEN)
def test_an_old_option_is_not_in_the_help(command: str, option: str) -> None:
    assert option not in chaosd(command, "--help").out


def test_attempt_with_and_without_waiting(shop: Shop) -> None:
    with leading(shop):
        waited = shop.say("attempt", "mean", "--wait", "-o", "json")
        posted = shop.say("attempt", "web", "--no-wait", "-o", "json")
    assert (waited.code, waited.json["result"], len(hints(waited))) == (0, "dryRun", 1)
    assert (posted.code, posted.json["result"], len(hints(posted))) == (0, None, 1)
    assert shop.ledger().requests[posted.json["request"]].policy == "web"


def test_undo_stray_removes_only_taints_that_the_ledger_does_not_know(shop: Shop) -> None:
    holding(shop)
    taint(shop, "node-b", "f" * 20)
    answer = shop.say("undo", "--stray", "-o", "json")
    assert (answer.code, len(hints(answer))) == (0, 1)
    assert answer.json["removed"] == [{"node": "node-b", "intent": "f" * 20}]
    assert (taints(shop), taints(shop, "node-b")) == (["team", "chaosd.io/drain"], ["team"])
    assert shop.say("undo", "--stray").out == "no stray nodes\n"
    assert shop.say("undo", "--stray", "--all").code == 2


@pytest.mark.parametrize("verb", ["list", "patch"])
def test_undo_stray_fails_without_its_permissions(shop: Shop, verb: str) -> None:
    taint(shop)
    shop.server.api.faults.add(Rule(do="status", status=403, verbs=(verb,), path="/nodes"))
    answer = shop.say("undo", "--stray")
    assert (answer.code, answer.out) == (1, "")
    assert "chaosd.io/drain" in taints(shop)


def test_explain_deep_bounds_the_workloads_whose_pods_are_checked(shop: Shop) -> None:
    shop.write(Ledger())
    for options, expected in (((), True), (("--deep", 0), False)):
        answer = shop.say("explain", "-f", shop.file, "-o", "json", *options)
        workloads = answer.json["policies"][0]["workloads"]
        assert any(workload["looked"] for workload in workloads) is expected
        assert len(hints(answer)) == len(options) // 2


def test_explain_finds_the_namespace(shop: Shop) -> None:
    shop.write(Ledger())
    answer = shop.say("explain", "Deployment/web", "-f", shop.file, "-o", "json")
    assert (answer.code, answer.json["target"]) == (0, WEB)
    assert hints(answer) == [f"hint: Deployment/web is an old spelling; use {WEB}"]
    assert hints(shop.say("explain", WEB, "-f", shop.file)) == []


@pytest.mark.parametrize(
    ("page", "file"),
    [
        ("configuration", "docs/configuration.md"),
        ("metrics", "docs/metrics.md"),
        ("values", "deploy/chart/values.schema.json"),
    ],
)
def test_schema_prints_a_page(page: str, file: str) -> None:
    answer = chaosd("schema", page)
    assert (answer.out, len(hints(answer))) == ((ROOT / file).read_text(), 1)


def test_schema_writes_three_files(tmp_path: Path) -> None:
    assert chaosd("schema", "--write", tmp_path).code == 0
    names = sorted(path.name for path in tmp_path.iterdir())
    assert names == ["chaosd.schema.json", "configuration.md", "metrics.md"]
    plain = chaosd("schema")
    assert (plain.json, plain.err) == (json.loads((tmp_path / names[0]).read_text()), "")
    assert chaosd("schema", "--write", tmp_path / "missing").code == 1


def test_windows_has_both_names_of_the_next_change() -> None:
    file = next(path for path in EXAMPLES if "weekly" in path.read_text())
    window = chaosd("windows", file, "--at", "2026-12-18t10:00:00z", "-o", "json").json
    assert window["next_change"] == window["nextChange"] > "2026-12-18T10"


@pytest.mark.parametrize(
    ("resource", "group", "plain"),
    [("pods/eviction", "", "pods/eviction"), ("leases.k8s.io", "k8s.io", "leases")],
)
def test_a_missing_permission_has_its_rule(resource: str, group: str, plain: str) -> None:
    fields = describe_rule(Right(resource, ("get", "patch"), "why", name="a, b"))
    rule = {"apiGroups": [group], "resources": [plain], "resourceNames": ["a", "b"]}
    assert fields["group"] == group
    assert yaml.safe_load(fields["rule"]) == [rule | {"verbs": ["get", "patch"]}]
