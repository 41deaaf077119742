"""Sample an eviction at the Service and, for longer, at the front door."""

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
from chaosd.ledger.shown import DoorCause, DoorResult, Served, Shown
from chaosd.measure.client.dial import Start
from chaosd.measure.front_door.advice import with_front_door
from chaosd.measure.front_door.samples import DoorSamples
from chaosd.measure.service.sampler import ServiceSampler
from chaosd.measure.timing import to_boot

NO_BASELINE = "the check could not begin, because the API server was slow or refused a read"
"""The error of a baseline for which the URL is not to blame."""
_URLS_FAULT = (DoorCause.FAILS_BEFORE, DoorCause.CACHE, DoorCause.REFUSED)


def extra_baseline_seconds(plan: MeasurementPlan) -> float:
    """Seconds for which a kill waits for the first answers, beyond its baseline."""
    if plan.front_door is None:
        return 0.0
    return max(0.0, min(BASELINE, MAX_LATE.total_seconds() / 3 - plan.late))


class FrontDoorSampler(ServiceSampler):
    """The Service check ends as it always does. Both results are stored when the door's is over."""

    def __init__(self, api: Api, plan: MeasurementPlan, door_plan: DoorPlan) -> None:
        super().__init__(api, plan)
        self._door_plan = door_plan
        self._door = DoorSamples(api, door_plan, plan.subjects[0])
        self._waits_until = math.inf
        self._is_service_done = False

    @override
    def begin(self, start: Start, due: float) -> None:
        self._waits_until = due + extra_baseline_seconds(self._plan)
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
        return self._door.has_baseline or self._api.clock.boot() >= self._waits_until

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
        """A route that can't be checked spares no pod. A URL does: it is all that is measured."""
        is_decisive = self._door_plan.url is not None and self._is_door_ready
        unchecked = self._door.why_unchecked(math.inf) if is_decisive else None
        if unchecked is None:
            return super().baseline_error
        return unchecked.why if unchecked.cause in _URLS_FAULT else NO_BASELINE

    @override
    def take_samples(self, *, baseline: bool) -> None:
        if not self._is_service_done:
            super().take_samples(baseline=baseline)

    @override
    def follow(self, intent: Intent) -> bool:
        if intent.result is Result.KILLED and self._door.sent is None:
            self._door.sent = to_boot(self._api.clock, intent.reserved_at)
        if intent.verdict is not None:  # it failed to recover, or another leader has judged it
            self._door.stop()
        if not self._is_service_done and super().follow(intent):
            self._is_service_done = True
            super().close()
        return self._is_service_done and not self.is_watching

    @override
    def evaluate(self, intent: Intent) -> Shown:
        shown = super().evaluate(intent)
        sent, evicted = self._door.sent, self._door.evicted
        result = None if sent is None else self._door.evaluate(sent)
        if sent is None or result is None or evicted is None:
            return replace(shown, front_door=result)
        if result.served is Served.NO and evicted.serving.is_cut_short(intent.grace_period_seconds):
            why = "the test failed, but the policy's gracePeriodSeconds is below the pod's own"
            return replace(shown, front_door=replace(result, served=Served.NOT_MEASURED, why=why))
        clues = self._door.clues(sent)
        return with_front_door(shown, result, evicted, self._read_earlier(result), clues)

    def _read_earlier(self, result: DoorResult) -> list[DoorResult] | None:
        """The whole history is read, so only after a failure."""
        with suppress(CallFailed):
            return self._door_plan.read_earlier() if result.served is Served.NO else None
        return None
