"""A node is drained, held and put back, whoever leads meanwhile."""

from collections.abc import Callable
from datetime import timedelta

import pytest

from chaosd.config.model import BudgetMode, Limits
from chaosd.ledger.ledger import Result, StepAction, StepState, Verdict
from chaosd.reasons import Code
from chaosd.sandbox.cluster import Cluster
from tests.support import scenarios
from tests.support.scenes.cluster_side import cordon
from tests.support.scenes.drains import HOLD, begun, drains, pods_on, shop, taints
from tests.support.scenes.scene import codes, configured, only

N1 = "Node/n1"


def test_a_drain_taints_evicts_holds_and_restores_the_node() -> None:
    """The DaemonSet's pod stays, the others go one by one, and after the hold the node is as it
    was."""
    scene, process = begun()
    before = scene.cluster.get("nodes", "", "n1")
    assert pods_on(scene) == ["agent", "db", "web", "web"]
    ended = process.attempt(policy="nodes")
    assert ended.intent is not None, ended
    assert taints(scene) == [ended.intent.id]
    scene.run(20)
    intent = only(scene)
    assert pods_on(scene) == ["agent"]
    assert [step.action for step in intent.steps] == [StepAction.TAINT] + [StepAction.EVICT] * 3
    assert {step.state for step in intent.steps[1:]} == {StepState.KILLED}
    assert (intent.result, intent.verdict) == (Result.KILLED, None)
    assert taints(scene) == [intent.id]
    scene.run(HOLD + 10)
    assert taints(scene) == []
    assert only(scene).verdict is Verdict.RECOVERED
    after = scene.cluster.get("nodes", "", "n1")
    assert before is not None
    assert after is not None
    assert {**after["spec"], "taints": []} == {**before["spec"], "taints": []}
    assert after["metadata"].get("annotations", {}) == before["metadata"].get("annotations", {})


def test_a_drain_counts_once_and_starts_cooldowns_for_its_workloads() -> None:
    """One an hour is one drain; the workloads that lost pods have their cooldown."""
    cool = drains(cooldown=timedelta(hours=1))
    scene, process = begun(configuration=configured(cool, limits=Limits(per_hour=1, concurrent=1)))
    process.attempt(policy="nodes")
    scene.run(HOLD + 40)
    assert only(scene).verdict is Verdict.RECOVERED
    assert codes(process.attempt(policy="nodes")) >= {Code.LIMIT_PER_HOUR}
    ledger = scene.ledger()
    for name in ("shop/Deployment/web", "shop/StatefulSet/db", N1):
        kill = ledger.last_kill(name, dry_run=False)
        assert kill is not None, name
        assert kill.healed >= 0


def test_a_dry_run_changes_nothing() -> None:
    """The node keeps its pods and gets no taint."""
    scene, process = begun(configuration=configured(drains(dry_run=True)))
    ended = process.attempt(policy="nodes")
    assert ended.result == "dryRun", ended
    scene.run(60)
    assert (taints(scene), pods_on(scene)) == ([], ["agent", "db", "web", "web"])


def test_a_pod_that_is_not_ready_leaves_as_its_budget_says() -> None:
    """The Eviction API lets it go, however little the budget allows."""

    def fill(cluster: Cluster) -> None:
        shop(cluster)
        scenarios.pdb(cluster, "shop", "db", min_available=1)
        with cluster.edit("poddisruptionbudgets.policy", "shop", "db") as budget:
            budget["spec"]["unhealthyPodEvictionPolicy"] = "AlwaysAllow"
        scenarios.set_pod_ready(cluster, "shop", "db-0", ready=False)

    scene, process = begun(fill)
    ended = process.attempt(policy="nodes")
    assert ended.intent is not None, ended
    scene.run(20)
    assert pods_on(scene) == ["agent"]


# ------------------------------------------------------------------ not begun


def bare_pod(cluster: Cluster) -> None:
    shop(cluster)
    scenarios.pod(cluster, "shop", "alone", node_name="n1")


def tight_budget(cluster: Cluster) -> None:
    shop(cluster)
    scenarios.pdb(cluster, "shop", "db", min_available=1)


def vetoed_pod(cluster: Cluster) -> None:
    shop(cluster)
    for pod in cluster.all("pods"):
        if pod["metadata"]["name"].startswith("db"):
            with cluster.edit("pods", "shop", pod["metadata"]["name"]) as item:
                item["metadata"]["labels"]["chaosd.io/enabled"] = "false"


def vetoed_namespace(cluster: Cluster) -> None:
    shop(cluster)
    with cluster.edit("namespaces", "", "shop") as item:
        item["metadata"].setdefault("labels", {})["chaosd.io/enabled"] = "false"


def vetoed_workload(cluster: Cluster) -> None:
    shop(cluster)
    with cluster.edit("deployments.apps", "shop", "web") as item:
        item["metadata"].setdefault("labels", {})["chaosd.io/enabled"] = "False"


def no_room(cluster: Cluster) -> None:
    shop(cluster)
    for name in ("n2", "n3", "n4"):
        with cluster.edit("nodes", "", name) as item:
            item["status"]["allocatable"]["pods"] = "1"


def cordoned(cluster: Cluster) -> None:
    shop(cluster)
    cordon(cluster, "n1")


@pytest.mark.parametrize(
    ("fill", "code"),
    [
        (bare_pod, Code.NO_CONTROLLER),
        (tight_budget, Code.DISRUPTION_BUDGET),
        (vetoed_pod, Code.VETOED),
        (vetoed_namespace, Code.VETOED),
        (vetoed_workload, Code.VETOED),
        (no_room, Code.NO_CAPACITY),
        (cordoned, Code.NO_CANDIDATE),
    ],
)
def test_a_drain_that_could_not_finish_does_not_start(
    fill: Callable[[Cluster], None], code: Code
) -> None:
    """Nothing is written, and the reason can be read."""
    scene, process = begun(fill)
    ended = process.attempt(policy="nodes")
    assert code in codes(ended), ended
    assert (taints(scene), list(scene.ledger().all_intents())) == ([], [])


# ------------------------------------------------------------------ budgets on the way


def test_refused_evictions_are_retried_until_the_drain_ends() -> None:
    """Half of the deadline is for evictions; then the node is put back without a hold, since
    nothing is to be learned from one that still serves, and what was evicted counts."""
    scene, process = begun()
    process.attempt(policy="nodes")
    scene.fault(do="status", status=429, path="/pods/db-0/eviction$")
    scene.run(125)
    intent = only(scene)
    assert pods_on(scene) == ["agent", "db"]
    assert intent.result is Result.KILLED
    assert intent.detail.startswith("not drained in time: 1 pod left; shop/db-0: ")
    assert "429" in intent.detail
    refused = [step for step in intent.steps if step.state is StepState.REFUSED]
    assert len(refused) == 1
    assert taints(scene) == []


def test_a_workload_that_lost_no_pod_is_not_judged() -> None:
    """It broke by itself, and the drain never got its pod."""
    scene, process = begun()
    process.attempt(policy="nodes")
    scene.fault(do="status", status=429, path="/pods/db-0/eviction$")
    scene.run(20)
    scenarios.set_pod_ready(scene.cluster, "shop", "db-0", ready=False)
    scene.run(240)
    assert pods_on(scene) == ["agent", "db"]
    assert only(scene).verdict is Verdict.RECOVERED


@pytest.mark.slow
def test_a_workload_that_was_broken_before_is_not_blamed_on_the_drain() -> None:
    """One of its pods, on another node, isn't Ready before or after."""

    def fill(cluster: Cluster) -> None:
        shop(cluster)
        scenarios.deployment(cluster, "shop", "sick", 4)

    scene, process = begun(fill)
    assert "sick" in pods_on(scene)
    pods = (pod for pod in scene.cluster.all("pods") if pod["spec"]["nodeName"] == "n2")
    name = next(name for pod in pods if (name := pod["metadata"]["name"]).startswith("sick"))
    scenarios.set_pod_ready(scene.cluster, "shop", name, ready=False)
    scene.run(10)
    process.attempt(policy="nodes")
    scene.run(260)
    assert only(scene).verdict is Verdict.INCONCLUSIVE
    assert only(scene).seen == "shop/Deployment/sick was not fully Ready before, either"


def test_bypass_deletes_instead_of_evicting() -> None:
    """A budget that allows nothing does not keep a policy that bypasses budgets."""
    scene, process = begun(tight_budget, configuration=configured(drains(pdb=BudgetMode.BYPASS)))
    process.attempt(policy="nodes")
    scene.run(30)
    assert pods_on(scene) == ["agent"]
    assert {step.action for step in only(scene).steps[1:]} == {StepAction.DELETE}


# ------------------------------------------------------------------ crashes and other leaders
