"""Check the keys of the failures that go beyond one pod's death: ``hold``, roles and ``take``."""

from collections.abc import Mapping
from datetime import timedelta
from typing import Any

from chaosd.actions import ACTIONS, facts_of
from chaosd.config.model import MAX_FREEZE, BudgetMode, Configuration, Policy, TargetKind
from chaosd.config.take import Take
from chaosd.config.types import Mistakes, explain_wrong_word
from chaosd.duration import render
from chaosd.k8s.leases import is_system_lease
from chaosd.k8s.owner_keys import ALLOW_OUTAGE
from chaosd.ledger.failure_kind import FailureKind
from chaosd.victims.kinds import KINDS

_TIME_AROUND_CUT = timedelta(seconds=80)
"""Besides twice the hold: for the helper to start, the pod to come back, and chaosd to see it."""


def check_failure(
    configuration: Configuration, policy: Policy, written: Mapping[str, Any]
) -> Mistakes:
    """Yield the errors in how a policy for pods combines these keys."""
    if policy.target is not TargetKind.POD:
        return
    facts = facts_of(policy.action)
    yield from _check_after(policy)
    if facts.lasts:
        yield from _check_hold(policy, written)
    elif "tolerance" in written and policy.member != "leader":
        lasting = " or ".join(action for action, other in ACTIONS.items() if other.hangs)
        yield ("tolerance",), f"only works with action: {lasting} or member: leader: remove it"
    if policy.leader and not policy.has_role:
        yield ("leader",), "only works with member: write member: leader or follower, or remove it"
    if policy.leader and is_system_lease(policy.leader.lease or ""):
        yield from _check_system_lease(configuration, policy)
    if policy.has_role and policy.pdb is BudgetMode.EXERCISE:
        yield ("member",), "a budget drill takes pods of any role: remove it, or write pdb: respect"
    if policy.take and facts.removes_pod:
        yield from _check_take(policy, policy.take)
        yield from _check_take_fits(configuration, policy)


def _check_after(policy: Policy) -> Mistakes:
    actions = (*KINDS[TargetKind.POD].actions, *KINDS[TargetKind.NODE].actions)
    kinds = [kind for kind in FailureKind if kind.action in actions]
    for name in policy.after:
        if name not in kinds:
            yield ("after",), f"it names a kind of failure: {explain_wrong_word(name, kinds)}"


def _check_system_lease(configuration: Configuration, policy: Policy) -> Mistakes:
    """Any tenant could give a pod the holder's name, so the policy must say whose Lease it is."""
    if configuration.namespaces is not None:
        reason = "chaosd doesn't read Leases of other namespaces when namespaces is set"
        yield ("leader", "lease"), f"{reason}: move the Lease, or remove namespaces"
    elif len(policy.select.named) != 1:
        reason = "a Lease in kube-system doesn't say in which namespace its holder runs"
        yield ("leader", "lease"), f"{reason}: write exactly one name in select.namespaces"


def _check_hold(policy: Policy, written: Mapping[str, Any]) -> Mistakes:
    hold = render(policy.hold)
    noun = facts_of(policy.action).nouns[0]
    if not policy.hold:
        yield ("hold",), f"a {noun} needs time: write a duration such as 1m"
    elif policy.hold > MAX_FREEZE:
        yield ("hold",), f"{hold} is too long for a {noun}: write {render(MAX_FREEZE)} or less"
    elif facts_of(policy.action).isolates:
        if policy.deadline < (needed := 2 * policy.hold + _TIME_AROUND_CUT):
            reason = f"a {noun} of {hold} can't be judged within {render(policy.deadline)}"
            yield ("deadline",), f"{reason}: write {render(needed)} or more, or a shorter hold"
    elif "tolerance" in written and policy.tolerance >= policy.hold:
        reason = f"a hold of {hold} ends before callers can fail for longer than that"
        yield ("tolerance",), f"{reason}: write less than {hold}, or a longer hold"


def _check_take(policy: Policy, take: Take) -> Mistakes:
    if policy.has_role:
        yield ("take",), f"member: {policy.member} chooses one pod: remove one of the two keys"
    if policy.pdb is BudgetMode.EXERCISE:
        yield ("take",), "with pdb: exercise the budget says how many pods go: remove one of them"
    elif take.is_all and policy.pdb is not BudgetMode.BYPASS:
        consent = f'each workload also needs the annotation {ALLOW_OUTAGE}: "true"'
        yield ("take",), f"all pods are an outage: write pdb: bypass; {consent}"


def _check_take_fits(configuration: Configuration, policy: Policy) -> Mistakes:
    """Report the limits that even the smallest selected workload would exceed."""
    pods = policy.fewest_pods * policy.count
    for owner, limits in (("", configuration.limits), ("the policy's ", policy.limits)):
        bounds = {
            "concurrent": limits.concurrent,
            "perHour": limits.per_hour,
            "perDay": limits.per_day,
        }
        for key, bound in bounds.items():
            if bound is not None and pods > bound:
                reason = f"each pod counts in {owner}limits.{key}, which is {bound}"
                yield ("take",), f"{reason}: raise that to {pods} or more, or take fewer"
        if limits.min_gap:
            reason = f"{owner}limits.minGap allows only one pod at a time"
            yield ("take",), f"{reason}: move minGap to the other policies, or remove take"
