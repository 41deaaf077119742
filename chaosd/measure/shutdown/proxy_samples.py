"""Take and evaluate the samples on kept connections. All times are on the boot clock."""

import math

from msgspec.structs import replace

from chaosd.api_client.clock import ServerClock
from chaosd.evidence.steps import Step
from chaosd.ledger.shown import Method, Shown
from chaosd.measure.client.dial import Start
from chaosd.measure.service.check import KillTimes
from chaosd.measure.service.containers import ServingPod
from chaosd.measure.service.routes import Request
from chaosd.measure.service.samples import ServiceSamples
from chaosd.measure.shutdown.check import MISSED_STOP, Timeline
from chaosd.measure.shutdown.holders import peer_of
from chaosd.measure.shutdown.in_flight import Stop
from chaosd.measure.shutdown.kept import record_calls
from chaosd.measure.shutdown.pooled import DIRECT_CALLERS, DirectCaller, PooledCaller
from chaosd.measure.shutdown.proxied import Calls, with_calls, without_calls
from chaosd.measure.shutdown.stop_order import stop_order_of


class ProxySamples:
    """Runs pooled callers if the owner has named a path, or a proxy may hide the application.

    A health check without a proxy gets none, because a stopping pod may rightly fail it.
    """

    def __init__(self, service: ServiceSamples, clock: ServerClock, start: Start) -> None:
        self._service = service
        self._serving = serving = service.serving
        self._sent = math.inf
        self._problem: str | None = None
        self.is_relayed = bool(service.subject.why_blind)
        """Whether chaosd's connections may end at a proxy on its own side."""
        self.has_slow_tail = False
        """Whether some requests to its Service hang without a kill."""
        may_have_proxy = serving.shape.proxy or serving.blind or serving.shape.alternative
        self._is_direct = service.route.method is Method.PATH and (
            service.senders.is_direct or not may_have_proxy
        )
        self._callers = [
            caller(
                peer_of(service),
                Stop(serving.grace),
                clock,
                self._next_request,
                is_relayed=self.is_relayed,
                on_answer=service.application_port.compare,
            )
            for caller in ([DirectCaller] * DIRECT_CALLERS if self._is_direct else [PooledCaller])
        ]
        if self._next_request():
            for each in self._callers:
                start(each.run)

    @property
    def request(self) -> Request | None:
        """The request that reaches the application through its proxy, unless it failed early."""
        service = self._service
        has_proxy = self._serving.shape.proxy or self._serving.blind
        is_working = not (service.has_given_up or self._problem)
        route = service.route
        return route.request if has_proxy and is_working and route.reaches_application else None

    def request_for(self, pod: ServingPod) -> Request | None:
        request = self.request
        return request and request.to_pod(pod.status.pod_ip)

    def _next_request(self) -> Request | None:
        """Without a known proxy, the victim is called too, since chaosd may have overlooked one."""
        service = self._service
        if self._serving.shape.proxy or self._serving.blind or self._problem:
            return self.request_for(service.pod)
        if self._is_direct:
            return None if service.has_given_up else service.route.request
        request = None if service.senders.is_direct else service.kept_request
        return None if request and request.grpc else request  # `holders` keeps that channel

    def follow(self, kill: KillTimes, timeline: Timeline) -> None:
        """Tell the caller of the kill, and of when the victim left its Service."""
        if self._sent == math.inf and self._next_request():
            self._problem = self._all_calls.baseline_problem(kill.sent)
        self._sent = kill.sent
        is_closed = any(tried.refused for tried in timeline.victim[-1:])
        has_left = any(not snapshot.is_victim_ready for snapshot in timeline.snapshots[-1:])
        for caller in self._callers:
            caller.record_kill(kill.sent)
            # Some servers close their port, and then serve open connections until SIGKILL.
            caller.is_draining |= is_closed and self.request is None
            if has_left and caller.routed_until == math.inf:
                caller.routed_until = kill.known + timeline.since(kill.known).routed_until

    def close(self) -> None:
        for caller in self._callers:
            caller.close()

    @property
    def calls(self) -> Calls:
        """The calls that count, if they went through a known proxy."""
        return self._all_calls if self.request else Calls()

    @property
    def _all_calls(self) -> Calls:
        calls = Calls.merge([caller.calls for caller in self._callers])
        if self._service.route.method is Method.PATH:
            calls = calls.without_noise(has_slow_tail=self.has_slow_tail)
        stops = [(self._sent, math.inf)] if self._service.is_readiness_path else []
        return replace(calls, samples=self._service.senders.attribute(calls.samples, stops))

    def correct(
        self, shown: Shown, timeline: Timeline, kill: KillTimes, grace: float | None
    ) -> Shown:
        """Correct what connections have ``shown``. ``timeline`` counts from the kill."""
        serving = self._serving
        is_cut_short = serving.is_cut_short(grace)
        order = None if is_cut_short else stop_order_of(self._service.pod, serving)
        if not self.is_relayed:
            kept = record_calls(
                self._all_calls,
                kill.sent,
                is_readiness_path=self._service.is_readiness_path,
                is_direct=self._is_direct and not is_cut_short,
            )
            shown = replace(shown, kept=kept)
        if self.request is None:
            return without_calls(shown, order, self._why_uncalled) if serving.shape.front else shown
        if is_cut_short:
            return shown
        return with_calls(shown, serving, timeline, self.calls.since(kill.known), order)

    def has_missed_stop(self, timeline: Timeline, kill: KillTimes) -> bool:
        """Whether missing calls could hide an application that stops too soon."""
        if self.request is None:
            return self._problem == MISSED_STOP
        return self.calls.since(kill.known).has_missed_stop(timeline)

    @property
    def _why_uncalled(self) -> str:
        shape, subject = self._serving.shape, self._service.subject
        why = f"connections reach only container {shape.front}"
        if problem := self._problem or self._service.route.why:
            return f"{why}, and {problem}"
        if shape.path and not subject.requests and subject.path is None:
            return f"{why}. To measure that, {Step.ADD_CALLS.text()}"
        return f"{why}, and chaosd had no working request for {shape.application}"
