"""The ready-made probe for alerts, asked of a real Prometheus."""

from collections.abc import Iterator
from contextlib import closing
from datetime import UTC, datetime
from pathlib import Path

import pytest

from chaosd.config import model
from chaosd.probes.ask import ProbeChecker, ProbeWatch
from chaosd.probes.judge import State
from chaosd.reasons import Code
from tests.probes.experiments import VALUE, prometheus, translated
from tests.probes.prometheus import STILL_SCRAPED, ask, samples
from tests.support.ports import steady_ports
from tests.support.scenes import troubles as on
from tests.support.scenes.process import Ended
from tests.support.scenes.scene import Scene, codes, configured
from tests.support.waiting import until
from tests.tools.monitoring.prometheus import Prometheus, program

pytestmark = pytest.mark.realtime

ALERTS = [
    {"alert": "KubeAPIDown", "expr": "vector(1)", "labels": {"severity": "critical"}},
    {"alert": "ChaosdNotRecovered", "expr": "vector(1)", "labels": {"severity": "own"}},
    {"alert": "ChaosdDataLost", "expr": "vector(1)", "labels": {"severity": "own"}},
    {"alert": "ChaosdKillFailed", "expr": "vector(1)", "labels": {"severity": "own"}},
    {"alert": "Quiet", "expr": "vector(1) < 0", "labels": {"severity": "own"}},
    {
        "alert": "Pending",
        "expr": "vector(1)",
        "for": "1h",
        "labels": {"severity": "pending"},
    },
]


@pytest.fixture(scope="module")
def firing(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Prometheus]:
    program("prometheus")
    folder = tmp_path_factory.mktemp("firing")
    rules = {"groups": [{"name": "x", "rules": [*ALERTS, STILL_SCRAPED]}]}
    past = samples(folder, *(n / 2 for n in range(2, 14)))
    with Prometheus(folder, past, rules) as server:
        until(lambda: has_all_alerts(server), lambda: "not all alerts")
        yield server


def has_all_alerts(server: Prometheus) -> bool:
    """Prometheus lists a metric's name before a query can see its first sample. One is quiet."""
    now = datetime.now(UTC)
    names = ("ALERTS", "ALERTS_FOR_STATE")
    return all(len(server.during(name, now, now)) == len(ALERTS) - 1 for name in names)


def test_a_firing_alert_is_named(firing: Prometheus) -> None:
    """With its time."""
    state, words = ask(firing)
    assert state is State.FAILS
    assert words.startswith("the alert KubeAPIDown is firing since ")


@pytest.mark.parametrize("severity", ["own", "pending"])
def test_no_other_alert_counts(firing: Prometheus, severity: str) -> None:
    """Not one that is pending, nor that for workloads which chaosd counts itself."""
    answer = ask(firing, alerts=f'severity="{severity}"')
    assert answer == (State.HOLDS, "no serious alert is firing")


def test_a_prometheus_that_has_just_started_is_inconclusive(tmp_path: Path) -> None:
    """Its rules may not have been evaluated yet. One that is gone tells nothing either."""
    with Prometheus(tmp_path, samples(tmp_path, 0)) as server:
        state, words = ask(server)
        assert state is State.UNKNOWN
        assert "it may have just started" in words
    assert ask(server)[0] is State.UNKNOWN


def test_a_firing_alert_stops_kills_and_so_does_silence(firing: Prometheus) -> None:
    """Once no alert counts that is firing, something is killed."""
    scene = Scene(configured(), on.web(3, opt_in=True))
    process = scene.leader()
    with closing(ProbeChecker()) as asker:
        watch = ProbeWatch(process.context, asker, lambda do: do())

        def attempt(**server: str) -> Ended:
            asked = model.Prometheus(**{"url": firing.url, **server})  # type: ignore[arg-type]
            scene.file.write(configured(prometheus=asked), str(server))
            process.step("reload")
            watch.step()
            return process.attempt()

        assert codes(attempt()) == {Code.ALERT_FIRING}
        [port] = steady_ports(1)
        assert codes(attempt(url=f"http://127.0.0.1:{port}")) == {Code.PROBE_NO_DATA}
        assert codes(attempt(alerts='severity="page"')) == {Code.PROBE_NO_DATA}
        assert attempt(alerts='severity="pending"').result == "killed"


def rules_of(*alerts: tuple[str, str | None]) -> dict[str, object]:
    """Rules that always fire, each with a name and a severity."""
    rules = [
        {"alert": name, "expr": "vector(1)", "labels": {"severity": severity} if severity else {}}
        for name, severity in alerts
    ]
    return {"groups": [{"name": "x", "rules": rules}]}


@pytest.mark.parametrize(
    ("alerts", "state"),
    [
        ([("CheckoutDown", "page")], State.FAILS),
        ([("CheckoutDown", "P1")], State.FAILS),
        ([("HeartbeatMissing", "warning-high")], State.FAILS),
        ([("CheckoutDown", None)], State.UNRATED),
        ([], State.HOLDS),
    ],
    ids=["page", "P1", "almost mild", "no severity", "only mild ones"],
)
def test_by_default_any_alert_stops_kills_unless_it_is_mild_or_a_heartbeat(
    tmp_path: Path, alerts: list[tuple[str, str | None]], state: State
) -> None:
    mild: tuple[str, ...] = (
        "none",
        "info",
        "warning",
        "Warning",
        "TICKET",
        "low",
        "minor",
        "p3",
        "P4",
        "p5",
    )
    mild += ("warn", "WARN", "notice", "informational", "debug")
    alerts = [
        *alerts,
        *((f"Mild{number}", severity) for number, severity in enumerate(mild)),
        ("Watchdog", None),
        ("DeadMansSwitch", "critical"),
        ("ChaosdNotRecovered", "critical"),
    ]
    past = samples(tmp_path, *(n / 2 for n in range(2, 14)))
    with Prometheus(tmp_path, past, rules_of(*alerts)) as server, closing(ProbeChecker()) as asker:
        until(lambda: count_alerts(server) == len(alerts))
        configuration = configured(prometheus=model.Prometheus(url=server.url))
        scene = Scene(configuration, on.web(3, opt_in=True))
        process = scene.leader()
        ProbeWatch(process.context, asker, lambda do: do()).step()
    assert (process.context.probes.answers or {})["alerts"].state is state
    assert codes(process.attempt()) == (set() if state is State.HOLDS else {Code.ALERT_FIRING})
    assert len(scene.victims()) == (state is State.HOLDS)


def count_alerts(server: Prometheus) -> int:
    now = datetime.now(UTC)
    return len(server.during("ALERTS", now, now))


def test_hypotheses_of_chaos_toolkit_hold_or_fail(firing: Prometheus, tmp_path: Path) -> None:
    """Prometheus understands what is made of them."""
    _, made = translated(
        tmp_path,
        prometheus("query", {"path": VALUE, "expect": "1"}, "min(up)"),
        prometheus("query", {"path": VALUE, "count": 0}, "up"),
        prometheus("compute_mean", [0, 0.5], "min(up)", window="5m"),
        prometheus_base_url=firing.url,
    )
    with closing(ProbeChecker()) as asker:
        states = [asker.ask(made, probe)[0] for probe in made.probes]
    assert states == [State.HOLDS, State.FAILS, State.HOLDS, State.FAILS]
