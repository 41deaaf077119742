"""``chaosd explain WORKLOAD --check``: send the test requests of a kill, and kill nothing."""

from ipaddress import ip_address

from msgspec.structs import replace

from chaosd.actions import ACTIONS
from chaosd.cli.output import Failed, UsageError, say
from chaosd.cli.session import Session
from chaosd.config.model import Configuration, Policy, TargetKind
from chaosd.daemon.explain import InvalidTargetError, find_workload
from chaosd.daemon.wiring import run_in_background
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.owner_keys import CHECK_PATH
from chaosd.kill.measurement_plan import Subject, measured_subject, scope_for_pods, why_turned_off
from chaosd.ledger.ledger import Ledger
from chaosd.ledger.shown import Method
from chaosd.measure.own_pod import read_why_blind
from chaosd.measure.service.destination import Destination
from chaosd.measure.service.dry_check import DryCheck, run_dry_check
from chaosd.measure.service.pod_as_written import read_pod_as_written
from chaosd.text import as_sentence
from chaosd.victims.target import Scope


def check_workload(session: Session, target: str, ledger: Ledger) -> None:
    """Print what the requests got. Raises Failed if a kill would learn nothing from them."""
    connection = session.connection
    try:
        key = find_workload(target, connection, session.configuration, ledger)
    except InvalidTargetError as error:
        raise UsageError(str(error)) from None
    if not key.namespace:
        raise UsageError(f"--check needs a workload, and {key} has no Service")
    subject = _read_subject(session, key)
    if not (connection.in_cluster or _stays_on_this_machine(session, subject)):
        session.point_to_pod("explain", str(key), "--check")
        raise Failed("nothing was sent: from here, a cluster IP may be another machine's address")
    checked = run_dry_check(connection.api, subject, run_in_background)
    if session.json:
        session.print_document(checked)
    else:
        for line in _describe(checked):
            say(line)
    if checked.problem:
        raise Failed(checked.problem)


def _choose_policy(configuration: Configuration) -> Policy:
    """The policies' checks differ little, so take the plainest."""
    kinds = (TargetKind.POD, TargetKind.NODE)
    policies = [policy for policy in configuration.policies if policy.target in kinds]
    if not policies:
        raise Failed("nothing was sent: no policy kills pods or nodes")
    return min(policies, key=lambda it: (not it.shutdown_probe, not ACTIONS[it.action].removes_pod))


def _read_subject(session: Session, key: WorkloadKey) -> Subject:
    connection, configuration = session.connection, session.configuration
    policy, target = _choose_policy(configuration), connection.targets[TargetKind.POD]
    scope = scope_for_pods(Scope(configuration, policy, connection.clock.now()))
    (workload,) = target.candidates(scope, key)
    ready = [pod for pod in workload.seen.pods if pod.ready] if workload.seen else []
    pod = min(ready, key=lambda pod: pod.deleting, default=None)
    if why := why_turned_off(policy, workload.annotations):
        raise Failed(f"nothing was sent: {why}")
    if pod is None:
        raise Failed(f"nothing was sent: {key} has no Ready pod that chaosd may read")
    subject = measured_subject(target, scope, workload, target.victims(scope, workload), pod.name)
    why_blind = read_why_blind(connection.api, connection.own_pod, configuration)
    origin = connection.own_pod or connection.namespace
    return replace(subject, freezes=False, why_blind=why_blind, origin=origin)


def _stays_on_this_machine(session: Session, subject: Subject) -> bool:
    """Whether nothing would be sent, or only to the sandbox, whose pods are on loopback."""
    api = session.connection.api
    pod = read_pod_as_written(api, subject.workload.namespace, subject.pod)
    address = Destination(api, subject, pod, connects=False).route.address
    return not address or are_on_loopback(address, *pod.ips)


def are_on_loopback(*addresses: str) -> bool:
    """Whether all are. No real cluster gives such an address to a Service or a pod."""
    return all(ip_address(address).is_loopback for address in addresses)


def _describe(checked: DryCheck) -> list[str]:
    if not checked.answers:
        return [f"chaosd sent nothing to {checked.workload}."]
    what = {
        Method.PATH: f"test requests for {checked.path or 'its path'}",
        Method.PROBE_PATH: f"test requests for its health check ({checked.path or 'gRPC'})",
    }.get(checked.method, "test connections")
    lines = [f"chaosd sent {what} to port {checked.port} of Service {checked.service}:"]
    lines += (f"- {answer}: {count}" for answer, count in checked.answers.items())
    if checked.why and checked.why != checked.problem:
        lines.append(as_sentence(checked.why))
    if checked.problem is None and checked.method is Method.PATH and checked.is_health_check:
        lines.append("The path works, but it is a health check, so a kill is at best RECOVERED.")
    elif checked.problem is None and checked.method is Method.PATH:
        lines.append("The path works. Nothing was killed.")
    elif checked.problem is None:
        example = f", such as {checked.routed_path}" if checked.routed_path else ""
        lines.append(f"To test what users get, name a page in {CHECK_PATH}{example}.")
    return lines
