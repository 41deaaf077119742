"""The plot shows what the report said then, also after the kills behind it have expired."""

from datetime import timedelta
from random import Random

import pytest

from chaosd.api_client.documents import RISKS_NAME, HistoryDocument
from chaosd.calls import CallFailed
from chaosd.evidence.fleet.judged_workload import Judgement
from chaosd.evidence.fleet.progress import ServiceStatus
from chaosd.evidence.fleet.report import Running, judge_workloads
from chaosd.evidence.fleet.status_log import MAX_SERVICES, Recorded, StatusLog
from chaosd.findings import Risks
from chaosd.ledger.ledger import Revision
from chaosd.risks.night import Night
from chaosd.risks.status_recorder import StatusRecorder
from tests.daemon.served import FILE, served
from tests.evidence.findings import drops, showed
from tests.evidence.kills import NOW, OLD, WEB
from tests.risks.scans import DUE, watching
from tests.support.sandbox import Rule

DAY = timedelta(days=1)


def play(kills, nights):
    """The log after these nights, each given as days ago."""
    log = StatusLog()
    for days in nights:
        now = NOW - days * DAY
        judged = report(kills, log, now).workloads
        log = log.updated(judged, now, "UTC")
        log = Night.read(Night(statuses=log).encode()).statuses
    return log


def report(kills, log, now=NOW):
    known = [kill for kill in kills if kill.at <= now]
    return judge_workloads(Running({WEB: OLD}, statuses=log), known, now)


def needing_a_fix(kills, log):
    return "".join(str(week.counts.needs_fix) for week in report(kills, log).overview.weeks)


@pytest.mark.parametrize("nights", [range(130, 0, -1), [100, 100, 30], [100, 30, 40]])
def test_an_old_finding_stays_in_its_weeks(nights):
    """Also with missed nights, a repeat, and a clock that is set back."""
    kills = [showed(120, drops()), showed(50, drops()), showed(12, passed=["dropsConnections"])]
    assert needing_a_fix(kills, StatusLog()) == "00000011111000"
    assert needing_a_fix(kills, play(kills, nights)) == "11111111111000"


def test_the_log_is_bounded():
    flapping = [
        showed(days, drops()) if days % 2 else showed(days, passed=["dropsConnections"])
        for days in range(200)
    ]
    assert len(play(flapping, range(199, 0, -10)).services[WEB].changes) <= 14
    names = (f"a/Deployment/w{number}" for number in range(MAX_SERVICES + 1))
    many = (Judgement(name, status=ServiceStatus.PASSED) for name in names)
    assert len(StatusLog().updated(many, NOW, "UTC").services) == MAX_SERVICES


def test_a_service_that_is_scaled_to_zero_keeps_its_past():
    log = play([showed(5)], [1])
    assert log.updated([], NOW, "UTC").services == log.services != {}
    assert log.updated([], NOW + 90 * DAY, "UTC").services == {}


def test_a_failed_retest_ends_the_wait_for_it():
    kills = [showed(50, drops(), revision=Revision("1", "before")), showed(20, drops())]
    assert needing_a_fix(kills, play(kills, [40])) == "00000010001111"


def test_after_a_night_in_the_future_the_kills_still_tell_the_past():
    kills = [showed(50, drops()), showed(12, passed=["dropsConnections"])]
    assert needing_a_fix(kills, play(kills, [5, -80, 1])) == "00000011111000"


@pytest.mark.slow
def test_long_names_cost_some_statuses_and_no_findings():
    names = (Random(number).randbytes(240).hex() for number in range(MAX_SERVICES))
    log = StatusLog(dict.fromkeys(names, Recorded(1, ((1, "passed"),))))
    night = Night.read(Night(found=Risks(at=NOW), statuses=log).encode())
    assert night.found.at == NOW
    assert 0 < len(night.statuses.services) < MAX_SERVICES


def test_findings_that_are_too_large_cost_no_status():
    log = play([showed(5)], [1])
    huge = Risks(unread=(Random(0).randbytes(1_100_000).hex(),))
    assert Night.read(Night(found=huge, statuses=log).encode()) == Night(statuses=log)


def test_a_status_of_a_later_release_is_not_known():
    (change,) = StatusLog({WEB: Recorded(1, ((1, "splendid"),))}).correct(WEB, ())
    assert change.status is ServiceStatus.FORGOTTEN


def test_it_records_once_a_night_beside_the_scan(tmp_path):
    with served(tmp_path, f"seed: x\n{FILE}", at=DUE + timedelta(minutes=1)) as daemon:
        daemon.ready()
        context, api = daemon.daemon.context, daemon.daemon.connection.api
        daemon.until(lambda: context.leading, "it leads")
        document = HistoryDocument(api, "chaosd", RISKS_NAME)
        earlier = StatusLog({WEB: Recorded(int((DUE - DAY).timestamp()), ((1, "passed"),))})
        document.create(Night(statuses=earlier).encode(), {})
        watching(daemon).step()

        faults = daemon.site.server.api.faults
        faults.add(Rule("status", path="/statefulsets$", status=500))
        recorder = StatusRecorder(context, api, "chaosd")
        with pytest.raises(CallFailed):
            recorder.step()
        faults.clear()
        recorder.step()
        faults.add(Rule("status", path="/statefulsets$", status=403))
        StatusRecorder(context, api, "chaosd").step()
        faults.clear()
        assert Night.read(document.read().text).statuses == earlier

        StatusRecorder(context, api, "chaosd").step()
        night = Night.read(document.read().text)
        assert night.found.at is not None
        assert [status for _, status in night.statuses.services[WEB].changes] == [
            "passed",
            "untested",
        ]
