"""Find out whether a victim is a worker, and with that, which harms a step could cause.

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
from chaosd.k8s.roles import names_of
from chaosd.k8s.services import SelectingService
from chaosd.k8s.workers import find_job_runner, is_worker
from chaosd.reasons import Reasons
from chaosd.victims.consent import NO_SERVICE, foresee_harms, may_lose_jobs
from chaosd.victims.hit import Hit
from chaosd.victims.target import Scope

type HasRoute = Callable[[str, Collection[str]], bool]
"""Says whether an Ingress or an HTTPRoute is known to lead to one of a namespace's Services."""


def has_no_route(*_: object) -> bool:
    """The ``HasRoute`` that reads nothing, so that more workloads count as workers."""
    return False


def read_harms(
    reads: ClusterClient,
    has_route: HasRoute,
    scope: Scope,
    hits: Sequence[Hit],
    witnessed: Container[str],
) -> Reasons:
    """Return what :func:`foresee_harms` has against these hits. Raises CallFailed."""
    workers = {}
    for hit in hits:
        if may_lose_jobs(scope, hit, witnessed) and (sign := _read_sign(reads, has_route, hit)):
            workers[str(hit.workload.key)] = sign
    return foresee_harms(scope, hits, witnessed, workers)


def _read_sign(reads: ClusterClient, has_route: HasRoute, hit: Hit) -> str | None:
    """Say why the workload is a worker; None if it is a server or a data store."""
    workload = hit.workload
    # It only holds room for others, and usually has neither a Service nor a grace period.
    if all(names_of(each)[1] == "pause" for pod in hit.victims for each in pod.containers):
        return None
    commands = dict.fromkeys(
        container.command_line
        for pod in hit.pods
        for container in pod.containers
        if hit.container in (None, container.name)
    )
    command = next(filter(find_job_runner, commands), ())
    runner = find_job_runner(command)
    # Nearly every node has some pod without a Service, so for a node's death that is no sign.
    if runner is None and (hit.dies_with_node or keeps_data(workload.key, hit.pods)):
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
