"""Whose fix a stuck caller is, what confirms it, and what uses up its retest."""

from msgspec.structs import replace

from chaosd.evidence.fleet.report import Running, judge_workloads
from chaosd.evidence.fleet.standing import Standing
from chaosd.evidence.past_freeze import summarize_freeze
from chaosd.evidence.selection.caller_retests import CallerRetest, CallerRetests
from chaosd.evidence.selection.past_kills import summarize_kill
from chaosd.evidence.selection.prerequisites import unearned_reasons
from chaosd.evidence.stuck_callers import StuckCallers
from chaosd.history.old_records import upgrade_kill
from chaosd.ledger.callers import Conduct, RealCallers
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import Revision, workload_hash
from chaosd.ledger.shown import FrozenPod, Served, Shown
from chaosd.ledger.witnessed import Witnessed
from chaosd.outputs.pages.matrix import Selection, lay_out
from chaosd.outputs.pages.page import text
from chaosd.outputs.pages.recent import describe_recent, recently_killed
from tests.evidence.findings import showed
from tests.evidence.kills import API, NOW, OLD, WEB
from tests.evidence.sparing import open_failures
from tests.evidence.stuck import FRONTEND, GRPC, LETS_GO, SENDS, WAITS, froze
from tests.outputs.rendering import shown
from tests.support.scenes.scene import policy
from tests.support.tables import named_rows

STUCK = froze(9, SENDS), froze(8, WAITS, workload=API)
REDIALS = replace(LETS_GO, queued_until=44)
OTHER = "shop/Deployment/other"


def fleet(*kills, web=OLD):
    return judge_workloads(Running({FRONTEND: OLD, WEB: web, API: OLD}), kills, NOW)


def entry(evidence, workload):
    return next(each for each in evidence.workloads if each.workload == workload)


def retests(*kills):
    return CallerRetests(StuckCallers(map(summarize_freeze, kills)))


def report(evidence):
    return text("report.txt", NOW, "UTC", {"evidence": evidence})


def test_the_report_groups_by_caller():
    evidence = fleet(showed(20), *STUCK)
    counts, cause, rest = (" ".join(part.split()) for part in report(evidence).split("\n\n"))
    assert counts.startswith("3 services: 1 needs a fix, 2 have no clear result.")
    assert cause == (
        f"1. frontend keeps calling hung pods of 2 services: {FRONTEND}"
        " A real client kept sending to a frozen pod on its open connection."
        " 1 service did not survive a freeze."
        " Fix: Permit pings in the server, then turn on client keepalive."
        f" Details: chaosd report {FRONTEND}"
    )
    assert rest.startswith("No clear result: 2 waiting for a fix in a calling service.")
    assert f"kept sending to a frozen pod of {WEB}" in report(evidence.of_owner("front"))
    assert f"Fix in {FRONTEND}." in report(evidence.only([entry(evidence, WEB)]))
    page = shown("workloads.html", NOW, matrix=lay_out(evidence, Selection()))
    assert "frontend keeps calling hung pods of 2 services" in page.words


def test_each_caller_is_a_cause_and_waiting_is_not_called_a_failure():
    causes = fleet(froze(1, SENDS, replace(WAITS, workload=API))).overview.causes
    assert (causes[1].title, causes[1].harm) == (
        "api may keep calling hung pods of 1 service",
        None,
    )
    assert causes[0].id != causes[1].id


@named_rows(
    "kill",
    {
        "unknown": froze(1, replace(SENDS, workload=None, has_opted_in=False)),
        "another port": froze(1, replace(SENDS, is_judged=False)),
        "inconclusive": froze(1, SENDS, verdict="inconclusive"),
    },
)
def test_others_are_not_blamed(kill):
    assert not fleet(kill).overview.causes
    assert not retests(kill).sparing(WEB)


@named_rows(
    ("later", "is_used_up"),
    {
        "nobody called": (froze(1), False),
        "another caller let go": (froze(1, replace(LETS_GO, workload=OTHER)), False),
        "a backend that it never stayed on": (froze(1, LETS_GO, workload=OTHER), False),
        "it redialed": (froze(1, REDIALS), True),
        "it only scraped": (froze(1, replace(LETS_GO, is_judged=False)), False),
        "a restart, and no summary": (froze(1, were_freed=True, why="no report"), False),
        "the same release stayed": (froze(1, SENDS), False),
        "a new release waited": (froze(1, replace(WAITS, release="2")), True),
        "it opted out": (froze(1, replace(SENDS, release="2", has_opted_in=False)), True),
        "it restarted": (froze(1, replace(LETS_GO, conduct=Conduct.UNCLEAR)), True),
        "an unknown caller stayed": (froze(1, replace(WAITS, workload=None)), True),
        "an incomplete summary": (froze(1, LETS_GO, why="left out"), True),
        "a probe failed": (froze(1, LETS_GO, failed_probes=("shop",)), True),
        "no summary": (replace(froze(1), shown=Shown(checks={WEB: GRPC})), True),
    },
)
def test_what_confirms_nothing(later, is_used_up):
    evidence = fleet(*STUCK, later)
    assert (evidence.overview.fixed, evidence.overview.causes[0].backends) == (0, (API, WEB))
    assert entry(evidence, WEB).status == "unjudged"
    assert (retests(later, *STUCK).retest(FRONTEND) is CallerRetest.USED_UP) is is_used_up


@named_rows(
    "retest",
    {
        "it stayed": froze(1, SENDS),
        "it redialed": froze(1, REDIALS),
        "it restarted": froze(1, replace(SENDS, conduct=Conduct.UNCLEAR)),
        "it opted out": froze(1, replace(SENDS, has_opted_in=False)),
    },
)
def test_forgiving_an_unchanged_caller_allows_only_one_retest(retest):
    forgiven = {workload_hash(FRONTEND): int(retest.at.timestamp()) - 60}
    assert not replace(retests(*STUCK), forgiven=forgiven).is_held_up(FRONTEND)
    assert replace(retests(*STUCK, retest), forgiven=forgiven).is_held_up(FRONTEND)


def test_a_release_that_has_redialed_is_not_fixed_by_luck():
    kills = (STUCK[0], froze(2, REDIALS))
    assert not fleet(*kills, froze(1, LETS_GO)).overview.fixed
    assert not fleet(*kills, froze(3, LETS_GO)).overview.fixed
    lucky = froze(1, replace(LETS_GO, release="3"))
    assert not fleet(*kills, lucky).overview.fixed
    assert retests(*kills, lucky).retest(FRONTEND) is CallerRetest.USED_UP
    assert fleet(*kills, froze(1, replace(LETS_GO, release="3", queued_until=16))).overview.fixed
    left_first = replace(lucky.shown, freeze=FrozenPod(45, 30, left_service=6))
    assert fleet(*kills, replace(lucky, shown=left_first)).overview.fixed


def test_a_redial_reopens_a_fix_unless_the_service_failed_too():
    fixed = STUCK[0], froze(2, LETS_GO)
    assert retests(*fixed, froze(1, replace(REDIALS, has_opted_in=False))).sparing(WEB)
    failed = froze(1, REDIALS, check=replace(GRPC, served=Served.NO))
    assert not retests(*fixed, failed).sparing(WEB)


def test_letting_go_of_a_pod_that_is_still_listed_may_be_luck():
    def retest(left_service, **seen):
        kill = upgrade_kill(froze(1, replace(LETS_GO, **seen)))
        pod = FrozenPod(45, 30, left_service=left_service)
        return fleet(STUCK[0], replace(kill, shown=replace(kill.shown, freeze=pod)))

    assert not retest(14).overview.fixed
    assert "by luck" in entry(retest(14), FRONTEND).weaknesses[0].said
    assert retest(8).overview.fixed
    assert retest(14, queued_until=16).overview.fixed
    assert retest(14, protocol=None).overview.fixed


def test_a_rollback_of_the_caller_brings_its_stays_back():
    kills = *STUCK, froze(1, LETS_GO)
    for release, stuck in (("2", ()), ("1", (API, WEB))):
        present = {FRONTEND: Revision(release), WEB: OLD, API: OLD}
        causes = judge_workloads(Running(present), kills, NOW).overview.causes
        assert tuple(name for cause in causes for name in cause.backends) == stuck
        callers = CallerRetests(retests(*kills).stuck.in_revisions(present))
        assert tuple(name for name in (API, WEB) if callers.sparing(name)) == stuck
    assert not callers.is_retest_due(FRONTEND, Revision("1"))


@named_rows(
    "later",
    {
        "it stayed": froze(1, SENDS),
        "a restart": froze(1, were_freed=True),
        "the same release let go": froze(1, replace(LETS_GO, release="1")),
    },
)
def test_a_rollback_of_the_backend_brings_its_stays_back(later):
    kills = STUCK[0], replace(later, revision=Revision("4", "bbbb"))
    assert entry(fleet(*kills), WEB).stuck_callers == (FRONTEND,)
    assert CallerRetests(retests(*kills).stuck.in_revisions({WEB: OLD})).sparing(WEB, OLD)


def test_a_release_that_has_stayed_gets_no_retest_after_another():
    stuck = retests(STUCK[0], froze(3, LETS_GO), froze(2, replace(SENDS, release="3"))).stuck
    for release, is_due in ((Revision("1"), False), (Revision("4"), True)):
        callers = CallerRetests(stuck.in_revisions({FRONTEND: release}))
        assert callers.is_retest_due(FRONTEND, release) is is_due


def test_a_fix_can_be_confirmed_again_after_a_rollback():
    kills = STUCK[0], froze(3, LETS_GO), froze(2, replace(LETS_GO, release="1"))
    assert (
        not retests(*kills)
        .stuck.in_revisions({FRONTEND: Revision("1")})
        .of_caller(FRONTEND, Standing.OPEN)
    )


def test_harm_that_the_report_does_not_list_holds_up_no_harsher_kill():
    kills = froze(2, replace(SENDS, workload=None)), froze(1, LETS_GO)
    past = [summary for each in kills for summary in summarize_kill(each)]
    assert open_failures(kills[:1])
    assert not unearned_reasons(policy(after=("freeze",)), past, OLD, NOW, is_asked=True)


def test_a_witness_confirms_the_fix_of_a_caller_that_redials():
    retest = froze(1, REDIALS)
    witnesses = {WEB: Witnessed(ok=100, outage=1, tolerance=30, is_final=True)}
    retest = replace(retest, shown=replace(retest.shown, witnesses=witnesses))
    assert fleet(STUCK[0], froze(2, REDIALS), retest).overview.fixed


def test_only_a_new_release_frees_the_other_backends():
    assert retests(*STUCK, froze(1, replace(LETS_GO, release="1"))).sparing(API)
    assert not retests(*STUCK, froze(1, LETS_GO)).sparing(API)
    evidence = fleet(*STUCK, froze(1, LETS_GO))
    assert entry(evidence, WEB).is_fixed_since(FailureKind.FREEZE)
    assert (entry(evidence, API).status, evidence.overview.fixed) == ("changed", 1)


def test_a_fix_that_misses_a_channel_is_withdrawn():
    again = froze(1, replace(SENDS, release="2"), workload=API)
    overview = fleet(*STUCK, froze(2, LETS_GO), again).overview
    assert (overview.fixed, overview.causes[0].backends) == (0, (API,))


def test_a_backend_that_now_ends_its_hang_passes_without_a_fix_of_the_caller():
    new = Revision("4", "bbbb")
    overview = fleet(STUCK[0], froze(1, were_freed=True, revision=new), web=new).overview
    assert (overview.counts.recovered, overview.fixed, overview.causes) == (1, 0, ())


def test_a_backend_that_now_survives_behind_a_proxy_waits_for_no_caller():
    new = Revision("4", "bbbb")
    check = replace(GRPC, in_mesh=True)
    proxied = Shown(checks={WEB: check}, callers=RealCallers(is_judged=False))
    overview = fleet(STUCK[0], replace(froze(1, revision=new), shown=proxied), web=new).overview
    assert (overview.counts.recovered, overview.fixed, overview.causes) == (1, 0, ())


def test_a_caller_cannot_lift_what_spares_the_backend_itself():
    failed = froze(1, SENDS, check=replace(GRPC, served=Served.NO))
    assert entry(fleet(failed), WEB).status == "needsFix"
    assert open_failures([failed])
    assert open_failures([froze(1, SENDS, ended_by_probe="shop")])
    assert not open_failures(STUCK)


def test_the_queue_neither_waits_for_the_backend_nor_tries_for_ever():
    assert not next(summarize_kill(STUCK[0])).has_finding
    assert retests(*STUCK, froze(3), froze(2)).may_skip_queue(WEB)
    assert not retests(*STUCK, froze(3), froze(2), froze(1)).may_skip_queue(WEB)


def test_an_old_pass_of_a_grpc_freeze_only_recovered():
    old = replace(froze(30), shown=Shown(checks={WEB: GRPC}))
    assert entry(fleet(old), WEB).status == "unjudged"
    assert fleet(showed(31), old).overview.blind_spots_in_short == (
        "Passed, but not fully tested: 1 whose real clients weren't observed."
    )
    assert not retests(old).sparing(WEB)


def test_the_home_page_names_the_caller_until_it_lets_go():
    kills = [froze(0.3, SENDS), froze(0.2), froze(0.1, LETS_GO)]
    assert f"in its caller {FRONTEND}" in describe_recent(recently_killed(kills[:2], NOW))
    assert not recently_killed(kills, NOW)[0].fixes
