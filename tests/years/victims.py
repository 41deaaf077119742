"""The walk's victims: each action's policy, what it needs, and its effect on the cluster."""

from collections.abc import Callable
from copy import copy
from dataclasses import dataclass
from datetime import timedelta
from typing import Any

from chaosd.calls import NotFound
from chaosd.sandbox import elections, static_pods
from chaosd.sandbox.cluster import Cluster
from chaosd.victims.node.cloud import Ec2
from tests.support import scenarios
from tests.support.consent import consent
from tests.support.etcd import EtcdOfPods

HELPERS = "chaosd-helper"
type Carry = Callable[[str, Callable[[], Any], float], Any]
"""Has something done outside of a process: what, how, and for how many seconds at most."""


@dataclass(frozen=True)
class Kind:
    """An action. ``policy`` is its YAML; ``deed`` what the cluster sees once in a slot; ``steps``
    what else it may see. A kill may be sent until ``deadline`` after its slot. Members of an
    ``etcd`` are on the nodes, or else none of those could be ended. A slot takes ``pods``."""

    policy: str
    deed: str
    steps: tuple[str, ...] = ()
    deadline: timedelta = timedelta(minutes=1)
    etcd: bool = True
    pods: int = 1
    has_witness: bool = False
    is_partial: bool = False
    """Its eviction is the kill. That gets one try, and a failed one counts in no limit."""


_POD = "target: pod, deadline: 1m, select: {namespaces: [shop], minAge: 0s}"
_NODE = "target: node, deadline: 4m, select: {minAge: 0s}"
_ETCD = "target: etcd, deadline: 1m, clusters: [main]"
_CONTROL_PLANE = "target: controlPlane, deadline: 1m, select: {minAge: 0s}"
_LEADER = "member: leader, leader: {labels: role=primary}"
_LONG = timedelta(minutes=4)
DATA = {"volumes": [{"name": "d", "persistentVolumeClaim": {"claimName": "data"}}]}
KINDS = {
    "evict": Kind(f"{_POD}, action: evict", "evicted"),
    "delete": Kind(f"{_POD}, action: evict, pdb: bypass", "deleted"),
    "crash": Kind(f"{_POD}, action: crash", "crashed", ("helper",)),
    "drain": Kind(f"{_NODE}, action: drain, hold: 6s", "tainted", ("drained",), _LONG),
    "reboot": Kind(f"{_NODE}, action: reboot", "rebooted", ("tainted", "drained", "helper"), _LONG),
    "terminate": Kind(f"{_NODE}, action: terminate", "ended", ("tainted", "drained"), _LONG, False),
    "kill": Kind(f"{_ETCD}, action: kill", "evicted"),
    "moveLeader": Kind(f"{_ETCD}, action: moveLeader", "moved"),
    "freeze": Kind(f"{_POD}, action: freeze, hold: 5s", "frozen", ("helper",), etcd=False),
    "cut": Kind(
        f"{_POD.replace('1m', '90s')}, action: cut, hold: 5s", "cut", ("helper",), etcd=False
    ),
    "take": Kind(f"{_POD}, action: evict, take: 2, pdb: bypass", "deleted", etcd=False, pods=2),
    "leader": Kind(f"{_POD}, action: evict, {_LEADER}", "evicted", etcd=False),
    "controlPlane": Kind(f"{_CONTROL_PLANE}, action: crash", "crashed", ("helper",), etcd=False),
    "witnessed": Kind(f"{_POD}, action: evict", "evicted", etcd=False, has_witness=True),
    "partial": Kind(
        f"{_NODE}, action: drain, hold: 6s, node: {{partial: true}}",
        "evicted",
        ("tainted",),
        _LONG,
        etcd=False,
        is_partial=True,
    ),
}


def fill(cluster: Cluster, *, etcd: bool, elects: bool = False, plane: bool = False) -> None:
    """Workloads with budgets, on nodes that opted in and on one with capacity."""
    for name in ("default", "kube-system", "chaosd", HELPERS, "shop", "db"):
        scenarios.namespace(cluster, name)
    for number in range(3):
        scenarios.node(cluster, f"n{number}", zone="a", opt_in=True if number < 2 else None)
    for number in range(2 if plane else 0):
        static_pods.control_plane_node(cluster, f"cp{number}", opt_in=True)
    marks = {elections.LEADER_LABEL: "role=primary"} if elects else {}
    scenarios.deployment(cluster, "shop", "web", 3, opt_in=True, pod_annotations=marks)
    with cluster.edit("deployments.apps", "shop", "web") as web:
        web["metadata"].setdefault("annotations", {})["chaosd.io/allow-outage"] = "true"
        web["metadata"]["annotations"]["chaosd.io/cut"] = "dns"
    consent(cluster, "Deployment/web")
    scenarios.deployment(cluster, "shop", "other", 2)
    for name in ("web", "other"):
        scenarios.pdb(cluster, "shop", name, max_unavailable=1)
    if etcd:
        image = "quay.io/coreos/etcd:3.6"
        scenarios.stateful_set(cluster, "db", "etcd", 3, image=image, pod_spec=DATA)
    scenarios.settle(cluster)


class Machines(Ec2):
    """A small cloud (instead of EC2): an ended machine is gone a little
    later, its node with it, and a new one takes its place. ``carry`` is the way to it."""

    settles_after = 120.0  # longer than any process stands still

    def __init__(
        self, cluster: Cluster, after: Callable[[float, Callable[[], object]], object]
    ) -> None:
        self._cluster, self._after = cluster, after
        self.states: dict[str, str] = {}
        self.on_end: Callable[[str], object] = lambda _node: None
        self.carry: Carry = lambda _what, do, _timeout: do()

    def by(self, carry: Carry) -> Machines:
        """The same cloud, as one process reaches it."""
        own = copy(self)
        own.carry = carry
        return own

    def objection(self, provider_id: str) -> str | None:
        return f"{provider_id} is ending" if provider_id in self.states else None

    def terminate(self, provider_id: str, timeout: float) -> None:
        self.carry("cloud terminate", lambda: self._end(provider_id), timeout)

    def machine(self, provider_id: str) -> str:
        state: str = self.carry("cloud machine", lambda: self.states.get(provider_id, "running"), 5)
        return state

    def _end(self, provider_id: str) -> None:
        if self.states.get(provider_id) == "terminated":
            raise NotFound(400, "InvalidInstanceID.NotFound", "there is no such instance")
        if provider_id not in self.states:
            self.states[provider_id] = "shutting-down"
            self.on_end(provider_id.rpartition("/")[2])
            self._after(6, lambda: self._gone(provider_id))

    def _gone(self, provider_id: str) -> None:
        self.states[provider_id] = "terminated"
        self._cluster.remove("nodes", "", provider_id.rpartition("/")[2])
        scenarios.node(self._cluster, f"new{len(self.states)}", zone="a", opt_in=True)


class Members:
    """An etcd cluster, as one process reaches it: transfers go by ``carry``."""

    def __init__(self, etcd: EtcdOfPods, carry: Carry) -> None:
        self._etcd, self._carry = etcd, carry

    def __getattr__(self, name: str) -> Any:
        return getattr(self._etcd, name)

    def move_leader(self, cluster: Any, endpoint: str, to: str, timeout: float) -> None:
        def go() -> None:
            self._etcd.move_leader(cluster, endpoint, to, timeout)

        self._carry("etcd move-leader", go, timeout)

    def close(self) -> None:
        """There is no connection."""
