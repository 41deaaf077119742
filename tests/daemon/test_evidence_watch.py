"""When the leader reads the evidence for its gauges."""

from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from chaosd.calls import CallFailed
from chaosd.daemon.evidence_watch import (
    MAX_AGE_SECONDS,
    MIN_PAUSE_SECONDS,
    RETRY_SECONDS,
    EvidenceWatch,
)
from chaosd.outputs.metrics.metrics import Metrics
from chaosd.schedule.times import Slot
from tests.support import scenarios
from tests.support.sandbox import Rule
from tests.years.world import Call, World

CONFIGURATION = """
dryRun: false
windows: {allow: always}
policies:
  - {name: web, target: pod, action: evict, schedule: {cron: "0 0 29 2 *"}, select: {names: ^web$}}
"""


class Watched(World):
    """A leader whose watch is stepped by the test."""

    def __init__(self, folder: Path) -> None:
        super().__init__("evidence", datetime(2026, 3, 4, 10, tzinfo=UTC), folder / "chaosd.yaml")
        self.file.write_text(CONFIGURATION)
        self.requests = 0
        self.daemon = self.spawn()
        self.metrics = Metrics("0")
        self.watch = EvidenceWatch(self.daemon.context, self.daemon.connection, self.metrics)
        self.pass_time(30)

    def fill(self) -> None:
        scenarios.nodes(self.cluster)

    def fault(self, call: Call) -> tuple[str, float]:
        self.requests += 1
        return "", 0

    def reads(self) -> bool:
        """Step the watch, and say whether it sent a request."""
        before = self.requests
        self.watch.step()
        self.metrics.observed(self.daemon.context)
        return self.requests > before

    def skip(self, seconds: float) -> None:
        """Let time pass without simulating every poll."""
        until = self.now() + timedelta(seconds=seconds)
        self.jump(until)
        self.pass_time((until - self.now()).total_seconds() + 1)

    def opt_ins(self) -> dict[str, str]:
        families = (f for f in self.metrics.collect() if f.name == "chaosd_workload_untested")
        return {s.labels["workload"]: s.labels["opted_in"] for f in families for s in f.samples}


@pytest.mark.realtime
def test_it_reads_after_the_first_scrape_after_a_kill_and_when_the_figures_are_old(
    tmp_path: Path,
) -> None:
    world = Watched(tmp_path)
    assert not world.reads()
    assert world.opt_ins() == {}
    assert world.reads()
    assert (world.opt_ins()["web"], "api" in world.opt_ins()) == ("true", False)
    world.pass_time(MIN_PAUSE_SECONDS + 1)
    assert not world.reads()

    world.daemon.process.timetable.attempts.run_slot(Slot("web", "*", world.now()))
    world.pass_time(60)
    assert world.reads()
    assert "web" in world.opt_ins()  # its result waits for a measurement, which never comes
    world.pass_time(300)
    assert world.reads()
    assert "web" not in world.opt_ins()
    assert world.metrics.get_sample_value("chaosd_workloads", {"status": "unmeasured"}) == 1

    world.skip(MAX_AGE_SECONDS)
    assert world.reads()
    world.daemon.context.leader.entry = None
    assert not world.reads()
    assert world.opt_ins() == {}


def test_a_failed_read_gives_no_figures_and_is_retried_later(tmp_path: Path) -> None:
    world = Watched(tmp_path)
    world.metrics.render()
    world.api.faults.add(Rule(do="status", status=500, path="/deployments", count=1))
    with pytest.raises(CallFailed):
        world.watch.step()
    assert not world.reads()
    assert b"chaosd_workloads" not in world.metrics.render()[0]
    world.skip(RETRY_SECONDS)
    assert world.reads()
    assert world.opt_ins()["web"] == "true"


def test_a_namespace_that_opts_in_gets_its_counter_before_its_first_kill(tmp_path: Path) -> None:
    world = Watched(tmp_path)
    scenarios.deployment(world.cluster, "late", "web", 2, opt_in=True)
    scenarios.deployment(world.cluster, "shy", "web", 2)
    world.metrics.render()
    assert world.reads()
    kill = {"target": "pod", "policy": "web", "action": "evict", "result": "killed"}
    for namespace, value in (("late", 0), ("shy", None)):
        labels = kill | {"namespace": namespace}
        assert world.metrics.get_sample_value("chaosd_kills_total", labels) == value
