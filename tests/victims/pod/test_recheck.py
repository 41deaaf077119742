"""Vetoes and rollouts are checked again between the reservation and the kill."""

from collections.abc import Callable
from dataclasses import replace
from datetime import timedelta
from functools import partial

import pytest

from chaosd.config.model import Action, BudgetMode, Policy, Select
from chaosd.config.take import Take
from chaosd.k8s.selector import Selector
from chaosd.ledger.ledger import Result
from chaosd.sandbox.cluster import Cluster
from tests.support import scenarios
from tests.support.consent import TO_LOST_JOBS
from tests.support.scenes.drains import drains, pods_on, shop, taints, with_helpers
from tests.support.scenes.helper_side import HELPER, HELPERS, helpers
from tests.support.scenes.process import Hook
from tests.support.scenes.scene import LEDGER, Scene, configured, only, policy
from tests.support.scenes.troubles import roll_out, scale_up

LABEL = "chaosd.io/enabled"
type Change = Callable[[Scene], None]


def label(scene: Scene, resource: str, namespace: str, name: str, value: str | None) -> None:
    """What somebody says of it from now on; None: nothing any more."""
    with scene.cluster.edit(resource, namespace, name) as item:
        labels = item["metadata"].setdefault("labels", {})
        labels.pop(LABEL, None)
        labels.update({} if value is None else {LABEL: value})


ON_WORKLOAD = partial(label, resource="deployments.apps", namespace="shop", name="web")
ON_NAMESPACE = partial(label, resource="namespaces", namespace="", name="shop")


def paused(scene: Scene) -> None:
    """Somebody annotates the namespace."""
    with scene.cluster.edit("namespaces", "", "shop") as item:
        item["metadata"]["annotations"] = {"chaosd.io/paused-until": "2999-12-24"}


def closed(scene: Scene) -> None:
    """Its team gives the workload other hours."""
    with scene.cluster.edit("deployments.apps", "shop", "web") as item:
        item["metadata"]["annotations"] = {"chaosd.io/windows": "Sat 10:00-15:00"}


def on_pods(scene: Scene, value: str) -> None:
    pods = [pod for pod in scene.cluster.all("pods") if pod["metadata"]["namespace"] == "shop"]
    for pod in pods:
        label(scene, "pods", "shop", pod["metadata"]["name"], value)


def web(cluster: Cluster) -> None:
    """A Deployment that opted in, and a place for helpers."""
    scenarios.deployment(cluster, "shop", "web", 3, opt_in=True, annotations=TO_LOST_JOBS)
    scenarios.namespace(cluster, HELPERS)


@pytest.mark.parametrize(
    ("change", "why"),
    [
        (partial(ON_WORKLOAD, value="disabled"), "vetoed"),
        (partial(ON_NAMESPACE, value="false"), "vetoed"),
        (partial(on_pods, value="false"), "changed"),
        (partial(ON_WORKLOAD, value=None), "notOptedIn"),
        (paused, "vetoed"),
        (closed, "windowClosed"),
    ],
    ids=["workload", "namespace", "pod", "opted out", "paused", "closed"],
)
@pytest.mark.parametrize(
    "one",
    [policy(), policy(pdb=BudgetMode.BYPASS), policy(action=Action.CRASH)],
    ids=["evict", "delete", "crash"],
)
def test_a_veto_after_the_reservation(one: Policy, change: Change, why: str) -> None:
    """Nothing is sent, and the ledger has the reason."""
    scene = Scene(configured(one, helper=HELPER), web)
    hook = Hook(f"PATCH {LEDGER}", lambda: change(scene), on_request=None)
    process = scene.leader(through=hook)
    hook.arm(on_request=1)
    assert process.attempt().result == str(Result.REFUSED)
    crash_by_pod = one.action is Action.CRASH and why == "changed"
    assert only(scene).steps[0].was_not_sent
    assert only(scene).detail.endswith(f"[{'vetoed' if crash_by_pod else why}]")
    assert (scene.victims(), helpers(scene)) == ([], [])


def test_the_label_of_one_pod_does_not_opt_in_another() -> None:
    """The only pod that had opted in opts out again, and another one in."""

    def fill(cluster: Cluster) -> None:
        scenarios.deployment(cluster, "shop", "web", 2, annotations=TO_LOST_JOBS)
        scenarios.namespace(cluster, HELPERS)

    scene = Scene(configured(policy(action=Action.CRASH), helper=HELPER), fill)
    first, other = (pod["metadata"]["name"] for pod in scene.cluster.all("pods"))
    label(scene, "pods", "shop", first, "true")

    def swap() -> None:
        label(scene, "pods", "shop", first, None)
        label(scene, "pods", "shop", other, "true")

    hook = Hook(f"PATCH {LEDGER}", swap, on_request=None)
    process = scene.leader(through=hook)
    hook.arm(on_request=1)
    assert process.attempt().result == str(Result.REFUSED)
    assert only(scene).detail.startswith("not sent: it has not opted in")


@pytest.mark.parametrize(
    "change",
    [
        partial(ON_WORKLOAD, value="no"),
        partial(ON_NAMESPACE, value="no"),
        partial(label, resource="nodes", namespace="", name="n1", value="no"),
    ],
    ids=["workload", "namespace", "node"],
)
def test_a_veto_during_a_drain(change: Change) -> None:
    """The pod whose eviction was reserved stays where it is."""
    scene = Scene(configured(drains()), shop)
    hook = Hook(f"PATCH {LEDGER}", lambda: change(scene), on_request=None)
    process = scene.leader(through=hook)
    assert process.attempt(policy="nodes").result == "begun"
    before = pods_on(scene).count("web")
    hook.arm(on_request=3)  # of the eviction of db, then of its outcome, then of the first web
    scene.run(30)
    assert pods_on(scene).count("web") == before
    assert "says chaosd.io/enabled=no" in only(scene).detail
    assert taints(scene) == []


@pytest.mark.parametrize("who", [ON_WORKLOAD, ON_NAMESPACE], ids=["workload", "namespace"])
def test_a_veto_on_a_pod_of_a_node_that_is_about_to_reboot(who: Callable[..., None]) -> None:
    """Without a drain nobody else would ask it."""
    item = drains(action=Action.REBOOT, pdb=BudgetMode.BYPASS)
    scene = Scene(configured(item, helper=HELPER), with_helpers)
    hook = Hook(f"PATCH {LEDGER}", lambda: who(scene, value="no"), on_request=None)
    process = scene.leader(through=hook)
    hook.arm(on_request=1)
    assert process.attempt(policy="nodes").result == str(Result.REFUSED)
    assert "says chaosd.io/enabled=no" in only(scene).detail
    assert helpers(scene) == []


@pytest.mark.parametrize("moment", [f"PATCH {LEDGER}", "PATCH /api/v1/nodes/n1"])
def test_a_node_is_still_drained_if_its_status_changes_meanwhile(moment: str) -> None:
    """Kubelets report at any time: after the reservation, or right before the taint arrives. That
    is no other node, and nobody objects."""
    scene = Scene(configured(drains()), shop)

    def report() -> None:
        with scene.cluster.edit("nodes", "", "n1") as node:
            node["status"]["images"] = [{"names": ["web:2"], "sizeBytes": 1}]

    hook = Hook(moment, report, on_request=None)
    process = scene.leader(through=hook)
    hook.arm(on_request=1)
    assert process.attempt(policy="nodes").result == "begun"
    assert taints(scene) == [only(scene).id]


def test_a_veto_that_arrives_while_the_process_is_frozen_in_its_recheck() -> None:
    """The check took long, so it is repeated."""
    scene = Scene(configured(), web)

    def freeze() -> None:
        scene.clock.advance(4)
        ON_WORKLOAD(scene, value="false")

    hook = Hook("GET /apis/apps/v1/namespaces/shop/replicasets", freeze, on_request=None)
    process = scene.leader(through=hook)
    hook.arm(on_request=2)  # the first one is for choosing the pod
    assert process.attempt().result == str(Result.REFUSED)
    assert (hook.left, scene.victims()) == (0, [])
    assert "not sent: the workload says" in only(scene).detail


def test_an_api_server_that_is_too_slow_for_the_recheck() -> None:
    """After the second one it is let go, and says so."""
    scene = Scene(configured(), web)

    def slow() -> None:
        scene.clock.advance(3)
        hook.arm(on_request=1)

    hook = Hook("GET /api/v1/namespaces/shop ", slow, on_request=None)
    process = scene.leader(through=hook)
    hook.arm(on_request=2)
    assert process.attempt().result == str(Result.REFUSED)
    assert scene.victims() == []
    assert only(scene).detail.endswith("[tooSlow]")


def add_label(scene):
    with scene.cluster.edit("deployments.apps", "shop", "web") as item:
        item["metadata"]["labels"]["team"] = "checkout"


def attempt_with(chosen, change):
    scene = Scene(configured(chosen, helper=HELPER), web)
    hook = Hook(f"PATCH {LEDGER}", lambda: change(scene), on_request=None)
    process = scene.leader(through=hook)
    hook.arm(on_request=1)
    process.attempt()
    assert hook.left == 0
    return scene


@pytest.mark.parametrize("change", [roll_out, scale_up])
@pytest.mark.parametrize(
    "chosen",
    [
        policy(),
        policy(pdb=BudgetMode.BYPASS),
        policy(action=Action.CRASH),
        policy(action=Action.FREEZE),
    ],
    ids=["evict", "delete", "crash", "freeze"],
)
def test_nothing_is_sent_after_a_change_of_the_spec(chosen, change):
    scene = attempt_with(chosen, change)
    (step,) = only(scene).steps
    assert step.was_not_sent
    assert "as by a rollout or scaling [changed]" in step.detail
    assert (scene.victims(), helpers(scene)) == ([], [])


def test_a_new_label_stops_nothing():
    assert only(attempt_with(policy(), add_label)).result is Result.KILLED


IN_TEAM = Selector.parse("team!=other")
SELECT = Select(
    min_age=timedelta(0),
    labels=IN_TEAM,
    annotations=IN_TEAM,
    namespace_labels=IN_TEAM,
    nodes=IN_TEAM,
)


def mark(resource: str, texts: dict[str, str], place: str = "labels") -> Change:
    """Add labels or annotations to all objects of a kind."""

    def change(scene: Scene) -> None:
        for meta in [item["metadata"] for item in scene.cluster.all(resource)]:
            with scene.cluster.edit(resource, meta.get("namespace", ""), meta["name"]) as item:
                item["metadata"].setdefault(place, {}).update(texts)

    return change


def reselect(**keys) -> Change:
    def change(scene: Scene) -> None:
        (old,) = scene.configuration.policies
        new = replace(old, select=replace(old.select, **keys))
        scene.file.write(configured(new, helper=HELPER), "second")

    return change


OTHER = {"team": "other"}
WITHDRAWALS = {
    "node's veto": (mark("nodes", {LABEL: "false"}), "vetoed"),
    "node's labels": (mark("nodes", OTHER), "nodeNotSelected"),
    "workload's labels": (mark("deployments.apps", OTHER), "labelsNotSelected"),
    "annotations": (mark("deployments.apps", OTHER, "annotations"), "annotationsNotSelected"),
    "namespace's labels": (mark("namespaces", OTHER), "namespaceNotSelected"),
    "select.labels": (reselect(labels=Selector.parse("team=a")), "labelsNotSelected"),
    "select.namespaces": (reselect(namespaces=("other",)), "namespaceNotSelected"),
    "select.kinds": (reselect(kinds=("StatefulSet",)), "kindNotSelected"),
    "select.minAge": (reselect(min_age=timedelta(days=9999)), "tooYoung"),
    "select.minReplicas": (reselect(min_replicas=4), "tooFewReplicas"),
}


@pytest.mark.parametrize(("change", "why"), WITHDRAWALS.values(), ids=WITHDRAWALS)
@pytest.mark.parametrize(
    "keys",
    [{}, {"take": Take(2)}, {"action": Action.CRASH}, {"action": Action.FREEZE}],
    ids=["evict", "take", "crash", "freeze"],
)
def test_the_last_check_asks_the_rules_of_the_draw(keys, change, why):
    scene = attempt_with(policy(select=SELECT, **keys), change)
    (step,) = only(scene).steps
    assert step.was_not_sent
    assert step.detail.endswith(f"[{why}]")
    assert (scene.victims(), helpers(scene)) == ([], [])


@pytest.mark.parametrize("name", ["node's veto", "workload's labels", "select.namespaces"])
def test_so_does_that_of_the_second_pod_of_a_take(name):
    change, why = WITHDRAWALS[name]
    scene = Scene(configured(policy(select=SELECT, take=Take(2)), helper=HELPER), web)
    hook = Hook(f"PATCH {LEDGER}", lambda: change(scene), on_request=None)
    process = scene.leader(through=hook)
    hook.arm(on_request=3)  # after the first pod's reservation and its outcome
    process.attempt()
    assert only(scene).steps[1].detail.endswith(f"[{why}]")
    assert len(scene.victims()) == 1


@pytest.mark.parametrize(("namespace", "kills"), [("other", 0), ("shop", 1)])
def test_a_selector_that_changes_during_the_last_check_counts(namespace, kills):
    scene = Scene(configured(policy(), helper=HELPER), web)
    change = reselect(namespaces=(namespace,))
    hook = Hook("GET /api/v1/namespaces/shop ", lambda: change(scene), on_request=None)
    process = scene.leader(through=hook)
    hook.arm(on_request=2)  # the first one is for choosing the pod
    process.attempt()
    assert (hook.left, len(only(scene).steps), len(scene.victims())) == (0, 1, kills)
