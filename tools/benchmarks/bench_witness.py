"""What the ready-made witnesses cost, beside a real PostgreSQL and Redis."""

import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from dataclasses import replace

from chaosd.witness.credentials import Password
from chaosd.witness.postgresql import PostgreSQL
from chaosd.witness.redis import KEY, Redis, Server
from chaosd.witness.store import Store
from chaosd.witness.timing import Timing
from tests.support.ports import steady_ports
from tests.witness.running import COMMAND, QUICK, program, scrape, witnessing
from tests.witness.servers import PASSWORD, Postgres, RedisServer, Servers, running_servers
from tools.benchmarks import children
from tools.benchmarks.figures import Figure
from tools.benchmarks.lab import Lab
from tools.benchmarks.timing import cpu_seconds_of, memory_of

_SECONDS = 300
"""PostgreSQL's default time between checkpoints, after each of which it logs whole pages."""
_SMALL_RING = 500
_WARM_UP_CHECKS = 400
_ALLOCATOR = {"MALLOC_ARENA_MAX": "2", "MALLOC_MMAP_THRESHOLD_": "131072"}
"""As in the Dockerfile. With glibc's defaults, the heap fragments."""
_ROWS = "SELECT count(*) FROM chaosd_witness"
_BYTES = "SELECT pg_total_relation_size('chaosd_witness')"
_WAL = "SELECT pg_current_wal_lsn() - '0/0'"


def measure(_lab: Lab) -> Iterator[Figure]:
    """Measure the real commands on a full table, and then many laps of a small one."""
    with running_servers() as servers:
        database, master = servers.primary(), servers.redis()
        urls = {
            "postgresql": f"postgresql://chaosd_witness@127.0.0.1:{database.port}/chaosd_witness",
            "redis": f"redis://chaosd-witness@127.0.0.1:{master.port}",
        }
        _fill(database, master)
        yield from _at_their_pace(servers, database, urls)
        yield Figure("postgresql: table", int(database.sql(_BYTES)) / 2**20, "MiB")
        yield Figure("redis: key", master.call("MEMORY", "USAGE", KEY) / 2**20, "MiB")
        database.sql("TRUNCATE chaosd_witness")
        master.call("DEL", KEY)
        yield from _growth("postgresql", urls["postgresql"], lambda: int(database.sql(_BYTES)))
        yield Figure("postgresql: rows", int(database.sql(_ROWS)), "", at_most=_SMALL_RING + 1)
        yield from _growth(
            "redis", urls["redis"], lambda: master.call("MEMORY", "USAGE", KEY, "SAMPLES", 0)
        )
        yield Figure("redis: members", master.call("ZCARD", KEY), "", at_most=_SMALL_RING + 1)


def _fill(database: Postgres, master: RedisServer) -> None:
    slots = Timing().slots
    database.sql(f"INSERT INTO chaosd_witness SELECT generate_series(0, {slots}), 1")
    database.sql("VACUUM ANALYZE chaosd_witness")
    master.call("ZADD", KEY, *(part for slot in range(slots + 1) for part in (1, slot)))


def _at_their_pace(servers: Servers, database: Postgres, urls: dict[str, str]) -> Iterator[Figure]:
    """Both are read once a second, as during a kill."""
    environ = {**children.environment(), "PGPASSWORD": PASSWORD, "REDISCLI_AUTH": PASSWORD}
    ports = dict(zip(urls, steady_ports(len(urls)), strict=True))
    with ExitStack() as stack:
        pids = {}
        for kind, port in ports.items():
            command = [*COMMAND, kind, f"--url={urls[kind]}", f"--listen=127.0.0.1:{port}"]
            log = servers.folder() / "log"
            pids[kind] = stack.enter_context(program(command, port, log, environ)).pid
        time.sleep(5)
        database.sql("CHECKPOINT")
        wal, began = int(database.sql(_WAL)), time.monotonic()
        cpu = {kind: cpu_seconds_of(pid) for kind, pid in pids.items()}
        while (seconds := time.monotonic() - began) < _SECONDS:
            samples = {kind: scrape(port) for kind, port in ports.items()}
            time.sleep(1)
        for kind, pid in pids.items():
            share = 100 * (cpu_seconds_of(pid) - cpu[kind]) / seconds
            yield Figure(f"{kind}: CPU", share, "% of a core", at_most=2)
            yield Figure(f"{kind}: peak memory", memory_of(pid).peak, "MiB", at_most=64)
            yield Figure(f"{kind}: writes", samples[kind]['operations_total{result="ok"}'], "")
        per_day = (int(database.sql(_WAL)) - wal) * 86_400 / seconds
        yield Figure("postgresql: WAL", per_day / 2**20, "MiB a day")


def _growth(kind: str, url: str, read_size: Callable[[], int]) -> Iterator[Figure]:
    _write_laps_in_child(kind, url, 0, 0)
    size = read_size()
    grown = _write_laps_in_child(kind, url, _WARM_UP_CHECKS, 50)
    yield Figure(f"{kind}: memory gained in 25,000 writes", grown, "MiB", at_most=1)
    what = f"{kind}: stored after 35,000 writes"
    yield Figure(what, read_size() / 1024, "KiB", size / 1024, "after 5,000", ratio_at_most=1.5)


def _write_laps_in_child(*arguments: str | int) -> float:
    code = f"from {__name__} import write_laps; print(write_laps(*{arguments!r}))"
    child = children.start("-c", code, extra_environ=_ALLOCATOR, stdout=subprocess.PIPE)
    return float(child.communicate()[0])


def write_laps(kind: str, url: str, warm_up_checks: int, laps: int) -> float:
    """Write ten laps of a small ring, then ``laps`` more. Returns the MiB that those added."""
    password = Password(default=PASSWORD)
    store: Store = (
        Redis(Server(url, password, "--url")) if kind == "redis" else PostgreSQL(url, password, 7)
    )
    timing = replace(QUICK, slots=_SMALL_RING, write_every=0, status_every=1, timeout=10)
    # Memory rises once, by 1 MiB, after about 300 connections.
    with witnessing(store, timing=replace(timing, write_every=0.02, read_back_every=0)) as witness:
        while (witness.check().checks or 0) < warm_up_checks:
            pass
    with witnessing(store, timing=timing) as witness:
        for _ in range(10):
            witness.write(_SMALL_RING)
        memory = memory_of().resident
        for _ in range(laps):
            witness.write(_SMALL_RING)
        return memory_of().resident - memory
