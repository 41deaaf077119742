"""The running witness: one loop writes, and another reads the writes back."""

import asyncio
import signal
import time
from datetime import UTC, datetime
from threading import Lock

from structlog.types import FilteringBoundLogger

from chaosd.witness.link import Link
from chaosd.witness.store import Rejected, Store, StoreError, Unusable
from chaosd.witness.tally import Numbers, Options, Result, Tally
from chaosd.witness.timing import Timing
from chaosd.witness.writes import MAX_STAMP, RUNS, Outcome, Plan

_REPEAT_SECONDS = 60.0
_NUMBERS_PER_SECOND = 5
_NO_CHECK = {
    Outcome.STALE_SERVER: "the server lacks the newest write: it may be a former primary",
    Outcome.UNCONFIRMED: "writes are missing: waiting to see whether they stay so",
    Outcome.OVERWRITTEN: "writes were overwritten: does another witness use the same table or key?",
}


class Witness:
    """``run`` is a random number below `RUNS`, which tells this process's writes from others."""

    def __init__(
        self, store: Store, options: Options, timing: Timing, run: int, log: FilteringBoundLogger
    ) -> None:
        self._timing = timing
        self._log = log.bind(run=run)
        self._writer = Link(store, timing.timeout)
        self._reader = Link(store, timing.timeout)
        self._tally = Tally(options, timing, run, time.monotonic(), time.time())
        self._lock = Lock()
        """Guards the tally, which the threads of the metrics server read."""
        self._renew_at = self._status_at = 0.0
        self._has_numbers = False
        self._warned_at: dict[str, float] = {}
        self._was_safe: bool | None = None

    def numbers(self) -> Numbers:
        """Return the current numbers. Any thread may call this."""
        with self._lock:
            return self._tally.numbers(time.monotonic())

    async def run(self) -> None:
        """Run until cancelled. Raises Unusable."""
        self._log.info("witness.started")
        loops = (self._keep_writing(), self._keep_reading(), self._keep_ticking())
        tasks = [asyncio.create_task(loop) for loop in loops]
        try:
            done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
            done.pop().result()
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
            await self._writer.close()
            await self._reader.close()

    async def _keep_ticking(self) -> None:
        while True:
            with self._lock:
                now = time.monotonic()
                self._tally.tick(now)
                is_safe = self._tally.is_safe(now)
            if is_safe is not None and is_safe != self._was_safe:
                self._log.info("witness.safe" if is_safe else "witness.unsafe")
            self._was_safe = is_safe
            await asyncio.sleep(self._timing.heartbeat)

    async def _keep_writing(self) -> None:
        while True:
            pause = self._timing.write_every
            began = time.monotonic()
            if not await self._write():
                with self._lock:
                    pause = self._tally.retry_pause(began, time.monotonic())
            await asyncio.sleep(pause)

    async def _write(self) -> bool:
        try:
            await self._prepare()
        except StoreError as error:
            return self._fail("failed", error)
        with self._lock:
            write = self._tally.writes.begin()
        try:
            await self._writer.write(write)
        except StoreError as error:
            return self._fail("failed" if isinstance(error, Rejected) else "unknown", error)
        with self._lock:
            self._tally.succeed(write, time.monotonic(), time.time())
        if self._warned_at.pop("witness.write_failed", None) is not None:
            self._log.info("witness.writing")
        return True

    def _fail(self, result: Result, error: StoreError) -> bool:
        with self._lock:
            self._tally.fail(result, time.monotonic())
        self._warn("witness.write_failed", result=result, error=str(error))
        return False

    async def _prepare(self) -> None:
        """Renew the connection and ask for the primary's status, when each is due."""
        now = time.monotonic()
        if not self._writer.is_open or now >= self._renew_at:
            status = await self._writer.open()
            self._renew_at = now + self._timing.renew_after
        elif now >= self._status_at:
            status = await self._writer.status()
        else:
            return
        self._status_at = now + self._timing.status_every
        with self._lock:
            checked_data = self._tally.checks_data
            self._tally.observe(status, time.monotonic())
        if checked_data and status.may_evict:
            self._log.warning("witness.data_not_checked", reason="the server may evict any key")
        if not self._has_numbers:
            await self._continue_numbers()

    async def _continue_numbers(self) -> None:
        """Start above the stamps of earlier runs. The clock covers those that only a backup has."""
        stamps = await self._writer.read(self._tally.writes.all_slots)
        highest = max([int(time.time()) * _NUMBERS_PER_SECOND * RUNS, *stamps.values()])
        if highest >= MAX_STAMP:
            raise Unusable("the table or key has values that no witness wrote: empty it")
        with self._lock:
            self._tally.writes.continue_after(highest)
        self._has_numbers = True

    async def _keep_reading(self) -> None:
        while True:
            with self._lock:
                tally = self._tally
                plan = tally.writes.plan(time.monotonic()) if tally.checks_data else None
            if plan is None:
                await asyncio.sleep(self._timing.retry_after)
            elif await self._read_back(plan) is not Outcome.READ_ALL:
                await asyncio.sleep(self._timing.read_back_every)

    async def _read_back(self, plan: Plan) -> Outcome | None:
        try:
            if (await self._reader.open()).may_evict:
                return None
            found = await self._reader.read(plan.slots)
        except StoreError as error:
            self._warn("witness.check_failed", error=str(error))
            return None
        finally:
            await self._reader.close()
        with self._lock:
            outcome, lost = self._tally.settle(plan, found, time.monotonic())
        if outcome in _NO_CHECK:
            self._warn("witness.check_postponed", reason=_NO_CHECK[outcome])
        for write in lost:
            at = datetime.fromtimestamp(write.acknowledged_at, UTC).isoformat("T", "milliseconds")
            self._log.error("witness.write_lost", number=write.number, acknowledged_at=at)
            await asyncio.sleep(0)  # thousands of lines must not hold up the writes
        return outcome

    def _warn(self, event: str, **fields: str) -> None:
        """Log a problem that lasts only once a minute."""
        now = time.monotonic()
        if now - self._warned_at.get(event, float("-inf")) >= _REPEAT_SECONDS:
            self._warned_at[event] = now
            self._log.warning(event, **fields)


def run_until_signal(witness: Witness) -> None:
    """Run until SIGTERM or SIGINT. Raises Unusable."""

    async def main() -> None:
        task = asyncio.create_task(witness.run())
        for number in (signal.SIGTERM, signal.SIGINT):
            asyncio.get_running_loop().add_signal_handler(number, task.cancel)
        await asyncio.wait([task])
        if not task.cancelled():
            task.result()

    asyncio.run(main())
