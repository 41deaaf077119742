"""Measures an eviction in two places: at the workload's Service, and at its load balancer.

The load balancer or ingress is the *front door*. It can go on using a stopped pod long after the
Service has let go, so its test runs on its own thread, and lasts longer. This sampler takes the
place of :class:`ServiceSampler` if the kill's plan has a front door: either the configuration lists
balancers, or a person gave ``chaosd try`` a URL.

The measuring loop calls ``begin``, and holds the kill back until the sampler ``is_ready``: until it
has a *baseline* of requests from before the kill. It then calls ``follow`` with the kill's record,
the *intent*, until both tests are over. ``evaluate`` returns what they showed, which is stored.
"""

import math
from contextlib import suppress
from functools import partial
from typing import override

from msgspec.structs import replace

from chaosd.api_client.api import Api
from chaosd.calls import CallFailed
from chaosd.kill.admission import MAX_LATE
from chaosd.kill.measurement_plan import BASELINE, DoorPlan, MeasurementPlan
from chaosd.ledger.ledger import Intent, Result
from chaosd.ledger.shown import DoorCause, Served, Shown
from chaosd.measure.client.dial import StartThread
from chaosd.measure.front_door.advice import with_front_door
from chaosd.measure.front_door.door_samples import DoorSamples
from chaosd.measure.service.service_sampler import ServiceSampler
from chaosd.measure.timing import to_boot

NO_BASELINE = "the check could not begin, because the API server was slow or refused a read"
"""The error of a baseline for which the URL is not to blame."""
_CAUSES_AT_URL = (DoorCause.FAILS_BEFORE, DoorCause.CACHE, DoorCause.REFUSED)


def extra_baseline_seconds(plan: MeasurementPlan) -> float:
    """Return how much longer than usual a kill may wait for the front door's first answers."""
    if plan.front_door is None:
        return 0.0
    # An attempt that falls too far behind its scheduled time is skipped, so a late one waits less.
    return max(0.0, min(BASELINE, MAX_LATE.total_seconds() / 3 - plan.late))


class FrontDoorSampler(ServiceSampler):
    """Adds the test of the front door to that of the Service, which runs and ends as usual."""

    def __init__(self, api: Api, plan: MeasurementPlan, door_plan: DoorPlan) -> None:
        super().__init__(api, plan)
        self._door_plan = door_plan
        self._door = DoorSamples(api, door_plan, plan.subjects[0])
        self._baseline_deadline = math.inf
        self._is_service_done = False

    @override
    def begin(self, start: StartThread, due: float) -> None:
        self._baseline_deadline = due + extra_baseline_seconds(self._plan)
        start(partial(self._door.run, start))
        super().begin(start, due)

    @override
    def close(self) -> None:
        self._door.stop()
        super().close()

    @property
    def is_watching(self) -> bool:
        """Whether the front door is still being checked."""
        return not self._door.is_done

    @property
    def _is_door_ready(self) -> bool:
        """Whether the door has its baseline, or the kill can't wait for it any longer."""
        return self._door.has_baseline or self._api.clock.boot() >= self._baseline_deadline

    @property
    @override
    def is_ready(self) -> bool:
        return super().is_ready and self._is_door_ready

    @property
    @override
    def needs_baseline(self) -> bool:
        return super().needs_baseline or self.is_watching

    @property
    @override
    def baseline_error(self) -> str | None:
        """The reason to call the kill off."""
        # A route that can't be checked spares no pod. A URL does: it is all that is measured.
        if self._door_plan.url is not None and self._is_door_ready:
            unchecked = self._door.why_unchecked(math.inf)  # all requests so far are the baseline
            if unchecked:
                return unchecked.why if unchecked.cause in _CAUSES_AT_URL else NO_BASELINE
        return super().baseline_error

    @override
    def take_samples(self, *, baseline: bool) -> None:
        if not self._is_service_done:
            super().take_samples(baseline=baseline)

    @override
    def follow(self, intent: Intent) -> bool:
        """Note what the kill has done so far, and return whether both tests are over."""
        if intent.result is Result.KILLED and self._door.evicted_at is None:
            self._door.evicted_at = to_boot(self._api.clock, intent.reserved_at)
        if intent.verdict is not None:  # it failed to recover, or another leader has judged it
            self._door.stop()
        if not self._is_service_done and super().follow(intent):
            self._is_service_done = True
            super().close()
        return self._is_service_done and not self.is_watching

    @override
    def evaluate(self, intent: Intent) -> Shown:
        """Return the Service's result, with that of the front door and the fixes for it."""
        shown = super().evaluate(intent)
        evicted_at, evicted = self._door.evicted_at, self._door.evicted
        result = None if evicted_at is None else self._door.evaluate(evicted_at)
        # No pod was evicted, or no door was found. A result then only says why.
        if evicted_at is None or result is None or evicted is None:
            return replace(shown, front_door=result)
        # The pod had less time to stop than in a rollout, so the failure may be chaosd's doing.
        if result.served is Served.NO and evicted.serving.is_cut_short(intent.grace_period_seconds):
            why = "the test failed, but the policy's gracePeriodSeconds is below the pod's own"
            return replace(shown, front_door=replace(result, served=Served.NOT_MEASURED, why=why))
        clues = self._door.find_clues(evicted_at)
        earlier_results = None
        # Earlier kills show whether a longer sleep has helped. That reads the whole history, so
        # it is done only after a failure.
        if result.served is Served.NO:
            with suppress(CallFailed):
                earlier_results = self._door_plan.read_earlier()
        return with_front_door(shown, result, evicted, earlier_results, clues)
