"""``chaosd risks`` in a shop where nobody opted in, and on manifests."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from chaosd.ledger.ledger import Result, Revision, Verdict
from chaosd.sandbox.cluster import Cluster
from tests.cli.shop import FILE, Shop
from tests.cli.support import chaosd, config
from tests.risks.repository import CASES, app, rules_of, scan
from tests.risks.shop import shop as manifests
from tests.support.etcd_members.authority import Authority
from tests.support.sandbox import Denial, SandboxServer

API = "shop/Deployment/api"


def test_a_cluster_without_chaosd(shop: Shop) -> None:
    """One budget is too strict. What the answer says fits 80 columns, and fixes it."""
    for name in ("risks", "blockers"):
        answer = shop.say(name, COLUMNS="80")
        assert answer.code == 1
        assert API in answer.out
        assert "maxUnavailable: 1" in answer.out
        assert max(map(len, answer.out.splitlines())) <= 80
    with shop.cluster.edit("poddisruptionbudgets.policy", "shop", "api") as item:
        item["spec"] |= {"minAvailable": None, "maxUnavailable": 1}
        item["status"] |= {"desiredHealthy": 2, "disruptionsAllowed": 1}
        item["status"]["observedGeneration"] = item["metadata"]["generation"]
    assert [shop.say(name).code for name in ("risks", "blockers")] == [0, 0]


def test_denied_reads_are_listed(shop: Shop) -> None:
    """The rest is answered; without workloads there is no answer."""
    shop.server.api.access.deny(Denial("list", "", "nodes"))
    answer = shop.say("risks", "--output", "json")
    assert answer.code == 1
    assert [finding["about"] for finding in answer.json["findings"]] == [API]
    assert any(item.startswith("nodes: ") for item in answer.json["unread"])
    shop.server.api.access.deny(Denial("list", "apps", "deployments"))
    answer = shop.say("risks")
    assert (answer.code, answer.out) == (2, "")
    assert "--namespace" in answer.err
    assert [chaosd(name).code for name in ("risks", "blockers")] == [2, 2]


def test_one_rule_and_one_namespace(shop: Shop) -> None:
    """Each narrows the answer; a rule that nobody knows is an error."""
    assert shop.say("risks", "--rule", "no-budget").code == 0
    assert shop.say("risks", "--namespace", "kube-system").code == 0
    assert shop.say("risks", "--rule", "oops").code == 2
    assert shop.say("blockers", "--namespace", "oops").code == 2


def test_an_invalid_owner_label(shop: Shop) -> None:
    """Refused, since nobody can have it."""
    answer = shop.say("risks", "--owner-label", "our team")
    assert (answer.code, "'our team' is not a valid label key" in answer.err) == (2, True)


def proofs(shop: Shop) -> list[str]:
    return [finding["proof"] for finding in shop.say("risks", "-o", "json").json["findings"]]


def test_kills_from_before_a_change_are_no_proof(shop: Shop) -> None:
    over = {"result": Result.KILLED, "verdict": Verdict.RECOVERED, "verdict_at": shop.now}
    before = Revision("1", "another")
    kill = shop.intent(-50, workload=API, steps=(), closed_at=shop.now, revision=before, **over)
    shop.connect().history.record([kill], shop.now, print)
    assert proofs(shop) == ["not tested since it changed"]


def test_kills_are_proof(shop: Shop) -> None:
    """Those that a chaosd in this cluster knows; if they may not be read, that is named."""
    over = {"result": Result.KILLED, "verdict": Verdict.RECOVERED, "verdict_at": shop.now}
    kill = shop.intent(-50, workload=API, steps=(), closed_at=shop.now, **over)
    shop.connect().history.record([kill], shop.now, print)
    assert proofs(shop) == ["recovered from 1 eviction, serving not measured"]
    shop.server.api.access.deny(Denial("get", "", "configmaps"))
    answer = shop.say("risks", "-o", "json")
    assert [finding["proof"] for finding in answer.json["findings"]] == ["not tested"]
    assert any(item.startswith("chaosd's kills: ") for item in answer.json["unread"])


def test_certificates_of_declared_etcd_clusters(shop: Shop, tmp_path: Path) -> None:
    """Those that a chaosd in this cluster knows; one that can't be reached is named."""
    tls = Authority(tmp_path).issue("member")
    away, cluster = "https://127.0.0.1:1", Cluster(shop.cluster.now, 1)
    with SandboxServer(cluster, ssl_certfile=tls.cert, ssl_keyfile=tls.key) as member:
        declared = {"main": member.url, "b": away}
        etcd = [{"name": name, "endpoints": [url]} for name, url in declared.items()]
        file = config(tmp_path, f"{FILE}etcd: {json.dumps(etcd)}\n")
        answer = shop.say("risks", "-o", "json", CHAOSD_FILE=str(file))
    assert [finding["about"] for finding in answer.json["findings"]] == ["Etcd/main", API]
    assert any(item.startswith("certificate of Etcd/b: ") for item in answer.json["unread"])


def test_chaosd_itself_is_no_finding() -> None:
    """It is meant to be one replica."""
    assert chaosd("risks", "-f", Path(__file__).parents[2] / "deploy" / "manifests").code == 0


@pytest.mark.parametrize(
    ("text", "code", "said"),
    [
        (json.dumps(manifests({})["Deployment"]), 0, "nothing found"),
        ("\n---\n".join(map(json.dumps, manifests({"PodDisruptionBudget": None}).values())), 1, ""),
        ("kind: Deployment\nspec: 7\n", 2, "spec"),
        ("kind: Secret\n", 0, "nothing was judged"),
        ("", 2, "no manifest in it"),
        ("replicas: 2\n", 2, "no manifest in it"),
    ],
)
def test_manifests_in_ci(tmp_path: Path, text: str, code: int, said: str) -> None:
    """From a file, a folder or standard input, with the same exit codes."""
    file = tmp_path / "deploy.yaml"
    file.write_text(text)
    for answer in (
        chaosd("risks", "-f", file),
        chaosd("risks", "-f", tmp_path),
        chaosd("risks", "-f", "-", stdin=text),
    ):
        assert answer.code == code
        assert said in answer.out + answer.err


@pytest.mark.parametrize(
    ("group", "plural"), [("policy", "poddisruptionbudgets"), ("", "services"), ("", "pods")]
)
def test_no_all_clear_without_the_essentials(shop: Shop, group: str, plural: str) -> None:
    shop.server.api.access.deny(Denial("list", group, plural))
    answer = shop.say("risks", "-o", "json")
    assert (answer.code, f"can't read {plural}" in answer.err) == (2, True)
    assert answer.json["coverage"]["skippedRules"]
    assert "no-budget" not in rules_of(answer)


def test_other_gaps_fail_only_with_strict(shop: Shop) -> None:
    options = ("risks", "--rule", "no-budget")
    assert shop.say(*options, "--strict").code == 0
    shop.server.api.access.deny(Denial("list", "", "nodes"))
    answer = shop.say(*options)
    assert answer.code == 0
    assert answer.out.startswith("nothing found in what could be checked")
    assert "Not read: nodes" in answer.out
    assert shop.say(*options, "--strict").code == 2


def test_a_baseline_of_a_cluster(shop: Shop, tmp_path: Path) -> None:
    baseline = tmp_path / "baseline.json"
    baseline.write_text(shop.say("risks", "-o", "json").out)
    answer = shop.say("risks", "--baseline", str(baseline), "-o", "json")
    assert (answer.code, answer.json["baseline"]["unchanged"]) == (0, 1)


def test_the_finding_of_a_forbidden_kind_is_not_fixed(shop: Shop, tmp_path: Path) -> None:
    earlier = shop.say("risks", "-o", "json").json
    earlier["findings"].append({**earlier["findings"][0], "about": "shop/CronJob/nightly"})
    baseline = tmp_path / "baseline.json"
    baseline.write_text(json.dumps(earlier))
    shop.server.api.access.deny(Denial("list", "batch", "cronjobs"))
    compared = shop.say("risks", "--baseline", str(baseline), "-o", "json").json["baseline"]
    assert (len(compared["fixed"]), len(compared["notChecked"])) == (0, 1)


def test_the_namespace_option_places_and_selects_manifests() -> None:
    file = CASES / "namespace-option.yaml"
    assert rules_of(scan(file, "-n", "shop")) == ["budget-never-allows"]
    assert "name it with --namespace" in scan(file).out
    answer = scan(file, "-n", "shpo")
    assert (answer.code, "namespace 'shpo'" in answer.err) == (2, True)


@pytest.mark.realtime
def test_accents_under_an_ascii_locale(tmp_path: Path) -> None:
    text = app(1).replace("  name: web\n", "  name: web\n  annotations: {team: équipe}\n", 1)
    (tmp_path / "café.yaml").write_text(text, encoding="utf-8")
    environ = {**os.environ, "LC_ALL": "C", "PYTHONUTF8": "0", "PYTHONCOERCECLOCALE": "0"}
    command = [sys.executable, "-m", "chaosd.cli.main", "risks", "-f", str(tmp_path), "-f", "-"]
    done = subprocess.run(
        command, input="# é\n".encode(), capture_output=True, env=environ, check=False
    )
    assert (done.returncode, done.stderr) == (1, b"")
    assert b"quipe" in done.stdout


def test_text_counts_all_findings_and_shows_a_few() -> None:
    text = "---\n".join(app(name=f"web-{number}") for number in range(5))
    out = chaosd("risks", "-f", "-", stdin=text).out
    assert out.startswith("5 findings")
    assert (out.count("in stdin:"), "2 more, all of them with --rule no-budget" in out) == (3, True)
    assert chaosd("risks", "-f", "-", "--rule", "no-budget", stdin=text).out.count("in stdin:") == 5
