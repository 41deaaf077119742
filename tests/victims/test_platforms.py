"""Where an action can't work, nothing is begun, and the reason names the cause."""

from datetime import timedelta

import pytest

from chaosd.config.model import Action
from chaosd.reasons import Code
from chaosd.sandbox.objects import Resource, set_condition
from tests.support import scenarios
from tests.support.consent import TO_LOST_JOBS
from tests.support.platforms import turn_into
from tests.support.sandbox import Denial
from tests.support.scenes.cuts import allow_cuts
from tests.support.scenes.drains import taints
from tests.support.scenes.freezes import frozen_scene, is_frozen, kill_the_helper
from tests.support.scenes.helper_side import HELPER, HELPERS
from tests.support.scenes.reboots import begun
from tests.support.scenes.scene import Scene, codes, configured, only, policy

FARGATE_POD = {"eks.amazonaws.com/fargate-profile": "shop"}
IN_A_POD = [Action.CRASH, Action.FREEZE, Action.CUT]


def shop(action: Action, **options) -> Scene:
    def fill(cluster) -> None:
        scenarios.namespace(cluster, HELPERS)
        scenarios.deployment(
            cluster, "shop", "web", 2, opt_in=True, annotations=TO_LOST_JOBS, **options
        )
        allow_cuts(cluster, "dns")

    return Scene(configured(policy(action=action, hold=timedelta(seconds=20)), helper=HELPER), fill)


def refusal(scene: Scene) -> str:
    """The reasons of an attempt that began nothing; empty if it began something."""
    ended = scene.leader().attempt()
    return "" if [*scene.ledger().all_intents()] else " ".join(map(str, ended.reasons))


def leave_places(scene: Scene, free: int) -> None:
    hosts = [pod["spec"].get("nodeName") for pod in scene.cluster.all("pods")]
    for name in set(hosts):
        with scene.cluster.edit("nodes", "", name) as node:
            node["status"]["allocatable"]["pods"] = str(hosts.count(name) + free)


@pytest.mark.parametrize("action", [*IN_A_POD, Action.EVICT])
@pytest.mark.parametrize(
    ("platform", "cause"),
    [("EKS Fargate", "Fargate"), ("Windows nodes", "Linux"), ("Virtual nodes", "virtual-kubelet")],
)
def test_a_node_without_helpers_allows_only_evictions(action, platform, cause) -> None:
    scene = shop(action)
    turn_into(scene.cluster, platform)
    reasons = refusal(scene)
    assert cause in reasons if action in IN_A_POD else not reasons


@pytest.mark.parametrize("action", [*IN_A_POD, Action.EVICT])
@pytest.mark.parametrize("runtime", ["gvisor", "kata-qemu"])
def test_a_sandbox_allows_only_evictions(action, runtime) -> None:
    reasons = refusal(shop(action, pod_spec={"runtimeClassName": runtime}))
    assert "noHelper" in reasons if action in IN_A_POD else not reasons


@pytest.mark.parametrize(
    ("handler", "overhead", "cause"),
    [
        ("runsc", None, "is gVisor"),
        ("nvidia", None, ""),
        ("crun", {"cpu": "1m"}, ""),
        (None, {"cpu": "250m"}, "has an overhead"),
        (None, None, ""),
    ],
)
def test_a_runtime_class_is_known_by_more_than_its_name(handler, overhead, cause) -> None:
    scene = shop(Action.CRASH, pod_spec={"runtimeClassName": "special", "overhead": overhead})
    if handler:
        scene.cluster.resources["runtimeclasses.node.k8s.io"] = Resource(
            "node.k8s.io", "runtimeclasses", "RuntimeClass", namespaced=False
        )
        item = {"metadata": {"name": "special"}, "handler": handler}
        scene.cluster.add("runtimeclasses.node.k8s.io", item)
    reasons = refusal(scene)
    assert cause in reasons if cause else not reasons


@pytest.mark.slow
def test_many_pods_out_of_reach_do_not_starve_another() -> None:
    def fill(cluster) -> None:
        scenarios.namespace(cluster, HELPERS)
        scenarios.node(cluster, "big", pods=1000)
        agreed = {"opt_in": True, "annotations": TO_LOST_JOBS}
        for number in range(120):
            scenarios.deployment(cluster, "shop", f"f{number}", 2, pod_labels=FARGATE_POD, **agreed)
        scenarios.deployment(cluster, "shop", "web", 2, **agreed)

    scene = Scene(configured(policy(action=Action.CRASH), helper=HELPER), fill)
    scene.leader().attempt()
    assert only(scene).workload == "shop/Deployment/web"


@pytest.mark.parametrize(("action", "needed"), [*zip(IN_A_POD, (1, 2, 1), strict=True)])
@pytest.mark.parametrize("lacking", [0, 1])
def test_a_helper_needs_a_place_and_its_thaw_another(action, needed, lacking) -> None:
    scene = shop(action)
    leave_places(scene, needed - lacking)
    reasons = refusal(scene)
    assert "has no room" in reasons if lacking else not reasons


def test_a_thaw_is_sent_again_when_a_full_node_has_room() -> None:
    scene, _ = frozen_scene()
    with scene.cluster.edit("nodes", "", only(scene).victim.node) as node:
        node["status"]["allocatable"]["pods"] = "1"
    kill_the_helper(scene)
    scene.run(8)
    assert is_frozen(scene)
    leave_places(scene, 1)
    scene.run(20)
    assert not is_frozen(scene)


@pytest.mark.parametrize("platform", ["Talos", "kind", "EKS Fargate", "Virtual nodes"])
def test_a_node_that_cannot_be_rebooted_is_not_drained(platform) -> None:
    scene, process = begun()
    turn_into(scene.cluster, platform)
    assert "noHelper" in str(process.attempt(policy="nodes").reasons[0])
    assert not [*scene.ledger().all_intents()]


@pytest.mark.parametrize("lack", ["cpu", "memory", "DiskPressure"])
def test_nor_is_one_whose_kubelet_would_reject_the_helper(lack) -> None:
    scene, process = begun()
    with scene.cluster.edit("nodes", "", "n1") as node:
        if lack == "DiskPressure":
            set_condition(node, lack, "True", scene.now())
        else:
            node["status"]["allocatable"][lack] = {"cpu": "9m", "memory": "31Mi"}[lack]
    assert Code.NO_CAPACITY in codes(process.attempt(policy="nodes"))
    assert not [*scene.ledger().all_intents()]


def test_nor_one_whose_helper_the_api_server_would_reject() -> None:
    scene, process = begun()
    scene.sandbox.api.access.deny(Denial("create", "", "pods", HELPERS))
    process.attempt(policy="nodes")
    assert "no helper pod can be created" in only(scene).steps[0].detail
    assert taints(scene) == []
    scene.run(20)
    assert scene.victims() == []
