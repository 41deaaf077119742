"""The rules for other Services, on what a Traefik counted in real evictions of backends.

Each line of the file has the growth of one ``caller`` from scrape to scrape, the totals of all
other ``services`` before and after the kill, and how many requests of independent clients
``failed`` because of the victim. docs/maintainers/measurements.md has the method.
"""

import json
from pathlib import Path

import pytest

from chaosd.evidence.traffic_rule import has_extra_errors, list_widespread_errors
from chaosd.ledger.traffic import Requests
from chaosd.measure.traffic.count import Window, summarize
from chaosd.measure.traffic.prometheus import RequestCounter, Timeline
from chaosd.measure.traffic.sources import SOURCES

LINES = Path(__file__).with_name("recorded_backends.jsonl").read_text().splitlines()
KILLS = {kill["story"]: kill for kill in map(json.loads, LINES)}


@pytest.mark.parametrize("story", KILLS)
def test_a_caller_has_extra_errors_if_its_clients_met_some(story: str) -> None:
    kill = KILLS[story]
    caller, counter = kill["caller"], RequestCounter(SOURCES[0], (), kill["scrape"])
    requests = dict(zip(caller["steps"], caller["requests"], strict=True))
    errors = {int(step): count for step, count in caller["errors"].items()}
    window = Window(kill["settled"], kill["kills"])
    counts = summarize(Timeline(requests, errors), counter, window, window.end_seconds([counter]))
    assert has_extra_errors(counts) is (kill["failed"] >= 3 or story == "the gateway stalls")


@pytest.mark.parametrize("story", KILLS)
def test_errors_are_widespread_in_a_stall_and_if_most_services_call_the_victim(story: str) -> None:
    services = [(Requests(*each[:2]), Requests(*each[2:])) for each in KILLS[story]["services"]]
    is_widespread = story in ("the gateway stalls", "most Services call it")
    assert bool(list_widespread_errors(services)) is is_widespread
