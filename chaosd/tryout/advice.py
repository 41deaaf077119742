"""The last line of the account, for somebody who has no chaosd to ask and no policy to change."""

import shlex

from chaosd.evidence.assessment import Assessment
from chaosd.evidence.fixes.fix_list import Fix, fixes_after
from chaosd.evidence.next_steps import Step
from chaosd.evidence.weakness_table import facts_of_weakness
from chaosd.evidence.wording.account import Account, Word
from chaosd.evidence.wording.checks.front_door import READ_LOG
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.ledger import Intent, Result, Verdict
from chaosd.ledger.shown import DoorCause, DoorResult
from chaosd.reasons import ANOTHER_DEPLOYMENT, Reason, has_permanent
from chaosd.text import as_sentence

_SEE_PODS = "kubectl get pods -n {namespace}"


def tell_refusal(workload: WorkloadKey, reason: Reason) -> Account:
    """The account of an attempt that reserved nothing."""
    cost = as_sentence(f"{reason.facts.try_clause or reason.clause} [{reason.code}]")
    step = _as_next_step(_step_after_refusal(reason), workload)
    return Account(Word.NOT_KILLED, str(workload), cost, step)


def _step_after_refusal(reason: Reason) -> str:
    facts = reason.facts
    if reason.is_single_on_purpose:
        return ANOTHER_DEPLOYMENT
    if has_permanent((reason,)):
        return facts.try_step or facts.step or ANOTHER_DEPLOYMENT
    return facts.try_step or "try again"


def _as_next_step(step: str, workload: WorkloadKey) -> str:
    end = "" if ": " in step else "."  # a full stop would be copied with a command
    return f"Next: {step.format(workload=workload, namespace=workload.namespace)}{end}"


def choose_step(intent: Intent, assessment: Assessment, url_to_add: str | None) -> str:
    """The next step after an eviction was reserved. ``url_to_add`` is None if one was given."""
    workload = WorkloadKey.parse(intent.workload)
    if intent.result is Result.FAILED:
        may_evict = "kubectl auth can-i create pods --subresource=eviction -n {namespace}"
        return _as_next_step(f"try again, if you may evict: {may_evict}", workload)
    if intent.result is Result.REFUSED:
        return "Next: try again when that no longer applies."
    if intent.verdict is not Verdict.RECOVERED:
        return _as_next_step(f"check its pods: {_SEE_PODS}", workload)
    if fixes := fixes_after(assessment):
        return describe_fix(fixes[0], patch="The patch is in `fixes`.")  # only JSON has this line
    if url_to_add:  # a tenant wrote it
        return f"Next: to see whether requests fail, add --url {shlex.quote(url_to_add)}"
    door = intent.shown.front_door or DoorResult()
    if assessment.outcome.has_passed and not assessment.caveats:
        if door.is_health_check:
            return f"Next: that URL seems to reach its health check, so {Step.OTHER_URL.text()}."
        return "Found nothing to fix, but chaosd can't confirm that the URL leads to this workload."
    return _step_to_measure(door)


def _step_to_measure(door: DoorResult) -> str:
    if door.cause is DoorCause.REFUSED:
        return "Next: have this machine exempted from the firewall or rate limit first."
    if door.cause is DoorCause.CACHE:
        return "Next: give --url an address that isn't cached."
    if door.cause is DoorCause.READINESS_PATH:
        return "Next: give --url a path that users call, other than the readiness probe's."
    if door.failed or door.cause is DoorCause.TOO_MANY_PODS:
        return f"Next: {READ_LOG}."
    return "Next: repeat the test."


def list_fixes(intent: Intent | None, assessment: Assessment) -> tuple[Fix, ...]:
    """The fixes to print. A workload that isn't back has a more urgent problem."""
    return fixes_after(assessment) if intent and intent.verdict is Verdict.RECOVERED else ()


def describe_fix(fix: Fix, patch: str = "Patch:") -> str:
    """One line. If the remedy is a patch, ``patch`` says where that is."""
    advice = facts_of_weakness(fix.code).advice or fix.title
    title = advice[0].lower() + advice[1:]
    if fix.remedy is None:
        return f"Next: {title}. {fix.seen}"
    return f"Fix: {title}. {patch if fix.is_yaml else as_sentence(fix.remedy)}"
