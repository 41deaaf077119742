"""A budget drill evicts as many pods as the budget allows, and never more."""

from collections.abc import Callable
from dataclasses import replace
from typing import Any

import pytest

from chaosd.config.model import BudgetMode, Configuration, Limits
from chaosd.history.records import Kill
from chaosd.ledger.ledger import Result, StepState, Verdict
from chaosd.reasons import Code
from chaosd.sandbox.cluster import Cluster
from tests.support import scenarios
from tests.support.scenes import troubles as on
from tests.support.scenes.process import Hook, Process, die
from tests.support.scenes.scene import LEDGER, Scene, codes, configured, only, policy

DRILL = policy(pdb=BudgetMode.EXERCISE)
EVICTION = "/eviction "


def shop(cluster: Cluster) -> None:
    """Two of five pods may go."""
    scenarios.deployment(cluster, "shop", "web", 5, opt_in=True)
    scenarios.pdb(cluster, "shop", "web", min_available=3)


def scene_of(
    fill: Callable[[Cluster], None] = shop, config: Configuration | None = None, **options: Any
) -> tuple[Scene, Process]:
    scene = Scene(config or configured(DRILL), fill)
    return scene, scene.leader(**options)


def test_all_pods_that_the_budget_allows_are_evicted_together() -> None:
    """One action, a step for each pod. Its history knows them all, and the limits count them."""
    limits = Limits(per_hour=3, concurrent=1)
    scene, process = scene_of(config=configured(DRILL, limits=limits))
    pods = {f"shop/{pod['metadata']['name']}" for pod in scene.cluster.all("pods", "shop")}
    assert process.attempt().result == "begun"
    scene.run(30)
    intent, gone = only(scene), scene.victims()
    assert len(gone) == 2
    assert pods.issuperset(gone)
    assert [removal.by for removal in scene.sandbox.removals()] == ["eviction"] * 2
    assert [step.state for step in intent.steps] == [StepState.KILLED] * 2
    assert (intent.result, intent.verdict) == (Result.KILLED, Verdict.RECOVERED)
    assert intent.seen == "with 2 of 5 pods gone, as its budget allows, it held"
    kill = Kill.of(intent)
    assert kill
    assert [kill.victim, *(f"shop/{pod}" for pod in kill.others[on.WEB])] == gone
    assert kill.workloads == (on.WEB,)
    assert Code.LIMIT_PER_HOUR in codes(process.attempt())
    assert len(scene.victims()) == 2


# ------------------------------------------------------------------ all, or nothing


def budget(**fields: Any) -> Callable[[Cluster], None]:
    def fill(cluster: Cluster) -> None:
        scenarios.deployment(cluster, "shop", "web", 5, opt_in=True)
        scenarios.pdb(cluster, "shop", "web", **fields)

    return fill


def shared(cluster: Cluster) -> None:
    scenarios.deployment(cluster, "shop", "web", 5, opt_in=True)
    scenarios.deployment(cluster, "shop", "shy", 2)
    scenarios.pdb(cluster, "shop", "all", match={}, min_available=3)
    with cluster.edit("poddisruptionbudgets.policy", "shop", "all") as item:
        item["spec"]["selector"] = {}


def two(cluster: Cluster) -> None:
    shop(cluster)
    scenarios.pdb(cluster, "shop", "also", match={"app": "web"}, min_available=1)


def mostly_vetoed(cluster: Cluster) -> None:
    shop(cluster)
    scenarios.settle(cluster)
    for pod in cluster.all("pods", "shop")[1:]:
        with cluster.edit("pods", "shop", pod["metadata"]["name"]) as item:
            item["metadata"]["labels"]["chaosd.io/enabled"] = "false"


@pytest.mark.parametrize(
    ("fill", "why"),
    [
        (budget(min_available=5), "needs 5 healthy pods and has 5 currently"),
        (budget(max_unavailable="100%"), "lets all 5 pods go at once"),
        (on.web(5, opt_in=True), "no PodDisruptionBudget covers it"),
        (shared, "covers 7 pods, and the workload wants 5: give it its own budget"),
        (two, "the Eviction API takes one at most"),
        (mostly_vetoed, "lets 2 pods go at once, and only 1 may be killed"),
    ],
)
def test_a_budget_that_cannot_be_exercised(fill: Callable[[Cluster], None], why: str) -> None:
    """Nothing is begun, and the reason can be read."""
    scene, process = scene_of(fill)
    assert why in str([str(reason) for reason in process.attempt().reasons])
    assert (scene.victims(), list(scene.ledger().all_intents())) == ([], [])


def test_a_job_that_could_lose_one_pod_but_not_two() -> None:
    """Each eviction counts against its backoffLimit."""

    def fill(cluster: Cluster) -> None:
        scenarios.job(cluster, "shop", "web", parallelism=5, completions=5, opt_in=True)
        with cluster.edit("jobs.batch", "shop", "web") as job:
            job["spec"]["backoffLimit"] = 1
        scenarios.pdb(cluster, "shop", "web", min_available=3)

    jobs = replace(DRILL, select=replace(DRILL.select, kinds=("Job",)))
    scene, process = scene_of(fill, configured(jobs))
    assert Code.JOB_WOULD_FAIL in codes(process.attempt())
    assert scene.victims() == []


def test_a_limit_below_the_budget() -> None:
    """It is asked for both pods before the first one goes."""
    scene, process = scene_of(config=configured(DRILL, limits=Limits(per_hour=1)))
    assert Code.LIMIT_PER_HOUR in codes(process.attempt())
    assert scene.victims() == []


# ------------------------------------------------------------------ it ends in the middle


def test_the_drill_stops_when_the_remaining_pods_fail() -> None:
    """Once the first pod is gone two more break: the budget refuses the second eviction, and the
    workload has failed before its deadline."""
    hook = Hook(EVICTION, lambda: None, on_request=2)
    scene, process = scene_of(through=hook)

    def overload() -> None:
        scene.settle()
        ready = sorted(pod["metadata"]["name"] for pod in scene.cluster.all("pods", "shop"))
        for name in ready[-3:]:
            scenarios.set_pod_ready(scene.cluster, "shop", name, ready=False)
        scene.settle()

    hook.do = overload
    process.attempt()
    scene.run(10)
    intent = only(scene)
    assert len(scene.victims()) == 1
    assert [step.state for step in intent.steps] == [StepState.KILLED, StepState.REFUSED]
    assert intent.verdict is Verdict.NOT_RECOVERED
    assert "with 1 of 5 pods gone, as its budget allows, only 2 healthy ones" in intent.seen


def vetoed(scene: Scene, process: Process) -> None:
    with scene.cluster.edit("namespaces", "", "shop") as item:
        item["metadata"].setdefault("labels", {})["chaosd.io/enabled"] = "false"


def respects(scene: Scene, process: Process) -> None:
    scene.file.write(configured(policy()), "second")


def selects_others(scene: Scene, process: Process) -> None:
    others = replace(DRILL, select=replace(DRILL.select, namespaces=("test",)))
    scene.file.write(configured(others), "second")
    process.step("reload")


def no_budget(scene: Scene, process: Process) -> None:
    scene.cluster.remove("poddisruptionbudgets.policy", "shop", "web")


@pytest.mark.parametrize(
    "change", [on.halted, on.annotated, vetoed, respects, selects_others, no_budget]
)
def test_a_veto_or_halt_stops_the_drill(change: Callable[[Scene, Process], None]) -> None:
    """Everything is asked again before each pod."""
    scene, process = scene_of()
    process.attempt()
    change(scene, process)
    scene.run(30)
    assert len(scene.victims()) == 1
    assert only(scene).verdict is Verdict.RECOVERED


def test_a_change_of_its_spec_ends_the_drill() -> None:
    """A rollout or a scaling moves pods, too, and the verdict would say nothing of the budget."""
    scene, process = scene_of()
    process.attempt()
    with scene.cluster.edit("deployments.apps", "shop", "web") as item:
        item["metadata"]["generation"] += 1
        item["spec"]["replicas"] = 6
    scene.run(60)
    assert len(only(scene).steps) == 1
    assert only(scene).detail == "it was scaled from 5 to 6 pods"


@pytest.mark.parametrize(
    ("where", "nth"),
    [(EVICTION, 1), (EVICTION, 2), *((f"PATCH {LEDGER}", nth) for nth in range(2, 7))],
)
def test_the_leader_dies_in_the_middle(where: str, nth: int) -> None:
    """The next one goes on or ends it: never more pods than the budget let go at the beginning."""
    hook = Hook(where, die, on_request=None)
    scene, process = scene_of(through=hook)
    hook.arm(on_request=nth)
    process.live("web", 5)
    scene.process("b").start()
    scene.run(90)
    intent = only(scene)
    killed = sum(step.state is StepState.KILLED for step in intent.steps)
    unclear = sum(step.state is StepState.UNCLEAR for step in intent.steps)
    assert len(scene.victims()) == killed + unclear <= 2
    assert intent.closed_at
    assert (intent.verdict is Verdict.RECOVERED) is (killed > 0)
