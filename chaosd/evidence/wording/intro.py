"""Writes the first sentence of a result, so that nobody takes a kill for an incident.

For example: "chaosd evicted this pod as a test."
"""

from chaosd.actions import facts_of
from chaosd.history.kinds import TAINT
from chaosd.history.records import Kill
from chaosd.k8s.meta import NODE, WorkloadKey
from chaosd.ledger.failure_kind import Extent
from chaosd.ledger.verbs import verb

WAS_A_TEST = "This was a test by chaosd."
"""For a kill whose action is in doubt, or is told better by the sentences that follow."""
_PODS = {Extent.SEVERAL: "several of its pods", Extent.ALL: "all its pods"}


def introduce(kill: Kill) -> str:
    """Say in a sentence what chaosd did, and that it was a test."""
    facts = facts_of(kill.kind.action)
    victim = _name_victim(kill)
    if victim is None or kill.unclear or facts.isolates:
        return WAS_A_TEST
    did = "evicted" if facts.removes_pod else verb(kill.kind.action).past
    return f"chaosd {did} {victim} as a test."


def _name_victim(kill: Kill) -> str | None:
    """Name the pods or the node that the action has hit; None for any other victim."""
    key = WorkloadKey.parse(kill.workload)
    facts = facts_of(kill.kind.action)
    if key.namespace and (facts.removes_pod or facts.keeps_pod):
        return _PODS.get(kill.kind.extent, "this pod")
    if key.kind != NODE or kill.action == TAINT or kill.shortfall or not kill.verdict:
        return None
    return "part of the node" if kill.shown.partial_drain else "the node"
