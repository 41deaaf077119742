"""Each kill records which of its workloads keep data."""

import pytest
from msgspec.structs import replace

from chaosd.history.records import Kill, Piece
from chaosd.sandbox.cluster import Cluster
from tests.support import scenarios
from tests.support.scenes.cluster_side import cordon
from tests.support.scenes.drains import held
from tests.support.scenes.scene import Scene, only

CLAIM = {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}
SCRATCH = {"volumes": [{"name": "data", "emptyDir": {}}]}
EPHEMERAL = {"volumes": [{"name": "data", "ephemeral": {}}]}


def stored(scene: Scene) -> Kill:
    (kill,) = Piece(0).plus(filter(None, [Kill.of(only(scene))])).kills()
    return kill


@pytest.mark.parametrize(("spec", "expected"), [(CLAIM, True), (EPHEMERAL, True), (SCRATCH, False)])
def test_a_deployment_keeps_data_by_its_claim(spec: dict[str, object], expected: bool) -> None:
    def fill(cluster: Cluster) -> None:
        scenarios.deployment(cluster, "shop", "files", 2, opt_in=True, pod_spec=spec)

    scene = Scene(fill=fill)
    assert scene.leader().attempt().result == "killed"
    assert only(scene).keeps_data("shop/Deployment/files") is expected
    assert stored(scene).keeps_data("shop/Deployment/files") is expected


def test_a_drain_knows_it_of_each_workload_and_an_older_record_goes_by_the_kind() -> None:
    def fill(cluster: Cluster) -> None:
        cordon(cluster)
        scenarios.node(cluster, "n1", zone="a", opt_in=True)
        scenarios.deployment(cluster, "shop", "web", 1)
        scenarios.deployment(cluster, "shop", "files", 1, pod_spec=CLAIM)
        scenarios.stateful_set(cluster, "shop", "db", 1)
        scenarios.settle(cluster)
        for name in ("n2", "n3", "n4"):
            scenarios.node(cluster, name, zone="a")

    kill = stored(held(fill=fill)[0])
    assert "shop/Deployment/web" in kill.workloads
    with_data = set(filter(kill.keeps_data, kill.workloads))
    assert with_data == {"shop/Deployment/files", "shop/StatefulSet/db"}
    older = replace(kill, with_data=())
    assert set(filter(older.keeps_data, kill.workloads)) == {"shop/StatefulSet/db"}
