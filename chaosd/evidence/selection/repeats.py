"""Decide whether a policy would repeat an earlier failure. What happens to the pod decides.

For example, web failed its users when a policy evicted one of its pods. A drain evicts that pod in
just the same way, and so does a ``take``, so both would repeat the failure. A crash would not, but
it would repeat a failure that web had when its node died. All that spares a victim asks here.
"""

from chaosd.actions import Effect, facts_of, find_effect, list_effects, skips_drain
from chaosd.config.model import Policy, TargetKind
from chaosd.evidence.selection.failure import Failure
from chaosd.evidence.weakness_table import FixPlace
from chaosd.history.kinds import intended_kind
from chaosd.ledger.failure_kind import Extent, FailureKind


def would_repeat(policy: Policy, failure: Failure) -> bool:
    """Whether a policy may do to a workload's pods what the kill that failed did."""
    if failure.is_unclean_exit:
        return Effect.STOPS_GRACEFULLY in list_effects(policy)
    kind = failure.kind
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
    effect = find_effect(past, without_drain=failure.without_drain)
    # A cut is like no other kill, and neither is one whose effect isn't known.
    is_comparable = effect not in (None, Effect.IS_CUT_OFF)
    return is_comparable and effect in list_effects(policy) and _may_take(policy, extent)


def is_same_action(policy: Policy, kind: FailureKind) -> bool:
    """Whether a policy aims at this very kind of failure, or begins with it."""
    drains = policy.target is TargetKind.NODE and not skips_drain(policy)
    return kind is intended_kind(policy) or (drains and kind is FailureKind.DRAIN)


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
