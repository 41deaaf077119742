"""A cut needs two consents, hits only what they name, and ends whatever goes wrong."""

from dataclasses import replace

import pytest

from chaosd.evidence.assessment import assess_intent
from chaosd.evidence.outcome import Outcome
from chaosd.helper import rules
from chaosd.k8s.owner_keys import ALLOW_DATA_LOSS
from chaosd.ledger.action_state import Thaw
from chaosd.ledger.ledger import Result, Verdict
from chaosd.outputs.status import KillView
from chaosd.reasons import Code
from chaosd.sandbox.pods import START
from chaosd.victims.pod.cut_peers import MAX_PEERS
from tests.support import scenarios
from tests.support.sandbox import Denial
from tests.support.scenes import troubles as on
from tests.support.scenes import witnesses
from tests.support.scenes.cuts import CUT, allow_cuts, cut_scene, is_cut, put_service, scene_of
from tests.support.scenes.freezes import delete, halt_command, kill_the_helper, poll
from tests.support.scenes.helper_side import HELPERS, helpers, lost
from tests.support.scenes.scene import codes, only


def ended(scene):
    """How the cut ended, once all is over and nothing is left behind."""
    scene.run(150)
    assert (is_cut(scene), helpers(scene)) == (False, [])
    assert only(scene).closed_at
    return only(scene).cut.thaw


def test_a_cut_is_held_and_its_workload_stays_locked_while_it_may_come_back():
    scene, process = cut_scene()
    view = KillView.of(only(scene))
    assert (view.fault, view.dependency, view.frozen_until) == ("cut off", "dns", None)
    scene.run(80)
    assert not is_cut(scene)
    assert "locked" in str(process.attempt().reasons)
    assert ended(scene) is Thaw.HELD
    intent = only(scene)
    assert (intent.cut.seconds, intent.cut.packets, intent.cut.aim.peers) == (40, 80, ())
    assert (intent.verdict, lost(scene)) == (Verdict.RECOVERED, [])
    assert "from dns for up to 40 s" in scene.events("ChaosCut")[0]["message"]
    assert assess_intent(intent).outcome is Outcome.UNMEASURED  # nobody watched the pod


def test_a_dry_run_names_the_dependency_and_cuts_nothing():
    scene, process = scene_of(policy=replace(CUT, dry_run=True))
    assert process.attempt().result == "dryRun"
    assert (helpers(scene), only(scene).owes_thaw, only(scene).dependency) == ([], False, "dns")


def test_each_entry_is_drawn_sometimes():
    scene, process = scene_of("dns,\r\n *:5432,", replace(CUT, dry_run=True))
    for _ in range(12):
        process.attempt()
        scene.run(2)
    assert {intent.dependency for intent in scene.ledger().all_intents()} == {"dns", "*:5432"}


@pytest.mark.parametrize(
    ("entry", "peers"),
    [
        ("DNS", "dns"),
        ("*:5432", "*:5432"),
        ("10.1.2.3/16:5432", "10.1.0.0/16:5432"),
        ("[fd00::1]:6379", "fd00::1/128:6379"),
        ("db:443", "10.9.0.1:6443,10.96.0.1:443,fe80::1:6443"),
        ("default/kubernetes:https", "10.96.0.1:443,172.18.0.2:6443"),
        ("apiserver", "10.96.0.1:443,172.18.0.2:6443"),
    ],
)
def test_the_helper_gets_only_addresses_and_ports(entry, peers):
    scene, process = scene_of(entry)
    put_service(scene.cluster, "shop/db", ["10.9.0.1", "db.example.com", "fe80::1%; flush ruleset"])
    put_service(scene.cluster, "default/kubernetes", ["172.18.0.2"])
    process.attempt()
    scene.run(5)
    assert [cut.peers for cut in scene.cluster.cuts.values()] == [peers]
    assert len(rules.peers(peers)) == len(peers.split(","))


@pytest.mark.parametrize(
    ("entries", "words"),
    [
        (" ", "noDependency"),
        ("10.0.0.1:80 drop; flush ruleset", "badAnnotation"),
        ("[fe80::1%x]:80", "badAnnotation"),
        ("db.example.com:5432", "badAnnotation"),
        ("127.0.0.1:80", "badAnnotation"),
        ("*:65536", "badAnnotation"),
        ("db", "badAnnotation"),
        (",".join(f"*:{port}" for port in range(1, 12)), "badAnnotation"),
        ("dns, nowhere:80", "Service shop/nowhere doesn't exist"),
        ("huge:443", "has over 100 addresses"),
        ("repeats:443", "has over 100 addresses"),
        ("empty:443", "has no endpoints"),
        ("empty:quic", "has no TCP port quic"),
        ("alias:443", "is only a host name"),
        ("own:443", "leads to this pod itself"),
    ],
)
def test_what_cannot_be_cut_spares_the_workload(entries, words):
    scene, process = scene_of(entries)
    cluster = scene.cluster
    put_service(cluster, "shop/huge", [f"10.9.{n // 250}.{n % 250}" for n in range(3000)])
    put_service(cluster, "shop/repeats", ["10.9.0.1"] * 1000)
    put_service(cluster, "shop/empty", [])
    put_service(cluster, "shop/alias", [], type="ExternalName")
    put_service(
        cluster, "shop/own", [pod["status"]["podIP"] for pod in cluster.all("pods", "shop")]
    )
    assert words in str(process.attempt().reasons)
    assert helpers(scene) == []
    assert MAX_PEERS == rules.MAX_PEERS


def test_a_budget_without_room_forbids_a_cut():
    scene, process = scene_of()
    scenarios.pdb(scene.cluster, "shop", "web", max_unavailable=0)
    scene.run(2)
    assert "budget" in str(process.attempt().reasons).lower()
    assert helpers(scene) == []


def test_a_service_that_may_not_be_read_spares_only_its_caller():
    scene, process = scene_of("apiserver")
    scene.sandbox.api.access.deny(Denial("list", "", "services"))
    assert codes(process.attempt()) == {Code.NO_CANDIDATE, Code.CANNOT_CUT}


@pytest.mark.parametrize(
    "pod_spec",
    [
        {"hostNetwork": True},
        {"containers": [{"name": "web", "image": "etcd:3"}]},
        {"initContainers": [{"name": "istio-proxy", "image": "x", "restartPolicy": "Always"}]},
    ],
)
def test_no_pod_on_the_hosts_network_of_etcd_or_in_a_mesh_is_cut(pod_spec):
    _, process = scene_of(pod_spec=pod_spec)
    assert codes(process.attempt()) & {Code.CANNOT_CUT, Code.LOOKS_LIKE_ETCD}


def test_no_pod_behind_ciliums_ztunnel_is_cut():
    scene, process = scene_of()
    with scene.cluster.edit("namespaces", "", "shop") as namespace:
        namespace["metadata"]["labels"]["io.cilium/mtls-enabled"] = "true"
    assert Code.CANNOT_CUT in codes(process.attempt())


def vetoed(scene, _process):
    with scene.cluster.edit("pods", "shop", only(scene).victim.name) as pod:
        pod["metadata"]["labels"]["chaosd.io/enabled"] = "false"


def entry_removed(scene, _process):
    allow_cuts(scene.cluster, "*:80")


def sibling_lost(scene, _process):
    names = {pod["metadata"]["name"] for pod in scene.cluster.all("pods", "shop")}
    sibling = min(names - {only(scene).victim.name})
    scenarios.set_pod_ready(scene.cluster, "shop", sibling, False)
    scene.run(5)
    assert "1 of the 2 other pods are Ready" in only(scene).cut.detail
    scenarios.set_pod_ready(scene.cluster, "shop", sibling, True)


def victim_deleted(scene, _process):
    delete(scene, "shop", only(scene).victim.name)


def helper_killed(scene, _process):
    kill_the_helper(scene)


@pytest.mark.parametrize(
    "trouble",
    [on.halted, on.paused, vetoed, entry_removed, sibling_lost, victim_deleted, helper_killed],
)
def test_a_cut_ends_early(trouble):
    scene, process = cut_scene()
    trouble(scene, process)
    scene.run(5)
    assert not is_cut(scene)
    assert ended(scene) is Thaw.EARLY


@pytest.mark.parametrize("trouble", [on.halted, vetoed, entry_removed])
def test_a_helper_that_has_yet_to_start_is_called_off(trouble):
    scene, process = scene_of()
    process.attempt()
    with scene.cluster.edit("pods", HELPERS, helpers(scene)[0]) as pod:
        pod["metadata"]["annotations"][START] = "20"
    trouble(scene, process)
    ended(scene)
    assert not scene.cluster.cuts
    assert only(scene).result is not Result.KILLED


@pytest.mark.parametrize("is_namespaced", [False, True])
def test_a_halt_needs_no_daemon_and_confirms_only_after_the_end(is_namespaced):
    scene, process = cut_scene()
    for verb in ("get", "list") if is_namespaced else ():
        scene.sandbox.api.access.deny(Denial(verb, "", "nodes"))
    process.die()
    assert 0 < poll(scene, halt_command(scene).step) < 5
    assert not is_cut(scene)


@pytest.mark.parametrize("removed", [None, "before", "after"])
def test_a_halt_waits_for_the_kernel_if_the_node_is_away(removed):
    scene, process = cut_scene()
    process.die()
    scenarios.set_node_ready(scene.cluster, only(scene).victim.node, False)
    halt = halt_command(scene)
    if removed == "after":
        halt.step()
    if removed:
        scene.cluster.remove("pods", HELPERS, helpers(scene)[0])
    assert poll(scene, halt.step) > 30
    assert (is_cut(scene), only(scene).cut.thaw) == (False, Thaw.UNSEEN)


def test_the_next_leader_reads_the_report():
    scene, process = cut_scene()
    process.die()
    scene.run(100)
    scene.process("b").start()
    assert (ended(scene), only(scene).cut.packets) == (Thaw.HELD, 80)


def test_the_cut_of_a_lost_ledger_is_ended():
    scene, process = cut_scene()
    on.ledger_deleted(scene, process)
    scene.run(20)
    assert (is_cut(scene), helpers(scene)) == (False, [])


def test_a_lost_write_ends_a_cut_which_needs_the_consent_of_an_asynchronous_store():
    scene, process, script = witnesses.scene_of(witnesses.kills(CUT.action, hold=CUT.hold))
    witnesses.annotate(scene, "chaosd.io/cut", "dns")
    script.synchronous = False
    assert Code.DATA_LOSS_NOT_ALLOWED in codes(process.attempt())
    witnesses.annotate(scene, ALLOW_DATA_LOSS, "true")
    process.attempt()
    scene.run(15)
    assert is_cut(scene)
    script.lose(2)
    scene.run(12)
    assert not is_cut(scene)
    assert assess_intent(only(scene)).outcome is Outcome.FAILED


def overdue_scene():
    """The hold has been over for 20 s, and the kubelet has not reported that."""
    scene, process = cut_scene()
    scenarios.set_node_ready(scene.cluster, only(scene).victim.node, False)
    scene.run(CUT.hold.total_seconds() + 15)
    return scene, process


def test_a_late_report_counts():
    scene, _ = overdue_scene()
    scenarios.set_node_ready(scene.cluster, only(scene).victim.node, True)
    assert (ended(scene), only(scene).cut.packets) == (Thaw.HELD, 80)


def test_a_failed_read_drops_no_report():
    scene, process = cut_scene()
    process.die()
    scene.run(CUT.hold.total_seconds() + 10)
    scene.fault(do="status", status=500, verbs=("get",), path="chaosd-helper-", count=4)
    scene.process("b").start()
    assert (ended(scene), only(scene).cut.packets) == (Thaw.HELD, 80)


def test_a_halt_waits_for_no_late_report():
    scene, process = overdue_scene()
    process.die()
    halt_command(scene).step()
    assert only(scene).cut.thaw is Thaw.UNSEEN


def test_a_report_is_awaited_only_while_the_pod_may_come_back():
    scene, _ = overdue_scene()
    scene.run(only(scene).cut.tolerance - 15)
    assert only(scene).cut.thaw is Thaw.UNSEEN
