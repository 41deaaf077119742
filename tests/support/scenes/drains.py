"""Scenes for drains: a node that opted in, its pods, and other nodes with capacity."""

from collections.abc import Callable
from dataclasses import replace
from datetime import timedelta
from typing import Any

from chaosd.config.model import Action, Configuration, NodeRules, Policy, Select, TargetKind
from chaosd.k8s.nodes import DRAIN_TAINTS
from chaosd.ledger.ledger import Result
from chaosd.sandbox.cluster import Cluster
from tests.support import scenarios
from tests.support.consent import TO_LOST_DATA
from tests.support.scenes.cluster_side import cordon
from tests.support.scenes.helper_side import HELPER, HELPERS
from tests.support.scenes.process import Process
from tests.support.scenes.scene import Scene, configured, only, policy

HOLD = 30


def drains(**fields: Any) -> Policy:
    """A live policy that drains nodes with the opt-in label, and holds them for half a minute.

    It allows outages, since most scenes begin with all their pods on one node.
    """
    fields["node"] = replace(fields.get("node", NodeRules()), allow_outage=True)
    usual: dict[str, Any] = {
        "target": TargetKind.NODE,
        "action": Action.DRAIN,
        "select": Select(min_age=timedelta(0)),
        "deadline": timedelta(minutes=4),
        "hold": timedelta(seconds=HOLD),
    }
    return policy("nodes", **{**usual, **fields})


def reboots(**fields: Any) -> Configuration:
    """One policy that reboots."""
    return configured(drains(action=Action.REBOOT, **fields), helper=HELPER)


def ends(**fields: Any) -> Configuration:
    """One policy that ends machines."""
    return configured(drains(action=Action.TERMINATE, **fields))


def shop(cluster: Cluster) -> None:
    """Node n1 opted in and runs two of the pods of web and one of db; n2 to n4 have capacity."""
    cordon(cluster)
    scenarios.node(cluster, "n1", zone="a", opt_in=True)
    scenarios.deployment(cluster, "shop", "web", 2)
    scenarios.stateful_set(cluster, "shop", "db", 1, annotations=TO_LOST_DATA)
    scenarios.daemon_set(cluster, "shop", "agent")
    scenarios.settle(cluster)
    for name in ("n2", "n3", "n4"):
        scenarios.node(cluster, name, zone="a")


def with_helpers(cluster: Cluster) -> None:
    """The same, and a namespace for helper pods."""
    shop(cluster)
    scenarios.namespace(cluster, HELPERS)


def begun(
    fill: Callable[[Cluster], None] = shop,
    configuration: Configuration | None = None,
    **options: Any,
) -> tuple[Scene, Process]:
    """A scene of a drain, with a leader."""
    scene = Scene(configuration or configured(drains()), fill)
    return scene, scene.leader(**options)


def held(**options: Any) -> tuple[Scene, Process]:
    """A drain that has ended, in its hold."""
    scene, process = begun(**options)
    process.attempt(policy="nodes")
    scene.run(20)
    assert only(scene).result is Result.KILLED
    assert taints(scene) != []
    return scene, process


def taints(scene: Scene, node: str = "n1") -> list[str]:
    """The values of chaosd's taints on a node."""
    item = scene.cluster.get("nodes", "", node)
    assert item is not None
    return [
        taint["value"] for taint in item["spec"].get("taints", ()) if taint["key"] in DRAIN_TAINTS
    ]


def pods_on(scene: Scene, node: str = "n1") -> list[str]:
    """The workloads of the pods on a node, once for each pod."""
    result = [pod for pod in scene.cluster.all("pods") if pod["spec"].get("nodeName") == node]
    return sorted(pod["metadata"]["name"].partition("-")[0] for pod in result)
