"""A primary that takes long to stop: the warning before its eviction, and the advice after it."""

from datetime import timedelta

import pytest

from chaosd.config.model import Action, Select
from chaosd.daemon.explain import explain
from chaosd.evidence.witness import witness_weaknesses
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.ledger import Ledger
from chaosd.sandbox.pods import Timings
from tests.support.scenes import cloudnative_pg, witnesses
from tests.support.scenes.scene import policy


@pytest.mark.parametrize(("stop", "is_blamed"), [(25, True), (2, False)])
def test_the_advice_says_if_the_outage_lasted_while_the_old_pod_was_stopping(
    stop: int, is_blamed: bool
) -> None:
    scene, process, witness = witnesses.scene_of(timings=Timings(stop=(stop, stop)))
    witness.tolerance = 10
    process.attempt()
    witness.fail(30)
    scene.run(90)
    (weakness,) = witness_weaknesses(witnesses.witnessed(scene), FailureKind.EVICT)
    assert ("the old pod was still stopping" in weakness.remedy) is is_blamed
    assert ("while the old pod was stopping" in weakness.said) is is_blamed


@pytest.mark.parametrize(
    ("keys", "warns"),
    [({}, True), ({"member": "follower"}, False), ({"action": Action.CRASH}, False)],
)
def test_explain_warns_if_a_cloudnative_pg_primary_may_be_evicted(
    keys: dict[str, object], warns: bool
) -> None:
    select = Select(min_age=timedelta(0), kinds=("Cluster",))
    scene, process = cloudnative_pg.scene_of(policy(select=select, **keys))
    answer = explain(
        cloudnative_pg.PG, process.connection, scene.configuration, Ledger(), {"web": ()}, {}
    )
    (workload,) = answer.policies[0].workloads
    assert any("smartShutdownTimeout" in note for note in workload.notes) is warns
