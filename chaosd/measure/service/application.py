"""Decides which container of a pod runs the application, and how sure that is. Pure.

The annotation ``default-container`` settles it. Without one, chaosd infers it from the order,
names, ports and probes of the containers. That can be wrong, so the doubts are kept too.

The application is the first container, unless that has neither a TCP port nor a probe, or is a
well-known proxy, web server, exporter, log shipper or cache. nginx beside such helpers is itself
the application.

The container with the Service's port may be a proxy that chaosd doesn't know. So any of these is
kept as the *alternative*:

- an unknown container with an HTTP or gRPC probe, or with a TCP port and any probe
- the first one, whatever its name, if it has an HTTP or gRPC probe, and the container with the port
  was only inferred to be the application
- an application server, such as PHP-FPM or Gunicorn
- beside a web server, any unknown one, unless its only ports are UDP

A guess alone gives no weakness: nginx may serve files, and never call the container beside it. An
unknown proxy that comes first is taken for the application, if the real one has no probe, no port,
or a sidecar's name.
"""

from chaosd.k8s.default_container import DEFAULT_CONTAINER
from chaosd.k8s.programs import EXPORTER_PORTS
from chaosd.k8s.roles import Role, is_store, names_of, role_of
from chaosd.measure.service.containers import Container, ServingPod


def is_annotated(pod: ServingPod, name: str) -> bool:
    """Whether the pod's owner has named this container as the application."""
    return pod.annotations.get(DEFAULT_CONTAINER) == name


def role_in(pod: ServingPod, container: Container) -> Role:
    """The role that a container's names suggest, unless its pod says otherwise."""
    role = role_of(container)
    if is_annotated(pod, container.name) or (role is Role.HELPER and _exports_data(container)):
        return Role.UNKNOWN
    return role


def _exports_data(container: Container) -> bool:
    """Whether an "exporter", such as ``invoice-exporter``, serves HTTP with no sign of metrics."""
    probes = container.http_probes()
    if not (probes and any("exporter" in name for name in names_of(container))):
        return False
    if any(port in EXPORTER_PORTS for port in (*probes, *container.port_numbers)):
        return False
    paths = (probe.path for probe in probes.values())
    texts = (container.name, container.image, *paths, *(port.name for port in container.tcp_ports))
    return not any(sign in text for text in texts for sign in ("metric", "prometheus", "prom/"))


def _has_only_udp(container: Container) -> bool:
    return bool(container.ports) and not (container.tcp_ports or container.probed_ports)


def find_application(pod: ServingPod, default: Container, listener: Container | None) -> Container:
    """Choose the application. ``listener`` has the port that is checked, if there is one."""
    if is_annotated(pod, default.name) or len(pod.containers) == 1:
        return default
    if default is listener and not role_in(pod, default).may_forward:
        return default
    if listener is None and is_store(default):  # without an HTTP server, Redis is nobody's cache
        return default
    has_proxy = listener is not None and role_in(pod, listener) is Role.PROXY

    def rank(container: Container) -> int:
        is_deaf = _has_only_udp(container) and listener not in (None, container)
        role = Role.HELPER if is_deaf else role_in(pod, container)
        has_signs = bool(container.tcp_ports or container.probes) or container is listener
        if role is Role.BACKEND or (role is Role.UNKNOWN and has_signs):
            return 0
        if role is Role.UNKNOWN and container is default:
            return 1
        if role is Role.WEB_SERVER:  # of two, the one with the port is in front
            return 2 if has_signs and container is not listener else 3
        # Beside a web server it may only ship logs. A mere proxy needs somebody to call.
        return 4 if role is Role.UNKNOWN and has_proxy else 5

    return min((default, *pod.own_containers), key=rank)


def find_alternative(
    pod: ServingPod, application: Container, front: Container | None
) -> str | None:
    """Name another container that may be the real application, behind the chosen one."""
    role = role_of(application)
    is_named = is_annotated(pod, application.name)
    if role is Role.BACKEND or is_store(application) or (is_named and not role.may_forward):
        return None
    # A web server often reaches its application at a Unix socket, which no manifest shows.
    needs_no_sign = role.may_forward and not is_named

    def may_be_application(container: Container) -> bool:
        other_role = role_in(pod, container)
        takes_requests = any(probe.http_get or probe.grpc for probe in container.probes)
        # Most pods list their application first, so a sidecar's name doesn't rule that one out.
        if takes_requests and not (is_named or front) and container is pod.own_containers[0]:
            return True
        if other_role is not Role.UNKNOWN:
            return other_role is Role.BACKEND
        is_server = bool(container.probes and (container.tcp_ports or container.probed_ports))
        return takes_requests or is_server or (needs_no_sign and not _has_only_udp(container))

    others = (each for each in pod.own_containers if each is not application and each is not front)
    return next((container.name for container in others if may_be_application(container)), None)


def is_guess(pod: ServingPod, application: Container, front: Container) -> bool:
    """Whether ``front`` may just as well serve callers by itself, without this application."""
    if is_annotated(pod, application.name) or role_in(pod, application) is Role.BACKEND:
        return False
    if not front.port_numbers.isdisjoint(application.probed_ports):
        return False  # the kubelet reaches the application through it
    role = role_in(pod, front)
    if application is pod.own_containers[0]:
        # A container without a probe may only fetch the files that a web server serves.
        return not role.may_forward or (role is Role.WEB_SERVER and not application.probes)
    others = (each for each in pod.own_containers if each is not application and each is not front)
    return role is not Role.PROXY or any(role_in(pod, each) is not Role.HELPER for each in others)
