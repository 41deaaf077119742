"""The times of an intent that the history keeps, for the kill's timeline."""

from datetime import datetime

from msgspec import Struct

from chaosd.actions import facts_of_step
from chaosd.config.model import Action, TargetKind
from chaosd.ledger.ledger import Intent, Result, StepAction, StepState


class Times(Struct, frozen=True, omit_defaults=True):
    """When chaosd did what, in seconds since the kill began. None if it didn't, or isn't known."""

    deadline: float
    """By when the workload had to recover."""
    hit: float | None = None
    """By when the victim was hit. Of a node, only a reboot or termination counts."""
    emptied: float | None = None
    """By when the last of several pods was evicted."""
    undone: float | None = None
    """By when a frozen container ran again or had ended, or a node's taint was removed."""
    healed: float | None = None
    """By when a workload that had missed its deadline was healthy again."""
    told: float | None = None
    """When chaosd began to reboot or terminate a node. It learns of the effect only at ``hit``."""
    held: float | None = None
    """When a drain was complete, and its hold began."""

    @classmethod
    def of(cls, intent: Intent) -> Times:
        """Read the times of an intent."""

        def since(at: datetime | None) -> float | None:
            if at is None:
                return None
            return max(0.0, round((at - intent.reserved_at).total_seconds(), 1))

        evictions = [
            step.settled_at
            for step in intent.steps
            if facts_of_step(step.action).removes_pod
            and step.state is StepState.KILLED
            and step.number > 1
        ]
        sent_times = [
            step.reserved_at
            for step in intent.steps
            if step.action in (StepAction.REBOOT, StepAction.TERMINATE)
            and step.state in (StepState.RESERVED, StepState.KILLED)
        ]
        undone = intent.undo.done_at if intent.undo else None
        is_drained = intent.action is Action.DRAIN and intent.result is Result.KILLED
        return cls(
            deadline=intent.deadline,
            hit=since(_hit_at(intent)),
            emptied=since(evictions[-1]) if evictions else None,
            undone=since(intent.fault.thawed_at if intent.fault else undone),
            healed=since(intent.healed_at),
            told=since(sent_times[-1]) if sent_times else None,
            held=since(intent.settled_at) if is_drained and intent.hold else None,
        )


def _hit_at(intent: Intent) -> datetime | None:
    if intent.fault:
        return intent.fault.frozen_at
    if not intent.steps and intent.result is Result.KILLED:  # the ledger has dropped its only step
        return intent.settled_at
    for step in intent.steps:
        is_eviction = intent.target is TargetKind.NODE and facts_of_step(step.action).removes_pod
        is_hit = step.state in (StepState.KILLED, StepState.DONE) and not is_eviction
        if is_hit and step.action is not StepAction.TAINT and step.victim.uid == intent.victim.uid:
            return step.settled_at
    return None
