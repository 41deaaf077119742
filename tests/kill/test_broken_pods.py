"""A pod that stayed broken doesn't serve, until it is replaced, restarted or forgiven."""

from dataclasses import replace
from datetime import timedelta

import pytest
from msgspec import structs

from chaosd.config.model import Action
from chaosd.evidence.assessment import assess, assess_intent
from chaosd.evidence.broken_pods import note_broken_pods
from chaosd.evidence.outcome import Outcome
from chaosd.history.records import Kill
from chaosd.ledger.ledger import Ledger
from chaosd.ledger.rules import note_forgiven, prune
from chaosd.ledger.salvage import salvage
from chaosd.ledger.store import decode, encode
from chaosd.reasons import Code
from tests.evidence.sparing import open_failures
from tests.stored import stored
from tests.support import scenarios
from tests.support.consent import TO_LOST_JOBS
from tests.support.failing import stayed_broken
from tests.support.scenes.cuts import CUT, allow_cuts
from tests.support.scenes.drains import drains
from tests.support.scenes.freezes import FREEZE, delete
from tests.support.scenes.helper_side import HELPER, HELPERS, lost
from tests.support.scenes.scene import Scene, codes, configured, only, policy

WEB = "shop/Deployment/web"
POLICIES = (
    CUT,
    policy("evict"),
    policy("dry", dry_run=True),
    policy("crash", action=Action.CRASH),
    replace(FREEZE, name="freeze"),
    drains(),
)


def fill(cluster):
    scenarios.namespace(cluster, HELPERS)
    for number in range(3):
        with cluster.edit("nodes", "", f"node-{number}") as node:
            labels = {"chaosd.io/enabled": "true", "topology.kubernetes.io/zone": "a"}
            node["metadata"]["labels"] |= labels
    scenarios.deployment(cluster, "shop", "web", 2, opt_in=True, annotations=TO_LOST_JOBS)
    scenarios.pdb(cluster, "shop", "web", max_unavailable=1)
    allow_cuts(cluster, "dns")


def broken_scene(*, has_budget=False):
    """One of two pods stayed broken after a cut. Returns that pod too."""
    scene = Scene(configured(*POLICIES, helper=HELPER), fill)
    if not has_budget:
        scene.cluster.remove("poddisruptionbudgets.policy", "shop", "web")
    process = scene.leader(without=("plan",))
    process.attempt()
    scene.run(120)
    process.context.showed(only(scene).id, stayed_broken(WEB))
    return scene, process, only(scene).victim


def forget_the_cut(scene):
    scene.rewrite(lambda ledger: prune(ledger, scene.now() + timedelta(days=2), timedelta(0)))
    assert not scene.ledger().outcomes


@pytest.mark.parametrize("has_budget", [False, True])
def test_an_eviction_takes_the_broken_pod_and_never_its_sibling(has_budget):
    scene, process, broken = broken_scene(has_budget=has_budget)
    forget_the_cut(scene)
    for _ in range(8):
        assert process.attempt(policy="dry").result == "dryRun"
        scene.run(2)
    assert {intent.victim.name for intent in scene.ledger().all_intents()} == {broken.name}
    assert process.attempt(policy="evict").result == "killed"
    assert lost(scene) == [broken.path]


@pytest.mark.parametrize("name", ["crash", "freeze"])
def test_other_actions_spare_the_workload_and_say_what_to_do(name):
    _, process, broken = broken_scene()
    reason = process.attempt(policy=name).reasons[-1]
    advice = f"Delete it, or run chaosd forgive {WEB}"
    assert str(reason) == f"brokenPod: pod {broken.name} stayed broken after a cut. {advice}"


@pytest.mark.parametrize("how", ["replaced", "restarted", "forgiven"])
def test_it_serves_again(how):
    scene, process, broken = broken_scene()
    if how == "replaced":
        delete(scene, "shop", broken.name)
    elif how == "forgiven":
        scene.rewrite(lambda ledger: note_forgiven(ledger, WEB, scene.now()))
    else:
        with scene.cluster.edit("pods", "shop", broken.name) as pod:
            state = pod["status"]["containerStatuses"][0]["state"]
            state["running"]["startedAt"] = f"{scene.now():%Y-%m-%dT%H:%M:%SZ}"
    scene.run(10)
    process.attempt(policy="crash")
    scene.run(30)
    assert len(scene.events("ChaosCrashed")) >= 1
    assert bool(scene.ledger().broken) is (how != "forgiven")


@pytest.mark.parametrize(("packets", "is_spared"), [(None, True), (0, False)])
def test_a_cut_that_ended_early_and_left_it_broken_is_not_repeated(packets, is_spared):
    """Its helper counts the dropped packets only at the end of the hold."""
    kill = Kill.of(only(broken_scene()[0]))
    cut = structs.replace(kill.shown.cut, packets=packets, is_complete=False)
    kill = structs.replace(kill, shown=structs.replace(kill.shown, cut=cut))
    assert assess(kill).outcome is Outcome.UNMEASURED
    assert [*open_failures([kill])] == [(WEB, "cut")] * is_spared


def test_a_drain_does_not_count_it_in_a_budget():
    scene, process, broken = broken_scene(has_budget=True)
    (other,) = {pod["spec"]["nodeName"] for pod in scene.cluster.all("pods")} - {broken.node}
    ended = process.attempt(policy="nodes", workload=f"Node/{other}")
    assert Code.DISRUPTION_BUDGET in codes(ended)
    assert f"including {broken.name}, which stayed broken" in str(ended.reasons)
    process.attempt(policy="nodes", workload=f"Node/{broken.node}")
    scene.run(20)
    assert lost(scene) == [broken.path]


def test_it_is_salvaged_from_a_damaged_ledger():
    scene, _, broken = broken_scene()
    assert salvage(encode(scene.ledger())[1:]).ledger.broken[WEB].uid == broken.uid


@pytest.mark.parametrize("is_replaced", [True, False])
def test_the_ledger_keeps_it_only_until_it_is_replaced(is_replaced):
    scene, _, broken = broken_scene()
    forget_the_cut(scene)
    if is_replaced:
        delete(scene, "shop", broken.name)
    scene.run(600)
    assert (WEB in scene.ledger().broken) is not is_replaced


@pytest.mark.parametrize("packets", [0, None])
def test_a_failing_pod_does_not_serve_although_the_cut_gets_no_blame(packets):
    intent = only(broken_scene()[0])
    intent = structs.replace(intent, cut=structs.replace(intent.cut, packets=packets))
    assert assess_intent(intent).outcome is Outcome.UNMEASURED
    assert WEB in note_broken_pods(Ledger(outcomes={intent.id: intent})).broken


def test_a_pod_that_broke_before_the_upgrade_is_known():
    ledger = decode(stored("ledger-4-61055ed7-broken.json"))
    (cut,) = ledger.all_intents()
    assert note_broken_pods(ledger).broken[cut.workload].uid == cut.victim.uid
