"""Completes what the first release with a check of load balancers stored of their errors."""

from msgspec.structs import replace

from chaosd.ledger.shown import DoorCause, Shown


def with_failures_together(shown: Shown) -> Shown:
    """Count the failures that came in groups, by the limits of 0.2.0, which began to store that.

    Before, there were only bursts, which merged stray errors if there were many.
    """
    door = shown.front_door
    if door is None or door.together is not None or not door.failures:
        return shown
    gap = max(3, door.pods / 2)
    together = sum(
        burst.count
        for burst in (() if door.cause is DoorCause.REFUSED else door.failures)
        if burst.count >= 3 and burst.last - burst.first <= (burst.count - 1) * gap
    )
    return replace(shown, front_door=replace(door, together=together))
