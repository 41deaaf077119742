"""Takes the samples that show how an evicted pod stops, and how its replacement starts.

In each round from before the eviction, the sampler has :class:`ShutdownSamples` connect directly to
the *victim* (the evicted pod) and to its *successor* (the new pod), and passes it each read of
their Service's endpoints. At the end, ``evaluate`` has these samples judged: did the victim stop
accepting too soon (``dropsConnections``), or was the successor Ready before it served
(``readyTooEarly``)? That is stored with the kill.

The successor gets the *owner's path*, which an annotation names, only once it is Ready, because an
earlier request would warm it up. If a request then hangs for 2 seconds while the other pods answer,
that is ``readyTooEarly`` too.

*Blind* means that bare connections prove nothing: a mesh's proxy accepts them all, say, or they
failed even before the kill. Times are on the boot clock.
"""

import math
from collections.abc import Iterable, Sequence
from contextlib import suppress
from queue import SimpleQueue

from msgspec.structs import replace

from chaosd.api_client.api import Api
from chaosd.api_client.resources import PODS
from chaosd.calls import CallFailed
from chaosd.evidence.weakness_table import DROPS_CONNECTIONS, READY_TOO_EARLY
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import Method, Moments, Shown
from chaosd.measure.client.dial import TRY_TIMEOUT, StartThread, dial
from chaosd.measure.moments import with_pods, with_proxy_errors
from chaosd.measure.service.containers import ServingPod
from chaosd.measure.service.kept_serving import KillTimes
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.service.service_samples import ServiceSamples
from chaosd.measure.service.services import Endpoint
from chaosd.measure.service.traffic_choice import Request
from chaosd.measure.shutdown.kept_connection_samples import KeptConnectionSamples
from chaosd.measure.shutdown.stop_and_start import (
    MISSED_STOP,
    EndpointSnapshot,
    Sample,
    Timeline,
    describe_gap,
    evaluate_shutdown,
)
from chaosd.measure.why import Why

POD_TIMEOUT = 1.0
"""Real seconds for one try of a victim or its successor."""


class ShutdownSamples:
    """Connects to the victim until it refuses, and to its successor until that serves."""

    def __init__(self, api: Api, service: ServiceSamples, start: StartThread) -> None:
        self._api = api
        self._pod = service.pod
        self._proxied = KeptConnectionSamples(service, api.clock, start)
        self._destination = service.destination
        self._service = service
        self._known_uids = {endpoint.uid for endpoint in service.endpoints}
        self._successor_pod: ServingPod | None = None
        self._start = start
        # The UID of the successor that has a request under way, and where its answer will arrive.
        self._pending_answer: tuple[str, SimpleQueue[Sample | None]] | None = None
        self._timeline = Timeline(sent=math.inf)
        self._has_victim_failed = False  # until then, no round has to search the earlier tries
        self._why_ended: Why | None = None  # the Service or the consent changed during the check
        # A first try that came late could meet the kill, and pass for a NetworkPolicy.
        self._tries_victim = self._destination.may_connect(self._pod.uid)
        self._tries_victim &= not self._proxied.is_relayed

    def close(self) -> None:
        """Send nothing more."""
        self._proxied.close()

    @property
    def _serving(self) -> Serving:
        """How the victim serves its Service, as far as these samples can see."""
        serving = self._service.serving
        # A request that reaches the application sees through a mesh.
        return replace(serving, why_blind="") if self._proxied.request else serving

    @property
    def failed_request(self) -> Request | None:
        """The request that a probe must send to hold the successor back; None for a connection."""
        failures = [tried for tried in self._timeline.successor if tried.error]
        # If the proxy in front only refused connections, it was the proxy that started late.
        is_front_late = self._serving.shape.front and all(tried.is_refused for tried in failures)
        return None if is_front_late and not self._service.serving.why_blind else self.request

    @property
    def request(self) -> Request | None:
        """The request that the successor gets; None if it only gets connections."""
        if request := self._proxied.request:
            return request
        route = self._service.route
        # Without a proxy, only an answer on the owner's path tells more than a connection.
        is_useful = route.method is Method.PATH and not self._service.has_given_up
        return route.request if is_useful else None

    @property
    def blind(self) -> bool:
        """Whether connections to the pods would prove nothing."""
        if self._serving.why_blind:
            return True
        return self._has_victim_failed and bool(self._timeline.baseline_error)

    @property
    def _has_victim_stopped(self) -> bool:
        return self._has_victim_failed and self._timeline.refused_at is not None

    @property
    def _is_successor_serving(self) -> bool:
        """Whether the successor is Ready and serves, as far as that can be seen."""
        return self._timeline.successor_ready_at is not None and (
            self.blind or self._timeline.has_successor_served
        )

    @property
    def done(self) -> bool:
        """Whether there is nothing more to see: the victim is gone, and its successor serves."""
        if self._why_ended or not self._serving.service:
            return True
        timeline = self._timeline
        if not timeline.snapshots or timeline.snapshots[-1].has_victim:
            return False
        # It takes a second failure to confirm that the victim has stopped.
        has_just_failed = any(tried.error for tried in timeline.victim[-1:])
        if has_just_failed and not self.blind and not self._has_victim_stopped:
            return False
        if self._is_successor_serving:
            return True
        # The workload may be back without a successor, as after a rollout or a scale-down.
        is_coming = any(
            uid not in self._known_uids and pod.owner == self._pod.owner and not pod.deleting
            for uid, pod in self._destination.pods.items()
        )
        return self._service.done and self._successor_pod is None and not is_coming

    def record_kill(self, kill: KillTimes) -> None:
        """Note when the eviction was sent. The sampler calls this in each round from then on."""
        self._timeline = replace(self._timeline, sent=kill.sent_at)
        self._proxied.follow(kill, self._timeline)

    def connect(self) -> None:
        """Try each pod that there is still something to learn from."""
        self._why_ended = self._destination.why_diverted
        timeline = self._timeline
        if self._may_try_victim() and (tried := self._try(self._pod)):
            if tried.error:  # the kill may have come while it tried
                tried = replace(tried, at=self._api.clock.boot())
                self._has_victim_failed = True
            timeline = replace(timeline, victim=(*timeline.victim, tried))
        pod = self._successor_pod
        is_awaited = not (self._serving.why_blind or timeline.has_successor_served)
        is_allowed = pod and is_awaited and self._destination.may_connect(pod.uid)
        if pod and is_allowed and (tried := self._try_successor(pod)):
            timeline = replace(timeline, successor=(*timeline.successor, tried))
        self._timeline = timeline

    def _may_try_victim(self) -> bool:
        """Whether another connection to the victim is useful and permitted."""
        timeline = self._timeline
        if not self._tries_victim or self.blind or self._has_victim_stopped:
            return False
        # Once the victim is gone, any pod may get its address. So after that, it is tried only to
        # confirm a failure.
        if any(tried.error for tried in timeline.victim[-1:]):
            return self._destination.is_permitted
        return self._destination.may_connect(self._pod.uid)

    def _try_successor(self, pod: ServingPod) -> Sample | None:
        """Try the successor once. None if there is no result in this round."""
        proxied = self._proxied.request_for(pod)
        request = proxied or self.request
        if request and request.strict:
            tried = self._request_owners_path(pod, request)
        else:
            tried = self._try(pod, request)
        if proxied and tried and not (tried.error or tried.is_served):
            # Anybody may have answered so. Without its status, it neither clears nor accuses.
            return Sample(tried.at, f"status {tried.status}")
        return tried

    def _request_owners_path(self, pod: ServingPod, request: Request) -> Sample | None:
        """Return the last request's result, or else send one. It may hang, so it has a thread."""
        # A request before the pod is Ready would warm up a server that users find cold.
        if self._timeline.successor_ready_at is None:
            return None
        if self._pending_answer and self._pending_answer[0] == pod.uid:
            answer = self._pending_answer[1]
            if answer.empty():
                return None
            self._pending_answer = None
            return answer.get()
        answer = SimpleQueue[Sample | None]()

        def ask() -> None:
            is_permitted = self._destination.is_permitted  # a thread may start late
            answer.put(self._try(pod, request, TRY_TIMEOUT) if is_permitted else None)

        with suppress(RuntimeError):  # no more threads: the gap keeps it from passing
            self._start(ask)
            self._pending_answer = pod.uid, answer
        return None

    def _try(
        self, pod: ServingPod, request: Request | None = None, timeout: float = POD_TIMEOUT
    ) -> Sample | None:
        at = self._api.clock.boot()
        address, port = pod.status.pod_ip, self._serving.port
        return dial(at, address, port, request, timeout, sockets=self._service.sockets)

    def record_snapshot(self, snapshot: EndpointSnapshot, endpoints: Sequence[Endpoint]) -> None:
        """Record a read of the Service's endpoints, with the victim's and successor's state."""
        staying = {endpoint.uid: endpoint for endpoint in endpoints if not endpoint.is_terminating}
        if (
            self._successor_pod
            and self._successor_pod.uid not in staying
            and not self._is_successor_serving
        ):
            # It was deleted before it served, and any pod may get its address.
            snapshots = [
                replace(earlier, is_successor_ready=False) for earlier in self._timeline.snapshots
            ]
            self._successor_pod = None
            self._timeline = replace(self._timeline, successor=(), snapshots=snapshots)
        try:
            self._successor_pod = self._successor_pod or self._find_successor(staying.values())
        except CallFailed:
            return
        victim_endpoints = [endpoint for endpoint in endpoints if endpoint.uid == self._pod.uid]
        new = staying.get(self._successor_pod.uid) if self._successor_pod else None
        snapshot = replace(
            snapshot,
            has_victim=bool(victim_endpoints),
            is_victim_ready=any(endpoint.ready for endpoint in victim_endpoints),
            is_successor_ready=bool(new and new.ready),
        )
        self._timeline = replace(self._timeline, snapshots=(*self._timeline.snapshots, snapshot))

    def _find_successor(self, endpoints: Iterable[Endpoint]) -> ServingPod | None:
        """Find the first new pod of the victim's own controller: others may share its Service."""
        for endpoint in endpoints:
            if endpoint.uid not in self._known_uids:
                # Its address is what its kubelet says: others may write EndpointSlices.
                pod = self._api.get(PODS, self._pod.namespace, endpoint.pod, ServingPod)
                if pod.uid != endpoint.uid or pod.owner != self._pod.owner:
                    self._known_uids.add(endpoint.uid)
                elif pod.status.pod_ip:
                    return pod
        return None

    def allow_for_noise(self, *, has_slow_tail: bool) -> None:
        """Excuse a single 5xx of the successor, which a healthy application has too.

        ``has_slow_tail`` says that some requests hang even without a kill. A single hang is then
        excused too.
        """
        self._proxied.has_slow_tail = has_slow_tail
        tries = self._timeline.successor
        failures = [tried for tried in tries if tried.error]
        if len(failures) != 1 or not failures[0].may_be_noise:
            return
        lone = failures[0]
        if has_slow_tail or not lone.has_hung:
            # Without its status, it neither clears nor accuses. The wait for it was no gap.
            unclear = Sample(lone.at + TRY_TIMEOUT * lone.has_hung, lone.error)
            tries = [unclear if tried is lone else tried for tried in tries]
            self._timeline = replace(self._timeline, successor=tries)

    def evaluate(self, intent: Intent, kill: KillTimes) -> Shown:
        """Evaluate how the victim stopped and its successor started."""
        successor = list(self._timeline.successor)
        is_relayed = self._proxied.is_relayed
        for index, tried in enumerate(successor):
            # A request may have hung in chaosd's own proxy, or for what slowed the old pods too.
            if tried.has_hung and (is_relayed or self._service.has_slow_controls(tried.at)):
                successor[index] = replace(tried, has_hung=False)
        timeline = replace(self._timeline, successor=successor).since(kill.confirmed_at)
        grace = intent.grace_period_seconds
        shown = evaluate_shutdown(self._serving, timeline, intent.desired, grace, self.request)
        shown = self._proxied.correct(shown, timeline, kill, grace)
        if is_relayed:
            shown = replace(shown, blind=self._service.serving.why_blind)
        why = self._why_ended.text if self._why_ended else self._destination.why_unread
        if why is None or self._serving.why_blind:
            return shown
        # The samples were interrupted. That is the reason for each weakness that is still open.
        seen = {weakness.code for weakness in shown.weaknesses} | shown.passed.keys()
        unseen = {code: why for code in (DROPS_CONNECTIONS, READY_TOO_EARLY) if code not in seen}
        return replace(shown, unknown=shown.unknown | unseen)

    def describe_gap(self, intent: Intent, kill: KillTimes) -> str | None:
        """Say where its samples could have missed a weakness; None if nowhere."""
        timeline = self._timeline.since(kill.confirmed_at)
        grace = intent.grace_period_seconds
        if self._proxied.is_relayed:  # it made no bare connections
            timeline = replace(
                timeline, victim=self._proxied.calls.since(kill.confirmed_at).samples
            )
        gap = describe_gap(self._serving, timeline, grace)
        if self._proxied.has_missed_stop(timeline, kill) and not self._serving.is_cut_short(grace):
            gap = MISSED_STOP
        if not gap:
            return None
        # Name the cause of the gap, if it is known.
        return self._why_ended.text if self._why_ended else self._destination.why_unread or gap

    def closed_container(self, grace: float) -> str | None:
        """Name the victim's container if it stopped serving well within ``grace`` seconds."""
        timeline = self._timeline
        by = timeline.sent + grace - 1
        if (
            self._service.serving.why_blind
        ):  # a mesh's proxy may have stopped, and not the container
            return None
        if any(error.at < by for error in self._proxied.calls.proxy_errors):
            return self._serving.shape.application
        if self.blind or timeline.refused_at is None or timeline.refused_at >= by:
            return None
        # Only a refusal shows a closed port. Any other failure may be the network's.
        return self._serving.container if timeline.victim[-1].is_refused else None

    def add_moments(self, moments: Moments, began: float) -> Moments:
        """Add the victim's and the successor's times to the kill's timeline."""
        if not self._proxied.is_relayed:
            moments = with_proxy_errors(moments, self._proxied.calls.proxy_errors, began)
        return with_pods(moments, self._timeline, began, is_blind=self.blind)
