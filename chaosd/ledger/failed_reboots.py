"""Finds the reboot that has shown that reboots don't work. Pure."""

from itertools import takewhile

from chaosd.ledger.ledger import NOT_STARTED, Intent, Ledger, StepAction, StepState, workload_hash


def find_failed_reboot(ledger: Ledger) -> Intent | None:
    """The newest reboot, if its helper could not start, or that helper's last try failed too.

    A reboot doesn't count if somebody has forgiven its node since.
    """
    tried = sorted(filter(_has_tried_reboot, ledger.all_intents()), key=lambda it: it.reserved_at)
    alike = (intent for intent in reversed(tried) if intent.helper == tried[-1].helper)
    failed = [*takewhile(lambda intent: _has_failed(intent, ledger), alike)]
    # One failure of another kind may be chance, such as a busy API server or a restart of chaosd.
    return failed[0] if failed and (len(failed) > 1 or _could_not_start(failed[0])) else None


def find_lasting_failure(ledger: Ledger) -> Intent | None:
    """That reboot, if its helper could not start. Any other cause may pass by itself."""
    failed = find_failed_reboot(ledger)
    return failed if failed and _could_not_start(failed) else None


def _has_failed(intent: Intent, ledger: Ledger) -> bool:
    forgiven_at = ledger.forgiven.get(workload_hash(intent.workload), 0)
    return not intent.machine_struck and forgiven_at <= intent.steps[-1].reserved_at.timestamp()


def _could_not_start(intent: Intent) -> bool:
    return intent.steps[-1].detail.startswith(NOT_STARTED)


def _has_tried_reboot(intent: Intent) -> bool:
    if not intent.steps or (step := intent.steps[-1]).action is not StepAction.REBOOT:
        return False
    return step.state in (StepState.KILLED, StepState.FAILED) and not step.was_not_sent
