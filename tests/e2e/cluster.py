"""The cluster under test, by kubectl and Helm."""

import json
import os
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from functools import cached_property
from pathlib import Path
from tempfile import TemporaryDirectory

import httpx

from chaosd.k8s.nodes import DRAIN_TAINTS
from tests.e2e.manifests import HOSTNAME, Json, Workload, on_nodes
from tests.support.waiting import until

PATIENCE = 240
"""Seconds. A ConfigMap alone may take two minutes to reach a pod."""


def is_ready(resource: Json) -> bool:
    """Whether a pod or node is Ready, and not terminating."""
    conditions = resource["status"].get("conditions", ())
    ready = any(c["type"] == "Ready" and c["status"] == "True" for c in conditions)
    return ready and "deletionTimestamp" not in resource["metadata"]


def restarts(pod: Json) -> int:
    return sum(status["restartCount"] for status in pod["status"].get("containerStatuses", ()))


def _path_of(pod: Json) -> str:
    return f"/api/v1/namespaces/{pod['metadata']['namespace']}/pods/{pod['metadata']['name']}"


class Cluster:
    """Of its first three workers, two run chaosd and most workloads. Tests that take a whole node
    take the third, ``spare_node``, one test at a time."""

    def __init__(self, kubeconfig: str, api: httpx.Client) -> None:
        self.environ = {**os.environ, "KUBECONFIG": kubeconfig}
        self.image = os.environ["E2E_IMAGE"]
        self.workload_image = os.environ["E2E_WORKLOAD_IMAGE"]
        self._api = api
        nodes = self.get("/api/v1/nodes", labelSelector="!node-role.kubernetes.io/control-plane")
        self.workers = sorted(node["metadata"]["labels"][HOSTNAME] for node in nodes["items"])[:3]
        assert len(self.workers) == 3, "the tests need three worker nodes"
        self.steady_nodes = self.workers[:2]
        self.steady_affinity = on_nodes(*self.steady_nodes)
        self.spare_node = self.workers[2]

    def extra_image(self, name: str) -> str:
        """The image of tests/e2e/NAME/image, which only the group of that name builds."""
        loaded = os.environ.get("E2E_EXTRA_IMAGES", "").split()
        assert name in loaded, f"this needs an extra image: run make test-e2e-full GROUP={name}"
        return f"{self.workload_image.rpartition('/')[0]}/{name}:e2e"

    def run(
        self, *command: str, stdin: str = "", check: bool = True
    ) -> subprocess.CompletedProcess[str]:
        done = subprocess.run(
            command,
            input=stdin,
            env=self.environ,
            capture_output=True,
            text=True,
            check=False,
            timeout=2 * PATIENCE,
        )
        assert not (check and done.returncode), f"{' '.join(command)}\n{done.stdout}{done.stderr}"
        return done

    def kubectl(self, *arguments: str, stdin: str = "") -> str:
        return self.run("kubectl", *arguments, stdin=stdin).stdout

    def get(self, path: str, **parameters: str) -> Json:
        """Read from the API server, without the cost of starting kubectl."""
        return self._api.get(path, params=parameters).raise_for_status().json()

    def get_text(self, path: str) -> str | None:
        """None unless the answer is a success."""
        response = self._api.get(path)
        return response.text if response.is_success else None

    def read_log(self, pod: Json) -> str | None:
        """The log of a pod's first container. None if it can't be read to its end."""
        container = pod["spec"]["containers"][0]["name"]
        try:
            return self.get_text(f"{_path_of(pod)}/log?container={container}")
        except httpx.TransportError:
            return None

    def apply(self, namespace: str, manifests: Sequence[Json]) -> None:
        items = json.dumps({"apiVersion": "v1", "kind": "List", "items": manifests})
        self.kubectl("apply", "--validate=false", "-n", namespace, "-f", "-", stdin=items)

    def node(self, name: str) -> Json:
        return self.get(f"/api/v1/nodes/{name}")

    def drain_taints(self, node: str) -> list[str]:
        taints = self.node(node)["spec"].get("taints", ())
        return [taint["key"] for taint in taints if taint["key"] in DRAIN_TAINTS]

    def is_drained(self, node: str) -> bool:
        return bool(self.drain_taints(node))

    def wait_until_empty(self, node: str) -> None:
        """Wait until no pod of any test is left on a node."""

        def list_pods() -> list[str]:
            pods = self.get("/api/v1/pods", fieldSelector=f"spec.nodeName={node}")["items"]
            names = (f"{pod['metadata']['namespace']}/{pod['metadata']['name']}" for pod in pods)
            return [name for name in names if name.startswith("e2e-")]

        until(lambda: not list_pods(), list_pods, PATIENCE)

    def wait_until_pods_are_old(self, node: str) -> None:
        """A reboot without a drain spares a node with a pod that is under a minute old."""

        def are_old() -> bool:
            pods = self.get("/api/v1/pods", fieldSelector=f"spec.nodeName={node}")["items"]
            created = (datetime.fromisoformat(it["metadata"]["creationTimestamp"]) for it in pods)
            return all(datetime.now(UTC) - at > timedelta(seconds=75) for at in created)

        until(are_old, f"the pods of {node} to be a minute old", PATIENCE)

    def pods(self, namespace: str, selector: str) -> list[Json]:
        return self.get(f"/api/v1/namespaces/{namespace}/pods", labelSelector=selector)["items"]

    def ready_pods(self, namespace: str, selector: str, count: int) -> list[Json]:
        """Wait until there are exactly so many pods, all Ready."""

        def read() -> list[Json] | None:
            pods = self.pods(namespace, selector)
            return pods if len(pods) == count and all(map(is_ready, pods)) else None

        def describe() -> str:
            return self.kubectl("get", "pods,events", "-n", namespace, "-o", "wide")

        return until(read, describe, PATIENCE)

    def pod_uids(self, namespace: str, workload: Workload) -> set[str]:
        """Wait until a workload is healthy, and return the UIDs of its pods."""
        pods = self.ready_pods(namespace, f"app={workload.name}", workload.replicas)
        return {pod["metadata"]["uid"] for pod in pods}

    def wait_until_serving(self, namespace: str, workload: Workload) -> None:
        """Wait until each pod answers a request. Without an HTTP probe, it is Ready before that."""
        pods = self.ready_pods(namespace, f"app={workload.name}", workload.replicas)
        paths = [f"{_path_of(pod)}:8080/proxy/" for pod in pods]
        until(lambda: None not in map(self.get_text, paths), f"answers from {paths}", PATIENCE)

    def deploy(
        self, namespace: str, workload: Workload, affinity: Json | None = None, opt_in: bool = True
    ) -> set[str]:
        """Start a workload, by default on the steady nodes, and return the UIDs of its pods."""
        affinity = affinity or self.steady_affinity
        self.apply(namespace, workload.manifests(self.workload_image, affinity, opt_in=opt_in))
        return self.pod_uids(namespace, workload)

    def event_reasons(self, namespace: str) -> list[str]:
        events = self.get(f"/api/v1/namespaces/{namespace}/events")["items"]
        return [event["reason"] for event in events]

    @cached_property
    def image_digest(self) -> str:
        """The digest of chaosd's image, which helper pods need."""
        prefix = self.image.rpartition(":")[0] + "@"

        def read() -> str | None:
            images = self.node(self.spare_node)["status"].get("images", ())
            names = (name for i in images if self.image in i["names"] for name in i["names"])
            return next((n.removeprefix(prefix) for n in names if n.startswith(prefix)), None)

        return os.environ.get("E2E_IMAGE_DIGEST") or until(read, f"the digest of {self.image}")


@contextmanager
def connect(kubeconfig: str) -> Iterator[Cluster]:
    with TemporaryDirectory() as folder:
        socket = Path(folder, "api")
        command = ["kubectl", "--kubeconfig", kubeconfig, "proxy", f"--unix-socket={socket}"]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL) as proxy:
            try:
                until(socket.exists, "kubectl proxy")
                transport = httpx.HTTPTransport(uds=str(socket), retries=3)
                with httpx.Client(
                    transport=transport, base_url="http://localhost", timeout=60
                ) as api:
                    yield Cluster(kubeconfig, api)
            finally:
                proxy.terminate()


def nodes_of(cluster: Cluster, namespace: str) -> list[str]:
    return [pod["spec"]["nodeName"] for pod in cluster.ready_pods(namespace, "app=web", 2)]
