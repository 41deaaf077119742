"""Scenes for partial drains of node n1."""

from collections.abc import Callable
from typing import Any

from chaosd.config.model import NodeRules, Policy
from chaosd.sandbox.cluster import Cluster
from tests.support import scenarios
from tests.support.scenes.cluster_side import cordon
from tests.support.scenes.drains import drains
from tests.support.scenes.process import Process
from tests.support.scenes.scene import Scene, configured

type Fill = Callable[[Cluster], object]


def drains_partly(**fields: Any) -> Policy:
    """The policy ``nodes``."""
    return drains(node=NodeRules(partial=True, status_taint=False), **fields)


def deploys(name: str, replicas: int = 2, **options: Any) -> Fill:
    """A Deployment in shop that has opted in, unless ``options`` say otherwise."""
    options = {"opt_in": True, **options}
    return lambda cluster: scenarios.deployment(cluster, "shop", name, replicas, **options)


def on_n1(*fills: Fill) -> Callable[[Cluster], None]:
    """All pods of ``fills`` run on n1, which has opted in. n2 is empty."""

    def fill(cluster: Cluster) -> None:
        cordon(cluster)
        scenarios.node(cluster, "n1", zone="a", opt_in=True)
        for each in fills:
            each(cluster)
        scenarios.settle(cluster)
        scenarios.node(cluster, "n2", zone="a")

    return fill


def scene_of(
    *fills: Fill, policies: tuple[Policy, ...] = (), **fields: Any
) -> tuple[Scene, Process]:
    """A leader that attempts nothing by itself. ``fields`` are those of the partial drain."""
    scene = Scene(configured(drains_partly(**fields), *policies), on_n1(*fills))
    return scene, scene.leader(without=("plan",))


def evicted(scene: Scene) -> list[str]:
    """The workloads of the evicted pods, once for each pod."""
    return sorted(
        removal.name.rpartition("/")[2].partition("-")[0] for removal in scene.sandbox.removals()
    )
