"""The part of an explanation that says which pods a partial drain would move."""

from collections.abc import Mapping

from msgspec import Struct

from chaosd.evidence.wording.partial_drain import count_moved, describe_full_drain
from chaosd.reasons import Reasons
from chaosd.victims.target import Examined

_KARPENTER_MAY_MOVE = (
    "Karpenter manages this node. Once the pods that stay fit elsewhere, it may evict them and"
    " remove the node."
)


class PartialDrainExplained(Struct, frozen=True, rename="camel"):
    """The pods of a node that are ``moving``, and why each of the others is ``staying``.

    ``summary`` has sentences for people. Pods are listed only for a node that was named.
    """

    summary: tuple[str, ...] = ()
    moving: tuple[str, ...] = ()
    staying: Mapping[str, Reasons] = {}


def explain_partial_drain(examined: Examined, *, is_named: bool) -> PartialDrainExplained | None:
    """Explain the choice of a node's pods; None if none was made."""
    drain, moving = examined.partial, examined.impact.pods
    summary: tuple[str, ...] = ()
    if drain:
        moved = f"A partial drain would move {count_moved(drain, len(moving))}."
        summary = (moved, *describe_full_drain(drain))
        if examined.node_pods and examined.node_pods.is_of_karpenter and examined.staying:
            summary += (_KARPENTER_MAY_MOVE,)
    if is_named and (drain or examined.staying):
        return PartialDrainExplained(summary, moving, examined.staying)
    return PartialDrainExplained(summary) if drain else None
