"""Call a step function repeatedly, on a thread of its own.

These loops are not APScheduler jobs, because each job would need more code than this class:

- A step has no fixed interval. It returns the time of its next call, which depends on what it
  found.
- That time is on the API server's clock, which the sandbox speeds up. APScheduler uses the
  machine's wall clock, so a clock that is set back would delay the renewal of the Lease.
- ``/healthz`` must notice a step that hangs. APScheduler only skips the next runs of such a job.
- On shutdown, the loops stop in a fixed order, and some are not waited for (see process.py).

Tests call the same step functions in virtual time, without threads.
"""

from collections.abc import Callable
from datetime import datetime
from threading import Event, Thread

from chaosd.api_client.clock import ServerClock
from chaosd.kill.context import Report

RETRY_DELAY = 5.0
_MAX_WAIT = 60.0
STUCK_AFTER = 900.0
"""Real seconds after which a step counts as stuck. Every request has a timeout, so only many slow
ones in a row can take this long."""


class Loop:
    """Runs one step function on one thread. A step that raises is reported and retried.

    A step that ``may_be_slow`` never counts as stuck, because a restart would only begin it again.
    """

    def __init__(
        self,
        name: str,
        step: Callable[[], datetime],
        clock: ServerClock,
        report: Report,
        *,
        may_be_slow: bool = False,
    ) -> None:
        self._may_be_slow = may_be_slow
        self.name = name
        self._step = step
        self._clock = clock
        self._report = report
        self._last_progress = clock.boot()  # when a step began or ended
        self._stop = Event()
        self._woken = Event()
        self._thread = Thread(target=self._run, name=f"chaosd-{name}", daemon=True)

    def start(self) -> None:
        self._thread.start()

    def stop(self) -> None:
        """Ask the loop to end after the current step."""
        self._stop.set()
        self.wake()

    def wake(self) -> None:
        """End the current pause, or skip the next one if a step is running."""
        self._woken.set()

    def join(self, seconds: float | None = None) -> bool:
        """Wait for the thread, and return whether it has ended."""
        self._thread.join(seconds)
        return not self._thread.is_alive()

    def healthy(self) -> bool:
        """Whether the thread is alive and no step is stuck."""
        idle_seconds = self._clock.real(self._clock.boot() - self._last_progress)
        return self._thread.is_alive() and (self._may_be_slow or idle_seconds < STUCK_AFTER)

    def _run(self) -> None:
        while not self._stop.is_set():
            self._last_progress = self._clock.boot()
            try:
                next_call = self._step()
                seconds = (next_call - self._clock.now()).total_seconds()
            except Exception as error:  # noqa: BLE001 - the loop must keep running
                if not self._stop.is_set():  # on shutdown, its servers may already be gone
                    self._report.failed(f"loop {self.name}", error)
                seconds = RETRY_DELAY
            self._last_progress = self._clock.boot()
            self._woken.wait(min(max(self._clock.real(seconds), 0.0), _MAX_WAIT))
            self._woken.clear()
