"""Workloads that are only rejected after the draw don't crowd the others out."""

from __future__ import annotations

from datetime import timedelta

from chaosd.config.model import Select
from tests.support import scenarios
from tests.support.scenes.scene import Scene, configured, policy


def test_custom_objects_without_pods_starve_no_other_tenant():
    def fill(cluster):
        scenarios.deployment(cluster, "shop", "web", 3, opt_in=True)
        scenarios.namespace(cluster, "other")
        kind = scenarios.custom_kind(cluster, "Rollout", "argoproj.io")
        for number in range(50):
            scenarios.custom(cluster, kind, "other", f"idle-{number}", opt_in=True)

    select = Select(kinds=("Deployment", "Rollout"), min_age=timedelta(0))
    scene = Scene(configured(policy(draw="evidence", select=select)), fill)
    process = scene.leader(without=("plan",))
    for _ in range(2):
        assert process.attempt().result == "killed"
        scene.run(61)
