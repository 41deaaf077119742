"""Where the daemon's memory levels off, over three times as many days as the history keeps.

Real kills would take days, so the benchmark writes finished ones into the ledger, and skips the
clock ahead. The daemon does the rest as usual: it copies them to the history, prunes both, draws by
evidence in dry runs, and answers scrapes and pages. ``endurance`` covers the kills themselves.
"""

import sys
from collections.abc import Iterator, Sequence
from datetime import datetime, timedelta
from functools import partial
from pathlib import Path
from statistics import linear_regression
from tempfile import TemporaryDirectory

from msgspec import json
from msgspec.structs import replace

from chaosd.api_client.api import Api
from chaosd.api_client.clock import ServerClock
from chaosd.api_client.documents import LedgerDocument, history_documents
from chaosd.api_client.transport import ApiServer
from chaosd.history.records import PERIOD, PIECES
from chaosd.history.store import HistoryStore
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.ledger import Intent, Ledger, Victim
from chaosd.ledger.shown import Shown
from chaosd.ledger.store import LedgerStore
from chaosd.sandbox import examples, scenarios
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.server import SandboxServer
from tests.history.kills import hash_of, over
from tests.outputs.stories import INTENTS
from tests.support.intents import WEB
from tools.benchmarks.bench_daemon import PEAK
from tools.benchmarks.bench_endurance import PAGES, Reading, read_at_rest
from tools.benchmarks.bench_real import IMAGE
from tools.benchmarks.bulk import bulk
from tools.benchmarks.children import until
from tools.benchmarks.daemon import Daemon
from tools.benchmarks.figures import Figure
from tools.benchmarks.lab import Lab, Scale
from tools.benchmarks.skipping import SkippingClock

STEP = PERIOD / 2
FULL_AFTER = (PIECES + 1) * PERIOD
"""By then the history has begun to drop as many kills as it gains."""
MAX_KIB_PER_KILL = 0.25
"""Goal once the history is full. That is a twentieth of what a kill may add before."""
_HOME = "chaosd"
_CONFIGURATION = """
dryRun: true
pauseAfterOutage: 0s
windows: {allow: always}
limits: {perHour: 1000, perDay: 1000, concurrent: 1000}
policies:
  - {name: web, target: pod, action: evict, schedule: {every: 3s}, draw: evidence, cooldown: 0s}
"""
_SHOWN = [INTENTS[name].shown for name in (*["good"] * 9, "dropped")]
"""What the kills of ten workloads show. One of them drops connections."""


def measure(lab: Lab) -> Iterator[Figure]:
    """Add kills and skip days in turn, and measure the daemon at rest after each step."""
    scale = lab.scale
    readings: list[Reading] = []
    with TemporaryDirectory(prefix="chaosd-bench-") as name:
        folder = Path(name)
        clock = SkippingClock(folder / "clock")
        server = SandboxServer(_make_cluster(clock, scale), controllers=None)
        workloads = [
            WorkloadKey(namespace, "Deployment", name)
            for namespace, name in server.cluster.keys("deployments.apps")
        ]
        kubeconfig = server.kubeconfig(folder / "kubeconfig")
        daemon = Daemon(folder, kubeconfig, _HOME, _CONFIGURATION, IMAGE, command=clock.run_command)
        api = Api(ApiServer(str(kubeconfig), environ={}), ServerClock(clock.now, clock.boot))
        with server, daemon:
            for step in range(timedelta(days=scale.retention_days) // STEP):
                numbers = range(step * scale.kills_per_step, (step + 1) * scale.kills_per_step)
                _record(api, clock, [_make_kill(n, workloads, clock.now()) for n in numbers])
                _use(daemon)
                readings.append(read_at_rest(daemon, numbers.stop))
                print(f"retention: day {(STEP * (step + 1)).days}: {readings[-1]}", file=sys.stderr)
            kept = sum(1 for _ in _history(api).kills(_fail))
            yield Figure("kills in the history at the end", kept, "kills", numbers.stop, "all")
            yield Figure("peak memory", daemon.memory().peak, "MiB", at_most=PEAK)
    for steps, reading in enumerate(readings, 1):
        if not steps * STEP % PERIOD:
            yield Figure(f"memory on day {(steps * STEP).days}", reading.memory, "MiB")
    yield from judge_level(readings)


def judge_level(readings: Sequence[Reading]) -> Iterator[Figure]:
    """Fit one line to the steps while the history fills, and one to those after."""
    full = FULL_AFTER // STEP
    for when, part, goal in (
        ("while the history fills", readings[:full], None),
        ("once the history is full", readings[full:], MAX_KIB_PER_KILL),
    ):
        if len(part) > 1:
            line = linear_regression([it.kills for it in part], [it.memory for it in part])
            yield Figure(f"growth of memory {when}", 1024 * line.slope, "KiB a kill", at_most=goal)


def _make_cluster(clock: SkippingClock, scale: Scale) -> Cluster:
    cluster = Cluster(clock.now, seed=1)
    with cluster.backdated(examples.AGE):
        for name in ("kube-system", _HOME):
            scenarios.namespace(cluster, name)
        bulk(cluster, deployments=scale.fleet, pods_each=2, opted_in=1.0, nodes=10)
    return cluster


def _make_kill(number: int, workloads: Sequence[WorkloadKey], now: datetime) -> Intent:
    """A measured eviction of a few hours ago. A workload shows the same each time."""
    index = number % len(workloads)
    workload = workloads[index]
    unique = hash_of(str(number))
    kill = over(now - timedelta(hours=2, seconds=number % 3600), str(workload))
    victim = Victim(workload.namespace, f"{workload.name}-{unique[:15]}", unique[:36], "1")
    steps = (replace(kill.steps[0], victim=victim),)
    text = json.encode(_SHOWN[index % len(_SHOWN)]).decode()
    shown = json.decode(text.replace(str(WEB), str(workload)), type=Shown)
    return replace(kill, id=unique[:16], victim=victim, steps=steps, shown=shown)


def _record(api: Api, clock: SkippingClock, kills: Sequence[Intent]) -> None:
    """Add kills to the ledger, skip a step, and wait until the daemon has copied them."""
    added = {kill.id: kill for kill in kills}
    store = LedgerStore(LedgerDocument(api, _HOME))

    def add() -> Ledger | None:
        changed = store.change(lambda ledger: replace(ledger, outcomes=ledger.outcomes | added))
        return changed if isinstance(changed, Ledger) else None

    written = until(add, "a write between those of the daemon")
    assert written is not None
    # Its next write shows that it has read them. Until then, a skip could prune them uncopied.
    until(lambda: store.read().ledger.revision > written.revision, "its next write", every=0.5)
    clock.skip(STEP)
    until(partial(_has_kills, api, set(added)), "the daemon copies the kills", every=1)


def _has_kills(api: Api, ids: set[str]) -> bool:
    return ids <= {kill.id for kill in _history(api).kills(_fail)}


def _history(api: Api) -> HistoryStore:
    return HistoryStore(history_documents(api, _HOME))


def _fail(why: str) -> None:
    raise RuntimeError(f"the history has a gap: {why}")


def _use(daemon: Daemon) -> None:
    """Wait for a draw, then scrape the daemon and view its pages."""
    before = daemon.dry_runs()
    until(lambda: daemon.dry_runs() > before, daemon, every=0.5)
    daemon.scrape("chaosd_workloads")
    for page in PAGES:
        daemon.view(page)
