"""``draw: evidence``: which workload is killed next."""

from __future__ import annotations

from datetime import timedelta

import pytest
from msgspec.structs import replace

from chaosd.sandbox.cluster import Cluster
from chaosd.schedule.times import Every
from tests.support import scenarios
from tests.support.scenes.scene import Scene, configured, policy

NAMES = ("api", "cart", "pay", "web")


def shop(cluster: Cluster) -> None:
    """Four workloads in their first release."""
    for name in NAMES:
        scenarios.deployment(cluster, "shop", name, 2, opt_in=True)
        release(cluster, name, 1)


def release(cluster: Cluster, name: str, number: int) -> None:
    """The Deployment controller notes it so."""
    with cluster.edit("deployments.apps", "shop", name) as item:
        note = {"deployment.kubernetes.io/revision": str(number)}
        item["metadata"].setdefault("annotations", {}).update(note)


@pytest.mark.parametrize("dry_run", [False, True])
def test_the_least_tested_workload_comes_next(dry_run: bool) -> None:
    """Each once, then in the same order, but for one with a new release; also once the ledger has
    forgotten them, and only the history knows."""
    seldom = Every(timedelta(days=300))  # each attempt is begun by the test
    item = policy(draw="evidence", dry_run=dry_run, schedule=seldom)
    scene = Scene(configured(item), shop)
    process = scene.leader()

    def drawn(times: int) -> list[str]:
        result = []
        for _ in range(times):
            ended = process.attempt()
            assert ended.intent, ended
            result.append(ended.intent.workload.rpartition("/")[2])
            scene.run(10)
        return result

    order = drawn(4)
    assert sorted(order) == [*NAMES]
    assert drawn(3) == order[:3]
    release(scene.cluster, order[1], 2)
    assert drawn(2) == [order[1], order[3]]
    if not dry_run:
        outcomes = scene.ledger().outcomes.values()
        process.context.history.record(outcomes, scene.now(), print)
        process.stop()
        process = scene.process("b").start()
        scene.rewrite(lambda ledger: replace(ledger, outcomes={}))
        assert drawn(4) == [order[0], order[2], order[1], order[3]]
