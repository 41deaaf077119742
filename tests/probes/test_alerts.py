"""No alert or no rules? And the examples of docs/probes.md, asked of real servers as they are."""

import json
import re
import time
from collections.abc import Iterator
from contextlib import closing
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
import yaml

from chaosd.config import model
from chaosd.http import MAX_BODY_BYTES
from chaosd.loading.load import load_text
from chaosd.probes.ask import ProbeChecker
from chaosd.probes.judge import NO_ALERTS, State, probes
from tests.probes.prometheus import STILL_SCRAPED, ask, samples, vector
from tests.support import plain_http
from tests.support.scenes.scene import configured
from tests.support.waiting import until
from tests.tools.monitoring.alertmanager import alertmanager
from tests.tools.monitoring.prometheus import Prometheus
from tests.victims.etcd.stub import Pieces, Stub, http

PAGE = (Path(__file__).parents[2] / "docs" / "probes.md").read_text()
EXAMPLES = re.findall(r"```yaml\n(.*?)```", PAGE, re.DOTALL)
POLICY = "policies: [{name: web, target: pod, action: evict, schedule: {every: 1h}}]\n"
QUIET = (State.HOLDS, "no serious alert is firing")
NO_RECEIVER = "{route: {receiver: nobody}, receivers: [{name: nobody}]}"
OWN_RULES = Path(__file__).parents[2] / "deploy" / "monitoring" / "alerts.yaml"
OLDER_DEFAULT = (
    'severity!~"(?i)none|info|warning|ticket|low|minor|p[3-5]",'
    ' alertname!~"(?i)watchdog|heartbeat|.*deadmans?(switch|snitch)"'
)
"""What 0.6.0 printed for people to paste."""
HALF_MINUTES = [n / 2 for n in range(14)]


def example(text: str, url: str) -> model.Configuration:
    """An example of the page, with ``url`` for every server."""
    if text.startswith("probes:"):
        text = "prometheus: {url: 'http://p.monitoring:9090', alerts: none}\n" + text
    text = re.sub(r"http://[\w-]+\.monitoring:\d+", url, text)
    loaded = load_text(text + POLICY, {}, datetime.now(UTC))
    assert loaded.configuration, loaded.problems
    return loaded.configuration


def ask_for_alerts(configuration: model.Configuration, minutes_later: int = 6) -> tuple[State, str]:
    later = datetime.now(UTC) + timedelta(minutes=minutes_later)
    with closing(ProbeChecker(now=lambda: later)) as asker:
        return asker.ask(configuration, probes(configuration)[0])[:2]


def fire(url: str, name: str, severity: str) -> None:
    alert = {"labels": {"alertname": name, "severity": severity}}
    plain_http.post(f"{url}/api/v2/alerts", json=[alert]).raise_for_status()
    until(lambda: name in plain_http.get(f"{url}/api/v2/alerts").text)


@pytest.fixture(scope="module")
def no_rules(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Prometheus]:
    """It has only a recording rule, and has seen requests that all succeeded."""
    folder = tmp_path_factory.mktemp("no-rules")
    path = samples(folder, *HALF_MINUTES)
    now = time.time()
    requests = "".join(
        f'http_requests_total{{job="checkout",code="200"}} {1000 + second} {now + second:.0f}\n'
        for second in range(-300, 1, 15)
    )
    path.write_text(requests + path.read_text())
    rules = {"groups": [{"name": "x", "rules": [STILL_SCRAPED]}]}
    with Prometheus(folder, path, rules) as server:
        yield server


def test_a_prometheus_without_alerting_rules_gives_no_all_clear(no_rules: Prometheus) -> None:
    state, detail = ask(no_rules)
    assert state is State.UNKNOWN
    assert detail.startswith("chaosd can't see alerts")
    assert "alertmanager.url" in detail


def test_quiet_rules_give_an_all_clear(tmp_path: Path) -> None:
    """There is no ALERTS series either."""
    rule = {"alert": "Down", "expr": "up == 0", "labels": {"severity": "critical"}}
    rules = {"groups": [{"name": "x", "rules": [rule]}]}
    with Prometheus(tmp_path, samples(tmp_path, *HALF_MINUTES), rules) as server:
        assert ask(server) == QUIET


def test_a_matcher_that_fits_no_rule_gives_no_all_clear(tmp_path: Path) -> None:
    """Although some of chaosd's own rules are critical, and the watchdog has no severity."""
    rules = yaml.safe_load(OWN_RULES.read_text())
    theirs = [
        {"alert": "Watchdog", "expr": "vector(1)"},
        {"alert": "CheckoutDown", "expr": "vector(1)", "labels": {"severity": "page"}},
        {"alert": "DiskFilling", "expr": "up == 0", "labels": {"severity": "ticket"}},
    ]
    rules["groups"].append({"name": "theirs", "rules": theirs})
    with Prometheus(tmp_path, samples(tmp_path, *HALF_MINUTES), rules) as server:
        until(lambda: ask(server, 'severity="page"')[0] is State.FAILS)
        state, detail = ask(server, 'severity="critical"')
        assert state is State.UNKNOWN
        assert 'severity="critical" fits none' in detail
        assert 'They have severity="page", severity="ticket". Set prometheus.alerts' in detail
        assert ask(server, 'severity="ticket", namespace="shop"') == QUIET


def test_the_rules_of_chaosd_alone_give_no_all_clear(tmp_path: Path) -> None:
    rules = yaml.safe_load(OWN_RULES.read_text())
    with Prometheus(tmp_path, samples(tmp_path, *HALF_MINUTES), rules) as server:
        state, detail = ask(server)
        assert state is State.UNKNOWN
        assert "no working alerting rules but chaosd's own" in detail
        assert ask(server, 'alertname="ChaosdEtcdQuorumLost"') == QUIET


@pytest.mark.parametrize(
    "rules",
    [
        http(b"404 page not found", 404),
        http(b"", 501),
        http({"status": "success", "data": {"groups": []}}),
    ],
)
def test_a_store_that_gets_alerts_need_not_list_their_rules(rules: Pieces) -> None:
    with Stub(lambda request: rules if "/rules" in request.path else http(vector())) as stub:
        assert ask_for_alerts(configured(prometheus=model.Prometheus(url=stub.url))) == QUIET


@pytest.mark.parametrize(
    "rules",
    [
        http(b"404 page not found", 404),
        http({"status": "success", "data": {"groups": None}}),
        http({"data": {"groups": [{"rules": [{"type": "alerting", "health": "err"}]}]}}),
        http({"data": {"groups": [{"rules": [{"type": "alerting"}]}]}, "warnings": ["down"]}),
        http(b"<html>"),
    ],
)
def test_a_store_without_a_ruler_that_works(rules: Pieces) -> None:
    result = [{"metric": NO_ALERTS.labels, "value": [1, "1"]}]
    answers = iter(
        [http({"status": "success", "data": {"resultType": "vector", "result": result}}), rules]
    )
    with Stub(lambda _: next(answers)) as stub:
        state, detail = ask_for_alerts(configured(prometheus=model.Prometheus(url=stub.url)))
    assert state is State.UNKNOWN
    assert detail.startswith("chaosd can't see alerts")


def listing(severity: str, *, health: str = "ok", padding: int = 0) -> Pieces:
    rule = {"type": "alerting", "name": "Down", "health": health, "labels": {"severity": severity}}
    return http({"data": {"groups": [{"rules": [{**rule, "query": " " * padding}]}]}})


def states_with(*lists: Pieces, minutes_apart: float = 4) -> list[State]:
    """Ask for critical alerts once for each list of rules. Others are firing."""
    now = datetime.now(UTC)
    rules = lists[0]
    states = []
    with (
        Stub(lambda request: rules if "/rules" in request.path else http(vector())) as stub,
        closing(ProbeChecker(now=lambda: now)) as asker,
    ):
        server = model.Prometheus(url=stub.url, alerts='severity="critical"')
        configuration = configured(prometheus=server)
        for answer in lists:
            rules = answer
            states.append(asker.ask(configuration, probes(configuration)[0])[0])
            now += timedelta(minutes=minutes_apart)
    return states


@pytest.mark.parametrize(
    "error",
    [
        http(b"no healthy upstream", 503),
        http(b"", 403),
        http(b"<html>"),
        http({"data": {"groups": []}, "warnings": ["a ruler is down"]}),
    ],
)
def test_an_error_in_place_of_the_rules_changes_nothing(error: Pieces) -> None:
    lists = (error, listing("page"), error, listing("critical"), error)
    assert states_with(*lists) == [State.UNKNOWN] * 3 + [State.HOLDS] * 2


def test_the_rules_are_read_every_few_minutes() -> None:
    lists = (listing("critical"), listing("page"), listing("page"))
    assert states_with(*lists, minutes_apart=2) == [State.HOLDS, State.HOLDS, State.UNKNOWN]


def test_a_long_list_of_rules_is_read() -> None:
    lists = (listing(severity, padding=MAX_BODY_BYTES) for severity in ("critical", "page"))
    assert states_with(*lists) == [State.HOLDS, State.UNKNOWN]


@pytest.mark.parametrize(
    ("health", "alerts", "state"),
    [
        ("ok", model.DEFAULT_ALERTS, State.HOLDS),
        ("err", model.DEFAULT_ALERTS, State.UNKNOWN),
        ("ok", f'{model.DEFAULT_ALERTS}, alertname!="Down"', State.HOLDS),
        ("ok", f'{model.DEFAULT_ALERTS}, alertname="Dwon"', State.UNKNOWN),
        ("ok", f'{OLDER_DEFAULT}, alertname!="Down"', State.HOLDS),
        ("ok", 'severity!~"none|page"', State.UNKNOWN),
    ],
)
def test_a_heartbeat_does_not_stand_in_for_a_broken_serious_rule(health, alerts, state):
    rules = [
        {"type": "alerting", "name": "Watchdog", "health": "ok", "labels": {"severity": "none"}},
        {"type": "alerting", "name": "Down", "health": health, "labels": {"severity": "page"}},
    ]
    listed = {"data": {"groups": [{"rules": rules}]}}
    with Stub(lambda request: http(listed if "/rules" in request.path else vector())) as stub:
        server = model.Prometheus(url=stub.url, alerts=alerts)
        assert ask_for_alerts(configured(prometheus=server))[0] is state


def test_broken_rules_give_no_all_clear_while_old_alerts_linger() -> None:
    assert states_with(listing("critical", health="err")) == [State.UNKNOWN]


def test_the_printed_setting_leaves_out_only_the_standing_alerts(tmp_path: Path) -> None:
    (tmp_path / "alertmanager.yaml").write_text(NO_RECEIVER)
    later = 25 * 60
    with alertmanager(tmp_path) as url:
        fire(url, "Watchdog", "none")
        fire(url, "DiskFilling", "Warning")
        fire(url, "KubeSchedulerDown", "critical")
        fire(url, "Bob's disk, (again)", "page")
        configuration = configured(alertmanager=model.Alertmanager(url=url))
        assert "leave out" not in ask_for_alerts(configuration, 23 * 60)[1]
        state, detail = ask_for_alerts(configuration, later)
        assert state is State.FAILS
        _, setting = detail.split(" set alertmanager.")
        configuration = example(f"alertmanager:\n  url: {url}\n  {setting}\n", url)
        assert ask_for_alerts(configuration, later) == QUIET
        fire(url, "Unlabelled", "")
        assert ask_for_alerts(configuration)[0] is State.UNRATED
        fire(url, "CheckoutDown", "sev1")
        state, detail = ask_for_alerts(configuration)
        assert state is State.FAILS
        assert detail.startswith("the alert CheckoutDown is firing")


def test_the_documented_probes_pass_when_all_is_well(no_rules: Prometheus) -> None:
    """Also before the first error ever."""
    states: dict[str, State] = {}
    with closing(ProbeChecker()) as asker:
        for text in EXAMPLES:
            configuration = example(text, no_rules.url)
            queries = [probe for probe in configuration.probes if probe.query]
            states |= {probe.name: asker.ask(configuration, probe)[0] for probe in queries}
    names = ("targets-down", "checkout-errors", "checkout-error-budget")
    assert states == dict.fromkeys(names, State.HOLDS)


def test_the_documented_alertmanager_probe(no_rules: Prometheus, tmp_path: Path) -> None:
    """Empty, then quiet, then with an alert, then gone."""
    (tmp_path / "alertmanager.yaml").write_text(NO_RECEIVER)
    text = next(text for text in EXAMPLES if "alertmanager.monitoring" in text)
    with alertmanager(tmp_path) as url:
        alone = example(text, url)
        both = example(f"{text}prometheus: {{url: '{no_rules.url}'}}\n", url)
        state, detail = ask_for_alerts(alone)
        assert state is State.UNKNOWN
        assert "Add an alert that always fires" in detail
        fire(url, "Watchdog", "none")
        fire(url, "ChaosdNotRecovered", "critical")
        fire(url, "ChaosdDataLost", "critical")
        fire(url, "ChaosdKillFailed", "critical")
        fire(url, "DiskFilling", "warning")
        assert [ask_for_alerts(alone), ask_for_alerts(both)] == [QUIET, QUIET]
        fire(url, "CheckoutDown", "page")
        for state, detail in map(ask_for_alerts, (alone, both)):
            assert state is State.FAILS
            assert detail.startswith("the alert CheckoutDown is firing since ")
        matchers = 'severity=~"page|warn", alertname!~"Checkout.*|a,b"'
        others = configured(alertmanager=model.Alertmanager(url=url, alerts=matchers))
        assert ask_for_alerts(others) == QUIET
    assert ask_for_alerts(both)[0] is State.UNKNOWN


def test_a_restarted_alertmanager_gives_no_all_clear(tmp_path: Path) -> None:
    """The watchdog has arrived again, and the critical alert has not."""
    (tmp_path / "alertmanager.yaml").write_text(NO_RECEIVER)
    with alertmanager(tmp_path) as url:
        fire(url, "CheckoutDown", "critical")
    with alertmanager(tmp_path) as url:
        configuration = configured(alertmanager=model.Alertmanager(url=url))
        fire(url, "Watchdog", "none")
        state, detail = ask_for_alerts(configuration, minutes_later=2)
        assert state is State.UNKNOWN
        assert re.fullmatch("Alertmanager has just started, .* until .* UTC", detail)
        assert ask_for_alerts(configuration, minutes_later=5) == QUIET
        fire(url, "CheckoutDown", "critical")
        assert ask_for_alerts(configuration, minutes_later=0)[0] is State.FAILS


@pytest.mark.parametrize(
    ("status", "state"),
    [
        (http({"uptime": None}), State.HOLDS),
        (http(b"", 403), State.HOLDS),
        (http(b"", 404), State.HOLDS),
        (http(b"", 503), State.UNKNOWN),
        (http({"uptime": "2020-01-01T00:00:00"}), State.UNKNOWN),
    ],
)
def test_an_alertmanager_may_withhold_its_start_but_not_fail(status: Pieces, state: State) -> None:
    watchdog = {"labels": {}, "startsAt": "2020-01-01T00:00:00Z"}
    answers = iter([http(b"[]"), http(json.dumps([watchdog]).encode()), status])
    with Stub(lambda _: next(answers)) as stub:
        assert ask_for_alerts(configured(alertmanager=model.Alertmanager(url=stub.url)))[0] is state


def test_too_many_harmless_alerts_to_read_stop_no_kill() -> None:
    started = http({"uptime": "2020-01-01T00:00:00Z"})
    answers = iter([http(b"[]"), http(b"[" + b" " * MAX_BODY_BYTES), started])
    with Stub(lambda _: next(answers)) as stub:
        assert ask_for_alerts(configured(alertmanager=model.Alertmanager(url=stub.url))) == QUIET


@pytest.mark.parametrize("answer", [http(b"<html>"), http(b"", 401), http(b"[{}]"), b""])
def test_a_server_that_is_not_alertmanager_gives_no_all_clear(answer: Pieces) -> None:
    with Stub(answer) as stub:
        configuration = configured(alertmanager=model.Alertmanager(url=stub.url))
        assert ask_for_alerts(configuration)[0] is State.UNKNOWN
