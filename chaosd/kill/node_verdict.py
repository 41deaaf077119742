"""Divide the verdict on a node's kill among the node and its workloads. Pure.

The intent is ``notRecovered`` if anything missed the deadline. This decides who did: a workload
that is stuck is failed by itself, and doesn't spoil the results of its neighbors.
"""

from datetime import datetime

from msgspec.structs import replace

from chaosd.config.model import ETCD
from chaosd.kill.verdict import Decision, decide
from chaosd.ledger.ledger import Intent, Verdict
from chaosd.ledger.node_pods import MAX_REASON_LENGTH, Fate, NodePods
from chaosd.text import clipped
from chaosd.victims.node.machine import was_terminated
from chaosd.victims.target import Recovery
from chaosd.victims.timing import seconds_until


def judge_each(intent: Intent, recovery: Recovery, verdict: Verdict, now: datetime) -> NodePods:
    """Give each of the recovery's ``parts`` a verdict. ``verdict`` is that of the whole intent."""
    pods = intent.node_pods or NodePods()
    node = intent.workload
    has_no_node = pods.is_node_gone or was_terminated(intent) or not recovery.parts[node].whole
    fates = {}
    homeless = []
    for name, part in recovery.parts.items():
        decision = Decision(verdict, "")
        if verdict is not Verdict.RECOVERED:
            decision = decide(intent, part, now, None, may_blame=True)
        if decision.verdict is Verdict.NOT_RECOVERED and part.has_found_no_node and has_no_node:
            homeless.append(name)
            decision = Decision(Verdict.INCONCLUSIVE, f"it has lost its node: {decision.seen}")
        fates[name] = _with_verdict(pods.fate_of(name), intent, part, decision, now)
    fates |= {name: replace(fates[name], lacks_its_node=True) for name in homeless}
    stuck = [name for name, fate in fates.items() if fate.verdict == Verdict.NOT_RECOVERED]
    is_node_to_blame = bool(homeless) or not stuck or node in stuck
    own = verdict if is_node_to_blame or verdict is not Verdict.NOT_RECOVERED else Verdict.RECOVERED
    fates[node] = Fate(verdict=own.word, has_found_no_node=bool(homeless))
    if verdict is not Verdict.NOT_RECOVERED or recovery.whole:
        return pods.with_fates(fates)
    # While the node is down, so may be any of its workloads, through no fault of their own.
    doubted = () if recovery.parts[node].whole else recovery.parts
    suspects = (*stuck, *homeless, *(name for name in doubted if name not in intent.incomplete))
    down = [
        name for name in suspects if not (recovery.parts[name].whole or recovery.parts[name].closed)
    ]
    # Without a workload to wait for, as when etcd is unhealthy, the node stands for the rest.
    awaited = [node, *down] if is_held_for_etcd(intent) or not down else down
    return replace(pods.with_fates(fates), awaited=tuple(dict.fromkeys(awaited)))


def find_recovered(intent: Intent, recovery: Recovery) -> list[str]:
    """List what an intent that missed its deadline no longer has to wait for."""
    if intent.node_pods is None or not intent.node_pods.awaited:
        return []
    back = (name for name, part in recovery.parts.items() if part.whole or part.closed)
    return [name for name in back if name != intent.workload or not is_held_for_etcd(intent)]


def is_held_for_etcd(intent: Intent) -> bool:
    """Whether the intent may have taken down a member of a declared etcd cluster."""
    return any(lock.startswith(f"{ETCD}/") for lock in intent.locks)


def _with_verdict(
    fate: Fate, intent: Intent, part: Recovery, decision: Decision, now: datetime
) -> Fate:
    verdict = decision.verdict or Verdict.INCONCLUSIVE
    fate = replace(fate, verdict=verdict.word)
    if verdict is not Verdict.RECOVERED:
        why = clipped(decision.seen, MAX_REASON_LENGTH)
        fate = replace(fate, why=why, seconds=None, has_found_no_node=part.has_found_no_node)
        return replace(fate, needs_longer_deadline=part.needs_longer_deadline)
    if fate.seconds is not None or part.since is None:
        return fate
    return replace(fate, seconds=seconds_until(intent, part.since, now))
