"""Only a test of what users get passes a kill. Any test can fail one, and confirm its fix."""

import shlex
from datetime import timedelta

import pytest
from msgspec.structs import replace

from chaosd.evidence.assessment import assess, assess_intent
from chaosd.evidence.fleet.progress import Progress
from chaosd.evidence.fleet.standing import Standing
from chaosd.evidence.past_freeze import summarize_freeze
from chaosd.evidence.selection.past_kills import PastKills, summarize_kill, summarize_kills
from chaosd.evidence.selection.prerequisites import unearned_reasons
from chaosd.evidence.stuck_callers import StuckCallers
from chaosd.evidence.wording.account import tell
from chaosd.history.old_records import upgrade_kill
from chaosd.history.records import Kill
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import Revision
from chaosd.ledger.request_path import hash_path
from chaosd.ledger.shown import CheckCause, DoorResult, Failover, Method, Served, Shown, Weakness
from chaosd.ledger.store import decode
from chaosd.ledger.witnessed import Witnessed
from chaosd.notify.notifications import SentLog, Situation, pending_notifications
from chaosd.review.track_record import TrackRecord
from chaosd.victims.target import Candidate
from tests.evidence.every_kill import KILLS
from tests.evidence.findings import drops, showed
from tests.evidence.kills import KEPT, NOW, OLD, WEB, checked, kill
from tests.evidence.sparing import open_failures
from tests.stored import stored
from tests.support.scenes.scene import policy
from tests.support.tables import named_rows

HEALTH = replace(KEPT, method=Method.PROBE_PATH, path="/healthz")
CONNECTED = replace(KEPT, method=Method.CONNECTIONS)
REDIRECTED = replace(CONNECTED, why="the probe's path answers 302, not 2xx")
ENDPOINTS = replace(KEPT, method=Method.ENDPOINTS, tries=0)
PROBED_PATH = replace(KEPT, path="/healthz", is_health_check=True)
URL = DoorResult("shop.example.com", Served.YES, pods=2, tries=200, is_url=True)
WITNESS = Witnessed(ok=400, tolerance=30, is_final=True)
PATCHED = Revision("4", "bbbb")


def failing(check):
    return replace(check, served=Served.NO, failed=40, seconds=4)


@named_rows(
    ("check", "more", "best"),
    {
        "the owner's path": (KEPT, {}, "survived"),
        "a URL": (ENDPOINTS, {"front_door": URL}, "survived"),
        "a witness": (HEALTH, {"witnesses": {WEB: WITNESS}}, "survived"),
        "the health check": (HEALTH, {}, "recovered"),
        "a path that a probe requests": (PROBED_PATH, {}, "recovered"),
        "a probe's URL": (
            ENDPOINTS,
            {"front_door": replace(URL, is_health_check=True)},
            "recovered",
        ),
        "connections": (CONNECTED, {}, "recovered"),
        "endpoints": (ENDPOINTS, {}, "recovered"),
    },
)
@pytest.mark.parametrize("has_failed", [False, True])
def test_each_kind_of_evidence_can_fail_but_only_some_can_pass(check, more, best, has_failed):
    shown = Shown(checks={WEB: failing(check) if has_failed else check}, **more)
    assert assess(kill(1, shown=shown)).outcome == ("failed" if has_failed else best)


@pytest.mark.parametrize("check", [HEALTH, CONNECTED, PROBED_PATH])
def test_a_recovery_meets_after_only_with_its_owners_consent(check):
    past, crashes = [*summarize_kill(checked(1, check))], policy(after=("evict",))
    (reason,) = unearned_reasons(crashes, past, OLD, NOW, is_asked=False)
    assert "chaosd.io/check-path" in reason.text
    assert not unearned_reasons(crashes, past, OLD, NOW, is_asked=True)


@named_rows(
    ("then", "now", "is_fixed"),
    {
        "the same health check": (HEALTH, HEALTH, True),
        "the same connections": (CONNECTED, CONNECTED, True),
        "requests after connections": (CONNECTED, HEALTH, True),
        "the fix is a probe of the path": (replace(KEPT, path="/healthz"), PROBED_PATH, True),
        "connections after requests": (HEALTH, CONNECTED, False),
        "connections after a probe's path": (PROBED_PATH, CONNECTED, False),
        "the same probe, which redirects": (HEALTH, REDIRECTED, True),
        "the path was removed": (replace(KEPT, path="/orders"), HEALTH, False),
        "the path was swapped for a probe's": (replace(KEPT, path="/orders"), PROBED_PATH, False),
    },
)
def test_the_test_that_found_a_failure_confirms_its_fix(then, now, is_fixed):
    kills = [checked(9, failing(then)), upgrade_kill(checked(1, now, revision=PATCHED))]
    progress = Progress.of_kills(WEB, kills, NOW, PATCHED)
    assert assess(kills[1]).outcome == "recovered"
    expected = ("recovered", True) if is_fixed else ("changed", False)
    assert (progress.status, bool(progress.fixed)) == expected
    assert bool(open_failures(kills)) is not is_fixed


def test_a_weaker_test_neither_ends_sparing_nor_undoes_its_end():
    page = replace(KEPT, path="/orders")
    failed, weak = checked(9, failing(page)), checked(1, HEALTH)
    assert open_failures([failed, weak])
    assert open_failures([failed, checked(5, failing(HEALTH)), weak])
    assert not open_failures([failed, checked(5, page), weak])


@pytest.mark.parametrize(("is_victim", "outcome"), [(False, "survived"), (True, "recovered")])
def test_a_leader_that_leads_again_has_shown_no_failover(is_victim, outcome):
    shown = replace(
        KILLS["crashedLeader"].shown, failover=Failover(5, lease=15, is_victim=is_victim)
    )
    assessed = assess_intent(replace(KILLS["crashedLeader"], shown=shown)).workloads[WEB]
    assert (assessed.outcome, assessed.has_withstood) == (outcome, True)


@named_rows(
    ("then", "now", "is_fixed"),
    {
        "the same path": (replace(KEPT, path="/orders"), "/orders", True),
        "another path": (replace(KEPT, path="/orders"), "/", False),
        "a page after a probe's path": (PROBED_PATH, "/orders", True),
        "an old record has no path": (KEPT, "/orders", True),
    },
)
@pytest.mark.parametrize("weaknesses", [(), (Weakness("readyTooEarly", "it was"),)])
def test_only_the_page_that_failed_confirms_its_fix(then, now, is_fixed, weaknesses):
    failed = showed(9, *weaknesses, check=failing(then))
    retest = showed(1, check=replace(KEPT, path=now), passed=["readyTooEarly"], revision=PATCHED)
    progress = Progress.of_kills(WEB, [failed, retest], NOW, PATCHED)
    expected = ("passed", True) if is_fixed else ("changed", False)
    assert (progress.status, bool(progress.fixed)) == expected


@pytest.mark.parametrize("weakness", [drops(), Weakness("listsUnreadyPods", "it did")])
def test_a_recovery_after_the_fix_ends_the_weakness_and_the_sparing(weakness):
    failed = showed(9, weakness, check=failing(HEALTH))
    retest = showed(1, check=HEALTH, passed=["dropsConnections"], revision=PATCHED)
    assert [*open_failures([failed])] == [(WEB, FailureKind.EVICT)]
    assert not open_failures([failed, retest])
    progress = Progress.of_kills(WEB, [failed, retest], NOW, PATCHED)
    assert weakness.code in [fix.code for fix in progress.fixed]
    assert progress.status == "recovered"


@pytest.mark.parametrize(
    ("route_path", "named"),
    [
        ("/orders", "/orders"),
        ("/", "/"),
    ],
)
def test_the_command_has_only_a_plain_and_short_path(route_path, named):
    step = tell(checked(1, replace(HEALTH, route_path=route_path))).next_step
    assert shlex.split(step.rpartition("request: ")[2]) == [
        *("kubectl", "-n", "shop", "annotate", "deployment/web"),
        f"chaosd.io/check-path={named}",
    ]


@pytest.mark.parametrize(
    "route_path", [None, "/a; rm -rf ~", "/$(id)", "/a\n@here", "/" + "a" * 5000]
)
def test_without_a_usable_route_chaosd_asks_for_a_page_and_guesses_none(route_path):
    step = tell(checked(1, replace(HEALTH, route_path=route_path))).next_step
    assert step.endswith("they request in the workload's annotation chaosd.io/check-path.")


def test_the_command_replaces_a_path_that_a_probe_requests():
    step = tell(checked(1, replace(PROBED_PATH, route_path="/"))).next_step
    assert step.endswith("check-path=/ --overwrite")


OLD_ROOT = replace(KEPT, path="/", path_hash="")


@named_rows(
    ("check", "more", "is_earned"),
    {
        "an old pass by the root": (OLD_ROOT, {}, False),
        "an old pass by an unknown path": (replace(OLD_ROOT, path=None), {}, False),
        "an old pass by a page": (replace(OLD_ROOT, path="/orders"), {}, True),
        "an old pass with a witness": (OLD_ROOT, {"witnesses": {WEB: WITNESS}}, True),
        "a new pass by the root": (replace(OLD_ROOT, path_hash=hash_path("/")), {}, True),
    },
)
def test_an_old_pass_that_may_be_by_the_health_check_meets_no_after(check, more, is_earned):
    past = [*summarize_kill(upgrade_kill(kill(1, shown=Shown(checks={WEB: check}, **more))))]
    reasons = unearned_reasons(policy(after=("evict",)), past, OLD, NOW, is_asked=False)
    assert (not reasons) is is_earned


@named_rows(
    ("checks", "path", "is_due"),
    {
        "a first path": ([replace(HEALTH, path_hash="")], "/orders", True),
        "no path": ([replace(HEALTH, path_hash="")], None, False),
        "the same path": ([KEPT], "/orders", False),
        "the same path, which was a 404": ([CONNECTED], "/orders", False),
        "another path": ([KEPT], "/cart", True),
        "a second change in a day": ([replace(HEALTH, path_hash=""), KEPT], "/cart", False),
        "an old pass by the root": ([OLD_ROOT], "/", True),
        "an old pass by a page": ([replace(OLD_ROOT, path="/orders")], "/orders", False),
    },
)
@pytest.mark.parametrize("draw", ["random", "evidence"])
def test_a_newly_named_path_earns_an_early_retest(checks, path, is_due, draw):
    kills = [checked(0.5 - number / 10, check) for number, check in enumerate(checks)]
    # They are another policy's, so that they use up none of this one's retests.
    past = PastKills(summarize_kills(replace(each, policy="other") for each in kills))
    names = [WEB, *(f"shop/Deployment/other-{number}" for number in range(50))]
    annotations = {"chaosd.io/check-path": path} if path else {}
    candidates = [
        Candidate(name, WorkloadKey.parse(name), annotations=annotations) for name in names
    ]
    record = TrackRecord(policy(draw=draw), past, NOW, {})
    firsts = {record.draw(candidates, seed, "id", 2)[0].key for seed in "abc"}
    assert (firsts == {WEB}) is is_due


@pytest.mark.parametrize(
    ("route_path", "ending"),
    [
        (None, "and that no Kubernetes probe requests, in"),
        ("/orders", "check-path=/orders --overwrite"),
    ],
)
def test_no_command_names_the_path_that_the_workload_has(route_path, ending):
    unready = replace(HEALTH, path="/", cause=CheckCause.READINESS_PATH, route_path=route_path)
    assert ending in tell(checked(1, unready)).next_step


@pytest.mark.parametrize(("path", "outcome"), [("/ready", "recovered"), ("/", "survived")])
def test_an_old_record_with_excused_errors_was_of_a_readiness_path(path, outcome):
    assert assess(upgrade_kill(checked(1, replace(KEPT, path=path, excused=9)))).outcome == outcome


@pytest.mark.parametrize("name", ["c37f83af-proxied", "c37f83af-crashed"])
def test_an_old_pass_is_a_recovery_without_a_message_or_a_finding(name):
    ledger = decode(stored(f"ledger-4-{name}.json"))
    (intent,) = ledger.all_intents()
    assert intent.shown.checks[intent.workload].served is Served.YES
    assert assess_intent(intent).outcome == "recovered"
    now = intent.reserved_at + timedelta(minutes=20)
    told = SentLog({f"recovered {intent.id}": now})
    assert not [*pending_notifications(Situation(now, ledger, kills=True), told)]
    progress = Progress.of_kills(intent.workload, [Kill.of(intent)], now)
    assert (progress.status, progress.to_fix, progress.to_retest) == ("recovered", (), ())


def test_a_fix_that_an_old_pass_confirmed_stays_confirmed():
    ledger = decode(stored("ledger-4-c37f83af-callers.json"))
    kills = [Kill.of(intent) for intent in ledger.all_intents()]
    callers = StuckCallers(map(summarize_freeze, kills))
    (caller,) = callers.callers
    assert [stay.standing for stay in callers.of_caller(caller, *Standing)] == [Standing.FIXED]
