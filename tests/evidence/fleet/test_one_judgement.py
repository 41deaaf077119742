"""The report, ``after`` and the home page agree on a series of kills."""

from datetime import timedelta

from msgspec.structs import replace

from chaosd.config.model import Action
from chaosd.evidence.assessment import assess
from chaosd.evidence.fleet.report import Running, judge_workloads
from chaosd.evidence.selection.past_kills import summarize_kill
from chaosd.evidence.selection.prerequisites import unearned_reasons
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import Revision
from chaosd.outputs.pages.recent import recently_killed
from tests.evidence.findings import drops
from tests.evidence.fleet.words import CRASH, KEEPS, KILLS
from tests.evidence.kills import NOW, WEB
from tests.evidence.sparing import open_failures
from tests.support.scenes.scene import policy
from tests.support.tables import named_rows


def play(story):
    """Return the kills, the last revision and the withdrawals. Each word takes an hour.

    Each release changes the older hash of the setup, as a version label does.
    """
    kills, withdrawals, revision = [], [], Revision("0", "0", "first")
    for hour, word in enumerate(story.split(), 1):
        at = NOW - timedelta(hours=20 - hour)
        setups = {"release": revision.stable_setup, "setup": str(hour), "rollback": "first"}
        if word == "forgive":
            withdrawals.append(int(at.timestamp()))
        elif word in setups:
            revision = Revision(str(hour), str(hour), setups[word])
        else:
            kills.append(replace(KILLS[word], id=str(hour), at=at, revision=revision))
    return kills, revision, withdrawals


def report(story):
    kills, revision, withdrawals = play(story)
    running = Running({WEB: revision}, withdrawals=lambda _: withdrawals)
    return judge_workloads(running, kills, NOW).workloads[0]


AWAITS = "forgiven, awaits a retest"
STORIES = {
    "pass release": ("passed", None, None),
    "fail pass": ("needsFix", "fails sometimes", "fails sometimes"),
    "drops pass pass": ("needsFix", "fails sometimes", "fails sometimes"),
    "fail release pass": ("needsFix", "fails sometimes", "fails sometimes"),
    "early release pass": ("passed", "fixed since", None),
    "fail setup pass": ("passed", "fixed since", None),
    "fail setup pass rollback pass": ("needsFix", "fails sometimes", "fails sometimes"),
    "fail setup fail rollback pass": ("needsFix", "fails sometimes", "fails sometimes"),
    "fail setup pass fail rollback pass": ("needsFix", "fails sometimes", "fails sometimes"),
    "fail setup fail rollback pass setup pass": ("passed", "fixed since", None),
    "fail setup fail forgive rollback pass": ("passed", "fixed since", None),
    "fail setup fail forgive pass rollback pass": ("passed", "forgiven", None),
    "loss setup loss rollback pass": ("needsFix", None, "chaosd report"),
    "hasty setup drops rollback drops forgive": ("needsFix", AWAITS, "needs a new pass"),
    "pass drops forgive": ("changed", AWAITS, "needs a new pass"),
    "fail pass forgive": ("changed", AWAITS, "needs a new pass"),
    "fail forgive blind": ("changed", AWAITS, "not measured"),
    "drops forgive pass": ("passed", "forgiven", None),
    "drops forgive setup pass": ("passed", "fixed since", None),
    "fail forgive fail": ("needsFix", None, "did not survive"),
    "fail setup forgive rollback pass": ("passed", "forgiven", None),
    "fail forgive pass crash forgive": ("changed", "forgiven", None),
    "weak fail forgive pass": ("needsFix", "forgiven", None),
    "hasty drops drops forgive": ("needsFix", AWAITS, "needs a new pass"),
    "pass excused forgive": ("changed", AWAITS, "needs a new pass"),
    "excused forgive pass": ("passed", "forgiven", None),
    "loss forgive kept": ("needsFix", "fails sometimes", "chaosd report"),
    "loss release forgive kept": ("needsFix", "fails sometimes", "chaosd report"),
    "loss setup forgive kept": ("passed", "fixed since", None),
    "full pass": ("passed", "fixed since", None),
    "down full pass": ("needsFix", "fails sometimes", "fails sometimes"),
    "quotes pass": ("needsFix", "fails sometimes", "fails sometimes"),
}


@named_rows(
    ("story", "status", "note", "why"), {name: (name, *row) for name, row in STORIES.items()}
)
def test_the_report_and_after_use_one_judgement(story, status, note, why):
    web = report(story)
    assert (web.status, web.note_on_failures(FailureKind.EVICT)) == (status, note)
    assert web.has_passed(FailureKind.EVICT) == (why is None)
    kills, revision, withdrawals = play(story)
    past = [summary for each in kills for summary in summarize_kill(each)]
    reasons = unearned_reasons(CRASH, past, revision, NOW, is_asked=False, withdrawals=withdrawals)
    assert why in reasons[0].detail if why else not reasons
    (row,) = recently_killed(kills, NOW, withdrawals=lambda _: withdrawals)
    assert bool(row.fixes) == (status == "needsFix")


def test_a_rollback_leaves_the_later_finding_awaiting_its_retest():
    assert report("drops setup paged rollback blind setup healthy").status == "changed"


def test_what_a_rollback_reopens_is_listed_once():
    web = report("loss setup loss rollback")
    assert ([cause.code for cause in web.to_fix], web.to_retest) == (["losesData"], ())


def test_a_rollback_finds_lost_data_behind_many_other_failures():
    kills, revision, _ = play("loss setup loss setup kept rollback")
    for number in range(10, 130):
        at, setup = NOW - timedelta(minutes=number), Revision("", f"other {number}")
        kills.append(replace(KILLS["fail"], id=setup.setup, at=at, revision=setup))
    [web] = judge_workloads(Running({WEB: revision}), kills, NOW).workloads
    assert [cause.code for cause in web.to_fix] == ["losesData"]


@named_rows(
    ("story", "status", "is_earned", "is_spared"),
    {
        "a failure": ("fail", "needsFix", False, True),
        "a pass ends the sparing": ("fail pass", "needsFix", False, False),
        "no measurement ends nothing": ("fail blind", "needsFix", False, True),
        "a pass": ("pass", "passed", True, False),
        "only after waits for a measurement": ("pass blind", "passed", False, False),
        "a withdrawn pass": ("pass excused", "unjudged", False, False),
    },
)
def test_what_a_later_kill_does_to_an_earlier_result(story, status, is_earned, is_spared):
    kills, revision, _ = play(story)
    past = [summary for each in kills for summary in summarize_kill(each)]
    assert report(story).status == status
    assert (not unearned_reasons(CRASH, past, revision, NOW, is_asked=False)) is is_earned
    assert bool(open_failures(kills)) is is_spared


def test_a_withdrawal_changes_no_count_and_not_the_past():
    before, after = report("pass drops"), report("pass drops forgive")
    assert after.by_action == before.by_action
    assert after.status_changes[:-1] == before.status_changes
    assert before.weaknesses
    assert not after.weaknesses


def test_a_failure_keeps_its_patch_after_a_lucky_pass():
    (to_fix,) = report("drops pass").to_fix
    assert (to_fix.remedy, to_fix.fails_sometimes) == (drops().remedy, True)


def test_a_replacement_without_a_node_names_capacity():
    assert [each.code for each in report("full").to_fix] == ["noCapacity"]


def may_freeze(story, *, is_asked=False):
    kills, revision, _ = play(story)
    past = [summary for each in kills for summary in summarize_kill(each)]
    freeze = policy("freeze", action=Action.FREEZE, after=("crash",))
    return not unearned_reasons(freeze, past, revision, NOW, is_asked=is_asked)


def test_a_crash_that_fails_only_the_kept_connection_needs_a_fix_and_earns_no_freeze():
    assert assess(KILLS["pooled"]).outcome == "recovered"
    assert not may_freeze("pooled")
    assert [(each.code, each.has_failed) for each in report("pooled").to_fix] == [
        (KEEPS.code, False)
    ]
    assert [each.code for each in report("pooled release closes").fixed] == [KEEPS.code]


def test_a_pass_on_a_sidecar_is_no_retest_of_the_application():
    assert not may_freeze("sidecar", is_asked=True)
    assert report("crash forgive sidecar").status == "changed"
    assert report("crash setup sidecar").status == "changed"
    assert not report("crash sidecar").to_fix[0].fails_sometimes


SPARED = {
    "early": True,
    "early release": False,
    "early early release": False,
    "early release early release": True,
    "early release blind": True,
    "early release early setup": False,
    "early setup early release": False,
    "drops release": True,
    "fail release": True,
}


@named_rows(("story", "is_spared"), {row[0]: row for row in SPARED.items()})
def test_a_release_earns_one_retest_if_the_fix_may_lie_in_it(story, is_spared):
    kills, revision, _ = play(story)
    assert bool(open_failures(kills, revision)) is is_spared


def test_a_failure_of_an_unknown_release_earns_no_further_retests():
    (first, *later), revision, _ = play("early early release early release")
    assert open_failures([replace(first, revision=Revision()), *later], revision)


def test_a_version_label_fixes_no_failure_from_before_the_stable_hash():
    (failed, *later), revision, _ = play("fail pass release pass")
    kills = [replace(failed, revision=replace(failed.revision, stable_setup="")), *later]
    assert judge_workloads(Running({WEB: revision}), kills, NOW).workloads[0].status == "needsFix"
    past = [summary for each in kills for summary in summarize_kill(each)]
    assert unearned_reasons(CRASH, past, revision, NOW, is_asked=False)


@named_rows(
    ("story", "status"),
    {
        story: (story, status)
        for story, status in {
            "hasty setup unmeasured": "changed",
            "hasty release unmeasured": "changed",
            "drops setup unmeasured": "changed",
            "drops release unmeasured": "needsFix",
            "paged setup healthy": "changed",
            "paged release healthy": "needsFix",
        }.items()
    },
)
def test_a_retest_that_has_to_be_repeated_confirms_no_fix_but_the_repeat_does(story, status):
    web = report(story)
    assert (web.status, web.fixed) == (status, ())
    assert recently_killed(play(story)[0], NOW)[0].confirmed == ()
    web = report(f"{story} pass")
    assert (web.status, [(fix.code, fix.kill) for fix in web.fixed]) == (
        "passed",
        [("dropsConnections", "4")],
    )


def test_a_failure_without_a_setup_is_not_taken_for_that_of_another_kill():
    (passed, failed), revision, _ = play("pass setup fail")
    kills = [passed, replace(failed, revision=Revision())]
    assert judge_workloads(Running({WEB: revision}), kills, NOW).workloads[0].status == "needsFix"
    assert open_failures(kills, revision)
    (failed, blind), revision, _ = play("fail blind setup")
    assert open_failures([replace(failed, revision=Revision()), blind], revision)


def test_many_weaknesses_push_out_no_failure():
    kills, revision, _ = play("crash")
    for number in range(10, 220):
        at, setup = NOW - timedelta(minutes=number), Revision("", f"other {number}")
        kills.append(replace(KILLS["weak"], id=setup.setup, at=at, revision=setup))
    assert open_failures(kills, revision)
