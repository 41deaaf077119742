"""Days or weeks of a real daemon in virtual time, with its metrics scraped at a fixed interval."""

import logging
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import structlog

from chaosd.api_client.api import Observe
from chaosd.config.model import DEFAULT_ALERTS, Configuration, Probe
from chaosd.outputs.logs.reporter import Reporter
from chaosd.outputs.metrics.metrics import Metrics
from chaosd.probes.ask import ProbeChecker, ProbeWatch
from chaosd.probes.judge import AlertQuestion, Reading, Series, evaluate_alerts
from chaosd.sandbox.cluster import Cluster
from tests.support import scenarios
from tests.support.daemon import Daemon
from tests.tools.monitoring.rules import BASE
from tests.years.world import World

MONDAY = datetime(2026, 11, 2, 0, 20, tzinfo=UTC)


class StandingAlert(ProbeChecker):
    """Answers as a Prometheus on EKS does, where the scheduler can't be scraped."""

    def __init__(self, now: Callable[[], datetime]) -> None:
        super().__init__()
        self._now = now

    def ask(self, configuration: Configuration, probe: Probe) -> Reading:
        alert = Series({"alertname": "KubeSchedulerDown", "severity": "critical"}, 1.7e9)
        question = AlertQuestion("prometheus.alerts", DEFAULT_ALERTS, self._now(), "UTC")
        return evaluate_alerts([alert], (), question)


class Recording(World):
    """A cluster with one daemon. If it has a Prometheus, a critical alert always fires there."""

    def __init__(
        self, folder: Path, configuration: str, fill: Callable[[Cluster], None], every: timedelta
    ) -> None:
        super().__init__("silence", MONDAY, folder / "chaosd.yaml")
        scenarios.namespace(self.cluster, "kube-system")
        scenarios.namespace(self.cluster, "chaosd")
        for number in range(4):
            scenarios.node(self.cluster, f"n{number}", opt_in=True)
        fill(self.cluster)
        self.file.write_text(configuration)
        self.every = every
        self.scrapes = 0
        self._samples: dict[str, dict[int, float]] = {}
        self.daemon = self.spawn()

    def watched(self, name: str) -> tuple[Any, Observe]:
        self.metrics = Metrics("1.0.0")
        quiet = structlog.make_filtering_bound_logger(logging.CRITICAL)
        logger = structlog.wrap_logger(None, wrapper_class=quiet)
        return Reporter(self.metrics, logger, self.now), self.metrics.observe_request

    def spawn(self, off: timedelta = timedelta(0)) -> Daemon:
        daemon = super().spawn(off)
        probes = ProbeWatch(daemon.context, StandingAlert(self.now), lambda do: do())
        daemon.process.steps = {**daemon.process.steps, "probes": probes.step}
        daemon.wakes["probes"] = self.boot()
        return daemon

    def crash(self) -> None:
        """Kill the daemon, and let another take over."""
        del self.daemons[self.daemon.name]
        self.daemon = self.spawn()

    def record(self, span: timedelta) -> range:
        """Let time pass, and return the numbers of the scrapes in it."""
        first = self.scrapes
        for _ in range(span // self.every):
            until = self.start + (self.scrapes + 1) * self.every
            while self.now() < until:
                assert not self.daemon.context.config.loaded.problems
                self.jump(until, before=6)
                self.pass_time(min(12, (until - self.now()).total_seconds()))
            assert self.daemon.context.leading
            self._scrape()
        return range(first, self.scrapes)

    def _scrape(self) -> None:
        for family in self.metrics.collect():
            if family.name.startswith("chaosd_") and family.type != "histogram":
                for sample in family.samples:
                    labels = {**BASE, "pod": self.daemon.name, **sample.labels}
                    pairs = ",".join(f"{name}={value!r}" for name, value in labels.items() if value)
                    series = self._samples.setdefault(f"{sample.name}{{{pairs}}}", {})
                    series[self.scrapes] = sample.value
        self.scrapes += 1

    def input_series(self) -> list[dict[str, str]]:
        """All scrapes, as `promtool test rules` takes them."""
        return [
            {
                "series": series,
                "values": " ".join(
                    f"{values[at]:f}" if at in values else "_" for at in range(self.scrapes)
                ),
            }
            for series, values in self._samples.items()
        ]
