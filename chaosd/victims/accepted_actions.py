"""The actions on pods that owners accept: the annotation ``chaosd.io/actions``. Pure."""

from collections.abc import Iterable, Mapping

from chaosd.actions import cuts_grace_period
from chaosd.config.model import Action, Policy, TargetKind
from chaosd.k8s import owner_keys
from chaosd.k8s.owner_values import parse_list
from chaosd.k8s.pods import Pod
from chaosd.reasons import Code, Reason, Reasons
from chaosd.victims.kinds import KINDS

_KEY = owner_keys.ACTIONS


def parse_actions(texts: Iterable[str]) -> frozenset[str] | None:
    """The actions that all of these values list; None if there is no value."""
    lists = [frozenset(parse_list(text)) for text in texts]
    return frozenset.intersection(*lists) if lists else None


def describe_bad_actions(text: str) -> str | None:
    """Say what is wrong with a value; None if it is valid."""
    if len(text) > owner_keys.MAX_LENGTH:
        return f"the annotation {_KEY} is {owner_keys.TOO_LONG}"
    known = KINDS[TargetKind.POD].actions
    entries = parse_list(text)
    unknown = next((entry for entry in entries if entry not in known), None)
    if entries and unknown is None:
        return None
    problem = "is empty" if unknown is None else f"has {unknown[:40]!a}"
    return f"the annotation {_KEY} {problem}: list some of {', '.join(known)}"


def _needed_actions(policy: Policy, pod: Pod | None) -> list[Action]:
    """What an owner must accept. An eviction that cuts the pod's grace period is a crash too."""
    needed = [policy.action]
    if pod and cuts_grace_period(policy, pod.grace_seconds):
        needed.append(Action.CRASH)
    return needed


def action_reasons(
    policy: Policy, accepted: Mapping[str, frozenset[str] | None], pod: Pod | None = None
) -> Reasons:
    """A reason if a list lacks the policy's action. ``accepted`` has the lists by their owner."""
    if policy.target is not TargetKind.POD:
        return ()
    for whose, actions in accepted.items():
        if actions is None:
            continue
        for action in _needed_actions(policy, pod):
            if action not in actions:
                cause = "" if action == policy.action else ", which a short grace period amounts to"
                detail = f"{whose} doesn't list {action} in {_KEY}{cause}"
                return (Reason(Code.ACTION_NOT_ACCEPTED, detail),)
    return ()
