"""Chooses and runs the check of what an evicted pod does to its requests in flight.

The check needs something that is open on the pod when it gets SIGTERM, and a *holder* keeps that
open. For a gRPC port, it is an idle connection, which shows whether the pod sends GOAWAY. For
HTTP/1.1, it is requests for the *slow path*: a path that takes some seconds, which the owner names
in the annotation ``chaosd.io/slow-path``. The kill waits for one *trial* of that path. Most pods
get neither.

The sampler of an eviction creates an :class:`InFlightSamples` before the kill, and stores what it
evaluates with the kill.
"""

from functools import partial

from chaosd.api_client.clock import ServerClock
from chaosd.evidence.weakness_table import CLOSES_WITHOUT_GOAWAY, CUTS_REQUESTS
from chaosd.k8s.owner_keys import SLOW_PATH
from chaosd.k8s.owner_values import is_path
from chaosd.kill.measurement_plan import MeasurementPlan
from chaosd.ledger.shown import Shown
from chaosd.measure.client.dial import StartThread
from chaosd.measure.service.containers import HTTP2_ONLY, TLS
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.service.service_samples import ServiceSamples
from chaosd.measure.service.traffic_choice import choose_host
from chaosd.measure.shutdown.goaway import GoAwayWatch
from chaosd.measure.shutdown.in_flight import MAX_TRIAL_SECONDS, Stop
from chaosd.measure.shutdown.pod_exit import sleep_seconds
from chaosd.measure.shutdown.slow_path import QUICK_TIMEOUT, SlowPlan, SlowRequests
from chaosd.measure.shutdown.victim_client import Holder, Peer

_MAX_LATE = 20.0
"""Seconds after its scheduled time until which a kill waits for a trial. At 30 it is skipped."""
_MIN_SECONDS_FOR_TRIAL = 2.0
"""With fewer seconds left for a trial, none is made."""


def longest_wait(plan: MeasurementPlan, clock: ServerClock) -> float:
    """Return the real seconds by which a slow path's trial may extend the wait for a kill."""
    if not plan.shutdown or plan.subjects[0].slow_path is None:
        return 0.0
    return clock.real(_seconds_for_trial(plan)) + 3 * QUICK_TIMEOUT


def _seconds_for_trial(plan: MeasurementPlan) -> float:
    """Return how long a kill can wait for the trial, given how late it is already."""
    return max(0.0, min(MAX_TRIAL_SECONDS, _MAX_LATE - plan.late))


class InFlightSamples:
    """The check of one victim's requests in flight. The kill is ``due`` on the boot clock."""

    def __init__(
        self,
        service: ServiceSamples,
        plan: MeasurementPlan,
        due: float,
        clock: ServerClock,
        start: StartThread,
    ) -> None:
        self._check = _choose_holder(service, plan, due, clock, start)
        """The holder, or else the result that is known without one."""
        if isinstance(self._check, Holder):
            start(self._check.run)

    @property
    def is_ready(self) -> bool:
        """Whether the kill may come, because something is held open or never will be."""
        return not isinstance(self._check, Holder) or self._check.ready.is_set()

    def record_kill(self, sent: float) -> None:
        """Note when the kill was sent."""
        if isinstance(self._check, Holder):
            self._check.record_kill(sent)

    def close(self) -> None:
        """Send nothing more."""
        if isinstance(self._check, Holder):
            self._check.close()

    def evaluate(self) -> Shown:
        """Return the weaknesses that were found, ruled out or left undecided."""
        return self._check.evaluate() if isinstance(self._check, Holder) else self._check


def _choose_holder(
    service: ServiceSamples,
    plan: MeasurementPlan,
    due: float,
    clock: ServerClock,
    start: StartThread,
) -> Holder | Shown:
    """Return the holder that fits the victim, or else a result that says why there is none."""
    subject, serving, pod = service.subject, service.serving, service.pod
    speaks_grpc = serving.protocol in HTTP2_ONLY
    asks_for_calls = subject.requests or subject.path is not None
    # Neither the owner nor the policy has asked for such requests, so there is nothing to say.
    if subject.slow_path is None and not (speaks_grpc and asks_for_calls):
        return Shown()
    # A mesh's proxy, for example, would hold the connection in the pod's place.
    if serving.why_blind:
        code = CLOSES_WITHOUT_GOAWAY if speaks_grpc else CUTS_REQUESTS
        return Shown(unknown={code: f"connections to its pod prove nothing: {serving.why_blind}"})
    hooks = {container.name: container.pre_stop for container in pod.spec.containers or ()}
    stop = Stop(serving.grace_seconds, sleep_seconds(hooks.get(serving.container)) or 0)
    peer = peer_of(service)
    if speaks_grpc and asks_for_calls:
        return GoAwayWatch(peer, stop, clock)
    slow_path = subject.slow_path or ""
    if why := why_no_slow_requests(serving, slow_path):
        return Shown(unknown={CUTS_REQUESTS: why})
    if _seconds_for_trial(plan) < _MIN_SECONDS_FOR_TRIAL:
        why = "the kill was too late to wait for a trial of the slow path"
        return Shown(unknown={CUTS_REQUESTS: why})
    # Quick requests between the slow ones show when the pod begins to stop.
    paths = (serving.probe_path, subject.path, "/")
    quick_paths = tuple(dict.fromkeys(path for path in paths if path and is_path(path)))
    slow_plan = SlowPlan(slow_path, quick_paths, due, _seconds_for_trial(plan))
    return SlowRequests(peer, stop, clock, slow_plan, start)


def peer_of(service: ServiceSamples) -> Peer:
    """Return the address, port and headers with which to call the victim directly."""
    pod, serving = service.pod, service.serving
    headers = serving.shape.headers
    host = f"{serving.service}.{pod.namespace}.svc"
    if serving.protocol not in HTTP2_ONLY:
        host = choose_host(host, headers, service.subject)
    is_permitted = partial(service.destination.may_request, pod.uid)
    tls = serving.protocol in TLS
    return Peer(
        pod.status.pod_ip, serving.port, host, tls, is_permitted, service.sockets, headers.proto
    )


def why_no_slow_requests(serving: Serving, slow_path: str) -> str | None:
    """Say why the owner's slow path can't be requested at the pod's port; None if it can."""
    if serving.protocol in HTTP2_ONLY:
        return f"port {serving.port} speaks {serving.protocol}, and {SLOW_PATH} needs HTTP/1.1"
    if not is_path(slow_path):
        return f"the annotation {SLOW_PATH} must be a short path in ASCII, such as /report"
    return None
