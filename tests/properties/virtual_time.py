"""Runs threads one at a time, in the order of a virtual clock."""

import heapq
import itertools
import time
from collections.abc import Callable
from threading import Lock, Thread

_MAX_SECONDS = 1000.0


class VirtualTime:
    """Time passes only in :meth:`sleep`, so a run is repeatable and takes no real time.

    ``resume`` says when a sleep really ends, given when it should.
    """

    def __init__(self, now: float, resume: Callable[[float], float] = float) -> None:
        self._resume = resume
        self.now = now
        self.may_sleep = True
        """False while work runs on the thread of another, which a sleep would hold up."""
        self.longest_turn = 0.0
        """The most real seconds between two sleeps."""
        self._turn_began = time.monotonic()
        self._sleepers: list[tuple[float, int, Lock]] = []
        self._order = itertools.count()
        self._errors: list[Exception] = []

    def start(self, work: Callable[[], None]) -> None:
        """Run something on a thread of its own, from the next sleep on."""
        turn = self._queue(0.0)

        def run() -> None:
            turn.acquire()
            try:
                work()
            except Exception as error:  # noqa: BLE001 - `finish` raises it
                self._errors.append(error)
            finally:
                self._wake_next()

        Thread(target=run, daemon=True).start()

    def sleep(self, seconds: float) -> None:
        assert self.now < _MAX_SECONDS, "a thread never ends"
        turn = self._queue(seconds)
        self._wake_next()
        turn.acquire()

    def finish(self) -> None:
        """Let all other threads end, and raise their first error."""
        while self._sleepers:
            self.sleep(1.0)
        if self._errors:
            raise self._errors[0]

    def _queue(self, seconds: float) -> Lock:
        turn = Lock()
        turn.acquire()
        ends = round(self._resume(self.now + seconds), 6)
        heapq.heappush(self._sleepers, (ends, next(self._order), turn))
        return turn

    def _wake_next(self) -> None:
        began, self._turn_began = self._turn_began, time.monotonic()
        self.longest_turn = max(self.longest_turn, self._turn_began - began)
        if self._sleepers:
            self.now, _, turn = heapq.heappop(self._sleepers)
            turn.release()
