"""What a kill would measure of a workload if nothing went wrong. It only reads.

Flawless samples go through the real checks, so that their rules have no second home.
"""

from collections.abc import Callable
from http import HTTPStatus

from msgspec import Struct
from msgspec.structs import replace

from chaosd.actions import CheckName, facts_of_policy
from chaosd.api_client.api import Api
from chaosd.config.model import Policy
from chaosd.evidence.codes import CUTS_REQUESTS
from chaosd.k8s.default_container import name_default_container
from chaosd.kill.measurement_plan import BASELINE, DoorPlan, Subject, follows_shutdown
from chaosd.ledger.callers import RealCallers
from chaosd.ledger.cut_shown import CutOff, CutPod
from chaosd.ledger.shown import Method, Served, ServiceCheck, Shown
from chaosd.measure.callers.conduct import Identity, Terms, judge_callers
from chaosd.measure.callers.ports import Ports, describe_ports
from chaosd.measure.callers.summary import HOST_NETWORK, Peer, Summary
from chaosd.measure.cut.requests import choose_request, lacks_http
from chaosd.measure.freeze.check import Frozen, Hold, evaluate_freeze
from chaosd.measure.front_door.foresight import read_best_door
from chaosd.measure.service.barrier import Barrier
from chaosd.measure.service.check import KillTimes, Observed, check_service, with_ports
from chaosd.measure.service.containers import Container, ServingPod
from chaosd.measure.service.destination import Destination
from chaosd.measure.service.hit import with_hit
from chaosd.measure.service.templates import read_pod_as_written
from chaosd.measure.shutdown.check import EndpointSnapshot, Sample
from chaosd.measure.shutdown.holders import why_no_slow_requests

_SAMPLES_PER_SECOND = 2
_RECOVERY_SECONDS = 5.0
_ANY_ADDRESS = "192.0.2.1"


class BestCase(Struct, frozen=True):
    """What a flawless kill has ``shown``, and the ``barrier`` in the way of its tries."""

    shown: Shown
    barrier: Barrier | None = None


def read_best_case(
    api: Api, policy: Policy, subject: Subject, door: DoorPlan | None = None
) -> BestCase | None:
    """None if the policy's check has no row in ``BEST_CASES``. Raises CallFailed."""
    best_case = BEST_CASES.get(facts_of_policy(policy).check)
    if best_case is None:
        return None
    pod = read_pod_as_written(api, subject.workload.namespace, subject.pod)
    destination = Destination(api, subject, pod, connects=False)
    shown = best_case(policy, subject, pod, destination)
    name = str(subject.workload)
    check = shown.checks.get(name, ServiceCheck())
    barrier = None if check.method in (None, Method.ENDPOINTS) else destination.barrier
    if barrier and barrier.is_certain:
        blocked = replace(check.with_why(*barrier.why), served=Served.NOT_MEASURED)
        shown = replace(shown, checks={name: blocked})
    if door is not None and follows_shutdown(policy):
        shown = replace(shown, front_door=read_best_door(api, door, subject, pod, destination))
    facts = facts_of_policy(policy)
    if not facts.isolates:
        container = (policy.container or name_default_container(pod)) if facts.keeps_pod else None
        shown = with_hit(
            shown, pod, destination.serving, container, is_named=bool(policy.container)
        )
    return BestCase(shown, barrier)


def _flawless(destination: Destination, seconds: float) -> Observed:
    """The victim leaves its Service at once, and no try fails for ``seconds`` after the kill."""
    end = BASELINE + seconds
    times = [step / _SAMPLES_PER_SECOND for step in range(int(end * _SAMPLES_PER_SECOND) + 2)]
    status = HTTPStatus.OK if destination.route.request else None
    of_victim = (Sample(0, status=status), Sample(end, "no answer"))
    return Observed(
        kills=[KillTimes(BASELINE, BASELINE)],
        tries=[Sample(at, status=status) for at in times],
        snapshots=[EndpointSnapshot(at, is_victim_listed=at <= BASELINE) for at in times],
        recovered_at=end,
        of_victim=of_victim if destination.route.reaches_application else (),
    )


def _of_service(policy: Policy, subject: Subject, _: ServingPod, destination: Destination) -> Shown:
    serving = destination.serving
    observed = _flawless(destination, _RECOVERY_SECONDS)
    check = check_service(serving, destination.route, observed, subject.replicas)
    shown = Shown(checks={str(subject.workload): with_ports(check, serving)})
    if subject.slow_path is None or not follows_shutdown(policy):
        return shown
    if why := serving.blind or why_no_slow_requests(serving, subject.slow_path):
        return replace(shown, unknown={CUTS_REQUESTS: why})
    return replace(shown, passed={CUTS_REQUESTS: ""})


def _of_freeze(
    policy: Policy, subject: Subject, pod: ServingPod, destination: Destination
) -> Shown:
    serving = destination.serving
    if serving.bad_choice:
        return _of_service(policy, subject, pod, destination)
    seconds = policy.hold.total_seconds()
    end = BASELINE + seconds
    hold = Hold(BASELINE, end, end, policy.tolerance.total_seconds())
    frozen = Frozen(Container(serving.container), serving, destination.route, subject.replicas)
    check, shown = evaluate_freeze(frozen, hold, _flawless(destination, seconds))
    shown = replace(shown, callers=_best_callers(pod, describe_ports(pod, serving), hold))
    return replace(shown, checks={str(subject.workload): with_ports(check, serving)})


def _best_callers(pod: ServingPod, ports: Ports, hold: Hold) -> RealCallers:
    """One caller sends to each port, and lets go at once."""
    peers = tuple(Peer(_ANY_ADDRESS, port, first_sent=0, closed=0) for port in ports.judged)
    summary = Summary(until=hold.thawed - hold.began, peers=peers)
    if pod.spec.host_network:
        summary = Summary(problem=HOST_NETWORK)
    caller = Identity(f"{pod.namespace}/Deployment/caller", has_opted_in=True)
    return judge_callers(summary, Terms(hold.limit - hold.began, ports), {_ANY_ADDRESS: caller})


def _of_cut(policy: Policy, subject: Subject, pod: ServingPod, destination: Destination) -> Shown:
    check = ServiceCheck(Served.YES, lacks_http=lacks_http(pod, destination.serving))
    if subject.path is not None:
        route = choose_request(subject.path, pod, destination.serving)
        is_probed = destination.serving.has_probed_path
        check = replace(check, method=route.method, is_health_check=is_probed)
        if route.request is None:
            check = ServiceCheck(why=route.why, cause=route.cause)
    return Shown(
        checks={str(subject.workload): check},
        cut=CutOff("the dependency", packets=1, is_complete=True),
        cut_pod=CutPod(policy.hold.total_seconds(), requests=1, failed_fast=1),
    )


BEST_CASES: dict[CheckName, Callable[[Policy, Subject, ServingPod, Destination], Shown]] = {
    CheckName.SERVICE: _of_service,
    CheckName.FREEZE: _of_freeze,
    CheckName.CUT: _of_cut,
}
