"""Predicts the best result that a kill of a workload could have, for ``chaosd explain``.

Some setups can never pass: a workload has no Service, say, or a NetworkPolicy keeps chaosd out. To
say so without a kill, this module reads the workload's real pod and Service, invents the samples of
a kill in which nothing goes wrong, and runs them through the real checks. So the rules of those
checks are written only once. The result is a ``Shown``, the record of measurements that a real kill
stores, and the caller judges it like one. Nothing is killed, and nothing is sent to a pod.
"""

from collections.abc import Callable
from http import HTTPStatus

from msgspec import Struct
from msgspec.structs import replace

from chaosd.actions import CheckName, facts_of_policy
from chaosd.api_client.api import Api
from chaosd.config.model import Policy
from chaosd.evidence.weakness_table import CUTS_REQUESTS
from chaosd.k8s.default_container import name_default_container
from chaosd.kill.measurement_plan import BASELINE, DoorPlan, Subject, follows_shutdown
from chaosd.ledger.callers import RealCallers
from chaosd.ledger.cut_shown import CutOff, CutPod
from chaosd.ledger.shown import Method, Served, ServiceCheck, Shown
from chaosd.measure.callers.conduct import Identity, Terms, judge_callers
from chaosd.measure.callers.ports import Ports, describe_ports
from chaosd.measure.callers.summary import HOST_NETWORK, Peer, Summary
from chaosd.measure.cut.requests import choose_request, lacks_http
from chaosd.measure.freeze.time_in_service import FrozenContainer, Hold, evaluate_freeze
from chaosd.measure.front_door.best_result import read_best_door
from chaosd.measure.service.containers import Container, ServingPod
from chaosd.measure.service.destination import Destination
from chaosd.measure.service.hit_container import with_hit
from chaosd.measure.service.kept_serving import KillTimes, Observed, check_service, with_ports
from chaosd.measure.service.network_barrier import Barrier
from chaosd.measure.service.pod_as_written import read_pod_as_written
from chaosd.measure.shutdown.in_flight_samples import why_no_slow_requests
from chaosd.measure.shutdown.stop_and_start import EndpointSnapshot, Sample

_SAMPLES_PER_SECOND = 2
_RECOVERY_SECONDS = 5.0
_ANY_ADDRESS = "192.0.2.1"
"""The invented caller's address, from a range that is reserved for documentation."""


class BestCase(Struct, frozen=True):
    """The prediction for one workload under one policy."""

    shown: Shown
    """What a flawless kill would have measured."""
    barrier: Barrier | None = None
    """What keeps chaosd's test connections out, or may, such as a NetworkPolicy."""


def read_best_case(
    api: Api, policy: Policy, subject: Subject, door: DoorPlan | None = None
) -> BestCase | None:
    """Predict what a flawless kill of the workload ``subject`` would measure. Raises CallFailed.

    With ``door``, that includes the check of its *front door*: a load balancer or ingress in front
    of it. Returns None if the policy's check has no row in ``BEST_CASES``.
    """
    facts = facts_of_policy(policy)
    predict = BEST_CASES.get(facts.check)
    if predict is None:
        return None
    pod = read_pod_as_written(api, subject.workload.namespace, subject.pod)
    destination = Destination(api, subject, pod, connects=False)
    shown = predict(policy, subject, pod, destination)
    name = str(subject.workload)
    check = shown.checks.get(name, ServiceCheck())
    # A check that only reads EndpointSlices sends nothing, so nothing can block it.
    barrier = None if check.method in (None, Method.ENDPOINTS) else destination.barrier
    if barrier and barrier.is_certain:
        blocked = replace(check.with_why(*barrier.why), served=Served.NOT_MEASURED)
        shown = replace(shown, checks={name: blocked})
    if door is not None and follows_shutdown(policy):
        shown = replace(shown, front_door=read_best_door(api, door, subject, pod, destination))
    if not facts.isolates:
        # Note which container is hit. A crash or a freeze keeps the pod, and hits only one.
        container = None
        if facts.keeps_pod:
            container = policy.container or name_default_container(pod)
        shown = with_hit(
            shown, pod, destination.serving, container, is_named=bool(policy.container)
        )
    return BestCase(shown, barrier)


def _invent_flawless_samples(destination: Destination, seconds: float) -> Observed:
    """Invent the samples of a kill whose victim leaves its Service at once.

    The kill comes at the end of the baseline, and no try of the Service fails for ``seconds`` after
    it.
    """
    end = BASELINE + seconds
    times = [step / _SAMPLES_PER_SECOND for step in range(int(end * _SAMPLES_PER_SECOND) + 2)]
    status = HTTPStatus.OK if destination.route.request else None
    # Behind a proxy, requests that fail once the application is hit prove that they reach it.
    of_victim = (Sample(0, status=status), Sample(end, "no answer"))
    return Observed(
        kills=[KillTimes(BASELINE, BASELINE)],
        tries=[Sample(at, status=status) for at in times],
        snapshots=[EndpointSnapshot(at, is_victim_listed=at <= BASELINE) for at in times],
        recovered_at=end,
        victim_tries=of_victim if destination.route.reaches_application else (),
    )


def _predict_service_check(
    policy: Policy, subject: Subject, _: ServingPod, destination: Destination
) -> Shown:
    """Predict the check of the Service while pods are taken away or crashed."""
    serving = destination.serving
    observed = _invent_flawless_samples(destination, _RECOVERY_SECONDS)
    observed = replace(observed, is_crash=facts_of_policy(policy).ends_container)
    check = check_service(serving, destination.route, observed, subject.replicas)
    shown = Shown(checks={str(subject.workload): with_ports(check, serving)})
    # Requests in flight are tested only if the owner has named a slow path, and one pod is evicted.
    if subject.slow_path is None or not follows_shutdown(policy):
        return shown
    if why := serving.why_blind or why_no_slow_requests(serving, subject.slow_path):
        return replace(shown, unknown={CUTS_REQUESTS: why})
    return replace(shown, passed={CUTS_REQUESTS: ""})


def _predict_freeze(
    policy: Policy, subject: Subject, pod: ServingPod, destination: Destination
) -> Shown:
    """Predict the checks of a freeze: of the Service, and of the frozen pod's real callers."""
    serving = destination.serving
    # The Service or port that the owner chose can't be checked. The Service check says why.
    if serving.why_bad_choice:
        return _predict_service_check(policy, subject, pod, destination)
    seconds = policy.hold.total_seconds()
    end = BASELINE + seconds
    hold = Hold(BASELINE, end, end, policy.tolerance.total_seconds())
    frozen = FrozenContainer(
        Container(serving.container), serving, destination.route, subject.replicas
    )
    check, shown = evaluate_freeze(frozen, hold, _invent_flawless_samples(destination, seconds))
    shown = replace(shown, callers=_predict_callers(pod, describe_ports(pod, serving), hold))
    return replace(shown, checks={str(subject.workload): with_ports(check, serving)})


def _predict_callers(pod: ServingPod, ports: Ports, hold: Hold) -> RealCallers:
    """Judge invented callers of a frozen pod: one sends to each port, and lets go at once."""
    peers = tuple(Peer(_ANY_ADDRESS, port, first_sent=0, closed=0) for port in ports.judged)
    summary = Summary(until=hold.thawed_at - hold.began_at, peers=peers)
    if pod.spec.host_network:
        summary = Summary(problem=HOST_NETWORK)
    caller = Identity(f"{pod.namespace}/Deployment/caller", has_opted_in=True)
    return judge_callers(summary, Terms(hold.limit - hold.began_at, ports), {_ANY_ADDRESS: caller})


def _predict_cut(
    policy: Policy, subject: Subject, pod: ServingPod, destination: Destination
) -> Shown:
    """Predict a cut from a dependency: packets are dropped, and requests fail without hanging."""
    check = ServiceCheck(Served.YES, lacks_http=lacks_http(pod, destination.serving))
    if subject.path is not None:
        route = choose_request(subject.path, pod, destination.serving)
        is_probed = destination.serving.has_probed_path
        check = replace(check, method=route.method, is_health_check=is_probed)
        check = replace(check, path_hash=destination.serving.path_hash)
        if route.request is None:
            check = ServiceCheck(why=route.why, cause=route.cause)
    return Shown(
        checks={str(subject.workload): check},
        cut=CutOff("the dependency", packets=1, is_complete=True),
        cut_pod=CutPod(policy.hold.total_seconds(), requests=1, failed_fast=1),
    )


BEST_CASES: dict[CheckName, Callable[[Policy, Subject, ServingPod, Destination], Shown]] = {
    CheckName.SERVICE: _predict_service_check,
    CheckName.FREEZE: _predict_freeze,
    CheckName.CUT: _predict_cut,
}
