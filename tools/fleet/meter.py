"""Scripted samples in place of real traffic. chaosd's own checks judge them, and suggest fixes.

Times are seconds since the kill.
"""

from collections.abc import Mapping, Sequence, Set

from msgspec.structs import replace

from chaosd.api_client.api import Api
from chaosd.evidence.weakness_table import (
    DROPS_CONNECTIONS,
    IGNORES_SIGTERM,
    READY_TOO_EARLY,
    STAYS_IN_SERVICE,
)
from chaosd.k8s.pods import ContainerState, ContainerStatus, Terminated
from chaosd.kill.measurement_plan import BASELINE, MeasurementPlan
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import ServiceCheck, Shown
from chaosd.measure.freeze.time_in_service import FrozenContainer, Hold, evaluate_freeze
from chaosd.measure.moments import service_moments
from chaosd.measure.results import merge, with_check
from chaosd.measure.service.destination import Destination
from chaosd.measure.service.kept_serving import KillTimes, Observed, check_service, with_ports
from chaosd.measure.service.pod_as_written import read_pod_as_written
from chaosd.measure.shutdown.advice import fit_advice
from chaosd.measure.shutdown.pod_exit import PodExit, evaluate_ending
from chaosd.measure.shutdown.stop_and_start import (
    EndpointSnapshot,
    Sample,
    Timeline,
    evaluate_shutdown,
)
from tools.fleet.services import Service

type _Span = tuple[float, float]
_SAMPLES_PER_SECOND = 2
_SUCCESSOR_READY = 4.0
_EXIT = 11.0
_END = 15.0
_PROBE_NOTICES = 14.0
_TOLERANCE = 30.0
_FAILURES = {DROPS_CONNECTIONS: (0.0, 2.0), READY_TOO_EARLY: (_SUCCESSOR_READY, 12.0)}
"""From when to when a weakness fails callers in an eviction."""


class ScriptedMeter:
    """Stands in for the daemon's KillMeter. ``results`` are by intent id."""

    def __init__(self, api: Api, services: Mapping[str, Service]) -> None:
        self._api = api
        self._services = services
        self.results: dict[str, Shown] = {}

    def begin(self, plan: MeasurementPlan, seconds: float) -> None:  # noqa: ARG002 - a script needs no baseline
        """Work out what the kill will show."""
        service = self._services[str(plan.subjects[0].workload)]
        script = _Script(self._api, plan, service.weaknesses)
        if plan.subjects[0].freezes:
            self.results[plan.intent_id] = script.freeze(plan.hold)
        else:
            self.results[plan.intent_id] = script.evict() if plan.shutdown else script.crash()

    def is_sampling(self, intent: Intent) -> bool:
        """Whether a result waits to be stored."""
        return intent.id in self.results

    def is_watching(self, intent: Intent) -> bool:  # noqa: ARG002 - no service has a balancer
        """Whether a front door is being checked."""
        return False


class _Script:
    """How a pod with these weaknesses behaves."""

    def __init__(self, api: Api, plan: MeasurementPlan, weaknesses: Set[str]) -> None:
        self._subject = subject = plan.subjects[0]
        self._weaknesses = weaknesses
        self._pod = read_pod_as_written(api, subject.workload.namespace, subject.pod)
        self._container = (self._pod.spec.containers or ())[0]
        destination = Destination(api, subject, self._pod, connects=plan.shutdown)
        self._serving = destination.serving
        self._route = destination.route

    def evict(self) -> Shown:
        serving = self._serving
        request = self._route.request
        spans = {code: span for code, span in _FAILURES.items() if code in self._weaknesses}
        observed = _observe([*spans.values()], listed_until=0, end=_END)
        closes = 0 if DROPS_CONNECTIONS in spans else _EXIT
        warm_up = [spans[READY_TOO_EARLY]] if READY_TOO_EARLY in spans else []
        timeline = Timeline(
            victim=_tries(-BASELINE, _END, [(closes, _END)]),
            successor=_tries(_SUCCESSOR_READY, _END, warm_up),
            snapshots=observed.snapshots,
        )
        shown = evaluate_shutdown(serving, timeline, self._subject.replicas, request=request)
        shown = merge(shown, evaluate_ending(self._pod, serving.grace_seconds, self._exit()))
        shown = fit_advice(shown, self._pod, serving, request, keeps_data=False)
        return self._add_check(shown, self._check(observed), observed)

    def crash(self) -> Shown:
        observed = replace(_observe([(0, 0.5)], listed_until=0.5, end=_END), is_crash=True)
        return self._add_check(Shown(), self._check(observed), observed)

    def freeze(self, seconds: float) -> Shown:
        listed_until = seconds if STAYS_IN_SERVICE in self._weaknesses else _PROBE_NOTICES
        observed = _observe([(0, listed_until)], listed_until, end=seconds + 1)
        frozen = FrozenContainer(
            self._container, self._serving, self._route, self._subject.replicas
        )
        check, shown = evaluate_freeze(frozen, Hold(0, seconds, seconds, _TOLERANCE), observed)
        return self._add_check(shown, check, observed)

    def _exit(self) -> PodExit:
        if IGNORES_SIGTERM not in self._weaknesses:
            return PodExit(ended_at=1 if DROPS_CONNECTIONS in self._weaknesses else _EXIT)
        grace = self._serving.grace_seconds
        killed = ContainerState(terminated=Terminated(exit_code=137))
        return PodExit(grace, grace + 1, (ContainerStatus(self._container.name, state=killed),))

    def _check(self, observed: Observed) -> ServiceCheck:
        return check_service(self._serving, self._route, observed, self._subject.replicas)

    def _add_check(self, shown: Shown, check: ServiceCheck, observed: Observed) -> Shown:
        workload = str(self._subject.workload)
        shown = with_check(shown, workload, with_ports(check, self._serving))
        return replace(shown, moments={workload: service_moments(observed, check, 0)})


def _observe(failing: Sequence[_Span], listed_until: float, end: float) -> Observed:
    tries = _tries(-BASELINE, end, failing)
    snapshots = [
        EndpointSnapshot(
            tried.at,
            is_victim_ready=tried.at <= listed_until,
            is_victim_listed=tried.at <= listed_until,
            is_successor_ready=tried.at >= _SUCCESSOR_READY,
        )
        for tried in tries
    ]
    return Observed([KillTimes(0, 0)], tries, snapshots=snapshots, recovered_at=_SUCCESSOR_READY)


def _tries(begin: float, end: float, failing: Sequence[_Span]) -> list[Sample]:
    steps = range(int(begin * _SAMPLES_PER_SECOND), int(end * _SAMPLES_PER_SECOND) + 1)
    return [
        Sample(at, "connection refused", is_refused=True)
        if any(first <= at <= last for first, last in failing)
        else Sample(at, status=200)
        for at in (step / _SAMPLES_PER_SECOND for step in steps)
    ]
