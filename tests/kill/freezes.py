"""Scenes with a policy that freezes a pod."""

from __future__ import annotations

from datetime import timedelta
from typing import Any

from chaosd.config.model import Action, Select
from chaosd.ledger.ledger import Result
from chaosd.sandbox.cluster import Cluster
from tests.kill.helper_side import HELPER, HELPERS
from tests.kill.process import Process
from tests.kill.scene import Scene, configured, only, policy
from tests.support import scenarios

FREEZE = policy(
    action=Action.FREEZE,
    hold=timedelta(seconds=40),
    deadline=timedelta(minutes=5),
    select=Select(min_age=timedelta(0), names="^web$"),
)


def scene_of(
    *others: Any, container: dict[str, Any] | None = None, **options: Any
) -> tuple[Scene, Process]:
    def fill(cluster: Cluster) -> None:
        scenarios.namespace(cluster, HELPERS)
        scenarios.deployment(cluster, "shop", "web", 3, opt_in=True, container=container or {})

    scene = Scene(configured(*others or (FREEZE,), helper=HELPER), fill)
    return scene, scene.leader(**options)


def frozen_scene(*policies: Any, **options: Any) -> tuple[Scene, Process]:
    scene, process = scene_of(*policies, **options)
    process.attempt()
    scene.run(8)
    assert is_frozen(scene)
    assert only(scene).result is Result.KILLED
    return scene, process


def is_frozen(scene: Scene) -> bool:
    scene.settle()
    return bool(scene.cluster.freezer.frozen(scene.now()))
