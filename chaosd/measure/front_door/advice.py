"""Add the result at the front door to what a kill showed, with its weakness and its fix. Pure.

A weakness needs most failures to be a 502, 503, 504 or no response. If a sleep of 10 seconds is
enough, only ``dropsConnections`` is reported. A longer one slows every rollout and drain, so the
report never suggests it for a whole chart.
"""

import math
from collections.abc import Sequence

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.codes import (
    BALANCER_LAGS,
    BALANCER_OUTLASTS_SLEEP,
    DROPS_CONNECTIONS,
    READY_TOO_EARLY,
    STOPS_BEFORE_PROXY,
)
from chaosd.evidence.fixes.patches import is_patch, with_note
from chaosd.ledger.shown import DoorCause, DoorResult, Served, Shown, Weakness
from chaosd.measure.front_door.check import Clues, fitted_sleep, outlasts_any_sleep
from chaosd.measure.service.containers import Container, Patchable, ServingPod
from chaosd.measure.service.serving import Serving
from chaosd.measure.shutdown.ending import sleep_seconds
from chaosd.measure.shutdown.failed_hooks import describe_failed_sleep, with_failed_sleeps
from chaosd.measure.shutdown.sleep import PRE_STOP_SLEEP, plain_sleep, suggest_pod_sleep
from chaosd.text import several

_NO_CLUES = Clues()
_CHEAP_SLEEP = 30
_COST = "Every rollout and drain then waits that long for each pod, and a spot node may not wait."
_NO_MEMORY = (
    "If failures last just as long, don't add more sleep: the balancer may learn only from its"
    " health checks."
)
_HEALTH_CHECKS = (
    "A sleep alone won't help: the balancer may learn only from its health checks. Have it follow"
    " the Service's endpoints, or let the pod fail that health check while it still serves."
)
_SAME_FIX = "The longer preStop sleep that its load balancer needs also fixes this."


class Evicted(Struct, frozen=True):
    """The victim, and what a patch of it can use."""

    pod: ServingPod
    serving: Serving
    patchable: Patchable = Patchable()

    @property
    def server(self) -> Container:
        """The container behind the checked port, or else the first."""
        containers = self.pod.own_containers or (Container(),)
        return max(containers, key=lambda each: each.name == self.serving.container)

    @property
    def slept(self) -> float:
        """Until when its hook should have kept it from stopping; 0 if that is unknown."""
        hook = self.server.pre_stop
        return min((sleep_seconds(hook) if hook else None) or 0, self.serving.grace)


def with_front_door(
    shown: Shown,
    result: DoorResult,
    evicted: Evicted,
    earlier: Sequence[DoorResult] | None,
    clues: Clues = _NO_CLUES,
) -> Shown:
    """``earlier`` has the workload's results, newest first; None if they are unknown."""
    codes = {weakness.code for weakness in shown.weaknesses}
    if result.served is Served.NO and READY_TOO_EARLY in codes:
        why = "a new pod was Ready too early, which also fails requests there"
        result = replace(result, served=Served.NOT_MEASURED, why=why, cause=DoorCause.INCONCLUSIVE)
    shown = replace(shown, front_door=result)
    if result.served is Served.YES and not result.is_url:
        seen = f"no request through {result.route} failed"
        return replace(shown, passed=shown.passed | {BALANCER_LAGS: seen})
    is_lag = result.served is Served.NO and result.status is None
    # The daemon calls both pods itself. With a URL, only the failures' times point at one.
    unprobed = _suspect_successor(result, evicted, clues) if result.is_url else None
    if is_lag and not unprobed:
        return _with_lag(shown, result, evicted, earlier)
    hookless = _suspect_stop(result, evicted, clues) if result.is_url else None
    return replace(shown, weaknesses=(*filter(None, (unprobed, hookless)), *shown.weaknesses))


def _suspect_successor(result: DoorResult, evicted: Evicted, clues: Clues) -> Weakness | None:
    """A pod that is Ready too early looks like a lag, and no sleep helps it."""
    server, unprobed = evicted.server, evicted.serving.unprobed
    # A probe that connects rules out a closed port, so the stop is the likelier cause.
    if not (unprobed and clues.after_join) or (server.gates and clues.at_stop):
        return None
    seen = f"requests through {result.route} failed once a new pod was Ready, and {unprobed}"
    # No patch: the URL's path may not be the pod's, and a wrong one would keep every pod unready.
    remedy = (
        f"Give container {server.name} a readiness probe that sends a request, and try again."
        " Until then, a new pod that starts slowly looks like a load balancer that lags."
    )
    return Weakness(READY_TOO_EARLY, seen, remedy)


def _suspect_stop(result: DoorResult, evicted: Evicted, clues: Clues) -> Weakness | None:
    """A pod without a hook gets the usual sleep, however few requests it lost."""
    server = evicted.server
    if not clues.at_stop or server.pre_stop:
        return None
    requests = several(clues.at_stop, "request")
    seen = f"{requests} through {result.route} failed as a pod without a preStop hook stopped"
    serving = replace(evicted.serving, container=server.name)
    remedy = suggest_pod_sleep(evicted.pod, server, serving, evicted.patchable)
    return Weakness(DROPS_CONNECTIONS, seen, remedy)


def _with_lag(
    shown: Shown, result: DoorResult, evicted: Evicted, earlier: Sequence[DoorResult] | None
) -> Shown:
    codes = {weakness.code for weakness in shown.weaknesses}
    patchable = with_failed_sleeps(evicted.patchable, evicted.pod, result.ended)
    evicted = replace(evicted, patchable=patchable)
    last = result.failures[-1].last
    seen = f"requests through {result.route} failed until {last:.0f} s after the eviction"
    if outlasts_any_sleep(result, earlier or ()):
        seen += ", and failed after a shorter or longer sleep too"
        weakness = Weakness(BALANCER_OUTLASTS_SLEEP, seen, _HEALTH_CHECKS)
        return replace(shown, weaknesses=(weakness, *shown.weaknesses))
    if DROPS_CONNECTIONS in codes and _increase(result, evicted) <= PRE_STOP_SLEEP:
        return shown  # the usual sleep covers it
    seen += f", so the load balancer needs a preStop sleep of {fitted_sleep(result)} s"
    seen = describe_failed_sleep(patchable, evicted.server.name, seen)
    remedy = _suggest_sleep(result, evicted)
    if earlier is None:
        remedy = with_note(remedy, _NO_MEMORY)
    # Of two patches for one sleep, the shorter could be applied last.
    others = (
        replace(other, remedy=_SAME_FIX) if _asks_for_sleep(other) else other
        for other in shown.weaknesses
    )
    return replace(shown, weaknesses=(Weakness(BALANCER_LAGS, seen, remedy), *others))


def _asks_for_sleep(weakness: Weakness) -> bool:
    if weakness.code == STOPS_BEFORE_PROXY:
        return is_patch(weakness.remedy)
    return weakness.code == DROPS_CONNECTIONS


def _increase(result: DoorResult, evicted: Evicted) -> int:
    slept = evicted.slept
    if evicted.server.name in evicted.patchable.failed_sleeps:
        slept = 0
    elif plain_sleep(evicted.server) is None:  # a command may have done anything
        slept = min(result.failures[0].first, result.ended or math.inf)
    return max(1, math.ceil(fitted_sleep(result) - slept))


def _suggest_sleep(result: DoorResult, evicted: Evicted) -> str:
    server = evicted.server
    serving = replace(evicted.serving, container=server.name)
    increase = _increase(result, evicted)
    remedy = suggest_pod_sleep(evicted.pod, server, serving, evicted.patchable, increase)
    return with_note(remedy, _COST) if fitted_sleep(result) > _CHEAP_SLEEP else remedy
