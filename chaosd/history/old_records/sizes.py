"""Applies the ledger's bounds to records that were stored before there were any."""

from functools import lru_cache

from msgspec.structs import replace

from chaosd.history.kill_fields import KillFields
from chaosd.k8s.meta import is_workload_key
from chaosd.ledger.bounds import MAX_TEXT_BYTES, bound_node_pods, bound_pods, bound_shown

# The same workloads come up in record after record.
_is_workload_key = lru_cache(maxsize=1024)(is_workload_key)


def bounded[K: KillFields](kill: K, line: str) -> K:
    """Bound the record that was read from ``line``. Few need it, and it is slow."""
    bystanders = kill.shown.bystanders
    hurt = [hurt.workload for hurt in bystanders.hurt] if bystanders else ()
    keys = (*hurt, *kill.others, *kill.maybe, *(kill.node_pods.fates if kill.node_pods else ()))
    if len(line) < 2 * MAX_TEXT_BYTES and all(map(_is_workload_key, keys)):
        return kill
    return replace(
        kill,
        others=bound_pods(kill.others, kill.workload),
        maybe=bound_pods(kill.maybe, kill.workload),
        shown=bound_shown(kill.shown, kill.workload),
        node_pods=kill.node_pods and bound_node_pods(kill.node_pods, kill.workload),
    )
