"""A freeze ends, whatever goes wrong, and kills nothing that the policy may not kill."""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from datetime import timedelta
from functools import partial
from typing import Any

import msgspec
import pytest

from chaosd.config.model import MAX_FREEZE, BudgetMode, Helper, Limits
from chaosd.helper.__main__ import _build_parser
from chaosd.helper.holding import MAX_HOLD_SECONDS
from chaosd.helper.world import READY_PORT
from chaosd.kill.halt import put_back
from chaosd.ledger.action_state import Thaw
from chaosd.ledger.ledger import Ledger, Result, StepAction, Verdict
from chaosd.ledger.rules import put_intent
from chaosd.probes.ask import EVERY
from chaosd.probes.judge import State
from chaosd.reasons import Code
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.freeze_helpers import EXIT_REFUSED
from tests.support import scenarios
from tests.support.consent import TO_LOST_JOBS
from tests.support.daemon import Died
from tests.support.sandbox import Denial
from tests.support.scenes import troubles as on
from tests.support.scenes.cluster_side import NAMESPACE
from tests.support.scenes.freezes import (
    FREEZE,
    delete,
    frozen_scene,
    halt_command,
    is_frozen,
    kill_the_helper,
    poll,
    scene_of,
)
from tests.support.scenes.helper_side import (
    HELPER,
    HELPERS,
    MAKES_HELPER,
    helpers,
    lose_the_image,
    lost,
)
from tests.support.scenes.probe_scene import Watched, probed
from tests.support.scenes.process import Hook, Process, die
from tests.support.scenes.scene import LEDGER, Scene, changed, codes, configured, only, policy
from tests.support.scenes.troubles import scale_up

HTTP = {"httpGet": {"port": 80}, "periodSeconds": 2, "failureThreshold": 2}


def refuse_helpers(scene: Scene) -> None:
    scene.sandbox.api.access.deny(Denial("create", "", "pods"))


def ended(scene: Scene) -> Thaw | None:
    """How the freeze ended, once all is over and nothing is left behind."""
    intent = only(scene)
    assert (is_frozen(scene), helpers(scene)) == (False, [])
    assert intent.closed_at
    assert intent.freeze
    return intent.freeze.thaw


@pytest.mark.parametrize("container", [{}, {"readinessProbe": HTTP}])
def test_a_freeze_is_held_then_thawed_and_then_judged(container: dict[str, Any]) -> None:
    """Also a pod that stays Ready has not recovered while it is frozen."""
    scene, _ = frozen_scene(container=container)
    scene.run(30)
    assert (is_frozen(scene), only(scene).verdict) == (True, None)
    scene.run(30)
    intent = only(scene)
    assert ended(scene) is Thaw.HELD
    assert intent.freeze
    assert intent.freeze.seconds == pytest.approx(40, abs=0.1)
    assert intent.verdict is Verdict.RECOVERED
    assert 40 <= (intent.recovery_seconds or 0) < 50
    assert lost(scene) == []


def test_a_dry_run_freezes_nothing() -> None:
    scene, process = scene_of(replace(FREEZE, dry_run=True))
    assert process.attempt().result == "dryRun"
    scene.run(5)
    assert (helpers(scene), only(scene).owes_thaw) == ([], False)


def policy_and_helper_gone(scene: Scene, process: Process) -> None:
    scene.file.write(configured(policy("other")), "second")
    process.step("reload")


@pytest.mark.parametrize(
    "trouble", [on.halted, on.annotated, on.halted_by_file, on.paused, policy_and_helper_gone]
)
def test_a_freeze_is_called_off_at_once(trouble: Callable[[Scene, Process], None]) -> None:
    scene, process = frozen_scene()
    trouble(scene, process)
    scene.run(3)
    assert not is_frozen(scene)
    scene.run(25)
    assert (ended(scene), lost(scene)) == (Thaw.EARLY, [])


def test_a_halt_is_confirmed_only_after_the_thaw_and_needs_no_daemon() -> None:
    scene, process = frozen_scene()
    process.die()
    kill_the_helper(scene)
    halting = halt_command(scene)
    assert halting.step()
    assert poll(scene, halting.step) < 5
    assert (is_frozen(scene), only(scene).owes_thaw) == (False, False)
    scene.run(6)
    assert helpers(scene) == []


@pytest.mark.parametrize("has_daemon", [True, False])
def test_a_halt_is_confirmed_if_no_helper_could_pull_its_image(has_daemon: bool) -> None:
    scene, process = scene_of()
    lose_the_image(scene)
    process.attempt()
    scene.run(2)
    if not has_daemon:
        process.die()
    assert poll(scene, halt_command(scene).step) < 60
    scene.run(6)
    freeze = only(scene).freeze
    assert (freeze and freeze.thaw, helpers(scene), lost(scene)) == (Thaw.NOT_FROZEN, [], [])
    assert not scene.cluster.freezer.log


def test_a_missing_image_proves_nothing_of_a_helper_that_was_not_seen_pending() -> None:
    scene, process = scene_of()
    process.attempt()
    process.die()
    scene.run(8)
    kill_the_helper(scene)
    delete(scene, HELPERS, helpers(scene)[0])
    lose_the_image(scene)
    halting = halt_command(scene)
    for _ in range(10):
        assert halting.step()
        scene.run(10)
    assert is_frozen(scene)


def test_undo_needs_neither_a_daemon_nor_a_configuration() -> None:
    scene, process = frozen_scene()
    process.die()
    kill_the_helper(scene)
    scene.run(600)
    assert is_frozen(scene)
    targets = Process(scene, "ann").context.targets
    poll(scene, lambda: put_back(scene.store(), scene.clock, targets, "ann", [only(scene).id]))
    assert (is_frozen(scene), only(scene).owes_thaw) == (False, False)


def test_a_helper_that_is_killed_is_followed_by_a_second() -> None:
    scene, _ = frozen_scene()
    kill_the_helper(scene)
    scene.run(5)
    assert not is_frozen(scene)
    scene.run(20)
    assert (ended(scene), lost(scene)) == (Thaw.SECOND_HELPER, [])


def test_a_helper_that_is_deleted_proves_nothing() -> None:
    scene, _ = frozen_scene()
    delete(scene, HELPERS, helpers(scene)[0])
    scene.run(30)
    assert ended(scene) is Thaw.EARLY


def test_a_node_that_is_cut_off_thaws_by_its_own_clock_and_loses_no_pod() -> None:
    scene, _ = frozen_scene()
    node = only(scene).victim.node
    scenarios.set_node_ready(scene.cluster, node, False)
    scene.run(170)
    assert (is_frozen(scene), only(scene).owes_thaw, lost(scene)) == (False, True, [])
    scenarios.set_node_ready(scene.cluster, node, True)
    scene.run(40)
    assert ended(scene)


def test_a_container_that_restarts_while_it_is_frozen() -> None:
    long = replace(FREEZE, hold=timedelta(seconds=90))
    scene, _ = frozen_scene(long, container={"livenessProbe": HTTP})
    scene.run(60)
    assert (ended(scene), only(scene).verdict) == (Thaw.GONE, Verdict.RECOVERED)


def test_scaling_does_not_stop_the_last_resort() -> None:
    scene, _ = frozen_scene()
    refuse_helpers(scene)
    kill_the_helper(scene)
    scale_up(scene)
    scene.run(180)
    assert only(scene).steps[-1].action is StepAction.EVICT
    assert not is_frozen(scene)


def test_a_narrower_list_of_actions_does_not_stop_the_last_resort() -> None:
    scene, _ = frozen_scene()
    refuse_helpers(scene)
    kill_the_helper(scene)
    with scene.cluster.edit("namespaces", "", "shop") as item:
        item["metadata"]["annotations"] = {"chaosd.io/actions": "evict"}
    scene.run(180)
    assert ended(scene) is Thaw.EVICTED


def test_a_pod_that_is_deleted_is_thawed_so_that_it_can_shut_down() -> None:
    scene, _ = frozen_scene()
    delete(scene, "shop", only(scene).victim.name)
    scene.run(3)
    assert not is_frozen(scene)


@pytest.mark.parametrize(
    ("mode", "action"),
    [(BudgetMode.RESPECT, StepAction.EVICT), (BudgetMode.BYPASS, StepAction.DELETE)],
)
def test_the_last_resort_is_one_eviction(mode: BudgetMode, action: StepAction) -> None:
    scene, _ = frozen_scene(replace(FREEZE, pdb=mode))
    refuse_helpers(scene)
    kill_the_helper(scene)
    scene.run(85)
    assert (is_frozen(scene), lost(scene)) == (True, [])
    scene.run(65)
    intent = only(scene)
    assert (ended(scene), lost(scene)) == (Thaw.EVICTED, [intent.victim.path])
    assert [step.action for step in intent.steps] == [StepAction.FREEZE, action]


def opted_out(scene: Scene, process: Process) -> None:
    with scene.cluster.edit("deployments.apps", "shop", "web") as item:
        item["metadata"]["labels"]["chaosd.io/enabled"] = "false"


def tight_budget(scene: Scene, process: Process) -> None:
    scenarios.pdb(scene.cluster, "shop", "web", min_available=3)


@pytest.mark.parametrize(
    ("trouble", "why"), [(on.halted, "release"), (opted_out, "vetoed"), (tight_budget, "budget")]
)
def test_the_last_resort_breaks_no_promise(
    trouble: Callable[[Scene, Process], None], why: str
) -> None:
    """Helpers are sent for as long as it takes, and the intent says why nothing else is done."""
    scene, process = frozen_scene()
    refuse_helpers(scene)
    kill_the_helper(scene)
    trouble(scene, process)
    scene.run(100)
    assert (lost(scene), only(scene).owes_thaw) == ([], True)
    assert why in only(scene).seen.partition("can't be evicted either")[2]
    scene.sandbox.api.access.allow_all()
    scene.run(5)
    assert not is_frozen(scene)


def test_a_pod_that_was_never_seen_frozen_is_not_evicted() -> None:
    """The daemon dies before it creates the helper, and the next one can create none either."""
    scene, process = scene_of(through=Hook(MAKES_HELPER, die))
    process.live("web", 0)
    refuse_helpers(scene)
    scene.process("b")
    scene.run(180)
    assert (only(scene).result, lost(scene)) == (Result.UNCLEAR, [])


def annotate_helper(scene: Scene, name: str, value: str) -> None:
    with scene.cluster.edit("pods", HELPERS, helpers(scene)[0]) as item:
        item["metadata"]["annotations"][f"sandbox.chaosd.io/{name}"] = value


def test_a_helper_that_never_starts_frees_its_limits() -> None:
    scene, process = scene_of()
    process.attempt()
    annotate_helper(scene, "image-missing", "true")
    scene.run(75)
    assert (ended(scene), only(scene).result, lost(scene)) == (Thaw.NOT_FROZEN, Result.FAILED, [])


class HeldBack:
    """A transport whose process dies while its request for a helper is still on the way."""

    def __call__(self, transport: Any) -> HeldBack:
        self._transport = transport
        return self

    def send(self, method: str, path: str, *args: Any) -> Any:
        if f"{method} {path}" == MAKES_HELPER:
            self.deliver = partial(self._transport.send, method, path, *args)
            die()
        return self._transport.send(method, path, *args)


def test_a_late_freeze_does_not_outlive_its_thaw() -> None:
    """The request that creates the helper arrives after a halt has sent the thaw."""
    held = HeldBack()
    scene, process = scene_of(through=held)
    process.live("web", 0)
    scene.at(25, held.deliver)
    assert poll(scene, halt_command(scene).step) >= 25
    assert scene.cluster.freezer.log
    for _ in range(10):
        assert not is_frozen(scene)
        scene.run(5)


@pytest.mark.parametrize("nth", [1, 2, 3, 4, 5, 6])
def test_the_daemon_dies_at_each_write(nth: int) -> None:
    """Its helper is killed too, so only the next leader can end the freeze."""
    hook = Hook(f"PATCH {LEDGER}", die, on_request=None)
    scene, process = scene_of(through=hook)
    hook.arm(on_request=nth)
    with suppress(Died):
        process.attempt()
        scene.run(8)
        kill_the_helper(scene)
        scene.run(25)
    assert not hook.left
    process.die()
    if is_frozen(scene) and nth == 2:
        kill_the_helper(scene)
    scene.process("b")
    scene.run(60)
    assert (is_frozen(scene), helpers(scene), lost(scene)) == (False, [], [])
    assert scene.ledger().intents == {}
    assert len(scene.cluster.freezer.log) == (nth > 1)


def test_a_freeze_ends_although_the_ledger_is_lost() -> None:
    scene, _ = frozen_scene()
    kill_the_helper(scene)
    scene.cluster.remove("configmaps", NAMESPACE, "chaosd-ledger")
    scene.run(70)
    assert (is_frozen(scene), helpers(scene)) == (False, [])


def test_the_image_in_the_ledger_is_never_run() -> None:
    scene, process = frozen_scene()

    def forge(ledger: Ledger) -> Ledger:
        forged = msgspec.structs.replace(only(scene), helper=Helper(HELPERS, "evil:1"))
        return put_intent(ledger, forged)

    scene.rewrite(forge)
    policy_and_helper_gone(scene, process)
    scene.clock.advance(1)
    process.step("observe")
    pods = scene.cluster.all("pods", HELPERS)
    assert [pod["spec"]["containers"][0]["image"] for pod in pods] == [HELPER.image] * 2


def test_it_counts_in_limits_until_it_is_judged() -> None:
    scene, process = frozen_scene()
    scene.file.write(changed(scene.configuration, limits=Limits(concurrent=1)), "second")
    process.step("reload")
    assert Code.LIMIT_CONCURRENT in codes(process.attempt())


def test_a_failing_probe_ends_it() -> None:
    def fill(cluster: Cluster) -> None:
        scenarios.namespace(cluster, HELPERS)
        scenarios.deployment(cluster, "shop", "web", 3, opt_in=True, annotations=TO_LOST_JOBS)

    long = replace(FREEZE, hold=timedelta(seconds=100))
    scene = Scene(configured(long, helper=HELPER, probes=probed().probes), fill)
    watched = Watched(scene)
    watched.process.attempt()
    scene.run(5)
    assert is_frozen(scene)
    watched.says(State.FAILS, 3 * EVERY)
    assert not is_frozen(scene)
    scene.run(20)
    assert ended(scene) is Thaw.EARLY
    assert "errors: 0.2" in str(only(scene).freeze)


def test_the_helper_program_understands_both_manifests() -> None:
    scene, process = scene_of()
    process.attempt()
    on.halted(scene, process)
    process.step("observe")
    first, second = (pod["spec"]["containers"][0] for pod in scene.cluster.all("pods", HELPERS))
    assert _build_parser().parse_args(first["args"]).hold == 40
    assert _build_parser().parse_args(second["args"]).until
    assert first["readinessProbe"]["tcpSocket"]["port"] == READY_PORT
    assert MAX_FREEZE.total_seconds() == MAX_HOLD_SECONDS


def test_it_is_thawed_although_its_pod_cannot_be_read() -> None:
    scene, _ = frozen_scene()
    scene.sandbox.api.access.deny(Denial("get", "", "pods", "shop"))
    kill_the_helper(scene)
    scene.run(5)
    assert (is_frozen(scene), only(scene).owes_thaw) == (False, False)


def test_a_replaced_pod_ends_it_although_its_helpers_cannot_be_read() -> None:
    """An upgrade that removes the policy also removes the permissions for helper pods."""
    scene, process = frozen_scene()
    policy_and_helper_gone(scene, process)
    scene.sandbox.api.access.deny(Denial(namespace=HELPERS))
    scene.run(5)
    assert only(scene).owes_thaw
    delete(scene, "shop", only(scene).victim.name)
    scene.run(60)
    assert scene.ledger().intents == {}


def test_a_second_run_of_the_helper_that_refuses_proves_no_thaw() -> None:
    """A kubelet that has lost the container's status may start it again."""
    scene, _ = frozen_scene()
    kill_the_helper(scene)
    with scene.cluster.edit("pods", HELPERS, helpers(scene)[0]) as item:
        ending = item["status"]["containerStatuses"][0]["state"]["terminated"]
        ending.update(exitCode=EXIT_REFUSED, message="a process is stopped already")
    scene.run(25)
    assert ended(scene) is Thaw.SECOND_HELPER


def test_a_thaw_that_nobody_saw_is_not_called_early() -> None:
    scene, process = frozen_scene()
    process.die()
    scene.run(50)
    delete(scene, HELPERS, helpers(scene)[0])
    scene.process("b")
    scene.run(45)
    assert ended(scene) is Thaw.UNSEEN
    assert "found running" in scene.events("ChaosThawed")[0]["message"]


def test_nothing_is_frozen_from_a_namespace_that_the_ledger_does_not_name() -> None:
    """The thaw would search for its helper in vain."""

    def move_helpers() -> None:
        scenarios.namespace(scene.cluster, "moved")
        moved = changed(scene.configuration, helper=Helper("moved", HELPER.image))
        scene.file.write(moved, "second")

    hook = Hook(f"PATCH {LEDGER}", move_helpers, on_request=None)
    scene, process = scene_of(through=hook)
    hook.arm(on_request=1)
    process.attempt()
    scene.run(5)
    assert (is_frozen(scene), only(scene).result) == (False, Result.REFUSED)


def end_helper(scene: Scene, restarts: int = 0, **terminated: Any) -> None:
    """Write the helper's last status, as its kubelet would."""
    with scene.cluster.edit("pods", HELPERS, helpers(scene)[0]) as item:
        status = {"name": "helper", "restartCount": restarts, "state": {"terminated": terminated}}
        item["status"] |= {"phase": "Failed", "containerStatuses": [status]}


def test_a_helper_that_expired_before_it_started_leads_to_no_eviction() -> None:
    """A kubelet gives a container that never ran the exit code of SIGKILL."""
    scene, process = scene_of()
    process.attempt()
    end_helper(scene, exitCode=137, reason="ContainerStatusUnknown")
    refuse_helpers(scene)
    scene.run(130)
    assert (scene.cluster.freezer.log, lost(scene)) == ([], [])


def test_a_container_that_was_never_seen_frozen_is_not_said_to_be_thawed() -> None:
    scene, process = scene_of()
    process.attempt()
    annotate_helper(scene, "start-seconds", "20")
    on.halted(scene, process)
    scene.run(50)
    freeze = only(scene).freeze
    assert freeze
    assert (scene.cluster.freezer.log, freeze.thaw) == ([], Thaw.UNSEEN)


def test_a_refusal_after_a_restart_proves_nothing_although_no_freeze_was_seen() -> None:
    scene, process = scene_of()
    process.attempt()
    process.die()
    scene.run(3)
    kill_the_helper(scene)
    end_helper(scene, restarts=1, exitCode=EXIT_REFUSED, message="a process is stopped already")
    scene.process("b")
    scene.run(40)
    assert (len(scene.cluster.freezer.log), is_frozen(scene)) == (1, False)


@pytest.mark.parametrize(
    "message",
    [
        '{"stoppedAt": "0001-01-01T00:00:00+23:00", "heldSeconds": 1000000}',
        '{"stoppedAt": "9999-12-31T23:59:59-23:00", "endedBy": "x", "heldSeconds": 0}',
        '{"stoppedAt": "2026-03-04T10:00:00", "processes": "many"}',
        '{"x": ' + "[" * 4000,
    ],
    ids=["ancient", "far future", "wrong types", "nested"],
)
def test_an_odd_report_does_not_keep_the_intent_open(message: str) -> None:
    scene, process = scene_of()
    process.attempt()
    end_helper(scene, exitCode=0, message=message)
    scene.run(25)
    assert only(scene).closed_at


@pytest.mark.parametrize("has_daemon", [True, False])
def test_a_proven_thaw_is_not_repeated_while_the_first_helper_terminates(has_daemon: bool) -> None:
    scene, process = frozen_scene()
    (first,) = helpers(scene)
    # Its exit proves nothing, and its pod takes long to go.
    kill_the_helper(scene)
    with scene.cluster.edit("pods", HELPERS, first) as item:
        item["metadata"]["finalizers"] = ["example.com/slow"]
    thaws = set[str]()

    def note_thaw(change: Any) -> None:
        if change.resource == "pods" and change.new and "-thaw-" in change.new["metadata"]["name"]:
            thaws.add(change.new["metadata"]["uid"])

    scene.cluster.subscribe(note_thaw)
    if not has_daemon:
        process.die()
        poll(scene, halt_command(scene).step)
    scene.run(40)
    assert (is_frozen(scene), helpers(scene), len(thaws)) == (False, [first], 1)


def test_a_terminating_helper_without_a_proof_is_followed_by_a_thaw() -> None:
    scene, process = frozen_scene()
    kill_the_helper(scene)
    with scene.cluster.edit("pods", HELPERS, helpers(scene)[0]) as item:
        item["metadata"]["finalizers"] = ["example.com/slow"]
    delete(scene, HELPERS, helpers(scene)[0])
    on.ledger_deleted(scene, process)
    scene.run(20)
    assert not is_frozen(scene)
