"""The parts that the stores' manifests share. Each store has a namespace of its own."""

import secrets
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from tests.e2e.manifests import Json, on_nodes

MEMBERS = 3
OPT_IN = {"chaosd.io/enabled": "true"}
WITNESSES = Path(__file__).parents[3] / "deploy" / "witnesses"
_SCRIPTS = Path(__file__).with_name("scripts")


@dataclass(frozen=True)
class Site:
    """Where one store runs."""

    namespace: str
    image: str
    nodes: tuple[str, ...]

    def container(self, name: str, *command: str, **variables: str) -> Json:
        fields = {"NAMESPACE": "metadata.namespace", "POD_IP": "status.podIP"}
        env = [{"name": k, "valueFrom": {"fieldRef": {"fieldPath": v}}} for k, v in fields.items()]
        return {
            "name": name,
            "image": self.image,
            "command": list(command),
            "workingDir": "/srv",
            "env": env + [{"name": key, "value": value} for key, value in variables.items()],
            "envFrom": [{"secretRef": {"name": "password"}}],
            "volumeMounts": [{"name": "scripts", "mountPath": "/srv"}],
            # Without a request, a pod gets no CPU on a busy node.
            "resources": {"requests": {"cpu": "20m"}},
        }

    def deployment(self, container: Json, replicas: int = 1, grace: int = 1) -> Json:
        spec = self._spec(container["name"], [container], terminationGracePeriodSeconds=grace)
        spec["replicas"] = replicas
        return resource("apps/v1", "Deployment", container["name"], spec=spec)

    def members(self, *containers: Json, **pod: object) -> list[Json]:
        """The StatefulSet ``db``, whose pods keep /data when they are replaced."""
        for container in containers:
            container["volumeMounts"].append({"name": "data", "mountPath": "/data"})
        claim = {
            "accessModes": ["ReadWriteOnce"],
            "storageClassName": "",
            "resources": {"requests": {"storage": "1Gi"}},
        }
        spec = self._spec("db", containers, **pod) | {
            "replicas": MEMBERS,
            "podManagementPolicy": "Parallel",
            "serviceName": "db",
            "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim}],
        }
        members = resource("apps/v1", "StatefulSet", "db", spec=spec)
        members["metadata"]["labels"] = OPT_IN
        return [*map(self._volume, range(MEMBERS)), members]

    def _spec(self, app: str, containers: Sequence[Json], **pod: object) -> Json:
        spec = {
            "affinity": on_nodes(*self.nodes),
            "automountServiceAccountToken": "serviceAccountName" in pod,
            "containers": list(containers),
            "volumes": [{"name": "scripts", "configMap": {"name": "scripts"}}],
        }
        return {
            "selector": {"matchLabels": {"app": app}},
            "template": {"metadata": {"labels": {"app": app}}, "spec": spec | pod},
        }

    def _volume(self, member: int) -> Json:
        name = f"{self.namespace}-{member}"
        node = on_nodes(self.nodes[member % len(self.nodes)])["nodeAffinity"]
        spec = {
            "accessModes": ["ReadWriteOnce"],
            "capacity": {"storage": "1Gi"},
            "claimRef": {"namespace": self.namespace, "name": f"data-db-{member}"},
            "hostPath": {"path": f"/var/lib/e2e/{name}", "type": "DirectoryOrCreate"},
            "nodeAffinity": {"required": node["requiredDuringSchedulingIgnoredDuringExecution"]},
        }
        volume = resource("v1", "PersistentVolume", name, spec=spec)
        volume["metadata"]["labels"] = {"e2e": self.namespace}
        return volume


def resource(version: str, kind: str, name: str, **fields: object) -> Json:
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, **fields}


def service(name: str, selector: dict[str, str], ports: dict[str, int], **spec: object) -> Json:
    named = [{"name": key, "port": port} for key, port in ports.items()]
    return resource("v1", "Service", name, spec={"selector": selector, "ports": named, **spec})


def member_services(ports: dict[str, int]) -> list[Json]:
    """A name for each member. Behind a cluster IP, kube-proxy's rejections can make a Sentinel
    spin at 100% CPU: https://github.com/redis/redis/issues/9956."""
    headless = {"clusterIP": "None", "publishNotReadyAddresses": True}
    return [
        service(pod, {"statefulset.kubernetes.io/pod-name": pod}, ports, **headless)
        for pod in (f"db-{member}" for member in range(MEMBERS))
    ]


def ready_when(**probe: Json) -> Json:
    timing = {"periodSeconds": 3, "timeoutSeconds": 5, "failureThreshold": 3}
    return {"readinessProbe": probe | timing}


def scripts_and_password() -> list[Json]:
    files = [*_SCRIPTS.iterdir(), WITNESSES / "redis.acl", WITNESSES / "nats_witness.py"]
    scripts = {file.name: file.read_text() for file in files if file.is_file()}
    return [
        resource("v1", "ConfigMap", "scripts", data=scripts),
        resource("v1", "Secret", "password", stringData={"PASSWORD": secrets.token_hex(16)}),
    ]
