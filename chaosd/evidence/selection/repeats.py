"""Decide whether a policy would repeat an earlier failure. What happens to the pod decides.

For example, web failed its users when a policy evicted one of its pods. A drain evicts that pod in
just the same way, and so does a ``take``, so both would repeat the failure. A crash would not, but
it would repeat a failure that web had when its node died. All that spares a victim asks here.
"""

from enum import Enum, auto

from chaosd.actions import ActionFacts, facts_of, facts_of_policy, skips_drain
from chaosd.config.model import Policy, TargetKind
from chaosd.evidence.selection.failure import Failure
from chaosd.evidence.weakness_table import FixPlace
from chaosd.history.kinds import intended_kind
from chaosd.ledger.failure_kind import Extent, FailureKind


class _Stop(Enum):
    """How a pod stops serving."""

    GRACEFUL = auto()
    ABRUPT = auto()
    HANG = auto()


def would_repeat(policy: Policy, kind: FailureKind, failure: Failure) -> bool:
    """Whether a policy may do to a workload's pods what this ``kind`` of kill did."""
    if is_same_action(policy, kind):
        return True
    # What a take comes to depends on the workload, so the policy's own earlier kills tell.
    if policy.take and failure.policy == policy.name and kind.action is policy.action:
        return True
    past = facts_of(kind.action)
    # The new pod lacked room while a node was away. A policy for pods takes no node away.
    has_lacked_node = failure.fix_place is FixPlace.CLUSTER and not past.removes_pod
    if has_lacked_node and policy.target is not TargetKind.NODE:
        return False
    # A workload that can't start from nothing may meet that in any kill of several pods.
    has_stayed_down = kind.extent is Extent.ALL and not failure.has_recovered
    extent = Extent.SEVERAL if failure.took_several or has_stayed_down else kind.extent
    stop = _find_stop(past, without_drain=failure.without_drain)
    return stop is not None and stop in _list_stops(policy) and _may_take(policy, extent)


def is_same_action(policy: Policy, kind: FailureKind) -> bool:
    """Whether a policy aims at this very kind of failure, or begins with it."""
    drains = policy.target is TargetKind.NODE and not skips_drain(policy)
    return kind is intended_kind(policy) or (drains and kind is FailureKind.DRAIN)


def evicts(policy: Policy) -> bool:
    """Whether a policy evicts pods, by itself or in a drain."""
    return _Stop.GRACEFUL in _list_stops(policy)


def _find_stop(facts: ActionFacts, *, without_drain: bool) -> _Stop | None:
    """Say how an action stops a pod; None if it is like no other, as a cut or a plug-in's."""
    if facts.ends_container or without_drain:
        return _Stop.ABRUPT
    if facts.is_graceful or facts.stops_machine:
        return _Stop.GRACEFUL
    return _Stop.HANG if facts.hangs else None


def _list_stops(policy: Policy) -> tuple[_Stop | None, ...]:
    stop = _find_stop(facts_of_policy(policy), without_drain=skips_drain(policy))
    # A pod that needs longer than the policy's grace period ends by SIGKILL.
    return (stop,) if policy.grace_period_seconds is None else (stop, _Stop.ABRUPT)


def _may_take(policy: Policy, extent: Extent) -> bool:
    """Whether a policy's kill may take that much from a workload."""
    match extent:
        case Extent.ONE:
            return True
        case Extent.LEADER:
            return policy.member != "follower"
        case Extent.SEVERAL:
            is_whole_node = policy.target is TargetKind.NODE and not policy.node.partial
            return is_whole_node or policy.take is not None
        case Extent.ALL:
            return False  # only a take of all aims at it, and a node needs consent for an outage
