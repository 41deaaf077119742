"""Writes the first sentence of a kill's result, so that nobody takes the kill for an incident.

A result often reaches its reader as a chat message or an Event, without any context. So below its
headline, which names the workload and the pod or node, it begins with what chaosd did: "chaosd
evicted this pod as a test." Where the kill's record doesn't support such a sentence, it says only
that this was a test.
"""

from chaosd.actions import facts_of
from chaosd.history.kinds import TAINT
from chaosd.history.records import Kill
from chaosd.k8s.meta import NODE, WorkloadKey
from chaosd.ledger.failure_kind import Extent
from chaosd.ledger.verbs import verb

WAS_A_TEST = "This was a test by chaosd."
"""The introduction that claims no particular action."""


def introduce(kill: Kill) -> str:
    """Say in a sentence what chaosd did, and that it was a test."""
    facts, key = facts_of(kill.kind.action), WorkloadKey.parse(kill.workload)
    # It is unknown whether the action took effect. Or it cut a pod off from a dependency, which the
    # following sentences tell better.
    if kill.unclear or facts.isolates:
        return WAS_A_TEST
    if key.namespace and (facts.removes_pod or facts.keeps_pod):
        pods = {Extent.SEVERAL: "several of its pods", Extent.ALL: "all its pods"}
        victim = pods.get(kill.kind.extent, "this pod")
    # "Drained the node" is only true once the kill is over (it has a verdict), got further than the
    # node's taint, and left nothing undone (no shortfall).
    elif key.kind == NODE and kill.verdict and kill.action != TAINT and not kill.shortfall:
        victim = "part of the node" if kill.shown.partial_drain else "the node"
    else:  # any other victim, such as an etcd member, or a node's unfinished kill
        return WAS_A_TEST
    did = "evicted" if facts.removes_pod else verb(kill.kind.action).past
    return f"chaosd {did} {victim} as a test."
