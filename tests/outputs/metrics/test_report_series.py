"""The gauges of the report by cause, and of each service."""

from collections.abc import Sequence

import pytest
from msgspec.structs import replace
from prometheus_client.parser import text_string_to_metric_families as parse
from prometheus_client.samples import Sample

from chaosd.evidence.fixes.patches import write_container_patch
from chaosd.evidence.fleet.failure_kind_status import Outdated
from chaosd.evidence.fleet.judged_workload import Judgement
from chaosd.evidence.fleet.progress import Fixed, ServiceStatus, ToFix
from chaosd.evidence.fleet.report import Evidence, Running, judge_workloads
from chaosd.evidence.fleet.tally import Tally
from chaosd.evidence.weakness_table import DROPS_CONNECTIONS, LOSES_DATA
from chaosd.ledger.failure_kind import FailureKind
from chaosd.outputs.metrics.exposition import encode
from chaosd.outputs.metrics.overview_series import add_overview
from chaosd.outputs.metrics.rows import MAX_ROWS, MAX_TEXT_LENGTH, Series, Table
from chaosd.outputs.metrics.service_series import add_services
from chaosd.outputs.pages.page import text
from chaosd.reasons import Spared
from tests.evidence import kills, stuck
from tests.ledger.ledgers import NOW, WEB
from tests.outputs.metrics.company import SLEEP

DOCUMENTED_BOUND = 4800
HOSTILE = '"} 1\nchaosd_halted 1\n\\ <script> \x1b[2J \u202e \ud800' + "x" * 1000


def evidence_of(services: Sequence[Judgement]) -> Evidence:
    return judge_workloads(Running({}), (), NOW).only(services)


def scrape(evidence: Evidence) -> dict[str, list[Sample]]:
    series = Series()
    add_overview(series, evidence, {judged.workload for judged in evidence.workloads})
    add_services(series, evidence.workloads)
    families = parse(encode(series.families(), "")[0].decode())
    return {family.name.removeprefix("chaosd_"): family.samples for family in families}


def weak(number: int, chart: str, *to_fix: ToFix) -> Judgement:
    name = f"team-{number}/Deployment/app"
    return Judgement(name, status=ServiceStatus.NEEDS_FIX, chart=chart, to_fix=to_fix)


def tally(kind: FailureKind, survived: int = 0, failed: int = 0, unmeasured: int = 0) -> Tally:
    kills = survived + failed + unmeasured
    return Tally(kind, kills, survived, failed, unmeasured, kills, NOW)


@pytest.mark.slow
def test_the_series_are_bounded_whatever_tenants_write() -> None:
    services = []
    for number in range(10_000):
        to_fix = (ToFix(f"unknown{(number + more) % 80}") for more in range(3))
        service = weak(number, f"{number % 7}{HOSTILE}", *to_fix)
        spared = list(Spared)[number % len(Spared)]
        services.append(replace(service, owner=f"{number}{HOSTILE}", spared=spared))
    gauges = scrape(evidence_of(services))

    samples = [sample for family in gauges.values() for sample in family]
    assert len(samples) <= DOCUMENTED_BOUND
    assert "halted" not in gauges
    for label in {label for sample in samples for label in sample.labels.values()}:
        assert label.isprintable()
        assert len(label.removesuffix("...")) <= MAX_TEXT_LENGTH
    omitted = {sample.labels["table"]: sample.value for sample in gauges["rows_omitted"]}
    assert omitted == {"services": 8500, "causes": 30, "ownerCauses": 1500}
    assert sum(sample.value for sample in gauges["services"]) == len(services)


def test_workloads_that_are_left_out_push_out_no_result() -> None:
    left_out = (
        Judgement(f"previews/Deployment/app-{number}", spared=Spared.NOT_OPTED_IN)
        for number in range(MAX_ROWS[Table.SERVICES])
    )
    witness = Judgement("shop/Deployment/witness", is_witness=True)
    passed = Judgement(WEB, status=ServiceStatus.PASSED)
    first, second, *_ = scrape(evidence_of([*left_out, witness, passed]))["service_rank"]
    assert (first.labels["workload"], first.value) == ("web", 1)
    assert second.labels["why"] == "A service not opted in"


def test_each_kind_of_failure_has_its_own_result() -> None:
    service = Judgement(
        WEB,
        by_action=(
            tally(FailureKind.EVICT, survived=11, failed=1),
            tally(FailureKind.CRASH, survived=1, unmeasured=3),
            tally(FailureKind.DRAIN, unmeasured=2),
            replace(tally(FailureKind.CUT, unmeasured=1), only_recovered=1),
            tally(FailureKind.REBOOT, failed=1),
        ),
        changed=(Outdated(FailureKind.FREEZE, NOW, "id"),),
        fixed=(Fixed(DROPS_CONNECTIONS, FailureKind.EVICT, NOW, "id"),),
    )
    [row] = scrape(evidence_of([service]))["service_rank"]
    expected = {
        "evict": "failed 1 of 12, fixed since",
        "crash": "survived 1 of 1",
        "freeze": "changed since",
        "drain": "not measured",
        "other_failures": "reboot: failed 1 of 1; cut: recovered 1 of 1",
    }
    assert {name: row.labels[name] for name in expected} == expected


def test_a_cause_has_the_title_of_its_fix_and_no_patch() -> None:
    patched = ToFix(DROPS_CONNECTIONS, remedy=write_container_patch("main", SLEEP))
    series = scrape(evidence_of([weak(1, "base", patched), weak(2, "base", patched)]))
    [cause] = series["cause_rank"]
    assert cause.labels["fix"] == "Add a preStop sleep"
    assert "lifecycle" not in str(series)


def test_the_notes_are_sentences_of_the_report() -> None:
    changed = Judgement(WEB, status=ServiceStatus.CHANGED, to_retest=(ToFix(LOSES_DATA),), risks=1)
    witness = Judgement("shop/Deployment/witness", is_witness=True)
    evidence = evidence_of([changed, replace(changed, workload=f"{WEB}-2"), witness])
    evidence = replace(evidence, unchecked=("budgets",), since=NOW)
    report = " ".join(text("report.txt", NOW, "UTC", {"evidence": evidence}).split())
    notes = [sample.labels["note"] for sample in scrape(evidence)["note_rank"]]
    assert len(notes) == 6
    notes.remove("Not counted, as test clients: 1 workload.")  # only the report names it
    assert sorted(notes, key=report.index) == notes


def test_a_callers_cause_and_its_fix_count_once_and_for_its_owner() -> None:
    freezes = [stuck.froze(2, stuck.SENDS), stuck.froze(1, stuck.LETS_GO)]
    before, after = (scrape(judge_workloads(Running({}), freezes[:n], kills.NOW)) for n in (1, 2))
    assert [each.labels["owner"] for each in before["owner_cause_services"]] == ["front"]
    assert before["cause_rank"][0].labels["affected"] == stuck.FRONTEND
    assert (before["fixed_services"][0].value, after["fixed_services"][0].value) == (0, 1)
