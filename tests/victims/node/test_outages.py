"""A drain foresees whom it takes down, and its result names that cause."""

import pytest
from msgspec.structs import replace

from chaosd.config.model import BudgetMode
from chaosd.evidence.assessment import assess_intent
from chaosd.evidence.fleet.progress import Progress
from chaosd.evidence.wording.account import tell_intent
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import Shown
from chaosd.review.events import build_events
from chaosd.sandbox.cluster import Cluster
from tests.support import scenarios
from tests.support.rollouts import PAY, add_rollout
from tests.support.scenes.cluster_side import cordon
from tests.support.scenes.drains import begun, drains
from tests.support.scenes.results import CHECKS
from tests.support.scenes.scene import configured, only

SINGLE, PAIR, GUARDED, LOOSE, SPREAD = (
    f"shop/Deployment/{name}" for name in ("single", "pair", "guarded", "loose", "spread")
)
DB = "shop/StatefulSet/db"
FORESEEN = {SINGLE: 1, PAIR: 2, LOOSE: 2, DB: 1, PAY: 2}


def crowded(cluster: Cluster) -> None:
    """Only ``spread`` has pods on other nodes than n1."""
    cordon(cluster)
    scenarios.node(cluster, "n1", zone="a", opt_in=True)
    for name, replicas in {"single": 1, "pair": 2, "guarded": 2, "loose": 2, "spread": 1}.items():
        scenarios.deployment(cluster, "shop", name, replicas)
    scenarios.pdb(cluster, "shop", "guarded", max_unavailable=1)
    scenarios.pdb(cluster, "shop", "loose", max_unavailable=2)
    scenarios.stateful_set(cluster, "shop", "db", 1)
    scenarios.daemon_set(cluster, "shop", "agent")
    add_rollout(cluster)
    scenarios.settle(cluster)
    for name in ("n2", "n3"):
        scenarios.node(cluster, name, zone="a")
    with cluster.edit("deployments.apps", "shop", "spread") as spread:
        spread["spec"]["replicas"] = 3


def drain(**fields: object) -> Intent:
    scene, process = begun(crowded, configured(drains(**fields)))
    process.attempt(policy="nodes")
    scene.run(120)
    return only(scene)


@pytest.fixture(scope="module")
def drained() -> Intent:
    return drain()


def measured(intent: Intent, workload: str, check: str = "failed") -> Intent:
    checks = dict.fromkeys(intent.taken, CHECKS["survived"]) | {workload: CHECKS[check]}
    return replace(intent, shown=Shown(checks=checks))


def test_a_dry_run_names_the_workloads_that_would_have_no_ready_pod() -> None:
    intent = drain(dry_run=True)
    assert intent.outages == FORESEEN
    forecast = f"would leave no Ready pod of {', '.join(sorted(FORESEEN))}"
    assert forecast in tell_intent(intent).cost
    assert tell_intent(intent).next_step.startswith("Next: before you set dryRun: false, check")
    assert "label it chaosd.io/enabled=false" in tell_intent(intent).next_step
    assert "whether it can have a pod on another node" in tell_intent(intent).next_step
    event = build_events(intent, verdict=False)[0].message
    assert "would leave 5 workloads without a Ready pod" in event
    assert "shop/" not in event


def test_a_budget_that_is_bypassed_keeps_no_pod() -> None:
    assert drain(dry_run=True, pdb=BudgetMode.BYPASS).outages == FORESEEN | {GUARDED: 2}


@pytest.mark.parametrize(
    ("workload", "cause", "step"),
    [
        (SINGLE, "Its only pod was on this node.", "Fix: run a second replica"),
        (PAIR, "Both of its pods were on this node.", "Fix: spread its pods over nodes"),
    ],
)
def test_the_result_names_the_cause(drained: Intent, workload: str, cause: str, step: str) -> None:
    intent = measured(drained, workload)
    for account in (tell_intent(intent), tell_intent(intent, workload)):
        assert cause in account.cost
        assert account.next_step.startswith(step)
    [in_report] = Progress([assess_intent(intent).workloads[workload]]).weaknesses("UTC")
    assert f"{in_report.said}.".endswith(cause)


def test_a_store_is_not_simply_told_to_scale(drained: Intent) -> None:
    [(_, weakness)] = assess_intent(measured(drained, DB)).weaknesses
    assert "set up replication first" in weakness.remedy


@pytest.mark.parametrize("check", ["survived", "recovered", "unmeasured"])
def test_a_forecast_alone_is_no_finding(drained: Intent, check: str) -> None:
    assessment = assess_intent(measured(drained, SINGLE, check))
    assert (assessment.failed_workloads, assessment.weaknesses) == ([], [])


def test_other_failures_are_not_blamed_on_the_node(drained: Intent) -> None:
    half_done = replace(drained, steps=(), took=drained.taken | {PAIR: drained.taken[PAIR][:1]})
    for intent, workload in (
        (drained, SPREAD),
        (drained, GUARDED),
        (half_done, PAIR),
        (replace(drained, incomplete=(SINGLE,)), SINGLE),
    ):
        assessed = assess_intent(measured(intent, workload)).workloads[workload]
        assert (assessed.failed, assessed.failure_code) == (True, "notServed")
