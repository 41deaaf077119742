"""What a kill that did not recover still blocks. Pure.

A workload that is still down blocks its namespace. If it lost its pods with a node, it also blocks
all policies for nodes. Everything waits for etcd, the control plane, a node that doesn't return, a
pod that finds no node after its own has gone, and a drained workload of ``kube-system``.
"""

from chaosd.config.model import TargetKind
from chaosd.k8s.meta import SYSTEM_NAMESPACE, WorkloadKey
from chaosd.ledger.ledger import Intent, Ledger, Verdict


def is_unrecovered(intent: Intent) -> bool:
    """Whether an intent has missed its deadline, and chaosd still waits for it."""
    return intent.verdict is Verdict.NOT_RECOVERED and intent.closed_at is None


def stuck_in(intent: Intent) -> tuple[str, ...]:
    """Return what an intent still waits for, by the names that ``chaosd forgive`` takes.

    The node stands for the workloads that found no other node after it had gone.
    """
    if not is_unrecovered(intent):
        return ()
    pods = intent.node_pods
    if pods is None or not pods.awaited:
        return (intent.workload,)
    names = (
        intent.workload if pods.fate_of(name).lacks_its_node else name for name in pods.awaited
    )
    return tuple(dict.fromkeys(names))


def blocking_everything(intent: Intent) -> tuple[str, ...]:
    """Return those of :func:`stuck_in` for which all kills wait."""
    stuck = stuck_in(intent)
    if intent.target is not TargetKind.NODE:
        return () if intent.only_pods else stuck
    critical = ("", SYSTEM_NAMESPACE)
    return tuple(name for name in stuck if WorkloadKey.parse(name).namespace in critical)


def all_stuck(ledger: Ledger) -> list[str]:
    """List all that chaosd still waits for after a deadline, sorted."""
    return sorted({name for intent in ledger.intents.values() for name in stuck_in(intent)})
