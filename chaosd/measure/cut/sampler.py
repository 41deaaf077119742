"""Takes the samples of a cut, in which chaosd drops a pod's packets to one of its dependencies.

:class:`CutSampler` reads the pod every second, for its readiness and restarts. If the owner has
named a path (``chaosd.io/check-path``), another thread requests it from the pod itself. Nothing is
sent to the Service. The requests before the cut are the *baseline*: if one fails, later failures
prove nothing. Sampling stops for good if the pod goes away, or its owner withdraws the consent.

The measuring loop calls ``begin``, and then ``take_samples`` and ``follow`` in turns until the pod
has recovered or its time is up. ``follow`` gets the *intent*, the kill's record in chaosd's ledger,
which says when the cut began and ended. ``evaluate`` has :mod:`chaosd.measure.cut.recovery` judge
the samples, for the kill's result. Times are seconds on the boot clock, which never jumps.
"""

import math
from collections.abc import Iterator
from contextlib import suppress

from msgspec.structs import replace

from chaosd.api_client.api import Api
from chaosd.api_client.resources import EVENTS, PODS
from chaosd.calls import CallFailed, Unanswered
from chaosd.k8s.meta import Event
from chaosd.k8s.owner_keys import CHECK_PATH
from chaosd.k8s.pods import Pod
from chaosd.kill.measurement_plan import BASELINE, MeasurementPlan, allows_measuring
from chaosd.ledger.action_state import Thaw
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import CheckCause, Moments, ServiceCheck, Shown
from chaosd.measure.client.dial import StartThread
from chaosd.measure.cut.recovery import (
    PodState,
    Span,
    Watched,
    check_cut_pod,
    find_weaknesses,
    is_over,
    without_unproven_pass,
)
from chaosd.measure.cut.requests import PathRequests, choose_request, lacks_http
from chaosd.measure.moments import group_failures
from chaosd.measure.service.application import is_annotated
from chaosd.measure.service.containers import ServingPod
from chaosd.measure.service.destination import Destination, describe_read_failure
from chaosd.measure.service.failing_page import describe_failing_page, needs_more_tries
from chaosd.measure.service.pod_shape import shape_of
from chaosd.measure.service.proxy_reach import with_reach_in_cut
from chaosd.measure.timing import to_boot
from chaosd.measure.traffic.victim_errors import HitService
from chaosd.measure.why import Why

_BASELINE_REQUESTS = 5
"""About how many requests precede a cut, at one a second."""
_READ_SECONDS = 1.0
_CONSENT_AND_EVENTS_SECONDS = 2.0
_MAX_EVENTS = 50
_LIVENESS_KILL = "failed liveness probe"
"""In the message of the kubelet's Event. No field says why it stops a container."""
_EXITS_WHEN_STOPPED = (0, 137, 143)
"""The exit codes of a container that the kubelet stops: a clean exit, SIGKILL and SIGTERM."""


class CutSampler:
    """Measures one cut."""

    pause = _READ_SECONDS / 2

    def __init__(self, api: Api, plan: MeasurementPlan) -> None:
        self._api = api
        self._clock = api.clock
        self._victim = plan.victim
        self._hold = plan.hold
        self._first_answer_due = self._clock.boot() + BASELINE
        (self._subject,) = plan.subjects
        # The first and the latest read of the pod. `begin` sets both, unless it stops the sampling.
        self._first_pod: ServingPod
        self._last_pod: ServingPod
        self._service: HitService | None = None
        self._requests: PathRequests | None = None
        self._states: list[PodState] = []
        self._liveness_events_before: int | None = None
        self._liveness_kills = 0
        self._read_at = self._rechecked_at = -math.inf
        self._span: Span | None = None  # the cut's times, once it has ended
        self._why_no_path: Why | None = None
        self._destination: Destination | None = None  # the pod's Service, if `begin` could read it
        self._front_container: str | None = None
        self._why_stopped: str | None = None
        self._why_unread: str | None = None

    def begin(self, start: StartThread, due: float) -> None:
        """Read the pod, and begin to request its owner's path. The cut is ``due`` then."""
        victim, subject = self._victim, self._subject
        try:
            pod = self._api.get(PODS, victim.namespace, victim.name, ServingPod)
            self._first_pod = self._last_pod = pod
            destination = Destination(self._api, subject, pod, connects=False)
        except Unanswered:
            raise  # the measuring loop handles a silent API server; other failures are the result
        except CallFailed as error:
            self._why_stopped = describe_read_failure("read the pod and its Service", error)
            return
        self._destination = destination
        # Real traffic to this Service is looked up after the cut.
        if name := destination.serving.service:
            ports = sorted({port for port, _ in destination.ports})
            self._service = HitService(subject.workload, name, due, ports)
        # From outside the cluster, the pod's IP may be another machine's.
        if subject.path is None or subject.is_remote:
            return
        route = choose_request(subject.path, pod, destination.serving)
        if route.request is None:
            self._why_no_path = Why(route.why, route.cause)
            return
        # A proxy in front of the application may answer the path by itself. Note which container
        # that could be, because its answers would prove nothing.
        shape = shape_of(pod, route.port)
        may_be_proxy = shape.alternative and not is_annotated(pod, shape.application)
        self._front_container = shape.front or (shape.application if may_be_proxy else None)
        request = route.request.with_headers(shape.headers, subject)
        request = replace(request, is_routed_by_host=subject.why_blind is not None)
        route = replace(route, request=request.to_pod(route.address))
        self._requests = PathRequests(route, self._clock, self._hold)
        start(self._requests.run)

    def close(self) -> None:
        """Send no more traffic."""
        if self._requests:
            self._requests.stop()

    @property
    def is_ready(self) -> bool:
        """Whether the requests so far tell if the owner's page mostly fails."""
        if self._requests is None:
            return True
        if answers := self._requests.answers:
            return not needs_more_tries(answers, _BASELINE_REQUESTS)
        return self._clock.boot() >= self._first_answer_due  # a path that hangs spares nobody

    @property
    def needs_baseline(self) -> bool:
        """Whether any traffic is being sent."""
        return self._requests is not None

    @property
    def baseline_error(self) -> str | None:
        """How the owner's page fails, if it mostly does. It is only asked before the cut."""
        answers = self._requests.answers if self._requests else ()
        in_mesh = self._subject.why_blind is not None
        return describe_failing_page(answers, in_mesh=in_mesh, window=_BASELINE_REQUESTS)

    def _why_kept_out(self) -> Why | None:
        """Name a NetworkPolicy that blocks chaosd, or may, if no request has got an answer."""
        error = self._first_error
        if not (error and self._destination and self._requests) or self._requests.was_answered:
            return None
        barrier = self._destination.barrier
        return barrier.explain(error) if barrier else None

    @property
    def _first_error(self) -> str | None:
        tries = self._requests.tries if self._requests else ()
        return next((tried.error for tried in tries if tried.error), None)

    def take_samples(self, *, baseline: bool) -> None:
        """Read the pod if that is due, and permit the next requests if it is still the same."""
        del baseline
        now = self._clock.boot()
        if self._why_stopped or now < self._read_at + _READ_SECONDS:
            return
        self._read_at = now
        try:
            if now >= self._rechecked_at + _CONSENT_AND_EVENTS_SECONDS:
                self._why_stopped = self._read_objection()
                self._read_events()
                self._rechecked_at = now
            self._why_stopped = self._why_stopped or self._read_pod()
            if self._why_stopped:
                self.close()
            elif self._requests:
                self._requests.permit(now)
        except CallFailed as error:  # the permit to send then runs out
            self._why_unread = describe_read_failure("follow the pod", error)

    def _read_objection(self) -> str | None:
        """Reread the workload, and say why its owner no longer agrees to the requests, if so."""
        consent = self._subject.read_consent()
        annotations = consent.annotations or {}
        if self._victim.uid in consent.refusing or not allows_measuring(annotations):
            return "its owner withdrew the consent during the check"
        if self._subject.path not in (None, annotations.get(CHECK_PATH)):
            return f"its annotation {CHECK_PATH} changed during the check"
        return None

    def _read_events(self) -> None:
        """Count the restarts that the kubelet has begun because a liveness probe failed."""
        # Only an Event shows that the kubelet has begun to stop a container, and why.
        fields = f"involvedObject.uid={self._victim.uid},reason=Killing"
        namespace = self._victim.namespace
        with suppress(CallFailed):
            pages = self._api.pages(EVENTS, namespace, Event, fields=fields, limit=_MAX_EVENTS)
            events = next(filter(None, pages), [])
            kills = sum(max(event.count, 1) for event in events if _LIVENESS_KILL in event.message)
            # Old Events expire, so only a rise counts.
            if self._liveness_events_before is not None:
                self._liveness_kills += max(0, kills - self._liveness_events_before)
            self._liveness_events_before = kills

    def _read_pod(self) -> str | None:
        """Record the pod's state, or say why it can't be followed any more."""
        victim = self._victim
        pod = self._api.find(PODS, victim.namespace, victim.name, ServingPod)[1]
        if pod is None or pod.uid != victim.uid or pod.deleting or pod.finished:
            return "the pod was deleted or has ended"
        if pod.status.pod_ip != self._first_pod.status.pod_ip:
            return "the pod got a new network"
        last = self._last_pod
        state = PodState(
            self._clock.boot(),
            is_ready=pod.ready,
            restarts=max(0, pod.restarts - self._first_pod.restarts),
            liveness_kills=self._liveness_kills,
            is_running=all(status.state.running for status in pod.status.container_statuses or ()),
            has_flapped=last.ready and pod.ready and last.ready_since != pod.ready_since,
        )
        self._states.append(state)
        self._last_pod = pod
        return None

    def follow(self, intent: Intent) -> bool:
        """Note how far the cut is, and return whether the sampling is done."""
        reserved = to_boot(self._clock, intent.reserved_at)
        # After a bad baseline, send nothing more. The pod's state can still show a failure.
        if self._requests and (why := self._requests.baseline_problem(reserved)):
            self.close()
            self._why_no_path = self._why_kept_out() or why
            self._requests = None
        cut = intent.cut
        # A cut is recorded like a freeze: `frozen_at` is its start, and `thawed_at` its end.
        if cut is None or cut.frozen_at is None:
            return False
        began = to_boot(self._clock, cut.frozen_at)
        ended = began + (intent.hold if cut.seconds is None else cut.seconds)
        if self._requests:
            self._requests.cut_ends = ended
        if cut.thawed_at is None or intent.result is None:
            return False
        self._span = Span(reserved, began, ended, cut.tolerance)
        if self._why_stopped:
            return True
        return bool(self._states) and is_over(self._span, self._watched())

    def _watched(self) -> Watched:
        return Watched(
            self._states,
            self._requests.tries if self._requests else (),
            has_path=self._requests is not None,
            why=_unwatched(self._why_stopped) if self._why_stopped else self._why_no_path,
            may_be_liveness=_may_be_liveness(self._first_pod, self._last_pod),
            was_limited=self._requests is not None and self._requests.was_limited,
            why_unread=self._why_unread,
        )

    def evaluate(self, intent: Intent) -> Shown:
        """Return whether the pod recovered, and the weaknesses that it showed during the cut."""
        cut = intent.cut
        if cut is None or self._span is None or self._destination is None or not self._states:
            why = _unwatched(self._why_stopped or "chaosd did not see the pod after the cut")
            return Shown(checks={intent.workload: ServiceCheck().with_why(*why)})
        watched, serving = self._watched(), self._destination.serving
        check, pod = check_cut_pod(self._span, watched)
        check = with_reach_in_cut(check, pod, self._front_container)
        check = replace(check, lacks_http=lacks_http(self._first_pod, serving))
        check = replace(check, is_health_check=watched.has_path and serving.has_probed_path)
        check = replace(check, path_hash=serving.path_hash)
        shown = Shown()
        if cut.packets != 0:  # otherwise the cut caused nothing that happened
            is_complete = bool(cut.packets) and cut.thaw is Thaw.HELD
            dependency = cut.aim.dependency
            shown = find_weaknesses(self._span, watched, dependency, is_complete=is_complete)
            shown = without_unproven_pass(shown, check, dependency)
        return replace(shown, checks={intent.workload: check}, cut_pod=pod)

    def moments(self, intent: Intent, shown: Shown) -> dict[str, Moments]:
        """Return the seconds in which requests failed or hung, for the kill's timeline."""
        tries = self._requests.tries if self._requests else ()
        if self._span is None or shown.cut_pod is None or not tries:
            return {}
        zero = self._span.reserved
        seconds: set[int] = set()
        for tried in tries:
            # There is only one request at a time, so it stands for each second that it took.
            if tried.error or tried.has_hung:
                first, last = math.floor(tried.sent - zero), math.ceil(tried.ended - zero)
                seconds.update(range(first, last + 1))
        last_try = round(tries[-1].ended - zero, 1)
        return {intent.workload: Moments(tried=last_try, failures=group_failures(sorted(seconds)))}

    def hit_services(self, intent: Intent) -> Iterator[HitService]:
        """Yield the Service whose real traffic shows something about this cut."""
        if self._service and self._span and intent.cut and intent.cut.packets:
            yield replace(self._service, hit_at=self._span.reserved)


def _unwatched(text: str) -> Why:
    """Build the reason for a cut that chaosd didn't watch to its end.

    With this cause, a cut that dropped no packets doesn't suggest that the dependency is unused.
    """
    return Why(text, CheckCause.UNWATCHED)


def _may_be_liveness(first: ServingPod, last: Pod) -> bool:
    """Whether a liveness probe may have restarted a container between two reads of a pod."""
    unprobed = {each.name for each in first.spec.containers or () if not each.liveness_probe}
    restarts_before = {status.name: status.restart_count for status in first.statuses}
    for status in last.statuses:
        if status.restart_count <= restarts_before.get(status.name, 0) or status.name in unprobed:
            continue
        # Any other exit code shows that the program ended by itself.
        end = status.last_state.terminated
        if end is None or end.exit_code in _EXITS_WHEN_STOPPED:
            return True
    return False
