"""Rules about readiness and liveness probes."""

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from chaosd.findings import Manifest
from chaosd.k8s.probe_timing import ProbeTiming
from chaosd.risks.advice import Advice
from chaosd.risks.objects import Service, ServicePort, StatefulSet
from chaosd.risks.pod_template import Container, PortCheck, Probe
from chaosd.risks.ports import (
    configured_ports,
    is_stock_web_server,
    list_settings,
    loopback_settings,
    may_configure_web_server,
    may_look_up_peers,
    monitoring_ports,
    peer_names,
)
from chaosd.risks.rules.proxies import doubt_about_proxy
from chaosd.risks.rules.subject import Subject
from chaosd.risks.traits import describe_worker, is_named_as_store, keeps_data
from chaosd.text import listed

MAX_ROUTES = 200
"""Among how many ports of Services a patch chooses. Each is compared with all the others."""
_DEFAULT_LIVENESS_SECONDS = 30
"""How long a pod may fail its liveness probe with Kubernetes' defaults."""
_PATIENT_LIVENESS_SECONDS = 100
_MAX_HANG_SECONDS = 150
"""No patch lets a container hang for longer before its liveness probe fails."""
_OWN_CHECK = "give the liveness probe its own check, without dependencies"
_KEEP_QUICK_RESTART = (
    "Give the liveness probe its own check, without dependencies. Don't make it slower: gRPC"
    " callers stay on a hung pod until it is restarted."
)
_DEBUG_PORTS = frozenset({2345, 5005, 5678, 6060, 9229})
"""Those of Delve, Java, debugpy, pprof and Node.js. They are usually closed in production."""
_DEBUG_WORDS = frozenset({"debug", "debugger", "jdwp", "jmx", "pprof"})
_WEB_PORTS = frozenset({80, 8080})
_GRPC_PORT = 50051
_MAIN_PORTS = _WEB_PORTS | {_GRPC_PORT}
_LOOPBACK_HOSTS = ("127.0.0.1", "localhost", "::1")
_MAIN_SETTINGS = ("port", "server-port", "app-port", "listen-port")
_ADDRESS_SETTINGS = ("listen", "listen-addr", "listen-address")
_WEB_SETTINGS = (*_MAIN_SETTINGS, "http-port", *_ADDRESS_SETTINGS)
_GRPC_SETTINGS = (*_MAIN_SETTINGS, *_ADDRESS_SETTINGS)
_WEB_WORDS = frozenset({"http", "web", "grpc"})


type _Unprobed = tuple[Service, ServicePort, str, Container]
"""A Service's port, and the container that it leads to, with the field that lists that."""


class _Route(NamedTuple):
    """A Service's way to a container. ``doubt`` says why a probe of that port may never pass."""

    service: Service
    port: int | str
    listed_in: str
    container: Container
    doubt: str | None
    is_configured: bool


class _Slowdown(NamedTuple):
    """The timing of a container's liveness probe, before and after a patch."""

    container: str
    before: ProbeTiming
    after: ProbeTiming

    @property
    def change(self) -> Manifest:
        return {"livenessProbe": {"failureThreshold": self.after.threshold}}


class _Settings(NamedTuple):
    """What a container's flags and variables say about its ports."""

    ports: Mapping[str, int]
    reachable: set[int]
    on_loopback: set[int]


def no_readiness(subject: Subject) -> Advice | None:
    """Find containers behind a Service that have no readiness probe.

    The patch only opens a connection: that needs no path, and works on ports with TLS. Incident: a
    fixed delay of 10 s where a cache needed longer (the outage of ``no-budget``).
    """
    if not (unprobed := list(_list_unprobed(subject))):
        return None
    if len(unprobed) > MAX_ROUTES:
        names = dict.fromkeys(container.name for *_, container in unprobed)
        check = f"Its Services have over {MAX_ROUTES} ports. Add a probe of one that is open."
        service, _, listed_in, container = unprobed[0]
        field = subject.pod_field(listed_in, container.name, "readinessProbe")
        return Advice(_describe_unprobed([*names], service), check=check, field=field)
    routes: dict[str, _Route] = {}
    for route in sorted(_list_routes(subject, unprobed), key=_rank):
        best = routes.setdefault(route.container.name, route)
        if _is_main_port_in_doubt(route) and not _may_stand_in(best):
            routes[route.container.name] = route
    first = next(iter(routes.values()))
    what = _describe_unprobed([*routes], first.service)
    field = subject.pod_field(first.listed_in, first.container.name, "readinessProbe")
    doubts = (_doubt_about_peers(subject), *(route.doubt for route in routes.values()))
    doubt = next(filter(None, doubts), None)
    proxied = doubt_about_proxy(subject, first.container.port(first.port) or 0)
    if doubt or proxied:
        return Advice(what, check=" ".join(filter(None, (doubt, proxied))), field=field)
    if reason := subject.why_containers_cant_be_patched:
        return Advice(
            what, check=f"Add a readinessProbe for port {first.port}. {reason}", field=field
        )
    changes = {name: _add_readiness(route) for name, route in routes.items()}
    check = "If it has a health endpoint, an httpGet or grpc probe of that is better."
    if not first.container.port(first.port):
        check = f"Make sure that it listens on port {first.port}, which it doesn't declare. {check}"
    if slowdowns := list(filter(None, map(_slow_down_for_readiness, routes.values()))):
        check = f"{check} {_describe_later_restart(slowdowns)}"
    return Advice(what, (subject.container_patch(changes),), check=check, field=field)


def _describe_unprobed(containers: Sequence[str], service: Service) -> str:
    noun, verb = ("container", "has") if len(containers) == 1 else ("containers", "have")
    return f"{noun} {listed(containers)} behind Service {service.name} {verb} no readinessProbe"


def _rank(route: _Route) -> tuple[bool, bool, bool]:
    """Best first. A port that the liveness probe checks is certainly open.

    Of the others, one for TLS or for administration may be declared although it is turned off.
    """
    is_open = _is_checked_for_liveness(route.container, route.port)
    return route.doubt is not None, not is_open, not _is_web_port(route)


def _is_web_port(route: _Route) -> bool:
    words = _words_for(route.service, route.container, route.port)
    has_web_name = bool(words) and words <= _WEB_WORDS
    return has_web_name or _number(route.container, route.port) in _WEB_PORTS


def _is_main_port_in_doubt(route: _Route) -> bool:
    number = route.container.port(route.port)
    if not (route.doubt and number and (number == _GRPC_PORT or _is_web_port(route))):
        return False
    return _DEBUG_WORDS.isdisjoint(_words_for(route.service, route.container, route.port))


def _may_stand_in(route: _Route) -> bool:
    """Whether it is likely to be open although the container's main port may not be."""
    is_open = _is_checked_for_liveness(route.container, route.port)
    return is_open or route.is_configured or _is_web_port(route)


def _words_for(service: Service, container: Container, port: int | str) -> set[str]:
    """The words in the names that a Service and a container give a port."""
    number = _number(container, port)
    names = [it.name for it in service.ports if it.target == port]
    names += [it.name for it in container.ports or () if it.container_port == number]
    return {word for name in names for word in name.split("-") if word}


def _list_unprobed(subject: Subject) -> Iterator[_Unprobed]:
    """Yield each port of a Service that leads to a container without a readiness probe."""
    serving = subject.spec.serving_containers()
    if all(container.readiness_probe for _, container in serving):
        return
    monitoring = monitoring_ports(subject.spec)
    by_port = {port: pair for pair in reversed(serving) for port in pair[1].tcp_ports}
    for service in subject.services:
        if service.spec.publish_not_ready_addresses:
            continue
        for port in service.ports:
            if port.protocol not in ("", "TCP") or port.target in monitoring:
                continue
            # A number reaches the pod even if no container declares it. A name does not.
            is_reached = len(serving) == 1 and isinstance(port.target, int)
            target = serving[0] if is_reached else by_port.get(port.target)
            if target and target[1].readiness_probe is None:
                yield service, port, *target


def _list_routes(subject: Subject, unprobed: Sequence[_Unprobed]) -> Iterator[_Route]:
    containers = {container.name: container for *_, container in unprobed}
    settings = {name: _read_settings(container) for name, container in containers.items()}
    for service, port, listed_in, container in unprobed:
        own = settings[container.name]
        doubt = _doubt(subject, own, service, container, port.target)
        doubt = doubt or _doubt_from(own, service, container, port)
        is_configured = _number(container, port.target) in own.reachable
        yield _Route(service, port.target, listed_in, container, doubt, is_configured)


def _read_settings(container: Container) -> _Settings:
    ports = configured_ports(container)
    local = loopback_settings(container).intersection(ports)
    return _Settings(
        ports,
        reachable={port for name, port in ports.items() if name not in local},
        # A setting such as ``api-addr`` may be a client's, which calls its own pod.
        on_loopback={ports[name] for name in local if "listen" in name or "bind" in name},
    )


def _doubt_about_peers(subject: Subject) -> str | None:
    """Why any probe could keep its pods from starting: it takes them out of all their Services."""
    workload = subject.workload
    services = [it for it in subject.services if not it.spec.publish_not_ready_addresses]
    headless = [service for service in services if service.spec.cluster_ip == "None"]
    containers = subject.spec.containers or ()
    declared = {port.container_port for it in containers for port in it.ports or ()}
    serves_pages = declared == {80} and not any(map(is_named_as_store, containers))
    is_web_server = serves_pages or all(map(is_stock_web_server, containers))
    may_have_members = (subject.replicas > 1 and not is_web_server) or headless == services
    if headless and may_have_members and isinstance(workload, StatefulSet) and keeps_data(workload):
        return (
            "Its members may need to find each other before they are Ready. Set"
            f" publishNotReadyAddresses on Service {headless[0].name} before you add a probe."
        )
    peers = {name for _, it in subject.spec.serving_containers() for name in peer_names(it)}
    if own := next((service for service in services if service.name in peers), None):
        return (
            f"It may need to reach itself through Service {own.name} to start. Set"
            " publishNotReadyAddresses there before you add a probe."
        )
    if len(services) == len(subject.services) and any(map(may_look_up_peers, containers)):
        return (
            f"It may look for its peers in Service {services[0].name}. Before you add a probe, make"
            " sure that it starts while none of its pods is Ready."
        )
    return None


def _doubt(
    subject: Subject, settings: _Settings, service: Service, container: Container, port: int | str
) -> str | None:
    if _is_checked_for_liveness(container, port):
        return None
    number = _number(container, port)
    # A worker often shares its chart with a web server, and so its ports and variables.
    if sign := describe_worker(subject.workload, container):
        return (
            f"It {sign}, so it may not listen on port {port}. A probe of a closed port"
            f" keeps every new pod unready. If nothing calls Service {service.name}, it needs none."
        )
    is_one_of_several = len(service.ports) > 1
    has_debug_name = not _DEBUG_WORDS.isdisjoint(_words_for(service, container, port))
    if has_debug_name or (is_one_of_several and number in _DEBUG_PORTS):
        return f"Port {port} seems to be for debugging. Add a probe of a port that is always open."
    loopback = (f"127.0.0.1:{number}", f"localhost:{number}", f"[::1]:{number}")
    is_argument = any(word.rpartition("=")[2] in loopback for word in container.command_line)
    is_argument |= any(
        name == "host" and value in _LOOPBACK_HOSTS for name, value in list_settings(container)
    )
    if is_argument or number in settings.on_loopback:
        return f"It seems to listen on {loopback[0]} only, where a probe can't reach it."
    if container.port(port):
        return None
    targets = {other.target for other in service.ports}
    if container.ports or len(targets) > 1 or len(subject.census.behind(service)) > 1:
        return f"It doesn't declare port {port}. Add a probe of a port that it listens on."
    return None


def _doubt_from(
    settings: _Settings, service: Service, container: Container, port: ServicePort
) -> str | None:
    """Why a probe may never pass, although the Service and the declared ports agree."""
    configured = settings.ports
    target = port.target
    number = _number(container, target)
    if _is_checked_for_liveness(container, target):
        return None
    advice = "Add a probe of a port that it listens on."
    has_settings = any(map(may_configure_web_server, container.volume_mounts or ()))
    if is_stock_web_server(container) and not (has_settings or container.command_line):
        stock = f"Without a configuration, {container.image_name} listens on port 80. {advice}"
        return None if number == 80 else stock
    if number in configured.values():
        return None
    if container.port(target):
        protocols = _WEB_WORDS.intersection(_words_for(service, container, target))
        if number == _GRPC_PORT:
            protocols |= {"grpc"}
        for_protocol = _GRPC_SETTINGS if protocols == {"grpc"} else _WEB_SETTINGS
        names = for_protocol if number in _MAIN_PORTS else _MAIN_SETTINGS
        main = next((configured[name] for name in names if name in configured), None)
        grpc = configured.get("grpc-port") if "grpc" in protocols else None
        moved = [other for other in (grpc, main) if other is not None and not container.port(other)]
        return f"It seems to use port {moved[0]}, not {target}. {advice}" if moved else None
    return f"Only Service {service.name} names port {target}, so it may be closed. {advice}"


def _is_checked_for_liveness(container: Container, port: int | str) -> bool:
    probe = container.liveness_probe or Probe()
    check = probe.http_get or probe.tcp_socket or probe.grpc
    return check is not None and _number(container, check.port) == _number(container, port)


def _add_readiness(route: _Route) -> Manifest:
    slowdown = _slow_down_for_readiness(route)
    readiness = {"readinessProbe": {"tcpSocket": {"port": route.port}}}
    return {**readiness, **(slowdown.change if slowdown else {})}


def _slow_down_for_readiness(route: _Route) -> _Slowdown | None:
    """Slow a liveness probe that the new readiness probe would make a finding of same-probes."""
    liveness = _hasty_liveness(route.container, Probe(tcp_socket=PortCheck(route.port)))
    return _slow_down(route.container, liveness) if liveness else None


def same_probes(subject: Subject) -> Advice | None:
    """Find liveness probes that check the same as the readiness probe, and give up quickly.

    Incident: a slow database restarted all pods, and 80% were down (vdnt.click, 2023-11-03). See
    also Zalando's "Liveness probes are dangerous" (srcco.de).
    """
    hasty = [
        (listed_in, container, liveness)
        for listed_in, container in subject.spec.serving_containers()
        if (liveness := _hasty_liveness(container, container.readiness_probe))
    ]
    if not hasty or not subject.services:
        return None
    what = "; ".join(
        f"container {container.name} is restarted if its readiness check fails for"
        f" {liveness.timing.seconds_for_errors} s, or times out for"
        f" {liveness.timing.seconds_for_hang} s"
        for _, container, liveness in hasty
    )
    field = subject.pod_field(hasty[0][0], hasty[0][1].name, "livenessProbe", "failureThreshold")
    if any(_frees_grpc_callers(container, liveness) for _, container, liveness in hasty):
        return Advice(what, check=_KEEP_QUICK_RESTART, field=field)
    slowdowns = [it for _, container, probe in hasty if (it := _slow_down(container, probe))]
    reason = subject.why_containers_cant_be_patched
    if len(slowdowns) < len(hasty):
        advice = (
            f"To fix this, {_OWN_CHECK}. With its timeoutSeconds, a higher failureThreshold could"
            " make a hang last for minutes."
        )
        return Advice(what, check=f"{advice} {reason or ''}".rstrip(), field=field)
    if reason:
        advice = (
            f"To fix this, {_OWN_CHECK}. Or raise its failureThreshold, which also makes a hang"
            " last longer."
        )
        return Advice(what, check=f"{advice} {reason}", field=field)
    check = _describe_later_restart(slowdowns)
    if any(liveness.tcp_socket is None for _, _, liveness in hasty):
        check += " If it hangs, callers with open connections wait that long, and up to its grace"
        check += " period more."
    patch = subject.container_patch({it.container: it.change for it in slowdowns})
    return Advice(what, (patch,), check=f"{check} To avoid this, {_OWN_CHECK}.", field=field)


def _frees_grpc_callers(container: Container, liveness: Probe) -> bool:
    """Whether it restarts a hung gRPC server. A probe that only connects notices no hang."""
    command = (liveness.exec.command if liveness.exec else None) or ()
    words = (*command, *(port.name for port in container.ports or ()))
    is_grpc = liveness.grpc or container.port(_GRPC_PORT) or any("grpc" in word for word in words)
    return bool(is_grpc) and liveness.tcp_socket is None


def _slow_down(container: Container, liveness: Probe) -> _Slowdown | None:
    """Raise the threshold. None if the probe would stay hasty, or let a hang last too long."""
    after = liveness.timing.tolerating_hang(_PATIENT_LIVENESS_SECONDS)
    if _is_hasty(after) or after.seconds_for_hang > _MAX_HANG_SECONDS:
        return None
    return _Slowdown(container.name, liveness.timing, after)


def _describe_later_restart(slowdowns: Sequence[_Slowdown]) -> str:
    """Say what a patch costs, for the container that can then hang longest."""
    name, before, after = max(slowdowns, key=lambda it: it.after.seconds_for_hang)
    return (
        f"With this patch, container {name} is restarted after {after.seconds_for_errors} s instead"
        f" of {before.seconds_for_errors} s if its check fails, and after {after.seconds_for_hang}"
        f" s instead of {before.seconds_for_hang} s if it times out."
    )


def _is_hasty(timing: ProbeTiming) -> bool:
    return timing.seconds_for_errors <= _DEFAULT_LIVENESS_SECONDS


def _hasty_liveness(container: Container, readiness: Probe | None) -> Probe | None:
    """The container's liveness probe, if it checks what ``readiness`` does and fails quickly."""
    liveness = container.liveness_probe
    if liveness is None or readiness is None:
        return None
    check = _what_is_checked(container, liveness)
    is_same = check is not None and check == _what_is_checked(container, readiness)
    return liveness if is_same and _is_hasty(liveness.timing) else None


def _what_is_checked(container: Container, probe: Probe) -> tuple[object, ...] | None:
    checks = {"http": probe.http_get, "tcp": probe.tcp_socket, "grpc": probe.grpc}
    for protocol, check in checks.items():
        if check is not None:
            port = _number(container, check.port)
            return protocol, check.host, port, check.path.removeprefix("/"), check.service or ""
    return ("exec", probe.exec.command) if probe.exec else None


def _number(container: Container, port: int | str) -> int | str:
    return container.port(port) or port
