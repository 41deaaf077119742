"""Witnesses that run: on a thread with short intervals, or as the real command."""

import asyncio
import subprocess
import sys
import threading
import urllib.request
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import structlog
from structlog.testing import LogCapture

from chaosd.witness.run import Witness
from chaosd.witness.store import Store
from chaosd.witness.tally import Numbers, Options
from chaosd.witness.timing import Timing
from tests.support.waiting import until
from tests.witness.servers import is_listening

QUICK = Timing(
    write_every=0.02,
    retry_after=0.1,
    timeout=1.0,
    renew_after=1.0,
    status_every=0.05,
    read_back_every=0.15,
    confirm_after=0.3,
    max_lag=1.5,
    caught_up_for=0.3,
    max_pause=600.0,
)
COMMAND = (sys.executable, "-m", "chaosd.cli.main", "witness")


class Running:
    def __init__(self, store: Store, options: Options, timing: Timing, run: int) -> None:
        self._capture = LogCapture()
        log = structlog.wrap_logger(None, processors=[self._capture])
        self.witness = Witness(store, options, timing, run, log)

    @property
    def numbers(self) -> Numbers:
        return self.witness.numbers()

    def logged(self, event: str) -> list[Any]:
        return [line for line in self._capture.entries if line["event"] == event]

    def wait(self, is_reached: Callable[[Numbers], object]) -> Numbers:
        return until(
            lambda: numbers if is_reached(numbers := self.numbers) else None,
            lambda: (self.numbers, self._capture.entries[-5:]),
        )

    def write(self, count: int = 5) -> Numbers:
        """Wait for more writes."""
        before = self.numbers.operations["ok"]
        return self.wait(lambda numbers: numbers.operations["ok"] >= before + count)

    def fail(self) -> Numbers:
        """Wait for the next write that isn't acknowledged."""

        def count(numbers: Numbers) -> int:
            return numbers.operations["failed"] + numbers.operations["unknown"]

        before = count(self.numbers)
        return self.wait(lambda numbers: count(numbers) > before)

    def check(self) -> Numbers:
        """Wait, as chaosd does, for a read-back that begins after now."""
        before = self.numbers.checks or 0
        return self.wait(lambda numbers: (numbers.checks or 0) >= before + 2)


@contextmanager
def witnessing(
    store: Store, *, replicas: int = 0, timing: Timing = QUICK, run: int = 7, is_cache: bool = False
) -> Iterator[Running]:
    running = Running(store, Options(replicas, is_cache=is_cache), timing, run)
    with asyncio.Runner() as runner:
        loop = runner.get_loop()
        task = loop.create_task(running.witness.run())
        thread = threading.Thread(target=loop.run_until_complete, args=[asyncio.wait([task])])
        thread.start()
        try:
            yield running
        finally:
            loop.call_soon_threadsafe(task.cancel)
            thread.join()
            with suppress(asyncio.CancelledError):
                task.result()


@contextmanager
def program(
    command: Sequence[str], port: int, log: Path, environ: dict[str, str] | None = None
) -> Iterator[subprocess.Popen[bytes]]:
    """Run a witness until it serves its metrics, and end it afterwards."""
    with log.open("w") as out:
        process = subprocess.Popen(command, stdout=out, stderr=out, env=environ)
    try:
        until(lambda: is_listening(port), log.read_text)
        yield process
    finally:
        process.kill()
        process.wait()


def scrape(port: int) -> dict[str, float]:
    """Return the samples of /metrics, without their prefix."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(f"http://127.0.0.1:{port}/metrics", timeout=30) as answer:
        lines = [line for line in answer.read().decode().splitlines() if line[0] != "#"]
    samples = (line.removeprefix("chaosd_witness_").rsplit(" ", 1) for line in lines)
    return {name: float(value) for name, value in samples}
