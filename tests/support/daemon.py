"""A fully wired daemon over any transport, clock and file, which the test steps."""

from dataclasses import replace
from datetime import datetime
from typing import Any

from chaosd.api_client.api import Observe, Transport
from chaosd.api_client.clock import ServerClock
from chaosd.daemon.preflight import Preflight
from chaosd.daemon.process import Process
from chaosd.daemon.wiring import Connection, ExternalClients, build_context, connect
from chaosd.interfaces import Settings
from chaosd.ledger.ledger import Request
from chaosd.schedule.times import Slot
from tests.support.scripted import NO_RETRIES


class Died(BaseException):
    """The process is gone; nothing in it may catch this."""


def connected(
    transport: Transport,
    clock: ServerClock,
    outside: ExternalClients | None = None,
    observe: Observe = lambda *_: None,
    pod: str = "",
    config_map: str | None = None,
) -> Connection:
    """The product's own adapters, over this transport, for a process that runs in ``pod``."""
    environ = {"POD_NAME": pod} if pod else {}
    environ |= {} if config_map is None else {"POD_CONFIG_MAP": config_map}
    outside = replace(outside or ExternalClients(), transport=transport)
    return connect(None, None, "chaosd", clock, observe, environ, NO_RETRIES, outside)


class Daemon:
    """One process. ``wakes`` says when each of its threads wants to go on, in seconds of ``boot``;
    ``busy`` are those that are in the middle of something."""

    def __init__(self, name: str, connection: Connection, settings: Settings, report: Any) -> None:
        self.name, self.tape, self.clock = name, report, connection.clock
        self.connection = connection
        self.boot = self.clock.boot
        self.busy: set[str] = set()
        self.context = build_context(connection, settings, report, name)
        self.process = Process(self.context, connection)
        self.wakes = {name: self.boot() for name in self.process.steps if name != "review"}

    def add_preflight(self) -> None:
        """Add the thread that checks permissions, and searches for what a lost ledger left."""
        preflight = Preflight(self.connection, self.context)
        self.process.steps = {**self.process.steps, "preflight": preflight.step}
        self.wakes["preflight"] = self.boot()

    @property
    def jobs(self) -> dict[str, tuple[datetime, Slot | Request]]:
        """What it would run, and when."""
        return self.process.timetable.jobs

    def due(self) -> tuple[float, str]:
        """Which of its threads goes on first, and when."""
        due = [(at, name) for name, at in self.wakes.items() if name not in self.busy]
        if self.jobs and "attempts" not in self.busy:
            first = min(at for at, _ in self.jobs.values())
            due.append((self.boot() + (first - self.clock.now()).total_seconds(), "attempts"))
        return min(due, default=(1e9, ""))

    def step(self, thread: str) -> None:
        """Let one of its threads go on. The observer wakes the review, which goes on right away."""
        self.step_alone(thread)
        if thread == "observe" and "review" not in self.busy:
            self.step_alone("review")

    def step_alone(self, thread: str) -> None:
        """Let one of its threads go on, while all others stand still."""
        self.busy.add(thread)
        try:
            if thread == "attempts":
                self.process.timetable.run()
            elif thread == "review":
                self.process.steps[thread]()
            else:
                wake = self.process.steps[thread]()
                self.wakes[thread] = self.boot() + (wake - self.clock.now()).total_seconds()
        finally:
            self.busy.discard(thread)
