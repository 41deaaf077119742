"""The sentences on what test requests met at a workload's load balancer while a pod was evicted.

The *front door* is a load balancer or Ingress through which chaosd sends test requests, besides
those to the Service. A balancer can go on using a pod that has stopped, so ``FrontDoorCheck`` can
fail a kill that passed at the Service. This class words its figures (``door``) for results, the
report and the timeline on a kill's page.

For example: "41 of 300 test requests through Ingress web failed, over 9.0 s".
"""

from collections.abc import Iterator
from typing import override

from chaosd.evidence.checks.additional import Effect
from chaosd.evidence.checks.front_door import FrontDoorCheck
from chaosd.evidence.next_steps import Step
from chaosd.evidence.service_figures import describe_failed
from chaosd.evidence.timeline.context import TimelineContext
from chaosd.evidence.timeline.rows import Entry, Mark, Row, Shape, Tone, Unmeasured, failing_time
from chaosd.evidence.wording.checks.base import CHECK_CPU, AdditionalWording
from chaosd.ledger.shown import DoorCause, Served
from chaosd.text import as_sentence, several

READ_LOG = "read the load balancer's log for that time, before you repeat the test"


class FrontDoorWording(AdditionalWording[FrontDoorCheck]):
    """The words for requests through a load balancer."""

    @override
    def cost(self, *, in_full: bool = False) -> str | None:
        """Count the failed requests; None if there is nothing to tell.

        The report's long form (``in_full``) adds slow requests, and the limits of the result.
        """
        door = self.check.door
        cost = self._describe_failed()
        if in_full:
            if not door.tries:
                return None
            if door.slow:
                cost += f", and {door.slow:,} took about a second or more"
            if door.served is Served.YES:
                # The more pods share the requests, the longer a stopped one can go without any.
                return f"{cost} (stopping up to {door.pods / 2:g} s too early could be missed)"
            if door.served is Served.NO:
                return cost
            return f"{cost}, which is inconclusive: {door.why}"
        if not (self.check.is_door_measured or door.failed):
            return None
        if door.served is Served.NO:
            # A status is only stored if it isn't a balancer's usual 502, 503 or 504.
            return f"{cost} (most with status {door.status})" if door.status else cost
        # The readiness path of a stopping pod may fail on purpose, so a count would mislead.
        if door.cause is DoorCause.READINESS_PATH:
            return f"for test requests through {door.route}, {door.why}"
        return f"{cost}, for an unknown reason" if door.failed else cost

    def _describe_failed(self, *, is_timed: bool = True) -> str:
        """Count the failed requests. Their duration is only given if they failed the check."""
        door = self.check.door
        requests = f"{several(door.tries, 'test request')} through {door.route}"
        seconds = door.seconds if is_timed and door.served is Served.NO else 0.0
        return describe_failed(door.failed, requests, seconds)

    @override
    def timeline(self, context: TimelineContext) -> Iterator[Entry]:
        """Yield a row with the bursts of failures, or a note on why nothing was sent."""
        door = self.check.door
        if door.tried is None:
            yield Unmeasured("requests through its load balancer", door.why or context.no_result)
            return
        marks = [Mark(Shape.FAILING, burst.first, burst.last) for burst in door.failures]
        tones = {Served.YES: Tone.GOOD, Served.NO: context.failure_tone(self.check.main.workload)}
        yield Row(
            "frontDoor",
            "Failed at the load balancer",
            failing_time(marks, has_failures=door.failed > 0),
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
        """Count the failed requests for a kill that is not measured; None if none failed."""
        return self._describe_failed(is_timed=False) if self.check.door.failed else None

    @property
    @override
    def step_to_measure(self) -> str | None:
        """What to do if this check leaves the kill without a result; None to repeat the test."""
        door = self.check.door
        # Requests failed, and the kill may or may not be the cause.
        if self.check.result.effect is Effect.DOUBTS and (door.cause or door.served is Served.NO):
            return Step.OTHER_PATH.text() if door.cause is DoorCause.READINESS_PATH else READ_LOG
        return CHECK_CPU if self.check.main.result.was_slow else None
