"""What a pod template says about its ports: which ones are open, and which serve only metrics."""

import re
from collections.abc import Iterator
from itertools import pairwise

from chaosd.k8s.programs import EXPORTER_PORTS, PROGRAMS, Trait, names_with
from chaosd.risks.objects import is_metrics_name
from chaosd.risks.pod_template import Container, Mount, TemplateSpec

_LISTEN_SETTING = re.compile(
    r"(?:(?:admin|api|app|bind|grpc|health|https?|listen|metrics|probe|secure|server|service|tls"
    r"|web|webhook)-?){0,3}(?:port|addr|address|listen|bind)"
)
"""A setting for a port of its own. ``redis-port`` is that of another program."""
_LISTEN_VALUE = re.compile(r"(?:(?:0\.0\.0\.0|\[::\]|127\.0\.0\.1|localhost)?:)?([1-9][0-9]{1,4})")
_PEER_SETTINGS = ("voters", "peer", "peers", "seeds", "seed-hosts", "join", "initial-cluster")
_PEER_PORT_WORDS = frozenset({"cluster", "gossip", "peer", "raft", "serf"})
_OWN_NAMESPACE = "pod-namespace"
_LOCAL_UPSTREAM = re.compile(r"https?://(?:127\.0\.0\.1|localhost):([0-9]{1,5})/?")
_MONITORING_WORDS = names_with(Trait.ONLY_METRICS)
_AT_PORT_80 = "|".join(
    name for row in PROGRAMS if Trait.PORT_80 in row.traits for name in row.names.split()
)
_STOCK_WEB_SERVER = re.compile(rf"(?:docker\.io/)?(?:library/)?(?:{_AT_PORT_80})(?:[:@]|\Z)")
_PAGE_FOLDERS = ("/usr/share/", "/usr/local/apache2/htdocs", "/var/www")
_MAX_NAME_LENGTH = 100


def is_stock_web_server(container: Container) -> bool:
    """Whether its image listens on port 80 unless it is given a configuration."""
    return _STOCK_WEB_SERVER.match(container.image) is not None


def may_configure_web_server(mount: Mount) -> bool:
    """Whether a stock web server may find more than its pages there."""
    return not mount.mount_path.startswith(_PAGE_FOLDERS)


def setting_name(name: str) -> str:
    """``data-dir`` for ``--data.dir`` and for ``DATA_DIR``."""
    return name[:_MAX_NAME_LENGTH].lstrip("-").lower().replace("_", "-").replace(".", "-")


def list_settings(container: Container) -> Iterator[tuple[str, str]]:
    """Its flags and variables, each with its value. A flag's may be the next word."""
    words = " ".join(container.command_line).split()
    for word, following in pairwise([*words, ""]):
        if word.startswith("-"):
            name, equals, value = word.partition("=")
            yield setting_name(name), (value if equals else following).strip("\"'")
    for variable in container.env or ():
        if isinstance(variable.value, str | int):
            yield setting_name(variable.name), str(variable.value)


def is_about_ports(name: str) -> bool:
    """Whether anything here reads the setting with this name."""
    endings = (*_PEER_SETTINGS, _OWN_NAMESPACE, "upstream")
    return name == "host" or name.endswith(endings) or bool(_LISTEN_SETTING.fullmatch(name))


def configured_ports(container: Container) -> dict[str, int]:
    """The ports that it is told to listen on, by the name of the setting."""
    return {
        name: int(match[1])
        for name, value in list_settings(container)
        if _LISTEN_SETTING.fullmatch(name) and (match := _LISTEN_VALUE.fullmatch(value))
    }


def shows_a_port(container: Container) -> bool:
    """Whether a container's ports, probes, settings or image show that it listens at all."""
    probes = filter(None, (container.readiness_probe, container.liveness_probe))
    if container.ports or any(probe.http_get or probe.tcp_socket or probe.grpc for probe in probes):
        return True
    return is_stock_web_server(container) or bool(configured_ports(container))


def loopback_settings(container: Container) -> set[str]:
    """The names of its settings with an address that only its own pod can reach."""
    loopback = ("127.0.0.1:", "localhost:")
    return {name for name, value in list_settings(container) if value.startswith(loopback)}


def peer_names(container: Container) -> set[str]:
    """The parts of the host names by which it looks for the members of its own cluster."""
    values = (value for name, value in list_settings(container) if name.endswith(_PEER_SETTINGS))
    return {word for value in values for word in re.split(r"[^a-z0-9-]+", value)}


def may_look_up_peers(container: Container) -> bool:
    """Whether it has a port for its peers, and is told the namespace in which to look for them."""
    words = (word for port in container.ports or () for word in port.name.split("-"))
    names = (setting_name(variable.name) for variable in container.env or ())
    has_peers = not _PEER_PORT_WORDS.isdisjoint(words)
    return has_peers and any(name.endswith(_OWN_NAMESPACE) for name in names)


def exports_metrics(container: Container) -> bool:
    """Whether it looks like one of Prometheus's exporters. An ``invoice-exporter`` does not."""
    words = container.image_words
    has_flag = any(word.startswith("--web.telemetry-path") for word in container.command_line)
    if has_flag or words[-1] == "metrics":
        return True
    if "exporter" not in words:
        return False
    declared = (port.container_port for port in container.ports or ())
    ports = (*declared, *configured_ports(container).values())
    has_port = any(port in EXPORTER_PORTS for port in ports)
    return has_port or "prom/" in container.image or "prometheus" in container.image


def monitoring_ports(spec: TemplateSpec) -> set[int | str]:
    """The numbers and names of the ports on which its sidecars serve nothing but metrics."""
    if len(spec.containers or ()) + len(spec.init_containers or ()) < 2:
        return set()
    containers = [container for _, container in spec.serving_containers()]
    scraped = {port for container in containers for port in _scraped_ports(container)}
    has_application = any(not _may_monitor(it) and not _upstream(it) for it in containers)
    ports: set[int | str] = set()
    for number, container in enumerate(containers):
        if upstream := _upstream(container):
            is_monitor = upstream in scraped or _guards_metrics(container, containers[0])
        else:  # the first container is usually the application, so a word is not enough
            is_monitor = (
                _may_monitor(container)
                if number
                else has_application and exports_metrics(container)
            )
        for port in container.ports or ():
            if is_monitor or (number and is_metrics_name(port.name)):
                ports |= {port.container_port, port.name}
    return ports


def _may_monitor(container: Container) -> bool:
    last_words = (container.image_words[-1], container.name.rpartition("-")[2])
    return exports_metrics(container) or not _MONITORING_WORDS.isdisjoint(last_words)


def _scraped_ports(container: Container) -> Iterator[int]:
    is_exporter = exports_metrics(container)
    declared = ((port.name, port.container_port) for port in container.ports or ())
    for name, port in (*declared, *configured_ports(container).items()):
        if is_exporter or "metrics" in name:
            yield port


def _upstream(container: Container) -> int | None:
    """The port in its own pod to which a proxy forwards."""
    for name, value in list_settings(container):
        if name == "upstream" and (match := _LOCAL_UPSTREAM.fullmatch(value)):
            return int(match[1])
    return None


def _guards_metrics(proxy: Container, application: Container) -> bool:
    """Operators and exporters put kube-rbac-proxy in front of their metrics."""
    kinds = ("operator", "controller", "exporter", "metrics")
    return "rbac" in proxy.image_words and application.image_words[-1] in kinds
