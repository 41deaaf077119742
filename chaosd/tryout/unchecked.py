"""What ``chaosd try`` may be unable to check, and says before it asks."""

from enum import Enum


class Unchecked(Enum):
    """The value completes "Not checked: ..."."""

    HALT = (
        "whether an installed chaosd is halted, paused or outside its allowed hours (you may not"
        " list ConfigMaps in all namespaces)"
    )
    NODE_VETO = "whether the pod's node has opted out (you may not read nodes)"
    ROOM = "whether a new pod fits on a node, and whether the other pods' nodes are tainted"
