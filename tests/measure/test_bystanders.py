"""Which other workloads a kill hurt, and how often flapping is mistaken for that."""

import random
from collections.abc import Callable
from datetime import timedelta
from typing import Any

import pytest

from chaosd.config.model import Select
from chaosd.evidence.cascades import Cascades
from chaosd.evidence.wording.findings.bystanders import describe_bystanders
from chaosd.history.records import Kill
from chaosd.ledger.shown import Bystanders
from chaosd.measure.aftermath.bystanders import MAX_NAMESPACES, MAX_PODS
from chaosd.sandbox import health
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.pods import Timings
from chaosd.sandbox.scenarios import add
from chaosd.schedule.times import EVERY_WORKLOAD, Slot
from tests.measure.aftermath import SELDOM, measuring
from tests.support import scenarios
from tests.support.scenes import drains
from tests.support.scenes.process import Process
from tests.support.scenes.scene import Scene, configured, only, policy

DB = "shop/Deployment/db"
API = "shop/Deployment/api"
PROBE = {"httpGet": {"port": 80}, "periodSeconds": 1, "failureThreshold": 1}


def dependent(cluster: Cluster, namespace: str = "shop", probe: str = "liveness") -> None:
    needs = health.LIVENESS_NEEDS if probe == "liveness" else health.READINESS_NEEDS
    scenarios.deployment(
        cluster,
        namespace,
        "api",
        pod_annotations={needs: "shop/db", health.NEEDS_REPLICAS: "2"},
        container={f"{probe}Probe": PROBE},
        stop_seconds=0,
    )


def shop(more: Callable[[Cluster], object] = lambda _: None, **settings: Any) -> Scene:
    def fill(cluster: Cluster) -> None:
        scenarios.deployment(cluster, "shop", "db", 2, opt_in=True)
        scenarios.stateful_set(cluster, "shop", "quiet", 2, opt_in=True)
        more(cluster)

    select = Select(min_age=timedelta(0), names="^db$")
    policies = policy(schedule=SELDOM, select=select), policy("other", schedule=SELDOM)
    return Scene(configured(*policies, **settings), fill, Timings())


def kill(scene: Scene, process: Process | None = None) -> Bystanders:
    assert (process or measuring(scene)).attempt().result == "killed"
    scene.run(50)
    return measured(scene)


def measured(scene: Scene) -> Bystanders:
    kills = (intent for intent in scene.ledger().all_intents() if intent.workload == DB)
    bystanders = max(kills, key=lambda intent: intent.reserved_at).shown.bystanders
    assert bystanders is not None
    return bystanders


def flap(scene: Scene, at: float, seconds: float = 2) -> None:
    for when, ready in ((at, False), (at + seconds, True)):
        scene.at(when, lambda r=ready: scenarios.set_pod_ready(scene.cluster, "shop", "quiet-0", r))  # type: ignore[misc]


@pytest.mark.parametrize("probe", ["liveness", "readiness"])
def test_a_dependent_is_named_and_its_quiet_neighbour_is_not(probe: str) -> None:
    bystanders = kill(shop(lambda cluster: dependent(cluster, probe=probe)))
    (hurt,) = bystanders.hurt
    assert (hurt.workload, bool(hurt.restarts)) == (API, probe == "liveness")
    assert (bystanders.watched, bystanders.why) == (2, None)


def test_a_pod_that_was_unstable_before_is_left_out() -> None:
    scene = shop()
    flap(scene, 1)
    flap(scene, 25)
    scene.run(20)
    bystanders = kill(scene)
    assert (bystanders.hurt, bystanders.namespaces) == ((), ("shop",))  # its other pod was calm


@pytest.mark.parametrize("change", ["nothing", "scale", "image", "kill"])
def test_rollouts_scaling_and_other_kills_are_left_out(change: str) -> None:
    scene = shop()
    process = measuring(scene)
    process.attempt()
    if change == "kill":
        assert process.attempt(policy="other", workload="shop/StatefulSet/quiet").result == "killed"
    elif change == "scale":
        with scene.cluster.edit("statefulsets.apps", "shop", "quiet") as item:
            item["spec"]["replicas"] = 3
    elif change == "image":
        with scene.cluster.edit("pods", "shop", "quiet-1") as item:
            item["spec"]["containers"][0]["image"] = "quiet:2"
    flap(scene, 20)
    scene.run(50)
    assert len(measured(scene).hurt) == (change == "nothing")
    assert measured(scene).namespaces == (("shop",) if change in ("nothing", "kill") else ())


def test_only_namespaces_that_opted_in_are_read_besides_the_victims() -> None:
    def more(cluster: Cluster) -> None:
        scenarios.namespace(cluster, "open", opt_in=True)
        dependent(cluster, "open")
        dependent(cluster, "private")

    bystanders = kill(shop(more))
    assert [hurt.workload for hurt in bystanders.hurt] == ["open/Deployment/api"]
    assert bystanders.namespaces == ("open", "shop")


def test_the_limit_of_namespaces_is_stated() -> None:
    def more(cluster: Cluster) -> None:
        for number in range(MAX_NAMESPACES):
            scenarios.namespace(cluster, f"team-{number:02}", opt_in=True)
            scenarios.deployment(cluster, f"team-{number:02}", "web")

    bystanders = kill(shop(more))
    assert bystanders.watched == MAX_NAMESPACES
    assert "only 20 namespaces are watched" in describe_bystanders(bystanders)


def test_the_limit_of_pods_is_stated() -> None:
    scene = shop(lambda cluster: scenarios.namespace(cluster, "large", opt_in=True))
    process = measuring(scene)
    scene.sandbox.controllers.close()  # these pods need only be listed
    for number in range(MAX_PODS):
        add(scene.cluster, "pods", "large", f"pod-{number}", {"spec": {}})
    process.attempt()
    skip(scene, process, 95)
    bystanders = measured(scene)
    assert bystanders.watched == 1
    assert bystanders.why == "the limit of 2,000 pods was reached in namespace large"


@pytest.mark.parametrize("at", [0, 20], ids=["before", "after"])
@pytest.mark.parametrize("status", [403, 500])
def test_an_unreadable_namespace_is_not_measured(at: int, status: int) -> None:
    def more(cluster: Cluster) -> None:
        scenarios.namespace(cluster, "open", opt_in=True)
        dependent(cluster, "open")

    scene = shop(more)
    scene.at(at, lambda: scene.fault(do="status", status=status, path="/open/pods", count=1))
    scene.run(0)
    assert "not measured (namespace open " in describe_bystanders(kill(scene))


def test_a_new_daemon_says_that_it_did_not_measure() -> None:
    scene = shop(dependent)
    process = measuring(scene)
    process.attempt()
    process.stop()
    measuring(scene, "b")
    scene.run(50)
    assert describe_bystanders(measured(scene)).startswith("Other workloads were not measured")


def test_a_result_that_could_not_be_written_is_written_later() -> None:
    scene = shop(dependent)
    scene.at(
        20, lambda: scene.fault(do="status", status=403, verbs=("patch",), path="-ledger", count=1)
    )
    assert [hurt.workload for hurt in kill(scene).hurt] == [API]


def test_a_pod_on_the_rebooted_node_is_not_a_bystander() -> None:
    """Its DaemonSet pod restarts. A workload on another node is watched, in the same namespace."""

    def fill(cluster: Cluster) -> None:
        drains.with_helpers(cluster)
        scenarios.stateful_set(cluster, "shop", "quiet", pod_spec={"nodeName": "n2"})

    scene = Scene(drains.reboots(), fill)
    flap(scene, 20)
    measuring(scene).attempt(policy="nodes")
    scene.run(150)
    intent = only(scene)
    assert intent.machine_struck
    assert intent.shown.bystanders is not None
    assert [hurt.workload for hurt in intent.shown.bystanders.hurt] == ["shop/StatefulSet/quiet"]


FLAPS = {"minutes": 240, "quarter": 900, "hourly": 3600, "daily": 86_400}


def flapping(cluster: Cluster) -> None:
    """Neighbours that flap at random, each by readiness and by restarts, and a real dependent."""
    dependent(cluster)
    for name, seconds in FLAPS.items():
        for by in ("readiness", "restart"):
            flaps = {health.FLAP_EVERY: str(seconds), health.FLAP_BY: by}
            scenarios.deployment(cluster, "shop", f"{name}-{by}", pod_annotations=flaps)


def skip(scene: Scene, process: Process, seconds: float) -> None:
    """Let the clock jump, and the daemon catch up."""
    scene.clock.advance(seconds)
    scene.settle()
    process.step("lead", "observe", "aftermath")


@pytest.mark.slow
def test_placebo_runs_among_flapping_neighbours_report_hardly_any_weakness() -> None:
    scene = shop(flapping)
    process = measuring(scene)
    chance = random.Random(1)
    for _ in range(300):
        skip(scene, process, chance.uniform(600, 3600))
        slot = Slot("web", EVERY_WORKLOAD, scene.now(), placebo=True)
        process.process.timetable.attempts.run(slot, slot.action_id(0))
        skip(scene, process, 60)
    cascades = scene.ledger().placebos.cascades
    assert cascades.runs == 300
    assert cascades.coincidences > 100
    assert cascades.accused <= 3


def test_among_the_same_neighbours_a_dependent_is_a_weakness_from_the_second_kill() -> None:
    scene = shop(flapping)
    process = measuring(scene)
    weak = []
    for _ in range(2):
        kill(scene, process)
        cascades = Cascades()
        for intent in scene.ledger().all_intents():
            cascades.note(Kill.of(intent) or pytest.fail("no kill"))
        weak.append(list(cascades.weaknesses()))
        assert (API in cascades.coincidences()) is (API not in weak[-1])
        skip(scene, process, 3600)
    assert weak == [[], [API]]
    assert "hurtsOthers 1" in process.attempt().reasons[0].detail
    (weakness,) = cascades.weaknesses()[API]
    assert f"restarted at the same time as 2 of 2 evictions in {DB}" in weakness.said
    assert f"liveness probe calls {DB}" in weakness.remedy
