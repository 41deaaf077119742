"""The rule for real traffic, on what two Traefiks counted in real evictions.

Each line of the file has their growth from scrape to scrape, 30 s apart. The first scrape came
``first`` seconds after the kill. docs/maintainers/measurements.md has the method.
"""

import json
import math
from collections import Counter
from pathlib import Path
from typing import Any

import pytest

from chaosd.evidence.traffic_rule import Level, judge_traffic
from chaosd.ledger.traffic import Counted
from chaosd.measure.traffic.count import Window, summarize
from chaosd.measure.traffic.prometheus import STEP, RequestCounter, Steps, Timeline
from chaosd.measure.traffic.sources import SOURCES

COUNTER = RequestCounter(SOURCES[0], (), scrape_seconds=30)
LINES = Path(__file__).with_name("recorded_traffic.jsonl").read_text().splitlines()
KILLS = {kill["service"]: kill for kill in map(json.loads, LINES)}


def count(kill: dict[str, Any]) -> Counted:
    def read(name: str) -> Steps:
        steps: Counter[int] = Counter()
        for gateway in kill["gateways"]:
            for scrape, growth in enumerate(gateway[name], 1):
                steps[math.ceil((gateway["first"] + scrape * COUNTER.scrape_seconds) / STEP)] += (
                    growth
                )
        return steps

    timeline, window = Timeline(read("requests"), read("errors")), Window(kill["recovered"])
    counts = summarize(timeline, COUNTER, window, window.end_seconds([COUNTER]))
    return Counted((counts,), pods=kill["pods"])


@pytest.mark.parametrize("service", KILLS)
def test_only_kills_that_hurt_the_client_are_harm(service: str) -> None:
    reading = judge_traffic(count(KILLS[service]))
    assert reading is not None
    assert reading.level is Level[KILLS[service]["level"]]


@pytest.mark.parametrize(
    ("service", "first", "last"), [("ready too early", 8.6, 11.0), ("hangs for a minute", 65, 69)]
)
def test_the_errors_are_timed_to_include_the_clients(
    service: str, first: float, last: float
) -> None:
    (counts,) = count(KILLS[service]).sources
    assert counts.failing is not None
    began, ended = counts.failing
    assert first - 45 <= began <= first
    assert last <= ended <= last + 35
