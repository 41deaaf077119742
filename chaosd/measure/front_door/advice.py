"""Chooses the weakness and the fix for requests that failed at a load balancer during an eviction.

:func:`with_front_door` gets the judged result at the balancer (the *front door*), and adds it to
``Shown``, the record of what the kill showed. The usual weakness is a *lag*: the balancer went on
sending requests to the evicted pod after it had stopped. The fix is a preStop sleep that is fitted
to the lag. A lag needs most failures to be a 502, 503, 504 or no response.

If the usual sleep of 10 seconds is enough, only ``dropsConnections`` is reported. A longer one
slows every rollout and drain, so the report never suggests it for a whole chart. No I/O here.
"""

import math
from collections.abc import Sequence

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.fixes.patches import is_patch, with_note
from chaosd.evidence.weakness_table import (
    BALANCER_LAGS,
    DROPS_CONNECTIONS,
    READY_TOO_EARLY,
    STOPS_BEFORE_PROXY,
)
from chaosd.evidence.wording.findings import load_balancer as wording
from chaosd.ledger.shown import DoorCause, DoorResult, Served, Shown, Weakness
from chaosd.measure.front_door.lag import Clues, fit_sleep_seconds, outlasts_any_sleep
from chaosd.measure.service.containers import Container, Patchable, ServingPod
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.shutdown.failed_hooks import describe_failed_sleep, with_failed_sleeps
from chaosd.measure.shutdown.pod_exit import sleep_seconds
from chaosd.measure.shutdown.sleep_fix import PRE_STOP_SLEEP, plain_sleep, suggest_pod_sleep

_NO_CLUES = Clues()
_MAX_CHEAP_SLEEP_SECONDS = 30
"""The patch for a longer sleep comes with a warning about its cost."""


class Evicted(Struct, frozen=True):
    """The evicted pod, how it serves its Service, and which containers a patch can change."""

    pod: ServingPod
    serving: Serving
    patchable: Patchable = Patchable()

    @property
    def server(self) -> Container:
        """The container behind the tested port, or else the pod's first."""
        containers = self.pod.own_containers or (Container(),)
        return max(containers, key=lambda each: each.name == self.serving.container)

    @property
    def hook_sleep_seconds(self) -> float:
        """For how long the server's preStop hook should delay its stop; 0 if that is unknown."""
        hook = self.server.pre_stop
        seconds = sleep_seconds(hook) if hook else None
        return min(
            seconds or 0, self.serving.grace_seconds
        )  # the grace period cuts a longer sleep short


def with_front_door(
    shown: Shown,
    result: DoorResult,
    evicted: Evicted,
    earlier: Sequence[DoorResult] | None,
    clues: Clues = _NO_CLUES,
) -> Shown:
    """Add the ``result`` at the load balancer to ``shown``, with the weaknesses that it shows.

    ``earlier`` has the workload's earlier results, newest first; None if they are unknown.
    ``clues`` says whether requests failed as the old pod stopped, or as the new one became Ready.
    """
    codes = {weakness.code for weakness in shown.weaknesses}
    if result.served is Served.NO and READY_TOO_EARLY in codes:
        why = "a new pod was Ready too early, which also fails requests there"
        result = replace(result, served=Served.NOT_MEASURED, why=why, cause=DoorCause.INCONCLUSIVE)
    shown = replace(shown, front_door=result)
    # A URL that a person gave rules no weakness out: nothing ties it to the workload.
    if result.served is Served.YES and not result.is_url:
        seen = f"no request through {result.route} failed"
        return replace(shown, passed=shown.passed | {BALANCER_LAGS: seen})

    # The daemon calls the old and the new pod itself, and finds their weaknesses that way. With a
    # URL, only the times of the failures point at one of them.
    suspected = []
    server, unprobed = evicted.server, evicted.serving.why_unprobed
    # A probe that connects rules out a closed port, so the stop is then the likelier cause.
    is_stop_likelier = server.gates and clues.failures_at_stop
    may_be_early = unprobed and clues.has_failed_with_successor and not is_stop_likelier
    is_early = clues.is_successor_at_fault and result.served is Served.NO
    if result.is_url and (is_early or may_be_early):
        # A pod that is Ready too early looks like a lag, and no sleep helps it. It gets no patch:
        # the URL's path may not be the pod's, and a wrong probe would keep every pod unready.
        suspected.append(wording.describe_early_successor(result, server.name, unprobed))
    elif result.served is Served.NO and result.status is None:  # mostly a balancer's errors
        return _with_lag(shown, result, evicted, earlier)
    # A pod without a hook gets the usual sleep, however few requests it lost.
    if result.is_url and clues.failures_at_stop and not server.pre_stop:
        serving = replace(evicted.serving, container=server.name)
        fix = suggest_pod_sleep(evicted.pod, server, serving, evicted.patchable)
        suspected.append(wording.describe_missing_hook(result, clues.failures_at_stop, fix))
    return replace(shown, weaknesses=(*suspected, *shown.weaknesses))


def _with_lag(
    shown: Shown, result: DoorResult, evicted: Evicted, earlier: Sequence[DoorResult] | None
) -> Shown:
    """Add the weakness of a balancer that lags, with a patch for a sleep if that can help."""
    if outlasts_any_sleep(result, earlier or ()):
        weakness = wording.describe_useless_sleep(result)
        return replace(shown, weaknesses=(weakness, *shown.weaknesses))

    server = evicted.server
    patchable = with_failed_sleeps(evicted.patchable, evicted.pod, result.ended)
    slept_seconds = evicted.hook_sleep_seconds
    if server.name in patchable.failed_sleeps:
        slept_seconds = 0
    elif plain_sleep(server) is None:  # a command may have done anything, so go by what was seen
        slept_seconds = min(result.failures[0].first, result.ended or math.inf)
    needed_seconds = fit_sleep_seconds(result)
    added_seconds = max(1, math.ceil(needed_seconds - slept_seconds))
    drops_connections = any(weakness.code == DROPS_CONNECTIONS for weakness in shown.weaknesses)
    if drops_connections and added_seconds <= PRE_STOP_SLEEP:
        return shown  # the usual sleep, which that weakness suggests, covers the lag too

    seen = wording.describe_lag(result)
    seen += f", so the load balancer needs a preStop sleep of {needed_seconds} s"
    serving = replace(evicted.serving, container=server.name)
    fix = suggest_pod_sleep(evicted.pod, server, serving, patchable, added_seconds)
    if needed_seconds > _MAX_CHEAP_SLEEP_SECONDS:
        fix = with_note(fix, wording.LONG_SLEEP_COST)
    # Without earlier results, the next kill couldn't tell that the sleep hasn't helped.
    if earlier is None:
        fix = with_note(fix, wording.SLEEP_MAY_NOT_HELP)
    weaknesses = [Weakness(BALANCER_LAGS, describe_failed_sleep(patchable, server.name, seen), fix)]
    for other in shown.weaknesses:
        # Keep only one patch for the sleep. Of two, the shorter could be applied last.
        patches_proxy = other.code == STOPS_BEFORE_PROXY and is_patch(other.remedy)
        asks_for_sleep = patches_proxy or other.code == DROPS_CONNECTIONS
        remedy = wording.FIXED_BY_SAME_SLEEP if asks_for_sleep else other.remedy
        weaknesses.append(replace(other, remedy=remedy))
    return replace(shown, weaknesses=tuple(weaknesses))
