"""The actions against pods. One that isn't listed both here and in ``ACTIONS`` sends nothing."""

from chaosd.actions import ACTIONS
from chaosd.api_client.cluster import ClusterClient
from chaosd.config.model import Action
from chaosd.victims.pod.base import LastingAction, PodAction
from chaosd.victims.pod.crash import Crash
from chaosd.victims.pod.cut import CutDependency
from chaosd.victims.pod.evict import Evict
from chaosd.victims.pod.freeze import FreezeContainer

POD_ACTIONS: dict[Action, type[PodAction]] = {
    Action.EVICT: Evict,
    Action.CRASH: Crash,
    Action.FREEZE: FreezeContainer,
    Action.CUT: CutDependency,
}


def pod_action(reads: ClusterClient, action: Action | None) -> PodAction | None:
    """Return what carries out an action; None if it isn't declared."""
    if action is None or action not in ACTIONS or action not in POD_ACTIONS:
        return None
    return POD_ACTIONS[action](reads)


def lasting_action(reads: ClusterClient, action: Action) -> LastingAction:
    """Return what ends the fault that an intent owes.

    The ledger may name any action beside that debt. A thaw is always safe, so it is tried then.
    """
    declared = pod_action(reads, action)
    return declared if isinstance(declared, LastingAction) else FreezeContainer(reads)
