"""At each stage, each guard's veto stops the kill, whatever the other guard allows or locks."""

from collections.abc import Callable
from dataclasses import dataclass, replace
from datetime import timedelta

import pytest

from chaosd.config.model import Action, NodeRules, Policy, Select, TargetKind
from chaosd.config.take import Take
from chaosd.daemon.explain import explain
from chaosd.ledger.ledger import Result
from chaosd.reasons import Code, Reasons
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.pods import START
from chaosd.sandbox.scenarios import witness
from tests.support import scenarios
from tests.support.context import swap
from tests.support.etcd import EtcdOfPods
from tests.support.guard import Silent
from tests.support.scenes.cluster_side import cordon
from tests.support.scenes.etcd_scene import CLAIM, MAIN, etcd, node_policy
from tests.support.scenes.freezes import is_frozen
from tests.support.scenes.helper_side import HELPER, HELPERS, helpers, lost
from tests.support.scenes.process import Hook, Process
from tests.support.scenes.scene import LEDGER, Scene, codes, configured, only, policy
from tests.support.scenes.silent_meter import SilentMeter
from tests.support.scenes.witnesses import DB, SETS

MEMBERS = "shop/StatefulSet/etcd"
type Trouble = Callable[[Scene], None]


def etcd_has_an_alarm(scene: Scene) -> None:
    etcd(scene).members["etcd-1"].alarms = ("NOSPACE",)


def etcd_is_unreadable(scene: Scene) -> None:
    for member in etcd(scene).members.values():
        member.up = False


def etcd_loses_a_second_member(scene: Scene) -> None:
    members = etcd(scene).members
    for name in members.keys() - {only(scene).victim.name}:
        members[name].up = False


def witness_is_unsafe(scene: Scene) -> None:
    for script in scene.cluster.witnesses.values():
        script.safe = False


def witness_is_unreadable(scene: Scene) -> None:
    for script in scene.cluster.witnesses.values():
        script.is_silent = True


def witness_finds_a_loss(scene: Scene) -> None:
    for script in scene.cluster.witnesses.values():
        script.lose(1)


@dataclass(frozen=True)
class Case:
    """A victim's workload, what goes wrong, and the reason that is then given first."""

    workload: str
    troubles: tuple[Trouble, ...] = ()
    code: Code | None = None
    has_witness: bool = True

    def begin_troubles(self, scene: Scene) -> None:
        for trouble in self.troubles:
            trouble(scene)
        scene.clock.advance(timedelta(seconds=3))  # no earlier answer is recent any more


VETOES = {
    "etcd alone": Case(MEMBERS, (etcd_has_an_alarm,), Code.ETCD_ALARM, has_witness=False),
    "etcd while the witness allows": Case(MEMBERS, (etcd_has_an_alarm,), Code.ETCD_ALARM),
    "unreadable etcd": Case(MEMBERS, (etcd_is_unreadable,), Code.ETCD_UNREADABLE),
    "the witness while etcd allows": Case(DB, (witness_is_unsafe,), Code.WITNESS_UNSAFE),
    "the witness while etcd locks": Case(MEMBERS, (witness_is_unsafe,), Code.WITNESS_UNSAFE),
    "an unreadable witness": Case(MEMBERS, (witness_is_unreadable,), Code.WITNESS_UNREACHABLE),
    "both": Case(MEMBERS, (witness_is_unsafe, etcd_has_an_alarm), Code.ETCD_ALARM),
}
each_veto = pytest.mark.parametrize("case", VETOES.values(), ids=VETOES)
PODS = policy(select=Select(min_age=timedelta(0), kinds=("StatefulSet",)))
CRASH = replace(PODS, action=Action.CRASH)
FREEZE = replace(
    PODS, action=Action.FREEZE, hold=timedelta(seconds=60), deadline=timedelta(minutes=5)
)
DRAIN = node_policy(Action.DRAIN, deadline=timedelta(minutes=2))
PARTIAL_DRAIN = replace(DRAIN, node=NodeRules(partial=True))


def fill(cluster: Cluster, case: Case) -> None:
    """A declared etcd, and db. Only the case's workload has opted in, and has a pod on n1."""
    name = case.workload.rpartition("/")[2]
    usual = {"pod_spec": CLAIM, "image": "etcd:3.6" if case.workload == MEMBERS else "db:1"}
    cordon(cluster)
    scenarios.namespace(cluster, HELPERS)
    scenarios.node(cluster, "n1", zone="a", opt_in=True)
    scenarios.stateful_set(cluster, "shop", name, 1, opt_in=True, **usual)
    scenarios.settle(cluster)
    cordon(cluster, "n1")
    for node in ("n2", "n3", "n4"):
        scenarios.node(cluster, node, zone="a")
    with cluster.edit(SETS, "shop", name) as item:
        item["spec"]["replicas"] = 3 if case.workload == MEMBERS else 5
    if case.workload != MEMBERS:
        scenarios.stateful_set(cluster, "shop", "etcd", 3, image="etcd:3.6", pod_spec=CLAIM)
    if case.has_witness:
        witness(cluster, SETS, "shop", name)
    scenarios.settle(cluster)
    cordon(cluster, "n1", on=False)


def scene_of(case: Case, chosen: Policy, hook_on: str = "") -> tuple[Scene, Process, Hook]:
    """Once the hook is armed, the troubles begin right before the request ``hook_on``."""
    scene = Scene(configured(chosen, etcd=(MAIN,), helper=HELPER), lambda it: fill(it, case))
    scene.sandbox.etcd = EtcdOfPods(scene.cluster, "shop", "etcd", 3)
    hook = Hook(hook_on, lambda: case.begin_troubles(scene), on_request=None)
    process = scene.leader(without=("plan",), through=hook)
    scene.run(2)
    return scene, process, hook


def was_hit(scene: Scene) -> bool:
    """Whether a pod of shop was removed, crashed or frozen."""
    statuses = (pod["status"]["containerStatuses"] for pod in scene.cluster.all("pods", "shop"))
    has_crashed = any(each[0]["restartCount"] for each in statuses)
    return bool(lost(scene) or scene.cluster.freezer.log or has_crashed)


@pytest.mark.parametrize("workload", [MEMBERS, DB])
@pytest.mark.parametrize("chosen", [PODS, CRASH, FREEZE, DRAIN], ids=lambda it: it.action)
def test_without_a_veto_the_kill_is_made_with_each_lock_and_baseline(
    chosen: Policy, workload: str
) -> None:
    scene, process, _ = scene_of(Case(workload), chosen)
    intent = process.attempt().intent
    scene.run(10)
    assert was_hit(scene)
    assert intent
    assert (MAIN.key in intent.locks, [*intent.witnesses]) == (workload == MEMBERS, [workload])


@each_veto
@pytest.mark.parametrize(
    "chosen", [PODS, DRAIN, replace(PODS, dry_run=True)], ids=["pod", "node", "dry run"]
)
def test_when_the_victim_is_chosen(chosen: Policy, case: Case) -> None:
    scene, process, _ = scene_of(case, chosen)
    case.begin_troubles(scene)
    assert codes(process.attempt()) == {Code.NO_CANDIDATE, case.code}
    assert ([*scene.ledger().all_intents()], was_hit(scene)) == ([], False)


@each_veto
@pytest.mark.parametrize("chosen", [PODS, DRAIN], ids=["pod", "node"])
def test_in_an_explanation(chosen: Policy, case: Case) -> None:
    scene, process, _ = scene_of(case, chosen)
    name = case.workload if chosen.target is TargetKind.POD else "Node/n1"

    def explained() -> list[Code]:
        connection = process.connection.for_one_question()
        answer = explain(name, connection, scene.configuration, scene.ledger(), {"web": ()}, {})
        return [reason.code for reason in answer.policies[0].workloads[0].reasons]

    assert explained() == []
    case.begin_troubles(scene)
    assert explained()[0] == case.code


@each_veto
def test_after_the_baseline(case: Case) -> None:
    scene, process, _ = scene_of(case, PODS)

    class Meter(SilentMeter):
        def begin(self, plan, seconds):
            case.begin_troubles(scene)

    process.context.instruments.kill_meter = Meter()
    assert codes(process.attempt()) == {Code.NO_CANDIDATE, case.code}
    assert ([*scene.ledger().all_intents()], was_hit(scene)) == ([], False)


@each_veto
def test_at_the_last_check(case: Case) -> None:
    scene, process, reservation = scene_of(case, PODS, f"PATCH {LEDGER}")
    reservation.arm(on_request=1)
    assert process.attempt().result == Result.REFUSED
    assert only(scene).steps[0].detail.endswith(f"[{case.code}]")
    assert not was_hit(scene)


def test_the_victim_is_rechecked_after_the_guards() -> None:
    scene, process, _ = scene_of(Case(MEMBERS), PODS)

    class OptsOut(Silent):
        def before_step(self, *_: object) -> Reasons:
            with scene.cluster.edit(SETS, "shop", "etcd") as item:
                item["metadata"]["labels"]["chaosd.io/enabled"] = "false"
            return ()

    swap(process.context, guards=(*process.context.guards, OptsOut()))
    process.attempt()
    assert only(scene).steps[0].detail.endswith(f"[{Code.VETOED}]")
    assert not was_hit(scene)


@each_veto
def test_before_a_later_step_of_a_drain_is_reserved(case: Case) -> None:
    """A drain waits for an objecting witness, so it doesn't get as far as asking etcd."""
    scene, process, _ = scene_of(case, DRAIN)
    assert process.attempt().result == "begun"
    case.begin_troubles(scene)
    scene.run(10)
    code = Code.WITNESS_UNSAFE if witness_is_unsafe in case.troubles else case.code
    assert f"[{code}]" in f"{only(scene).seen} {only(scene).steps[-1].detail}"
    assert not was_hit(scene)


@each_veto
def test_after_a_later_step_of_a_drain_is_reserved(case: Case) -> None:
    scene, process, reservation = scene_of(case, DRAIN, f"PATCH {LEDGER}")
    assert process.attempt().result == "begun"
    reservation.arm(on_request=1)
    scene.run(10)
    assert only(scene).steps[1].detail.endswith(f"[{case.code}]")
    assert not was_hit(scene)


@pytest.mark.parametrize(
    "case",
    [
        Case(DB, (etcd_is_unreadable,), Code.ETCD_UNREADABLE),
        Case(DB, (witness_finds_a_loss,), Code.DATA_LOST),
        Case(DB),
    ],
    ids=["etcd", "the witness", "neither"],
)
def test_at_a_later_step_of_a_take(case: Case) -> None:
    """No take includes two members. Its first pod makes a witness unsafe, so only harm ends it."""
    scene, process, first_eviction = scene_of(case, replace(PODS, take=Take(2)), "/eviction ")
    first_eviction.arm(on_request=1)
    process.attempt()
    assert len(lost(scene)) == (1 if case.code else 2)
    assert str(case.code or "") in f"{only(scene).detail} {only(scene).steps[-1].detail}"


@each_veto
@pytest.mark.parametrize("chosen", [CRASH, FREEZE], ids=lambda it: it.action)
def test_while_a_helper_has_yet_to_start(chosen: Policy, case: Case) -> None:
    scene, process, _ = scene_of(case, chosen)
    process.attempt()
    with scene.cluster.edit("pods", HELPERS, *helpers(scene)) as pod:
        pod["metadata"].setdefault("annotations", {})[START] = "20"
    scene.run(2)
    case.begin_troubles(scene)
    scene.run(25)
    intent = only(scene)
    assert not was_hit(scene)
    assert str(case.code) in (intent.freeze or intent.steps[0]).detail


@pytest.mark.parametrize(
    "case",
    [
        Case(MEMBERS, (etcd_loses_a_second_member,), Code.ETCD_QUORUM),
        Case(MEMBERS, (witness_finds_a_loss,), Code.DATA_LOST),
        Case(DB, (witness_finds_a_loss,), Code.DATA_LOST),
        Case(MEMBERS, (etcd_loses_a_second_member, witness_is_unreadable), Code.ETCD_QUORUM),
        Case(MEMBERS, (witness_is_unreadable,), Code.WITNESS_UNREACHABLE),
    ],
    ids=[
        "etcd",
        "the witness while etcd locks",
        "the witness while etcd allows",
        "both in doubt",
        "an unreadable witness",
    ],
)
def test_while_a_freeze_lasts(case: Case) -> None:
    scene, process, _ = scene_of(case, FREEZE)
    process.attempt()
    scene.run(10)
    assert is_frozen(scene)
    case.begin_troubles(scene)
    scene.run(20)
    freeze = only(scene).freeze
    assert not is_frozen(scene)
    assert freeze
    assert str(case.code) in freeze.detail


@pytest.mark.parametrize(
    "case",
    [*VETOES.values(), Case(MEMBERS), Case(DB)],
    ids=[*VETOES, "a lock while the witness allows", "neither"],
)
def test_when_a_partial_drain_chooses_its_pods(case: Case) -> None:
    """A pod for which etcd needs a lock stays too. The node's other pods still move."""
    scene, process, _ = scene_of(case, PARTIAL_DRAIN)
    cordon(scene.cluster, "n2", "n3", "n4")
    scenarios.deployment(scene.cluster, "front", "web", 2, opt_in=True)
    scenarios.settle(scene.cluster)
    cordon(scene.cluster, "n2", "n3", "n4", on=False)
    case.begin_troubles(scene)
    intent = process.attempt().intent
    assert intent
    is_free = case == Case(DB)
    assert intent.chosen.keys() - {"front/Deployment/web"} == ({DB} if is_free else set())
