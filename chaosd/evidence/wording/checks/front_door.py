"""Tells an owner what test requests met at their load balancer while a pod was evicted.

For example: "41 of 300 test requests through Ingress web failed, over 9.0 s".
"""

from collections.abc import Iterator
from typing import override

from chaosd.evidence.checks.additional import Effect
from chaosd.evidence.checks.front_door import FrontDoorCheck
from chaosd.evidence.figures import describe_failed
from chaosd.evidence.steps import Step
from chaosd.evidence.timeline.context import TimelineContext
from chaosd.evidence.timeline.rows import Entry, Mark, Row, Shape, Tone, Unmeasured, time_span
from chaosd.evidence.wording.checks.base import CHECK_CPU, AdditionalWording
from chaosd.ledger.shown import DoorCause, Served
from chaosd.text import as_sentence, several

READ_LOG = "read the load balancer's log for that time, before you repeat the test"


class FrontDoorWording(AdditionalWording[FrontDoorCheck]):
    """The words for requests through a load balancer."""

    @override
    def cost(self, *, in_full: bool = False) -> str | None:
        door = self.check.door
        if in_full:
            return self._describe_failed() + self._explain_in_full() if door.tries else None
        if not (self.check.is_door_measured or door.failed):
            return None
        cost = self._describe_failed()
        if door.served is Served.NO:
            return f"{cost} (most with status {door.status})" if door.status else cost
        if door.cause is DoorCause.READINESS_PATH:
            return f"for test requests through {door.route}, {door.why}"
        return f"{cost}, for an unknown reason" if door.failed else cost

    def _describe_failed(self, *, is_timed: bool = True) -> str:
        door = self.check.door
        requests = f"{several(door.tries, 'test request')} through {door.route}"
        seconds = door.seconds if is_timed and door.served is Served.NO else 0.0
        return describe_failed(door.failed, requests, seconds)

    def _explain_in_full(self) -> str:
        door = self.check.door
        slow = f", and {door.slow:,} took about a second or more" if door.slow else ""
        if door.served is Served.YES:
            return f"{slow} (stopping up to {door.pods / 2:g} s too early could be missed)"
        return slow if door.served is Served.NO else f"{slow}, which is inconclusive: {door.why}"

    @override
    def timeline(self, context: TimelineContext) -> Iterator[Entry]:
        door = self.check.door
        if door.tried is None:
            yield Unmeasured("requests through its load balancer", door.why or context.no_result)
            return
        marks = [Mark(Shape.FAILING, burst.first, burst.last) for burst in door.failures]
        tones = {Served.YES: Tone.GOOD, Served.NO: context.failure_tone(self.check.main.workload)}
        yield Row(
            "frontDoor",
            "Failed at the load balancer",
            time_span(marks[0].start, marks[-1].end) if marks else "none seen",
            (Mark(Shape.WATCHED, 0.0, door.tried), *marks),
            tones.get(door.served, Tone.NEUTRAL),
            as_sentence(figures) if (figures := self.cost(in_full=True)) else "",
        )

    @property
    @override
    def has_figures(self) -> bool:
        return self.check.is_door_measured

    @override
    def describe_errors(self) -> str | None:
        return self._describe_failed(is_timed=False) if self.check.door.failed else None

    @property
    @override
    def step_to_measure(self) -> str | None:
        door = self.check.door
        if self.check.result.effect is Effect.DOUBTS and (door.cause or door.served is Served.NO):
            return Step.OTHER_PATH.text() if door.cause is DoorCause.READINESS_PATH else READ_LOG
        return CHECK_CPU if self.check.main.result.was_slow else None
