"""Scenes with a database that has a witness."""

from collections.abc import Callable
from datetime import timedelta
from typing import Any

from chaosd.config.model import Action, BudgetMode, Policy, Select
from chaosd.ledger.witnessed import Witnessed
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.objects import owner_reference
from chaosd.sandbox.pods import Timings
from chaosd.sandbox.scenarios import witness
from chaosd.sandbox.witness import Witness
from tests.support import scenarios
from tests.support.scenes.cluster_side import cordon
from tests.support.scenes.drains import drains
from tests.support.scenes.helper_side import HELPER, HELPERS
from tests.support.scenes.process import Process
from tests.support.scenes.scene import Scene, configured, only, policy

DB = "shop/StatefulSet/db"
SETS = "statefulsets.apps"
SLOW_START = Timings(schedule=(0, 0), start=(10, 10), stop=(1, 1), reboot=(10, 10), proxy=(0, 0))
type Fill = Callable[[Cluster], object]


def kills(action: Action = Action.EVICT, **fields: Any) -> Policy:
    """The policy ``web``, for the pods of db."""
    usual: dict[str, Any] = {
        "select": Select(min_age=timedelta(0), names="^db$"),
        "deadline": timedelta(minutes=5),
    }
    if action is Action.FREEZE:
        usual["hold"] = timedelta(seconds=100)
    return policy(action=action, **{**usual, **fields})


def takes_node(action: Action = Action.DRAIN, *, drained: bool = True, **fields: Any) -> Policy:
    """The policy ``nodes``, for n1."""
    return drains(action=action, pdb=BudgetMode.RESPECT if drained else BudgetMode.BYPASS, **fields)


def database(cluster: Cluster, *, on_n1: int = 1, witness_on_n1: bool = False) -> None:
    """Five pods of db, some of them on n1, which opted in, and a witness."""
    cordon(cluster)
    scenarios.namespace(cluster, HELPERS)
    scenarios.node(cluster, "n1", zone="a", opt_in=True)
    scenarios.stateful_set(cluster, "shop", "db", on_n1, opt_in=True)
    if witness_on_n1:
        witness(cluster, SETS, "shop", "db")
    scenarios.settle(cluster)
    for name in ("n2", "n3", "n4"):
        scenarios.node(cluster, name, zone="a")
    cordon(cluster, "n1")
    with cluster.edit(SETS, "shop", "db") as item:
        item["spec"]["replicas"] = 5
    if not witness_on_n1:
        witness(cluster, SETS, "shop", "db")
    scenarios.settle(cluster)
    cordon(cluster, "n1", on=False)


def scene_of(
    *policies: Policy, fill: Fill = database, timings: Timings = SLOW_START, **options: Any
) -> tuple[Scene, Process, Witness]:
    """A leader that attempts nothing by itself, and the script of db's witness."""
    scene = Scene(configured(*policies or (kills(),), helper=HELPER), fill, timings)
    process = scene.leader(without=("plan",), **options)
    scene.run(2)
    return scene, process, scene.cluster.witnesses[DB]


def annotate(scene: Scene, name: str, value: str | None) -> None:
    """Set an annotation of db, or remove it."""
    with scene.cluster.edit(SETS, "shop", "db") as item:
        annotations = item["metadata"]["annotations"]
        if value is None:
            del annotations[name]
        else:
            annotations[name] = value


def witnessed(scene: Scene) -> Witnessed:
    """What the witness of db showed during the one kill."""
    return only(scene).shown.witnesses[DB]


def instances(cluster):
    """An operator's StatefulSets of one pod each. db and second are siblings."""
    scenarios.namespace(cluster, HELPERS)
    kind = scenarios.custom_kind(cluster, "PostgresCluster", "operator.example")
    owner = scenarios.custom(cluster, kind, "shop", "hippo")
    for name, container in (("db", "database"), ("second", "database"), ("backups", "repo")):
        scenarios.stateful_set(cluster, "shop", name, opt_in=True, container={"name": container})
        with cluster.edit(SETS, "shop", name) as item:
            reference = owner_reference(kind.api_version, kind.kind, owner)
            item["metadata"]["ownerReferences"] = [reference]


def edit_witness(scene):
    names = (pod["metadata"]["name"] for pod in scene.cluster.all("pods", "shop"))
    return scene.cluster.edit("pods", "shop", next(name for name in names if "witness" in name))
