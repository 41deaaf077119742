"""Decide whether a workload recovered in time, by when it did and not when chaosd saw it.

A missed deadline is ``inconclusive`` if something else interfered: a rollout, scaling, another
deletion, a node that isn't Ready, a Job's backoff, or a missing permission to read.

If chaosd wasn't watching, three more cases are ``inconclusive``: the cluster doesn't show when it
recovered (as for an etcd member), other pods changed after the deadline, or the last pod became
Ready more than ``_MAX_LATE`` after it.
"""

from datetime import datetime, timedelta

from msgspec import Struct

from chaosd.ledger.ledger import Intent, Verdict
from chaosd.victims.target import Recovery
from chaosd.victims.timing import GRACE, MAX_GAP

_MAX_LATE = timedelta(minutes=10)
"""A pod's Ready condition keeps only its last change. This long after the deadline, that change is
as likely the end of some later trouble as the end of the recovery."""


class Decision(Struct, frozen=True):
    """A ``verdict`` (None: not yet) and what was ``seen``. Only ``recovered`` has a time."""

    verdict: Verdict | None
    seen: str
    recovered_at: datetime | None = None


def decide(
    intent: Intent, recovery: Recovery, now: datetime, down_at: datetime | None, *, may_blame: bool
) -> Decision:
    """Decide what ``recovery`` means for a killed intent.

    ``down_at`` is when this process last saw that it had not recovered. Without ``may_blame``, a
    missed deadline decides nothing.
    """
    seen = recovery.detail or f"{recovery.ready} of {recovery.desired} Ready"
    if recovery.closed:
        return Decision(Verdict.INCONCLUSIVE, recovery.disturbed or seen)
    if intent.verdict is not None:  # the verdict stays; only wait for it to be healthy
        return Decision(Verdict.RECOVERED if recovery.whole else None, seen)
    if recovery.whole:
        return _decide_by_time(
            intent, recovery, seen, find_recovery_time(intent, recovery, now, down_at)
        )
    if not (may_blame and (now > intent.recover_by or recovery.failed)):
        return Decision(None, seen)
    if recovery.disturbed:
        return Decision(Verdict.INCONCLUSIVE, recovery.disturbed)
    return Decision(Verdict.NOT_RECOVERED, seen)


def _decide_by_time(intent: Intent, recovery: Recovery, seen: str, at: datetime | None) -> Decision:
    """Judge a workload that has been healthy since ``at`` (None if that is unknown)."""
    if at is None:
        why = f"chaosd did not see when it recovered, and the cluster doesn't say: {seen}"
        return Decision(Verdict.INCONCLUSIVE, why)
    if at <= intent.recover_by:
        return Decision(Verdict.RECOVERED, seen, at)
    if recovery.disturbed:
        return Decision(Verdict.INCONCLUSIVE, recovery.disturbed)
    took = (at - intent.reserved_at).total_seconds()
    if at > intent.recover_by + _MAX_LATE:
        why = f"chaosd did not see it at its deadline, and it last became Ready after {took:.0f} s"
        return Decision(Verdict.INCONCLUSIVE, why)
    late = f"it was Ready again only after {took:.0f} s, with a deadline of {intent.deadline:.0f} s"
    return Decision(Verdict.NOT_RECOVERED, late)


def find_recovery_time(
    intent: Intent, recovery: Recovery, now: datetime, down_at: datetime | None
) -> datetime | None:
    """Return when it recovered: by the cluster, else ``now`` if chaosd was watching, else None."""
    last = intent.steps[-1] if intent.steps else None
    # A workload can stay down after its pods are Ready, as when a finalizer keeps the victim.
    if intent.verdict_at and recovery.since and recovery.since < intent.verdict_at:
        return now
    if recovery.since is not None:
        # Those times are whole seconds on the clock of a node: what chaosd saw itself bounds them.
        earliest = down_at or (last.reserved_at if last else intent.reserved_at)
        return min(max(recovery.since, earliest), now)
    killed_at = intent.settled_at or intent.reserved_at
    if last is not None:  # a result may have been written long after the kill
        killed_at = min(killed_at, last.strike_by + GRACE)
    was_watched = now - max(down_at or killed_at, killed_at) <= MAX_GAP
    return now if was_watched and now <= intent.recover_by else None
