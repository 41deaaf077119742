"""An owner that chaosd may not read can hold a veto, so its pods stay where they are."""

import pytest

from chaosd.config.model import BudgetMode, Configuration
from chaosd.reasons import Code
from chaosd.sandbox.cluster import Cluster
from tests.support import scenarios
from tests.support.rollouts import add_rollout
from tests.support.scenes.cluster_side import cordon
from tests.support.scenes.drains import begun, drains, pods_on, reboots, taints
from tests.support.scenes.helper_side import HELPERS
from tests.support.scenes.scene import configured, only


def rollout_on_n1(cluster: Cluster) -> None:
    cordon(cluster)
    scenarios.namespace(cluster, HELPERS)
    scenarios.node(cluster, "n1", zone="a", opt_in=True)
    add_rollout(cluster)
    scenarios.settle(cluster)
    for name in ("n2", "n3"):
        scenarios.node(cluster, name, zone="a")


@pytest.mark.parametrize("configuration", [configured(drains()), reboots(pdb=BudgetMode.BYPASS)])
def test_the_node_is_spared_and_the_reason_names_the_value(configuration: Configuration) -> None:
    scene, process = begun(rollout_on_n1, configuration)
    scene.fault(do="status", status=403, path="argoproj.io")
    reasons = process.attempt(policy="nodes").reasons
    [reason] = [reason for reason in reasons if reason.code is Code.FORBIDDEN]
    assert "add rollouts.argoproj.io to the chart's rbac.customResources" in reason.detail
    assert (taints(scene), pods_on(scene)) == ([], ["pay", "pay"])


def test_a_readable_owner_spares_nothing() -> None:
    scene, process = begun(rollout_on_n1)
    process.attempt(policy="nodes")
    scene.run(60)
    assert pods_on(scene) == []


def test_a_permission_that_is_lost_after_the_choice_ends_the_drain() -> None:
    scene, process = begun(rollout_on_n1)
    scene.fault(do="status", status=403, path="argoproj.io", skip=1)
    process.attempt(policy="nodes")
    scene.run(60)
    assert "rbac.customResources" in only(scene).detail
    assert (taints(scene), pods_on(scene)) == ([], ["pay", "pay"])
