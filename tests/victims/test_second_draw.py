"""Workloads that are only rejected after the draw don't crowd the others out."""

from datetime import timedelta

import pytest

from chaosd.config.model import Select
from tests.support import scenarios
from tests.support.scenes.scene import Scene, configured, policy


def behind_idle_objects(idle, names):
    def fill(cluster):
        for name in names:
            scenarios.deployment(cluster, "shop", name, 3, opt_in=True)
        scenarios.namespace(cluster, "other")
        kind = scenarios.custom_kind(cluster, "Rollout", "argoproj.io")
        for number in range(idle):
            scenarios.custom(cluster, kind, "other", f"idle-{number}", opt_in=True)

    select = Select(kinds=("Deployment", "Rollout"), min_age=timedelta(0))
    scene = Scene(configured(policy(draw="evidence", select=select)), fill)
    return scene, scene.leader(without=("plan",))


@pytest.mark.parametrize("idle", [50, pytest.param(300, marks=pytest.mark.slow)])
def test_custom_objects_without_pods_starve_no_other_tenant(idle):
    scene, process = behind_idle_objects(idle, ["web"])
    for _ in range(2):
        assert process.attempt().result == "killed"
        scene.run(61)


@pytest.mark.slow
def test_the_queue_keeps_its_order_behind_them():
    scene, process = behind_idle_objects(60, "abcde")
    killed = []
    for _ in range(10):
        killed.append(process.attempt().intent.workload)
        scene.run(61)
    assert len(set(killed)) == 5
    assert killed[5:] == killed[:5]
