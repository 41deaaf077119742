"""The manifests of the scenes' workloads."""

from dataclasses import dataclass
from typing import Literal

from tests.contract.manifests import Json, daemon_set, deployment
from tests.neighbours.servers import POD_PORT, SERVICE_PORT

HOSTNAME = "kubernetes.io/hostname"
START = "start"
"""The annotation that says how long a pod takes to become Ready."""


@dataclass(frozen=True)
class App:
    """A Deployment with a Service. ``apart`` says whether its pods avoid sharing a node."""

    name: str
    replicas: int
    namespace: str = "shop"
    millicores: int = 250
    start: str = "3s"
    apart: Literal["preferred", "required"] = "preferred"

    @property
    def key(self) -> str:
        """Its name for chaosd."""
        return f"{self.namespace}/Deployment/{self.name}"

    def manifests(self) -> list[Json]:
        containers = [_container(self.millicores)]
        affinity = {"podAntiAffinity": self._anti_affinity()}
        workload = deployment(self.name, self.replicas, containers=containers, affinity=affinity)
        workload["spec"]["template"]["metadata"]["annotations"] = {START: self.start}
        workload["metadata"]["namespace"] = self.namespace
        port = {"name": "http", "port": SERVICE_PORT, "targetPort": POD_PORT}
        service = {
            "apiVersion": "v1",
            "kind": "Service",
            "metadata": {"name": self.name, "namespace": self.namespace},
            "spec": {"selector": {"app": self.name}, "ports": [port]},
        }
        return [workload, service]

    def _anti_affinity(self) -> Json:
        term = {"topologyKey": HOSTNAME, "labelSelector": {"matchLabels": {"app": self.name}}}
        rule = term if self.apart == "required" else {"weight": 100, "podAffinityTerm": term}
        return {f"{self.apart}DuringSchedulingIgnoredDuringExecution": [rule]}


def node_agent() -> Json:
    """A DaemonSet that tolerates every taint, as most clusters have."""
    agent = daemon_set("logs")
    agent["metadata"]["namespace"] = "kube-system"
    pod = {"containers": [_container(100)], "tolerations": [{"operator": "Exists"}]}
    agent["spec"]["template"]["spec"] = pod
    return agent


def _container(millicores: int) -> Json:
    return {
        "name": "app",
        "image": "registry.example/app:1",
        "ports": [{"name": "http", "containerPort": POD_PORT}],
        "readinessProbe": {"httpGet": {"path": "/", "port": POD_PORT}},
        "resources": {"requests": {"cpu": f"{millicores}m", "memory": f"{millicores}Mi"}},
    }
