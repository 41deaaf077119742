"""The time that a workload is left alone after a kill."""

import math
from collections.abc import Mapping
from datetime import datetime, timedelta

from chaosd import duration
from chaosd.config.model import Policy
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.ledger import Ledger
from chaosd.ledger.rules import lock_reasons
from chaosd.ledger.unrecovered import stuck_in
from chaosd.ledger.witness_rules import loss_reasons
from chaosd.reasons import Code, Reason, Reasons
from chaosd.schedule.times import MeanTime, Rate
from chaosd.victims.rate import rate_of
from chaosd.victims.target import Candidate, Impact


def cooldown_reasons(
    ledger: Ledger,
    policy: Policy,
    candidate: Candidate,
    now: datetime,
    forbidden_namespaces: Mapping[str, Reason] = frozendict(),
) -> Reasons:
    """Return why a workload must be left alone: its gap, its cooldown, or an open intent.

    Only mean-time schedules have a gap. ``forbidden_namespaces`` are those in which a permission is
    missing, and that reason comes first.
    """
    gap = timedelta(0)
    missing = forbidden_namespaces.get(candidate.workload.namespace)
    if missing and not policy.dry_run:
        return (missing,)
    if isinstance(policy.schedule, MeanTime):
        rate = rate_of(policy.schedule, candidate)
        if not isinstance(rate, Rate):
            return (rate,)
        gap = rate.min_gap
    return gap_reasons(ledger, policy, str(candidate.workload), now, gap)


def impact_cooldown_reasons(
    ledger: Ledger, policy: Policy, candidate: Candidate, impact: Impact, now: datetime
) -> Reasons:
    """Return the cooldowns of the other workloads that would lose pods, and the held locks."""
    others = [name for name in impact.workloads if name != str(candidate.workload)]
    reasons = tuple(
        Reason(reason.code, f"{other}: {reason.detail}")
        for other in others
        for reason in gap_reasons(ledger, policy, other, now)
    )
    locks = () if policy.dry_run else impact.locks
    return (
        *reasons,
        *relatives_reasons(ledger, policy, impact, now),
        *lock_reasons(ledger, (key for key in locks if key != str(candidate.workload))),
    )


def relatives_reasons(ledger: Ledger, policy: Policy, impact: Impact, now: datetime) -> Reasons:
    """Return why the first of a victim's relatives that must be left alone spares it too."""
    for name in impact.relatives:
        if name not in impact.workloads and (reasons := gap_reasons(ledger, policy, name, now)):
            return tuple(
                Reason(reason.code, f"{name}, a part of the same service: {reason.detail}")
                for reason in reasons
            )
    return ()


def gap_reasons(
    ledger: Ledger, policy: Policy, workload: str, now: datetime, min_gap: timedelta = timedelta(0)
) -> Reasons:
    """Return why a policy may not kill in a workload again yet.

    The cause can be lost data, an open intent, the gap, the cooldown, or a workload in the same
    namespace that has not recovered.
    """
    reasons = list(loss_reasons(ledger, workload))
    namespace = WorkloadKey.parse(workload).namespace
    for intent in ledger.holding():
        is_held = workload == intent.workload or workload in intent.keys
        stuck = stuck_in(intent)
        neighbors = [name for name in stuck if namespace and name.startswith(f"{namespace}/")]
        if stuck and (is_held or neighbors):
            name = workload if workload in stuck else (*neighbors, *stuck)[0]
            reasons.append(
                Reason(Code.UNRECOVERED, f"{name} did not recover: chaosd forgive {name}")
            )
        elif is_held and not policy.dry_run:
            holder = "a placebo run" if intent.placebo else f"intent {intent.id}"
            reasons.append(Reason(Code.LOCKED, f"{holder} is under way"))
    kill = ledger.last_kill(workload, dry_run=policy.dry_run)
    if kill is None:
        return tuple(reasons)
    gap_ends = kill.at + min_gap.total_seconds()
    if now.timestamp() < gap_ends:
        reasons.append(Reason(Code.MIN_GAP, f"{_time_left(gap_ends, now)} left in the gap"))
    if kill.whole_at and now < kill.whole_at + policy.cooldown:
        left = _time_left((kill.whole_at + policy.cooldown).timestamp(), now)
        reasons.append(Reason(Code.COOLDOWN, f"{left} left in the cooldown"))
    return tuple(reasons)


def _time_left(until: float, now: datetime) -> str:
    return duration.render(timedelta(seconds=math.ceil(until - now.timestamp())))
