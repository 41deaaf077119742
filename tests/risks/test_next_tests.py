"""What the report says of a workload's next test is what an attempt then does."""

from collections.abc import Callable
from datetime import timedelta
from random import Random
from typing import Any, NamedTuple

import msgspec
import pytest

from chaosd.config.model import Action, BudgetMode, LeaderKeys, Select, TargetKind
from chaosd.daemon.explain import explain
from chaosd.evidence.fleet.judged_workload import Judgement
from chaosd.evidence.fleet.report import Evidence
from chaosd.history.answer import Place
from chaosd.k8s.selector import Selector
from chaosd.ledger.failing_checks import with_failure
from chaosd.ledger.rules import note_forgiven
from chaosd.ledger.shown import Method, Served, ServiceCheck, Shown
from chaosd.ledger.witness_rules import forgive_loss
from chaosd.outputs.pages.matrix import Selection, lay_out
from chaosd.risks.evidence import read_evidence
from chaosd.risks.next_tests import Inquiry
from chaosd.schedule.times import Every
from tests.outputs.rendering import shown
from tests.support import scenarios
from tests.support.consent import TO_LOST_DATA, TO_OUTAGE, consent
from tests.support.scenes import witnesses
from tests.support.scenes.cluster_side import NAMESPACE, connection
from tests.support.scenes.partial_drains import deploys, on_n1
from tests.support.scenes.process import Process
from tests.support.scenes.scene import Scene, configured, policy

SELDOM = Every(timedelta(days=300))
EVICT = policy(schedule=SELDOM, draw="evidence")
FAILED = ServiceCheck(Served.NO, "app", Method.CONNECTIONS, 240, 198, 20)
WITHDRAWN = "bitnami/nginx:1.27.0"
LABEL = "chaosd.io/enabled"

type Do = Callable[[Scene, str], object]


def name_of(scene: Scene, namespace: str) -> str:
    is_set = scene.cluster.get("statefulsets.apps", namespace, "app")
    return f"{namespace}/{'StatefulSet' if is_set else 'Deployment'}/app"


def edit(change: Callable[[dict[str, Any]], object]) -> Do:
    def apply(scene: Scene, namespace: str) -> None:
        kind = name_of(scene, namespace).split("/")[1]
        with scene.cluster.edit(f"{kind.lower()}s.apps", namespace, "app") as item:
            change(item)

    return apply


def annotate(notes: dict[str, str]) -> Do:
    return lambda scene, namespace: consent(scene.cluster, name_of(scene, namespace), notes)


def deployment(replicas: int = 2, **options: Any) -> Do:
    options = {"opt_in": True, **options}
    return lambda scene, ns: scenarios.deployment(scene.cluster, ns, "app", replicas, **options)


def stateful_set(replicas: int, **options: Any) -> Do:
    return lambda scene, ns: scenarios.stateful_set(
        scene.cluster, ns, "app", replicas, opt_in=True, **options
    )


def with_closed_budget(scene: Scene, namespace: str) -> None:
    deployment()(scene, namespace)
    scenarios.pdb(scene.cluster, namespace, "app", max_unavailable=0)


def open_budget(scene: Scene, namespace: str) -> None:
    with scene.cluster.edit("poddisruptionbudgets.policy", namespace, "app") as budget:
        budget["spec"]["maxUnavailable"] = 1


def store_without_label(scene: Scene, namespace: str) -> None:
    with scene.cluster.edit("namespaces", "", namespace) as item:
        item["metadata"].setdefault("labels", {})[LABEL] = "true"
    deployment(opt_in=None, container={"image": "redis:8"})(scene, namespace)


def unready(scene: Scene, namespace: str) -> None:
    deployment(3)(scene, namespace)
    scene.run(5)
    set_ready(scene, namespace, ready=False)


def set_ready(scene: Scene, namespace: str, *, ready: bool = True) -> None:
    pods = (pod["metadata"] for pod in scene.cluster.all("pods"))
    first = min(pod["name"] for pod in pods if pod["namespace"] == namespace)
    scenarios.set_pod_ready(scene.cluster, namespace, first, ready)


def failed(scene: Scene, namespace: str) -> None:
    deployment()(scene, namespace)
    scene.run(5)
    (process,) = scene.processes
    intent = process.attempt(workload=name_of(scene, namespace)).intent
    scene.run(10)
    process.context.showed(intent.id, Shown(checks={name_of(scene, namespace): FAILED}))


def forgive(scene: Scene, namespace: str) -> None:
    name = name_of(scene, namespace)
    scene.store().change(lambda ledger: note_forgiven(ledger, name, scene.now()))


class Trouble(NamedTuple):
    """``step`` are words of the page that tell the owner to do what ``end`` does."""

    make: Do
    code: str
    step: str
    end: Do


label = edit(lambda item: item["metadata"].setdefault("labels", {}).update({LABEL: "true"}))
ON_HOST = {
    "container": {"volumeMounts": [{"name": "data", "mountPath": "/data"}]},
    "pod_spec": {"volumes": [{"name": "data", "hostPath": {"path": "/srv/data"}}]},
}
TROUBLES = {
    "no-label": Trouble(deployment(opt_in=None), "notOptedIn", "add the opt-in label", label),
    "single": Trouble(
        deployment(1),
        "tooFewReplicas",
        "scale it up",
        edit(lambda item: item["spec"].update(replicas=2)),
    ),
    "typo": Trouble(
        deployment(annotations={"chaosd.io/actions": "evcit"}),
        "badAnnotation",
        "correct the label or annotation",
        annotate({"chaosd.io/actions": "evict"}),
    ),
    "budget": Trouble(with_closed_budget, "disruptionBudget", "allow an eviction", open_budget),
    "store": Trouble(store_without_label, "dataLossNotAllowed", "label the workload", label),
    "image": Trouble(
        deployment(container={"image": WITHDRAWN, "imagePullPolicy": "Always"}),
        "imageWithdrawn",
        "chaosd.io/ignore-risks",
        annotate({"chaosd.io/ignore-risks": "image-gone"}),
    ),
    "quorum": Trouble(
        stateful_set(2, container={"image": "zookeeper:3.9"}, annotations=TO_LOST_DATA),
        "outageNotAllowed",
        "chaosd.io/allow-outage",
        annotate(TO_OUTAGE),
    ),
    "host-path": Trouble(
        stateful_set(3, **ON_HOST),
        "dataLossNotAllowed",
        "chaosd.io/allow-data-loss",
        annotate(TO_LOST_DATA),
    ),
    "unready": Trouble(unready, "notAllReady", "get all its pods Ready", set_ready),
    "failed": Trouble(failed, "notSurvived", "chaosd forgive", forgive),
}


def begin(*policies: Any) -> tuple[Scene, Process]:
    scene = Scene(configured(*policies or [EVICT]))
    scenarios.node(scene.cluster, "large", pods=2000)
    return scene, scene.leader(without=("plan",))


def add(scene: Scene, namespace: str, make: Do) -> str:
    scenarios.namespace(scene.cluster, namespace)
    make(scene, namespace)
    scenarios.service(scene.cluster, namespace, "app", selector={"app": "app"})
    return name_of(scene, namespace)


def report(scene: Scene, target: str = "", inquiry: Inquiry | None = None) -> Evidence:
    reader = connection(scene.sandbox, scene.clock)
    known = reader.history, scene.ledger(), scene.configuration, Place.parse(target)
    return read_evidence(reader.api, NAMESPACE, *known, inquiry or Inquiry())


def page(scene: Scene, name: str) -> str:
    matrix = lay_out(report(scene, name), Selection(target=name))
    view = shown("workloads.html", scene.now(), matrix=matrix)
    return view.words


def explained(scene: Scene, name: str) -> Any:
    reader = connection(scene.sandbox, scene.clock)
    against = {each.name: () for each in scene.configuration.policies}
    return explain(name, reader, scene.configuration, scene.ledger(), against, {})


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(4))
def test_each_refused_workload_says_so_and_its_step_works(seed: int) -> None:
    dice = Random(seed)
    scene, process = begin(policy(schedule=SELDOM, draw=dice.choice(["evidence", "random"])))
    kinds = [*TROUBLES, "fine"] if seed == 0 else dice.choices([*TROUBLES, "fine"], k=12)
    fleet = {}
    for number, kind in enumerate(kinds):
        trouble = TROUBLES.get(kind)
        fleet[add(scene, f"{kind}-{number}", trouble.make if trouble else deployment())] = trouble
    scene.run(90)

    evidence = report(scene)
    entries = {entry.workload: entry for entry in evidence.workloads}
    overview = evidence.overview
    listed = {name for group in (*overview.blocked, *overview.left_out) for name in group.workloads}
    assert listed == {name for name, trouble in fleet.items() if trouble}
    for name, trouble in fleet.items():
        if trouble:
            assert process.attempt(workload=name).result == "skipped", name
            next_test = entries[name].next_test
            assert next_test.answer == "no", name
            assert trouble.code in {it.code for it in next_test.obstacles if it.lasts}, name
            assert trouble.step in " ".join(next_test.sentences), name
            assert trouble.step in page(scene, name), name
            assert explained(scene, name).next_test == report(scene, name).workloads[0].next_test
            trouble.end(scene, name.partition("/")[0])
    scene.run(10)

    assert {entry.next_test.answer for entry in report(scene).workloads} == {"yes"}
    for name in fleet:
        assert process.attempt(workload=name).result == "killed", name
        scene.run(6)


def test_a_pod_that_is_only_starting_is_no_lasting_obstacle() -> None:
    scene, _ = begin()
    add(scene, "new", unready)
    scene.run(10)
    (entry,) = report(scene).workloads
    assert (entry.spared, entry.next_test.answer) == (None, "notNow")
    assert [(it.code, it.lasts) for it in entry.next_test.obstacles][:1] == [("notAllReady", False)]


def test_a_workload_that_did_not_recover_holds_back_its_neighbors() -> None:
    scene, process = begin()
    name = add(scene, "a", deployment(3))
    scenarios.deployment(scene.cluster, "a", "beside", 2, opt_in=True)
    scene.run(5)
    process.attempt(workload=name)
    scene.settle()
    set_ready(scene, "a", ready=False)
    scene.run(90)
    (group,) = report(scene).overview.blocked
    assert (group.code, group.workloads) == ("unrecovered", (name, "a/Deployment/beside"))
    assert f"chaosd forgive {name}" in page(scene, "a/Deployment/beside")


@pytest.mark.slow
def test_lost_data_needs_forgive_even_after_a_fix() -> None:
    scene, process, witness = witnesses.scene_of()
    name = witnesses.DB
    assert process.attempt().result == "killed"
    witness.lose(3, after=2)
    scene.run(330)
    assert "chaosd forgive" in page(scene, name)

    with scene.cluster.edit(witnesses.SETS, "shop", "db") as item:
        item["spec"]["template"]["spec"]["terminationGracePeriodSeconds"] = 90
    for seconds in (2, 120):  # during the rollout, and after it
        scene.run(seconds)
        words = page(scene, name)
        assert "It lost data, and no retest has confirmed a fix." in words
        assert "Next test: none." in words
        assert f"chaosd forgive {name}" in words
        assert [group.code for group in report(scene).overview.blocked] == ["dataLost"]
    assert process.attempt().result == "skipped"

    scene.store().change(lambda ledger: forgive_loss(ledger, name))
    scene.run(5)
    assert "It lost data" in page(scene, name)
    guards = process.connection.guards
    assert report(scene, name, Inquiry(guards=guards)).workloads[0].next_test.answer == "yes"
    assert report(scene, name).workloads[0].next_test.answer == "likely"  # its witness is unread
    assert process.attempt().result == "killed"


def test_another_policy_that_still_tests_it_does_not_hide_the_refusal() -> None:
    few = policy("few", schedule=SELDOM, select=Select(min_age=timedelta(0), min_replicas=3))
    scene, _ = begin(EVICT, few)
    add(scene, "a", deployment())
    scene.run(5)
    (entry,) = report(scene).workloads
    (obstacle,) = entry.next_test.obstacles
    assert (entry.spared, entry.next_test.policies) == (None, ("web",))
    assert (obstacle.code, obstacle.policies) == ("tooFewReplicas", ("few",))


def test_a_cooldown_is_no_obstacle_and_hides_none() -> None:
    scene, process = begin(policy(schedule=SELDOM, cooldown=timedelta(hours=1)))
    name = add(scene, "a", deployment(container={"image": WITHDRAWN, "imagePullPolicy": "Always"}))
    annotate({"chaosd.io/ignore-risks": "image-gone"})(scene, "a")
    scene.run(5)
    assert process.attempt(workload=name).result == "killed"
    scene.run(10)
    assert report(scene).workloads[0].next_test.sentences == [
        "Next test: by policy web, when its turn comes."
    ]
    annotate({"chaosd.io/ignore-risks": "no-probes"})(scene, "a")
    scene.run(5)
    assert "imageWithdrawn" in page(scene, name)


@pytest.mark.parametrize("draw", ["evidence", "random"])
def test_a_check_that_failed_once_is_tried_again_by_itself(draw: str) -> None:
    scene, process = begin(policy(schedule=SELDOM, draw=draw))
    name = add(scene, "a", deployment())
    scene.run(5)
    checks = with_failure({}, name, "web", "it answered 503", scene.now())
    scene.rewrite(lambda ledger: msgspec.structs.replace(ledger, failing_checks=checks))
    (entry,) = report(scene).workloads
    assert (entry.spared, entry.next_test.answer) == ("checkFails", "notNow")
    assert [(it.code, it.lasts) for it in entry.next_test.obstacles] == [("checkFails", False)]
    assert process.attempt(workload=name).result == "killed"


def test_a_follower_does_not_hide_what_spares_the_leader() -> None:
    leader = LeaderKeys(labels=Selector.parse("role=primary"))
    scene, process = begin(policy(schedule=SELDOM, member="leader", leader=leader))
    name = add(scene, "a", TROUBLES["host-path"].make)
    scene.run(10)
    with scene.cluster.edit("pods", "a", "app-1") as pod:
        pod["metadata"]["labels"]["role"] = "primary"
    assert process.attempt(workload=name).result == "skipped"
    next_test = report(scene).workloads[0].next_test
    assert [it.code for it in next_test.obstacles] == ["dataLossNotAllowed"]
    assert next_test.answer == "no"


@pytest.mark.parametrize("labels", [{}, {LABEL: "false"}], ids=["unasked", "veto"])
def test_no_witness_is_read_for_a_workload_that_was_left_out(labels: dict[str, str]) -> None:
    scene, process, witness = witnesses.scene_of()
    witness.safe = False
    with scene.cluster.edit(witnesses.SETS, "shop", "db") as item:
        del item["metadata"]["labels"][LABEL]
        item["metadata"]["labels"] |= labels
    scene.run(2)
    reader = process.connection
    explanation = explain(
        witnesses.DB, reader, scene.configuration, scene.ledger(), {"web": ()}, {}
    )
    (workload,) = explanation.policies[0].workloads
    assert {reason.code for reason in workload.reasons} - {"vetoed"} == {"notOptedIn"}


def test_no_test_is_promised_during_a_dry_run_or_a_halt() -> None:
    scene, _ = begin(policy(schedule=SELDOM, dry_run=True))
    add(scene, "a", deployment())
    scene.run(5)
    assert "only pretends" in report(scene).workloads[0].next_test.in_short
    scene.configuration = configured(EVICT, halted=True)
    next_test = report(scene).workloads[0].next_test
    assert (next_test.answer, next_test.obstacles[0].code) == ("notNow", "halted")


def test_it_is_unknown_until_somebody_has_checked() -> None:
    scene, _ = begin()
    add(scene, "a", deployment())
    scene.run(5)
    unchecked = report(scene, inquiry=Inquiry(has_next_tests=False))
    assert unchecked.workloads[0].next_test.answer == "unknown"
    scene.fault(do="status", status=500, path="/pods")
    assert report(scene).workloads[0].next_test.answer == "likely"
    assert "whether the pods of 1 service allow a kill" in (report(scene).not_checked or "")


def test_only_a_round_of_all_services_says_each() -> None:
    scene, _ = begin(policy(draw="evidence"))
    add(scene, "a", deployment())
    scene.run(5)
    assert "each service is tested every day" in report(scene).pace[0]
    add(scene, "b", TROUBLES["quorum"].make)
    scene.run(5)
    assert "1 of 2 services is tested every day" in report(scene).pace[0]


def test_explain_names_all_obstacles_of_a_workload() -> None:
    scene, _ = begin()
    name = add(scene, "a", stateful_set(2, container={"image": "zookeeper:3.9"}))
    scenarios.pdb(scene.cluster, "a", "app", max_unavailable=0)
    scene.run(5)
    (workload,) = explained(scene, name).policies[0].workloads
    codes = {"disruptionBudget", "outageNotAllowed", "dataLossNotAllowed"}
    assert {reason.code for reason in workload.reasons} == codes
    assert {it.code for it in report(scene).workloads[0].next_test.obstacles} == codes


def test_a_budget_drill_is_not_planned_for_a_closed_budget() -> None:
    scene, _ = begin(policy(schedule=SELDOM, pdb=BudgetMode.EXERCISE))
    add(scene, "a", with_closed_budget)
    scene.run(5)
    assert report(scene).workloads[0].spared == "disruptionBudget"


def test_explain_names_all_obstacles_of_a_node() -> None:
    scene = Scene(
        configured(policy(target=TargetKind.NODE, action=Action.DRAIN)),
        on_n1(deploys("tool", 1), deploys("api", 1)),
    )
    process = scene.leader(without=("plan",))
    scenarios.pdb(scene.cluster, "shop", "api", max_unavailable=0)
    scene.run(5)
    assert process.attempt().result == "skipped"
    (node,) = explained(scene, "Node/n1").policies[0].workloads
    assert {"disruptionBudget", "outageNotAllowed"} <= {reason.code for reason in node.reasons}


@pytest.mark.slow
def test_a_large_fleet_costs_no_request_for_each_workload() -> None:
    scene, _ = begin()
    name = add(scene, "a", TROUBLES["quorum"].make)
    for number in range(320):
        scenarios.deployment(scene.cluster, "a", f"w{number}", 2, opt_in=True)
    scene.run(5)
    scene.asked()
    evidence = report(scene)
    assert len(scene.asked()) < 60
    assert [group.workloads for group in evidence.overview.blocked] == [(name,)]
    assert "whether the pods of 320 services allow a kill" in (evidence.not_checked or "")


def test_the_answer_has_a_schema() -> None:
    (_,), types = msgspec.json.schema_components([Judgement])
    assert types["Obstacle"]["required"] == ["code", "why", "step", "lasts"]
    assert "unknown" in types["NextTest"]["properties"]["answer"]["enum"]
