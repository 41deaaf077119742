"""Which kind of failure a policy aims at and a kill really caused, and its name for people."""

from chaosd.actions import facts_of
from chaosd.config.model import Action, Policy
from chaosd.ledger.action_state import Group, Thaw
from chaosd.ledger.failure_kind import Extent, FailureKind
from chaosd.ledger.ledger import Intent, Result
from chaosd.ledger.verbs import from_dependency
from chaosd.text import several

TAINT = Action("taint")
"""What was done to a node from which no pod was evicted."""
WITHOUT_DRAIN = " without a drain"
_OF_WHAT = {
    Extent.ONE: "",
    Extent.LEADER: " of the leader",
    Extent.SEVERAL: " of several pods",
    Extent.ALL: " of all pods",
}


def nouns(kind: FailureKind, *, without_drain: bool = False) -> tuple[str, str]:
    """The singular and plural noun for a kind of failure. Plug-ins only supply a verb."""
    singular, plural = facts_of(kind.action).nouns
    suffix = WITHOUT_DRAIN if without_drain else _OF_WHAT[kind.extent]
    return singular + suffix, plural + suffix


def kind_of_failure(intent: Intent) -> FailureKind:
    """The kind of failure that an intent really caused.

    A ``take`` that stopped early counts for the pods that it took. The loss of a follower is that
    of any pod, and a budget drill is an eviction.
    """
    extent = Extent.ONE
    if intent.role and intent.role.is_leader:
        extent = Extent.LEADER
    elif intent.took_all:
        extent = Extent.ALL
    elif intent.group and len(intent.pods_taken) > 1:
        extent = Extent.SEVERAL
    return FailureKind.of(intent.performed, extent)


def intended_kind(policy: Policy) -> FailureKind:
    """The kind of failure that a policy aims at.

    On a small workload, a ``take`` of several pods may come to only one, or to all of them.
    """
    extent = Extent.ONE
    if policy.has_role and policy.member == "leader":
        extent = Extent.LEADER
    elif policy.take:
        extent = Extent.ALL if policy.take.is_all else Extent.SEVERAL
    return FailureKind.of(policy.action, extent)


def possible_kinds(policy: Policy) -> set[FailureKind]:
    """The kinds of failure that a policy's kills can come to, on workloads of any size."""
    extents = (Extent.ONE, Extent.SEVERAL, Extent.ALL) if policy.take else ()
    return {intended_kind(policy), *(FailureKind.of(policy.action, each) for each in extents)}


def planned_kind(policy: Policy, group: Group | None) -> FailureKind:
    """The kind of failure that a policy's kill comes to, if its ``take`` asks for this group."""
    if group is None:
        return intended_kind(policy)
    extent = Extent.SEVERAL if group.pods > 1 else Extent.ONE
    return FailureKind.of(policy.action, Extent.ALL if group.is_all else extent)


def describe_victims(intent: Intent) -> str:
    """Name the victim with its role, and count the other pods of a ``take``."""
    if intent.is_partial_drain:
        return f"part of {intent.victim}"
    if intent.role:
        return f"{intent.victim} ({'the leader' if intent.role.is_leader else 'a follower'})"
    if intent.group is None:
        return str(intent.victim) + from_dependency(intent.dependency)
    more = (len(intent.pods_taken) or intent.group.pods) - 1
    return f"{intent.victim} and {several(more, 'more pod')}" if more else str(intent.victim)


def shortfall_of(intent: Intent) -> str | None:
    """What a kill left undone, and why; None if all was done, or still may be."""
    if intent.result is not Result.KILLED:
        return intent.shortfall or None
    if intent.group and len(intent.pods_taken) < intent.group.pods:
        taken = f"stopped after {len(intent.pods_taken)} of {intent.group.pods} pods"
        return f"{taken} ({intent.detail})" if intent.detail else taken
    if intent.group and intent.group.is_apart:
        return "the pods were not all down together, because a new one was Ready first"
    fault = intent.fault
    if fault and fault.thaw not in (None, Thaw.HELD, Thaw.GONE) and fault.detail:
        return fault.detail
    return intent.shortfall or None
