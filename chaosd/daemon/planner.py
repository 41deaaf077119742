"""The next attempts that a running daemon has to start."""

from collections import deque
from collections.abc import Sequence
from datetime import datetime, timedelta

from msgspec import Struct

from chaosd.calls import CallFailed
from chaosd.config.model import Configuration, Policy
from chaosd.daemon.rate_surveys import RateSurveys, RunInBackground, run_now
from chaosd.k8s.meta import LONG_AGO
from chaosd.kill.admission import MAX_LATE
from chaosd.kill.context import Context
from chaosd.kill.expectation import kill_intervals
from chaosd.kill.forecast import WEEK, YEAR, slot_order
from chaosd.kill.log_events import Operation
from chaosd.schedule.times import MeanTime, Rate, Slot, slots

_RETRY_SECONDS = 5.0
_POLL_SECONDS = 2.0
_PLAN_AHEAD = timedelta(seconds=20)
_MAX_STEP = timedelta(seconds=5)
"""After so long, a step hands over its slots. More planning would make them late."""
_MANY_WORKLOADS = 300
"""With this many workloads, the search for the next slot goes a week ahead instead of a year."""
_SEARCH_AGAIN = timedelta(days=1)
"""When to repeat a search that found no further slot."""
_MAX_MISSED = 100
"""How many of a policy's missed slots are reported. After a machine was suspended for a day,
reporting all of them would hold up the attempts that are due."""


class Planned(Struct, frozen=True):
    """Slots to run at their time. With ``drop``, all earlier plans are discarded first."""

    slots: tuple[Slot, ...]
    wake: datetime
    drop: bool = False


class Planner:
    """The actor that turns schedules into slots while this process leads.

    Each policy is planned from one survey to the next. While a survey runs, the last one counts. A
    failed survey is tried again: it delays no other policy, and loses no slot.
    """

    def __init__(self, context: Context, in_background: RunInBackground = run_now) -> None:
        self._context = context
        self._in_background = in_background
        self._surveys: RateSurveys  # set with the first plan
        self._fingerprint = ""
        self._rates: dict[str, Sequence[Rate]] = {}
        self._tried: dict[str, datetime] = {}  # when each policy's last plan began
        # The times of planned slots, and of the first one after these.
        self._ahead: dict[str, list[datetime]] = {}
        self._quiet_until: dict[str, datetime] = {}  # no slot is left to plan before then

    def step(self) -> Planned:
        """The slots up to the next survey, planned from where the last step ended."""
        context = self._context
        loaded = self._context.loaded
        configuration = loaded.configuration
        before = context.plan.until
        if configuration is None or not context.leading or context.stopping:
            context.plan.until = {}
            return Planned((), context.after(_POLL_SECONDS), drop=bool(before))
        now = context.clock.now()
        # A plan that reaches further than this means that the clock was set back.
        farthest = now + 2 * _PLAN_AHEAD + configuration.survey_every
        changed = self._fingerprint != loaded.fingerprint
        drop = bool(before) and (changed or max(before.values()) > farthest)
        if drop or not before:
            self._fingerprint = loaded.fingerprint
            context.plan.until = {policy.name: now for policy in configuration.policies}
            self._rates = {}
            self._ahead = {}
            self._tried = {}
            self._quiet_until = {}
            self._surveys = RateSurveys(context, configuration, self._in_background)
        planned = list[Slot]()
        self._surveys.refresh(now + _PLAN_AHEAD)
        now = context.clock.now()
        wake = _RETRY_SECONDS if self._surveys.failed else _POLL_SECONDS
        due = [policy for policy in configuration.policies if self._is_due(policy, now)]
        for policy in sorted(due, key=lambda policy: self._tried.get(policy.name, LONG_AGO)):
            if context.clock.now() - now > _MAX_STEP:
                wake = 0.0
                break
            self._tried[policy.name] = now
            try:
                planned += self._plan(configuration, policy, now)
            except CallFailed as error:
                context.report.failed(Operation("plan policy", policy.name), error)
                wake = _RETRY_SECONDS
        if due:
            context.plan.rates = dict(self._rates)
            context.plan.kill_intervals = kill_intervals(configuration, self._rates, now)
        context.plan.next_slots = {
            name: next(at for at in times if at > now)
            for name, times in self._ahead.items()
            if times and times[-1] > now
        }
        return Planned(tuple(sorted(planned, key=slot_order)), context.after(wake), drop=drop)

    def _is_due(self, policy: Policy, now: datetime) -> bool:
        if isinstance(policy.schedule, MeanTime) and policy.name not in self._surveys.newest:
            return False
        return self._context.plan.until[policy.name] - now <= _PLAN_AHEAD

    def _plan(self, configuration: Configuration, policy: Policy, now: datetime) -> list[Slot]:
        """Plan a policy from the end of its last plan to its next survey. Raises CallFailed."""
        context = self._context
        name = policy.name
        begin = context.plan.until[policy.name]
        seed = context.seed(configuration)
        until = max(begin, now) + configuration.survey_every
        if surveyed := self._surveys.newest.get(name):
            # If the next survey is late, plan just far enough ahead that no attempt waits for it.
            until = max(begin, surveyed.until, now + _PLAN_AHEAD)
            if surveyed.rates != self._rates.get(name):
                self._quiet_until.pop(name, None)
            self._rates[name] = surveyed.rates
        rates = self._rates.get(name, ())
        context.plan.until = {**context.plan.until, name: until}
        if until < self._quiet_until.get(name, until):
            return []  # the search for the next slot can go through a year, so it isn't repeated
        ahead = [at for at in self._ahead.get(name, ()) if now < at <= begin]
        self._ahead[name] = ahead
        horizon = YEAR if len(rates) < _MANY_WORKLOADS else WEEK
        self._quiet_until[name] = until + _SEARCH_AGAIN
        planned = []
        missed = deque[Slot](maxlen=_MAX_MISSED)
        for slot in slots(policy, seed, rates, begin, until + horizon):
            if now - slot.at > MAX_LATE:
                missed.append(slot)
                continue
            ahead.append(slot.at)
            if slot.at > until:
                self._quiet_until[name] = slot.at
                break
            planned.append(slot)
        return [*missed, *planned]
