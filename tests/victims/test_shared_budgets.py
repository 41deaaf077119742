"""Two of chaosd's own kills never add up to more than a shared budget allows."""

from collections.abc import Callable
from dataclasses import replace
from datetime import timedelta

import pytest

from chaosd.config.model import Action, BudgetMode, Policy, Select
from chaosd.config.take import Take
from chaosd.ledger.ledger import Result, Verdict
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.pods import Timings
from tests.support import scenarios
from tests.support.consent import TO_LOST_JOBS
from tests.support.scenes.cluster_side import cordon
from tests.support.scenes.drains import drains
from tests.support.scenes.helper_side import HELPER, HELPERS, helpers, lost
from tests.support.scenes.process import Hook, Process
from tests.support.scenes.scene import LEDGER, Scene, configured, only, policy

SLOW = Timings(schedule=(0, 0), start=(20, 20), stop=(2, 2))
BUDGET = ("poddisruptionbudgets.policy", "shop", "both")
WEB = Select(min_age=timedelta(0), names="web")
CART = Select(min_age=timedelta(0), names="cart")
CRASH = policy("first", action=Action.CRASH, select=WEB)
FREEZE = replace(CRASH, action=Action.FREEZE, hold=timedelta(seconds=15))
DELETE = policy("first", pdb=BudgetMode.BYPASS, select=WEB)
REBOOT = replace(drains(action=Action.REBOOT, pdb=BudgetMode.BYPASS), name="first")
EVICT = policy("second", select=CART)


def shop(allowed: int) -> Callable[[Cluster], None]:
    """web has one pod on node web, cart three on node cart. One budget covers all four."""

    def fill(cluster: Cluster) -> None:
        scenarios.namespace(cluster, HELPERS)
        for name, replicas in (("web", 1), ("cart", 3)):
            cordon(cluster)
            scenarios.node(cluster, name, opt_in=True)
            labels = {"team": "shop"}
            scenarios.deployment(
                cluster,
                "shop",
                name,
                replicas,
                opt_in=True,
                pod_labels=labels,
                annotations=TO_LOST_JOBS,
            )
            scenarios.settle(cluster)
        with cluster.edit("nodes", "", "web") as node:
            node["spec"]["unschedulable"] = False
        scenarios.node(cluster, "spare")
        scenarios.pdb(cluster, "shop", "both", match=labels, min_available=4 - allowed)

    return fill


def after(first: Policy, second: Policy, allowed: int = 1) -> tuple[Scene, Process]:
    """``first`` has killed web's pod, and the budget's status is still the one from before."""
    first = replace(first, select=replace(WEB, min_replicas=1))
    scene = Scene(configured(first, second, helper=HELPER), shop(allowed), SLOW)
    process = scene.leader()
    budget = scene.cluster.get(*BUDGET)
    assert budget is not None
    process.attempt(policy="first")
    while only(scene).unsettled:
        scene.run(0.5)
    assert only(scene).result is Result.KILLED
    with scene.cluster.edit(*BUDGET) as item:
        item["status"] = dict(budget["status"])
    return scene, process


@pytest.mark.parametrize(
    ("first", "second"),
    [
        (CRASH, replace(EVICT, action=Action.CRASH)),
        (CRASH, replace(FREEZE, name="second", select=CART)),
        (CRASH, EVICT),
        (CRASH, replace(drains(select=CART), name="second")),
        (FREEZE, EVICT),
        (DELETE, EVICT),
        (REBOOT, EVICT),
    ],
)
def test_a_kill_that_the_budget_does_not_show_yet_uses_it_up(first: Policy, second: Policy) -> None:
    scene, process = after(first, second)
    assert "may not show the kill of web-" in str(process.attempt(policy="second").reasons)
    assert only(scene).policy == "first"


def test_the_budget_is_free_again_after_the_recovery() -> None:
    scene, process = after(FREEZE, EVICT)
    scene.run(40)
    assert only(scene).verdict is Verdict.RECOVERED
    assert process.attempt(policy="second").result == "killed"


@pytest.mark.parametrize(
    ("second", "allowed"), [(EVICT, 2), (replace(EVICT, pdb=BudgetMode.BYPASS), 1)]
)
def test_a_second_kill_goes_ahead_within_the_budget_or_by_bypass(
    second: Policy, allowed: int
) -> None:
    _, process = after(CRASH, second, allowed)
    assert process.attempt(policy="second").result == "killed"


@pytest.mark.parametrize(
    ("mode", "why"),
    [(BudgetMode.RESPECT, "lets only 1 pod go"), (BudgetMode.BYPASS, "outageNotAllowed")],
)
def test_take_gets_only_what_is_left_of_the_budget(mode: BudgetMode, why: str) -> None:
    scene, process = after(CRASH, replace(EVICT, take=Take(2), pdb=mode), allowed=2)
    assert why in str(process.attempt(policy="second").reasons)
    assert lost(scene) == []


def test_a_drain_evicts_only_what_is_left_of_the_budget() -> None:
    scene, process = after(FREEZE, replace(drains(select=CART), name="second"), allowed=2)
    process.attempt(policy="second")
    scene.run(10)
    assert len(lost(scene)) == 1


def test_a_drain_sees_a_freeze_that_began_after_it_had_planned_its_evictions() -> None:
    def freeze() -> None:
        assert len(lost(scene)) == 1
        assert process.attempt(policy="first").intent is not None

    first = replace(FREEZE, select=replace(WEB, min_replicas=1))
    scene = Scene(configured(first, drains(select=CART), helper=HELPER), shop(2), SLOW)
    hook = Hook("/namespaces/shop/events ", freeze)  # which follows the first eviction
    process = scene.leader(through=hook)
    process.attempt(policy="nodes")
    scene.run(10)
    assert (hook.left, len(lost(scene))) == (0, 1)


def test_a_kill_holds_only_its_own_workload() -> None:
    """A budget can cover thousands of workloads, and their names would fill the ledger."""
    scene, _ = after(FREEZE, EVICT)
    assert only(scene).keys == ("shop/Deployment/web",)


def test_a_crash_reads_the_budget_again_once_it_is_reserved() -> None:
    """A drain can evict a pod between the draw and the reservation."""

    def use_up() -> None:
        with scene.cluster.edit(*BUDGET) as budget:
            budget["status"]["disruptionsAllowed"] = 0

    scene = Scene(configured(replace(CRASH, select=CART), helper=HELPER), shop(1), SLOW)
    hook = Hook(f"PATCH {LEDGER}", use_up, on_request=None)
    process = scene.leader(through=hook)
    hook.arm(on_request=1)  # the reservation
    process.attempt(policy="first")
    assert (only(scene).steps[0].was_not_sent, helpers(scene)) == (True, [])
