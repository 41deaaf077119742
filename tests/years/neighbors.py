"""The other controllers of a cluster: a descheduler, an autoscaler, and people with kubectl."""

from collections.abc import Callable
from functools import partial
from typing import Any

from tests.support import scenarios
from tests.support.inprocess import InProcessTransport
from tests.years.world import World, going

KARPENTER = "karpenter.sh/nodepool"
REMOVAL_TAINTS = ("ToBeDeletedByClusterAutoscaler", "karpenter.sh/disrupted")
_NEVER_READY = "sandbox.chaosd.io/never-ready"


def workload_of(pod: Any) -> str:
    """Name a pod's workload as ``namespace/name``."""
    return f"{pod['metadata']['namespace']}/{pod['metadata']['labels']['app']}"


def path_of(pod: Any) -> str:
    return f"{pod['metadata']['namespace']}/{pod['metadata']['name']}"


def is_movable(pod: Any) -> bool:
    """Whether a pod belongs to a Deployment, and isn't leaving yet."""
    owners = pod["metadata"].get("ownerReferences") or ()
    return not going(pod) and any(owner["kind"] == "ReplicaSet" for owner in owners)


def hard_taints(node: Any) -> set[str]:
    """Return the keys of a node's NoSchedule taints. A cordon counts as one."""
    spec = node["spec"]
    keys = {taint["key"] for taint in spec.get("taints") or () if taint["effect"] == "NoSchedule"}
    return keys | ({"node.kubernetes.io/unschedulable"} if spec.get("unschedulable") else set())


def is_unwelcome(pod: Any, node: Any) -> bool:
    """Whether a node has a NoSchedule taint that the pod doesn't tolerate."""
    tolerated = {toleration.get("key") for toleration in pod["spec"].get("tolerations") or ()}
    return bool(hard_taints(node) - tolerated)


def is_claimed(node: Any) -> bool:
    """Whether a person has cordoned a node, or the autoscaler is removing it."""
    return bool(node["spec"].get("unschedulable") or hard_taints(node) & {*REMOVAL_TAINTS})


class Neighbors:
    """What others do to the cluster of a ``world``. They know no opt-in, veto or budget.

    ``add_node`` starts a machine in the place of one that the autoscaler has removed.
    """

    def __init__(self, world: World, add_node: Callable[[], object]) -> None:
        self._world = world
        self._add_node = add_node
        self._removing: set[str] = set()

    def evict(self, pod: Any) -> None:
        space, _, name = path_of(pod).partition("/")
        self._world.tell(f"somebody else evicts {name}")
        path = f"/api/v1/namespaces/{space}/pods/{name}"
        InProcessTransport(self._world.api).send("DELETE", path, (), {}, None, 5)

    def deschedule(self) -> None:
        """Run the descheduler once, with its default policy."""
        cluster = self._world.cluster
        for node in cluster.all("nodes"):
            for pod in list(filter(is_movable, cluster.pods_on(node["metadata"]["name"]))):
                if is_unwelcome(pod, node):
                    self.evict(pod)

    def cordon(self, name: str, seconds: float) -> None:
        """Cordon a node for a while."""
        self._set_cordon(name, True)
        self._world.after(seconds, partial(self._set_cordon, name, False))

    def _set_cordon(self, name: str, is_set: bool) -> None:
        if self._world.cluster.get("nodes", "", name):
            self._world.tell(f"{name} is {'cordoned' if is_set else 'uncordoned'}")
            with self._world.cluster.edit("nodes", "", name) as node:
                node["spec"]["unschedulable"] = is_set

    def scale_down(self, name: str, notice: float) -> None:
        """Taint a node, empty it after ``notice`` seconds, then remove and replace it."""
        world = self._world
        if name in self._removing or not world.cluster.get("nodes", "", name):
            return
        self._removing.add(name)
        world.tell(f"the autoscaler taints {name}")
        with world.cluster.edit("nodes", "", name) as node:
            key = REMOVAL_TAINTS[KARPENTER in node["metadata"]["labels"]]
            taints = node["spec"].get("taints") or ()
            node["spec"]["taints"] = [*taints, {"key": key, "effect": "NoSchedule"}]
        removal = notice + world.random.uniform(0, 25)
        world.after(notice, partial(self._empty, name))
        world.after(removal, partial(self._remove, name))
        world.after(removal + world.random.uniform(0, 20), self._add_node)

    def _empty(self, name: str) -> None:
        for pod in list(filter(is_movable, self._world.cluster.pods_on(name))):
            self.evict(pod)

    def _remove(self, name: str) -> None:
        self._world.tell(f"the autoscaler removes {name}")
        self._world.cluster.remove("nodes", "", name)

    def set_stuck(self, path: str, is_stuck: bool) -> None:
        """Keep a pod from becoming Ready, or stop that. Its workload's template doesn't change."""
        key = path.split("/")
        if self._world.cluster.get("pods", *key):
            with self._world.cluster.edit("pods", *key) as pod:
                annotations = pod["metadata"].setdefault("annotations", {})
                annotations[_NEVER_READY] = str(is_stuck).lower()


def add_node(world: World, number: int) -> str:
    """Start a node that has opted in, and return its name. Karpenter manages every other one."""
    name = f"node-{number}"
    labels = {KARPENTER: "default"} if number % 2 else {}
    scenarios.node(world.cluster, name, zone="a", opt_in=True, labels=labels)
    return name
