"""A drain that waits for CloudNativePG's switchover. The tests play the operator's part."""

from typing import Any

import pytest

from chaosd.config.model import BudgetMode, NodeRules
from chaosd.evidence.wording.serving_summary import sum_up_serving
from chaosd.ledger.ledger import Result, Verdict
from chaosd.ledger.shown import Served
from chaosd.reasons import Code
from tests.support import scenarios
from tests.support.scenes.cloudnative_pg import PG, add_instance, scene_of, set_role
from tests.support.scenes.drains import HOLD, drains, pods_on, taints
from tests.support.scenes.process import Hook
from tests.support.scenes.scene import LEDGER, Scene, configured, only

WAITS = drains(node=NodeRules(switchover=True))
HALF_DEADLINE = 120


def tainted(**options: Any) -> Scene:
    scene, process = scene_of(WAITS, **options)
    process.attempt(policy="nodes")
    scene.run(2)
    assert taints(scene)
    return scene


@pytest.mark.parametrize("pdb", [BudgetMode.RESPECT, BudgetMode.BYPASS])
@pytest.mark.parametrize("has_budget", [True, False])
def test_without_the_opt_in_the_node_is_spared_and_the_reason_names_it(pdb, has_budget) -> None:
    scene, process = scene_of(drains(pdb=pdb), has_budget=has_budget)
    assert "node.switchover" in str(process.attempt(policy="nodes").reasons)
    assert not taints(scene)


def test_the_old_primary_is_evicted_after_the_switchover_whose_outage_counts() -> None:
    scene = tainted()
    scene.cluster.witnesses[PG].fail(12)
    scene.run(12)
    assert "switch over" in only(scene).seen
    set_role(scene, "pg-1", "replica")
    set_role(scene, "pg-2", "primary")
    scene.run(30)
    assert pods_on(scene) == []
    add_instance(scene.cluster, "pg-1", "n4")
    scene.run(HOLD + 30)
    intent = only(scene)
    assert (taints(scene), intent.verdict) == ([], Verdict.RECOVERED)
    assert (intent.shown.witnesses[PG].outage, sum_up_serving(intent)[0]) == (12, Served.YES)


@pytest.mark.parametrize("has_budget", [True, False])
def test_if_the_operator_does_nothing_the_node_returns_and_nothing_counts(has_budget: bool) -> None:
    scene = tainted(has_budget=has_budget)
    scene.run(HALF_DEADLINE + 5)
    intent = only(scene)
    assert (taints(scene), pods_on(scene)) == ([], ["pg"])
    assert (intent.result, intent.taken) == (Result.REFUSED, {})
    assert "DRAIN_TAINTS" in intent.detail


def test_a_switchover_that_hangs_evicts_nothing_and_is_a_failure() -> None:
    scene = tainted()
    set_role(scene, "pg-1", "unhealthy")
    scene.cluster.witnesses[PG].fail(1000)
    scene.run(HALF_DEADLINE + 5)
    assert (taints(scene), pods_on(scene)) == ([], ["pg"])
    assert (only(scene).result, sum_up_serving(only(scene))[0]) == (Result.KILLED, Served.NO)


def test_a_pod_that_no_budget_covers_any_more_stays_until_another_is_the_primary() -> None:
    scene = tainted()
    set_role(scene, "pg-1", "unhealthy")
    scene.run(60)
    assert pods_on(scene) == ["pg"]


def test_the_standbys_budget_holds_after_the_switchover() -> None:
    scene = tainted()
    standbys = {"cnpg.io/instanceRole": "replica"}
    scenarios.pdb(scene.cluster, "shop", "pg", match=standbys, min_available=2)
    set_role(scene, "pg-1", "replica")
    set_role(scene, "pg-2", "primary")
    scene.run(HALF_DEADLINE + 5)
    assert (taints(scene), pods_on(scene)) == ([], ["pg"])


def test_a_halt_returns_the_node_and_the_database_has_not_survived_anything() -> None:
    scene = tainted()
    scene.file.write(configured(WAITS, halted=True), "halted")
    scene.run(40)
    intent = only(scene)
    assert (taints(scene), intent.taken) == ([], {PG: ()})
    served, text = sum_up_serving(intent)
    assert served is Served.NOT_MEASURED
    assert "before the old primary was evicted" in text


def test_a_write_that_the_switchover_loses_ends_the_drain() -> None:
    scene = tainted()
    scene.cluster.witnesses[PG].lose(3)
    scene.run(20)
    assert (taints(scene), only(scene).shown.witnesses[PG].lost) == ([], 3)


@pytest.mark.parametrize(
    ("nodes", "instances"),
    [(["n1"], 1), (["n1", "n2"], 3), (["n1", "n1", "n2"], 3)],
    ids=["alone", "one is missing", "one shares the node"],
)
def test_the_node_is_spared_unless_all_standbys_run_elsewhere(
    nodes: list[str], instances: int
) -> None:
    scene, process = scene_of(WAITS, nodes=nodes, instances=instances)
    assert Code.NO_STANDBY in {reason.code for reason in process.attempt(policy="nodes").reasons}
    assert not taints(scene)


@pytest.mark.parametrize("has_budget", [True, False])
def test_a_budget_that_no_switchover_opens_still_spares_the_node(has_budget: bool) -> None:
    scene, process = scene_of(WAITS, has_budget=has_budget)
    scenarios.pdb(scene.cluster, "shop", "all", match={"cnpg.io/cluster": "pg"}, min_available=3)
    scene.run(2)
    assert process.attempt(policy="nodes").result == "skipped"


@pytest.mark.parametrize("change", ["standby", "witness", "primary", "veto", "budget"])
def test_the_database_is_checked_again_right_before_the_taint(change: str) -> None:
    def interfere() -> None:
        match change:
            case "standby":
                scenarios.set_pod_ready(scene.cluster, "shop", "pg-2", ready=False)
            case "witness":
                scene.cluster.witnesses[PG].safe = False
                process.network.pause(3)
            case "primary":
                set_role(scene, "pg-1", "replica")
            case "budget":
                standbys = {"cnpg.io/instanceRole": "replica"}
                scenarios.pdb(scene.cluster, "shop", "pg", match=standbys, min_available=2)
            case "veto":
                with scene.cluster.edit("pods", "shop", "pg-1") as item:
                    item["metadata"]["labels"]["chaosd.io/enabled"] = "false"

    hook = Hook(f"PATCH {LEDGER}", interfere, on_request=None)
    scene, process = scene_of(WAITS, through=hook)
    hook.arm(on_request=1)  # the reservation
    process.attempt(policy="nodes")
    assert (only(scene).steps[0].was_not_sent, taints(scene), only(scene).taken) == (True, [], {})


def test_without_the_opt_in_a_new_primary_stops_the_taint() -> None:
    hook = Hook(f"PATCH {LEDGER}", lambda: set_role(scene, "pg-1", "primary"), on_request=None)
    scene, process = scene_of(drains(), through=hook)
    set_role(scene, "pg-1", "replica")
    hook.arm(on_request=1)
    process.attempt(policy="nodes")
    assert (only(scene).steps[0].was_not_sent, taints(scene)) == (True, [])


@pytest.mark.parametrize("code", [Code.FORBIDDEN, Code.DISRUPTION_BUDGET, Code.NO_STANDBY])
def test_no_switchover_begins_that_is_unchecked_or_could_not_finish(code: Code) -> None:
    scene, process = scene_of(WAITS)
    if code is Code.FORBIDDEN:
        scene.fault(do="status", status=403, path="postgresql.cnpg.io")
    elif code is Code.DISRUPTION_BUDGET:
        standbys = {"cnpg.io/instanceRole": "replica"}
        scenarios.pdb(scene.cluster, "shop", "pg", match=standbys, min_available=2)
    else:
        scenarios.node(scene.cluster, "n5", zone="a")
        with scene.cluster.edit("nodes", "", "n2") as node:
            node["spec"]["unschedulable"] = True
    scene.run(2)
    assert code in {reason.code for reason in process.attempt(policy="nodes").reasons}
    assert not taints(scene)


def test_an_outage_that_begins_just_before_the_drain_gives_up_counts() -> None:
    scene = tainted()
    scene.run(HALF_DEADLINE - 15)
    scene.cluster.witnesses[PG].fail(100)
    scene.run(150)
    assert (only(scene).result, sum_up_serving(only(scene))[0]) == (Result.KILLED, Served.NO)


def test_the_next_leader_goes_on_waiting() -> None:
    scene, process = scene_of(WAITS, has_budget=False)
    process.attempt(policy="nodes")
    process.die()
    scene.process("b", without=("plan",)).start()
    scene.run(HALF_DEADLINE + 10)
    assert (taints(scene), pods_on(scene)) == ([], ["pg"])


@pytest.mark.parametrize("old_primary", ["demoted", "gone"])
def test_no_other_pod_is_evicted_during_the_switchover_since_it_may_be_the_operator(old_primary):
    scene, process = scene_of(WAITS)
    cluster = scene.cluster
    scenarios.custom(
        cluster, scenarios.custom_kind(cluster, "App", "x.example"), "shop", "operator"
    )
    owner = cluster.resources["apps.x.example"], cluster.get("apps.x.example", "shop", "operator")
    scenarios.pod(cluster, "shop", "operator-1", owner=owner, node_name="n1")
    scene.run(2)
    process.attempt(policy="nodes")
    scene.run(20)
    set_role(scene, "pg-1", "replica")
    if old_primary == "gone":
        cluster.remove("pods", "shop", "pg-1")
    scene.run(20)
    assert taints(scene)
    assert "operator" in pods_on(scene)
    set_role(scene, "pg-2", "primary")
    scene.run(40)
    assert pods_on(scene) == []


def test_an_empty_node_is_not_drained_while_its_database_has_no_primary() -> None:
    scene = tainted()
    scene.cluster.remove("pods", "shop", "pg-1")
    scene.run(HALF_DEADLINE + 5)
    assert (taints(scene), only(scene).result) == ([], Result.KILLED)
    assert "to finish the switchover" in only(scene).detail


def test_a_closed_budget_on_the_older_role_label_spares_the_node() -> None:
    scene, process = scene_of(WAITS)
    for name, role in (("pg-1", "primary"), ("pg-2", "replica"), ("pg-3", "replica")):
        with scene.cluster.edit("pods", "shop", name) as pod:
            pod["metadata"]["labels"]["role"] = role
    scenarios.pdb(scene.cluster, "shop", "old", match={"role": "replica"}, min_available=2)
    scene.run(2)
    reasons = process.attempt(policy="nodes").reasons
    assert Code.DISRUPTION_BUDGET in {reason.code for reason in reasons}
    assert not taints(scene)
