"""Workloads that share a witness share its losses, and wait for each other's read-back."""

from datetime import timedelta
from functools import partial

import pytest

from chaosd.config.model import Select
from chaosd.ledger.witness_rules import forgive_loss
from chaosd.reasons import Code
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.objects import owner_reference
from chaosd.sandbox.scenarios import witness
from tests.support import scenarios
from tests.support.scenes.helper_side import HELPERS
from tests.support.scenes.scene import codes
from tests.support.scenes.witnesses import DB, SETS, kills, scene_of

SECOND = "shop/StatefulSet/second"
OTHER = "shop/StatefulSet/other"
POLICY = kills(select=Select(min_age=timedelta(0), min_replicas=1), spare_failed=False)


def siblings(cluster: Cluster) -> None:
    """Two instances of one database with one witness, and another database with its own."""
    scenarios.namespace(cluster, HELPERS)
    kind = scenarios.custom_kind(cluster, "PostgresCluster", "operator.example")
    owner = scenarios.custom(cluster, kind, "shop", "hippo")
    reference = owner_reference(kind.api_version, kind.kind, owner)
    for name in ("db", "second"):
        scenarios.stateful_set(cluster, "shop", name, opt_in=True, container={"name": "database"})
        with cluster.edit(SETS, "shop", name) as item:
            item["metadata"]["ownerReferences"] = [reference]
    scenarios.stateful_set(cluster, "shop", "other", 2, opt_in=True)
    for name in ("db", "other"):
        witness(cluster, SETS, "shop", name)


def test_a_pending_read_back_holds_back_the_sibling() -> None:
    scene, process, script = scene_of(POLICY, fill=siblings)
    script.reads_back_until = scene.now()
    process.attempt(workload=DB)
    scene.run(30)
    assert Code.READ_BACK_PENDING in codes(process.attempt(workload=SECOND))
    assert process.attempt(workload=OTHER).result == "killed"


@pytest.mark.parametrize(
    ("is_replaced", "seconds"),
    [(False, 30), (True, 30), (True, 400)],
    # Until the kill's deadline, chaosd reads its witness anyway, and so meets the new pod.
    ids=["same pod", "replaced within the deadline", "replaced later"],
)
def test_a_loss_spares_the_sibling_until_it_is_forgiven_once(
    is_replaced: bool, seconds: int
) -> None:
    scene, process, script = scene_of(POLICY, fill=siblings)
    process.attempt(workload=DB)
    script.lose(2, after=1)
    scene.run(seconds)
    for pod in scene.cluster.all("pods", "shop") if is_replaced else ():
        if (name := pod["metadata"]["name"]).startswith("db-witness"):
            scene.cluster.remove("pods", "shop", name)
    scene.run(30)
    detail = process.attempt(workload=SECOND).reasons[-1].detail
    assert detail.endswith(f"chaosd forgive {DB}")
    assert "same service" not in detail, "its own witness objects, whatever its relatives are"
    assert process.attempt(workload=OTHER).result == "killed"
    scene.rewrite(partial(forgive_loss, workload=DB))
    scene.run(30)
    assert process.attempt(workload=SECOND).result == "killed"
