"""Run chaosd on the fleet, one scheduled time after the other.

Schedules, admission, the draw, the kills, the ledger, the history and the report are chaosd's own.
The time between kills is skipped, so there is no leader election, placebo run or nightly scan.
"""

import math
from collections.abc import Callable, Collection, Iterable
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from random import Random
from typing import override

from chaosd.config.model import Configuration
from chaosd.evidence.fleet.report import Evidence
from chaosd.history.answer import Place
from chaosd.kill.recent_surveys import RecentSurveys
from chaosd.loading.load import load_text
from chaosd.risks.evidence import read_evidence
from chaosd.risks.status_recorder import StatusRecorder
from chaosd.sandbox import scenarios
from chaosd.sandbox.cluster import Cluster
from chaosd.schedule.times import Slot, slots
from chaosd.victims.target import Candidate, Scope, Target
from tests.support.context import swap
from tests.support.daemon import Daemon
from tests.support.scenes.cluster_side import NAMESPACE, connection
from tests.support.scenes.helper_side import HELPERS
from tests.support.scenes.scene import Scene
from tests.support.tape import Tape
from tools.fleet.checks import Truth
from tools.fleet.hits import Hit, HitWatch
from tools.fleet.manifests import install
from tools.fleet.meter import ScriptedMeter
from tools.fleet.services import FULL_SIZE, make_services
from tools.fleet.teams import Teams

START = datetime(2026, 1, 5, tzinfo=UTC)  # a Monday
CHART_DAYS = (91, 185, 277)
"""The days on which a chart is fixed: a Monday, a Thursday and a Friday."""
_FILE = Path(__file__).parents[2] / "config/fleet.yaml"
_SERVICES_PER_NODE = 5
_PAUSES = (4, 11, 50, 10, 10, 10)
"""Seconds between the observer's runs after a kill. A daemon's run each second takes too long."""


def read_live_file() -> str:
    """The text of config/fleet.yaml, made live."""
    return _FILE.read_text(encoding="utf-8").replace("\ndryRun: true", "\ndryRun: false")


class _Log(Tape):
    @override
    def observed(self, context: object) -> None:
        """Build no status: nobody reads it."""


class _LastingSurveys(RecentSurveys):
    """Keeps a survey until a team changes something. A newer one would be the same."""

    @override
    def candidates(self, scope: Scope, target: Target, boot: float) -> Iterable[Candidate]:
        return super().candidates(scope, target, 0)


class Fleet:
    """A cluster, its teams and one chaosd. Teams fix a service every ``fix_every`` days."""

    def __init__(
        self,
        size: int = FULL_SIZE,
        *,
        seed: int = 0,
        file: str | None = None,
        chart_days: Collection[int] = CHART_DAYS,
        fix_every: int = 8,
    ) -> None:
        self._random = Random(seed)
        self._chart_days = chart_days
        self._fix_every = fix_every
        self.day = 0
        self.services = make_services(size, self._random)
        self.configuration = load_file(file or read_live_file())
        self.scene = scene = Scene(self.configuration, self._fill, start=START)
        self.cluster: Cluster = scene.cluster
        self.teams = Teams(self.cluster, self.services, self._random)
        self.hits: list[Hit] = []
        self.reports: list[Evidence] = []
        """What the teams read before each fix."""
        self.log = _Log()
        self._watch = HitWatch(self.cluster, scene.sandbox.journal, self.services)
        self._daemon = Daemon("fleet", connection(scene.sandbox, scene.clock), scene.file, self.log)
        self._meter = ScriptedMeter(self._daemon.connection.api, self.services)
        for thread in ("reload", "lead", "observe"):
            self._daemon.step(thread)
        swap(self._daemon.context, surveys=_LastingSurveys())
        self._daemon.context.instruments.kill_meter = self._meter
        self._daemon.context.leader.valid_until = math.inf  # saves 8 million renewals a year

    def _fill(self, cluster: Cluster) -> None:
        scenarios.namespace(cluster, HELPERS)
        with cluster.backdated(timedelta(days=400)):
            for number in range(len(self.services) // _SERVICES_PER_NODE):
                scenarios.node(cluster, f"worker-{number}", zone=f"zone-{number % 3}")
            for service in self.services.values():
                install(cluster, service)

    def play(self, days: int) -> Fleet:
        """Let so many more days pass."""
        for _ in range(days):
            midnight = START + timedelta(days=self.day)
            for at, act in sorted(self._plan_day(midnight), key=lambda event: event[0]):
                self._wait_until(at)
                act()
            self._wait_until(midnight + timedelta(days=1))
            self.day += 1
        return self

    def truth(self) -> Truth:
        """What has really happened so far."""
        return Truth(self.services, [*self.hits], [*self.teams.fixes], START, self.scene.now())

    def read_report(self) -> Evidence:
        """What ``chaosd report`` would say now."""
        reader = connection(self.scene.sandbox, self.scene.clock)
        ledger = self.scene.ledger()
        return read_evidence(
            reader.api, NAMESPACE, reader.history, ledger, self.configuration, Place()
        )

    def _plan_day(self, midnight: datetime) -> list[tuple[datetime, Callable[[], None]]]:
        seed = self._daemon.context.seed(self.configuration)
        events: list[tuple[datetime, Callable[[], None]]] = [
            (slot.at, partial(self._attempt, slot))
            for policy in self.configuration.policies
            for slot in slots(policy, seed, (), midnight, midnight + timedelta(days=1))
        ]
        if midnight.weekday() == 5:  # nothing happens until Monday, so one night a week will do
            events.append((midnight, self._record_statuses))
        if midnight.weekday() >= 5:
            return events
        at = midnight + timedelta(hours=self._random.randrange(9, 17), minutes=15)
        events.append((at, self.teams.release))
        if self.day in self._chart_days:
            events.append((at, partial(self._read_and, self.teams.fix_a_chart)))
        elif self.day % self._fix_every == 0:
            events.append((at, partial(self._read_and, self.teams.fix_a_service)))
        return [*events, (at, self._daemon.context.surveys.forget)]

    def _record_statuses(self) -> None:
        recorder = StatusRecorder(self._daemon.context, self._daemon.connection.api, NAMESPACE)
        recorder.record(self.configuration, self.scene.ledger())

    def _read_and(self, fix: Callable[[Evidence], None]) -> None:
        self.reports.append(self.read_report())
        fix(self.reports[-1])

    def _attempt(self, slot: Slot) -> None:
        context = self._daemon.context
        self._meter.results.clear()
        self._daemon.process.timetable.attempts.run_slot(slot)
        for intent_id in list(context.open_intents()):
            context.showed(intent_id, self._meter.results[intent_id])
        for pause in _PAUSES:
            if context.open_intents():
                self._wait_until(context.after(pause))
                self._daemon.step("observe")
        if context.open_intents() or self.log.failures:
            raise RuntimeError(f"{slot} went wrong: {self.log.failures or context.open_intents()}")
        self.hits += self._watch.take()

    def _wait_until(self, at: datetime) -> None:
        seconds = (at - self.scene.now()).total_seconds()
        scenarios.pass_time(self.scene.sandbox.controllers, self.scene.clock, seconds)


def load_file(text: str) -> Configuration:
    """Load a configuration. Raises ValueError."""
    loaded = load_text(text, {}, START)
    if loaded.configuration is None:
        raise ValueError(f"invalid configuration: {loaded.problems}")
    return loaded.configuration
