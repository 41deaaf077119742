"""Sentences for the weaknesses that test requests through a load balancer show in an eviction.

The usual one is a *lag*: the balancer goes on sending requests to the evicted pod after that has
stopped. A preStop sleep keeps the pod serving until the balancer has let go.
:mod:`chaosd.measure.front_door.advice` decides which weakness applies. A weakness has a code, what
was seen, and a suggested fix. ``result.route`` names the balancer, as in "Ingress web".
"""

from chaosd.evidence.weakness_table import (
    BALANCER_OUTLASTS_SLEEP,
    DROPS_CONNECTIONS,
    READY_TOO_EARLY,
)
from chaosd.ledger.shown import DoorResult, Weakness
from chaosd.text import several

LONG_SLEEP_COST = (
    "Every rollout and drain then waits that long for each pod, and a spot node may not wait."
)
"""A note on the patch for a long sleep."""
SLEEP_MAY_NOT_HELP = (
    "If failures last just as long, don't add more sleep: the balancer may learn only from its"
    " health checks."
)
"""A note on the patch, if chaosd doesn't know what earlier kills showed."""
FIXED_BY_SAME_SLEEP = "The longer preStop sleep that its load balancer needs also fixes this."
"""Replaces the fix of another weakness that asks for a shorter sleep."""


def describe_lag(result: DoorResult) -> str:
    """Say until when requests through the balancer failed."""
    last = result.failures[-1].last
    return f"requests through {result.route} failed until {last:.0f} s after the eviction"


def describe_useless_sleep(result: DoorResult) -> Weakness:
    """Word the weakness of a balancer that lags however long the pod sleeps."""
    return Weakness(
        BALANCER_OUTLASTS_SLEEP,
        f"{describe_lag(result)}, and failed after a shorter or longer sleep too",
        "A sleep alone won't help: the balancer may learn only from its health checks. Have it"
        " follow the Service's endpoints, or let the pod fail that health check while it still"
        " serves.",
    )


def describe_early_successor(result: DoorResult, container: str, unprobed: str | None) -> Weakness:
    """Word the weakness of a new pod that was Ready before it could answer.

    ``unprobed`` is a clause that says what is wrong with its readiness probe, if that shows.
    """
    seen = f"requests through {result.route} failed once a new pod was Ready"
    if unprobed is None:
        return Weakness(
            READY_TOO_EARLY,
            f"{seen}, although its probes had passed",
            f"Make the readiness probe of container {container} fail until it can answer such"
            " requests, and try again.",
        )
    return Weakness(
        READY_TOO_EARLY,
        f"{seen}, and {unprobed}",
        f"Give container {container} a readiness probe that sends a request, and try again."
        " Until then, a new pod that starts slowly looks like a load balancer that lags.",
    )


def describe_missing_hook(result: DoorResult, failures: int, fix: str) -> Weakness:
    """Word the weakness of a pod that lost requests because it has no preStop hook."""
    requests = several(failures, "request")
    seen = f"{requests} through {result.route} failed as a pod without a preStop hook stopped"
    return Weakness(DROPS_CONNECTIONS, seen, fix)
