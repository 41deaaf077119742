"""The memory of a daemon with a year of history.

The history has 500 workloads with 40 kills each, and totals for 10,000. The daemon does its most
expensive jobs in a row: it starts a new period, answers a history query, judges all workloads,
and runs the nightly scan for risks.
"""

import time
from collections.abc import Iterator
from datetime import datetime, timedelta

from msgspec import structs

from chaosd.api_client.api import Api
from chaosd.api_client.clock import ServerClock
from chaosd.api_client.documents import LedgerDocument, history_documents
from chaosd.api_client.transport import ApiServer
from chaosd.history.records import (
    PERIOD,
    PIECES,
    Piece,
    Sums,
    add_to_totals,
    encode_sums,
    period_of,
    read_piece,
)
from chaosd.ledger import store
from chaosd.ledger.ledger import Ledger
from chaosd.risks.night import last_scan_due
from tests.history.kills import a_kill, over
from tools.benchmarks.bench_real import IMAGE
from tools.benchmarks.children import until
from tools.benchmarks.cluster import HOMES
from tools.benchmarks.daemon import Daemon
from tools.benchmarks.figures import Figure
from tools.benchmarks.lab import Lab

PEAK = 128.0
"""Goal: MiB."""
_SCAN_TIMEOUT = 900.0
_FILE = """
seed: {seed}
timezone: {zone}
policies:
  - {{name: web, target: pod, action: evict, schedule: {{every: 30d}}}}
"""


def measure(lab: Lab) -> Iterator[Figure]:
    """Measure the daemon's peak memory after each job."""
    cluster = lab.cluster
    home = HOMES[-1]
    clock = ServerClock()
    api = Api(ApiServer(str(cluster.kubeconfig), environ={}), clock)
    now = clock.now()
    _create_history(api, home, now, lab.scale.remembered_kills)
    configuration = _FILE.format(**night_settings(now))
    with Daemon(cluster.folder, cluster.kubeconfig, home, configuration, IMAGE) as daemon:
        yield Figure("memory when it is ready", daemon.memory().peak, "MiB")
        until(
            lambda: _stored_period(api, home, now) == period_of(now),
            "it makes room for a new period",
        )
        yield Figure("after it made room for a new period", daemon.memory().peak, "MiB")
        daemon.ask("history")
        yield Figure("after the question what it has killed", daemon.memory().peak, "MiB")
        before = time.monotonic()
        daemon.workloads()
        yield Figure("what kills have shown of each workload", time.monotonic() - before, "s")
        yield Figure("  memory after that", daemon.memory().peak, "MiB", at_most=PEAK)
        until(lambda: daemon.ask("risks")["zones"], "the nightly scan", _SCAN_TIMEOUT, every=1)
        yield Figure("after a look for risks", daemon.memory().peak, "MiB", at_most=PEAK)


def _create_history(api: Api, home: str, now: datetime, workloads: int) -> None:
    """Store a history whose newest period is over, and a ledger with a kill in the next one."""
    *pieces, sums = history_documents(api, home)
    for period in range(period_of(now) - PIECES, period_of(now)):
        ago = (period_of(now) - period) * PERIOD
        kills = (structs.replace(a_kill(n), at=now - ago) for n in range(500 * 40 // PIECES))
        pieces[period % PIECES].create(Piece(period).plus(kills).encode(), {})
    totals = add_to_totals((a_kill(number, workloads) for number in range(workloads)), {})
    began = now - timedelta(days=365)
    sums.create(encode_sums(Sums(began, workloads=totals)), {})
    newest = over(now - timedelta(hours=1))
    ledger = Ledger(outcomes={newest.id: newest})
    LedgerDocument(api, home).create(store.encode(ledger), {})


def _stored_period(api: Api, home: str, now: datetime) -> int:
    """Return the period stored in the ConfigMap where the current one belongs, or 0."""
    document = history_documents(api, home)[period_of(now) % PIECES].read()
    return read_piece(document.text).period if document else 0


def night_settings(now: datetime) -> dict[str, str]:
    """Find a seed and a time zone for which the nightly scan for risks is due now."""
    for hours in range(-12, 12):
        for seed in range(99):
            settings = {"seed": f"x{seed}", "zone": f"Etc/GMT{hours:+}"}
            if now - last_scan_due(settings["seed"], settings["zone"], now) < timedelta(minutes=10):
                return settings
    raise AssertionError("it is always night somewhere")
