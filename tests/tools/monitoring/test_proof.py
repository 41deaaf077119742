"""Every expression, asked of a real Prometheus about a simulated day."""

import re
from collections import Counter
from collections.abc import Iterator
from datetime import timedelta
from pathlib import Path

import pytest

from chaosd.evidence.wording.account import WORDS
from chaosd.outputs.metrics.metrics import DECLARED, Declared
from tests.tools.monitoring.day import OPENS, Day, simulate
from tests.tools.monitoring.expressions import (
    Expression,
    of_panel,
    of_panels,
    of_rules,
    of_variables,
    time_range,
)
from tests.tools.monitoring.prometheus import Prometheus, program
from tests.tools.monitoring.rules import alerts
from tools.monitoring.files import DASHBOARD
from tools.monitoring.promql import range_total

START, END = OPENS - timedelta(minutes=5), OPENS + timedelta(hours=3)
PACE = 0.38
"""The story of nine hours in three. All 24 hours would take three minutes of CPU."""
EMPTY = set(alerts())
"""Alerts are shown to fire in test_alerts.py."""
FOR_YOUR_OWN_QUERIES = "For your own queries"
"""What a metric's meaning says that no panel and no alert needs."""

EVERY = [*of_panels(), *of_rules(), *of_variables()]


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Where the samples are."""
    program("prometheus")
    return tmp_path_factory.mktemp("day")


@pytest.fixture(scope="module")
def day(folder: Path) -> Day:
    """The cluster at the end of the day."""
    return simulate(folder / "samples", START, END, PACE)


@pytest.fixture(scope="module")
def prometheus(folder: Path, day: Day) -> Iterator[Prometheus]:
    """A server that has recorded the day."""
    with Prometheus(folder, folder / "samples") as server:
        yield server


def wrong(expression: Expression, prometheus: Prometheus) -> str:
    """What is wrong with an expression, if anything: it names what is not there, or had no data.

    What does not parse is an error of its own.
    """
    unknown = expression.metrics - named(prometheus)
    if unknown:
        return f"{expression.place}: no such metric as {unknown}"
    if not prometheus.during(expression.asked, START, END) and expression.place not in EMPTY:
        return f"{expression.place}: no data for {expression.asked}"
    return ""


def named(prometheus: Prometheus) -> set[str]:
    """The metrics that were recorded, by the names that they are declared with."""
    return {re.sub(r"_(bucket|count|sum)$", "", name) for name in prometheus.metrics()}


@pytest.mark.realtime
@pytest.mark.timeout(600)
def test_every_expression_has_data(prometheus: Prometheus) -> None:
    """Each of every panel, alert and variable parses, names only what is there, and had data that
    day, or is known to be empty when all is well."""
    assert [result for item in EVERY if (result := wrong(item, prometheus))] == []


@pytest.mark.realtime
@pytest.mark.timeout(600)
def test_the_results_agree_with_the_history(prometheus: Prometheus, day: Day) -> None:
    """In the tiles, the plot, the table and the counter. The day has dry runs, a refusal, a restart
    with two replicas for a minute, and a loss that is found after it."""
    chosen = time_range(START, END)
    words = {kill.id: kill.account.word for kill in day.history(START)}
    tally = Counter(word for word in words.values() if word != "pending")
    failed = tally["not survived"] + tally["not recovered"] + tally["lost data"]
    tiles = {
        "Not survived": failed,
        "No clear result": tally.total() - failed - tally["survived"] - tally["recovered"],
        "Recovered": tally["recovered"],
        "Survived": tally["survived"],
    }
    assert all(tiles.values()), tally
    assert len(prometheus.during("chaosd_leader == 1", START, END)) == 2
    for letter, (title, count) in zip("ABCD", tiles.items(), strict=True):
        [tile] = prometheus.during(of_panel(f"{title} A", DASHBOARD).asked_with(chosen), END, END)
        plot = of_panel(f"Results over time {letter}").asked_with(chosen)
        [bars] = prometheus.during(plot, START, END, step=300)
        assert int(tile["values"][0][1]) == sum(int(bar) for _, bar in bars["values"]) == count

    table = prometheus.during(of_panel("Recent kills A").asked_with(chosen), END, END)
    lines = [(row["metric"]["kill_id"], WORDS[row["metric"]["result"]][0]) for row in table]
    assert sorted(lines) == sorted(words.items())

    total = Expression("counter", range_total("result", "chaosd_results_total"))
    series = prometheus.during(total.asked_with(chosen), END, END)
    counted = Counter(
        {WORDS[row["metric"]["result"]][0]: int(row["values"][0][1]) for row in series}
    )
    # The kill that lost data had been counted before its witness said so.
    assert counted == tally + Counter(survived=1)


@pytest.mark.realtime
def test_lost_data_is_shown_without_alert_rules(prometheus: Prometheus) -> None:
    shown = prometheus.during(of_panel("Alerts A").asked, END, END)
    assert [series["metric"] for series in shown] == [{"alert": "DataLost"}]


@pytest.mark.realtime
def test_every_metric_has_a_series(prometheus: Prometheus) -> None:
    """What is declared is served by a process that has something to tell."""
    missing = {metric.name for metric in DECLARED} - named(prometheus)
    assert missing == set(), (
        "these metrics never had a value: give them one in the simulated day"
        " (tests/tools/monitoring/day.py)"
    )


@pytest.mark.parametrize("metric", DECLARED, ids=lambda item: item.name)
def test_every_metric_is_used(metric: Declared) -> None:
    """By a panel or an alert, or its meaning says that it is for your own queries, not both."""
    used = metric.name in set().union(*(item.metrics for item in EVERY))
    if used:
        assert FOR_YOUR_OWN_QUERIES not in metric.meaning, (
            f"a panel or an alert uses {metric.name}: remove {FOR_YOUR_OWN_QUERIES!r} from its help"
        )
    else:
        assert FOR_YOUR_OWN_QUERIES in metric.meaning, (
            f"no panel or alert uses {metric.name}. Add a panel in tools/monitoring and run"
            f" `make monitoring`, or write {FOR_YOUR_OWN_QUERIES!r} in the metric's help"
        )


@pytest.mark.realtime
@pytest.mark.timeout(600)
def test_a_drain_counts_once_and_a_dry_run_not_at_all(prometheus: Prometheus, day: Day) -> None:
    chosen = time_range(START, END)
    count = len(day.history(START))
    for place, start in (("Killed A", END), ("Kills by namespace A", END), ("Kills A", START)):
        result = prometheus.during(of_panel(place).asked_with(chosen), start, END, step=300)
        assert sum(int(value) for each in result for _, value in each["values"]) == count, place
