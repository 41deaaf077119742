"""Decides whether an eviction failed the users behind a workload's *front door*, its load balancer.

A load balancer or ingress learns later than the Service that a pod is going. So chaosd can send
test requests through it too, and stores what they met (``DoorResult``). For example, the requests
to the Service pass, while an Ingress answers 502 for 9 s. That fails the kill, unless there are so
many pods that unrelated errors would look the same.

This is an *additional* check: it returns an ``Effect`` on the result of the ``main`` check, which
judges the Service. It also adds *blind spots*, what went untested, each with a *step* to test it.
In ``chaosd try``, the door can be a URL that a person gave.
"""

from functools import cached_property
from typing import override

from msgspec.structs import replace

from chaosd.actions import CheckName, facts_of
from chaosd.evidence.checks.additional import AdditionalCheck, AdditionalResult, Effect
from chaosd.evidence.checks.base import Check
from chaosd.evidence.coverage import Basis, BlindSpot, BlindSpotKind, Coverage, with_balancer_spot
from chaosd.evidence.next_steps import Step
from chaosd.evidence.service_figures import in_seconds
from chaosd.ledger.shown import DoorCause, DoorResult, Method, Served
from chaosd.ledger.witnessed import Witnessed

MAX_PODS_TO_FAIL = 10
"""With more pods, unrelated errors look like the victim's too often. That is not measured."""
MIN_TOGETHER = 3
"""So many failures close together are the door's limit. Fewer are stray errors."""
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
"""The step that gets a door checked, by why it wasn't. None: the owner can do nothing."""


def max_gap_seconds(pods: int) -> float:
    """Return how many seconds apart two failures may be, and still belong together.

    With more ``pods``, the victim gets a smaller share of the requests, so its failures are rarer.
    """
    return max(3, pods / 2)


class FrontDoorCheck(AdditionalCheck):
    """Judges the requests that went through the load balancer.

    A door that wasn't checked only adds a blind spot, but unexplained failures there are no pass. A
    pass there proves no more than the Service check does: nothing shows which backend answered.
    """

    covers = BlindSpotKind.LOAD_BALANCER

    @classmethod
    @override
    def applies_to(cls, main: Check) -> bool:
        # The loss of a leader or of all pods must fail requests at the door too.
        if main.shown.front_door is None or main.kind.costs_an_outage:
            return False
        return facts_of(main.kind.action).check is CheckName.SERVICE

    @property
    def door(self) -> DoorResult:
        """What the test requests through the load balancer met."""
        return self.main.shown.front_door or DoorResult()

    @property
    def is_door_measured(self) -> bool:
        """Whether the door has a result: its requests either passed or failed."""
        return self.door.served in (Served.YES, Served.NO)

    @property
    @override
    def over_limit_at(self) -> float | None:
        # Find the time of the third failure. Only the first and last time of a burst are stored.
        missing = MIN_TOGETHER
        for burst in self.door.failures:
            if burst.count >= missing:  # its failures are taken to be evenly spread
                share = (missing - 1) / max(burst.count - 1, 1)
                return burst.first + share * (burst.last - burst.first)
            missing -= burst.count
        return None

    @cached_property
    @override
    def result(self) -> AdditionalResult:
        door = self.door
        result = AdditionalResult(
            Effect.PASSES if door.served is Served.YES else Effect.UNCHECKED,
            seconds=door.seconds,
            tries=door.tries,
            failed=door.failed,
            method=Method.PATH,
            why=door.why or "",
            # Beside a URL only endpoints are read, and the requests see what those can't.
            is_required=door.is_url,
        )
        if door.served is Served.NO and door.pods <= MAX_PODS_TO_FAIL:
            return replace(result, effect=Effect.FAILS)
        if door.served is Served.NO:
            failed = f"test requests failed for {in_seconds(door.seconds)}"
            why = f"{failed}, but among {door.pods:,} pods, unrelated errors look the same"
            return replace(result, effect=Effect.DOUBTS, why=why)
        # Failures came close together, but couldn't be tied to the victim. That is no pass, unless
        # the door was failing before the kill.
        is_doubtful = door.why and door.together and door.cause is not DoorCause.FAILS_BEFORE
        return replace(result, effect=Effect.DOUBTS) if is_doubtful else result

    @override
    def is_cleared_by(self, later: Check, witnessed: Witnessed | None) -> bool:
        # If the Service failed too, the door may only have passed its errors on.
        if self.main.result.served is Served.NO:
            return True
        # Otherwise, only a later kill that measured the door can show a fix.
        door = later.shown.front_door
        if door is None or door.served not in (Served.YES, Served.NO):
            return False
        # With several routes, the one that failed may still be there.
        return door.route == self.door.route or not door.other

    @override
    def add_blind_spots(self, coverage: Coverage) -> Coverage:
        door = self.door
        workload = self.main.workload
        # The result rests on a person's URL, and nothing ties that to the workload.
        if door.is_url and self.is_door_measured:
            spots = [
                BlindSpot(workload, BlindSpotKind.CALLERS, "that the URL leads to this workload")
            ]
            if door.is_health_check:
                step = Step.OTHER_URL.text()
                spots.insert(
                    0, BlindSpot(workload, BlindSpotKind.REQUESTS, "error responses", step)
                )
            return Coverage(Basis.URL, blind_spots=tuple(spots))
        if not self.is_door_measured:
            if remedy := _STEPS.get(door.cause, Step.FIX_CAUSE):
                step = remedy.text(why=door.why, workload=workload)
                return with_balancer_spot(coverage, workload, step)
            return with_balancer_spot(coverage, workload, why=door.why)
        # The Service has no result, so the failure rests on the door's requests alone.
        if self.result.effect is Effect.FAILS and not self.main.is_measured:
            coverage = Coverage(Basis.PATH)
        if door.other:
            why = "chaosd checks only one load balancer of a workload"
            return with_balancer_spot(coverage, workload, what=door.other, why=why)
        return coverage
