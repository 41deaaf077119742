"""What became of a node's pods, as an intent and the history record it.

Other controllers react to a taint: they evict more pods, and remove the node. chaosd doesn't
predict that. It notes the node's pods when it reserves the kill, and records what it then sees.
"""

from collections.abc import Iterable, Mapping
from typing import Annotated

from msgspec import Meta, Struct
from msgspec.structs import replace

from chaosd.k8s.meta import is_workload_key

MAX_NOTED = 256
"""Pods of one node that are watched. Most nodes run at most 110."""
MAX_NOTED_LENGTH = 40_000
"""Characters of their names, UIDs and workloads together. Usual names need about 120 a pod."""
MAX_DAEMONS = 20
MAX_DAEMON_LENGTH = 100
"""A workload with a longer key is only counted."""
MAX_REASON_LENGTH = 200
_Count = Annotated[int, Meta(ge=0, le=1_000_000_000)]


def bound_daemons(workloads: Iterable[str]) -> tuple[str, ...]:
    """Keep as many of a node's DaemonSets and static pods as a record has room for."""
    fitting = (it for it in workloads if len(it) <= MAX_DAEMON_LENGTH and is_workload_key(it))
    return tuple(dict.fromkeys(fitting))[:MAX_DAEMONS]


class Wait(Struct, frozen=True):
    """A new ``pod`` that was seen without a node, and the scheduler's ``reason``."""

    pod: str
    reason: str = ""


class Fate(Struct, frozen=True, rename="camel", omit_defaults=True):
    """What became of one workload's pods on a node, and whether the workload recovered."""

    left: tuple[str, ...] = ()
    """The names of its pods that left the node without chaosd's eviction."""
    vanished: tuple[str, ...] = ()
    """The names of its pods that run to an end, and were gone at the next read. They may have
    finished."""
    moved: _Count = 0
    """How many of its lost pods have a replacement that was seen Ready on another node."""
    returned: tuple[str, ...] = ()
    """The names of the replacements that came back to the same node."""
    waited: Wait | None = None
    """The first replacement for which the scheduler found no node."""
    is_placed: bool = False
    """Whether all replacements have had a node."""
    is_settled: bool = False
    """Whether it was seen healthy or gone, so that later pods are no replacements."""
    is_confirmed: bool = False
    """Whether it was also seen healthy after the taint had gone. A kill of it alone would have
    ended then."""
    verdict: str = ""
    """Its own verdict, in the words of a kill's. Empty until the kill has one."""
    seconds: _Count | None = None
    """From the start of the kill until it was first healthy again, if that is known."""
    why: str = ""
    """Explains any verdict other than recovered."""
    has_found_no_node: bool = False
    """Whether the scheduler had found no node for its new pods by the deadline."""
    lacks_its_node: bool = False
    """Whether that was so while its own node was down or gone, which isn't the workload's fault."""
    needs_longer_deadline: bool = False
    """Whether it is inconclusive only because Kubernetes held back the new pod for too long."""


_UNKNOWN = Fate()


class NodePods(Struct, frozen=True, rename="camel", omit_defaults=True):
    """The pods of a node that chaosd has drained, rebooted or terminated."""

    noted: dict[str, dict[str, str]] = {}
    """The names of the pods that a full drain would evict, by workload and then by UID. Emptied
    when the intent closes."""
    finite: tuple[str, ...] = ()
    """The UIDs of those that run to an end, as a Job's pods do. Emptied likewise."""
    unnoted: _Count = 0
    """How many more pods there were. Nobody would see them leave."""
    daemon_pods: _Count = 0
    """How many DaemonSet and static pods ran there. They stay for as long as the node does."""
    daemons: tuple[str, ...] = ()
    """The workloads of at most :data:`MAX_DAEMONS` of those."""
    is_of_karpenter: bool = False
    """Whether Karpenter manages the node, and so decides how many nodes its pool needs."""
    is_node_gone: bool = False
    """Whether somebody else has removed the node, or has begun to."""
    has_rebooted: bool = False
    """Whether the node was seen Ready with a new boot ID."""
    back_seconds: _Count | None = None
    """From the start of the kill until then, if that is known."""
    fates: dict[str, Fate] = {}
    """By workload. The node has an entry too, for its own verdict."""
    awaited: tuple[str, ...] = ()
    """After the verdict ``notRecovered``: the workloads that are still down, and the node if it is.
    All others are free for new kills."""

    def fate_of(self, workload: str) -> Fate:
        """Return what is known of a workload, which may be nothing."""
        return self.fates.get(workload, _UNKNOWN)

    def without_notes(self) -> NodePods:
        """Drop what only the watching needs."""
        return replace(self, noted={}, finite=())

    def with_fates(self, fates: Mapping[str, Fate]) -> NodePods:
        """Replace the fates of some workloads. Empty ones aren't stored."""
        merged = {**self.fates, **fates}
        return replace(
            self, fates={name: fate for name, fate in merged.items() if fate != _UNKNOWN}
        )

    @property
    def left(self) -> dict[str, tuple[str, ...]]:
        """The names of the pods that left without chaosd's eviction, by workload."""
        return {workload: fate.left for workload, fate in self.fates.items() if fate.left}
