"""Scenes with objects that look like CloudNativePG's. No operator acts on them."""

from collections.abc import Sequence
from typing import Any

from chaosd.config.model import Policy
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.scenarios import witness
from tests.support import scenarios
from tests.support.scenes.cluster_side import cordon
from tests.support.scenes.process import Process
from tests.support.scenes.scene import Scene, configured

PG = "shop/Cluster/pg"
_CLUSTERS = "clusters.postgresql.cnpg.io"
_ROLE = "cnpg.io/instanceRole"


def add_instance(cluster: Cluster, name: str, node: str, role: str = "replica") -> None:
    owner = cluster.resources[_CLUSTERS], cluster.get(_CLUSTERS, "shop", "pg")
    labels = {"cnpg.io/cluster": "pg", _ROLE: role}
    spec = {"volumes": [{"name": "pgdata", "persistentVolumeClaim": {"claimName": name}}]}
    scenarios.pod(
        cluster, "shop", name, owner=owner, pod_labels=labels, node_name=node, pod_spec=spec
    )


def set_role(scene: Scene, pod: str, role: str) -> None:
    with scene.cluster.edit("pods", "shop", pod) as item:
        item["metadata"]["labels"][_ROLE] = role


def scene_of(
    policy: Policy,
    nodes: Sequence[str] = ("n1", "n2", "n3"),
    instances: int = 3,
    *,
    has_budget: bool = True,
    **options: Any,
) -> tuple[Scene, Process]:
    """The Cluster pg has a witness, and a pod on each of ``nodes``. pg-1 is the primary."""

    def fill(cluster: Cluster) -> None:
        cordon(cluster)
        for name in ("n2", "n3", "n4"):
            scenarios.node(cluster, name, zone="a")
        kind = scenarios.custom_kind(cluster, "Cluster", "postgresql.cnpg.io")
        scenarios.custom(cluster, kind, "shop", "pg", opt_in=True)
        with cluster.edit(_CLUSTERS, "shop", "pg") as item:
            item["spec"] = {"instances": instances}
        witness(cluster, _CLUSTERS, "shop", "pg")
        scenarios.settle(cluster)
        scenarios.node(cluster, "n1", zone="a", opt_in=True)
        for number, node in enumerate(nodes, 1):
            add_instance(cluster, f"pg-{number}", node, "primary" if number == 1 else "replica")
        if has_budget:
            primary = {"cnpg.io/cluster": "pg", _ROLE: "primary"}
            scenarios.pdb(cluster, "shop", "pg-primary", match=primary, min_available=1)

    scene = Scene(configured(policy), fill)
    process = scene.leader(without=("plan",), **options)
    scene.run(2)
    return scene, process
