"""Keeps connections to an evicted pod open, and sends requests on them while it stops.

The main check of an eviction only opens new connections to the pod (the *victim*). That misses two
things: a proxy in the pod accepts them even if the application is dead, and clients that are
already connected can get errors. So :class:`KeptConnectionSamples` runs callers that behave like a
client with a connection pool. After the kill, it uses their answers to correct the main check's
results (a ``Shown``), and adds the figures of these *kept connections*.

The *owner's path* is one that the workload's owner has named in an annotation (``Method.PATH``).
``serving.why_blind`` says why bare connections prove nothing, as in a mesh. Times are on the boot
clock.
"""

import math

from msgspec.structs import replace

from chaosd.api_client.clock import ServerClock
from chaosd.evidence.next_steps import Step
from chaosd.ledger.shown import Method, Shown
from chaosd.measure.client.dial import StartThread
from chaosd.measure.service.containers import ServingPod
from chaosd.measure.service.kept_serving import KillTimes
from chaosd.measure.service.service_samples import ServiceSamples
from chaosd.measure.service.traffic_choice import Request
from chaosd.measure.shutdown.behind_proxy import Calls, with_calls, without_calls
from chaosd.measure.shutdown.in_flight import Stop
from chaosd.measure.shutdown.in_flight_samples import peer_of
from chaosd.measure.shutdown.kept_connection import record_calls
from chaosd.measure.shutdown.pooled_caller import DIRECT_CALLERS, DirectCaller, PooledCaller
from chaosd.measure.shutdown.stop_and_start import MISSED_STOP, Timeline
from chaosd.measure.shutdown.stop_order import stop_order_of


class KeptConnectionSamples:
    """Runs pooled callers if the owner has named a path, or a proxy may hide the application.

    A health check without a proxy gets none, because a stopping pod may rightly fail it.
    """

    def __init__(self, service: ServiceSamples, clock: ServerClock, start: StartThread) -> None:
        self._service = service
        self._serving = serving = service.serving
        self._sent_at = math.inf
        self._baseline_problem: str | None = None  # what was wrong with the calls before the kill
        self.is_relayed = bool(service.subject.why_blind)
        """Whether chaosd's connections may end at a proxy on its own side."""
        self.has_slow_tail = False
        """Whether some requests to its Service hang without a kill."""
        may_have_proxy = serving.shape.proxy or serving.why_blind or serving.shape.alternative
        # Direct: the owner's path reaches the application without a proxy. That gets several
        # callers, so that one hanging request doesn't hide how the pod stops.
        self._is_direct = service.route.method is Method.PATH and (
            service.senders.is_direct or not may_have_proxy
        )
        caller_types = [DirectCaller] * DIRECT_CALLERS if self._is_direct else [PooledCaller]
        self._callers = [
            caller_type(
                peer_of(service),
                Stop(serving.grace_seconds),
                clock,
                self._next_request,
                is_relayed=self.is_relayed,
                on_answer=service.application_port.compare,
            )
            for caller_type in caller_types
        ]
        if self._next_request():
            for caller in self._callers:
                start(caller.run)

    @property
    def request(self) -> Request | None:
        """The request that reaches the application through a known proxy; None if none works."""
        service = self._service
        has_proxy = self._serving.shape.proxy or self._serving.why_blind
        is_working = not (service.has_given_up or self._baseline_problem)
        route = service.route
        return route.request if has_proxy and is_working and route.reaches_application else None

    def request_for(self, pod: ServingPod) -> Request | None:
        """Return ``request``, addressed to one pod instead of the Service."""
        request = self.request
        return request and request.to_pod(pod.status.pod_ip)

    def _next_request(self) -> Request | None:
        """Return what the callers send next. None ends their calls."""
        service = self._service
        if self._serving.shape.proxy or self._serving.why_blind or self._baseline_problem:
            return self.request_for(service.pod)
        if self._is_direct:
            return None if service.has_given_up else service.route.request
        # No proxy is known, but chaosd may have overlooked one among the pod's containers.
        request = None if service.senders.is_direct else service.kept_request
        # A gRPC connection is kept by the check for GOAWAY instead.
        return None if request and request.grpc else request

    def follow(self, kill: KillTimes, timeline: Timeline) -> None:
        """Tell the callers of the kill, and of when the victim left its Service."""
        # The first time: calls that failed before the kill make later failures meaningless.
        if self._sent_at == math.inf and self._next_request():
            self._baseline_problem = self._all_calls.baseline_problem(kill.sent_at)
        self._sent_at = kill.sent_at
        is_closed = any(tried.is_refused for tried in timeline.victim[-1:])
        has_left = any(not snapshot.is_victim_ready for snapshot in timeline.snapshots[-1:])
        for caller in self._callers:
            caller.record_kill(kill.sent_at)
            # Some servers close their port, and then serve open connections until SIGKILL.
            caller.is_draining |= is_closed and self.request is None
            if has_left and caller.routed_until == math.inf:
                caller.routed_until = (
                    kill.confirmed_at + timeline.since(kill.confirmed_at).routed_until
                )

    def close(self) -> None:
        """Send nothing more."""
        for caller in self._callers:
            caller.close()

    @property
    def calls(self) -> Calls:
        """The calls that count, if they went through a known proxy."""
        return self._all_calls if self.request else Calls()

    @property
    def _all_calls(self) -> Calls:
        """The calls of all callers, without the failures that aren't the kill's doing."""
        calls = Calls.merge([caller.calls for caller in self._callers])
        if self._service.route.method is Method.PATH:
            calls = calls.without_noise(has_slow_tail=self.has_slow_tail)
        # From the kill on, the application may rightly answer its readiness path with 503.
        stops = [(self._sent_at, math.inf)] if self._service.is_readiness_path else []
        return replace(calls, samples=self._service.senders.attribute(calls.samples, stops))

    def correct(
        self, shown: Shown, timeline: Timeline, kill: KillTimes, grace: float | None
    ) -> Shown:
        """Correct what bare connections have ``shown``, and add the kept connection's figures.

        ``timeline`` counts from the kill. ``grace`` is the kill's grace period, or None for the
        pod's own.
        """
        serving = self._serving
        # A pod that got less time to stop than in a deploy isn't judged by how it stopped.
        is_cut_short = serving.is_cut_short(grace)
        order = None if is_cut_short else stop_order_of(self._service.pod, serving)
        # A connection that ends at chaosd's own proxy isn't one to the victim.
        if not self.is_relayed:
            kept = record_calls(
                self._all_calls,
                kill.sent_at,
                is_readiness_path=self._service.is_readiness_path,
                is_direct=self._is_direct and not is_cut_short,
            )
            shown = replace(shown, kept=kept)
        if self.request is None:
            return without_calls(shown, order, self._why_uncalled) if serving.shape.front else shown
        if is_cut_short:
            return shown
        return with_calls(shown, serving, timeline, self.calls.since(kill.confirmed_at), order)

    def has_missed_stop(self, timeline: Timeline, kill: KillTimes) -> bool:
        """Whether missing calls could hide an application that stops too soon."""
        if self.request is None:
            return self._baseline_problem == MISSED_STOP
        return self.calls.since(kill.confirmed_at).has_missed_stop(timeline)

    @property
    def _why_uncalled(self) -> str:
        """Why the application behind the pod's proxy got no requests, for people."""
        shape, subject = self._serving.shape, self._service.subject
        why = f"connections reach only container {shape.front}"
        if problem := self._baseline_problem or self._service.route.why:
            return f"{why}, and {problem}"
        if shape.path and not subject.requests and subject.path is None:
            return f"{why}. To measure that, {Step.ADD_CALLS.text()}"
        return f"{why}, and chaosd had no working request for {shape.application}"
