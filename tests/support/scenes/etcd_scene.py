"""A scene with a declared etcd cluster, and the policies that can kill its members."""

import dataclasses
from datetime import timedelta
from typing import Any

from chaosd.config.model import (
    Action,
    BudgetMode,
    Configuration,
    EtcdCluster,
    EtcdPods,
    Helper,
    NodeRules,
    Policy,
    Select,
    TargetKind,
)
from chaosd.k8s.selector import Selector
from chaosd.sandbox.cluster import Cluster
from chaosd.victims.etcd.guard import MemberGuard
from tests.support import scenarios
from tests.support.context import swap
from tests.support.etcd import EtcdOfPods
from tests.support.scenes.process import Process
from tests.support.scenes.scene import Scene, configured, policy

MAIN = EtcdCluster(name="main", pods=EtcdPods("shop", Selector.parse("app=etcd"), scheme="http"))
CLAIM = {"volumes": [{"name": "d", "persistentVolumeClaim": {"claimName": "data"}}]}
SELECT = Select(min_age=timedelta(0), kinds=("StatefulSet",))
HELPERS = "chaosd-helper"
RULES = NodeRules(max_unavailable=2, last_of_zone=True)


def data(cluster: Cluster, **options: Any) -> None:
    """Three members in pods on opted-in nodes, and the helpers' namespace."""
    scenarios.namespace(cluster, HELPERS)
    for node in list(cluster.all("nodes")):
        with cluster.edit("nodes", "", node["metadata"]["name"]) as item:
            item["metadata"]["labels"]["chaosd.io/enabled"] = "true"
    usual = {"image": "etcd:3.6", "pod_spec": CLAIM, "opt_in": True}
    scenarios.stateful_set(cluster, "shop", "etcd", 3, **{**usual, **options})


def node_policy(action: Action, **fields: Any) -> Policy:
    usual: dict[str, Any] = {"target": TargetKind.NODE, "action": action, "node": RULES}
    return policy(**{**usual, "hold": timedelta(0), **fields})


POLICIES = {
    "evict": policy(select=SELECT),
    "delete": policy(select=SELECT, pdb=BudgetMode.BYPASS),
    "crash": policy(select=SELECT, action=Action.CRASH),
    "drain": node_policy(Action.DRAIN),
    "reboot": node_policy(Action.REBOOT, pdb=BudgetMode.BYPASS),
    "etcd": policy(target=TargetKind.ETCD, action=Action.KILL, clusters=("main",)),
}


def scene_of(one: Policy, *, declared: bool = True, **options: Any) -> tuple[Scene, Process]:
    """A cluster with etcd, and a leader with this policy."""
    configuration: Configuration = configured(
        one, etcd=(MAIN,) if declared else (), helper=Helper(HELPERS, "chaosd:1")
    )
    scene = Scene(configuration, lambda cluster: data(cluster, **options))
    scene.sandbox.etcd = EtcdOfPods(scene.cluster, "shop", "etcd", 3)
    return scene, scene.leader()


def etcd(scene: Scene) -> EtcdOfPods:
    result = scene.sandbox.etcd
    assert isinstance(result, EtcdOfPods)
    return result


MOVE = dataclasses.replace(POLICIES["etcd"], action=Action.MOVE_LEADER)


def with_web(cluster: Cluster) -> None:
    data(cluster, opt_in=False)
    scenarios.deployment(cluster, "shop", "web", 3, opt_in=True)


def reload(scene: Scene, process: Process, **fields: Any) -> None:
    """The file says something else from now on."""
    known: Configuration = scene.configuration
    scene.file.write(dataclasses.replace(known, **fields), "second")
    process.step("reload")


class Between(MemberGuard):
    """Has something done between the reservation of a step and its kill, when the guard is asked
    for the second time."""

    def __init__(self, process: Process, do: Any) -> None:
        self._guard, *others = process.context.guards
        self._do = do
        self.asked = 0
        swap(process.context, guards=(self, *others))

    def object_to(self, configuration: Configuration, *args: Any) -> Any:
        self.asked += 1
        if self.asked == 2:
            configuration = self._do() or configuration
        return self._guard.object_to(configuration, *args)

    def healed(self, *args: Any) -> Any:
        return self._guard.healed(*args)
