"""A real control plane for one scene, with a watcher and the audit log as its truth."""

import re
from collections.abc import Iterator
from contextlib import closing, contextmanager
from datetime import UTC, datetime
from pathlib import Path

import yaml

from tests.contract.manifests import OPT_IN, Json
from tests.contract.site import MERGE, Caller
from tests.neighbours.servers import serving
from tests.neighbours.watcher import Pod, Watcher
from tests.neighbours.workloads import HOSTNAME, START, App, node_agent
from tests.real.apply import apply
from tests.real.control_plane import STAGES, ControlPlane, running_control_plane
from tests.support.waiting import until

PATIENCE = 240.0
CHAOSD, DESCHEDULER, KARPENTER = ControlPlane.CHAOSD, "descheduler", "karpenter"
DRAIN_TAINT = "chaosd.io/drain"
VETO = {"chaosd.io/enabled": "false"}
_NAMESPACES = {"chaosd": {}, "shop": OPT_IN, "office": OPT_IN, "tools": {}, "billing": VETO}


class Cluster:
    """The namespaces shop and office have opted in, tools has not, and billing has a veto."""

    def __init__(self, plane: ControlPlane, admin: Caller, folder: Path) -> None:
        self.plane, self.admin, self.folder = plane, admin, folder
        self.watcher = Watcher(plane.url, plane.admin_token, plane.ca)
        users = (CHAOSD, DESCHEDULER, KARPENTER)
        self._audit = {user: plane.follow_audit_log(user) for user in users}

    def add_nodes(self, count: int) -> None:
        """Add nodes with four cores, which have opted in and belong to no autoscaler."""
        size = {"cpu": "4", "memory": "8Gi", "pods": "110"}
        for name in (f"worker-{number}" for number in range(count)):
            meta = {"name": name, "labels": {HOSTNAME: name, **OPT_IN}}
            node = {"metadata": meta, "status": {"allocatable": size, "capacity": size}}
            self.admin.ok("POST", "/api/v1/nodes", node)
        self.wait_for_nodes(count)

    def wait_for_nodes(self, count: int) -> None:
        """Wait until so many nodes are Ready, and have no taints."""

        def count_usable() -> int:
            nodes = self.admin.ok("GET", "/api/v1/nodes")["items"]
            untainted = {each["metadata"]["name"] for each in nodes if "taints" not in each["spec"]}
            return len(untainted.intersection(self.watcher.nodes()))

        until(lambda: count_usable() == count, f"{count} nodes", PATIENCE)

    def create(self, app: App) -> None:
        apply(self.plane, app.manifests())

    def deploy(self, *apps: App) -> None:
        """Create apps, and wait until their pods are Ready, each on a node of its own."""
        for app in apps:
            self.create(app)
        self.wait_until_ready(*apps)
        for app in apps:
            assert len({pod.node for pod in self.watcher.ready(app.name)}) == app.replicas, app

    def wait_until_ready(self, *apps: App) -> None:
        """Wait until the watcher and the Deployments' status agree that all pods are Ready."""

        def is_ready(app: App) -> bool:
            status = self.admin.ok("GET", deployment_path(app))["status"]
            return status.get("readyReplicas") == len(self.watcher.ready(app.name)) == app.replicas

        until(lambda: all(map(is_ready, apps)), f"Ready pods of {apps}", PATIENCE)

    def start_now(self, pod: Pod) -> None:
        """Let a pod become Ready, whatever its template says."""
        path = f"/api/v1/namespaces/{pod.namespace}/pods/{pod.name}"
        self.patch(path, {"metadata": {"annotations": {START: "0s"}}})

    def node_of(self, app: App) -> str:
        """The node of one of an app's Ready pods."""
        return self.watcher.ready(app.name)[0].node

    def taint(self, node: str, *keys: str) -> None:
        """Replace a node's taints with these, which have the effect NoSchedule."""
        taints = [{"key": key, "value": "test", "effect": "NoSchedule"} for key in keys]
        self.patch(f"/api/v1/nodes/{node}", {"spec": {"taints": taints}})

    def patch(self, path: str, body: Json) -> None:
        self.admin.ok("PATCH", path, body, kind=MERGE)

    def requests(self, user: str, verb: str, resource: str) -> list[Json]:
        """A user's successful requests, from the audit log. ``resource`` may be pods/eviction."""

        def is_meant(request: Json) -> bool:
            target = request.get("objectRef", {})
            path = "/".join(target[key] for key in ("resource", "subresource") if key in target)
            code = request["responseStatus"]["code"]
            return (request["verb"], path) == (verb, resource) and code < 300

        return list(filter(is_meant, self._audit[user].read()))

    def evicted_by(self, user: str) -> set[str]:
        """The names of the pods that a user has evicted or deleted."""
        return {request["objectRef"]["name"] for request in self._removals(user)}

    def describe(self) -> str:
        """All that the watcher saw, and who evicted which pod, in order."""
        rows = [(datetime.fromtimestamp(at, UTC), text) for at, text in self.watcher.timeline]
        for user in self._audit:
            for request in self._removals(user):
                at = datetime.fromisoformat(request["requestReceivedTimestamp"])
                rows.append((at, f"{user} evicts {request['objectRef']['name']}"))
        return "\n".join(f"{at:%T} {text}" for at, text in sorted(rows))

    def _removals(self, user: str) -> list[Json]:
        evictions = self.requests(user, "create", "pods/eviction")
        return evictions + self.requests(user, "delete", "pods")


def deployment_path(app: App) -> str:
    return f"/apis/apps/v1/namespaces/{app.namespace}/deployments/{app.name}"


@contextmanager
def running_cluster(folder: Path) -> Iterator[Cluster]:
    """A cluster without nodes. At its end, it prints what happened."""
    stages = _write_stages(folder / "stages.yaml")
    with (
        running_control_plane(stages=stages, others=(DESCHEDULER, KARPENTER)) as plane,
        closing(Caller(plane.kubeconfig)) as admin,
    ):
        cluster = Cluster(plane, admin, folder)
        for name, labels in _NAMESPACES.items():
            admin.ok("POST", "/api/v1/namespaces", {"metadata": {"name": name, "labels": labels}})
        apply(plane, [node_agent()])
        with serving(cluster.watcher):
            cluster.watcher.start()
            try:
                yield cluster
            finally:
                print(f"--- The watcher saw\n{cluster.describe()}")
        assert cluster.watcher.is_watching(), "the watcher may have missed something"


def _write_stages(path: Path) -> Path:
    """kwok's usual stages, but nodes keep their size, and pods take time to start and to stop."""
    text = re.sub(r"(?m)^ *(allocatable|capacity):.*\n", "", STAGES.read_text())
    stages = {stage["metadata"]["name"]: stage for stage in yaml.safe_load_all(text)}
    stages["pod-ready"]["spec"]["delay"] = {
        "durationMilliseconds": 0,
        "durationFrom": {"expressionFrom": f".metadata.annotations.{START}"},
    }
    stages["pod-delete"]["spec"]["delay"] = {"durationMilliseconds": 2000}
    path.write_text(yaml.safe_dump_all(stages.values()))
    return path
