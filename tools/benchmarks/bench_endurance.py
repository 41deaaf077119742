"""Whether one daemon's memory, threads and file descriptors stay level over 1,000 measured kills.

Kills overlap, and are sampled in real time over real sockets. After each hundred, the daemon comes
to rest and is measured. Then the clock skips a day, so that the ledger drops those kills as it
would in production. The history keeps them all.
"""

import sys
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from datetime import timedelta
from pathlib import Path
from statistics import linear_regression
from tempfile import TemporaryDirectory
from typing import NamedTuple

from chaosd.evidence.completeness import kills_being_measured
from chaosd.evidence.wording.account import Word, tell_intent
from chaosd.ledger import store
from chaosd.ledger.ledger import KEEP, Intent, Ledger, Result
from chaosd.sandbox.cluster import Cluster
from tools.benchmarks.bench_daemon import PEAK
from tools.benchmarks.bench_real import IMAGE
from tools.benchmarks.busy_cluster import CONFIGURATION, HOME, make_server
from tools.benchmarks.daemon import Daemon
from tools.benchmarks.figures import Figure
from tools.benchmarks.lab import Lab
from tools.benchmarks.skipping import SkippingClock

MAX_KIB_PER_KILL = 5.0
"""Goal. It isn't 0, because the daemon keeps a summary of each kill that is in the history."""
MAX_HANDLES_PER_100_KILLS = 0.5
"""Goal for threads, and for descriptors. Their pools vary by a few."""
_MEASURED = (Word.SURVIVED, Word.NOT_SURVIVED)
"""The results that only samples can give."""
PAGES = ("", "workloads", "policies", "calendar", "risks", "api/v1/status", "api/v1/workloads")
_VISIT_SECONDS = 20.0
_DAY_TIMEOUT = 1200.0


class Reading(NamedTuple):
    """The daemon at rest, after so many measured ``kills``. ``memory`` is resident MiB."""

    kills: int
    memory: float
    threads: int
    descriptors: int


def measure(lab: Lab) -> Iterator[Figure]:
    """Run day after day, until enough kills were measured."""
    wanted, per_day = lab.scale.measured_kills, lab.scale.kills_per_day
    configuration = CONFIGURATION.format(kills=per_day, digest="1" * 64)
    results: Counter[tuple[str, str]] = Counter()
    readings: list[Reading] = []
    measured = 0
    with TemporaryDirectory(prefix="chaosd-bench-") as name:
        folder = Path(name)
        clock = SkippingClock(folder / "clock")
        server = make_server(clock.now)
        kubeconfig = server.kubeconfig(folder / "kubeconfig")
        daemon = Daemon(folder, kubeconfig, HOME, configuration, IMAGE, command=clock.run_command)
        with server, daemon:
            while measured < wanted:
                kills = _run_day(server.cluster, daemon, per_day)
                today = [(kill.policy, tell_intent(kill).word) for kill in kills]
                if not any(word in _MEASURED for _, word in today):
                    raise RuntimeError(f"no kill of a day was measured: {tell_intent(kills[-1])}")
                results.update(today)
                measured += sum(word in _MEASURED for _, word in today)
                readings.append(read_at_rest(daemon, measured))
                _print_progress(readings[-1], results.total(), daemon.cpu_seconds())
                clock.skip(KEEP + timedelta(minutes=1))
            yield Figure("measured kills", measured, "kills", results.total(), "all kills")
            for (policy, word), count in sorted(results.items()):
                yield Figure(f"{policy}: {word}", count, "kills")
            yield Figure("CPU for each kill", daemon.cpu_seconds() / results.total(), "CPU s")
            yield Figure("peak memory", daemon.memory().peak, "MiB", at_most=PEAK)
    for reading in readings:
        yield Figure(f"memory after {reading.kills:,} measured kills", reading.memory, "MiB")
        yield Figure("  threads", reading.threads, "threads")
        yield Figure("  file descriptors", reading.descriptors, "descriptors")
    yield from judge_growth(readings)


def judge_growth(readings: Sequence[Reading]) -> Iterator[Figure]:
    """Fit a line to the readings. The first fifth is left out, while caches and pools fill."""
    kills, *series = zip(*readings[len(readings) // 5 :], strict=True)
    memory, threads, descriptors = (linear_regression(kills, values).slope for values in series)
    yield Figure("growth of memory", 1024 * memory, "KiB a kill", at_most=MAX_KIB_PER_KILL)
    for name, slope in (("threads", threads), ("file descriptors", descriptors)):
        growth = round(100 * slope, 2)
        yield Figure(f"growth of {name}", growth, "in 100 kills", at_most=MAX_HANDLES_PER_100_KILLS)


def _run_day(cluster: Cluster, daemon: Daemon, limit: int) -> list[Intent]:
    """Scrape and view pages until the day's ``limit`` is reached, and each kill has its result."""
    yesterday = cluster.now() - timedelta(hours=1)
    began = visited = time.monotonic()
    while time.monotonic() - began < _DAY_TIMEOUT:
        time.sleep(2)
        ledger = _read_ledger(cluster)
        kills = [
            intent
            for intent in ledger.outcomes.values()
            if intent.reserved_at > yesterday and intent.result in (Result.KILLED, Result.UNCLEAR)
        ]
        is_done = len(kills) >= limit and not kills_being_measured(ledger, cluster.now())
        if is_done or time.monotonic() - visited > _VISIT_SECONDS:
            daemon.scrape("chaosd_workloads")
            for page in (*PAGES, *(f"kills/{kill.id}" for kill in kills[-2:])):
                daemon.view(page)
            visited = time.monotonic()
            print(f"endurance: {len(kills)} of today's {limit} kills", file=sys.stderr)
        if is_done:
            return kills
    raise TimeoutError(f"the kills have stalled: {daemon.log_lines('attempt ended')[-5:]}")


def _read_ledger(cluster: Cluster) -> Ledger:
    stored = cluster.get("configmaps", HOME, "chaosd-ledger")
    return store.decode(*stored["data"].values()) if stored else Ledger()


def read_at_rest(daemon: Daemon, kills: int) -> Reading:
    """Take the lowest values of three seconds, since periodic work comes and goes."""
    samples = []
    for _ in range(30):
        time.sleep(0.1)
        samples.append((daemon.memory().resident, daemon.threads(), daemon.descriptors()))
    memory, threads, descriptors = map(min, zip(*samples, strict=True))
    return Reading(kills, memory, threads, descriptors)


def _print_progress(reading: Reading, all_kills: int, cpu_seconds: float) -> None:
    print(
        f"endurance: {reading.kills:,} of {all_kills:,} kills measured; {reading.memory:.1f} MiB,"
        f" {reading.threads} threads, {reading.descriptors} descriptors, {cpu_seconds:.0f} CPU s",
        file=sys.stderr,
    )
