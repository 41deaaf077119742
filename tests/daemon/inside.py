"""Daemons inside the test's own process: real HTTP, on an accelerated or a virtual clock."""

import io
import json
import logging
from collections.abc import Callable, Mapping
from datetime import datetime
from typing import Any, Self

from chaosd.api_client.clock import ServerClock
from chaosd.api_client.retries import RetryPolicy
from chaosd.daemon.process import GRACE, Process
from chaosd.daemon.wiring import build_context, connect
from chaosd.loading.load import FileSettings
from chaosd.outputs.logs.log import configure
from chaosd.outputs.logs.reporter import Reporter
from chaosd.outputs.metrics.metrics import Metrics
from chaosd.outputs.status import current_status
from chaosd.sandbox.server import AcceleratedClock
from tests.daemon.site import Site
from tests.support.clock import VirtualClock
from tests.support.outputs import samples, total, with_values

START = datetime.fromisoformat("2026-03-04T10:00:00Z")


def _retry(speed: float) -> RetryPolicy:
    """As often as in production, but sooner: requests take as long as they take, so what waits add
    on a fast clock would cost leases that no production loses."""
    return RetryPolicy(wait=0.005 * speed)


class Inside:
    """One daemon, stopped with the ``with`` block, and what it counted and logged."""

    def __init__(
        self,
        site: Site,
        clock: AcceleratedClock | VirtualClock,
        name: str,
        grace: float = GRACE,
        watchers: Mapping[str, Callable[[], datetime]] = frozendict(),
    ) -> None:
        self.name = name
        self.metrics = Metrics("inside")
        self._out = io.StringIO()
        if isinstance(clock, VirtualClock):
            paced, speed = clock.server, 1.0
        else:
            paced, speed = ServerClock(clock.now, speed=clock.speed), clock.speed
        logger = configure(
            clock.now, stream=self._out, terminal=False, root=logging.getLogger(f"inside-{name}")
        )
        self.connection = connect(
            str(site.kubeconfig),
            clock=paced,
            observe=self.metrics.observe_request,
            environ={},
            retry=_retry(speed),
        )
        self.reporter = Reporter(self.metrics, logger, clock.now)
        settings = FileSettings(site.file, {}, clock.now)
        self.context = build_context(self.connection, settings, self.reporter, name)
        self.metrics.record_status(current_status(self.context))
        self.process = Process(self.context, self.connection, grace, watchers)
        self._stopped = False

    def __enter__(self) -> Self:
        self.process.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def stop(self) -> bool:
        """Stop it, once; whether all of it ended in time."""
        if not self._stopped:
            self._stopped = True
            return self.process.stop()
        return True

    @property
    def lines(self) -> list[dict[str, Any]]:
        """Its log lines so far."""
        return [json.loads(line) for line in self._out.getvalue().splitlines()]

    def said(self, event: str, **fields: object) -> list[dict[str, Any]]:
        """The log lines so far with these values."""
        return with_values(self.lines, event, **fields)

    def samples(self, name: str) -> list[tuple[dict[str, str], float]]:
        """The labels and values of a metric's samples."""
        return list(samples(self.metrics.collect(), name))

    def total(self, name: str, **labels: str) -> float:
        """The sum of the samples that have these labels."""
        return total(self.metrics.collect(), name, **labels)
