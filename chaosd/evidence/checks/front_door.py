"""Judge whether an eviction failed the callers of a workload's load balancer."""

from __future__ import annotations

from collections.abc import Iterator
from functools import cached_property

from msgspec.structs import replace

from chaosd.actions import CheckName, facts_of
from chaosd.evidence.checks.additional import AdditionalCheck, AdditionalResult, Effect
from chaosd.evidence.checks.base import CHECK_CPU, REPEAT, Check
from chaosd.evidence.coverage import Basis, Blind, BlindSpot, Coverage, with_balancer_spot
from chaosd.evidence.figures import describe_failed, in_seconds, reword_stored
from chaosd.evidence.steps import Step
from chaosd.evidence.timeline.context import TimelineContext
from chaosd.evidence.timeline.rows import Entry, Mark, Row, Shape, Tone, Unmeasured, time_span
from chaosd.ledger.shown import DoorCause, DoorResult, Method, Served
from chaosd.ledger.witnessed import Witnessed
from chaosd.text import as_sentence, several

MAX_PODS_TO_FAIL = 10
"""With more pods, unrelated errors look like the victim's too often. That is not measured."""
MIN_TOGETHER = 3
"""Fewer failures are stray errors."""
READ_LOG = "read the load balancer's log for that time, before you repeat the test"
_STEPS: dict[DoorCause | None, Step | None] = {
    DoorCause.NO_PATH: Step.ADD_PATH,
    DoorCause.NOT_LISTED: Step.LIST_DOOR,
    DoorCause.OTHER_SERVICE: Step.NAME_DOOR_SERVICE,
    DoorCause.CACHE: Step.AVOID_CACHE,
    DoorCause.REFUSED: Step.EXEMPT_CHAOSD,
    DoorCause.READINESS_PATH: Step.OTHER_PATH,
    DoorCause.INCONCLUSIVE: Step.REPEAT_AT_DOOR,
    # These are chaosd's own limits. `chaosd try` is no way out: it won't run beside a daemon.
    DoorCause.BYPASSED: None,
    DoorCause.NO_REQUESTS: None,
    DoorCause.TOO_MANY_PODS: None,
    DoorCause.UNCLEAR_ROUTE: None,
}


def max_gap(pods: int) -> float:
    """Return how many seconds apart two failures may be, and still belong together.

    The victim gets one pod's share of the requests.
    """
    return max(3, pods / 2)


def _has_failed_together(door: DoorResult) -> bool:
    if door.cause is DoorCause.FAILS_BEFORE:
        return False
    if door.together is not None:
        return door.together > 0
    # An earlier release stored only bursts, and merged stray errors if there were many.
    return door.cause is not DoorCause.REFUSED and any(
        burst.count >= MIN_TOGETHER
        and burst.last - burst.first <= (burst.count - 1) * max_gap(door.pods)
        for burst in door.failures
    )


class FrontDoorCheck(AdditionalCheck):
    """Judges the requests that went through the load balancer.

    A door that wasn't checked only adds a blind spot, but unexplained failures there are no pass. A
    pass there proves no more than the Service check does: nothing shows which backend answered.
    """

    covers = Blind.LOAD_BALANCER

    @classmethod
    def applies_to(cls, main: Check) -> bool:
        if main.shown.front_door is None or main.kind.costs_an_outage:
            return False
        return facts_of(main.kind.action).check is CheckName.SERVICE

    @cached_property
    def _door(self) -> DoorResult:
        door = self.main.shown.front_door or DoorResult()
        return replace(door, why=reword_stored(door.why)) if door.why else door

    @property
    def _is_door_measured(self) -> bool:
        return self._door.served in (Served.YES, Served.NO)

    @property
    def over_limit_at(self) -> float | None:
        missing = MIN_TOGETHER
        for burst in self._door.failures:
            if burst.count >= missing:  # its failures are taken to be evenly spread
                share = (missing - 1) / max(burst.count - 1, 1)
                return burst.first + share * (burst.last - burst.first)
            missing -= burst.count
        return None

    @cached_property
    def result(self) -> AdditionalResult:
        door = self._door
        seen = AdditionalResult(
            Effect.PASSES if door.served is Served.YES else Effect.UNCHECKED,
            seconds=door.seconds,
            tries=door.tries,
            failed=door.failed,
            method=Method.PATH,
            why=door.why or "",
            step=CHECK_CPU if self.main.result.was_slow else REPEAT,
            # Beside a URL only endpoints are read, and the requests see what those can't.
            is_required=door.is_url,
        )
        if door.served is Served.NO and door.pods <= MAX_PODS_TO_FAIL:
            return replace(seen, effect=Effect.FAILS)
        if door.served is Served.NO:
            failed = f"test requests failed for {in_seconds(door.seconds)}"
            why = f"{failed}, but among {door.pods:,} pods, unrelated errors look the same"
            return replace(seen, effect=Effect.DOUBTS, why=why, step=READ_LOG)
        if not (door.why and _has_failed_together(door)):
            return seen
        step = Step.OTHER_PATH.text() if door.cause is DoorCause.READINESS_PATH else READ_LOG
        return replace(seen, effect=Effect.DOUBTS, step=step if door.cause else seen.step)

    def is_cleared_by(self, later: Check, witnessed: Witnessed | None) -> bool:
        # If the Service failed too, the door may only have passed its errors on.
        if self.main.result.served is Served.NO:
            return True
        door = later.shown.front_door
        if door is None or door.served not in (Served.YES, Served.NO):
            return False
        # With several routes, the one that failed may still be there.
        return door.route == self._door.route or not door.other

    @property
    def has_figures(self) -> bool:
        return self._is_door_measured

    def add_blind_spots(self, coverage: Coverage) -> Coverage:
        door = self._door
        workload = self.main.workload
        if door.is_url and self._is_door_measured:
            spot = BlindSpot(workload, Blind.CALLERS, "that the URL leads to this workload")
            return Coverage(Basis.URL, blind_spots=(spot,))
        if not self._is_door_measured:
            if step := _STEPS.get(door.cause, Step.FIX_CAUSE):
                text = step.text(why=door.why, workload=workload)
                return with_balancer_spot(coverage, workload, text)
            return with_balancer_spot(coverage, workload, why=door.why)
        if self.result.effect is Effect.FAILS and not self.main.is_measured:
            coverage = Coverage(Basis.PATH)
        if door.other:
            why = "chaosd checks only one load balancer of a workload"
            return with_balancer_spot(coverage, workload, what=door.other, why=why)
        return coverage

    def cost(self) -> str | None:
        door = self._door
        if not (self._is_door_measured or door.failed):
            return None
        cost = self._describe_failed()
        if door.served is Served.NO:
            return f"{cost} (most with status {door.status})" if door.status else cost
        if door.cause is DoorCause.READINESS_PATH:
            return f"for test requests through {door.route}, {door.why}"
        return f"{cost}, for an unknown reason" if door.failed else cost

    def _describe_failed(self, *, is_timed: bool = True) -> str:
        door = self._door
        requests = f"{several(door.tries, 'test request')} through {door.route}"
        seconds = door.seconds if is_timed and door.served is Served.NO else 0.0
        return describe_failed(door.failed, requests, seconds)

    def describe_errors(self) -> str | None:
        return self._describe_failed(is_timed=False) if self._door.failed else None

    def describe(self) -> str | None:
        door = self._door
        if not door.tries:
            return None
        text = self._describe_failed()
        if door.slow:
            text += f", and {door.slow:,} took about a second or more"
        if door.served is Served.YES:
            text += f" (stopping up to {door.pods / 2:g} s too early could be missed)"
        elif door.served is not Served.NO:
            text += f", which is inconclusive: {door.why}"
        return text

    def timeline(self, context: TimelineContext) -> Iterator[Entry]:
        door = self._door
        if door.tried is None:
            yield Unmeasured("requests through its load balancer", door.why or context.no_result)
            return
        marks = [Mark(Shape.FAILING, burst.first, burst.last) for burst in door.failures]
        tones = {Served.YES: Tone.GOOD, Served.NO: context.failure_tone(self.main.workload)}
        yield Row(
            "frontDoor",
            "Failed at the load balancer",
            time_span(marks[0].start, marks[-1].end) if marks else "none seen",
            (Mark(Shape.WATCHED, 0.0, door.tried), *marks),
            tones.get(door.served, Tone.NEUTRAL),
            as_sentence(figures) if (figures := self.describe()) else "",
        )
