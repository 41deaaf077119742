"""Kills of the cluster's own etcd and of an API server, from the attempt to every output."""

import re
from dataclasses import replace

import pytest

from chaosd.calls import Forbidden, NotSent, ServerFault, TooManyRequests, Unanswered
from chaosd.evidence.assessment import assess_intent
from chaosd.evidence.wording.account import Word, details_of, tell_intent
from chaosd.evidence.wording.conclusion import conclude
from chaosd.kill.executor import settle_without_leader
from chaosd.ledger.ledger import Result, Verdict
from chaosd.outputs.metrics.metrics import Metrics
from tests.evidence.outputs import (
    FAILED,
    SURVIVED,
    UNMEASURED,
    answer_of,
    outputs,
    record_of,
    texts_of,
)
from tests.measure.kubernetes_api.stacked import KILL_LEADER, LOCAL, MOVE_LEADER, SLICE, Stacked
from tests.support.scenes.control_plane import crashes


def assert_outputs(intent, expected):
    """The report lists only workloads of pods."""
    assert outputs(intent)._replace(report=expected.report) == expected
    cost = tell_intent(intent).cost
    texts = {name: " ".join(text.split()) for name, text in texts_of(intent).items()}
    assert [name for name, text in texts.items() if cost not in text] == ["report"]


def test_a_short_stall_is_survived():
    plane = Stacked()
    plane.stall(2)
    intent = plane.kill()
    account = tell_intent(intent)
    assert account.headline == "SURVIVED  Etcd/main, kill of the leader etcd-cp-0"
    assert re.fullmatch(
        r"Reads from the Kubernetes API stalled for 2.0 s \(the limit is 10 s\)."
        r" chaosd sent only reads: writes weren't tested, and can hang for longer."
        r" The member was healthy again in \d+ s.",
        account.cost,
    )
    assert account.next_step == (
        "Not tested: a member that stays down."
        " Also not tested: the API servers' load balancer; writes."
    )
    assert_outputs(intent, SURVIVED)
    # With a resourceVersion, a cache could answer.
    lease = "/apis/coordination.k8s.io/v1/namespaces/chaosd/leases/chaosd"
    assert set(plane.sent) == {("GET", lease, ())}

    metrics = Metrics("test")
    metrics.concluded(intent, conclude(intent, plane.scene.now()).assessment.outcome)
    values = {sample.name: sample.value for each in metrics.collect() for sample in each.samples}
    assert values["chaosd_kubernetes_api_stall_seconds_sum"] == 2


@pytest.mark.parametrize(("seconds", "seen"), [(30, "30"), (90, "at least 82")])
@pytest.mark.parametrize("successor", ["a", "b"])
def test_a_stall_that_costs_chaosd_its_lease_is_not_survived(successor, seconds, seen):
    """The reads end a little after the deadline of 60 s."""
    plane = Stacked()
    replicas = {"a": plane.leader, "b": plane.start("b")}
    plane.stall(seconds)
    for name in replicas:
        plane.cut_off(name, seconds if name == successor else seconds + 25)
    intent = plane.kill()
    assert replicas[successor].context.leading
    assert f"API stalled for {seen} s (after 10 s, controllers" in tell_intent(intent).cost
    assert "--election-timeout" in texts_of(intent)["pipeline"]
    assert_outputs(intent, FAILED)
    assert plane.scene.events("ChaosNotSurvived")


def test_the_progress_of_a_leadership_transfer_names_both_members():
    progress = answer_of(Stacked(MOVE_LEADER).kill()).summary
    assert re.match(r"moved the leadership from member cp-0 .* to cp-[12] ", progress)


def test_a_stall_counts_although_it_hid_the_recovery():
    plane = Stacked(MOVE_LEADER)
    plane.leader.awake = False
    plane.after(30, lambda: setattr(plane.leader, "awake", True))
    plane.stall(30)
    intent = plane.kill()
    assert intent.verdict is Verdict.INCONCLUSIVE
    assert_outputs(intent, FAILED)
    assert plane.scene.events("ChaosNotSurvived")


def test_a_kubelet_gets_time_to_report_the_kill_after_a_stall():
    plane = Stacked()
    plane.leader.attempt()
    plane.scene.clock.advance(90)  # nothing has run, so no kubelet has reported
    plane.leader.step("lead", "lead", "observe", "observe")
    target = plane.leader.context.targets[plane.intent.target]
    store = plane.scene.store()  # of `chaosd halt`
    store.read()
    assert settle_without_leader(store, plane.leader.context.clock, target, plane.intent)
    assert plane.intent.unsettled
    (helper,) = plane.scene.cluster.all("pods", plane.intent.helper.namespace)
    assert "deletionTimestamp" not in helper["metadata"]
    plane.scene.run(60)
    assert not plane.intent.unsettled


@pytest.mark.parametrize(("nodes", "is_excuse"), [(("cp-0",), False), ((), True)])
def test_a_server_that_stays_down_excuses_its_kubelet_only_for_a_while(nodes, is_excuse):
    plane = Stacked()
    plane.leader.awake = False  # so no verdict ends the reads
    plane.stall(80, *nodes)
    began = plane.kill().reserved_at
    until = plane.leader.context.instruments.api_meter.stalled_until
    assert ((until - began).total_seconds() > 70) is is_excuse


def test_the_result_is_stored_although_others_keep_changing_the_ledger():
    plane = Stacked()
    plane.stall(14)
    plane.after(
        12,
        lambda: plane.scene.fault(
            do="status", status=409, verbs=("update", "patch"), path="chaosd-ledger", count=25
        ),
    )
    assert tell_intent(plane.kill()).word is Word.NOT_SURVIVED


def test_a_known_stall_is_not_repeated():
    plane = Stacked(replace(KILL_LEADER, spare_failed=True))
    plane.stall(12)
    plane.kill()
    assert "[notSurvived 1]" in plane.leader.attempt().reasons[0].detail


@pytest.mark.parametrize("kills", [KILL_LEADER, crashes()])
@pytest.mark.parametrize("error", [Unanswered("no answer in time"), ServerFault(500)])
def test_nothing_is_killed_while_a_server_is_seen_to_fail(kills, error):
    plane = Stacked(kills)
    plane.errors["cp-1"] = error
    ended = plane.leader.attempt()
    assert not [*plane.scene.ledger().all_intents()]
    assert "the API server on cp-1 failed a test read" in ended.reasons[0].detail


@pytest.mark.parametrize("seconds", ["2.0", "12"])
def test_only_the_server_beside_a_killed_member_is_excused(seconds):
    plane = Stacked()
    plane.stall(float(seconds), "cp-0")
    account = tell_intent(plane.kill())
    assert account.word is Word.SURVIVED
    assert f"on cp-0 stalled for {seconds} s, which doesn't count" in account.cost


@pytest.mark.parametrize(
    ("options", "node"), [((), "cp-1"), ((MOVE_LEADER,), "cp-0"), ((crashes(),), "cp-2")]
)
def test_one_stalled_server_fails_the_kill(options, node):
    plane = Stacked(*options)
    plane.stall(12, node, error=ServerFault(500))
    intent = plane.kill()
    assert tell_intent(intent).cost.startswith(
        f"Reads from the API server on {node} stalled for 12 s"
    )
    assert_outputs(intent, FAILED)


def test_the_crash_of_an_api_server_is_at_best_recovered():
    plane = Stacked(crashes())
    plane.stall(12, "cp-0")
    account = tell_intent(plane.kill())
    assert account.word is Word.RECOVERED
    assert account.cost.startswith("The rest of the Kubernetes API kept answering reads.")
    assert "The crashed server was Ready again" in account.cost
    assert "Not tested: the API servers' load balancer." in account.next_step


@pytest.mark.parametrize(
    "error", [None, NotSent("no connection in time"), Forbidden(401), TooManyRequests(429)]
)
def test_trouble_on_chaosds_side_is_no_stall_and_no_pass(error):
    plane = Stacked()
    if error:
        plane.stall(15, error=error)
    else:
        plane.pause = 15
    intent = plane.kill()
    assert "may itself have been paused or cut off" in tell_intent(intent).cost
    assert_outputs(intent, UNMEASURED)


def test_a_lost_result_is_awaited_and_then_not_measured():
    plane = Stacked()
    plane.leader.attempt()
    plane.leader.stop()
    plane.start("b")
    plane.scene.run(60)
    assert conclude(plane.intent, plane.scene.now()).account.word is Word.PENDING
    plane.scene.run(60)
    assert plane.scene.events("ChaosUndecided")
    assert "no result was stored" in tell_intent(plane.intent).cost
    assert_outputs(plane.intent, UNMEASURED)


def test_a_chaosd_that_is_stopped_passes_nothing():
    plane = Stacked()
    plane.start("b")
    plane.after(1, plane.leader.stop)
    assert "not measured: chaosd was stopped" in tell_intent(plane.kill()).cost


def test_a_server_out_of_reach_prevents_a_pass():
    plane = Stacked()
    plane.errors["cp-1"] = NotSent("no connection in time")
    intent = plane.kill()
    assert "on cp-1 before the kill (no connection in time)" in tell_intent(intent).cost
    assert_outputs(intent, UNMEASURED)


def test_the_victim_is_not_judged_under_an_unknown_address():
    plane = Stacked(crashes())
    with plane.scene.cluster.edit(*SLICE) as endpoints:
        endpoints["endpoints"][0]["addresses"] = ["192.0.2.99"]
    assert "not measured: chaosd can't tell which endpoint" in tell_intent(plane.kill()).cost
    assert plane.sent == []


@pytest.mark.parametrize(
    ("etcd_servers", "is_own"),
    [
        ("https://localhost:2379", True),
        ("https://[::1]:2379", True),
        ("https://192.0.2.50:2379,https://192.0.2.2:2379", True),
        ("https://127.0.0.1:4001", False),
        ("https://192.0.2.50:2379", False),
        ("https://x:1 --etcd-servers-overrides=/events#https://127.0.0.1:2379", False),
        ("https://[:x", False),
    ],
)
def test_only_the_etcd_of_the_api_servers_is_judged_by_them(etcd_servers, is_own):
    plane = Stacked(MOVE_LEADER, etcd_servers)
    intent = plane.kill()
    assert intent.result is Result.KILLED
    assert tell_intent(intent).word is (Word.SURVIVED if is_own else Word.RECOVERED)
    assert bool(plane.sent) is is_own


@pytest.mark.parametrize("http_port", [2382, 2383], ids=["RKE2", "Talos"])
def test_a_cluster_that_is_declared_by_its_http_port_is_judged(http_port):
    plane = Stacked(MOVE_LEADER, http_port=http_port)
    plane.stall(12)
    assert tell_intent(plane.kill()).word is Word.NOT_SURVIVED


@pytest.mark.parametrize("etcd_servers", [LOCAL, "https://192.0.2.50:2379"])
def test_a_member_that_advertises_another_machine_makes_no_etcd_the_clusters_own(etcd_servers):
    plane = Stacked(MOVE_LEADER, etcd_servers, 4001, advertised="https://192.0.2.50:2379")
    assert tell_intent(plane.kill()).word is Word.RECOVERED
    assert plane.sent == []


OTHER = "https://192.0.2.50:2379;https://192.0.2.51:2379"
LEASES = "coordination.k8s.io/leases"


@pytest.mark.parametrize(
    "overrides",
    [
        f"{LEASES}#{OTHER}",
        f"/events#{OTHER},{LEASES}#https://127.0.0.1:4002",
        f"coordination.k8s.io/*#{OTHER}",
        f"{LEASES}#{LOCAL} --etcd-servers-overrides {LEASES}#{OTHER}",
    ],
)
def test_a_stall_counts_although_another_etcd_has_the_leases(overrides):
    plane = Stacked(KILL_LEADER, f"{LOCAL} --etcd-servers-overrides={overrides}")
    plane.spared = "/leases/"
    plane.stall(30)
    intent = plane.kill()
    assert_outputs(intent, FAILED)
    assert "(the limit is 10 s)" in tell_intent(intent).cost
    assert set(plane.sent) == {("GET", "/api/v1/namespaces/chaosd", ())}


@pytest.mark.parametrize(
    ("main", "overrides", "word"),
    [
        ("https://192.0.2.50:2379", f"{LEASES}#https://x:1;{LOCAL}", Word.NOT_SURVIVED),
        (LOCAL, f"/events#{OTHER}", Word.NOT_SURVIVED),
        (LOCAL, f"{LEASES}#{OTHER},/namespaces#{OTHER}", Word.RECOVERED),
    ],
)
def test_only_an_etcd_that_stores_what_chaosd_reads_is_judged(main, overrides, word):
    plane = Stacked(MOVE_LEADER, f"{main} --etcd-servers-overrides={overrides}")
    plane.spared = "/api/v1/"
    plane.stall(12)
    assert tell_intent(plane.kill()).word is word


@pytest.mark.parametrize("kills", [KILL_LEADER, MOVE_LEADER, crashes()])
@pytest.mark.parametrize("seconds", [0, 2, 12])
def test_every_output_says_that_writes_were_not_tested(kills, seconds):
    plane = Stacked(kills)
    plane.stall(seconds)
    intent = plane.kill()
    texts = texts_of(intent) | {"details": " ".join(details_of(record_of(intent)))}
    del texts["report"]  # it has only workloads of pods
    caveat = "only reads: writes weren't tested, and can hang for longer"
    assert [name for name, text in texts.items() if caveat not in " ".join(text.split())] == []
    assert "writes" in [spot.code for spot in assess_intent(intent).blind_spots]
