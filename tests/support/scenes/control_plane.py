"""A scene with a control plane of static pods, of which only the first node has opted in."""

from collections.abc import Callable
from typing import Any

from chaosd.config.model import Action, Policy, TargetKind
from chaosd.sandbox import health
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.pods import Timings
from chaosd.sandbox.static_pods import control_plane_node, slow_down_api_servers
from tests.measure.aftermath import SELDOM
from tests.support import scenarios
from tests.support.scenes.helper_side import HELPER, HELPERS
from tests.support.scenes.scene import Scene, configured, policy

SYSTEM = "kube-system"
API_SERVER = "kube-apiserver-cp-0"


def crashes(component: str = "kube-apiserver", **fields: Any) -> Policy:
    """The policy ``web``, which crashes one component."""
    usual = {"target": TargetKind.CONTROL_PLANE, "action": Action.CRASH, "schedule": SELDOM}
    return policy(**{**usual, "components": (component,), **fields})


def plane(
    *policies: Policy, nodes: int = 2, more: Callable[[Cluster], object] = lambda _: None
) -> Scene:
    """In the shop, ``fragile`` needs the first API server, and ``web`` needs none."""

    def fill(cluster: Cluster) -> None:
        scenarios.namespace(cluster, HELPERS)
        for number in range(nodes):
            control_plane_node(cluster, f"cp-{number}", opt_in=True if number == 0 else None)
        label(cluster, "namespaces", "", "shop", "true")
        needs = {health.READINESS_NEEDS: f"{SYSTEM}/{API_SERVER}"}
        probe = {"readinessProbe": {"tcpSocket": {"port": 80}, "periodSeconds": 2}}
        scenarios.deployment(cluster, "shop", "fragile", pod_annotations=needs, container=probe)
        scenarios.deployment(cluster, "shop", "web", 2, opt_in=True)
        more(cluster)

    scene = Scene(configured(*(policies or [crashes()]), helper=HELPER), fill, Timings())
    slow_down_api_servers(scene.cluster)
    scene.settle()
    return scene


def label(cluster: Cluster, kind: str, namespace: str, name: str, value: str | None) -> None:
    """Set or remove an object's opt-in label."""
    with cluster.edit(kind, namespace, name) as item:
        labels = item["metadata"].setdefault("labels", {})
        labels.pop("chaosd.io/enabled", None)
        labels |= {} if value is None else {"chaosd.io/enabled": value}


def restarts(scene: Scene) -> dict[str, int]:
    """How often each pod of kube-system has restarted, if it has."""
    counts = {
        pod["metadata"]["name"]: status["restartCount"]
        for pod in scene.cluster.all("pods", SYSTEM)
        for status in pod["status"].get("containerStatuses", ())
    }
    return {name: count for name, count in counts.items() if count}
