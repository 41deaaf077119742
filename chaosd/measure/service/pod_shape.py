"""Which container is the application, what is in front of it, and which request reaches it. Pure.

The checks, ``chaosd explain`` and the advice all read this from ``Serving.shape``.
"""

from collections.abc import Iterator, Sequence

from msgspec import Struct

from chaosd.k8s.default_container import name_default_container
from chaosd.k8s.mesh import mesh_proxy, mesh_sidecars
from chaosd.k8s.owner_values import is_path
from chaosd.k8s.roles import Role
from chaosd.measure.service.application import find_alternative, find_application, is_guess, role_in
from chaosd.measure.service.containers import Container, ProbeHandler, ProbeHeaders, ServingPod


class Shape(Struct, frozen=True):
    """A pod, as the callers of one port meet it."""

    application: str = ""
    front: str | None = None
    """The container or native sidecar that has the port in the application's place. No mesh's."""
    mesh: str | None = None
    """The proxy of a mesh that accepts the pod's connections."""
    path: str | None = None
    """The path of the application's probe, if a GET of it at the port should reach it."""
    headers: ProbeHeaders = ProbeHeaders()
    """What a request needs to be accepted, going by the probes of the application and its proxy."""
    passes_grpc: bool = True
    """Whether gRPC's health call should reach the application, if the port speaks gRPC."""
    alternative: str | None = None
    """Another container that may be the real application."""
    is_guess: bool = False
    """Whether ``front`` may not need the application at all. Only what was seen is a weakness."""

    @property
    def proxy(self) -> str | None:
        """The proxy next to the application. Connections to a pod that has one prove nothing."""
        return self.front or self.mesh


def shape_of(pod: ServingPod, port: int = 0) -> Shape:
    """Describe a pod whose Service leads to ``port``; 0 if it has no such port."""
    of_mesh = mesh_sidecars(pod.containers)
    running = {container.name for container in pod.containers} - of_mesh
    sidecars = (each for each in pod.spec.init_containers or () if each.name in running)
    containers = (*pod.own_containers, *sidecars)
    if not pod.own_containers:
        return Shape(mesh=mesh_proxy(pod))
    named = name_default_container(pod)
    default = next((each for each in containers if each.name == named), containers[0])
    listener = _find_listener(pod, containers, default, port) if port else None
    application = find_application(pod, default, listener)
    front = None if listener is application else listener
    is_dead_end = front is not None and role_in(pod, front) is Role.HELPER
    # An exporter answers any path.
    behind = set() if is_dead_end else _ports_behind(application, front, port)
    request = next(_requests_that_reach(application, front, port, behind), None)
    return Shape(
        application.name,
        front=front.name if front else None,
        mesh=mesh_proxy(pod),
        path=request.absolute_path if request else None,
        headers=_choose_headers(request, application, front, behind, port),
        passes_grpc=front is None or _passes_grpc(application, front, port, behind),
        alternative=find_alternative(pod, application, front),
        is_guess=front is not None and is_guess(pod, application, front),
    )


def _find_listener(
    pod: ServingPod, containers: Sequence[Container], default: Container, port: int
) -> Container | None:
    """The container that has the port. Ports needn't be declared: in doubt, it is a proxy."""
    proxies = [each for each in containers if role_in(pod, each).may_forward]
    ordered = (*proxies, default, *containers)
    declaring = (each for each in ordered if port in each.port_numbers)
    # An application that declares other ports may be probed through its proxy.
    probed = (
        each for each in ordered if port in each.probed_ports and not (each.tcp_ports and proxies)
    )
    guessed = (each for each in ordered if role_in(pod, each) is not Role.HELPER)
    return next(declaring, None) or next(probed, None) or next(guessed, None)


def _ports_behind(application: Container, front: Container | None, port: int) -> set[int]:
    """The ports at which a probe of the application meets the server that callers get."""
    if front is None:
        return {port}
    if not application.tcp_ports:
        return application.probed_ports
    first = application.tcp_ports[0]
    return {port} if "metrics" in first.name else {port, first.container_port}


def _requests_that_reach(
    application: Container, front: Container | None, port: int, behind: set[int]
) -> Iterator[ProbeHandler]:
    """Yield the application's HTTP probes that can be sent to the port, the best first."""
    # A proxy often answers its own probe by itself.
    taken = {get.bare_path for get in front.http_probes_at({port})} if front else set()
    for request in application.requests_at(behind):
        if is_path(request.absolute_path) and request.bare_path not in taken:
            yield request


def _choose_headers(
    chosen: ProbeHandler | None,
    application: Container,
    front: Container | None,
    behind: set[int],
    port: int,
) -> ProbeHeaders:
    """Take the first probe that has any. A readiness path is often exempt from such rules."""
    of_front = front.requests_at({port}) if front and chosen is None else ()
    probes = filter(None, (chosen, *application.requests_at(behind), *of_front))
    return next((get.headers for get in probes if get.headers != ProbeHeaders()), ProbeHeaders())


def _passes_grpc(application: Container, front: Container, port: int, behind: set[int]) -> bool:
    protocols = application.protocols()
    is_taken = any(probe.grpc and probe.grpc.port == port for probe in front.probes)
    return not is_taken and any(protocols.get(number) == "grpc" for number in behind)
