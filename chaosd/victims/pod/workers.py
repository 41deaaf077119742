"""Find out before a crash or a freeze whether its victim is a worker, whose jobs it could lose.

This goes by the selectors of Services, so it needs no permission beyond that for witnesses. In
doubt, a workload is a worker.
"""

from collections.abc import Callable, Collection, Container, Iterator, Sequence

from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import Forbidden
from chaosd.k8s.balancers import has_balancer, has_balancer_gate
from chaosd.k8s.data import keeps_data
from chaosd.k8s.mesh import mesh_sidecars
from chaosd.k8s.owner_keys import CHECK_PATH, read_key
from chaosd.k8s.pods import Pod
from chaosd.k8s.services import SelectingService
from chaosd.k8s.workers import find_job_runner, is_worker
from chaosd.reasons import Reasons
from chaosd.victims.consent import NO_SERVICE, job_loss_reason, may_lose_jobs
from chaosd.victims.target import Scope
from chaosd.victims.witness.claims import Hit

type HasRoute = Callable[[str, Collection[str]], bool]
"""Says whether an Ingress or an HTTPRoute is known to lead to one of a namespace's Services."""


def read_worker_reasons(
    reads: ClusterClient,
    has_route: HasRoute,
    scope: Scope,
    hit: Hit,
    container: str,
    witnessed: Container[str],
) -> Reasons:
    """A reason if ``container`` belongs to a worker that lacks consent. Raises CallFailed."""
    if not may_lose_jobs(scope, hit, witnessed):
        return ()
    sign = _read_sign(reads, has_route, hit, container)
    return (job_loss_reason(scope.policy, hit.workload.key, sign),) if sign else ()


def _read_sign(reads: ClusterClient, has_route: HasRoute, hit: Hit, container: str) -> str | None:
    """Say why the workload is a worker; None if it is a server or a data store."""
    workload = hit.workload
    named = (each for pod in hit.pods for each in pod.containers if each.name == container)
    command = next((each.command_line for each in named), ())
    runner = find_job_runner(command)
    if runner is None and keeps_data(workload.key, hit.pods):
        return None
    try:
        behind = [
            (service, pod)
            for service in reads.services(workload.namespace)
            if (pod := next(filter(service.selects, hit.pods), None))
        ]
    except Forbidden:
        return "chaosd may not list Services, to see that it is a server"
    if not behind:
        return NO_SERVICE
    is_called = read_key(workload, CHECK_PATH) is not None or any(
        has_balancer(service, service.spec.type) or has_balancer_gate(pod)
        for service, pod in behind
    )
    ports = [names for service, pod in behind for names in _name_ports(service, pod)]
    if not is_worker(command, ports, is_called=is_called):
        return None
    if has_route(workload.namespace, {service.name for service, _ in behind}):
        return None
    return f"it runs {runner.name}" if runner else "its Service is only for metrics and health"


def _name_ports(service: SelectingService, pod: Pod) -> Iterator[Sequence[str]]:
    """Yield the Service's and the container's name of each port, except those of a mesh."""
    if not service.spec.ports:  # through a headless Service, callers can reach any port
        yield ()
    sidecars = mesh_sidecars(pod.containers)
    ports = [(each.name, port) for each in pod.containers for port in each.ports or ()]
    names = {port.container_port: port.name for _, port in ports}
    numbers = {port.name: port.container_port for _, port in ports}
    of_mesh = {port.container_port for name, port in ports if name in sidecars}
    for port in service.spec.ports or ():
        target = port.target_port or port.port
        number = numbers.get(target, 0) if isinstance(target, str) else target
        if number not in of_mesh:
            yield port.name, names.get(number, "")
