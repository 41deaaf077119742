"""What the ledger says about a step that a helper pod carries out. Pure."""

import math

from msgspec.structs import replace

from chaosd.actions import facts_of_step
from chaosd.config.model import TargetKind
from chaosd.ledger.ledger import Intent, LastKill, Ledger, Result, Step, StepState, workload_hash


def acts_once(step_action: str) -> bool:
    """Whether a helper pod carries out such a step at one moment, and leaves nothing to undo."""
    facts = facts_of_step(step_action)
    return facts.may_need_helper and not facts.lasts


def call_off_detail(step: Step) -> str | None:
    """Why a step's helper must not act any more. Only then does an unsettled step have a detail."""
    return step.detail if step.state is StepState.RESERVED and step.detail else None


def cool_down_if_called_off(ledger: Ledger, intent: Intent) -> Ledger:
    """Begin a workload's cooldown once its called-off crash is settled as refused.

    ``intent`` is as it was before that. It has held up all other kills for a minute, and counts in
    no limit. Without a cooldown, a veto that comes and goes could repeat that at every attempt.
    """
    step = intent.unsettled
    if intent.target is not TargetKind.POD or step is None or not call_off_detail(step):
        return ledger
    outcome = ledger.outcomes.get(intent.id)
    if outcome is None or outcome.result is not Result.REFUSED or outcome.closed_at is None:
        return ledger
    began = LastKill(math.ceil(outcome.closed_at.timestamp()), healed=0)
    return replace(ledger, last_kills=ledger.last_kills | {workload_hash(intent.workload): began})
