"""The shutdown probe's verdict behind a proxy, which accepts connections for a dead application.

``pooled`` takes the samples. Nothing here waits or does I/O.

- Failures within 2 seconds of leaving the Service are ``dropsConnections``. They are
  ``stopsBeforeProxy`` if the proxy has a preStop hook and sent the errors.
- Later errors of the proxy are ``stopsBeforeProxy`` if they last over 2 seconds. A mesh is exempt,
  because it moves its callers to other pods.
- A proxy that sleeps over 2 seconds longer than the application is ``stopsBeforeProxy`` too, unless
  a request showed that the application still serves.

gRPC calls use new connections, so they show only the first 2 seconds. They rule out
``stopsBeforeProxy`` only if the hooks do nothing but sleep.
"""

import math
from collections.abc import Iterator, Sequence
from itertools import chain, dropwhile, takewhile

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.codes import DROPS_CONNECTIONS, READY_TOO_EARLY, STOPS_BEFORE_PROXY
from chaosd.evidence.limits import STOP_LIMIT
from chaosd.ledger.shown import Shown, Weakness
from chaosd.measure.service.noise import without_lone_failures
from chaosd.measure.service.serving import Serving
from chaosd.measure.shutdown.check import (
    MISSED_STOP,
    SPREAD,
    Result,
    Sample,
    Timeline,
    Undecided,
    describe_delay,
    drops_connections,
    with_results,
)
from chaosd.measure.shutdown.stop_order import StopOrder

_MIN_ERRORS = 2
_MAX_NOISE = 0.25  # of the calls before a kill
_NO_POOL = "gRPC calls on open connections weren't checked"
_REDIRECTS = range(300, 400)


class Calls(Struct, frozen=True):
    """The requests of a pooled caller to the victim, in order.

    ``ended`` is when it had no connection left: None while it has one, and inf if that is unknown.
    ``is_pooled`` is false if each request had a connection of its own.
    """

    samples: Sequence[Sample] = ()
    ended: float | None = None
    is_pooled: bool = True

    @classmethod
    def merge(cls, of_callers: Sequence[Calls]) -> Calls:
        """Combine the calls of several callers. One that lost track counts only if all did."""
        known = [calls for calls in of_callers if calls.ended != math.inf] or of_callers
        samples = sorted(chain(*(calls.samples for calls in known)), key=lambda call: call.at)
        ends = [calls.ended for calls in known if calls.ended is not None]
        ended = max(ends) if len(ends) == len(known) else None
        return cls(samples, ended, all(calls.is_pooled for calls in of_callers))

    def since(self, killed_at: float) -> Calls:
        """Shift all times so that ``killed_at`` becomes 0."""
        samples = [replace(sample, at=sample.at - killed_at) for sample in self.samples]
        ended = None if self.ended is None else self.ended - killed_at
        return replace(self, samples=samples, ended=ended)

    def without_noise(self, *, has_slow_tail: bool) -> Calls:
        """Drop single failures of the owner's path. With a slow tail, also a hang at the end."""
        samples = without_lone_failures(self.samples)
        if has_slow_tail and len(samples) > 1 and samples[-2].is_served and samples[-1].has_hung:
            samples.pop()
        return replace(self, samples=samples)

    def baseline_problem(self, sent: float) -> str | None:
        """Say why the answers before the kill make later ones meaningless; None if they don't."""
        before = [sample for sample in self.samples if sample.at < sent]
        if not before:
            return MISSED_STOP
        # The Service check may not have added the path's last slash yet.
        settled = [*dropwhile(lambda sample: sample.status in _REDIRECTS, before)] or before
        if sum(sample.may_be_noise for sample in settled) <= _MAX_NOISE * len(settled):
            settled = [sample for sample in settled if not sample.may_be_noise]
        odd = next((sample for sample in settled if not sample.is_served), None)
        return f"a request to the pod failed before the kill ({odd.describe()})" if odd else None

    @property
    def last_served(self) -> float:
        return max((sample.at for sample in self.samples if sample.is_served), default=-math.inf)

    @property
    def last_failures(self) -> list[Sample]:
        """The failures from which the victim didn't come back. A single one doesn't count."""
        failures = [*takewhile(lambda sample: sample.error, reversed(self.samples))]
        return failures[::-1] if len(failures) >= _MIN_ERRORS else []

    @property
    def proxy_errors(self) -> list[Sample]:
        """Those of the last failures in which the proxy answered for the application."""
        return [sample for sample in self.last_failures if sample.is_from_proxy]

    def has_missed_stop(self, timeline: Timeline) -> bool:
        """Whether the application may have stopped much too soon, unseen."""
        is_unseen = replace(timeline, victim=self.samples).has_missed_stop
        return is_unseen and not timeline.has_stopped_too_soon


def without_calls(shown: Shown, order: StopOrder | None, why: str) -> Shown:
    """Withdraw what only connections to a proxy have cleared. Their failures still count."""
    cleared = (code for code in (DROPS_CONNECTIONS, READY_TOO_EARLY) if code in shown.passed)
    results: list[Result] = [Undecided(code, why) for code in cleared]
    if order and not _has_dropped(shown):
        if weakness := _suspect_hooks(order):
            results.append(weakness)
        elif not shown.blind:  # which says more
            results.append(Undecided(STOPS_BEFORE_PROXY, why))
    return with_results(shown, results)


def with_calls(
    shown: Shown, serving: Serving, timeline: Timeline, calls: Calls, order: StopOrder | None
) -> Shown:
    """Judge the victim's stop by ``calls``, unless connections have failed already.

    ``order`` is None if the only proxy is a mesh's.
    """
    if _has_dropped(shown):
        return shown
    results = [*_check_while_routed(serving, timeline, calls, order)]
    if order and not any(isinstance(result, Weakness) for result in results):
        results.append(_check_afterwards(timeline, calls, order))
    return with_results(shown, results)


def _has_dropped(shown: Shown) -> bool:
    """Its fix gives every container a sleep, and a second patch could undo that."""
    return any(weakness.code == DROPS_CONNECTIONS for weakness in shown.weaknesses)


def _check_while_routed(
    serving: Serving, timeline: Timeline, calls: Calls, order: StopOrder | None
) -> Iterator[Result]:
    """Check whether the application answered until no new caller was sent to it."""
    early = [each for each in calls.last_failures if each.at < timeline.listed_until + SPREAD]
    routed = (each for each in calls.samples if timeline.sent <= each.at < timeline.routed_until)
    odd = [sample for sample in routed if not sample.is_served]
    if early and order and order.proxy.pre_stop and calls.proxy_errors:
        yield _stops_before_proxy(order, calls.proxy_errors)
        yield Undecided(DROPS_CONNECTIONS, "its application stopped before its proxy")
    elif early:
        seen = f"a pod failed requests ({early[0].error}) {describe_delay(early[0].at)}"
        yield drops_connections(serving, seen)
    elif len(odd) >= _MIN_ERRORS:
        why = f"{len(odd)} requests to the stopping pod got no 2xx ({odd[0].describe()})"
        yield Undecided(DROPS_CONNECTIONS, why)
    elif calls.last_served >= timeline.routed_until:
        seen = f"it still answered requests {describe_delay(calls.last_served)}"
        yield DROPS_CONNECTIONS, seen
    elif calls.has_missed_stop(timeline):
        yield Undecided(DROPS_CONNECTIONS, MISSED_STOP)
    else:
        yield Undecided(DROPS_CONNECTIONS, "it stopped answering too close to the limit to tell")


def _check_afterwards(timeline: Timeline, calls: Calls, order: StopOrder) -> Result:
    """Check what a caller got that stayed on its connection."""
    errors = calls.proxy_errors
    if order.keeps_callers and errors and errors[-1].at - errors[0].at > STOP_LIMIT:
        return _stops_before_proxy(order, errors)
    served = calls.last_served
    has_outlasted_routes = served >= timeline.routed_until
    seen = f"its application still answered {describe_delay(served)}"
    if has_outlasted_routes and not order.keeps_callers:
        return STOPS_BEFORE_PROXY, seen
    # A program may delay its own shutdown, so the hooks count only for what wasn't seen.
    is_unseen = served < (order.proxy_sleep or 0) - STOP_LIMIT
    if is_unseen and (weakness := _suspect_hooks(order)):
        return weakness
    if not calls.is_pooled:
        if has_outlasted_routes and None not in (order.application_sleep, order.proxy_sleep):
            return STOPS_BEFORE_PROXY, f"{seen}, and their sleeps fit; {_NO_POOL}"
        return Undecided(STOPS_BEFORE_PROXY, _NO_POOL)
    gone = next((each.at for each in timeline.snapshots if not each.has_victim), math.inf)
    ended = gone if calls.ended is None else min(calls.ended, gone)
    if has_outlasted_routes and ended - served <= STOP_LIMIT:
        return STOPS_BEFORE_PROXY, f"{seen}, and its proxy kept no caller after that"
    why = "its application was not seen to answer for as long as its proxy kept a connection"
    return Undecided(STOPS_BEFORE_PROXY, why)


def _stops_before_proxy(order: StopOrder, errors: Sequence[Sample]) -> Weakness:
    first, last = errors[0], errors[-1]
    seen = (
        f"container {order.application.name} stopped answering {describe_delay(first.at)}, and"
        f" {order.proxy.name} then answered with errors ({first.error}) for at least"
        f" {last.at - first.at:.1f} s, so requests can fail at each deploy"
    )
    return Weakness(STOPS_BEFORE_PROXY, seen)


def _suspect_hooks(order: StopOrder) -> Weakness | None:
    """The weakness, if the pod's sleeps give the application SIGTERM well before its proxy."""
    application, proxy = order.application_sleep, order.proxy_sleep
    if application is None or proxy is None or proxy - application <= STOP_LIMIT:
        return None
    if order.is_guess or (application > SPREAD and not order.keeps_callers):
        return None
    seen = (
        f"the preStop sleeps give container {order.application.name} SIGTERM"
        f" {proxy - application} s before {order.proxy.name}, which is in front of it. Unless it"
        " keeps serving that long, requests can fail at each deploy"
    )
    return Weakness(STOPS_BEFORE_PROXY, seen)
