"""Each alert fires when it should, and does not when it should not."""

from pathlib import Path

import pytest

from tests.tools.monitoring.etcd_cases import ETCD_CASES
from tests.tools.monitoring.freeze_cases import FREEZE_CASES
from tests.tools.monitoring.prometheus import rules_hold, run
from tests.tools.monitoring.rules import Case, Fires, alerts, document
from tools.monitoring.files import ALERTS

RUNBOOKS = Path(__file__).parents[3] / "docs" / "runbooks"

# Two processes, of which one leads.
PAIR = {'leader{pod="a"}': "1x60", 'leader{pod="b"}': "0x60"}


def live(days: int, **changes: str) -> dict[str, str]:
    """A live policy that is open and expected to kill each hour, at steps of 5 minutes."""
    n = days * 288
    plain = {
        "window_open": f"1x{n}",
        "dry_run": f"0x{n}",
        "paused": f"0x{n}",
        "expected_kill_interval_seconds": f"3600x{n}",
        "candidates": f"4x{n}",
    }
    result = {
        f'{name}{{policy="web"{_EXTRA.get(name, "")}}}': values
        for name, values in {**plain, **changes}.items()
        if name != "halted"
    }
    return {**result, 'halted{source="command"}': changes.get("halted", f"0x{n}")}


_EXTRA = {"candidates": ', reason="eligible"'}


def silent(about: int) -> Fires:
    return Fires(
        "Policy web of chaosd kills nothing",
        f"Policy web is active and should have killed about {about} times by now, but has"
        " not killed once.",
        {"policy": "web"},
    )


def unable(reason: str, minutes: int, pod: str = "a") -> dict[str, str]:
    """A process that can't kill for some minutes, and has never counted candidates."""
    can_kill = f'can_kill{{pod="{pod}", reason="{reason}"}}'
    return {**PAIR, 'dry_run{policy="web"}': "0x60", can_kill: f"0x{minutes} stale"}


UNABLE = Fires(
    "Policy web of chaosd kills nothing",
    "Policy web has been unable to run for 15 minutes: chaosd's configuration differs from its"
    " ConfigMap, or chaosd lacks a permission or can't read or write something."
    " `chaosd status` says which.",
    {"policy": "web"},
)


def budget(about: int) -> Fires:
    return Fires(
        "Disruption budgets refuse every kill of policy web",
        f"In a day, PodDisruptionBudgets refused about {about} attempts of policy web, and"
        " none succeeded. Such a budget also blocks node drains and upgrades.",
        {"policy": "web"},
    )


SKIPS = 'skips_total{policy="web", reason="disruptionBudget"}'
FOUND = 'candidates{policy="web", reason="eligible"}'
NOT_FOUND = 'skips_total{policy="web", reason="noCandidate"}'
NOBODY = Fires(
    "Policy web of chaosd finds nothing to kill",
    "No attempt of policy web has found anything that it may kill. Often a label or a"
    " namespace was renamed.",
    {"policy": "web"},
)


def lost(dry_run: int = 0) -> dict[str, str]:
    """A policy whose attempts find nobody, every ten minutes."""
    return {
        FOUND: "0x999",
        NOT_FOUND: "0+1x999",
        'window_open{policy="web"}': "1x999",
        'expected_kill_interval_seconds{policy="web"}': "600x999",
        'dry_run{policy="web"}': f"{dry_run}x999",
    }


GETS = 'api_requests_total{verb="get", resource="pods", code="200"}'
DENIED = 'api_requests_total{verb="get", resource="pods", code="403"}'
EVICTIONS = 'api_requests_total{verb="create", resource="pods/eviction", code="429"}'
LOST = 'data_lost_writes{namespace="shop", workload_type="statefulset", workload="db", owner="dba"}'


def failed_kill(pod: str, result: str = "notSurvived", namespace: str = "namespace") -> str:
    """The series of a failure, as one leader serves it."""
    return (
        f'failed_kill_timestamp_seconds{{{namespace}="shop", workload_type="deployment",'
        f' workload="web", owner="store", policy="p", kill_id="k1", result="{result}",'
        f' pod="{pod}"}}'
    )


def kill_failed(workload: str, verb: str, labels: dict[str, str]) -> Fires:
    return Fires(
        f"{workload} failed a chaosd kill",
        f"It did not {verb} a test by policy p. The same can happen in a real failure. `chaosd"
        " report WORKLOAD` says what to fix, and the status page has the timeline at /kills/k1.",
        {"policy": "p", "kill_id": "k1", **labels},
    )


WEB = {"namespace": "shop", "workload_type": "deployment", "workload": "web", "owner": "store"}
WEB_FAILED = kill_failed("shop/deployment/web", "survive", {**WEB, "result": "notSurvived"})
TWO_LEADERS = {failed_kill("a"): "_ 60x9 stale", failed_kill("b"): "_x30 60x60"}
NODE = {"workload_type": "node", "workload": "n1", "result": "notRecovered"}

CASES = (
    Case("between two leaders", "ChaosdKillFailed", TWO_LEADERS, "25m", WEB_FAILED),
    Case("the next leader", "ChaosdKillFailed", TWO_LEADERS, "60m", WEB_FAILED),
    Case("an hour later", "ChaosdKillFailed", TWO_LEADERS, "61m"),
    Case("a loss has its own", "ChaosdKillFailed", {failed_kill("a", "lostData"): "0x9"}, "5m"),
    Case(
        "without honor_labels",
        "ChaosdKillFailed",
        {failed_kill("a", namespace="exported_namespace"): "0x9"},
        "5m",
        WEB_FAILED._replace(labels={**WEB_FAILED.labels, "exported_namespace": "shop"}),
    ),
    Case(
        "a node",
        "ChaosdKillFailed",
        {
            'failed_kill_timestamp_seconds{workload_type="node", workload="n1", policy="p",'
            ' kill_id="k1", result="notRecovered"}': "0x9"
        },
        "5m",
        kill_failed("node/n1", "recover in time from", NODE),
    ),
    Case(
        "never there",
        "ChaosdAbsent",
        {},
        "11m",
        Fires(
            "chaosd is not running",
            "Prometheus has not scraped chaosd for 10 minutes. Nothing is killed, but earlier "
            "kills are not watched either.",
            base={},
        ),
    ),
    Case("there", "ChaosdAbsent", {'build_info{version="1"}': "1x60"}, "30m"),
    Case("a rollout", "ChaosdAbsent", {'build_info{version="1"}': "1x5 stale 1x20"}, "12m"),
    Case(
        "nobody leads",
        "ChaosdNoLeader",
        {'leader{pod="a"}': "1x5 0x30", 'leader{pod="b"}': "0x40"},
        "15m",
        Fires(
            "chaosd has no leader",
            "chaosd is running, but has had no leader for 5 minutes. Nothing is killed, and "
            "earlier kills are not watched.",
        ),
    ),
    Case("one leads", "ChaosdNoLeader", PAIR, "30m"),
    Case("a change", "ChaosdNoLeader", {'leader{pod="a"}': "1x5 0x3 1x30"}, "12m"),
    Case(
        "the ledger is the cause",
        "ChaosdNoLeader",
        {'leader{pod="a"}': "1x5 0x30", "ledger_usable": "1x5 0x30"},
        "20m",
    ),
    Case(
        "bad in one",
        "ChaosdConfigurationInvalid",
        {'configuration_valid{pod="a"}': "1x9", 'configuration_valid{pod="b"}': "0x9"},
        "6m",
        Fires(
            "The chaosd configuration is invalid",
            "The configuration has had errors for 5 minutes. Nothing new is killed until "
            "they are corrected. `chaosd check FILE` lists them.",
        ),
    ),
    Case("good", "ChaosdConfigurationInvalid", {"configuration_valid": "1x30"}, "30m"),
    Case("mended", "ChaosdConfigurationInvalid", {"configuration_valid": "0x3 1x30"}, "9m"),
    Case(
        "gone",
        "ChaosdLedgerUnusable",
        {"ledger_usable": "1x2 0x30"},
        "9m",
        Fires(
            "chaosd can't use its ledger",
            "The ledger has been unusable for 5 minutes. Nothing is "
            "killed, and earlier kills are not watched.",
        ),
    ),
    Case("usable", "ChaosdLedgerUnusable", {"ledger_usable": "1x2 0x2 1x30"}, "9m"),
    Case(
        "two processes say two",
        "ChaosdNotRecovered",
        {'unrecovered{pod="a"}': "0x2 2x9", 'unrecovered{pod="b"}': "0x2 2x9"},
        "6m",
        Fires(
            "2 workload(s) did not recover from a chaosd kill",
            "2 workload(s) lost a pod to chaosd and did not recover by the deadline. `chaosd "
            "status` names them.",
        ),
    ),
    Case("all well", "ChaosdNotRecovered", {"unrecovered": "0x9"}, "6m"),
    Case("healed", "ChaosdNotRecovered", {"unrecovered": "0x2 1x2 0x9"}, "8m"),
    Case(
        "not given back",
        "ChaosdNodeHeldLong",
        {
            'node_held_since_timestamp_seconds{policy="weekly", pod="a"}': "0x90",
            'node_held_since_timestamp_seconds{policy="weekly", pod="b"}': "0x90",
        },
        "70m",
        Fires(
            "chaosd has not returned a node to service",
            "A node has been out of service for 1h 10m 0s. It was drained by policy weekly. "
            "`chaosd undo` says which node, and `chaosd undo NODE` returns it to service.",
            {"policy": "weekly"},
        ),
    ),
    Case(
        "within its time",
        "ChaosdNodeHeldLong",
        {'node_held_since_timestamp_seconds{policy="weekly"}': "0x50 stale 3600x40"},
        "80m",
    ),
    Case(
        "forgotten",
        "ChaosdHaltedLong",
        {'halted{source="annotation"}': "1x30", 'halted{source="command"}': "0x30"},
        "25h",
        Fires(
            "chaosd has been halted for a day",
            "The halt by annotation has been active for a day. `chaosd status` says who "
            "halted, and why.",
            {"source": "annotation"},
        ),
        every="1h",
    ),
    Case("an hour", "ChaosdHaltedLong", {'halted{source="command"}': "1x30"}, "1h"),
    Case(
        "resumed between",
        "ChaosdHaltedLong",
        {'halted{source="command"}': "1x20 0 1x20"},
        "30h",
        every="1h",
    ),
    Case(
        "forgotten",
        "ChaosdPausedLong",
        {'paused{policy="web"}': "1x30", 'paused{policy="api"}': "0x30"},
        "25h",
        Fires(
            "Policy web of chaosd has been paused for a day",
            "`chaosd status` says who paused policy web, and why.",
            {"policy": "web"},
        ),
        every="1h",
    ),
    Case("an hour", "ChaosdPausedLong", {'paused{policy="web"}': "1x30"}, "1h"),
    Case("not once", "ChaosdSilent", live(1), "11h", silent(11), "5m"),
    Case("a lasting lag", "ChaosdSilent", unable("configurationChanged", 60), "20m", UNABLE),
    Case("ConfigMap forbidden", "ChaosdSilent", unable("forbidden", 60), "20m", UNABLE),
    Case("no history", "ChaosdSilent", unable("historyUnwritable", 60), "20m", UNABLE),
    Case("a usual lag", "ChaosdSilent", unable("configurationChanged", 2), "20m"),
    Case("a standby's lag", "ChaosdSilent", unable("configurationChanged", 60, "b"), "20m"),
    Case("not ten yet", "ChaosdSilent", live(1), "9h", None, "5m"),
    Case(
        "one an hour ago",
        "ChaosdSilent",
        {**live(1), 'last_kill_timestamp_seconds{policy="web"}': "36000x288"},
        "11h",
        None,
        "5m",
    ),
    Case(
        "one the day before",
        "ChaosdSilent",
        {**live(2), 'last_kill_timestamp_seconds{policy="web"}': "3600x576"},
        "26h",
        silent(24),
        "5m",
    ),
    Case("dry run", "ChaosdSilent", live(1, dry_run="1x288"), "11h", None, "5m"),
    Case("halted", "ChaosdSilent", live(1, halted="1x288"), "11h", None, "5m"),
    Case("paused", "ChaosdSilent", live(1, paused="1x288"), "11h", None, "5m"),
    Case("nothing eligible", "ChaosdSilent", live(1, candidates="0x288"), "11h", None, "5m"),
    Case("closed", "ChaosdSilent", live(1, window_open="0x288"), "11h", None, "5m"),
    Case(
        "budgets are the cause",
        "ChaosdSilent",
        {**live(1), SKIPS: "0+1x20 20x999"},
        "12h",
        None,
        "5m",
    ),
    Case("a renamed label", "ChaosdNoCandidates", lost(), "20h", NOBODY, "10m"),
    Case(
        "a renamed label, weekly",
        "ChaosdNoCandidates",
        {**lost(), NOT_FOUND: "0 0 1x7 2x7 3x7 4x7"},
        "27d",
        NOBODY,
        "1d",
    ),
    Case(
        "a mean time without workloads",
        "ChaosdNoCandidates",
        {
            FOUND: "0x999",
            NOT_FOUND: "0x999",
            'window_open{policy="web"}': "0x30 1x999",
            'dry_run{policy="web"}': "0x999",
        },
        "20h",
        NOBODY,
        "10m",
    ),
    Case("a dry run", "ChaosdNoCandidates", lost(dry_run=1), "20h", None, "10m"),
    Case(
        "two attempts", "ChaosdNoCandidates", {**lost(), NOT_FOUND: "0 1 2x99"}, "16h", None, "10m"
    ),
    Case(
        "it rests after a kill",
        "ChaosdNoCandidates",
        {**lost(), 'candidates{policy="web", reason="cooldown"}': "1x999"},
        "20h",
        None,
        "10m",
    ),
    Case(
        "seldom, a month",
        "ChaosdSilent",
        live(29, expected_kill_interval_seconds=f"{2 * 86400}x8352"),
        "28d",
        silent(14),
        "2h",
    ),
    Case(
        "seldom, a week",
        "ChaosdSilent",
        live(7, expected_kill_interval_seconds=f"{2 * 86400}x2016"),
        "7d",
        None,
        "30m",
    ),
    Case(
        "never enough",
        "ChaosdBudgetAlwaysRefuses",
        {SKIPS: "0+1x20 20x999"},
        "20h",
        budget(20),
        "10m",
    ),
    Case("twice", "ChaosdBudgetAlwaysRefuses", {SKIPS: "0 1 2x999"}, "16h", None, "10m"),
    Case(
        "another workload could be killed",
        "ChaosdBudgetAlwaysRefuses",
        {SKIPS: "0+1x20 20x999", 'last_kill_timestamp_seconds{policy="web"}': "600x999"},
        "16h",
        None,
        "10m",
    ),
    Case(
        "another would have been",
        "ChaosdBudgetAlwaysRefuses",
        {
            SKIPS: "0+1x20 20x999",
            'attempts_total{policy="web", target="pod", result="dryRun"}': "0 1x999",
        },
        "16h",
        None,
        "10m",
    ),
    Case(
        "refused by the server too",
        "ChaosdBudgetAlwaysRefuses",
        {
            'attempts_total{policy="web", target="pod", result="refused"}': "0+1x20 20x999",
            SKIPS: "0+1x20 20x999",
        },
        "16h",
        budget(40),
        "10m",
    ),
    Case(
        "rights taken away",
        "ChaosdApiErrors",
        {GETS: "0+30x60", DENIED: "0+10x60"},
        "40m",
        Fires(
            "Requests from chaosd to the API server are failing",
            "25% of the requests fail. chaosd kills nothing that it can't read.",
        ),
    ),
    Case("refused evictions", "ChaosdApiErrors", {GETS: "0+30x60", EVICTIONS: "0+10x60"}, "40m"),
    Case("one hiccup", "ChaosdApiErrors", {GETS: "0+30x60", DENIED: "0x9 9x50"}, "20m"),
    Case(
        "nearly full",
        "ChaosdLedgerNearLimit",
        {"ledger_bytes": "829440x60"},
        "40m",
        Fires(
            "The chaosd ledger is nearly full",
            "The ledger has reached 90% of its limit. When it is full, nothing new is killed.",
        ),
    ),
    Case("room", "ChaosdLedgerNearLimit", {"ledger_bytes": "500000x60"}, "40m"),
    *ETCD_CASES,
    *FREEZE_CASES,
    Case(
        "a loss",
        "ChaosdDataLost",
        {LOST: "3x9"},
        "2m",
        Fires(
            "shop/db lost data in a chaosd kill",
            "It lost 3 acknowledged write(s) of its witness, so it may have lost writes of its "
            "users too. chaosd spares it until it is forgiven. `chaosd status` has the commands.",
            {"namespace": "shop", "workload_type": "statefulset", "workload": "db", "owner": "dba"},
        ),
    ),
    Case(
        "without honor_labels",
        "ChaosdDataLost",
        {LOST.replace("namespace=", "exported_namespace="): "3x9"},
        "2m",
        Fires(
            "shop/db lost data in a chaosd kill",
            "It lost 3 acknowledged write(s) of its witness, so it may have lost writes of its "
            "users too. chaosd spares it until it is forgiven. `chaosd status` has the commands.",
            {"workload_type": "statefulset", "workload": "db", "owner": "dba"}
            | {"namespace": "shop", "exported_namespace": "shop"},
        ),
    ),
    Case("forgiven", "ChaosdDataLost", {LOST: "3x5 stale"}, "7m"),
)


@pytest.mark.slow
@pytest.mark.parametrize("case", CASES, ids=lambda case: f"{case.alert}: {case.name}")
def test_an_alert_fires_as_its_case_expects(tmp_path: Path, case: Case) -> None:
    """It fires with these labels and these words, or it doesn't."""
    rules_hold(tmp_path, document(case, tmp_path))


def test_each_alert_is_shown_to_fire_and_not_to_fire() -> None:
    """No alert is left out above."""
    shown = {(case.alert, case.fires is not None) for case in CASES}
    assert shown == {(name, fires) for name in alerts() for fires in (True, False)}


def test_promtool_finds_the_rules_well_formed() -> None:
    """Prometheus' own check agrees."""
    assert f"{len(alerts()) + 2} rules found" in run("check", "rules", ALERTS)


@pytest.mark.parametrize("name", sorted(alerts()))
def test_each_alert_says_what_to_do(name: str) -> None:
    """It has a severity, a summary, a description, and a runbook that is there."""
    rule = alerts()[name]
    assert rule["labels"]["severity"] in {"info", "warning", "critical"}
    assert set(rule["annotations"]) == {"summary", "description", "runbook_url"}
    assert rule["annotations"]["runbook_url"] == f"docs/runbooks/{name}.md"
    assert (RUNBOOKS / f"{name}.md").is_file()


def test_only_alerts_have_runbooks() -> None:
    """An alert that is gone takes its runbook with it."""
    assert {path.stem for path in RUNBOOKS.glob("*.md")} == {*alerts()}
