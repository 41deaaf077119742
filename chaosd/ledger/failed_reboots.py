"""Finds the reboot that has shown that reboots don't work. Pure."""

from chaosd.ledger.ledger import NOT_STARTED, Intent, Ledger, StepAction, StepState, workload_hash


def find_failed_reboot(ledger: Ledger) -> Intent | None:
    """The newest reboot that was tried, if it failed and nobody has forgiven its node since."""
    tried = filter(_has_tried_reboot, ledger.all_intents())
    newest = max(tried, key=lambda intent: intent.reserved_at, default=None)
    if newest is None or newest.machine_struck:
        return None
    forgiven_at = ledger.forgiven.get(workload_hash(newest.workload), 0)
    return None if forgiven_at > newest.steps[-1].reserved_at.timestamp() else newest


def find_lasting_failure(ledger: Ledger) -> Intent | None:
    """That reboot, if its helper could not start. Any other cause may pass by itself."""
    failed = find_failed_reboot(ledger)
    return failed if failed and failed.steps[-1].detail.startswith(NOT_STARTED) else None


def _has_tried_reboot(intent: Intent) -> bool:
    if not intent.steps or (step := intent.steps[-1]).action is not StepAction.REBOOT:
        return False
    return step.state in (StepState.KILLED, StepState.FAILED) and not step.was_not_sent
