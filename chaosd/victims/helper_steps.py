"""What the ledger says about a step that a helper pod carries out. Pure."""

from __future__ import annotations

from chaosd.ledger.ledger import Step, StepAction, StepState

KILLS = (StepAction.CRASH, StepAction.REBOOT, StepAction.KILL_PROCESS)
"""The steps whose helper acts once, and leaves nothing to undo."""


def call_off_detail(step: Step) -> str | None:
    """Why a step's helper must not act any more. Only then does an unsettled step have a detail."""
    return step.detail if step.state is StepState.RESERVED and step.detail else None
