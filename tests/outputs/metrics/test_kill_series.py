"""Recent kills by name, as Prometheus scrapes them."""

from collections.abc import Iterable
from datetime import datetime, timedelta

import pytest
from msgspec.structs import replace
from prometheus_client.metrics_core import Metric
from prometheus_client.openmetrics.parser import text_string_to_metric_families

from chaosd.config.model import Action, TargetKind
from chaosd.evidence.fixes.patches import write_container_patch
from chaosd.evidence.fleet.judged_workload import Judgement
from chaosd.ledger.ledger import Intent, Ledger, Result, StepState, Undo, Verdict, Victim
from chaosd.ledger.shown import Method, Served, ServiceCheck, Shown, Weakness
from chaosd.outputs.metrics.evidence_series import EvidenceSeries
from chaosd.outputs.metrics.kill_series import list_kills
from chaosd.outputs.metrics.owner_index import OwnerIndex
from chaosd.outputs.metrics.rows import MAX_ROWS, Series, Table, weakness_labels
from chaosd.victims.target import Recovery, Struck
from tests.history.kills import over
from tests.ledger.ledgers import API, NOW, WEB, intent
from tests.outputs.scene import START, Scene, configuration, policy

AT = "chaosd_kill_timestamp_seconds"
OUTCOME = "chaosd_kill_outcome_timestamp_seconds"
type Row = tuple[dict[str, str], float]


def rows_of(name: str, families: Iterable[Metric]) -> list[Row]:
    samples = (sample for family in families if family.name == name for sample in family.samples)
    return [(sample.labels, sample.value) for sample in samples]


def scraped(scene: Scene, name: str) -> list[Row]:
    text = scene.metrics.render("application/openmetrics-text; version=1.0.0")[0].decode()
    families = text_string_to_metric_families(text)  # type: ignore[no-untyped-call]
    return rows_of(name, families)


def listed(name: str, *intents: Intent, now: datetime = NOW + timedelta(hours=1)) -> list[Row]:
    ledger = Ledger(
        intents={kill.id: kill for kill in intents if not kill.closed_at},
        outcomes={kill.id: kill for kill in intents if kill.closed_at},
    )
    families = list_kills(ledger, now, OwnerIndex()).families()
    return rows_of(name, families)


def standing(scene: Scene) -> tuple[str, str, str]:
    [(labels, seen_at)] = scraped(scene, OUTCOME)
    assert seen_at == scene.time.now().timestamp()
    return labels["verdict"], labels["state"], labels["outcome"]


def test_a_kill_keeps_one_row_while_its_outcome_changes() -> None:
    scene = Scene(configuration(policy(deadline=timedelta(seconds=20))))
    scene.attempt()
    scene.watch(1, whole=False)
    [(labels, at)] = first = scraped(scene, AT)
    assert at == START.timestamp()
    assert labels == {
        "kill_id": next(iter(scene.context.open_intents())),
        "namespace": "shop",
        "workload_type": "deployment",
        "workload": "web",
        "primary": "true",
        "policy": "web",
        "target": "pod",
        "action": "evict",
        "victim": "web-7f9c-x2k4p",
        "victim_node": "node-2",
    }
    assert standing(scene) == ("pending", "recovering", "pending")
    scene.watch(25, whole=False)
    assert standing(scene) == ("notRecovered", "down", "failed")
    scene.watch(2)
    assert standing(scene) == ("notRecovered", "back", "failed")
    assert scraped(scene, AT) == first
    assert scraped(scene, "chaosd_kill_recovery_seconds") == []


def test_a_workload_that_is_deleted_while_down_is_not_back() -> None:
    scene = Scene(configuration(policy(deadline=timedelta(seconds=20))))
    scene.attempt()
    scene.watch(25, whole=False)
    scene.pods.recovery = Recovery(whole=False, closed=True)
    for _ in range(30):  # what is down is read less often
        scene.time.passes(1)
        scene.lead.step()
        scene.observe()
    assert standing(scene) == ("notRecovered", "unknown", "failed")


def test_only_the_leader_lists_kills_and_a_new_process_lists_the_same() -> None:
    first = Scene()
    first.attempt()
    first.watch(3)
    rows = scraped(first, AT)
    assert len(rows) == 1
    second = Scene()
    second.ledger.document = first.ledger.document
    second.observe()
    assert scraped(second, AT) == rows
    first.context.leader.entry = None
    first.observe()
    assert scraped(first, AT) == []


@pytest.mark.parametrize("how", ["dry run", "refused"])
def test_an_attempt_that_touched_nothing_is_not_listed(how: str) -> None:
    scene = Scene(configuration(policy(dry_run=how == "dry run")))
    scene.pods.struck = Struck(StepState.REFUSED)
    scene.attempt()
    scene.watch(1)
    assert scene.context.store.newest().ledger.outcomes
    assert scraped(scene, AT) == []
    assert scene.value("chaosd_rows_omitted", table="kills") == 0


def test_an_unanswered_request_is_listed_only_once_it_stays_unclear() -> None:
    assert listed(AT, intent()) == []
    [(labels, _)] = listed(OUTCOME, intent(result=Result.UNCLEAR, closed_at=NOW))
    assert (labels["verdict"], labels["outcome"]) == ("unclear", "inconclusive")


def test_a_recovery_is_no_survival_until_serving_was_measured() -> None:
    kill = over(NOW)
    [(waiting, _)] = listed(OUTCOME, kill, now=NOW + timedelta(seconds=21))
    [(later, _)] = listed(OUTCOME, kill)
    assert (waiting["outcome"], later["outcome"]) == ("pending", "unmeasured")
    assert listed("chaosd_kill_failed_requests", kill) == []


def test_each_workload_of_a_drain_has_its_own_row_and_outcome() -> None:
    checks = {
        WEB: ServiceCheck(Served.YES, "web", Method.PATH, tries=90, failed=1),
        API: ServiceCheck(Served.NO, "api", Method.PATH, tries=90, failed=30),
    }
    drain = replace(
        over(NOW, "Node/n1"),
        target=TargetKind.NODE,
        action=Action.DRAIN,
        victim=Victim("", "n1", "uid", "1", kind="Node"),
        undo=Undo("n1", "uid", "x", NOW),
        took={WEB: ("web-1", "web-2"), API: ("api-1",)},
        shown=Shown(checks=checks),
    )
    names = ("namespace", "workload", "primary", "victim_node", "pods", "outcome", "weakness")
    assert [tuple(labels[name] for name in names) for labels, _ in listed(OUTCOME, drain)] == [
        ("", "n1", "true", "n1", "", "failed", "notServed"),
        ("shop", "web", "false", "n1", "web-1,web-2", "survived", ""),
        ("shop", "api", "false", "n1", "api-1", "failed", "notServed"),
    ]
    assert [count for _, count in listed("chaosd_kill_failed_requests", drain)] == [31, 1, 30]


def test_the_cap_keeps_unrecovered_and_newest_kills() -> None:
    cap = MAX_ROWS[Table.KILLS]
    kills = [over(NOW - timedelta(minutes=number)) for number in range(cap + 4)]
    down = replace(over(NOW - timedelta(days=3)), verdict=Verdict.NOT_RECOVERED, closed_at=None)
    ids = {labels["kill_id"] for labels, _ in listed(AT, *kills, down)}
    assert ids == {kill.id for kill in (down, *kills[: cap - 1])}
    assert listed("chaosd_rows_omitted", *kills, down) == [({"table": "kills"}, 5)]


def test_any_owner_can_be_scraped() -> None:
    scene = Scene()
    scene.attempt()
    scene.watch(1)
    owner = 'Zoë "a\\b"\n\ud800' + "x" * 1000
    scene.metrics.record_evidence(
        EvidenceSeries(Series(), OwnerIndex([Judgement(WEB, owner=owner)]))
    )
    [(labels, _)] = scraped(scene, OUTCOME)
    assert labels["owner"].startswith('Zoë "a\\b"  xxx')
    assert len(labels["owner"]) < 260


@pytest.mark.parametrize(
    ("code", "fix"),
    [("noReadyEndpoint", "Keep a second pod Ready"), ("no-readiness", f"see chaosd report {WEB}")],
    ids=["weakness", "risk"],
)
def test_a_fix_is_only_a_title(code: str, fix: str) -> None:
    patch = write_container_patch("app", {"startupProbe": {"httpGet": {"path": "/?key=hunter2"}}})
    labels = weakness_labels(Weakness(code, "seen", patch), WEB)
    assert labels == {"weakness": code, "problem": "seen", "fix": fix}
