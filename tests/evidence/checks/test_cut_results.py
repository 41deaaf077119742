"""A cut proves something only if it had an effect, and only about the dependency that it took."""

from datetime import UTC, datetime, timedelta

import pytest
from msgspec.structs import replace

from chaosd.config.model import Action
from chaosd.evidence.assessment import assess
from chaosd.evidence.fleet.progress import Progress
from chaosd.evidence.fleet.report import Running, judge_workloads
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.wording.account import tell
from chaosd.history.records import Kill
from chaosd.history.times import Times
from chaosd.ledger.action_state import CutAim
from chaosd.ledger.cut_shown import CutOff, CutPod
from chaosd.ledger.ledger import UNKNOWN, Ledger, Revision
from chaosd.ledger.shown import Method, Served, ServiceCheck, Shown, Weakness
from chaosd.ledger.witnessed import Witnessed
from chaosd.notify.notifications import SentLog, Situation, pending_notifications
from chaosd.outputs.pages.timeline import build_timeline
from tests.evidence.sparing import open_failures
from tests.support.scenes.cuts import cut_scene
from tests.support.scenes.scene import only
from tests.support.tables import named_rows

WEB, DB = "shop/Deployment/web", "shop/StatefulSet/db"
NOW = datetime(2026, 3, 2, tzinfo=UTC)
HELD = CutOff("dns", packets=9, is_complete=True, well_by=102)
WELL = CutPod(102, well_after=3, requests=20, failed_fast=19)
BY_PATH, READY = ServiceCheck(Served.YES, method=Method.PATH), ServiceCheck(Served.YES)
BROKEN = ServiceCheck(Served.NO, why="the pod was not Ready")
OUTAGE = Witnessed(ok=9, outage=70, outages=((5, 75),), lost=0, is_read_back=True, is_final=True)
UNFELT = replace(OUTAGE, outage=0, outages=())
LAGS = replace(UNFELT, checks_replicas=True, was_unsafe=True, is_safe=False)
CAUGHT_UP = replace(LAGS, is_safe=True)


def cut(workload=WEB, check=BY_PATH, off=HELD, witness=None, **shown):
    witnesses = {workload: witness} if witness else {}
    seen = Shown(checks={workload: check}, cut=off, cut_pod=WELL, witnesses=witnesses, **shown)
    kill = Kill("id", NOW, "cut", Action.CUT, workload, "shop/pod", NOW, "recovered", 42)
    return replace(kill, shown=seen, times=Times(600, hit=2, undone=42))


def with_outages(seconds, *outages):
    return cut(DB, READY, witness=replace(OUTAGE, outage=seconds, outages=outages))


@named_rows(
    ("kill", "outcome"),
    {
        "serves its path": (cut(), Outcome.SURVIVED),
        "only Ready": (cut(check=READY), Outcome.RECOVERED),
        "broken": (cut(check=BROKEN), Outcome.FAILED),
        "no packets": (cut(off=replace(HELD, packets=0)), Outcome.UNMEASURED),
        "broken, no packets": (cut(check=BROKEN, off=replace(HELD, packets=0)), Outcome.UNMEASURED),
        "packets not counted": (cut(off=replace(HELD, packets=None)), Outcome.UNMEASURED),
        "incomplete cut": (cut(off=replace(HELD, is_complete=False)), Outcome.UNMEASURED),
        "witness without data": (cut(WEB, READY, witness=OUTAGE), Outcome.RECOVERED),
        "witness with data": (cut(DB, READY, witness=OUTAGE), Outcome.SURVIVED),
        "standby that its witness can't see": (cut(DB, READY, witness=UNFELT), Outcome.RECOVERED),
        "standby that still lags": (cut(DB, READY, witness=LAGS), Outcome.UNMEASURED),
        "lag, but no data": (cut(witness=LAGS), Outcome.SURVIVED),
        "standby that caught up": (cut(DB, READY, witness=CAUGHT_UP), Outcome.SURVIVED),
        "witness, broken pod": (cut(DB, BROKEN, witness=OUTAGE), Outcome.FAILED),
        "witness, no packets": (
            cut(DB, READY, replace(HELD, packets=0), OUTAGE),
            Outcome.UNMEASURED,
        ),
        "broken, packets not counted": (
            cut(check=BROKEN, off=replace(HELD, packets=None)),
            Outcome.UNMEASURED,
        ),
        "after a rollback": (cut(off=None), Outcome.UNMEASURED),
        "outage past the deadline": (with_outages(105, (5, 110)), Outcome.FAILED),
        "second outage goes on": (with_outages(153, (5, 101), (103, 160)), Outcome.FAILED),
        "new outage much later": (with_outages(14, (5, 15), (130, 134)), Outcome.UNMEASURED),
        "outage partly unlisted": (with_outages(30, (5, 15)), Outcome.UNMEASURED),
        "blip at the deadline": (with_outages(1.2, (101.5, 102.7)), Outcome.UNMEASURED),
        "last outage stands for several": (
            with_outages(6, (1, 2), (11, 12), (21, 22), (31, 32), (41, 110)),
            Outcome.UNMEASURED,
        ),
        "lost write, no packets": (
            cut(DB, READY, replace(HELD, packets=0), replace(OUTAGE, lost=1)),
            Outcome.FAILED,
        ),
    },
)
def test_the_outcome(kill, outcome):
    assert assess(kill).outcome is outcome


@named_rows(
    ("workload", "witness", "unchecked"),
    {
        "no metric safe": (DB, OUTAGE, ["replicas", "reconnecting"]),
        "never felt": (DB, replace(CAUGHT_UP, was_unsafe=False), ["reconnecting"]),
        "no data": (WEB, CAUGHT_UP, ["reconnecting"]),
        "caught up": (DB, CAUGHT_UP, []),
    },
)
def test_a_witness_clears_only_what_it_saw(workload, witness, unchecked):
    spots = assess(cut(workload, READY, witness=witness)).blind_spots
    assert [spot.code for spot in spots] == unchecked


def test_without_a_path_it_says_what_it_could_not_see():
    coverage = assess(cut(check=READY)).describe_coverage()
    assert "reconnecting not checked" in coverage
    assert "name a path that needs dns" in coverage
    assert assess(cut()).blind_spots == ()


@pytest.mark.parametrize(("dependency", "left"), [("dns", 0), ("db:5432", 1)])
def test_only_a_cut_from_the_same_dependency_clears_a_weakness(dependency, left):
    weakness = Weakness("hangsWhileReady", "it hung", dependency="dns")
    first = replace(cut(weaknesses=(weakness,)), at=NOW - timedelta(days=1))
    passed = {replace(weakness, dependency=dependency).key: "none hung"}
    second = cut(off=replace(HELD, dependency=dependency), passed=passed)
    (judged,) = judge_workloads(Running({WEB: UNKNOWN}), [first, second], NOW).workloads
    assert len(judged.weaknesses) == left
    assert judged.by_action[0].latest.count("the cut from") == 1 + left
    assert len(open_failures([replace(cut(check=BROKEN), id="1", at=first.at), second])) == left


@pytest.mark.parametrize(("check", "well"), [(BY_PATH, "by 45.0 s"), (BROKEN, "not by 102 s")])
def test_the_timeline_has_its_end_and_when_the_pod_was_well(check, well):
    rows, _ = build_timeline(cut(check=check), 200, is_measuring=False)
    times = {row.code: row.when for row in rows}
    assert (times["cutEnded"], times["well"]) == ("about 42 s", well)


def test_the_owner_hears_of_each_dependency_separately():
    scene, _ = cut_scene()
    scene.run(150)
    held, now = only(scene), scene.now() + timedelta(minutes=40)

    def messages(dependency, check, sent=()):
        state = replace(held.cut, aim=CutAim(dependency))
        intent = replace(held, cut=state, shown=Shown(checks={WEB: check}, cut_pod=WELL))
        situation = Situation(now, Ledger(outcomes={intent.id: intent}))
        return list(pending_notifications(situation, SentLog({each.key: now for each in sent})))

    sent = messages("dns", BROKEN)
    assert f"kubectl -n shop delete pod {held.victim.name}" in sent[0].text
    assert messages("db:5432", BY_PATH, sent) == []
    later = messages("db:5432", BROKEN, sent) + messages("dns", BY_PATH, sent)
    assert [message.title for message in later] == [
        f"NOT SURVIVED  {WEB}, cut of {held.victim.name} from db:5432",
        f"SURVIVED  {WEB}, cut of {held.victim.name} from dns",
    ]


PROBED = replace(BY_PATH, is_health_check=True)


def test_a_cut_with_a_probes_path_says_that_it_answered():
    assert "The pod answered test requests 3" in tell(cut(check=PROBED)).cost


@named_rows(
    ("failure", "retest", "is_fixed"),
    {
        "readiness, then also its path": (BROKEN, WELL, True),
        "the path needs the dependency": (replace(BY_PATH, served=Served.NO), WELL, True),
        "the path does without it": (replace(BY_PATH, served=Served.NO), CutPod(102, 0), False),
    },
)
def test_a_probes_path_confirms_the_fix_of_a_cut_if_it_sees_as_much(failure, retest, is_fixed):
    failed = replace(cut(check=failure), at=NOW - timedelta(days=1), revision=Revision("1", "a"))
    later = replace(cut(check=PROBED), id="later", revision=Revision("2", "b"))
    later = replace(later, shown=replace(later.shown, cut_pod=retest))
    assert bool(Progress.of_kills(WEB, [failed, later], NOW, later.revision).fixed) is is_fixed
