"""Survey the workloads of ``meanTimeBetweenKills`` policies, while the planner goes on."""

from collections.abc import Callable, Sequence
from datetime import datetime
from functools import partial
from queue import SimpleQueue
from threading import Event
from typing import NamedTuple

from chaosd.config.model import Configuration, Policy
from chaosd.kill.context import Context
from chaosd.kill.log_events import Operation
from chaosd.kill.survey import share_survey, survey
from chaosd.schedule.times import MeanTime, Rate
from chaosd.victims.target import Scope

type RunInBackground = Callable[[Callable[[], None]], None]


class SurveyedRates(NamedTuple):
    """A policy's workloads, and until when to plan with them."""

    rates: Sequence[Rate]
    until: datetime


def run_now(function: Callable[[], None]) -> None:
    """Stands in for the background where time is virtual."""
    function()


class RateSurveys:
    """The surveys for one configuration. One runs at a time, and serves all its policies."""

    def __init__(
        self, context: Context, configuration: Configuration, in_background: RunInBackground
    ) -> None:
        self._context = context
        self._configuration = configuration
        self._in_background = in_background
        self._results = SimpleQueue[tuple[str, SurveyedRates | None]]()
        self._is_running = Event()
        self.newest: dict[str, SurveyedRates] = {}
        """By policy. One that has had no survey, or whose last one failed, is missing."""
        self.failed: set[str] = set()

    def refresh(self, needed_until: datetime) -> None:
        """Start a survey if one doesn't last that long, and take in what has been found so far."""
        policies = [it for it in self._configuration.policies if isinstance(it.schedule, MeanTime)]
        lasting = {name for name, it in self.newest.items() if it.until > needed_until}
        wanted = [policy for policy in policies if policy.name not in lasting]
        if wanted and not self._is_running.is_set() and self._results.empty():
            # The others join, so that all are due together again. But they join no retry.
            is_retry = all(policy.name in self.failed for policy in wanted)
            self._start(wanted if is_retry else policies)
        while not self._results.empty():
            name, surveyed = self._results.get()
            if surveyed:
                self.newest[name] = surveyed
                self.failed.discard(name)
            else:
                self.newest.pop(name, None)
                self.failed.add(name)

    def _start(self, policies: Sequence[Policy]) -> None:
        now = self._context.clock.now()
        ends = (self.newest[policy.name].until for policy in policies if policy.name in self.newest)
        until = max(now, min(ends, default=now)) + self._configuration.survey_every
        self._is_running.set()
        try:
            self._in_background(partial(self._run, policies, now, until))
        except RuntimeError:  # no thread could be started, so the next step must try again
            self._is_running.clear()
            raise

    def _run(self, policies: Sequence[Policy], now: datetime, until: datetime) -> None:
        context = self._context
        try:
            targets = share_survey(context.targets, policies)
            for policy in policies:
                scope = Scope(self._configuration, policy, now)
                try:
                    surveyed = survey(scope, targets[policy.target])
                except Exception as error:  # noqa: BLE001 - no loop reports for this thread
                    if context.stopping:  # its servers may already be gone
                        return
                    context.report.failed(Operation("plan policy", policy.name), error)
                    self._results.put((policy.name, None))
                else:
                    context.surveyed(policy.name, surveyed.counts)
                    self._results.put((policy.name, SurveyedRates(surveyed.rates, until)))
        finally:
            self._is_running.clear()
