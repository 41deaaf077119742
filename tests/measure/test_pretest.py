"""A workload whose named page already fails is spared, whoever chose it."""

from datetime import timedelta

import pytest
from msgspec.structs import replace

from chaosd.config.model import Select
from chaosd.history.answer import Place
from chaosd.ledger.failing_checks import MAX_FAILING_CHECKS, with_failure, without_failure
from chaosd.reasons import Code
from chaosd.risks.evidence import read_evidence
from chaosd.sandbox.pods import WARM_UP
from chaosd.sandbox.scenarios import HTTP, OPT_IN
from chaosd.schedule.times import EVERY_WORKLOAD, Slot
from tests.measure.kills import DRAIN, EVICT, PATH, PROBED, WEB, Kills, web
from tests.support import scenarios
from tests.support.consent import TO_OUTAGE
from tests.support.scenes.scene import START, Scene, codes, configured, policy
from tests.support.tables import named_rows
from tests.support.waiting import until

DAY = timedelta(days=1)
BAD = "bad/Deployment/app-0"
FAILING = web(2, PROBED, {WARM_UP: "1000000000"}, PATH)


@pytest.mark.realtime
def test_it_draws_another_and_the_report_says_why(tmp_path):
    def fill(cluster):
        FAILING(cluster)
        scenarios.deployment(cluster, "shop", "api", 2, container={"ports": [HTTP]}, opt_in=True)

    kills = Kills(tmp_path, fill, f"{EVICT}, draw: evidence")
    site, daemon = kills.site, kills.daemon
    with site, daemon:
        for _ in range(8):  # on a busy machine, the kill can be due before the first answer
            kills.attempt()
            ledger = kills.context.store.read().ledger
            if ledger.failing_checks:
                break
        newest = max(site.intents(), key=lambda intent: intent.reserved_at)
        assert newest.workload == "shop/Deployment/api"
        connection = daemon.connection
        evidence = read_evidence(
            connection.api, "chaosd", connection.history, ledger, None, Place()
        )
        (judged,) = (each for each in evidence.workloads if each.workload == WEB)
        assert "503" in judged.failing_check
        assert judged.open_questions[0].startswith("Not killed: test requests failed even without")


class Network:
    """Stands in for the traffic to Services. Those in the namespace ``bad`` fail after a while."""

    def __init__(self, scene, seconds):
        self.scene, self.seconds, self.tried = scene, seconds, 0

    def is_sampling(self, _intent):
        return False

    def is_watching(self, _intent):
        return False

    def begin(self, plan, seconds):
        if plan.victim.namespace != "bad":
            return None
        self.tried += 1
        self.scene.clock.advance(timedelta(seconds=self.seconds))
        return "status 503"


def beside_failing_checks(seconds=0, **fields):
    """The turn of web comes after those of ten workloads whose check fails."""

    def fill(cluster):
        scenarios.deployment(cluster, "shop", "web", 2, opt_in=True)
        for number in range(10):
            scenarios.deployment(cluster, "bad", f"app-{number}", 2, opt_in=True)

    scene = Scene(configured(policy(**{"draw": "evidence", **fields})), fill)
    process = scene.leader(without=("plan",))
    process.attempt(workload=WEB)
    scene.run(10)
    process.context.instruments.kill_meter = network = Network(scene, seconds)
    return scene, process, network


def test_one_namespace_costs_an_attempt_only_three_checks():
    scene, process, network = beside_failing_checks()
    assert process.attempt().intent.workload == WEB
    assert network.tried == len(scene.ledger().failing_checks) == 3


def test_a_namespace_full_of_failing_checks_leaves_the_others_their_order():
    def fill(cluster):
        for name in names:
            scenarios.deployment(cluster, "shop", name, 2, opt_in=True)
        for number in range(60):
            scenarios.deployment(cluster, "bad", f"app-{number}", 2, opt_in=True)

    names = "abcd"
    scene = Scene(configured(policy(draw="evidence")), fill)
    process = scene.leader(without=("plan",))
    for name in names:
        process.attempt(workload=f"shop/Deployment/{name}")
        scene.run(5)
    process.context.instruments.kill_meter = Network(scene, 0)
    for name in names:
        assert process.attempt().intent.workload == f"shop/Deployment/{name}"
        scene.run(5)


@pytest.mark.realtime
@named_rows(
    ("keys", "workload"),
    {
        "drawn": (EVICT, EVERY_WORKLOAD),
        "named": (EVICT, WEB),
        "all pods": (f"{EVICT}, take: all, pdb: bypass", WEB),
        "a cut": (EVICT.replace("evict", "cut, hold: 20s"), WEB),
        "a drain": (DRAIN, EVERY_WORKLOAD),
    },
)
def test_a_failing_page_is_waited_for_even_if_the_attempt_is_late(tmp_path, keys, workload):
    def fill(cluster):
        notes = PATH | TO_OUTAGE | {"chaosd.io/cut": "dns"}
        web(2, PROBED, {WARM_UP: "1000000000"}, notes)(cluster)
        scenarios.settle(cluster)
        node = cluster.all("pods", "shop")[0]["spec"]["nodeName"]
        with cluster.edit("nodes", "", node) as item:
            item["metadata"]["labels"][OPT_IN] = "true"

    def refusals():
        slot = Slot("web", workload, kills.context.clock.now() - timedelta(seconds=5))
        ended = kills.daemon.process.timetable.attempts.run(slot, slot.action_id(0))
        seen[:] = ended.reasons
        return [reason.detail for reason in ended.reasons if reason.code is Code.CHECK_FAILS]

    seen = []
    kills = Kills(tmp_path, fill, keys, concurrent=2)
    with kills.site, kills.daemon:
        (refusal,) = until(refusals, lambda: seen)
        assert not kills.site.intents()
    assert WEB in refusal
    assert "status 503. Kills go on once the page answers" in refusal


def test_slow_checks_end_the_attempt_in_time_for_other_policies():
    _, process, network = beside_failing_checks(seconds=6)
    assert (codes(process.attempt()), network.tried) == ({Code.NO_CANDIDATE, Code.CHECK_FAILS}, 2)


@pytest.mark.parametrize(
    ("draw", "workload"), [("random", EVERY_WORKLOAD), ("random", BAD), ("evidence", BAD)]
)
def test_it_is_killed_as_soon_as_its_page_answers_and_forgotten(draw, workload):
    select = Select(min_age=timedelta(0), names="^app-0$")
    scene, process, _ = beside_failing_checks(draw=draw, select=select)
    assert Code.CHECK_FAILS in codes(process.attempt(workload=workload))
    assert BAD in scene.ledger().failing_checks
    process.context.instruments.kill_meter = None
    assert process.attempt(workload=workload).result == "killed"
    assert BAD not in scene.ledger().failing_checks


@pytest.mark.parametrize(
    ("fields", "age", "waits"),
    [
        ({}, DAY / 2, True),
        ({}, DAY, False),
        ({}, -2 * DAY, False),
        ({"name": "other"}, DAY / 2, False),
        ({"shutdown_probe": False}, DAY / 2, False),
    ],
)
def test_the_same_queue_gives_it_the_next_turn_a_day_later(fields, age, waits):
    chosen = policy(draw="evidence", **fields)
    scene = Scene(configured(chosen), web(2, PROBED))
    process = scene.leader(without=("plan",))
    checks = with_failure({}, WEB, "web", "refused", scene.now() - age)
    scene.rewrite(lambda ledger: replace(ledger, failing_checks=checks))
    ended = process.attempt(policy=chosen.name)
    assert Code.CHECK_FAILS in ended.reasons[0].detail if waits else ended.result == "killed"


def test_two_policies_do_not_prolong_each_others_wait():
    checks = with_failure({}, WEB, "evict", "refused", START)
    checks = with_failure(checks, WEB, "freeze", "status 404", START + DAY / 2)
    assert checks[WEB].holds_back("evict", START + DAY / 2)
    assert not checks[WEB].holds_back("evict", START + DAY)
    assert without_failure(checks, WEB, "evict")[WEB].policies == ("freeze",)


def test_one_tenant_pushes_out_no_other_and_old_entries_go():
    checks = with_failure({}, "old/Deployment/a", "web", "refused", START - 8 * DAY)
    checks = with_failure(checks, WEB, "web", "refused", START)
    for number in range(MAX_FAILING_CHECKS + 5):
        checks = with_failure(checks, f"noisy/Deployment/{number}", "web", "x" * 9000, START)
    assert (len(checks), WEB in checks) == (MAX_FAILING_CHECKS, True)
    assert "old/Deployment/a" not in checks
    assert max(len(check.why) for check in checks.values()) < 200
