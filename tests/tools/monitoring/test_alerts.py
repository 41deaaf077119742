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


def live(**changes: str) -> dict[str, str]:
    """A live policy whose window is open."""
    usual = {"window_open": "1x60", "dry_run": "0x60", "paused": "0x60"}
    of_policy = {f'{name}{{policy="web"}}': changes.get(name, usual[name]) for name in usual}
    return {**of_policy, 'halted{source="command"}': changes.get("halted", "0x60")}


def silent(reason: str, victim_reason: str = "", values: str = "60x60") -> dict[str, str]:
    labels = f'policy="web", reason="{reason}", victim_reason="{victim_reason}", fix="fix it"'
    return {f"silent_since_timestamp_seconds{{{labels}}}": values}


def unable(reason: str, minutes: int, pod: str = "a", **changes: str) -> dict[str, str]:
    """A process that can't kill for some minutes, and so records no miss."""
    can_kill = f'can_kill{{pod="{pod}", reason="{reason}"}}'
    return {**PAIR, **live(**changes), can_kill: f"0x{minutes} stale"}


def is_unable(reason: str) -> Fires:
    return Fires(
        "Policy web of chaosd kills nothing",
        f"Policy web has been unable to run for 15 minutes [{reason}]. Next step: run"
        " `chaosd status` to see why",
        {"policy": "web", "reason": reason},
    )


MISSED = "Policy web has missed every kill since 1970-01-01 00:01:00 +0000 UTC"
BLOCKED = {**live(), **silent("alertFiring")}
SILENT = Fires(
    "Policy web of chaosd kills nothing",
    f"{MISSED} [alertFiring]. Next step: fix it",
    {"policy": "web", "reason": "alertFiring", "fix": "fix it"},
)
NO_CANDIDATE = {"policy": "web", "reason": "noCandidate", "fix": "fix it"}
NOBODY = Fires(
    "Policy web of chaosd finds nothing to kill",
    f"{MISSED}. Its last attempt found nothing that it may kill. Next step: fix it",
    NO_CANDIDATE,
)
REFUSED = {**live(), **silent("noCandidate", "disruptionBudget")}
BUDGET = Fires(
    "Disruption budgets refuse every kill of policy web",
    f"{MISSED}, the last because of a PodDisruptionBudget. Such a budget also blocks node drains"
    " and upgrades. `chaosd status` names it.",
    {**NO_CANDIDATE, "victim_reason": "disruptionBudget"},
)
ENDS = silent("alertFiring", values="60x5 stale")
GONE = {**ENDS, "ledger_usable": "1x5 stale"}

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
    Case("an alert blocks it", "ChaosdSilent", BLOCKED, "5m", SILENT),
    *(
        Case(reason, "ChaosdSilent", unable(reason, 60), "20m", is_unable(reason))
        for reason in ("configurationChanged", "forbidden", "historyUnwritable")
    ),
    Case("unable and silent", "ChaosdSilent", unable("forbidden", 60) | BLOCKED, "20m", SILENT),
    Case("unable and halted", "ChaosdSilent", unable("forbidden", 60, halted="1x60"), "20m"),
    Case("a usual lag", "ChaosdSilent", unable("configurationChanged", 2), "2m"),
    Case("a standby's lag", "ChaosdSilent", unable("configurationChanged", 60, "b"), "20m"),
    Case("dry run", "ChaosdSilent", BLOCKED | live(dry_run="1x60"), "5m"),
    Case("halted", "ChaosdSilent", BLOCKED | live(halted="0 1x60"), "5m"),
    Case("paused", "ChaosdSilent", BLOCKED | live(paused="1x60"), "5m"),
    Case("closed", "ChaosdSilent", BLOCKED | live(window_open="0x60"), "5m"),
    Case("it has killed", "ChaosdSilent", {**ENDS, "ledger_usable": "1x60"}, "7m"),
    Case("it restarts", "ChaosdSilent", GONE, "12m", SILENT),
    Case("it was uninstalled", "ChaosdSilent", GONE, "20m"),
    Case("budgets are the cause", "ChaosdSilent", REFUSED, "5m"),
    Case("a renamed label", "ChaosdNoCandidates", live() | silent("noCandidate"), "5m", NOBODY),
    Case("budgets are the cause", "ChaosdNoCandidates", REFUSED, "5m"),
    Case("an alert is the cause", "ChaosdNoCandidates", BLOCKED, "5m"),
    Case("never enough", "ChaosdBudgetAlwaysRefuses", REFUSED, "5m", BUDGET),
    Case("paused", "ChaosdBudgetAlwaysRefuses", REFUSED | live(paused="1x60"), "5m"),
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


@pytest.mark.realtime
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
