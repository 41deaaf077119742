"""Works out what really happened to a node, where an earlier release recorded less."""

from msgspec.structs import replace

from chaosd.config.model import Action
from chaosd.history.kill_fields import KillFields
from chaosd.history.kinds import TAINT
from chaosd.k8s.meta import NODE

_MACHINE_ACTIONS = (Action.REBOOT, Action.TERMINATE)
_NODE_ACTIONS = (Action.DRAIN, *_MACHINE_ACTIONS)


def with_missing_drain[K: KillFields](kill: K) -> K:
    """Mark a machine that went down without a drain: no taint was removed, and no pod evicted."""
    if kill.action not in _MACHINE_ACTIONS or kill.shown.without_drain or kill.times is None:
        return kill
    was_drained = kill.times.undone is not None or any(kill.others.values()) or kill.left
    if was_drained or not (kill.others and kill.planned):
        return kill
    return replace(kill, shown=replace(kill.shown, without_drain=True))


def with_true_action[K: KillFields](kill: K) -> K:
    """Correct the action of a node kill that an earlier release stored.

    Releases that wrote no ``planned`` recorded the policy's action, whether or not it was carried
    out.
    """
    is_of_node = kill.action in _NODE_ACTIONS and kill.workload.startswith(f"{NODE}/")
    if kill.planned is not None or not is_of_node:
        return kill
    kill = replace(kill, planned=kill.action)
    if not kill.verdict and not kill.unclear:  # every real kill has one or the other
        return replace(kill, action=TAINT, shortfall=f"{kill.action} refused")
    # Only the machine's end hits a workload without evicting a pod, or is judged by the pool.
    only_evicted = bool(kill.others) and all(kill.others.values())
    if kill.action is Action.DRAIN or not only_evicted or "nodes of the pool" in kill.why:
        return kill
    shortfall = f"whether the {kill.action} step followed was not recorded"
    return replace(kill, action=Action.DRAIN, shortfall=shortfall, maybe={kill.workload: ()})
