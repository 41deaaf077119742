"""A file change between a step's reservation and its request cancels that step."""

import dataclasses
from collections.abc import Callable
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any

import pytest

from chaosd.config.model import Action, BudgetMode, Configuration, Limits
from chaosd.ledger.ledger import Result, StepState, Verdict
from chaosd.loading.load import FileSettings
from chaosd.schedule.windows import Always, Windows
from chaosd.victims.etcd.guard import Guarded
from chaosd.victims.target import Impact
from tests.support.guard import Silent
from tests.support.scenes import troubles as on
from tests.support.scenes.drains import drains, ends, pods_on, taints
from tests.support.scenes.drains import shop as nodes
from tests.support.scenes.machines import Machines
from tests.support.scenes.manual_attempts import answer, ask
from tests.support.scenes.process import Hook, Process
from tests.support.scenes.scene import LEDGER, WRITES, Scene, changed, configured, only, policy

FREEZE = Windows("UTC", (), (Always("freeze"),))
ONE = Limits(per_hour=1, per_day=1, concurrent=1)

type Reload = Callable[[Scene, Process], None]


def altered(**fields: Any) -> Reload:
    """The file's policy says this from now on."""

    def reload(scene: Scene, process: Process) -> None:
        (policy,) = scene.configuration.policies
        scene.file.write(configured(dataclasses.replace(policy, **fields)), "second")

    return reload


def gone(scene: Scene, process: Process) -> None:
    """The file has another policy from now on."""
    scene.file.write(configured(policy("other")), "second")


def renamed(scene: Scene, process: Process) -> None:
    """The file says something else that no policy minds."""
    scene.file.write(changed(scene.configuration, cluster="renamed"), "second")


def mend(scene: Scene, process: Process) -> None:
    """The file says what it said at first, and the loop has seen it."""
    scene.file.write(scene.configuration, "third")
    process.step("reload")


def spoiled(scene: Scene, process: Process) -> None:
    scene.file.spoil()


def halted(scene: Scene, process: Process) -> None:
    scene.file.write(changed(scene.configuration, halted=True), "second")


HALTED = "chaosd was halted by the configuration: halted: true [halted]"
CHANGED = "[configurationChanged]"
STOPS: dict[str, tuple[Reload, str]] = {
    "invalid": (spoiled, "the configuration is invalid (it is spoiled) [configurationInvalid]"),
    "halted": (halted, HALTED),
    "gone": (gone, f"policy {{}} is not configured any more {CHANGED}"),
    "dry run": (altered(dry_run=True), f"policy {{}} is a dry run now {CHANGED}"),
    "closed": (
        altered(windows=FREEZE),
        "the window is closed (denied by 'freeze' (always)) [windowClosed]",
    ),
}


def scene_of(
    configuration: Configuration, fill: Any, reload: Reload, **options: Any
) -> tuple[Scene, Process, Hook]:
    """A scene with a leader, and what reloads right before a swap of its ledger, when its ``left``
    is set: the step that is reserved by it has been admitted by then."""
    scene = Scene(configuration, fill)
    hook = Hook(f"PATCH {LEDGER}", lambda: reload(scene, process), on_request=None)
    process = scene.leader(through=hook, **options)
    scene.asked()
    return scene, process, hook


def sent(scene: Scene) -> list[str]:
    """What was asked to be changed since the last call, but for chaosd's own objects."""
    asked = [request for request in scene.asked() if request.verb in WRITES]
    return [
        f"{request.verb} {request.path}"
        for request in asked
        if "/namespaces/chaosd/" not in request.path
    ]


# ------------------------------------------------------------------ the first step


@pytest.mark.parametrize("pdb", [BudgetMode.RESPECT, BudgetMode.BYPASS])
@pytest.mark.parametrize("stop", list(STOPS))
def test_a_reload_after_the_reservation(stop: str, pdb: BudgetMode) -> None:
    """Nothing is sent, the reason is written down, and limits and locks are given back."""
    reload, why = STOPS[stop]
    scene, process, hook = scene_of(configured(policy(pdb=pdb), limits=ONE), on.shop, reload)
    hook.arm(on_request=1)
    assert process.attempt().result == str(Result.REFUSED)
    intent = only(scene)
    assert (intent.result, intent.steps[0].state) == (Result.REFUSED, StepState.REFUSED)
    assert intent.detail == f"not sent: {why.format('web')}"
    assert (intent.closed_at, intent.keys) == (scene.now(), ())
    assert (sent(scene), scene.victims()) == ([], [])
    mend(scene, process)
    again = process.attempt(scene.now() + timedelta(seconds=1))
    assert again.result == str(Result.KILLED), again.reasons


@pytest.mark.parametrize(
    ("fields", "why"),
    [
        ({"pdb": BudgetMode.RESPECT}, "respects PodDisruptionBudgets now"),
        ({"action": Action.CRASH}, "says pod: crash now, not pod: evict"),
    ],
)
def test_a_policy_that_changes_after_the_reservation(fields: dict[str, Any], why: str) -> None:
    """What was reserved is not what it says any more."""
    live = configured(policy(pdb=BudgetMode.BYPASS))
    scene, process, hook = scene_of(live, on.shop, altered(**fields))
    hook.arm(on_request=1)
    assert process.attempt().result == str(Result.REFUSED)
    assert only(scene).detail == f"not sent: policy web {why} {CHANGED}"
    assert sent(scene) == []


LIVE = """
dryRun: false
windows: {allow: always}
policies:
  - {name: web, target: pod, action: evict, schedule: {every: 1h}, select: {minAge: 0s}}
"""


@pytest.mark.parametrize(
    ("change", "why"),
    [
        (lambda path: path.unlink(), "configurationInvalid"),
        (lambda path: (path.unlink(), path.mkdir()), "configurationInvalid"),
        (lambda path: path.write_text("polices: []"), "configurationInvalid"),
        (lambda path: path.write_text(f"halted: true\n{LIVE}"), "halted"),
        (lambda path: path.write_text(f"# the same\n{LIVE}"), ""),
    ],
    ids=["gone", "unreadable", "invalid", "halted", "another comment"],
)
def test_the_file_on_the_disk_counts(
    tmp_path: Path, change: Callable[[Path], Any], why: str
) -> None:
    """Whatever is wrong with it, and whatever the environment says."""
    path = tmp_path / "chaosd.yaml"
    path.write_text(LIVE)
    scene = Scene(fill=on.shop)
    settings = FileSettings(path, {"CHAOSD_HALTED": "false"}, scene.now)
    hook = Hook(f"PATCH {LEDGER}", lambda: change(path), on_request=None)
    process = scene.process(through=hook, settings=settings).start()
    hook.arm(on_request=1)
    ended = process.attempt()
    assert hook.left == 0
    assert ended.result == str(Result.REFUSED if why else Result.KILLED)
    assert only(scene).detail.endswith(f"[{why}]" if why else "")
    assert len(scene.victims()) == (not why)


def test_an_unrelated_reload_does_not_stop_the_kill() -> None:
    """Its kill is made."""
    scene, process, hook = scene_of(configured(), on.shop, renamed)
    hook.arm(on_request=1)
    assert process.attempt().result == str(Result.KILLED)
    assert hook.left == 0
    assert len(scene.victims()) == 1


@pytest.mark.parametrize("stop", ["invalid", "halted", "gone", "dry run"])
def test_a_reload_during_a_manual_attempt(stop: str) -> None:
    """It has every guard on: it is answered as refused, and the ledger says why."""
    reload, why = STOPS[stop]
    scene, _, hook = scene_of(configured(), on.shop, reload)
    scene.run(3)
    ask(scene)
    hook.arm(on_request=1)  # when it is reserved
    scene.run(5)
    assert hook.left == 0
    assert answer(scene).answer == str(Result.REFUSED)
    assert only(scene).detail == f"not sent: {why.format('web')}"
    assert scene.victims() == []


@pytest.mark.parametrize("stop", list(STOPS))
def test_a_drain_that_never_began(stop: str) -> None:
    """It is over with its first step, also while the file is invalid, and goes on with no other."""
    reload, why = STOPS[stop]
    scene, process, hook = scene_of(configured(drains(), limits=ONE), nodes, reload)
    hook.arm(on_request=1)
    assert process.attempt(policy="nodes").result == str(Result.REFUSED)
    assert (taints(scene), sent(scene)) == ([], [])
    scene.run(5)
    intent = only(scene)
    assert (intent.result, intent.keys, intent.owes_undo) == (Result.REFUSED, (), False)
    assert intent.detail == f"not sent: {why.format('nodes')}"
    mend(scene, process)
    scene.run(10)
    assert (taints(scene), scene.victims()) == ([], [])
    assert process.attempt(policy="nodes").result == "begun"


# ------------------------------------------------------------------ later steps


@pytest.mark.parametrize("skip", [0, 2])
@pytest.mark.parametrize("stop", [stop for stop in STOPS if stop != "invalid"])
def test_a_reload_after_a_later_reservation(stop: str, skip: int) -> None:
    """That eviction is not sent and no other comes; the node takes pods again, and what was evicted
    by then is watched to its end, whatever the configuration says."""
    reload, why = STOPS[stop]
    scene, process, hook = scene_of(configured(drains()), nodes, reload)
    assert process.attempt(policy="nodes").result == "begun"
    hook.arm(on_request=1 + skip)  # an eviction is reserved and settled by two swaps
    scene.run(20)
    assert hook.left == 0
    assert len(scene.victims()) == skip // 2
    intent = only(scene)
    assert intent.steps[-1].state is StepState.REFUSED
    assert intent.steps[-1].detail == f"not sent: {why.format('nodes')}"
    assert intent.detail == why.format("nodes")
    assert (taints(scene), intent.keys) == ([], ())
    expected = (Result.KILLED, Verdict.RECOVERED) if skip else (Result.REFUSED, None)
    assert (intent.result, intent.verdict) == expected


def test_an_invalid_file_after_a_later_reservation() -> None:
    """That eviction is not sent; the node stays held, and the drain goes on with a valid file."""
    scene, process, hook = scene_of(configured(drains()), nodes, spoiled)
    process.attempt(policy="nodes")
    hook.arm(on_request=1)
    scene.run(20)
    assert [step.state for step in only(scene).steps] == [StepState.DONE, StepState.REFUSED]
    assert (scene.victims(), taints(scene)) == ([], [only(scene).id])
    mend(scene, process)
    scene.run(20)
    assert (only(scene).result, pods_on(scene)) == (Result.KILLED, ["agent"])


@pytest.mark.slow
def test_a_file_that_stays_invalid_does_not_hold_a_node() -> None:
    """At the deadline what was taken is put back anyway."""
    scene, process, hook = scene_of(configured(drains()), nodes, spoiled)
    process.attempt(policy="nodes")
    hook.arm(on_request=1)
    scene.run(245)
    intent = only(scene)
    assert (intent.result, intent.keys) == (Result.REFUSED, ())
    assert (taints(scene), scene.victims()) == ([], [])


# ------------------------------------------------------------------ while guards are asked


class Slow(Silent):
    """A guard that objects to nothing; once it is ``armed``, something happens while it is asked
    about a machine."""

    def __init__(self, do: Callable[[], None]) -> None:
        self._do = do
        self.armed = False

    def object_to(self, configuration: Configuration, impact: Impact, now: datetime) -> Guarded:
        if self.armed and impact.machines:
            self.armed = False
            self._do()
        return Guarded()


@pytest.mark.parametrize("stop", list(STOPS))
def test_a_reload_while_the_guards_are_asked(stop: str) -> None:
    """Their answers take seconds: the recheck is at the configuration, and no machine ends."""
    reload, why = STOPS[stop]
    cloud, guard = Machines(), Slow(lambda: reload(scene, process))
    scene = Scene(ends(), nodes)
    cloud.scene = scene
    process = scene.leader(cloud=cloud, guard=guard)
    process.attempt(policy="nodes")
    guard.armed = True
    scene.run(60)
    assert not guard.armed
    assert cloud.ended == {}
    intent = only(scene)
    assert intent.steps[-1].detail == f"not sent: {why.format('nodes')}"
    assert (taints(scene), intent.owes_undo) == ([], False)
    assert (intent.result, intent.verdict) == (Result.KILLED, Verdict.RECOVERED)
