"""A node is drained, its machine restarted by a helper pod, and put back."""

from collections.abc import Callable
from contextlib import suppress
from typing import Any

import pytest

from chaosd.config.model import Action, BudgetMode, TargetKind
from chaosd.kill.halt import Halting, put_back
from chaosd.ledger.ledger import Halt, Result, StepAction, StepState, Verdict
from chaosd.sandbox.controllers import Controllers
from chaosd.sandbox.pods import REBOOT as REBOOT_SECONDS
from chaosd.sandbox.pods import Kubelet, Timings
from chaosd.schedule.windows import Always, Windows
from tests.support import scenarios
from tests.support.daemon import Died
from tests.support.sandbox import Denial
from tests.support.scenes import troubles as on
from tests.support.scenes.cluster_side import connection
from tests.support.scenes.drains import drains, pods_on, reboots, taints
from tests.support.scenes.helper_side import MAKES_HELPER, helpers, lost
from tests.support.scenes.process import Hook, Process, die
from tests.support.scenes.reboots import begun, boot_id, boots
from tests.support.scenes.scene import LEDGER, Scene, configured, only


def frozen(scene: Scene, process: Process) -> None:
    """The windows are closed from now on."""
    frozen_ = reboots(windows=Windows("UTC", (), (Always("freeze"),)))
    scene.file.write(frozen_, "second")
    process.step("reload")


def ready_without_taint(scene: Scene) -> list[str]:
    """Whether n1 is Ready, as its status has it, whenever it changes without a taint of ours."""
    seen: list[str] = []

    def look(change: Any) -> None:
        if change.resource != "nodes" or not change.new or change.new["metadata"]["name"] != "n1":
            return
        node = change.new
        if not any("chaosd" in taint["key"] for taint in node["spec"].get("taints", ())):
            states = {
                condition["type"]: condition["status"] for condition in node["status"]["conditions"]
            }
            seen.append(states["Ready"])

    scene.cluster.subscribe(look)
    return seen


# ------------------------------------------------------------------ as it shall be


def test_a_reboot_drains_restarts_and_restores_the_node() -> None:
    """The machine comes back once, under another boot ID, and nothing of ours is left."""
    scene, process = begun()
    seen = boots(scene)
    process.attempt(policy="nodes")
    scene.run(8)
    assert pods_on(scene) == ["agent", "chaosd"]
    assert taints(scene) == [only(scene).id]
    scene.run(30)
    intent = only(scene)
    assert intent.steps[-1].action is StepAction.REBOOT
    assert intent.steps[-1].state is StepState.KILLED
    assert (len(seen), intent.verdict) == (2, Verdict.RECOVERED)
    assert (taints(scene), helpers(scene)) == ([], [])


@pytest.mark.parametrize("stop", [on.halted, frozen])
def test_a_machine_is_not_given_pods_before_it_is_back(
    stop: Callable[[Scene, Process], None],
) -> None:
    """Nothing is left to call off; afterwards it takes them again."""
    scene, process = begun()
    process.attempt(policy="nodes")
    while not only(scene).machine_struck:
        scene.run(1)
    ready = ready_without_taint(scene)
    stop(scene, process)
    scene.run(60)
    assert (taints(scene), set(ready)) == ([], {"True"})


def test_a_reboot_without_a_drain_is_one_step_and_needs_no_undo() -> None:
    """What runs there goes down with the machine and comes back on it."""
    scene, process = begun(reboots(pdb=BudgetMode.BYPASS))
    seen = boots(scene)
    ended = process.attempt(policy="nodes")
    assert ended.intent is not None, ended
    assert ended.intent.undo is None
    scene.run(40)
    intent = only(scene)
    assert [step.action for step in intent.steps] == [StepAction.REBOOT]
    assert (len(seen), intent.verdict) == (2, Verdict.RECOVERED)
    assert pods_on(scene) == ["agent", "db", "web", "web"]
    assert lost(scene) == []


def test_a_dry_run_makes_no_helper() -> None:
    """Not a pod, not a taint."""
    scene, process = begun(reboots(dry_run=True))
    assert process.attempt(policy="nodes").result == "dryRun"
    scene.run(60)
    assert (boots(scene), taints(scene), helpers(scene)) == ([boot_id(scene)], [], [])


def test_without_a_helper_nothing_begins() -> None:
    """It is said before the taint."""
    scene, process = begun(configured(drains(action=Action.REBOOT)))
    ended = process.attempt(policy="nodes")
    assert "noHelper" in str(ended.reasons), ended
    assert taints(scene) == []


# ------------------------------------------------------------------ killed between steps


# ------------------------------------------------------------------ stopped, undone


def test_after_an_acknowledged_halt_no_machine_restarts() -> None:
    """Halted between the drain and the restart, the node is put back as it is."""
    scene, process = begun()
    seen = boots(scene)
    process.attempt(policy="nodes")
    scene.fault(do="status", status=429, path="/pods/db-0/eviction$", count=1)
    scene.run(3)
    halting = Halting(
        scene.store(),
        scene.clock,
        process.context.targets,
        Halt("ann", "a test", scene.now()),
    )
    assert not halting.step()
    scene.run(60)
    assert (len(seen), helpers(scene), taints(scene)) == (1, [], [])
    assert only(scene).verdict is Verdict.RECOVERED


@pytest.mark.parametrize("after", [0.5, 6, 14])
def test_an_undo_at_any_moment_leaves_nothing(after: float) -> None:
    """A person's undo and the leader's own work meet: the node is back, restarted at most once."""
    scene, process = begun()
    seen = boots(scene)
    process.attempt(policy="nodes")
    scene.run(after)
    targets = {TargetKind.NODE: connection(scene.sandbox, scene.clock).targets[TargetKind.NODE]}
    open_intents = list(scene.ledger().intents)
    for _ in range(40):
        if not put_back(scene.store(), scene.clock, targets, "ann", open_intents):
            break
        scene.run(1)
    assert taints(scene) == []
    scene.run(90)
    assert (taints(scene), helpers(scene), scene.ledger().intents) == ([], [], {})
    assert len(seen) <= 2


def test_an_undo_gives_no_pods_to_a_machine_that_is_about_to_restart() -> None:
    """Its helper pod is being made: those that came now would go down with it, whatever their
    disruption budgets say."""

    def undo() -> None:
        targets = process.context.targets
        left = put_back(scene.store(), scene.clock, targets, "ann", [only(scene).id])
        output.append((taints(scene) != [], [*left.values()]))

    output: list[tuple[bool, list[str]]] = []
    scene, process = begun(through=Hook(MAKES_HELPER, undo))
    process.attempt(policy="nodes")
    scene.run(60)
    assert output == [(True, ["its reboot may still be pending"])]
    assert (taints(scene), scene.ledger().intents) == ([], {})


def test_an_undo_sees_a_restart_that_was_reserved_while_it_ran() -> None:
    """Between its check of the ledger and its first change."""

    def until_the_restart_is_reserved() -> None:
        with suppress(Died):
            scene.run(60)

    scene, process = begun(through=Hook(MAKES_HELPER, die))
    process.attempt(policy="nodes")
    ann = scene.process("ann", through=Hook(f"PATCH {LEDGER}", until_the_restart_is_reserved))
    ann.alive = False  # only its connection is used
    left = put_back(ann.context.store, scene.clock, ann.context.targets, "ann", [only(scene).id])
    assert (taints(scene) != [], [*left.values()]) == (True, ["its reboot may still be pending"])


# ------------------------------------------------------------------ what goes wrong outside


def test_a_denied_helper_leaves_only_a_drain() -> None:
    """Forbidden after the drain: nothing was restarted, and what was evicted is watched."""
    scene, process = begun()
    process.attempt(policy="nodes")
    scene.sandbox.api.access.deny(Denial("create", "", "pods"))
    scene.run(30)
    intent = only(scene)
    assert intent.steps[-1].state is StepState.FAILED
    assert (intent.result, intent.verdict) == (Result.KILLED, Verdict.RECOVERED)
    assert taints(scene) == []


class SilentKubelet(Kubelet):
    """Its machine goes down without a change of the node's Ready condition."""

    def _reboot(self, node, now):
        if "down" not in node["metadata"]["annotations"]:
            self._due_time(node, REBOOT_SECONDS, now, self._timings.reboot)
            with self._cluster.edit("nodes", "", "n1") as item:
                item["metadata"]["annotations"]["down"] = "true"


def unnoticed_reboot(seconds):
    """A scene in which n1 has just gone down, for so many seconds."""
    scene, process = begun()
    scene.sandbox.controllers.close()
    scene.sandbox.controllers = Controllers(scene.cluster, Timings.instant(), kubelet=SilentKubelet)
    with scene.cluster.edit("nodes", "", "n1") as item:
        item["metadata"]["annotations"][REBOOT_SECONDS] = str(seconds)
    scene.run(2)
    process.attempt(policy="nodes")
    for _ in range(30):
        scene.run(1)
        if "down" in scene.cluster.get("nodes", "", "n1")["metadata"]["annotations"]:
            return scene
    pytest.fail("the reboot never began")


@pytest.mark.parametrize("seconds", [20, 59])
def test_a_reboot_that_kubernetes_never_notices_is_timed(seconds):
    scene = unnoticed_reboot(seconds)
    scene.run(seconds + 20)
    intent = only(scene)
    assert intent.verdict is Verdict.RECOVERED, intent.seen
    took = intent.recovered_at - intent.steps[-1].reserved_at
    assert seconds <= took.total_seconds() <= seconds + 10


@pytest.mark.parametrize(
    ("blind_for", "verdict"), [(35, Verdict.RECOVERED), (90, Verdict.INCONCLUSIVE)]
)
def test_an_unnoticed_reboot_is_timed_only_if_chaosd_looked_soon_enough(blind_for, verdict):
    """A helper may take half a minute to act, so a gap in that time doesn't count."""
    scene = unnoticed_reboot(20)
    scene.run(3)
    scene.sandbox.api.access.deny(Denial("get", "", "nodes"))
    scene.run(blind_for)
    scene.sandbox.api.access.allow_all()
    scene.run(20)
    assert only(scene).verdict is verdict


def test_the_wait_for_a_reboot_that_was_never_seen_is_no_recovery_time():
    """An autoscaler removes the drained node, which is still Ready."""
    scene = unnoticed_reboot(400)
    scene.run(40)
    scene.cluster.remove("nodes", "", "n1")
    scene.run(20)
    intent = only(scene)
    assert (intent.steps[-1].state, intent.verdict) == (StepState.UNCLEAR, Verdict.RECOVERED)
    assert (intent.recovered_at - intent.reserved_at).total_seconds() < 20


@pytest.mark.slow
def test_a_machine_that_does_not_come_back_is_not_recovered() -> None:
    """At the deadline the taint goes, and chaos stops there until it heals."""
    scene, process = begun()
    with scene.cluster.edit("nodes", "", "n1") as item:
        item["metadata"]["annotations"][REBOOT_SECONDS] = "400"
    process.attempt(policy="nodes")
    scene.run(80)
    assert only(scene).result is Result.KILLED
    assert taints(scene) != []
    scene.run(180)
    assert (only(scene).verdict, taints(scene)) == (Verdict.NOT_RECOVERED, [])
    scene.run(200)
    assert scene.ledger().intents == {}


@pytest.mark.parametrize("after", [1, 6, 12])
def test_a_node_that_is_deleted_at_any_moment_closes_it(after: float) -> None:
    """Nothing is waited for that can't come, whatever has its name then."""
    scene, process = begun()
    process.attempt(policy="nodes")
    scene.run(after)
    scene.cluster.remove("nodes", "", "n1")
    scenarios.node(scene.cluster, "n1", zone="a", opt_in=True)
    scene.run(120)
    assert (taints(scene), helpers(scene), scene.ledger().intents) == ([], [], {})


@pytest.mark.parametrize(
    "configuration", [reboots(), configured(drains())], ids=["reboot", "drain"]
)
def test_the_progress_of_a_drain_ends_with_it(configuration: Any) -> None:
    scene, process = begun(configuration)
    process.attempt(policy="nodes")
    during, after = set[str](), set[str]()
    for _ in range(20):
        scene.run(1)
        intent = only(scene)
        is_drained = intent.result or intent.steps[-1].action is StepAction.REBOOT
        (after if is_drained else during).add(intent.seen)
    assert any("pods left" in seen for seen in during)
    assert after
    assert not any("pods left" in seen for seen in after)
