"""What a reboot or termination without a drain proves, and how the report counts it."""

from datetime import timedelta

import pytest
from msgspec.structs import replace

from chaosd.config.model import Action
from chaosd.evidence.assessment import assess, assess_intent
from chaosd.evidence.fleet.causes import group_by_cause
from chaosd.evidence.fleet.report import Running, judge_workloads
from chaosd.evidence.next_steps import Step
from chaosd.evidence.wording.account import tell_intent
from chaosd.evidence.wording.serving_summary import sum_up_serving
from chaosd.history.records import Kill, Piece
from chaosd.history.shorten import ever_shorter
from chaosd.ledger.ledger import UNKNOWN, StepAction
from chaosd.ledger.node_pods import Fate, NodePods
from chaosd.ledger.proxied import Proxied, Reach
from chaosd.ledger.shown import Method, Moments, Served, ServiceCheck, Shown
from chaosd.outputs.metrics.evidence_series import list_evidence
from chaosd.outputs.pages.matrix import Selection, lay_out
from chaosd.outputs.pages.story import story_of_kill
from tests.evidence.dead_nodes import (
    ALL_DOWN,
    BEYOND_SHARE,
    CONNECTED,
    DEATHS,
    DNS,
    FRONT,
    LATE,
    NO_DNS,
    NOTICED,
    STUCK,
    died,
    without_dns,
)
from tests.evidence.sparing import open_failures
from tests.outputs.stories import START
from tests.outputs.witness_stories import LOST, SLOW, SOUND, witnessed
from tests.support.intents import WEB
from tests.support.tables import named_rows

DB, OTHER = "shop/StatefulSet/db", "media/Deployment/images"
ENDLESS = replace(STUCK, dead=replace(STUCK.dead, is_stuck=False))


def outcomes_however_short(intent, workload):
    """A workload's outcomes in the ledger, and in a history that has to shorten its records."""
    lines = Piece(0).plus([Kill.of(intent)]).lines
    kills = (kill for short in ever_shorter(lines) for kill in Piece(0, tuple(short)).kills())
    return {it.workloads[workload].outcome for it in (assess_intent(intent), *map(assess, kills))}


def with_outage(check, workload):
    """This other workload lost all its pods, and has no Service check."""
    intent = died({WEB: check, workload: ALL_DOWN})
    return replace(intent, shown=replace(intent.shown, checks={WEB: check}))


@named_rows(
    ("intent", "outcome", "code"),
    {
        "requests": (died({WEB: NOTICED}), "survived", None),
        "connections": (died({WEB: CONNECTED}), "recovered", None),
        "more than its share": (died({WEB: BEYOND_SHARE}), "unmeasured", None),
        "late failures": (died({WEB: LATE}), "failed", "notServed"),
        "failures for good": (died({WEB: STUCK}), "failed", "hangsOnDeadPods"),
        "all pods": (died({WEB: ALL_DOWN}), "failed", "allPodsOnNode"),
        "all pods, on a node that stays down": (
            died({WEB: ALL_DOWN}, "inconclusive"),
            "failed",
            "allPodsOnNode",
        ),
        "a pass without a recovery": (died({WEB: NOTICED}, "inconclusive"), "inconclusive", None),
        "a neighbor was down": (died({WEB: LATE, FRONT: ALL_DOWN}), "inconclusive", None),
        "a neighbor was back": (died({WEB: STUCK, FRONT: ALL_DOWN}), "failed", "hangsOnDeadPods"),
        "another tenant was down": (died({WEB: LATE, OTHER: ALL_DOWN}), "failed", "notServed"),
        "half of a witness's requests": (
            replace(
                witnessed(died({WEB: CONNECTED}), replace(SOUND, failed=400), WEB), with_data=()
            ),
            "recovered",
            None,
        ),
        "a neighbor without a result was down": (
            died({WEB: LATE, FRONT: replace(ALL_DOWN, served=Served.NOT_MEASURED)}),
            "inconclusive",
            None,
        ),
        "an untested neighbor was down": (with_outage(LATE, FRONT), "inconclusive", None),
        "an untested tenant was down": (with_outage(LATE, OTHER), "failed", "notServed"),
        "no DNS": (without_dns(LATE), "inconclusive", None),
        "no DNS to the end": (
            replace(without_dns(ENDLESS, back=None), node_pods=NodePods(has_rebooted=True)),
            "inconclusive",
            None,
        ),
        "DNS had recovered": (without_dns(ENDLESS, back=None), "failed", "notServed"),
        "a hang, and no sign of DNS": (without_dns(STUCK, back=None), "failed", "hangsOnDeadPods"),
        "no DNS, and a pass": (without_dns(NOTICED), "survived", None),
        "no DNS, and failures long after": (without_dns(STUCK), "failed", "hangsOnDeadPods"),
        "no DNS, and no pod": (without_dns(ALL_DOWN), "failed", "allPodsOnNode"),
        "no DNS, and lost data": (witnessed(without_dns(LATE), LOST, WEB), "failed", "losesData"),
    },
)
def test_the_result_of_a_workload(intent, outcome, code):
    assessed = assess_intent(intent).workloads[WEB]
    assert (assessed.outcome, assessed.failure_code if assessed.failed else None) == (outcome, code)
    assert outcomes_however_short(intent, WEB) == {outcome}


@pytest.mark.parametrize(("seen", "outcome"), [(SOUND, "survived"), (SLOW, "failed")])
def test_a_witness_decides_for_a_store(seen, outcome):
    intent = witnessed(died({DB: LATE}), seen, DB)
    assert assess_intent(intent).workloads[DB].outcome == outcome


def test_no_witness_passes_a_store_that_still_failed_when_the_test_ended():
    intent = witnessed(died({DB: replace(STUCK, seconds=20)}), SOUND, DB)
    assert assess_intent(intent).workloads[DB].failed


@pytest.mark.parametrize(("tried", "has_failed"), [(114.5, True), (130, False)])
def test_that_holds_while_another_tenant_is_still_down(tried, has_failed):
    intent = died({DB: replace(ENDLESS, seconds=20)}, moments={DB: Moments(tried=tried)})
    outcome = "failed" if has_failed else "survived"
    assert outcomes_however_short(witnessed(intent, SOUND, DB), DB) == {outcome}
    cost = tell_intent(witnessed(intent, SOUND, DB), DB).cost
    assert ("still failed when the test ended" in cost) == has_failed


@pytest.mark.parametrize("back", [89.0, None])
def test_a_nodes_slow_clock_does_not_shorten_an_outage(back):
    intent = without_dns(LATE, back)
    pods = intent.node_pods.with_fates({DNS: Fate(verdict="recovered", seconds=40)})
    shown = replace(intent.shown, moments={DNS: Moments(outage=(49, 88))})
    intent = replace(intent, node_pods=pods, shown=shown)

    assert outcomes_however_short(intent, WEB) == {"inconclusive"}
    assert ("served again" in tell_intent(intent, DNS).cost) == bool(back)


def test_a_witnesses_outage_that_outlasted_dns_stands_although_its_time_is_unknown():
    intent = without_dns(NOTICED)
    witnesses = {WEB: replace(SOUND, failed=900, outage=280, outages=())}
    assessment = assess_intent(replace(intent, shown=replace(intent.shown, witnesses=witnesses)))
    assert assessment.workloads[WEB].outcome == "failed"


def test_the_status_blames_no_workload_that_the_result_excuses():
    served, text = sum_up_serving(with_outage(LATE, FRONT))
    assert served is Served.NOT_MEASURED
    assert "did not keep serving" not in text
    assert sum_up_serving(without_dns(LATE))[1].startswith(DNS)


def test_no_neighbor_excuses_a_worker_that_lost_all_its_pods():
    intent = died({WEB: ALL_DOWN, FRONT: ALL_DOWN})
    checks = {WEB: ServiceCheck(Served.NO_SERVICE), FRONT: ALL_DOWN}
    intent = replace(intent, shown=replace(intent.shown, checks=checks))
    assert assess_intent(replace(witnessed(intent, SLOW, WEB), with_data=())).workloads[WEB].failed


def test_a_node_without_a_result_names_the_outage_to_prevent():
    unmeasured = replace(NO_DNS, served=Served.YES)
    assert DNS in tell_intent(died({WEB: LATE, DNS: unmeasured}, cluster_dns=DNS)).next_step


def test_a_workload_without_a_result_learns_what_it_may_have_needed():
    account = tell_intent(died({WEB: LATE, FRONT: ALL_DOWN}), WEB)
    assert account.cost.startswith(f"It failed only during or just after an outage of {FRONT}")
    assert "70 of 150 test requests" in account.cost
    assert FRONT in account.next_step


def test_a_workload_in_a_mesh_learns_how_to_get_test_requests():
    check = ServiceCheck(
        Served.NOT_MEASURED,
        service="web",
        method=Method.ENDPOINTS,
        why="for a while, none of its pods on other nodes served",
        proxied=Proxied(Reach.NOT_ASKED),
        dead=NOTICED.dead,
    )
    assert Step.ADD_CALLS.text() in tell_intent(died({WEB: check}), WEB).next_step


def test_a_pass_says_what_the_excused_time_cost_and_what_was_not_tested():
    account = tell_intent(died({WEB: NOTICED, DB: CONNECTED}), WEB)
    assert account.title.endswith(" without a drain")
    assert "157 of 480 test requests to /orders failed for 48 s, until Kubernetes" in account.cost
    assert "no setting of this workload prevents that" in account.next_step
    assert "open connections, or a node that stays down" in account.next_step
    assert "nothing to fix" not in account.next_step
    assert DB not in " ".join(account.body)
    assert f"never replaces the pods of {DB}" in tell_intent(died({DB: CONNECTED})).body[-1]


def test_a_pass_tells_of_the_workload_that_lost_the_most_requests():
    half = replace(NOTICED, dead=replace(NOTICED.dead, failed=240, failing=(3, 50)))
    cost = tell_intent(died({WEB: NOTICED, FRONT: half})).cost
    assert f"{FRONT}: 240 of 480" in cost
    assert f"also tested {WEB}, which did no worse" in cost


def test_a_workload_that_lost_more_requests_is_not_said_to_have_done_no_worse():
    half = replace(NOTICED, dead=replace(NOTICED.dead, failed=240))
    cost = tell_intent(died({WEB: replace(NOTICED, failed=2, seconds=0.4), FRONT: half})).cost
    assert f"also tested {FRONT}." in cost


def test_the_timeline_does_not_deny_the_failures_that_it_excuses():
    story = story_of_kill(Kill.of(died({WEB: NOTICED})), START)
    (row,) = (row for row in story.timeline if row.when == "none seen")
    assert row.label == f"Other failed test requests to {WEB}"


def test_pods_that_were_not_evenly_spread_get_no_such_comfort():
    uneven = replace(NOTICED, dead=replace(NOTICED.dead, is_even=False))
    assert "no setting" not in tell_intent(died({WEB: uneven})).next_step


def test_a_termination_says_that_it_was_milder_than_a_power_cut():
    intent = DEATHS["dead node"]
    steps = (replace(intent.steps[0], action=StepAction.TERMINATE),)
    terminated = replace(intent, action=Action.TERMINATE, steps=steps, node_pods=NodePods())
    assert "milder than a power cut" in tell_intent(terminated).body[-1]


def test_cluster_dns_is_the_first_finding_although_another_outage_was_longer():
    account = tell_intent(without_dns(ALL_DOWN))
    assert account.cost.startswith(f"Cluster DNS ({DNS}) lost all its pods")
    assert account.next_step.endswith(f"chaosd report {DNS}")


def on_days(*intents):
    """The records of these intents, a day apart."""
    kills = enumerate(intent if isinstance(intent, Kill) else Kill.of(intent) for intent in intents)
    return [replace(kill, id=str(n), at=START + timedelta(days=n)) for n, kill in kills]


def drained(check):
    kill = Kill.of(died({WEB: check}))
    shown = Shown(checks={WEB: replace(check, dead=None)})
    return replace(kill, others={WEB: ("web-1",)}, shown=shown)


def report(*intents):
    running = Running(dict.fromkeys((WEB, FRONT), UNKNOWN))
    return judge_workloads(running, on_days(*intents), START + timedelta(days=20))


def entry(evidence, workload):
    return next(each for each in evidence.workloads if each.workload == workload)


def test_it_has_a_column_of_its_own_and_keeps_its_action():
    evidence = report(died({WEB: LATE}), drained(NOTICED))
    headings = [column.heading for column in lay_out(evidence, Selection()).columns]
    assert headings[-2:] == ["Reboots", "Reboots without a drain"]
    tallies = [(it.action, it.without_drain, it.status) for it in entry(evidence, WEB).by_action]
    assert tallies == [("reboot", True, "failed"), ("reboot", False, "survived")]


@pytest.mark.parametrize(
    ("intent", "listed"), [(without_dns(ALL_DOWN), [DNS, WEB]), (died({DNS: NOTICED}), [WEB])]
)
def test_cluster_dns_is_in_the_report_once_it_has_gone_down(intent, listed):
    running = Running({WEB: UNKNOWN}, kinds=["Deployment"], system={DNS: UNKNOWN})
    evidence = judge_workloads(running, on_days(intent), START + timedelta(days=1))
    assert sorted(each.workload for each in evidence.workloads) == listed


def test_the_report_puts_cluster_dns_before_causes_with_more_services():
    tenants = ["a/Deployment/web", "b/Deployment/web", "c/Deployment/web"]
    running = Running(dict.fromkeys((WEB, *tenants), UNKNOWN), system={DNS: UNKNOWN})
    kills = on_days(without_dns(ALL_DOWN), died(dict.fromkeys(tenants, STUCK)))

    evidence = judge_workloads(running, kills, START + timedelta(days=3))

    causes = [(cause.code, *cause.workloads) for cause in group_by_cause(evidence.workloads)]
    assert causes == [("allPodsOnNode", DNS, WEB), ("hangsOnDeadPods", *tenants)]


def test_no_step_leads_to_a_report_that_lacks_the_workload():
    system = "kube-system/Deployment/metrics-server"
    step = tell_intent(died({system: ALL_DOWN}), system).next_step
    assert step.endswith(f"chaosd history {system} --verbose")


def test_released_gauges_count_both_reboots_together():
    evidence = report(died({WEB: LATE}), drained(NOTICED))
    gauges = {
        (family.name, *list(sample.labels.values())[-2:]): sample.value
        for family in list_evidence(evidence, {}, lambda _: True).series.families()
        for sample in family.samples
    }
    for outcome, counts in {"failed": [1, 1, 1], "survived": [1, 0, 0]}.items():
        names = ("workload_kills", "failure_workloads", "dead_node_workloads")
        assert [gauges[f"chaosd_{name}", "reboot", outcome] for name in names] == counts


@named_rows(
    ("failure", "retest", "is_fixed"),
    {
        "the same test": (died({WEB: STUCK}), died({WEB: replace(NOTICED, setup="b")}), True),
        "a drain first": (died({WEB: STUCK}), drained(replace(NOTICED, setup="b")), False),
        "no drain": (drained(LATE), died({WEB: replace(NOTICED, setup="b")}), False),
        "no path": (died({WEB: STUCK}), died({WEB: replace(CONNECTED, setup="b")}), False),
    },
)
def test_only_the_same_test_confirms_a_fix(failure, retest, is_fixed):
    assert bool(entry(report(failure, retest), WEB).fixed) == is_fixed


def test_a_reboot_after_a_drain_does_not_end_the_sparing():
    assert [*open_failures(on_days(died({WEB: STUCK}), drained(NOTICED)))] == [(WEB, "reboot")]


@pytest.mark.parametrize(("sightings", "codes"), [(1, []), (5, []), (6, ["fallsWithOthers"])])
def test_a_hung_caller_is_a_note_until_chance_is_ruled_out(sightings, codes):
    intent = DEATHS["dead node, hung caller"]
    front = entry(report(*[intent] * sightings), FRONT)
    assert [weakness.code for weakness in front.weaknesses] == codes
    assert "a timeout" in (front.weaknesses[0].remedy if codes else front.coincidences[0])
    assert any(line.startswith(f"{FRONT} had no pod") for line in tell_intent(intent).warnings)


def test_a_record_that_an_older_release_wrote_gets_its_mark_back():
    """Without it, connections alone would pass after a rollback and an upgrade."""
    kill = Kill.of(died({WEB: CONNECTED}))
    unmarked = replace(kill, shown=replace(kill.shown, without_drain=False))
    others = replace(drained(CONNECTED), id="drained")
    read = Piece(0).plus([unmarked, others]).kills()
    assert [each.shown.without_drain for each in read] == [True, False]
