"""The dashboard counts the kills that ``chaosd history`` lists, on a real Prometheus."""

import re
from collections import Counter
from collections.abc import Iterator
from datetime import datetime, timedelta
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.tools.monitoring.day import OPENS
from tests.tools.monitoring.drill import Drill
from tests.tools.monitoring.expressions import Expression, of_panel, time_range
from tests.tools.monitoring.prometheus import Prometheus, program
from tools.monitoring.files import DASHBOARD
from tools.monitoring.promql import range_total

pytestmark = [pytest.mark.realtime, pytest.mark.timeout(300)]

SCRAPE = 30
STEP = 900
"""Of the plots, for a time range of a day."""
DAY = timedelta(days=1)
NOT_SURVIVED, SURVIVED, PENDING = "not survived", "survived", "pending"


class Moment(NamedTuple):
    """The time of a scrape, and the results that the history had then."""

    at: datetime
    words: Counter[str]


class Recording(NamedTuple):
    samples: list[str]
    moments: dict[str, Moment]


@pytest.fixture(scope="module")
def recording(tmp_path_factory: pytest.TempPathFactory) -> Recording:
    """Five kills. The leader crashes after the third, before Prometheus scrapes it again."""
    program("prometheus")
    drill = Drill(OPENS, tmp_path_factory.mktemp("drill"))
    recorded = Recording([], {})

    def scrape(times: int, moment: str = "") -> None:
        for _ in range(times):
            drill.pass_time(SCRAPE)
            recorded.samples.extend(drill.scraped())
        words = Counter(kill.account.word for kill in drill.history(OPENS))
        recorded.moments[moment] = Moment(drill.now(), words)

    scrape(8)
    for name in ("api", "web"):
        drill.kill(name)
        scrape(12)
    drill.kill("api")
    drill.crash_leader()
    scrape(12, "after a change of leader")
    drill.kill("web")
    scrape(10, "settled")
    drill.kill("api")
    scrape(1, "right after a kill")
    return recorded


def without_honor_labels(sample: str) -> str:
    """Keep the target's namespace, as Prometheus does on OpenShift."""
    return re.sub(r'\{namespace="shop"', '{namespace="chaosd",exported_namespace="shop"', sample)


def serve(folder: Path, samples: list[str], start: datetime, end: datetime) -> Prometheus:
    """A Prometheus with only the scrapes of this time."""
    first, last = start.timestamp(), end.timestamp()
    kept = (sample for sample in samples if first <= int(sample.rpartition(" ")[2]) <= last)
    (folder / "samples").write_text("".join(kept) + "# EOF\n")
    return Prometheus(folder, folder / "samples")


def total(prometheus: Prometheus, place: str, start: datetime, end: datetime, **chosen: str) -> int:
    """Add up a panel's query, as Grafana sends it for a time range."""
    variables = {**time_range(start, end), "__interval": f"{STEP}s", **chosen}
    query = of_panel(place, DASHBOARD).asked_with(variables)
    if place.startswith(("Kills A", "Ready by the deadline", "Results over time")):
        start, end = (at - timedelta(seconds=at.timestamp() % STEP) for at in (start, end))
    else:
        start = end
    result = prometheus.during(query, start, end, STEP)
    return sum(int(value) for series in result for _, value in series["values"])


def counts_of(words: Counter[str]) -> Iterator[tuple[str, int]]:
    for place in ("Killed A", "Kills A", "Kills by namespace A"):
        yield place, words.total()
    yield "Not survived A", words[NOT_SURVIVED]
    yield "Results over time A", words[NOT_SURVIVED]
    yield "Survived A", words[SURVIVED]
    yield "Missed deadline A", 0
    if not words[PENDING]:
        yield "Recovered in time A", words.total()
        yield "Ready by the deadline A", words.total()


@pytest.mark.parametrize("honor_labels", [True, False], ids=["honor_labels", "as on OpenShift"])
@pytest.mark.parametrize(
    ("name", "kills", "has_lost_data"),
    [
        ("after a change of leader", 3, False),
        ("right after a kill", 5, False),
        ("settled", 4, True),
    ],
    ids=["after a change of leader", "right after a kill", "after Prometheus has lost its data"],
)
def test_the_counts_are_those_of_the_history(
    recording: Recording,
    tmp_path: Path,
    name: str,
    kills: int,
    *,
    has_lost_data: bool,
    honor_labels: bool,
) -> None:
    at, words = recording.moments[name]
    assert words.total() == kills
    assert words[NOT_SURVIVED]
    assert words[SURVIVED]
    samples = recording.samples if honor_labels else [*map(without_honor_labels, recording.samples)]
    assert (samples == recording.samples) is honor_labels
    first_scrape = at - timedelta(minutes=2) if has_lost_data else OPENS
    expected = dict(counts_of(words))
    with serve(tmp_path, samples, first_scrape, at) as prometheus:
        for namespace, counts in (
            (".*", expected),
            ("shop", expected),
            ("chaosd", {"Killed A": 0}),
        ):
            shown = {
                place: total(prometheus, place, at - DAY, at, namespace=namespace)
                for place in counts
            }
            assert shown == counts, namespace


def test_a_new_prometheus_counts_nothing_in_a_time_that_had_no_kill(
    recording: Recording, tmp_path: Path
) -> None:
    """Though its first scrape has the rows and counters of earlier kills."""
    end = recording.moments["settled"].at
    start = end - timedelta(minutes=3)
    counter = Expression("counter", range_total("policy", "chaosd_kills_total"))
    with serve(tmp_path, recording.samples, start + timedelta(minutes=1), end) as prometheus:
        assert prometheus.during("chaosd_kills_total > 0", end, end)
        for place in ("Killed A", "Recovered in time A", "Kills by namespace A", "Not survived A"):
            assert total(prometheus, place, start, end) == 0, place
        result = prometheus.during(counter.asked_with(time_range(start, end)), end, end)
        assert {series["values"][0][1] for series in result} == {"0"}


def test_a_counter_has_the_newest_event_and_those_of_a_new_process(
    recording: Recording, tmp_path: Path
) -> None:
    """It misses only the kill that the crashed leader counted after its last scrape."""
    end, words = recording.moments["right after a kill"]
    counter = Expression("counter", f"sum({range_total('policy', 'chaosd_kills_total')})")
    with serve(tmp_path, recording.samples, OPENS, end) as prometheus:
        [series] = prometheus.during(counter.asked_with(time_range(OPENS, end)), end, end)
    assert int(series["values"][0][1]) == words.total() - 1
