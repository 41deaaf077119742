"""A drain with the taint that cluster-autoscaler ignores."""

from chaosd.config.model import NodeRules
from chaosd.ledger.ledger import Verdict
from tests.support.scenes.drains import HOLD, begun, drains, pods_on
from tests.support.scenes.scene import Scene, configured, only

KEY = "status-taint.cluster-autoscaler.kubernetes.io/chaosd-drain"


def keys(scene: Scene) -> list[str]:
    node = scene.cluster.get("nodes", "", "n1")
    assert node is not None
    return [taint["key"] for taint in node["spec"].get("taints", ())]


def test_it_is_the_only_taint_and_is_removed_whatever_the_policy_says_by_then() -> None:
    scene, process = begun()
    process.attempt(policy="nodes")
    scene.run(20)
    assert (keys(scene), pods_on(scene)) == ([KEY], ["agent"])
    scene.file.write(configured(drains(node=NodeRules(status_taint=False))), "without statusTaint")
    scene.run(HOLD + 10)
    assert (keys(scene), only(scene).verdict) == ([], Verdict.RECOVERED)


def test_a_policy_can_choose_chaosds_own_key() -> None:
    scene, process = begun(configuration=configured(drains(node=NodeRules(status_taint=False))))
    process.attempt(policy="nodes")
    assert keys(scene) == ["chaosd.io/drain"]
