"""The cases that are configurations: windows, first kills, and nodes or members that change."""

from dataclasses import replace

import pytest

from chaosd.config.model import Action, Configuration
from chaosd.daemon.surveyor import Surveyor
from chaosd.evidence.wording.account import tell
from chaosd.loading.load import load_text
from chaosd.outputs.metrics.metrics import Metrics
from chaosd.reasons import Code
from tests.cases import case_path
from tests.cli.support import chaosd
from tests.support.consent import TO_OUTAGE, consent
from tests.support.etcd import EtcdOfPods
from tests.support.scenes import neighbors
from tests.support.scenes.cluster_side import cordon
from tests.support.scenes.drains import begun
from tests.support.scenes.etcd_scene import data
from tests.support.scenes.neighbors import API, NODE, WEB, runs
from tests.support.scenes.partial_drains import on_n1
from tests.support.scenes.reboots import boots, yard
from tests.support.scenes.scene import Scene, codes, only


def load(case: str, old: str = "", new: str = "") -> Configuration:
    loaded = load_text(case_path(case).read_text().replace(old, new), {})
    assert loaded.configuration, loaded.problems
    return replace(loaded.configuration, seed="case")


@pytest.mark.parametrize(
    ("at", "is_open", "change"),
    [
        ("2027-06-11T13:00:00Z", True, "2027-06-11T15:00:00Z"),
        ("2027-06-11T15:00:00Z", False, "2027-06-14T08:00:00Z"),
        ("2027-06-14T07:59:59Z", False, "2027-06-14T08:00:00Z"),
        ("2027-06-14T08:00:00Z", True, None),
    ],
)
def test_a_blackout_begins_and_ends_at_an_hour(at, is_open, change):
    answer = chaosd("windows", case_path("blackout-with-hours"), "--at", at, "-o", "json").json
    assert (answer["open"], answer.get("nextChange")) == (is_open, change)


def test_a_country_without_its_region_is_closed_on_easter_monday():
    answer = chaosd("windows", case_path("country-without-region"), "--at", "2027-03-29 11:00")
    assert answer.out.startswith("closed")
    assert "denied by holidays GB, days in Europe/London: Easter Monday" in answer.out


def test_a_range_of_hours_is_not_a_time():
    answer = chaosd("windows", case_path("blackout-with-hours"), "--at", "2027-06-11 09:00-12:00")
    assert (answer.code, "is not a time" in answer.err) == (2, True)


def test_a_name_may_be_pasted():
    assert "\N{NO-BREAK SPACE}" in case_path("pasted-name").read_text()
    assert chaosd("check", case_path("pasted-name")).code == 0
    assert "'core time'" in chaosd("windows", case_path("pasted-name")).out


def test_the_summary_calls_a_dry_run_one():
    answer = chaosd("check", case_path("dry-run-summary"))
    assert "1 policy, 0 live, 1 in a dry run" in " ".join(answer.out.split())
    assert "not a dry run" not in answer.out


def test_a_negative_grace_period_is_to_be_left_out():
    answer = chaosd("check", case_path("negative-grace"))
    assert answer.code == 2
    assert "own grace period, leave this key out" in " ".join(answer.err.split())


def test_the_first_kill_of_a_namespace_is_an_increase():
    fill = on_n1(runs(WEB), runs("shy/Deployment/web", opt_in=False))
    scene = Scene(load("first-kill-uncounted"), fill)
    process = scene.leader()
    Surveyor(process.connection, process.context).step()
    metrics = Metrics("0")
    metrics.observed(process.context)
    kill = {"target": "pod", "policy": "evict", "action": "evict", "result": "killed"}
    assert metrics.get_sample_value("chaosd_kills_total", kill | {"namespace": "shop"}) == 0
    assert metrics.get_sample_value("chaosd_kills_total", kill | {"namespace": "shy"}) is None


def test_a_node_that_is_cordoned_during_its_drain_is_not_rebooted():
    scene, process = begun(yard, load("claimed-before-reboot"))
    for name in ("Deployment/web", "StatefulSet/db"):
        consent(scene.cluster, name, TO_OUTAGE)
    seen = boots(scene)
    scene.fault(do="status", status=429, path="/pods/db-0/eviction$", count=2)
    assert process.attempt(policy="reboot", workload=NODE).result == "begun"
    cordon(scene.cluster, "n1")
    scene.run(60)
    assert (len(seen), only(scene).performed) == (1, Action.DRAIN)
    assert "somebody cordoned it" in only(scene).shortfall
    assert scene.cluster.get("nodes", "", "n1")["spec"]["unschedulable"]


def test_a_removed_node_does_not_hide_a_stuck_workload():
    scene = Scene(load("drained-node-removed"), on_n1(runs(WEB), runs(API)))
    for name in (WEB, API):
        consent(scene.cluster, name, TO_OUTAGE)
    process = scene.leader(without=("plan",))
    neighbors.keep_unready(scene, API)
    assert process.attempt(policy="drain", workload=NODE).result == "begun"
    scene.run(10)
    neighbors.remove_node(scene)
    scene.run(150)
    account = tell(neighbors.measure(scene))
    assert account.word == "not recovered"
    assert account.cost.startswith(f"{API} has not recovered")
    assert Code.UNRECOVERED in codes(process.attempt(policy="evict", workload=WEB))


def test_a_pod_that_left_etcd_is_named():
    pods = "namespace: etcd, labels: app.kubernetes.io/name=etcd"
    scene = Scene(load("member-left-the-cluster", pods, "namespace: shop, labels: app=etcd"), data)
    scene.sandbox.etcd = etcd = EtcdOfPods(scene.cluster, "shop", "etcd", 3)
    for member in etcd.members.values():
        member.lists = ("etcd-0", "etcd-1")
    ended = scene.leader().attempt(policy="member")
    text = " ".join(reason.detail for reason in ended.reasons)
    assert (ended.result, scene.victims()) == ("skipped", [])
    assert "the pod shop/etcd-2 isn't a member" in text
    assert "declare" not in text
