"""A new pod action needs only its own class and its rows, and sends nothing without them."""

import dataclasses
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from datetime import datetime, timedelta
from typing import Any

import pytest
from msgspec.structs import replace

from chaosd.actions import ACTIONS, ActionFacts, CheckName, Hit, Need, action_of_step
from chaosd.api_client.cluster import ClusterClient
from chaosd.config.model import Action, Select, TargetKind
from chaosd.history.kinds import kind_of_failure, nouns
from chaosd.ledger.action_state import Freeze, Thaw
from chaosd.ledger.failure_kind import Extent, FailureKind
from chaosd.ledger.ledger import Intent, Result, Step, StepAction, StepState, Verdict
from chaosd.outputs.pages.story import story_of_intent
from chaosd.sandbox.cluster import Cluster
from chaosd.victims import helper
from chaosd.victims.kinds import KINDS
from chaosd.victims.pod.actions import POD_ACTIONS
from chaosd.victims.pod.base import Chosen, LastingAction, PodAction, plan_kill
from chaosd.victims.pod.drawn import DrawnWorkload
from chaosd.victims.pod.target import PodTarget
from chaosd.victims.target import Examined, Impact, Next, Struck, Undone
from tests.support import scenarios
from tests.support.scenes import troubles
from tests.support.scenes.helper_side import HELPER, HELPERS, helpers, lost
from tests.support.scenes.process import Process
from tests.support.scenes.scene import Scene, configured, only, policy

WEB = "shop/Deployment/web"
TICKLE, STALL = Action("tickle"), Action("stall")
TICKLES = ActionFacts(
    verb="tickle",
    nouns=("tickle", "tickles"),
    told_to=None,
    steps=("tickle",),
    hits=Hit.CONTAINER,
    check=CheckName.SERVICE,
    helper=Need.ALWAYS,
    hold=None,
    needs_thaw=False,
    hangs=False,
    isolates=False,
    is_graceful=False,
    is_common=False,
)
STALLS = replace(
    TICKLES,
    verb="stall",
    nouns=("stall", "stalls"),
    steps=("stall",),
    hold=timedelta(seconds=40),
)


class Tickle(PodAction):
    """Has a helper send another signal. The sandbox ends the container at any unknown order."""

    def plan(self, chosen: Chosen) -> Examined:
        return plan_kill(chosen, StepAction("tickle"))

    def strike(self, intent: Intent, step: Step, timeout: float) -> Struck:
        return helper.strike(self._reads, intent, step, timeout)

    def fence(self, intent: Intent, step: Step, now: datetime) -> Struck:
        return helper.fence(self._reads, intent, step, now)


class Stall(LastingAction):
    """A fault that lasts, needs no thaw, and leaves its pod Ready. It only pretends to act."""

    def plan(self, chosen: Chosen) -> Examined:
        return plan_kill(chosen, StepAction("stall"))

    def strike(self, intent: Intent, step: Step, timeout: float) -> Struck:
        return Struck(StepState.KILLED)

    def fence(self, intent: Intent, step: Step, now: datetime) -> Struck:
        return Struck(StepState.KILLED)

    def end(self, intent: Intent, fault: Freeze, now: datetime, *, early: bool) -> Undone:
        if not early and now < intent.reserved_at + timedelta(seconds=intent.hold):
            return Undone(done=False)
        ended = replace(fault, thawed_at=now, thaw=Thaw.EARLY if early else Thaw.HELD)
        return Undone(done=True, freeze=ended)

    def last_resort(self, intent: Intent, drawn: DrawnWorkload) -> Next:
        return Next(why="it ends by itself")


ROWS: dict[str, tuple[Any, dict[Any, Any]]] = {
    "ACTIONS": (ACTIONS, {TICKLE: TICKLES, STALL: STALLS}),
    "POD_ACTIONS": (POD_ACTIONS, {TICKLE: Tickle, STALL: Stall}),
    "KINDS": (KINDS[TargetKind.POD].actions, {TICKLE: frozenset(), STALL: frozenset({"hold"})}),
    "CAPABILITIES": (helper.CAPABILITIES, {StepAction("tickle"): ("KILL",)}),
}
type Declare = Callable[..., None]


@pytest.fixture
def declare() -> Iterator[Declare]:
    """Adds the rows of the trial actions for one test, except to the tables that it names."""
    with ExitStack() as added:

        def add(*forgotten: str) -> None:
            for table, rows in (ROWS[name] for name in ROWS if name not in forgotten):
                table.update(rows)
                for key in rows:
                    added.callback(table.pop, key)

        yield add


def shop(action: Action) -> tuple[Scene, Process]:
    """Policy web has the action, and the others evict. One budget lets one of all pods go."""

    def fill(cluster: Cluster) -> None:
        scenarios.namespace(cluster, HELPERS)
        labels = {"team": "shop"}
        for name in ("web", "cart"):
            scenarios.deployment(cluster, "shop", name, 3, opt_in=True, pod_labels=labels)
            scenarios.service(cluster, "shop", name)
        scenarios.settle(cluster)
        scenarios.pdb(cluster, "shop", "both", match=labels, min_available=5)

    web, cart = (Select(min_age=timedelta(0), names=name) for name in ("web", "cart"))
    tried = policy(action=action, select=web, deadline=timedelta(minutes=5))
    if action is STALL:
        tried = dataclasses.replace(tried, hold=timedelta(seconds=40))
    others = policy("same", select=web), policy("neighbour", select=cart)
    scene = Scene(configured(tried, *others, helper=HELPER), fill)
    return scene, scene.leader()


def test_a_new_signal_is_sent_judged_and_told(declare: Declare) -> None:
    declare()
    scene, process = shop(TICKLE)
    process.attempt()
    (name,) = helpers(scene)
    pod = scene.cluster.get("pods", HELPERS, name)
    assert pod
    assert pod["spec"]["containers"][0]["args"][:2] == ["tickle", "--container-id"]
    scene.run(60)

    intent = only(scene)
    assert (intent.result, intent.verdict) == (Result.KILLED, Verdict.RECOVERED)
    assert (lost(scene), helpers(scene)) == ([], [])
    assert scene.events("ChaosTickled")
    assert nouns(kind_of_failure(intent))[0] == "tickle"
    assert (
        f", tickle of {intent.victim.name}. chaosd tickled this pod as a test."
        in story_of_intent(intent, scene.now()).summary
    )


@pytest.mark.parametrize("action", [TICKLE, STALL])
def test_guards_see_a_pod_that_stays_and_is_useless(declare: Declare, action: Action) -> None:
    declare()
    scene, process = shop(action)
    process.attempt()
    intent = only(scene)
    impact = process.context.targets[TargetKind.POD].impact(intent, intent.steps[0])
    assert impact == Impact(crashed=(intent.victim.path,), locks=(WEB,))


def test_a_new_lasting_fault_holds_its_lock_and_budget_until_it_ends(declare: Declare) -> None:
    declare()
    scene, process = shop(STALL)
    process.attempt()
    scene.run(20)
    assert only(scene).owes_thaw
    assert "locked 1" in str(process.attempt(policy="same").reasons)
    assert "may not show the kill of web-" in str(process.attempt(policy="neighbour").reasons)

    scene.run(60)
    intent = only(scene)
    assert intent.freeze
    assert (intent.freeze.thaw, intent.verdict) == (Thaw.HELD, Verdict.RECOVERED)
    assert (lost(scene), helpers(scene)) == ([], [])
    assert process.attempt(policy="neighbour").result == "killed"


def vetoed(scene: Scene, _process: Process) -> None:
    with scene.cluster.edit("pods", "shop", only(scene).victim.name) as pod:
        pod["metadata"]["labels"]["chaosd.io/enabled"] = "false"


@pytest.mark.parametrize("trouble", [troubles.halted, vetoed])
def test_a_halt_or_a_veto_ends_a_new_lasting_fault(
    declare: Declare, trouble: Callable[[Scene, Process], None]
) -> None:
    declare()
    scene, process = shop(STALL)
    process.attempt()
    scene.run(5)
    assert only(scene).owes_thaw
    trouble(scene, process)
    scene.run(10)
    fault = only(scene).freeze
    assert fault
    assert fault.thaw is Thaw.EARLY


@pytest.mark.parametrize("forgotten", ["ACTIONS", "POD_ACTIONS"])
def test_a_pod_action_without_a_row_sends_nothing(declare: Declare, forgotten: str) -> None:
    declare(forgotten)
    scene, process = shop(TICKLE)
    ended = process.attempt()
    assert "this release can't tickle a pod" in str(ended.reasons)
    assert [*scene.ledger().all_intents()] == []
    assert (scene.victims(), helpers(scene)) == ([], [])


@pytest.mark.parametrize("forgotten", ["ACTIONS", "POD_ACTIONS"])
@pytest.mark.parametrize("step_action", ["tickle", "reboot"])
def test_a_reserved_step_of_no_pod_action_sends_nothing(
    declare: Declare, forgotten: str, step_action: str
) -> None:
    declare(forgotten)
    scene, process = shop(Action.CRASH)
    process.attempt()
    intent = only(scene)
    step = replace(intent.steps[0], action=StepAction(step_action))
    target = PodTarget(ClusterClient(process.connection.api))
    scene.asked()

    assert target.strike(intent, step, 5).state is StepState.REFUSED
    assert target.fence(intent, step, scene.now()).state is None
    assert target.fence(intent, step, intent.recover_by).state is StepState.UNCLEAR
    assert scene.asked() == []


def test_the_tables_have_the_same_actions() -> None:
    assert {*Action} == {*ACTIONS} == {action for kind in KINDS.values() for action in kind.actions}
    assert {*POD_ACTIONS} == {*KINDS[TargetKind.POD].actions}
    steps = [step for facts in ACTIONS.values() for step in facts.steps]
    assert sorted(steps) == sorted({*StepAction} - {StepAction.THAW})  # a thaw is no step
    helped = {action_of_step(step) for step in helper.CAPABILITIES} - {None}
    assert helped == {action for action, facts in ACTIONS.items() if facts.may_need_helper}


@pytest.mark.parametrize("action", POD_ACTIONS)
def test_the_rows_of_a_pod_action_agree(action: Action) -> None:
    facts = ACTIONS[action]
    keys = KINDS[TargetKind.POD].actions[action]
    assert facts.removes_pod or facts.keeps_pod
    assert facts.lasts == ("hold" in keys) == issubclass(POD_ACTIONS[action], LastingAction)
    assert FailureKind.of(action) in [*FailureKind]
    assert "member" not in keys or FailureKind.of(action, Extent.LEADER).extent is Extent.LEADER
