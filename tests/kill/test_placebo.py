"""Placebo runs: everything but the kill, and how often chaosd would wrongly blame itself."""

import random
from collections.abc import Callable
from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from chaosd.config.model import Configuration, Select
from chaosd.ledger import store
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.pods import NEVER_READY, Timings
from chaosd.schedule.times import EVERY_WORKLOAD, Every, Slot
from tests.support import scenarios
from tests.support.scenes import drains
from tests.support.scenes import troubles as on
from tests.support.scenes.process import Process
from tests.support.scenes.scene import Scene, configured, policy

SELDOM = Every(timedelta(days=300))
"""Each attempt is begun by the test."""


def begin(scene: Scene, process: Process) -> bool:
    """Begin a placebo run, if anything may be killed; whether there is one."""
    slot = Slot("web", EVERY_WORKLOAD, scene.now(), placebo=True)
    process.process.timetable.attempts.run(slot, slot.action_id(0))
    return bool(scene.ledger().placebos.open)


def test_nothing_happens_in_a_placebo_run() -> None:
    """Nor to its workload meanwhile; it counts in no limit, cooldown or history, and only the
    ledger is written."""

    def web(cluster: Cluster) -> None:
        scenarios.deployment(cluster, "shop", "web", 3, opt_in=True)

    scene = Scene(configured(policy(schedule=SELDOM)), web)
    process = scene.leader()
    scene.asked()
    before = scene.ledger()
    assert begin(scene, process)
    (reason,) = process.attempt().reasons
    assert reason.detail == "1 is busy with another attempt [locked 1]"
    scene.run(40)
    assert {write.rpartition("/")[2] for write in scene.writes()} == {"chaosd", "chaosd-ledger"}
    after = scene.ledger()
    assert (after.placebos.open, after.placebos.runs, after.placebos.accused) == ({}, 1, 0)
    same = ("intents", "outcomes", "last_kills", "last_dry_kills")
    assert [getattr(after, name) for name in same] == [getattr(before, name) for name in same]
    assert process.attempt().result == "killed"


@pytest.mark.parametrize("status", [409, 500])
def test_a_run_that_was_not_stored_is_reserved_again(status: int) -> None:
    """It is not reported as begun before the ledger has it."""
    scene = Scene(configured(policy(schedule=SELDOM)), on.web(3, opt_in=True))
    process = scene.leader()
    scene.fault(do="status", status=status, verbs=("patch",), path="/configmaps/", count=1)
    assert begin(scene, process)


@pytest.mark.slow
def test_a_daemon_makes_them_by_itself() -> None:
    """Some time after a kill; ``chaosd status`` doesn't take it for the policy's last attempt."""

    def web(cluster: Cluster) -> None:
        scenarios.deployment(cluster, "shop", "web", 3, opt_in=True)

    hourly = configured(policy(schedule=Every(timedelta(hours=1))), placebo_every=1)
    scene = Scene(hourly, web)
    process = scene.leader()
    while not (runs := [slot for slot in process.planned if slot.placebo]):
        scene.run(60)
    scene.run((runs[0].at - scene.now()).total_seconds() + 40)
    assert scene.ledger().placebos.runs == 1
    assert {ended.result for ended in process.ended} == {"killed"}


def test_a_new_ledger_does_not_count_a_placebo_run_as_a_kill() -> None:
    """What was under way is read from the damaged text, and a placebo run looks like that."""
    scene = Scene(configured(policy(schedule=SELDOM)), on.web(3, opt_in=True))
    assert begin(scene, scene.leader())
    scene.write(store.encode(scene.ledger())[:-1])
    scene.run(60)
    assert scene.ledger().halt is not None
    assert (list(scene.ledger().all_intents()), scene.events("ChaosKilled")) == ([], [])


@pytest.mark.parametrize(
    "now",
    [
        configured(policy(schedule=SELDOM), placebo_every=0),
        configured(policy(schedule=SELDOM, dry_run=True)),
        configured(replace(drains.drains(schedule=SELDOM), name="web")),
    ],
)
def test_a_placebo_run_that_was_planned_before_a_reload(now: Configuration) -> None:
    """It doesn't begin if its policy has none any more. One of a drain would wait for a taint to
    be removed, and hold its node's pool for good."""

    def fill(cluster: Cluster) -> None:
        drains.shop(cluster)
        scenarios.deployment(cluster, "shop", "cart", 3, opt_in=True)

    scene = Scene(configured(policy(schedule=SELDOM)), fill)
    process = scene.leader()
    scene.file.write(now, "second")
    process.step("reload")
    assert not begin(scene, process)


# ---- how often it would blame itself


class Trouble:
    """What happens to workloads by itself, or by people: faults, releases, scalings."""

    def __init__(self, scene: Scene, seed: int) -> None:
        self.scene, self.random = scene, random.Random(seed)
        self.kinds = (self.break_pod, self.delete_pod, self.release, self.scale, self.lose_node)

    def happen(self) -> None:
        """Something, in the next two minutes, which ends within a quarter of an hour."""
        after = self.scene.seconds() + self.random.uniform(0, 120)
        self.scene.at(after, self.random.choice(self.kinds))

    def edit(self, kind: str, name: str, change: Callable[[Any], None], undo: bool = True) -> None:
        place = "" if kind == "nodes" else "shop"
        if self.scene.cluster.get(kind, place, name) is None:
            return
        with self.scene.cluster.edit(kind, place, name) as item:
            change(item)

    def later(self, do: Callable[[], object]) -> None:
        self.scene.at(self.scene.seconds() + self.random.uniform(2, 900), do)

    def workload(self) -> str:
        return self.random.choice(NAMES)

    def pod(self) -> str:
        return str(self.random.choice(self.scene.cluster.all("pods", "shop"))["metadata"]["name"])

    def break_pod(self) -> None:
        """Its readiness probe fails for some time."""
        name = self.pod()
        self.edit("pods", name, lambda item: _mark(item["metadata"], "true"))
        self.later(lambda: self.edit("pods", name, lambda item: _mark(item["metadata"], "")))

    def delete_pod(self) -> None:
        """Somebody else does."""
        self.scene.cluster.remove("pods", "shop", self.pod())

    def release(self) -> None:
        """One in two is bad, until it is rolled back."""
        name, bad = self.workload(), self.random.choice(("true", ""))

        def ship(bad: str) -> Callable[[Any], None]:
            def change(item: Any) -> None:
                _mark(item["spec"]["template"]["metadata"], bad)
                item["metadata"]["generation"] += 1

            return change

        self.edit("deployments.apps", name, ship(bad))
        self.later(lambda: self.edit("deployments.apps", name, ship("")))

    def scale(self) -> None:
        """As an autoscaler does."""

        def change(item: Any) -> None:
            item["spec"]["replicas"] = self.random.randint(2, 5)
            item["metadata"]["generation"] += 1

        self.edit("deployments.apps", self.workload(), change)

    def lose_node(self) -> None:
        """Its kubelet is silent for some time."""
        name = f"node-{self.random.randrange(3)}"

        def ready(status: str) -> Callable[[Any], None]:
            def change(item: Any) -> None:
                item["status"]["conditions"] = [{"type": "Ready", "status": status}]

            return change

        self.edit("nodes", name, ready("Unknown"))
        self.later(lambda: self.edit("nodes", name, ready("True")))


NAMES = ("api", "cart", "web")


def _mark(metadata: Any, bad: str) -> None:
    metadata["annotations"] = {**(metadata.get("annotations") or {}), NEVER_READY: bad}


def lived(runs: int, seed: int) -> Scene:
    """So many placebo runs; something happens during every second one."""

    def shop(cluster: Cluster) -> None:
        for name in NAMES:
            scenarios.deployment(cluster, "shop", name, 3, opt_in=True)

    select = Select(min_age=timedelta(0), min_replicas=1)
    item = policy(schedule=SELDOM, deadline=timedelta(minutes=10), select=select)
    scene = Scene(configured(item), shop, Timings(schedule=(0, 2), start=(2, 20), stop=(0, 10)))
    process = scene.leader(without=("reload", "plan"))
    trouble = Trouble(scene, seed)
    while scene.ledger().placebos.runs < runs:
        if begin(scene, process) and trouble.random.random() < 0.5:
            trouble.happen()
        scene.run(20)
    return scene


@pytest.mark.slow
@pytest.mark.parametrize("seed", [1, 2, 3])
def test_placebo_runs_rarely_blame_the_kill_wrongly(seed: int) -> None:
    """In 300 runs together, with something else going wrong during half of them: at most 1%. What
    is left are pods that break by themselves in the seconds after a kill: nobody could tell these
    from pods that can't carry the load."""
    known = lived(100, seed).ledger().placebos
    assert known.accused <= 1, known
