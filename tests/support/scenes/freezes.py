"""Scenes with a policy that freezes a pod."""

from collections.abc import Callable
from datetime import timedelta
from typing import Any

from chaosd.api_client.cluster import ClusterClient
from chaosd.config.model import Action, Select
from chaosd.kill.halt import Halting
from chaosd.ledger.ledger import Result
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.freeze_helpers import kill_helper
from tests.support import scenarios
from tests.support.consent import TO_LOST_JOBS
from tests.support.scenes import troubles as on
from tests.support.scenes.cluster_side import connection
from tests.support.scenes.helper_side import HELPER, HELPERS
from tests.support.scenes.process import Process
from tests.support.scenes.scene import Scene, configured, only, policy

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
        scenarios.deployment(
            cluster,
            "shop",
            "web",
            3,
            opt_in=True,
            container=container or {},
            annotations=TO_LOST_JOBS,
        )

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


def kill_the_helper(scene: Scene) -> None:
    kill_helper(scene.cluster, HELPERS, f"chaosd-helper-{only(scene).id}", "OOMKilled")


def delete(scene: Scene, namespace: str, name: str) -> None:
    reads = ClusterClient(connection(scene.sandbox, scene.clock).api)
    pod = reads.pod(namespace, name)
    assert pod
    reads.remove_pod(namespace, name, pod.uid)


def poll(scene: Scene, step: Callable[[], object]) -> float:
    """Repeat a command's step each second until it waits for nothing. Returns the seconds."""
    began = scene.seconds()
    while step():
        assert scene.seconds() < began + 120
        scene.run(1)
    return scene.seconds() - began


def halt_command(scene: Scene) -> Halting:
    targets = Process(scene, "ann").context.targets
    configuration = scene.configuration
    return Halting(
        scene.store(), scene.clock, targets, on.STOP, read_configuration=lambda: configuration
    )
