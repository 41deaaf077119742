"""A pod is the last one of a Service that selects it by its name or index."""

from dataclasses import replace

import pytest

from chaosd.config.model import Action, BudgetMode, NodeRules
from chaosd.config.take import Take
from chaosd.daemon.missing_consent import read_outlook
from chaosd.reasons import Code
from tests.support import scenarios
from tests.support.consent import TO_LOST_DATA, TO_OUTAGE
from tests.support.sandbox import Denial
from tests.support.scenes.cluster_side import cordon
from tests.support.scenes.drains import drains
from tests.support.scenes.helper_side import HELPER, HELPERS
from tests.support.scenes.process import Hook
from tests.support.scenes.scene import LEDGER, Scene, configured, only, policy
from tests.support.tables import named_rows


def by_name(number):
    return {"statefulset.kubernetes.io/pod-name": f"db-{number}"}


def by_index(number, app="db"):
    return {"app": app, "apps.kubernetes.io/pod-index": str(number)}


WRITES = {"db-writes": by_name(0)}
MEMBERS = {f"db-{number}": by_name(number) for number in range(3)}


def scene_of(services, chosen=None, replicas=3, consent=(), pod_labels=None):
    """shop/db has a pod on each node. Only the node of db-0 has opted in."""

    def fill(cluster):
        cordon(cluster)
        scenarios.namespace(cluster, HELPERS)
        for number in range(replicas):
            scenarios.node(cluster, f"n{number}")
        notes = TO_LOST_DATA | dict(consent)
        options = {"opt_in": True, "annotations": notes, "pod_labels": pod_labels}
        scenarios.stateful_set(cluster, "shop", "db", replicas, **options)
        scenarios.settle(cluster)
        with cluster.edit("pods", "shop", "db-0") as pod:
            pod["metadata"]["labels"]["role"] = "primary"
        with cluster.edit("nodes", "", pod["spec"]["nodeName"]) as node:
            node["metadata"]["labels"]["chaosd.io/enabled"] = "true"
        for name, selector in {"db": {"app": "db"}, **services}.items():
            scenarios.service(cluster, "shop", name, selector=selector)

    return Scene(configured(chosen or policy(), helper=HELPER), fill)


def evict_often(scene):
    process = scene.leader(without=("plan",))
    for _ in range(10):
        process.attempt()
        scene.run(6)
    return {int(name[-1]) for name in scene.victims()}


@named_rows(
    ("services", "evicted"),
    {
        "by name": (WRITES, {1, 2}),
        "by index": ({"db-writes": by_index(2)}, {0, 1}),
        "two of three": ({"a": by_name(0), "b": by_index(1)}, {2}),
        "one for each member": (MEMBERS, {0, 1, 2}),
        "one more than the other members": (MEMBERS | WRITES, {1, 2}),
        "a role": ({"db-writes": {"app": "db", "role": "primary"}}, {0, 1, 2}),
        "another workload's index": ({"other": by_index(0, "other")}, {0, 1, 2}),
    },
)
def test_which_pods_are_evicted(services, evicted):
    assert evict_often(scene_of(services)) == evicted


def test_a_label_of_all_pods_pins_none_even_if_it_is_the_name_of_one():
    labels = {"shard": "db-0"}
    assert evict_often(scene_of({"shard": labels}, pod_labels=labels)) == {0, 1, 2}


def test_its_owner_can_allow_the_outage():
    assert evict_often(scene_of(WRITES, consent=TO_OUTAGE)) == {0, 1, 2}


def test_a_take_chooses_among_the_other_pods():
    evicted = evict_often(scene_of(WRITES, policy(take=Take(2)), replicas=5))
    assert len(evicted) > 2
    assert 0 not in evicted


def test_a_take_that_needs_the_pinned_pod_names_its_service():
    scene = scene_of(WRITES, policy(take=Take(100, is_percent=True), pdb=BudgetMode.BYPASS))
    ended = scene.leader(without=("plan",)).attempt(workload="shop/StatefulSet/db")
    assert "db-writes" in str(ended.reasons)


DRAIN = replace(drains(), node=NodeRules())
NODE_KILLS = {
    "drain": DRAIN,
    "partial": replace(DRAIN, node=NodeRules(partial=True)),
    "death": replace(DRAIN, action=Action.REBOOT, pdb=BudgetMode.BYPASS),
}


@pytest.mark.parametrize("name", NODE_KILLS)
@pytest.mark.parametrize("services", [WRITES, MEMBERS], ids=["pinned", "members"])
def test_its_node_is_spared_whatever_a_budget_allows(name, services):
    scene = scene_of(services, NODE_KILLS[name])
    scenarios.pdb(scene.cluster, "shop", "db", max_unavailable=1)
    scene.run(70)
    ended = scene.leader(without=("plan",)).attempt(policy="nodes")
    assert (ended.intent is None) is (services is WRITES)
    assert ("db-writes" in str(ended.reasons)) is (services is WRITES)


def test_a_policy_for_nodes_can_allow_the_outage():
    scene = scene_of(WRITES, drains(node=NodeRules(allow_outage=True)))
    scene.leader(without=("plan",)).attempt(policy="nodes")
    scene.run(10)
    assert scene.victims() == ["shop/db-0"]


@pytest.mark.parametrize("chosen", [policy(), policy(take=Take(1)), DRAIN], ids=range(3))
def test_the_last_check_sees_a_new_service(chosen):
    def pin_victim():
        for number in range(2):
            scenarios.service(scene.cluster, "shop", f"only-{number}", selector=by_name(number))

    scene = scene_of({}, chosen)
    with scene.cluster.edit("pods", "shop", "db-2") as pod:  # so that it isn't drawn
        pod["metadata"]["labels"]["chaosd.io/enabled"] = "false"
    hook = Hook(f"PATCH {LEDGER}", pin_victim, on_request=None)
    process = scene.leader(through=hook, without=("plan",))
    hook.arm(on_request=1)  # the reservation
    process.attempt(policy=chosen.name)
    scene.run(10)
    assert scene.victims() == []
    assert "is the only pod of Service only-" in only(scene).steps[-1].detail


def test_chaosd_kills_without_the_permission_to_list_services():
    scene = scene_of({})
    scene.sandbox.api.access.deny(Denial(resource="services"))
    scene.leader().attempt()
    assert len(scene.victims()) == 1


def test_a_failed_list_of_services_allows_no_kill():
    scene = scene_of({})
    scene.fault(do="status", status=500, path="/services$")
    scene.leader().attempt()
    assert scene.victims() == []


def test_check_lists_the_pod_although_its_workload_is_still_tested():
    scene = scene_of({"db-writes": by_name(2)})
    process = scene.leader(without=("plan",))
    (spared,) = read_outlook(scene.configuration, process.connection, scene.now())[1].spared
    assert (spared.workload, spared.reason.code) == ("shop/db-2", Code.OUTAGE_NOT_ALLOWED)
    assert "select by a role label" in spared.reason.detail
