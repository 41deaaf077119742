"""A workload with its front door, and the objects that describe that door."""

from dataclasses import dataclass, replace
from typing import Literal

from tests.e2e.manifests import Json, Workload
from tests.e2e.stores.manifests import resource

GATEWAY_API = "gateway.networking.k8s.io"
BALANCER_CLASS = "doors.example/haproxy"
BALANCER_PORT = 8000
NGINX = ("nginx", "-c", "/scripts/nginx.conf")


@dataclass(frozen=True)
class Door:
    """Times are in seconds. ``lag`` and ``rules``, the lines of its backend, are for HAProxy."""

    name: str
    proxy: Literal["haproxy", "traefik"] = "haproxy"
    kind: Literal["Ingress", "HTTPRoute", "Service"] = "Ingress"
    pods: int = 2
    sleep: int = 4
    lag: float = 0
    rules: tuple[str, ...] = ()
    prefix: str = "/"
    path: str = "/healthz"
    domain: str = "example"
    balance: str = "roundrobin"
    fails_readiness: bool = False
    """Whether chaosd calls its readiness path, which fails in preStop. The client never does."""

    @property
    def workload(self) -> Workload:
        usual = Workload(self.name, NGINX, self.pods, pre_stop=self.sleep, check_path=self.path)
        if self.fails_readiness:
            return replace(usual, probe_path="/ready", check_path="/ready")
        return usual

    @property
    def port(self) -> int:
        return BALANCER_PORT if self.kind == "Service" else 80

    def host(self, namespace: str) -> str:
        """With the namespace, so that no route of another test is a rival."""
        return f"{self.name}.{namespace}.{self.domain}"

    def route(self, namespace: str, service: str | None = None) -> Json:
        """Its Ingress or HTTPRoute, by default to its own Service."""
        host, service = self.host(namespace), service or self.name
        if self.kind == "HTTPRoute":
            return self._http_route(host, service)
        backend = {"service": {"name": service, "port": {"number": 80}}}
        path = {"path": self.prefix, "pathType": "Prefix", "backend": backend}
        rule = {"host": host, "http": {"paths": [path]}}
        spec = {"ingressClassName": self.proxy, "rules": [rule]}
        return resource("networking.k8s.io/v1", "Ingress", self.name, spec=spec)

    def _http_route(self, host: str, service: str) -> Json:
        # With the defaults that the real CRD would fill in.
        parent = {"group": GATEWAY_API, "kind": "Gateway", "name": self.proxy}
        backend = {"group": "", "kind": "Service", "name": service, "port": 80, "weight": 1}
        match = {"path": {"type": "PathPrefix", "value": self.prefix}}
        rule = {"matches": [match], "backendRefs": [backend]}
        spec = {"parentRefs": [parent], "hostnames": [host], "rules": [rule]}
        return resource(f"{GATEWAY_API}/v1", "HTTPRoute", self.name, spec=spec)

    def manifests(self, namespace: str, image: str, affinity: Json) -> list[Json]:
        deployment, service = self.workload.manifests(image, affinity)
        pod = mount_scripts(deployment["spec"]["template"])
        if self.fails_readiness:
            command = ["sh", "-c", f"touch /dev/shm/stopping; sleep {self.sleep}"]
            pod["spec"]["containers"][0]["lifecycle"] = {"preStop": {"exec": {"command": command}}}
        if self.kind != "Service":
            return [deployment, service, self.route(namespace)]
        service["spec"] |= {"type": "LoadBalancer", "loadBalancerClass": BALANCER_CLASS}
        service["spec"]["ports"][0]["port"] = self.port
        return [deployment, service]


def mount_scripts(pod: Json) -> Json:
    pod["spec"]["volumes"] = [{"name": "scripts", "configMap": {"name": "scripts"}}]
    pod["spec"]["containers"][0]["volumeMounts"] = [{"name": "scripts", "mountPath": "/scripts"}]
    return pod


def service_of(pod: str, port: int = 80, **spec: object) -> Json:
    ports = [{"name": "http", "port": port}]
    return resource("v1", "Service", pod, spec={"selector": {"app": pod}, "ports": ports, **spec})
