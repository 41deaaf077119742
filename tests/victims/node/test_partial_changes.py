"""What changes between the taint of a partial drain and its evictions can only make it smaller."""

import json

import pytest

from chaosd.evidence.assessment import assess_intent
from chaosd.evidence.wording.account import tell_intent
from chaosd.history.records import Kill
from chaosd.ledger import store
from chaosd.ledger.ledger import Result
from tests.support import scenarios
from tests.support.scenes.drains import drains, taints
from tests.support.scenes.partial_drains import deploys, drains_partly, evicted, on_n1, scene_of
from tests.support.scenes.scene import Scene, configured, only
from tests.support.scenes.silent_meter import SilentMeter

WEB, CART = "shop/Deployment/web", "shop/Deployment/cart"


def tainted(*fills):
    scene, process = scene_of(*fills or (deploys("web"), deploys("cart")))
    process.attempt(policy="nodes")
    assert (len(taints(scene)), evicted(scene)) == (1, [])
    return scene, process


def marks(**metadata):
    def change(scene):
        with scene.cluster.edit("deployments.apps", "shop", "cart") as item:
            item["metadata"] |= metadata

    return change


def pod_of_cart(scene, *, is_chosen):
    uid = only(scene).chosen[CART]
    pods = (pod["metadata"] for pod in scene.cluster.all("pods"))
    return next(
        pod["name"] for pod in pods if "cart" in pod["name"] and (pod["uid"] == uid) is is_chosen
    )


def sibling_fails(scene):
    scenarios.set_pod_ready(scene.cluster, "shop", pod_of_cart(scene, is_chosen=False), False)


CHANGES = {
    "opt-in": marks(labels={}),
    "veto": marks(labels={"chaosd.io/enabled": "false"}),
    "list": marks(annotations={"chaosd.io/actions": "crash"}),
    "witness": marks(annotations={"chaosd.io/witness": "new:http"}),
    "sibling": sibling_fails,
    "budget": lambda scene: scenarios.pdb(scene.cluster, "shop", "cart", max_unavailable=0),
    "replaced": lambda scene: scene.cluster.remove(
        "pods", "shop", pod_of_cart(scene, is_chosen=True)
    ),
}


@pytest.mark.parametrize("change", CHANGES)
def test_each_pod_is_checked_again_before_its_eviction(change):
    scene, _ = tainted()
    CHANGES[change](scene)
    scene.run(50)
    intent = only(scene)
    assert (evicted(scene), taints(scene), intent.shortfall) == (["web"], [], "")
    assert sum("/eviction" in request.path for request in scene.asked()) == 1
    assert tell_intent(intent).title.endswith("moved 1 of 4 pods")
    assert CART not in assess_intent(intent).workloads
    assert scene.ledger().last_kill(CART, dry_run=False) is None


def test_a_workload_that_has_become_unhealthy_keeps_its_pod():
    scene, _ = tainted(deploys("web"), deploys("cart", 3))
    sibling_fails(scene)
    scene.run(6)
    assert evicted(scene) == ["web"]


@pytest.mark.parametrize("is_cordoned", [True, False])
def test_a_pod_stays_if_the_other_node_can_no_longer_take_it(is_cordoned):
    scene, _ = tainted()
    with scene.cluster.edit("nodes", "", "n2") as node:
        node["spec"]["unschedulable"] = is_cordoned
        node["status"]["allocatable"]["pods"] = "110" if is_cordoned else "0"
    scene.run(8)
    assert (evicted(scene), taints(scene)) == ([], [])
    assert "no node can take its replacement" in only(scene).detail


def test_no_pod_joins_after_the_taint():
    scene, _ = tainted(deploys("web"), deploys("cart", opt_in=None))
    marks(labels={"chaosd.io/enabled": "true"})(scene)
    scene.run(20)
    assert evicted(scene) == ["web"]


def test_no_pod_joins_during_the_baseline():
    """Nothing would measure its eviction."""
    scene, process = scene_of(deploys("web"), deploys("cart", opt_in=None))

    class OptsInMeanwhile(SilentMeter):
        def begin(self, plan, seconds):
            marks(labels={"chaosd.io/enabled": "true"})(scene)

    process.context.instruments.kill_meter = OptsInMeanwhile()
    process.attempt(policy="nodes")
    assert [*only(scene).chosen] == [WEB]


def test_a_pod_that_was_left_is_not_tried_again():
    scene, _ = tainted(deploys("web", stop_seconds=20), deploys("cart"))
    CHANGES["veto"](scene)
    scene.run(6)
    assert (only(scene).result, only(scene).chosen) == (None, {})
    marks(labels={"chaosd.io/enabled": "true"})(scene)
    scene.run(30)
    assert (only(scene).result, evicted(scene)) == (Result.KILLED, ["web"])


def test_a_drain_that_moves_nothing_is_refused_and_returns_the_node_at_once():
    scene, _ = tainted(deploys("cart"))
    sibling_fails(scene)
    scene.run(8)
    assert (only(scene).result, taints(scene), scene.ledger().last_kills) == (
        Result.REFUSED,
        [],
        {},
    )
    assert "[lastServingPod]" in only(scene).detail


def test_a_pod_that_does_not_stop_ends_the_drain_at_half_of_the_deadline():
    scene, _ = tainted(
        deploys("cart", stop_seconds=900, pod_spec={"terminationGracePeriodSeconds": 900})
    )
    scene.run(130)
    assert taints(scene) == []
    assert "not drained in time" in only(scene).shortfall


def test_the_next_leader_moves_the_same_pods():
    scene, process = tainted()
    chosen = set(only(scene).chosen.values())
    process.stop()
    scene.process("new", without=("plan",))
    scene.run(30)
    assert {removal.uid for removal in scene.sandbox.removals()} == chosen


@pytest.mark.parametrize(("before", "after"), [(drains_partly, drains), (drains, drains_partly)])
def test_a_reload_that_changes_the_extent_calls_the_drain_off(before, after):
    scene = Scene(configured(before()), on_n1(deploys("web")))
    process = scene.leader(without=("plan",))
    process.attempt(policy="nodes")
    scene.file.write(configured(after()), "second")
    scene.run(8)
    assert (evicted(scene), taints(scene)) == ([], [])
    assert "drain now" in only(scene).detail


def test_it_stays_partial_after_an_older_release_has_dropped_its_fields():
    scene, _ = tainted()
    document = json.loads(store.encode(scene.ledger()))
    (intent,) = document["intents"].values()
    del intent["chosen"], intent["shown"]
    scene.write(json.dumps(document))
    scene.run(8)
    assert (evicted(scene), taints(scene)) == ([], [])
    assert Kill.of(only(scene)).shown.partial_drain
