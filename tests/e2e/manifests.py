"""Workloads that run the servers of tests/e2e/workloads."""

from dataclasses import dataclass
from typing import Any, Literal

type Json = dict[str, Any]

HOSTNAME = "kubernetes.io/hostname"
NGINX = ("nginx", "-c", "/srv/nginx.conf")
NODE_JS = ("node", "server.js")
PYTHON_WITHOUT_HANDLER = ("python3", "http_server.py", "--no-handler")
"""As PID 1 it ignores SIGTERM."""
SLEEP = ("sleep", "infinity")

_QUICK = {"periodSeconds": 2, "timeoutSeconds": 2, "failureThreshold": 2}


def python(refuse: int = 0, unavailable: int = 0) -> tuple[str, ...]:
    """A server that refuses for some seconds, and then answers 503 for some."""
    return ("python3", "http_server.py", f"--refuse={refuse}", f"--unavailable={unavailable}")


def grpc(refuse: int = 0) -> tuple[str, ...]:
    return ("python3", "grpc_server.py", str(refuse))


@dataclass(frozen=True)
class Workload:
    """A Deployment or StatefulSet, and its Service. Times are in seconds."""

    name: str
    command: tuple[str, ...] = NGINX
    replicas: int = 2
    probe: Literal["http", "tcp", "grpc"] | None = "http"
    pre_stop: int = 0
    grace: int = 30
    kind: str = "Deployment"
    has_service: bool = True
    check_path: str | None = None
    is_probe_quick: bool = False
    """Whether the readiness probe notices a hang within 6 s. The usual one bears a busy machine."""
    liveness_path: str | None = None
    service_account: str | None = None
    cpu: str = "10m"
    probe_path: str | None = None
    """By default ``/``, unless that is its ``check_path``: a probe's path can't pass a kill."""
    slow_path: str | None = None
    port_names: tuple[str, ...] = ()
    """The Service's ports 80, 81 and so on, which lead to 8080, 8081. By default only one."""
    check_port: str | None = None
    publishes_not_ready: bool = False
    has_peers: bool = False
    """Whether it also has the headless Service NAME-peers."""

    @property
    def ports(self) -> dict[str, int]:
        names = self.port_names or ("grpc" if self.probe == "grpc" else "http",)
        return {name: 80 + index for index, name in enumerate(names)}

    @property
    def protocol(self) -> str:
        """The name of the port that its callers use."""
        return self.check_port or next(iter(self.ports))

    def key(self, namespace: str) -> str:
        return f"{namespace}/{self.kind}/{self.name}"

    def manifests(self, image: str, affinity: Json, *, opt_in: bool = True) -> list[Json]:
        labels = {"app": self.name}
        pod = {
            "terminationGracePeriodSeconds": self.grace,
            "automountServiceAccountToken": self.service_account is not None,
            "serviceAccountName": self.service_account or "default",
            "affinity": affinity,
            "containers": [self._container(image)],
        }
        workload = {
            "apiVersion": "apps/v1",
            "kind": self.kind,
            "metadata": {
                "name": self.name,
                "labels": {"chaosd.io/enabled": "true"} if opt_in else {},
                "annotations": self._annotations(),
            },
            "spec": {
                "replicas": self.replicas,
                "selector": {"matchLabels": labels},
                "template": {"metadata": {"labels": labels}, "spec": pod},
                **({"serviceName": self.name} if self.kind == "StatefulSet" else {}),
            },
        }
        manifests = [workload]
        if self.has_service:
            manifests.append(
                self._service(self.name, publishNotReadyAddresses=self.publishes_not_ready)
            )
        if self.has_peers:
            manifests.append(self._service(f"{self.name}-peers", clusterIP="None"))
        return manifests

    def _annotations(self) -> Json:
        annotations = {
            "chaosd.io/check-path": self.check_path,
            "chaosd.io/slow-path": self.slow_path,
            "chaosd.io/check-service": self.check_port and f"{self.name}:{self.check_port}",
        }
        return {key: value for key, value in annotations.items() if value}

    def _service(self, name: str, **spec: object) -> Json:
        ports = [{"name": n, "port": p, "targetPort": 8000 + p} for n, p in self.ports.items()]
        return {
            "apiVersion": "v1",
            "kind": "Service",
            "metadata": {"name": name},
            "spec": {"selector": {"app": self.name}, "ports": ports, **spec},
        }

    def _container(self, image: str) -> Json:
        container = {
            "name": "app",
            "image": image,
            "command": list(self.command),
            "ports": [{"name": n, "containerPort": 8000 + port} for n, port in self.ports.items()],
            # Without a request, a pod gets no CPU on a busy node.
            "resources": {"requests": {"cpu": self.cpu}},
        }
        if self.probe:
            timing = {"periodSeconds": 2, "timeoutSeconds": 5, "failureThreshold": 5}
            if self.is_probe_quick:
                timing = _QUICK
            path = self.probe_path or ("/ready" if self.check_path == "/" else "/")
            handlers = {
                "http": {"httpGet": {"path": path, "port": 8080}},
                "tcp": {"tcpSocket": {"port": 8080}},
                "grpc": {"grpc": {"port": 8080}},
            }
            container["readinessProbe"] = handlers[self.probe] | timing
        if self.liveness_path:
            check = {"httpGet": {"path": self.liveness_path, "port": 8080}}
            container["livenessProbe"] = check | _QUICK | {"initialDelaySeconds": 5}
        if self.pre_stop:
            container["lifecycle"] = {"preStop": {"sleep": {"seconds": self.pre_stop}}}
        return container


def on_nodes(*nodes: str) -> Json:
    """An affinity that allows only these nodes."""
    terms = {"nodeSelectorTerms": [_is_one_of(nodes)]}
    return {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}}


def preferably_on(node: str) -> Json:
    """An affinity that puts all pods on this node while it takes pods."""
    preference = {"weight": 100, "preference": _is_one_of((node,))}
    return {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [preference]}}


def first_pod_on(node: str, workload: Workload) -> Json:
    """An affinity that puts one pod on this node while it takes pods, and never two together."""
    apart = {"labelSelector": {"matchLabels": {"app": workload.name}}, "topologyKey": HOSTNAME}
    return {
        **preferably_on(node),
        "podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [apart]},
    }


def bare_pod(name: str, image: str, command: tuple[str, ...], node: str, cpu: str = "50m") -> Json:
    container = {
        "name": name,
        "image": image,
        "command": list(command),
        "resources": {"requests": {"cpu": cpu}},
    }
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name, "labels": {"app": name}},
        "spec": {"nodeName": node, "terminationGracePeriodSeconds": 1, "containers": [container]},
    }


def _is_one_of(nodes: tuple[str, ...]) -> Json:
    return {"matchExpressions": [{"key": HOSTNAME, "operator": "In", "values": list(nodes)}]}
