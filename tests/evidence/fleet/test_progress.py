"""Only a kill confirms a fix."""

from datetime import timedelta

import pytest
from msgspec.structs import replace

from chaosd.config.model import Action
from chaosd.evidence.fleet.progress import ServiceStatus
from chaosd.evidence.fleet.report import Profile, Running, judge_workloads
from chaosd.history.records import Sum
from chaosd.ledger.ledger import UNKNOWN, Revision
from chaosd.ledger.shown import CheckCause, Method, Served, ServiceCheck, Weakness
from chaosd.ledger.witnessed import Loss
from tests.evidence.findings import drops, showed
from tests.evidence.kills import DOWN, KEPT, NEW, NOW, OLD, WEB, kill
from tests.outputs.witness_stories import LOST, SLOW, SOUND
from tests.support.tables import named_rows

PATCHED = Revision("6", "bbbb")
DROPS = "dropsConnections"
FAILED = showed(20, drops(), check=DOWN)
LOSS = showed(20, witnessed=LOST, with_data=(WEB,))
TOO_SLOW = showed(20, witnessed=SLOW, with_data=(WEB,))
CONNECTED = replace(KEPT, method=Method.CONNECTIONS)
EARLY = Weakness("readyTooEarly", "it answered 503")
HOOK = Weakness("preStopUsesGracePeriod", "it sleeps")


def evidence_of(kills, revision, **more):
    return judge_workloads(Running({WEB: revision}, **more), kills, NOW)


def retest(revision=PATCHED, *weaknesses, days=5, **more):
    return showed(days, *weaknesses, revision=revision, **more)


CONFIRMED = retest(passed=[DROPS])


@named_rows(
    ("kills", "revision", "status", "to_fix", "fixed"),
    {
        "a weakness explains the failure": ([FAILED], OLD, "needsFix", [DROPS], []),
        "only changed": ([FAILED], PATCHED, "changed", [], []),
        "confirmed": ([FAILED, CONFIRMED], PATCHED, "passed", [], [DROPS]),
        "not looked for": ([FAILED, retest()], PATCHED, "changed", [], []),
        "inconclusive": (
            [FAILED, replace(CONFIRMED, verdict="inconclusive")],
            *(PATCHED, "changed", [], []),
        ),
        "still there": ([FAILED, retest(PATCHED, drops())], PATCHED, "needsFix", [DROPS], []),
        "back again": (
            [FAILED, CONFIRMED, retest(PATCHED, drops(), days=1)],
            *(PATCHED, "needsFix", [DROPS], []),
        ),
        "rolled back": ([FAILED, CONFIRMED], OLD, "needsFix", [DROPS], []),
        "rolled back after it came again": (
            [FAILED, CONFIRMED, retest(PATCHED, drops(), days=2), retest(days=1, passed=[DROPS])],
            *(OLD, "needsFix", [DROPS], []),
        ),
        "lucky after a rollback": (
            [showed(20, check=DOWN), retest(days=10), retest(OLD)],
            *(OLD, "needsFix", ["notServed"], []),
        ),
        "only one of two failures is explained": (
            [showed(30, check=DOWN), FAILED, retest(NEW, passed=[DROPS])],
            *(NEW, "needsFix", ["notServed"], [DROPS]),
        ),
        "a weakness that fails no new connection": (
            [showed(20, HOOK, check=DOWN)],
            *(OLD, "needsFix", [HOOK.code, "notServed"], []),
        ),
        "a custom kind": (
            [replace(FAILED, revision=UNKNOWN), retest(UNKNOWN, passed=[DROPS])],
            *(UNKNOWN, "passed", [], [DROPS]),
        ),
        "a queue without a volume has lost its witness": (
            [showed(20, witnessed=LOST), retest()],
            *(PATCHED, "changed", [], []),
        ),
        "the witness no longer reads back": (
            [showed(20, witnessed=LOST), retest(witnessed=replace(LOST, lost=None))],
            *(PATCHED, "changed", [], []),
        ),
        "the path that showed a weakness was removed": (
            [showed(20, EARLY), retest(passed=[EARLY.code], check=CONNECTED)],
            *(PATCHED, "changed", [], []),
        ),
        "the Service was removed": (
            [
                showed(20, check=replace(DOWN, method=Method.ENDPOINTS)),
                retest(check=ServiceCheck(Served.NO_SERVICE)),
            ],
            *(PATCHED, "changed", [], []),
        ),
        "a probe failed in the retest": (
            [showed(20, check=DOWN), retest(failed_probes=("errors",))],
            *(PATCHED, "changed", [], []),
        ),
        "the path was removed in a release": (
            [showed(20, EARLY), retest(NEW, passed=[EARLY.code], check=CONNECTED)],
            *(NEW, "needsFix", [EARLY.code], []),
        ),
        "another port was checked": (
            [
                showed(20, drops(), check=replace(DOWN, port="http")),
                retest(passed=[DROPS], check=replace(KEPT, port="admin", unchecked=("http",))),
            ],
            *(PATCHED, "changed", [], []),
        ),
        "the port left the Service": (
            [
                showed(20, drops(), check=replace(DOWN, port="http", unchecked=("admin",))),
                retest(passed=[DROPS], check=replace(KEPT, port="admin")),
            ],
            *(PATCHED, "changed", [], []),
        ),
        "the port got a name": (
            [
                showed(20, drops(), check=replace(DOWN, port="80")),
                retest(passed=[DROPS], check=replace(KEPT, port="http")),
            ],
            *(PATCHED, "passed", [], [DROPS]),
        ),
        "another Service in the same setup": (
            [
                showed(20, drops(), check=replace(KEPT, port="http")),
                retest(NEW, passed=[DROPS], check=replace(KEPT, service="admin", port="http")),
            ],
            *(NEW, "needsFix", [DROPS], []),
        ),
        "disproved, and changed again": (
            [showed(20, check=DOWN), retest(days=10), retest(PATCHED, drops(), check=DOWN)],
            *(Revision("7", "cccc"), "changed", [], []),
        ),
        "forgiven": ([showed(20), kill(5, None, verdict="forgiven")], OLD, "unjudged", [], []),
        "fixed in code": ([FAILED, retest(NEW, passed=[DROPS])], NEW, "passed", [], [DROPS]),
        "lucky": ([FAILED, retest(OLD, passed=[DROPS])], OLD, "needsFix", [DROPS], []),
        "lucky after a release": (
            [showed(20, check=DOWN), retest(NEW)],
            *(NEW, "needsFix", ["notServed"], []),
        ),
        "another kind of failure": (
            [showed(20, check=DOWN, action=Action.CRASH), retest()],
            *(PATCHED, "changed", [], []),
        ),
        "the path was removed": (
            [showed(20, check=replace(DOWN, method=Method.PATH)), retest(check=CONNECTED)],
            *(PATCHED, "changed", [], []),
        ),
        "the witness was removed": ([LOSS, retest(with_data=(WEB,))], PATCHED, "changed", [], []),
        "no write is lost any more": (
            [LOSS, retest(with_data=(WEB,), witnessed=replace(LOST, lost=0))],
            *(PATCHED, "passed", [], ["losesData"]),
        ),
        "the tolerance was raised": (
            [TOO_SLOW, retest(with_data=(WEB,), witnessed=replace(SLOW, tolerance=90))],
            *(PATCHED, "changed", [], []),
        ),
        "the outage also fits the old tolerance": (
            [TOO_SLOW, retest(with_data=(WEB,), witnessed=replace(SOUND, tolerance=90))],
            *(PATCHED, "passed", [], ["longOutage"]),
        ),
        "it recovers again": ([kill(20, None), retest()], PATCHED, "passed", [], ["notRecovered"]),
        "a longer grace period": (
            [showed(20, HOOK), retest(passed=["ignoresSigterm"])],
            *(PATCHED, "passed", [], [HOOK.code]),
        ),
        "changed after a pass": ([showed(20)], PATCHED, "untested", [], []),
    },
)
def test_only_a_kill_that_could_have_shown_it_confirms_a_fix(
    kills, revision, status, to_fix, fixed
):
    evidence = evidence_of(kills, revision)
    (web,) = evidence.workloads
    assert web.status == status
    assert [each.code for each in web.to_fix] == to_fix
    assert [each.code for each in web.fixed] == fixed
    assert bool(web.weaknesses) == bool(to_fix)
    assert evidence.overview.fixed == len(fixed)


def test_a_fix_is_news_for_thirty_days():
    kills = [showed(50, drops()), retest(days=31, passed=[DROPS])]
    assert evidence_of(kills, PATCHED).overview.fixed == 0


@pytest.mark.parametrize("days", [20, 100])
def test_lost_data_stays_until_it_is_forgiven(days):
    loss = showed(days, witnessed=LOST, with_data=(WEB,))
    (web,) = evidence_of([loss], OLD, losses={WEB: Loss(loss.at, 3)}).workloads
    assert web.status is ServiceStatus.NEEDS_FIX
    assert [each.code for each in (*web.to_fix, *web.weaknesses)] == ["losesData"] * 2
    (forgiven,) = evidence_of([loss], OLD).workloads
    assert bool(forgiven.to_fix) is (days < 90)


def test_a_change_does_not_hide_lost_data():
    assert evidence_of([LOSS], PATCHED).overview.old_losses == (WEB,)


@named_rows(
    ("last", "code"),
    {
        "a worker": (showed(1, check=ServiceCheck(Served.NO_SERVICE)), "noService"),
        "a database": (showed(1, with_data=(WEB,), check=CONNECTED), "noWitness"),
        "a mesh": (
            showed(1, check=ServiceCheck(Served.YES, "web", Method.ENDPOINTS)),
            "onlyEndpoints",
        ),
        "a mesh and an invalid path": (
            showed(
                1,
                check=ServiceCheck(
                    Served.YES, "web", Method.ENDPOINTS, cause=CheckCause.OWNERS_PATH
                ),
            ),
            "onlyEndpoints",
        ),
        "no check": (kill(1), "notMeasured"),
        "a probe": (showed(1, failed_probes=("errors",)), "probeFailed"),
    },
)
def test_a_recovery_alone_is_no_pass(last, code):
    overview = evidence_of([last], OLD).overview
    assert (overview.counts.passed, overview.counts.unjudged) == (0, 1)
    assert [group.code for group in overview.unjudged] == [code]


LETTERS = dict(zip(ServiceStatus, "XCPRJu?", strict=True))
LONG_AGO = int((NOW - timedelta(days=150)).timestamp())


@named_rows(
    ("kills", "more", "weeks"),
    {
        "found and fixed": ([FAILED, CONFIRMED], {}, "uuuuuuuuuuXXPP"),
        "changed": ([FAILED], {}, "uuuuuuuuuuXXXC"),
        "tested before the 90 days": ([showed(95), CONFIRMED], {}, "????????????PP"),
        "its test expired": (
            [],
            {"sums": {WEB: Sum(1, 1, 0, 1, 1, 0, LONG_AGO)}},
            "????" + "u" * 10,
        ),
        "new": ([], {"profiles": {WEB: Profile(NOW - timedelta(days=10))}}, "-----------uuu"),
    },
)
def test_past_weeks_say_only_what_is_known(kills, more, weeks):
    counted = evidence_of(kills, PATCHED, **more).overview.weeks
    letters = ("".join(LETTERS[each] * week.counts[each] for each in LETTERS) for week in counted)
    assert "".join(letter or "-" for letter in letters) == weeks
