"""The table of service meshes: where each puts its proxy, and what that proxy changes."""

from collections.abc import Iterable, Mapping, Set

from msgspec import Struct

from chaosd.k8s.meta import Object
from chaosd.k8s.pods import Container, Pod
from chaosd.k8s.request_counters import GRPC_ERRORS, Source

type _Entry = tuple[str, str]
"""The key and the value of a label or an annotation."""


class NodeProxy(Struct, frozen=True):
    """A proxy that runs on the node, and the label or annotation that shows that it is in use."""

    name: str
    sign: _Entry
    only_relays_tcp: bool = False


class BlindTcpProbes(Struct, frozen=True):
    """When a mesh's proxy accepts TCP probes in the application's place.

    It does so if a template's ``annotation`` has one of ``values``.
    """

    annotation: str
    values: tuple[str, ...]
    working_probes: str
    """The kinds of probe to suggest. Under mTLS, Envoy resets those that aren't rewritten."""
    is_inherited: bool = False
    """Whether the annotation also counts on the namespace."""


class Mesh(Struct, frozen=True):
    """One row of :data:`MESHES`."""

    name: str
    sidecar: str | None = None
    """The name that the injector gives the proxy, as a container and as a native sidecar."""
    has_sidecar_per_service: bool = False
    """Whether a pod with several Services gets a sidecar for each, with a suffix in its name."""
    gateway_args: tuple[str, ...] = ()
    """The first arguments of the same proxy if it runs as a gateway."""
    proxyless_annotation: _Entry | None = None
    """Marks a pod whose sidecar only fetches routes and certificates."""
    by_pod_annotation: NodeProxy | None = None
    by_namespace_label: NodeProxy | None = None
    by_service_annotation: NodeProxy | None = None
    opt_out_labels: tuple[_Entry, ...] = ()
    opt_out_annotations: tuple[_Entry, ...] = ()
    rewrites_probes: bool = True
    """Whether the injector points a pod's probes at the sidecar."""
    rewritten_path: str | None = None
    """How the path of such a probe begins, if a tool can also write it into a template."""
    blind_tcp_probes: BlindTcpProbes | None = None
    exit_delay: str | None = None
    """The pod annotation that keeps a classic sidecar running for ``{}`` seconds after SIGTERM."""
    requests: Source | None = None

    def has_sidecar_named(self, name: str) -> bool:
        """Whether the mesh's injector gives its proxy this name."""
        has_suffix = self.has_sidecar_per_service and name.startswith(f"{self.sidecar}-")
        return has_suffix or name == self.sidecar


MESHES = (
    Mesh(
        "Istio",
        sidecar="istio-proxy",
        gateway_args=("proxy", "router"),
        proxyless_annotation=("inject.istio.io/templates", "grpc-agent"),
        by_pod_annotation=NodeProxy(
            "ztunnel", ("ambient.istio.io/redirection", "enabled"), only_relays_tcp=True
        ),
        opt_out_labels=(("sidecar.istio.io/inject", "false"), ("istio.io/dataplane-mode", "none")),
        rewritten_path="/app-health/",
        blind_tcp_probes=BlindTcpProbes(
            "sidecar.istio.io/rewriteAppHTTPProbers", ("false",), "exec"
        ),
        exit_delay='proxy.istio.io/config: "terminationDrainDuration: {}s"',
        # The caller's side also counts what reached no pod. A gRPC error has the code 200, and so
        # has a response that broke off. In ambient mode, only a waypoint counts requests.
        # https://istio.io/latest/docs/reference/config/metrics/
        requests=Source(
            "Istio",
            "istio_requests_total",
            (
                'reporter!="destination",destination_service=~"{service}[.]{namespace}[.]svc([.].*)?"',
            ),
            (
                'response_code=~"5..|429|0"',
                f'grpc_response_status=~"{GRPC_ERRORS}"',
                'response_flags=~"(.*,)?(UC|UR|UPE)(,.*)?"',
            ),
            who="callers",
        ),
    ),
    Mesh(
        "Kuma",
        sidecar="kuma-sidecar",
        opt_out_labels=(("kuma.io/sidecar-injection", "disabled"),),
        exit_delay="kuma.io/sidecar-drain-time: {}s",
    ),
    Mesh(
        "Consul",
        sidecar="consul-dataplane",
        has_sidecar_per_service=True,
        opt_out_annotations=(("consul.hashicorp.com/connect-inject", "false"),),
        blind_tcp_probes=BlindTcpProbes(
            "consul.hashicorp.com/connect-inject", ("true",), "httpGet or exec"
        ),
        exit_delay=(
            'consul.hashicorp.com/sidecar-proxy-lifecycle-shutdown-grace-period-seconds: "{}"'
        ),
    ),
    Mesh(
        "Linkerd",
        sidecar="linkerd-proxy",
        opt_out_annotations=(("linkerd.io/inject", "disabled"),),
        rewrites_probes=False,
        blind_tcp_probes=BlindTcpProbes(
            "linkerd.io/inject", ("enabled", "ingress"), "httpGet, grpc or exec", is_inherited=True
        ),
        exit_delay='config.alpha.linkerd.io/proxy-wait-before-exit-seconds: "{}"',
        # It counts responses by the pod that was asked.
        # https://linkerd.io/2/reference/proxy-metrics/
        requests=Source(
            "Linkerd",
            "response_total",
            ('direction="outbound",dst_namespace="{namespace}",dst_service="{service}"',),
            ('classification="failure"', 'status_code="429"'),
            who="callers",
            lacks_unrouted=True,
            started="request_total",
        ),
    ),
    Mesh(
        "Cilium",
        by_namespace_label=NodeProxy(
            "Cilium's ztunnel", ("io.cilium/mtls-enabled", "true"), only_relays_tcp=True
        ),
        by_service_annotation=NodeProxy("Cilium's Envoy", ("service.cilium.io/lb-l7", "enabled")),
    ),
)

INJECTION_KEYS = tuple(mesh.blind_tcp_probes.annotation for mesh in MESHES if mesh.blind_tcp_probes)
"""The annotations of a template that are read here."""

OPT_OUT_LABELS = dict(entry for mesh in MESHES for entry in mesh.opt_out_labels)
OPT_OUT_ANNOTATIONS = dict(entry for mesh in MESHES for entry in mesh.opt_out_annotations)
"""On a pod, these and the labels override its namespace. The chart has a copy for its Jobs."""

_SIDECAR_PREFIXES = tuple(mesh.sidecar for mesh in MESHES if mesh.sidecar)


def find_mesh(sidecar: str) -> Mesh | None:
    """Find the mesh whose proxy has this container name."""
    if not sidecar.startswith(_SIDECAR_PREFIXES):  # a scan asks this of every container
        return None
    return next((mesh for mesh in MESHES if mesh.has_sidecar_named(sidecar)), None)


def mesh_sidecars(containers: Iterable[Container]) -> frozenset[str]:
    """Name the proxies among all containers of one pod, or of one template.

    A gateway runs the same proxy, but as its own program. That is no sidecar.
    """
    is_proxy = {container.name: _is_proxy(container) for container in containers}
    if all(is_proxy.values()):
        return frozenset()
    return frozenset(name for name in is_proxy if is_proxy[name])


def _is_proxy(container: Container) -> bool:
    mesh = find_mesh(container.name)
    if mesh is None:
        return False
    gateway = mesh.gateway_args
    return not gateway or (container.args or ())[: len(gateway)] != gateway


def mesh_proxy(pod: Pod) -> str | None:
    """Name the proxy that accepts a pod's connections: a sidecar, or one on the node."""
    annotations = pod.annotations
    idle = {
        mesh.sidecar
        for mesh in MESHES
        if mesh.proxyless_annotation and mesh.proxyless_annotation in annotations.items()
    }
    on_node = _name_node_proxy((mesh.by_pod_annotation for mesh in MESHES), annotations)
    return min(mesh_sidecars(pod.containers) - idle, default=on_node)


def namespace_proxy(labels: Mapping[str, str]) -> str | None:
    """Name the proxy that a mesh puts before each pod of a namespace. The pods show no sign."""
    return _name_node_proxy((mesh.by_namespace_label for mesh in MESHES), labels)


def service_proxy(service: Object | None) -> str | None:
    """Name the proxy that accepts the connections to a Service, on the caller's node."""
    annotations = service.annotations if service else {}
    return _name_node_proxy((mesh.by_service_annotation for mesh in MESHES), annotations)


def _name_node_proxy(proxies: Iterable[NodeProxy | None], entries: Mapping[str, str]) -> str | None:
    return next((proxy.name for proxy in proxies if proxy and proxy.sign in entries.items()), None)


def only_relays_tcp(proxy: str) -> bool:
    """Whether a mesh's proxy passes whole connections on, and so can't move calls between pods."""
    return any(
        on_node and on_node.name == proxy and on_node.only_relays_tcp
        for mesh in MESHES
        for on_node in (mesh.by_pod_annotation, mesh.by_namespace_label, mesh.by_service_annotation)
    )


def may_have_rewritten_probes(pod: Pod) -> bool:
    """Whether a pod has the sidecar of a mesh that points probes at its proxy."""
    meshes = map(find_mesh, mesh_sidecars(pod.containers))
    return any(mesh and mesh.rewrites_probes for mesh in meshes)


def is_rewritten_path(path: str) -> bool:
    """Whether a probe's path is one that a mesh has put in the place of the owner's."""
    return any(mesh.rewritten_path and path.startswith(mesh.rewritten_path) for mesh in MESHES)


def mesh_that_passes_tcp_probes(
    containers: Set[str], annotations: Mapping[str, str], of_namespace: Mapping[str, str]
) -> Mesh | None:
    """Find the mesh whose proxy will accept the TCP probes of a template's pods."""
    # Istio comes last, because its annotation doesn't show that a proxy is injected at all.
    for mesh in reversed(MESHES):
        if probes := mesh.blind_tcp_probes:
            inherited = of_namespace.get(probes.annotation) if probes.is_inherited else None
            is_annotated = annotations.get(probes.annotation, inherited) in probes.values
            if is_annotated or (mesh.sidecar in containers and not mesh.rewrites_probes):
                return mesh
    return None
