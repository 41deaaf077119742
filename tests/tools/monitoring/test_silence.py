"""A daemon that was meant to kill and doesn't raises an alert, by the chart's rules.

Prometheus's engine evaluates the rules on every scrape of a recording. In the end, a Prometheus
server scrapes the daemon's metrics, and must fire the same alert.
"""

from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from datetime import timedelta
from pathlib import Path

import pytest
import yaml
from prometheus_client import start_http_server

from chaosd.outputs.status import current_status
from chaosd.sandbox.cluster import Cluster
from tests.support import scenarios
from tests.support.scenes import troubles as on
from tests.support.waiting import until
from tests.tools.monitoring.prometheus import Prometheus, rules_hold
from tests.tools.monitoring.silence import Recording
from tools.monitoring.files import CHART_FILES

pytestmark = pytest.mark.realtime

HOUR = timedelta(hours=1)
DAY = timedelta(days=1)
RULES = CHART_FILES / "alerts.yaml"
OF_SILENCE = ("ChaosdSilent", "ChaosdNoCandidates", "ChaosdBudgetAlwaysRefuses")
FIRING = (
    "count by (alertname, policy, reason, victim_reason)"
    f' (ALERTS{{alertstate="firing", alertname=~"{"|".join(OF_SILENCE)}"}})'
)
# To the daemon, each jump of the virtual clock looks like an outage.
LIVE = "dryRun: false\npauseAfterOutage: 0s\nwindows:\n  allow: always\n"
FIRST = "policies: [{name: first, target: pod, action: evict, schedule: {every: 30m}}]\n"
PROMETHEUS = "prometheus: {url: 'http://127.0.0.1:9'}\n"
BLACKOUT = LIVE + "  deny: [{dates: {first: 2026-11-01, last: 2026-12-31}}]\n"
HALTED = LIVE + "halted: true\n"
type Labels = Mapping[str, str]


def assert_firing(
    folder: Path, recording: Recording, *expected: tuple[Iterable[int], Labels | None]
) -> None:
    """At each of these scrapes, exactly this alert fires, or none."""
    seconds = int(recording.every.total_seconds())
    checks = [
        {
            "expr": FIRING,
            "eval_time": f"{scrape * seconds}s",
            "exp_samples": [{"labels": in_promql(labels), "value": 1}] if labels else [],
        }
        for scrapes, labels in expected
        for scrape in scrapes
    ]
    test = {"interval": f"{seconds}s", "input_series": recording.input_series()}
    document = {"rule_files": [str(RULES)], "evaluation_interval": f"{seconds}s"}
    rules_hold(folder, {**document, "tests": [{**test, "promql_expr_test": checks}]})


def in_promql(labels: Labels) -> str:
    return "{" + ", ".join(f'{name}="{value}"' for name, value in labels.items()) + "}"


@contextmanager
def served(recording: Recording) -> Iterator[str]:
    server, thread = start_http_server(0, "127.0.0.1", recording.metrics)
    try:
        yield f"127.0.0.1:{server.server_port}"
    finally:
        server.shutdown()
        server.server_close()
        thread.join()


def scraped_alert(folder: Path, recording: Recording, labels: Labels) -> str:
    """Wait until a Prometheus that scrapes the daemon fires this alert. Returns its description."""
    rules = yaml.safe_load(RULES.read_text())
    with served(recording) as target, Prometheus(folder, None, rules, target) as prometheus:

        def matching() -> list[str]:
            return [
                alert["annotations"]["description"]
                for alert in prometheus.firing()
                if labels.items() <= alert["labels"].items()
            ]

        until(matching)
        return matching()[0]


def assert_quiet_while_stopped(
    folder: Path, recording: Recording, *earlier: tuple[Iterable[int], Labels | None], alert: Labels
) -> None:
    """The alert outlives the process, and is off during a halt and a blackout, but not after."""
    file = recording.file.read_text()
    span = 3 * recording.every
    recording.crash()
    expected = [*earlier, (recording.record(span), alert)]
    for stop in (HALTED, BLACKOUT):
        recording.file.write_text(file.replace(LIVE, stop))
        expected.append((recording.record(span), None))
        recording.file.write_text(file)
        expected.append((recording.record(span), alert))
    assert_firing(folder, recording, *expected)


def test_a_critical_alert_that_never_ends(tmp_path: Path) -> None:
    recording = Recording(tmp_path, LIVE + FIRST + PROMETHEUS, on.shop, HOUR)
    recording.record(2 * HOUR)
    recording.crash()  # the new leader goes on counting
    quiet = range(recording.record(2 * HOUR).stop)
    recording.record(2 * HOUR)
    alert = {"alertname": "ChaosdSilent", "policy": "first", "reason": "alertFiring"}
    firing = recording.record(2 * HOUR)
    assert_quiet_while_stopped(tmp_path, recording, (quiet, None), (firing, alert), alert=alert)
    assert "leave it out of `alerts`" in scraped_alert(tmp_path, recording, alert)
    assert 'alertname!="KubeSchedulerDown"' in current_status(recording.daemon.context).because[0]


def nodes_with_single_pods(cluster: Cluster) -> None:
    for number in range(4):
        scenarios.deployment(
            cluster, "tools", f"tool-{number}", 1, pod_spec={"nodeName": f"n{number}"}
        )


def test_a_weekly_drain_that_no_node_allows(tmp_path: Path) -> None:
    drain = "{name: drain, target: node, action: drain, schedule: {cron: '0 10 * * TUE'}}"
    recording = Recording(tmp_path, f"{LIVE}policies: [{drain}]\n", nodes_with_single_pods, DAY / 2)
    recording.record(5 * DAY)
    recording.crash()
    after_one_miss = range(recording.record(3 * DAY).stop)
    alert = {"alertname": "ChaosdNoCandidates", "policy": "drain", "reason": "noCandidate"}
    alert |= {"victim_reason": "outageNotAllowed"}
    firing = recording.record(7 * DAY)
    assert_quiet_while_stopped(
        tmp_path, recording, (after_one_miss, None), (firing, alert), alert=alert
    )
    assert "Next step: " in scraped_alert(tmp_path, recording, alert)


def hourly(name: str, minute: int) -> str:
    schedule = f"{{cron: '{minute} * * * *'}}"
    return f"{{name: {name}, target: pod, action: evict, cooldown: 0s, schedule: {schedule}}}"


def test_a_policy_that_never_gets_a_turn(tmp_path: Path) -> None:
    """The other is always ten minutes earlier, and uses up the limit."""
    policies = f"policies: [{hourly('early', 30)}, {hourly('late', 40)}]\n"
    file = f"{LIVE}limits: {{minGap: 30m, perDay: 100}}\n{policies}"
    recording = Recording(tmp_path, file, on.shop, HOUR)
    quiet = recording.record(4 * HOUR)
    recording.record(3 * HOUR)
    alert = {"alertname": "ChaosdSilent", "policy": "late", "reason": "minGap"}
    firing = recording.record(2 * HOUR)
    assert_quiet_while_stopped(tmp_path, recording, (quiet, None), (firing, alert), alert=alert)
    assert "Policy late has missed every kill" in scraped_alert(tmp_path, recording, alert)


def test_policies_that_take_turns_raise_no_alert(tmp_path: Path) -> None:
    policies = ", ".join(hourly(name, 30) for name in "abc")
    file = f"{LIVE}limits: {{perHour: 1, perDay: 100}}\npolicies: [{policies}]\n"
    recording = Recording(tmp_path, file, on.shop, HOUR)
    assert_firing(tmp_path, recording, (recording.record(9 * HOUR), None))
    assert all(policy.last_kill for policy in current_status(recording.daemon.context).policies)


@pytest.mark.parametrize("start", ["", HALTED, BLACKOUT], ids=["dry run", "halt", "blackout"])
def test_nothing_is_missed_in_a_dry_run_a_halt_or_a_blackout(tmp_path: Path, start: str) -> None:
    """The chart's policy, with nothing labelled. Its hours count from when it is meant to kill."""
    recording = Recording(tmp_path, start + FIRST, lambda _: None, HOUR)
    recording.record(8 * HOUR)
    recording.file.write_text(LIVE + FIRST)
    quiet = range(recording.record(3 * HOUR).stop)
    recording.record(4 * HOUR)
    alert = {"alertname": "ChaosdNoCandidates", "policy": "first", "reason": "noCandidate"}
    assert_firing(tmp_path, recording, (quiet, None), (recording.record(HOUR), alert))
