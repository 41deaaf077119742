"""The gauges of workloads and weeks."""

from datetime import datetime, timedelta

from msgspec.structs import replace

from chaosd.evidence.fleet.report import Running, judge_workloads
from chaosd.evidence.fleet.weekly_kills import count_weeks
from chaosd.history.records import Kill
from chaosd.ledger.ledger import UNKNOWN
from chaosd.ledger.shown import Method, Served, ServiceCheck, Shown
from chaosd.outputs.metrics.evidence_series import list_evidence
from chaosd.outputs.metrics.rows import MAX_ROWS, Table
from tests.evidence.kills import DOWN
from tests.evidence.stuck import SENDS, froze
from tests.history.kills import over
from tests.ledger.ledgers import NOW, WEB

type Gauges = dict[str, dict[tuple[str, ...], float]]


def kill(workload: str, failed: int | None, at: datetime = NOW, seconds: int = 20) -> Kill:
    """A kill during which so many of 100 requests failed; None if that was not measured."""
    record = Kill.of(over(at, workload))
    assert record
    check = ServiceCheck(Served.NO if failed else Served.YES, "web", Method.PATH, 100, failed or 0)
    shown = Shown() if failed is None else Shown(checks={workload: check})
    return replace(record, shown=shown, seconds=seconds)


def gauges(workloads: list[str], kills: list[Kill], zone: str = "UTC") -> Gauges:
    evidence = judge_workloads(Running(dict.fromkeys(workloads, UNKNOWN)), kills, NOW)
    listed = list_evidence(evidence, count_weeks(kills, NOW, zone), lambda name: "zz" in name)
    return {
        family.name.removeprefix("chaosd_"): {
            tuple(sample.labels.values()): sample.value for sample in family.samples
        }
        for family in listed.series.families()
    }


def test_the_caps_keep_the_worst_and_the_totals_count_all() -> None:
    sound = [f"shop/Deployment/sound-{number}" for number in range(MAX_ROWS[Table.TESTED] + 2)]
    idle = [f"shop/Deployment/zz-idle-{number}" for number in range(MAX_ROWS[Table.UNTESTED])]
    kills = [*(kill(name, 0) for name in sound), kill(WEB, 0), kill(WEB, 9), kill(WEB, None)]
    series = gauges([*sound, *idle, WEB, "shop/Deployment/zz"], kills)

    web = ("shop", "deployment", "web", "shop", "evict")
    for outcome in ("survived", "failed", "unmeasured"):
        assert series["workload_kills"][*web, outcome] == 1
    assert len(series["workload_tested_timestamp_seconds"]) == MAX_ROWS[Table.TESTED]
    assert len(series["workload_untested"]) == MAX_ROWS[Table.UNTESTED]
    omitted = {table: count for (table,), count in series["rows_omitted"].items() if count}
    assert omitted == {"tested": 3, "untested": 1}
    totals = {status: count for (status,), count in series["workloads"].items()}
    assert (totals["weak"], totals["survived"], totals["untested"]) == (
        1,
        len(sound),
        len(idle) + 1,
    )
    assert sum(totals.values()) == len(sound) + len(idle) + 2


def test_all_gauges_tell_a_recovery_from_a_kill_that_was_not_measured() -> None:
    healthy, unseen = "shop/Deployment/healthy", "shop/Deployment/unseen"
    probed = Shown(checks={healthy: ServiceCheck(Served.YES, "web", Method.PROBE_PATH, 100)})
    kills = [kill(WEB, 0), replace(kill(healthy, 0), shown=probed), kill(unseen, None)]
    series = gauges([WEB, healthy, unseen], kills)
    statuses = {"survived": "passed", "recovered": "recovered", "unmeasured": "unjudged"}
    for outcome, status in statuses.items():
        assert series["workloads"][outcome,] == series["services"][status,] == 1
        assert series["failure_workloads"]["evict", outcome] == 1


def test_a_workload_that_neither_opted_in_nor_was_hit_is_only_counted() -> None:
    series = gauges([WEB, "shop/Deployment/zz", "payroll/Deployment/salaries"], [kill(WEB, 0)])
    assert "salaries" not in str(series)
    assert {labels[2] for labels in series["service_rank"]} == {"web", "zz"}
    assert (series["workloads_unnamed"][()], series["workloads"]["untested",]) == (1, 2)


def test_a_stuck_caller_is_named_only_if_it_has_opted_in() -> None:
    for name, is_named in (("zz-till", True), ("salaries", False)):
        caller = f"payroll/Deployment/{name}"
        stayed = replace(SENDS, workload=caller, has_opted_in=is_named)
        series = gauges([WEB, caller], [replace(froze(1, stayed, workload=WEB), at=NOW)])
        assert (name in str(series)) is is_named
        assert series["services"]["needsFix",] == 1


def test_a_failure_does_not_name_a_caller_that_has_not_opted_in() -> None:
    caller = "payroll/Deployment/salaries"
    stayed = replace(SENDS, workload=caller, has_opted_in=False)
    series = gauges([WEB, caller], [replace(froze(1, stayed, workload=WEB, check=DOWN), at=NOW)])
    assert "198 of 240" in str(series["workload_weakness"])
    assert "salaries" not in str(series)


def test_weaknesses_are_capped_but_all_count_for_their_owner() -> None:
    weak = [f"team-{n % 101}/Deployment/app-{n}" for n in range(MAX_ROWS[Table.WEAKNESSES] + 7)]
    series = gauges(weak, [kill(name, 9) for name in weak])
    assert len(series["workload_weakness"]) == MAX_ROWS[Table.WEAKNESSES]
    assert (series["rows_omitted"]["weaknesses",], series["rows_omitted"]["owners",]) == (7, 1)
    assert series["owner_weaknesses"]["team-0",] == 4


def test_weeks_are_complete_and_begin_on_monday_in_the_configured_zone() -> None:
    sunday_night = datetime.fromisoformat("2026-03-01T23:30:00Z")
    kills = [
        kill(WEB, 7, sunday_night, seconds=50),
        kill(WEB, 0, seconds=10),
        kill(WEB, None, seconds=12),
        kill(WEB, None, NOW - timedelta(weeks=8)),
        kill(WEB, 5, NOW - timedelta(days=89)),  # its week began too long ago to be complete
        replace(kill(WEB, 50), unclear=True),
    ]
    series = gauges([WEB], kills, "Europe/Berlin")
    assert series["week_recovery_seconds"] == {
        ("2026-01-05", "median"): 20,
        ("2026-01-05", "max"): 20,
        ("2026-03-02", "median"): 12,
        ("2026-03-02", "max"): 50,
    }
    assert series["week_requests"] == {("2026-03-02",): 200}
    assert series["week_failed_requests"] == {("2026-03-02",): 7}
    assert series["week_kills"]["2026-01-05", "unmeasured"] == 1
