"""Judges how an evicted pod stopped, if a proxy stands in front of its application. Pure.

A proxy in the pod (nginx, or a mesh's sidecar) accepts connections even for a dead application. So
the verdict from bare connections, which comes in as a ``Shown``, is corrected here with ``Calls``:
the requests that chaosd sent through the proxy on a connection that it kept open. Each weakness is
found, ruled out or left undecided:

- Failures within 2 seconds of leaving the Service are ``dropsConnections``. They are
  ``stopsBeforeProxy`` if the proxy has a preStop hook and sent the errors.
- Later errors of the proxy are ``stopsBeforeProxy`` if they last over 2 seconds. A mesh is exempt,
  because it moves its callers to other pods.
- A proxy that sleeps over 2 seconds longer than the application is ``stopsBeforeProxy`` too, unless
  a request showed that the application still serves.

gRPC calls use new connections, so they show only the first 2 seconds. They rule out
``stopsBeforeProxy`` only if the hooks do nothing but sleep. ``order`` always has the application's
and the proxy's containers, with their preStop sleeps.
"""

import math
from collections.abc import Iterator, Sequence
from itertools import chain, dropwhile, takewhile

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.limits import PROXY_STOP_LIMIT_SECONDS
from chaosd.evidence.weakness_table import DROPS_CONNECTIONS, READY_TOO_EARLY, STOPS_BEFORE_PROXY
from chaosd.ledger.shown import Shown, Weakness
from chaosd.measure.service.noise import without_lone_failures
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.shutdown.stop_and_start import (
    ENDPOINT_SPREAD_SECONDS,
    MISSED_STOP,
    Result,
    Sample,
    Timeline,
    Undecided,
    describe_delay,
    describe_dropped_connections,
    with_results,
)
from chaosd.measure.shutdown.stop_order import StopOrder

_MIN_ERRORS = 2
_MAX_NOISE = 0.25  # of the calls before a kill
_NO_POOL = "gRPC calls on open connections weren't checked"
_REDIRECTS = range(300, 400)


class Calls(Struct, frozen=True):
    """The requests that a client with a connection pool sent to the killed pod, in order."""

    samples: Sequence[Sample] = ()
    ended: float | None = None
    """When the client had no connection left: None while it has one, and inf if that is unknown
    because chaosd gave up on a request (it *lost track*)."""
    is_pooled: bool = True
    """False if each request had a connection of its own."""

    @classmethod
    def merge(cls, callers: Sequence[Calls]) -> Calls:
        """Combine the calls of several callers. One that lost track counts only if all did."""
        known = [calls for calls in callers if calls.ended != math.inf] or callers
        samples = sorted(chain(*(calls.samples for calls in known)), key=lambda call: call.at)
        ends = [calls.ended for calls in known if calls.ended is not None]
        ended = max(ends) if len(ends) == len(known) else None
        return cls(samples, ended, all(calls.is_pooled for calls in callers))

    def since(self, killed_at: float) -> Calls:
        """Shift all times so that ``killed_at`` becomes 0."""
        samples = [replace(sample, at=sample.at - killed_at) for sample in self.samples]
        ended = None if self.ended is None else self.ended - killed_at
        return replace(self, samples=samples, ended=ended)

    def without_noise(self, *, has_slow_tail: bool) -> Calls:
        """Drop single failures of the owner's path, such as a healthy application has too.

        ``has_slow_tail`` says that some requests hang even without a kill. A lone hang at the end
        is then dropped too.
        """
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
        # A few 5xx or hangs are normal for some applications.
        if sum(sample.may_be_noise for sample in settled) <= _MAX_NOISE * len(settled):
            settled = [sample for sample in settled if not sample.may_be_noise]
        for sample in settled:
            if not sample.is_served:
                return f"a request to the pod failed before the kill ({sample.describe()})"
        return None

    @property
    def last_served(self) -> float:
        """When the pod last answered with a 2xx; -inf if it never did."""
        return max((sample.at for sample in self.samples if sample.is_served), default=-math.inf)

    @property
    def last_failures(self) -> list[Sample]:
        """The failures from which the victim didn't come back. A single one doesn't count."""
        failures = [*takewhile(lambda sample: sample.error, reversed(self.samples))]
        return failures[::-1] if len(failures) >= _MIN_ERRORS else []

    @property
    def proxy_errors(self) -> list[Sample]:
        """The errors that the proxy sent in the application's place, among ``last_failures``."""
        return [sample for sample in self.last_failures if sample.is_from_proxy]

    def has_missed_stop(self, timeline: Timeline) -> bool:
        """Whether the application may have stopped much too soon, unseen."""
        is_unseen = replace(timeline, victim=self.samples).has_missed_stop
        return is_unseen and not timeline.has_stopped_too_soon


def without_calls(shown: Shown, order: StopOrder | None, why: str) -> Shown:
    """Correct ``shown`` if no request could be sent through the proxy, for the reason ``why``."""
    # Connections to a proxy rule out nothing, though their failures still count.
    cleared = (code for code in (DROPS_CONNECTIONS, READY_TOO_EARLY) if code in shown.passed)
    results: list[Result] = [Undecided(code, why) for code in cleared]
    if order and not _has_dropped_connections(shown):
        if weakness := _find_unequal_sleeps(order):
            results.append(weakness)
        elif not shown.blind:  # that reason, why connections prove nothing, says more
            results.append(Undecided(STOPS_BEFORE_PROXY, why))
    return with_results(shown, results)


def with_calls(
    shown: Shown, serving: Serving, timeline: Timeline, calls: Calls, order: StopOrder | None
) -> Shown:
    """Judge the victim's stop by ``calls``, unless connections have failed already.

    ``order`` is None if the only proxy is a mesh's.
    """
    if _has_dropped_connections(shown):
        return shown
    results = [*_check_while_routed(serving, timeline, calls, order)]
    if order and not any(isinstance(result, Weakness) for result in results):
        results.append(_check_afterwards(timeline, calls, order))
    return with_results(shown, results)


def _has_dropped_connections(shown: Shown) -> bool:
    """Whether ``dropsConnections`` was found already.

    Its fix gives every container a sleep, and the patch for a second weakness could undo that.
    """
    return any(weakness.code == DROPS_CONNECTIONS for weakness in shown.weaknesses)


def _check_while_routed(
    serving: Serving, timeline: Timeline, calls: Calls, order: StopOrder | None
) -> Iterator[Result]:
    """Check whether the application answered until no new caller was sent to it."""
    early = [
        call
        for call in calls.last_failures
        if call.at < timeline.listed_until + ENDPOINT_SPREAD_SECONDS
    ]
    routed = (call for call in calls.samples if timeline.sent <= call.at < timeline.routed_until)
    unserved = [sample for sample in routed if not sample.is_served]
    # The proxy has a hook and was still there, so it is the application that stops too soon.
    if early and order and order.proxy.pre_stop and calls.proxy_errors:
        yield _describe_proxy_errors(order, calls.proxy_errors)
        yield Undecided(DROPS_CONNECTIONS, "its application stopped before its proxy")
    elif early:
        seen = f"a pod failed requests ({early[0].error}) {describe_delay(early[0].at)}"
        yield describe_dropped_connections(serving, seen)
    elif len(unserved) >= _MIN_ERRORS:
        why = f"{len(unserved)} requests to the stopping pod got no 2xx ({unserved[0].describe()})"
        yield Undecided(DROPS_CONNECTIONS, why)
    elif calls.last_served >= timeline.routed_until:
        seen = f"it still answered requests {describe_delay(calls.last_served)}"
        yield DROPS_CONNECTIONS, seen
    elif calls.has_missed_stop(timeline):
        yield Undecided(DROPS_CONNECTIONS, MISSED_STOP)
    else:
        yield Undecided(DROPS_CONNECTIONS, "it stopped answering too close to the limit to tell")


def _check_afterwards(timeline: Timeline, calls: Calls, order: StopOrder) -> Result:
    """Check what a caller got that stayed connected after the pod had left its Service."""
    errors = calls.proxy_errors
    if order.keeps_callers and errors and errors[-1].at - errors[0].at > PROXY_STOP_LIMIT_SECONDS:
        return _describe_proxy_errors(order, errors)
    served = calls.last_served
    has_outlasted_routes = served >= timeline.routed_until
    seen = f"its application still answered {describe_delay(served)}"
    # A mesh has moved its callers to other pods by then.
    if has_outlasted_routes and not order.keeps_callers:
        return STOPS_BEFORE_PROXY, seen
    # A program may delay its own shutdown, so the hooks count only for what wasn't seen.
    is_unseen = served < (order.proxy_sleep or 0) - PROXY_STOP_LIMIT_SECONDS
    if is_unseen and (weakness := _find_unequal_sleeps(order)):
        return weakness
    if not calls.is_pooled:
        if has_outlasted_routes and None not in (order.application_sleep, order.proxy_sleep):
            return STOPS_BEFORE_PROXY, f"{seen}, and their sleeps fit; {_NO_POOL}"
        return Undecided(STOPS_BEFORE_PROXY, _NO_POOL)
    # It passes if the connection or the pod ended soon after the application's last answer.
    gone = next((read.at for read in timeline.snapshots if not read.has_victim), math.inf)
    ended = gone if calls.ended is None else min(calls.ended, gone)
    if has_outlasted_routes and ended - served <= PROXY_STOP_LIMIT_SECONDS:
        return STOPS_BEFORE_PROXY, f"{seen}, and its proxy kept no caller after that"
    why = "its application was not seen to answer for as long as its proxy kept a connection"
    return Undecided(STOPS_BEFORE_PROXY, why)


def _describe_proxy_errors(order: StopOrder, errors: Sequence[Sample]) -> Weakness:
    """Build ``stopsBeforeProxy`` from the errors that the proxy was seen to send."""
    first, last = errors[0], errors[-1]
    seen = (
        f"container {order.application.name} stopped answering {describe_delay(first.at)}, and"
        f" {order.proxy.name} then answered with errors ({first.error}) for at least"
        f" {last.at - first.at:.1f} s, so requests can fail at each deploy"
    )
    return Weakness(STOPS_BEFORE_PROXY, seen)


def _find_unequal_sleeps(order: StopOrder) -> Weakness | None:
    """Return ``stopsBeforeProxy`` if the application gets SIGTERM well before its proxy."""
    application, proxy = order.application_sleep, order.proxy_sleep
    if application is None or proxy is None or proxy - application <= PROXY_STOP_LIMIT_SECONDS:
        return None
    # The proxy may not need this application, or a mesh has moved its callers by then.
    if order.is_guess or (application > ENDPOINT_SPREAD_SECONDS and not order.keeps_callers):
        return None
    seen = (
        f"the preStop sleeps give container {order.application.name} SIGTERM"
        f" {proxy - application} s before {order.proxy.name}, which is in front of it. Unless it"
        " keeps serving that long, requests can fail at each deploy"
    )
    return Weakness(STOPS_BEFORE_PROXY, seen)
