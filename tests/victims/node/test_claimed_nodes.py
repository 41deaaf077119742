"""What would have spared a node at the draw also spares its machine after the drain."""

import pytest

from chaosd.config.model import Action
from chaosd.reasons import Code
from tests.support import scenarios
from tests.support.scenes.cluster_side import cordon
from tests.support.scenes.drains import begun, ends, reboots, taints
from tests.support.scenes.machines import Machines
from tests.support.scenes.reboots import boots, yard
from tests.support.scenes.scene import codes, only

SCALE_DOWN_DISABLED = "cluster-autoscaler.kubernetes.io/scale-down-disabled"


def cordons(scene):
    cordon(scene.cluster, "n1")


def marks_for_removal(scene):
    with scene.cluster.edit("nodes", "", "n1") as node:
        node["spec"]["taints"].append({"key": "karpenter.sh/disrupted", "effect": "NoSchedule"})


def disables_scale_down(scene, value="true"):
    with scene.cluster.edit("nodes", "", "n1") as node:
        node["metadata"].setdefault("annotations", {})[SCALE_DOWN_DISABLED] = value


def breaks(scene):
    scenarios.set_node_ready(scene.cluster, "n1", False)


def slow_drain(configuration, cloud):
    """A drain that has evicted all pods, and waits ten seconds for a volume."""
    scene, process = begun(yard, configuration, cloud=cloud)
    cloud.scene = scene
    spec = {"attacher": "disk", "nodeName": "n1", "source": {"persistentVolumeName": "data"}}
    item = {"metadata": {"name": "data"}, "spec": spec, "status": {"attached": True}}
    scene.cluster.add("volumeattachments.storage.k8s.io", item)
    scene.at(15, lambda: scene.cluster.remove("volumeattachments.storage.k8s.io", "", "data"))
    process.attempt(policy="nodes")
    scene.run(5)
    return scene


@pytest.mark.parametrize("configuration", [reboots(), ends()], ids=["reboot", "terminate"])
@pytest.mark.parametrize(
    ("claim", "why"),
    [
        (cordons, "somebody cordoned it"),
        (marks_for_removal, "marks it for removal"),
        (disables_scale_down, SCALE_DOWN_DISABLED),
        (breaks, "Ready condition"),
    ],
)
def test_a_node_that_is_claimed_during_its_drain_keeps_its_machine(configuration, claim, why):
    cloud = Machines()
    scene = slow_drain(configuration, cloud)
    seen = boots(scene)
    claim(scene)
    scene.run(40)
    assert (len(seen), cloud.ended, taints(scene)) == (1, {}, [])
    assert only(scene).performed is Action.DRAIN
    assert why in only(scene).shortfall
    is_cordoned = scene.cluster.get("nodes", "", "n1")["spec"].get("unschedulable", False)
    assert is_cordoned is (claim is cordons)


def test_a_machine_that_is_protected_during_its_drain_is_not_terminated():
    cloud = Machines()
    scene = slow_drain(ends(), cloud)
    cloud.protected.add("sandbox:///a/n1")
    scene.run(40)
    assert (cloud.ended, taints(scene)) == ({}, [])


def test_a_cordon_calls_off_a_helper_that_has_yet_to_start():
    scene, process = begun(yard, reboots())
    seen = boots(scene)

    def delay_helper(change):
        is_new = change.resource == "pods" and change.new and not change.old
        if is_new and "chaosd.io/helper" in change.new["metadata"].get("labels", {}):
            change.new["metadata"].setdefault("annotations", {})[
                "sandbox.chaosd.io/start-seconds"
            ] = "15"
            scene.at(scene.seconds() + 2, lambda: cordons(scene))

    scene.cluster.subscribe(delay_helper)
    process.attempt(policy="nodes")
    scene.run(90)
    assert len(seen) == 1
    assert "somebody cordoned it" in only(scene).shortfall


@pytest.mark.parametrize(("value", "spared"), [("true", {Code.DO_NOT_DISRUPT}), ("false", set())])
def test_a_node_that_must_not_be_scaled_down_is_spared(value, spared):
    scene, process = begun()
    disables_scale_down(scene, value)
    assert (
        codes(process.attempt(policy="nodes", workload="Node/n1")) - {Code.NO_CANDIDATE} == spared
    )
