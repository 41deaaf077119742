"""How long ``/metrics`` takes with 10,000 workloads, when the lists of them are at their caps.

The daemon runs on a simulated cluster, and is scraped over HTTP. Most workloads have kills in the
history, and the ledger is full of recent ones. The time is that of the fastest scrape.
"""

import tempfile
import time
from collections.abc import Iterator, Sequence
from datetime import datetime, timedelta
from functools import partial
from pathlib import Path

import httpx
from msgspec.structs import replace

from chaosd.api_client.documents import history_documents
from chaosd.calls import Conflict
from chaosd.cli.sandbox import Stage
from chaosd.history.store import HistoryStore
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import Method, Served, ServiceCheck, Shown, Weakness
from tests.history.kills import over
from tools.benchmarks.children import until
from tools.benchmarks.crowd import crowded
from tools.benchmarks.figures import Figure
from tools.benchmarks.lab import Lab

_OPEN_METRICS = {"Accept": "application/openmetrics-text;version=1.0.0"}
_RECENT_KILLS = 500
_WEAKNESS = Weakness("dropsConnections", "a pod stopped accepting connections at once", "x" * 80)


def measure(lab: Lab) -> Iterator[Figure]:
    """The time and the size of a scrape."""
    scale = lab.scale
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder) / "chaosd.yaml"
        with crowded(file, workloads=scale.deployments, namespaces=scale.policies) as stage:
            add_kills(stage)
            with httpx.Client(base_url=stage.address, headers=_OPEN_METRICS, timeout=60) as client:
                wanted = ("chaosd_workload_kills{", "chaosd_kill_timestamp_seconds{")
                until(lambda: _has(client, wanted), "the gauges of kills", seconds=170, every=1)
                seconds, body = min(_scrape(client) for _ in range(scale.repeat))
    what = f"/metrics, {scale.deployments:,} workloads"
    series = sum(not line.startswith("#") for line in body.splitlines())
    yield Figure(f"{what}: answer", seconds, "s", at_most=0.2)
    yield Figure(f"{what}: series", series, "series")


def add_kills(stage: Stage) -> None:
    """Put a kill of nine in ten workloads into the history, and the newest into the ledger."""
    context = stage.context
    until(lambda: context.leading, "a leader", seconds=170, every=0.2)
    now = context.clock.now()
    with stage.cluster.lock:
        names = [item["metadata"] for item in stage.cluster.all("deployments.apps")]
    workloads = [f"{name['namespace']}/Deployment/{name['name']}" for name in names]
    killed = workloads[: len(workloads) * 9 // 10]
    recent = {
        intent.id: intent
        for intent in _kills(killed[:_RECENT_KILLS], now - timedelta(hours=1), timedelta(minutes=1))
    }
    older = _kills(killed[_RECENT_KILLS:], now - timedelta(days=2), timedelta(minutes=12))
    history = HistoryStore(history_documents(stage.connection.api, stage.connection.namespace))
    until(partial(_try_to_record, history, list(older), now), "the history", every=0.2)
    context.change(lambda ledger: replace(ledger, outcomes=ledger.outcomes | recent))


def _try_to_record(history: HistoryStore, intents: Sequence[Intent], now: datetime) -> bool:
    try:
        history.record(intents, now, lambda _: None)
    except Conflict:  # the daemon writes the history too
        return False
    return True


def _kills(workloads: Sequence[str], newest: datetime, apart: timedelta) -> Iterator[Intent]:
    for number, workload in enumerate(workloads):
        check = ServiceCheck(Served.NO, "web", Method.PATH, tries=400, failed=20, seconds=2)
        shown = Shown(weaknesses=(_WEAKNESS,), checks={workload: check})
        yield replace(over(newest - number * apart, workload), shown=shown)


def _has(client: httpx.Client, texts: Sequence[str]) -> bool:
    _, body = _scrape(client)
    return all(text in body for text in texts)


def _scrape(client: httpx.Client) -> tuple[float, str]:
    began = time.perf_counter()
    body = client.get("/metrics").raise_for_status().text
    return time.perf_counter() - began, body
