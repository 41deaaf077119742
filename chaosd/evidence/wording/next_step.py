"""The third line of an account: the fix, or else what would show more."""

from __future__ import annotations

from collections.abc import Sequence

from chaosd.actions import facts_of
from chaosd.evidence.assessment import Assessment, has_callers
from chaosd.evidence.codes import NO_CAPACITY, NOT_RECOVERED
from chaosd.evidence.coverage import OPEN_CONNECTIONS, Blind, BlindSpot
from chaosd.evidence.fixes.weaknesses import Fix, fixes_after
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.witness import why_incomplete
from chaosd.evidence.workload_assessment import WorkloadAssessment
from chaosd.history.records import TAINT, Kill
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.witnessed import WitnessFault
from chaosd.text import as_sentence

WAIT = "Next: wait for the result."


def step_to_explain(target: str) -> str:
    """The next step after a refusal."""
    return f"Next: see what blocks it: chaosd explain {target}"


def describe_next_step(
    kill: Kill, assessment: Assessment, workload: str, *, is_strict: bool = False
) -> str:
    """Say what to do next, in one step.

    It names any workload other than the headline's ``workload``.

    ``is_strict``: a recovery alone doesn't pass.
    """
    step = _choose_step(kill, assessment, workload)
    # These two words alone leave a newcomer in doubt.
    if assessment.outcome.has_passed and assessment.caveats:
        return f"Not a pass. {step}"
    if assessment.outcome is not Outcome.RECOVERED:
        return step
    if is_strict:
        return f"Not a pass with --strict. {step}"
    # In the words of the report, which doesn't judge nodes or etcd, and lists a weakness as such.
    is_unjudged = WorkloadKey.parse(workload).namespace and not assessment.weaknesses
    return f"Can't be judged. {step}" if is_unjudged else step


def describe_step_briefly(kill: Kill, assessment: Assessment, workload: str) -> str | None:
    """Give the next step for a table cell. None after a clean survival with nothing to fix."""
    if fixes := fixes_after(assessment):
        changed = fixes[0].caller or fixes[0].workload
        key = WorkloadKey.parse(changed)
        where = "" if changed == workload else f" in {key.namespace or key.kind}/{key.name}"
        return f"{fixes[0].title}{where}{_and_more(len(fixes))}"
    if assessment.outcome is Outcome.SURVIVED and not assessment.caveats:
        return None
    if assessment.outcome.has_passed and assessment.blind_spots and not assessment.caveats:
        worst = _worst_blind_spot(assessment)
        if worst.step:
            whose = "" if worst.workload == workload else f"{worst.workload}: "
            return as_sentence(whose + worst.step)
    return as_sentence(_choose_step(kill, assessment, workload).removeprefix("Next: "))


def _choose_step(kill: Kill, assessment: Assessment, workload: str) -> str:
    outcome = assessment.outcome
    if outcome is Outcome.PENDING:
        return WAIT
    if kill.action == TAINT:
        return step_to_explain(kill.workload)
    if fixes := fixes_after(assessment):
        return _describe_fix(kill, fixes, workload)
    if outcome is Outcome.UNMEASURED and (assessed := assessment.deciding):
        return _step_to_measure(assessed)
    if not outcome.has_passed:
        return "Next: repeat the test."
    if assessment.caveats:
        return "Next: find out what interfered, and repeat the test."
    if assessment.blind_spots:
        return _describe_blind_spots(assessment, workload)
    if not any(has_callers(kill, name) for name in assessment.workloads):
        return "Not checked: workloads. Repeat the test on a node that runs some."
    if facts_of(kill.kind.action).is_graceful:
        return f"Found nothing to fix, but {OPEN_CONNECTIONS} weren't checked."
    return "Found nothing to fix."


def _describe_fix(kill: Kill, fixes: Sequence[Fix], workload: str) -> str:
    fix = fixes[0]
    label = "Fix" if fix.remedy else "Next"
    if fix.caller:
        label += f" in {fix.caller}"
    step = f"{label}: {fix.title[0].lower()}{fix.title[1:]}{_and_more(len(fixes))}."
    if fix.code in (NOT_RECOVERED, NO_CAPACITY) and kill.ended is None:
        return f"{step} Details: chaosd status"
    if not WorkloadKey.parse(fix.workload).namespace:
        return f"{step} Details: chaosd history {workload} --verbose"
    return f"{step} {'Patch' if fix.is_yaml else 'Details'}: chaosd report {fix.workload}"


def _step_to_measure(assessed: WorkloadAssessment) -> str:
    if assessed.witnessed and assessed.witnessed.fault is WitnessFault.UNFINISHED:
        return "Next: repeat the test."
    if assessed.witnessed and (
        why_incomplete(assessed.witnessed) or assessed.witnessed.is_safe is False
    ):
        command = f"chaosd explain {assessed.workload}"
        return f"Next: repeat the test, after you check its witness: {command}"
    return f"Next: {assessed.checks.step_to_measure}."


def _worst_blind_spot(assessment: Assessment) -> BlindSpot:
    """Choose the most important blind spot.

    Data comes first, then those of the deciding workload, since they limit the outcome.
    """
    deciding = assessment.deciding
    own = deciding.coverage.blind_spots if deciding else ()
    return min((*own, *assessment.blind_spots), key=lambda spot: spot.code is not Blind.DATA)


def _describe_blind_spots(assessment: Assessment, workload: str) -> str:
    """Name the most important blind spot, and how to check it."""
    spots = assessment.blind_spots
    worst = _worst_blind_spot(assessment)
    is_own = worst.workload == workload
    what = worst.what if is_own else f"{worst.what.removeprefix('its ')} of {worst.workload}"
    text = f"Not checked: {what}{_and_more(len(spots))}."
    detail = worst.step or worst.why
    return f"{text} {as_sentence(detail)}" if detail else text


def _and_more(count: int) -> str:
    return f", and {count - 1:,} more" if count > 1 else ""
