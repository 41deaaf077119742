"""The cost of an etcd kill is measured, from threads beside the simulation."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from threading import Thread

import pytest

from chaosd.daemon.etcd_meter import EtcdMeter
from chaosd.ledger.ledger import EtcdCost, Intent, Verdict
from tests.support.scenes.etcd_scene import POLICIES, etcd, scene_of
from tests.support.scenes.process import Process
from tests.support.scenes.scene import Scene
from tests.support.waiting import until


@contextmanager
def measuring(process: Process) -> Iterator[EtcdMeter]:
    """Give it a meter, whose threads must have ended by themselves after the block."""
    threads: list[Thread] = []

    def start(work: Callable[[], None]) -> None:
        threads.append(Thread(target=work, daemon=True))
        threads[-1].start()

    meter = EtcdMeter(process.context, process.connection.etcd, start)
    process.context.instruments.etcd_meter = meter
    try:
        yield meter
        until(lambda: not any(thread.is_alive() for thread in threads))
    finally:
        process.context.work.stopping = True


def only_intent(scene: Scene) -> Intent:
    (intent,) = scene.ledger().all_intents()
    return intent


def cost_so_far(meter: EtcdMeter, scene: Scene) -> EtcdCost:
    return meter.get_costs(only_intent(scene).id).get("main", EtcdCost())


@pytest.mark.parametrize("name", ["etcd", "evict", "drain"])
def test_the_verdict_of_any_policy_has_the_cost(name: str) -> None:
    scene, process = scene_of(POLICIES[name])
    with measuring(process) as meter:
        process.attempt()
        until(lambda: cost_so_far(meter, scene).reads)
        scene.run(180)
    intent = only_intent(scene)
    assert intent.verdict is Verdict.RECOVERED
    assert intent.etcd["main"].reads > 0
    assert meter.get_costs(intent.id) == {}


def test_a_cluster_that_does_not_recover_keeps_the_cost_until_its_deadline() -> None:
    scene, process = scene_of(POLICIES["etcd"])
    with measuring(process) as meter:
        process.attempt()
        for member in etcd(scene).members.values():
            member.up = False
        until(lambda: (cost := cost_so_far(meter, scene)).leaderless and cost.read_gap)
        scene.run(only_intent(scene).deadline + 10)
    costs = only_intent(scene).etcd
    assert only_intent(scene).verdict is Verdict.NOT_RECOVERED
    assert min(costs["main"].leaderless, costs["main"].read_gap, costs["main"].failed) > 0
    for member in etcd(scene).members.values():
        member.up = True
    process.context.work.stopping = False
    scene.run(60)
    assert only_intent(scene).closed_at is not None
    assert only_intent(scene).etcd == costs


def test_a_process_that_did_not_see_the_kill_claims_no_cost() -> None:
    scene, process = scene_of(POLICIES["etcd"])
    process.attempt()
    with measuring(process):
        scene.run(180)
    intent = only_intent(scene)
    assert (intent.verdict, intent.etcd) == (Verdict.RECOVERED, {})
    assert all("; etcd" not in event["message"] for event in scene.events("ChaosRecovered"))
