"""What is known about each kind of victim without asking a cluster."""

from collections.abc import Mapping
from datetime import timedelta

from msgspec import Struct

from chaosd.actions import facts_of
from chaosd.config.model import CONTROL_PLANE, ETCD, Action, TargetKind
from chaosd.k8s.meta import NODE, WorkloadKey

_EVICTION_KEYS = frozenset({"pdb", "gracePeriodSeconds"})
_POD_KEYS = frozenset({"pdb", "after"})
_ROLE_KEYS = frozenset({"member", "leader", "tolerance"})
_CONTAINER_KEYS = _POD_KEYS | _ROLE_KEYS | {"container"}
_NODE_KEYS = _EVICTION_KEYS | {"node"}
_ETCD_KEYS = frozenset({"clusters"})
ANY_ACTION = frozenset({"pdb", "hold", "options"})
"""The keys of a policy that apply to every action of a plug-in."""
_UNKNOWN_ACTIONS = {Action("?"): ANY_ACTION}


class Kind(Struct, frozen=True, kw_only=True):
    """A kind of victim."""

    actions: Mapping[Action, frozenset[str]] = {}
    """Its actions, each with the policy keys that it takes beyond those of all actions."""
    victim: str
    """What messages call one victim."""
    victims: str
    """The plural of that."""
    candidate: str = "workload"
    """What messages call the thing that a policy surveys."""
    chosen: str = "opted in"
    """How messages say that it became a candidate."""
    select: tuple[str, ...] | None = None
    """The keys under ``select`` that apply; None means all."""
    options: type | None = None
    """The class of the keys under ``options``."""
    deadline: timedelta | None = None
    """The default deadline, if it has its own."""
    alone: str = ""
    """For victims in no namespace, the kind in their workload keys, as in ``Node/name``."""

    @property
    def is_own_victim(self) -> bool:
        """Whether a candidate is itself the victim, like a node, unlike a workload of pods."""
        return self.victim == self.candidate

    @property
    def returns(self) -> bool:
        """Whether a victim is held and then comes back, like a node. Pods are replaced."""
        held = (action for action, keys in self.actions.items() if "hold" in keys)
        return any(not facts_of(action).lasts for action in held)

    def has(self, key: WorkloadKey) -> bool:
        """Whether ``key`` can be the workload of such a victim."""
        return key.kind == self.alone if self.alone else bool(key.namespace)


KINDS = {
    TargetKind.POD: Kind(
        actions={
            Action.EVICT: _POD_KEYS | _EVICTION_KEYS | _ROLE_KEYS | {"take"},
            Action.CRASH: _CONTAINER_KEYS,
            Action.FREEZE: _CONTAINER_KEYS | {"hold"},
            Action.CUT: _POD_KEYS | {"hold"},
        },
        victim="pod",
        victims="pods",
    ),
    TargetKind.NODE: Kind(
        actions={
            Action.DRAIN: _NODE_KEYS | {"hold"},
            Action.REBOOT: _NODE_KEYS,
            Action.TERMINATE: _NODE_KEYS,
        },
        select=("nodes", "names", "minAge"),
        deadline=timedelta(minutes=15),
        victim="node",
        victims="nodes",
        candidate="node",
        alone=NODE,
    ),
    TargetKind.ETCD: Kind(
        actions={
            Action.KILL: _ETCD_KEYS | _EVICTION_KEYS | {"member"},
            Action.MOVE_LEADER: _ETCD_KEYS,
        },
        select=(),
        victim="etcd member",
        victims="etcd members",
        candidate="etcd cluster",
        chosen="it names",
        alone=ETCD,
    ),
    TargetKind.CONTROL_PLANE: Kind(
        actions={Action.CRASH: frozenset({"components"})},
        select=("nodes", "minAge"),
        victim="control plane pod",
        victims="control plane pods",
        candidate="component",
        chosen="runs on a node that opted in",
        alone=CONTROL_PLANE,
    ),
}
"""The built-in kinds."""


def kind_of(target: TargetKind) -> Kind:
    """Look up a kind by name.

    For a plug-in's kind, this only has what follows from the name;
    :func:`chaosd.loading.kinds.describe_kind` knows the rest.
    """
    name = target.rpartition("/")[2]
    return KINDS.get(target) or Kind(victim=name, victims=f"{name}s", actions=_UNKNOWN_ACTIONS)
