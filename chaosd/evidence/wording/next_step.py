"""Writes the third line of a kill's result, which gives its reader one thing to do.

- After a failure or a weakness, that is a fix, such as "Fix: add a preStop sleep".
- After a pass, it is what wasn't tested (the *blind spots*), and how to test that.
- Without a result, it is what would give one.

``account`` and the tables of the metrics pass in the kill's record, its ``Assessment`` (what it
proved of each workload), and the ``workload`` that the headline names. Any other workload is named
in the sentence. ``outcome.has_passed`` covers SURVIVED, and the weaker RECOVERED: nothing failed,
but nothing showed what users get. A *caveat* says that the test wasn't clean, and a *witness* is
the owner's own test client. :func:`_choose_step` has the order of the steps.
"""

from collections.abc import Sequence
from datetime import UTC

from chaosd.actions import facts_of
from chaosd.evidence.assessment import Assessment, Caveat, has_callers, list_unproven
from chaosd.evidence.cascades import has_hurt_others
from chaosd.evidence.coverage import OPEN_CONNECTIONS
from chaosd.evidence.fixes.fix_list import Fix, fixes_after
from chaosd.evidence.other_services import advise_suspect, has_failing_services
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.traffic_findings import describe_other_kill, has_unexplained_errors
from chaosd.evidence.weakness_table import (
    ALL_PODS_ON_NODE,
    FAILS_CALLERS,
    IGNORES_SIGTERM,
    NO_CAPACITY,
    NOT_RECOVERED,
    facts_of_weakness,
)
from chaosd.evidence.witness import why_incomplete
from chaosd.evidence.wording.checks.base import REPEAT
from chaosd.evidence.wording.checks.combined import CombinedWording
from chaosd.evidence.wording.dead_node import find_excused
from chaosd.evidence.wording.partial_drain import describe_full_drain
from chaosd.evidence.wording.untested import describe_untested, find_worst_blind_spot
from chaosd.evidence.wording.workload_names import name_worst_first
from chaosd.evidence.wording.worth_of_pass import (
    NEITHER,
    describe_recovery,
    describe_worth,
    warn_of_open_connections,
)
from chaosd.evidence.workload_assessment import WorkloadAssessment
from chaosd.history.kinds import TAINT
from chaosd.history.records import Kill
from chaosd.k8s.admission import find_denier
from chaosd.k8s.meta import SYSTEM_NAMESPACE, WorkloadKey
from chaosd.ledger.ledger import NOT_STARTED
from chaosd.ledger.witnessed import WitnessFault
from chaosd.ledger.worker import SIGKILLED, Hang
from chaosd.text import as_sentence, listed, several

WAIT = "Next: wait for the result."
_REPEAT_ALONE = "repeat the test while no other one runs"
_FIND_EVICTOR = (
    "Next: find out what removed the pods that chaosd didn't evict. The Events of their namespaces,"
    " and the logs of the autoscaler and the descheduler, may say."
)
_LET_JOBS_FINISH = (
    "On SIGTERM, make the worker finish its jobs or return them to the queue, and then exit."
    " If its jobs need more time, raise terminationGracePeriodSeconds"
)


def step_to_explain(target: str) -> str:
    """Give the next step after a refusal. Its cause may be over, as after a slow API server."""
    return f"Next: try again. If that fails too, see what blocks it: chaosd explain {target}"


def step_after_denial(answer: str) -> str | None:
    """Give the next step if the API server's ``answer`` is an admission denial; else None.

    ``chaosd explain`` can't foresee a denial, so the usual step wouldn't help.
    """
    if denier := find_denier(answer):
        return (
            f"Next: ask the owner of the {denier} when it allows this. Until then, each attempt may"
            " end the same way. To leave the workload out, label it chaosd.io/enabled=false."
        )
    return None


def describe_next_step(kill: Kill, assessment: Assessment, workload: str) -> str:
    """Write the line with the next step. It first explains a result that is no pass or failure."""
    step, outcome = _choose_step(kill, assessment, workload), assessment.outcome
    # The headline's word alone would leave a newcomer in doubt whether the workload passed.
    if outcome.has_passed and assessment.caveats:
        return f"{NEITHER}. {step}"
    if outcome not in (Outcome.RECOVERED, Outcome.UNMEASURED):
        return step
    fixes = fixes_after(assessment)
    # Nothing has failed, so a fix needs its reason.
    if fixes and not _is_doubted(fixes[0], assessment):
        opening = NEITHER if outcome is Outcome.RECOVERED else "The test has no result"
        whose = "" if fixes[0].workload == workload else f" in {fixes[0].workload}"
        problem = facts_of_weakness(fixes[0].code).problem
        return f'{opening}, but chaosd found a weakness{whose}: "{problem}". {step}'
    if outcome is Outcome.RECOVERED:
        is_calm = not (_has_warning(kill) or _find_hurt_by_drain(kill, assessment))
        return f"{describe_recovery(kill, assessment, is_calm=is_calm)} {step}"
    return step


def describe_step_briefly(kill: Kill, assessment: Assessment, workload: str) -> str | None:
    """Give the next step for a table cell. None after a clean survival with nothing to fix."""
    if _needs_test_alone(assessment):
        return as_sentence(_REPEAT_ALONE)
    if _is_suspect(kill, assessment):
        return as_sentence(advise_suspect(kill.shown, kill.workload))
    if fixes := fixes_after(assessment):
        if _is_doubted(fixes[0], assessment):
            return "Repeat the test."
        # If a caller stayed on a frozen pod, it is the caller that has to change.
        changed = fixes[0].caller or fixes[0].workload
        key = WorkloadKey.parse(changed)
        where = "" if changed == workload else f" in {key.namespace or key.kind}/{key.name}"
        more = f" (the first of {len(fixes):,} fixes)" if len(fixes) > 1 else ""
        return f"{fixes[0].title}{where}{more}"
    if assessment.outcome is Outcome.SURVIVED and not assessment.caveats:
        return None
    if assessment.outcome.has_passed and assessment.blind_spots and not assessment.caveats:
        worst = find_worst_blind_spot(assessment)
        if worst.step:
            whose = "" if worst.workload == workload else f"{worst.workload}: "
            return as_sentence(whose + worst.step)
    return as_sentence(_choose_step(kill, assessment, workload).removeprefix("Next: "))


def _choose_step(kill: Kill, assessment: Assessment, workload: str) -> str:
    """Choose the one step for a result. The first case that applies wins."""
    outcome = assessment.outcome
    # Its pod left the node during a drain, but chaosd didn't evict it.
    if workload in kill.left and workload not in kill.workloads:
        return _FIND_EVICTOR
    if outcome is Outcome.PENDING:
        return WAIT
    if step := _step_after_obstacle(kill):
        return step
    # The drain got no further than the node's taint.
    if kill.action == TAINT:
        return step_to_explain(kill.workload)
    if _needs_test_alone(assessment):
        command = f"chaosd history --at {kill.at.astimezone(UTC):%Y-%m-%dT%H:%MZ}"
        return f"Next: {_REPEAT_ALONE}. To see what else chaosd did at that time: {command}"
    if (fixes := fixes_after(assessment)) and not _is_suspect(kill, assessment):
        return _describe_fix(kill, assessment, fixes, workload)
    if outcome is Outcome.UNMEASURED and (assessed := assessment.deciding):
        return _step_to_measure(assessed)
    # A workload isn't judged if it failed only while another one was down with the dead node.
    excused = find_excused(kill, assessment)
    dependency = excused.get(workload)
    if workload == kill.workload and outcome is Outcome.INCONCLUSIVE:
        dependency = next(iter(excused.values()), None)
    if dependency:
        return f"Next: see that {dependency} has a Ready pod on another node, and repeat the test."
    if not outcome.has_passed:
        return _step_after_no_result(kill, assessment, workload)
    return _step_after_pass(kill, assessment, workload)


def _step_after_no_result(kill: Kill, assessment: Assessment, workload: str) -> str:
    """Give the step for an inconclusive kill. A repeat helps, unless the deadline was too short."""
    names = list(assessment.workloads) if workload == kill.workload else [workload]
    assessed = filter(None, map(assessment.workloads.get, names))
    if not any(each.needs_longer_deadline for each in assessed):
        return "Next: repeat the test."
    return (
        "Next: give the policy a longer deadline, or make a slow pod stop sooner. Otherwise each"
        " such test ends before Kubernetes has replaced the pod."
    )


def _step_after_obstacle(kill: Kill) -> str | None:
    """Give the step if the cluster kept chaosd from acting. Repeating the test wouldn't help."""
    if kill.shortfall.startswith(f"reboot failed: {NOT_STARTED}"):
        return (
            "Next: correct helper.image. If it is right, let the nodes pull and start it, and run:"
            f" chaosd forgive {kill.workload}. Until then, no node is drained for a reboot."
        )
    return step_after_denial(kill.why) if kill.unclear else None


def _is_doubted(fix: Fix, assessment: Assessment) -> bool:
    """Whether a fix is for errors in real traffic that a retest has yet to confirm."""
    return assessment.workloads[fix.workload].may_be_chance(fix.code)


def _is_suspect(kill: Kill, assessment: Assessment) -> bool:
    """Whether all that speaks against the victim is errors of other Services."""
    is_clean = assessment.outcome.has_passed and not assessment.caveats
    if not (is_clean and has_failing_services(kill.shown)):
        return False
    return all(fix.code == FAILS_CALLERS for fix in fixes_after(assessment))


def _needs_test_alone(assessment: Assessment) -> bool:
    """Whether all that was found is errors in real traffic, which another kill may explain."""
    assessed = assessment.deciding
    if assessed is None or assessment.outcome is not Outcome.UNMEASURED:
        return False
    if not describe_other_kill(assessed.checks.main.shown.traffic.get(assessed.workload)):
        return False
    return all(_is_doubted(fix, assessment) for fix in fixes_after(assessment))


def _step_after_pass(kill: Kill, assessment: Assessment, workload: str) -> str:
    """Give the step for a kill that failed nothing and has no fix: usually, what to test next."""
    # The only caveat is that a partial drain lost pods that it was to leave alone.
    if assessment.caveats == {Caveat.PODS_LEFT}:
        return _FIND_EVICTOR
    if assessment.caveats:
        return "Next: find out what interfered, and repeat the test."
    if workload == kill.workload and (unproven := list_unproven(kill)):
        return f"Next: repeat the test, because it is unclear whether it hit {listed(unproven)}."
    if _is_suspect(kill, assessment):
        return f"Next: {advise_suspect(kill.shown, kill.workload)}."
    if hurt := _find_hurt_by_drain(kill, assessment):
        whose = "it" if hurt.workload == workload else hurt.workload
        return (
            f"Next: give {whose} a preStop sleep if it has none, so that its pod serves until"
            " traffic has moved away. A policy with action: evict tests that, and gives the patch."
        )
    has_workloads = any(has_callers(kill, name) for name in assessment.workloads)
    if not (has_workloads or assessment.blind_spots):
        return "No workload was tested. Repeat the test on a node that runs some."
    # First say whether there is anything to do, besides testing more.
    workers = (assessed.worker for assessed in assessment.workloads.values())
    if any(worker and worker.hang is Hang.NO_PROBE for worker in workers):
        sentences = ["Consider a liveness probe that fails when it hangs."]
    else:
        sentences = [*describe_worth(kill, assessment, has_warning=_has_warning(kill))]
    if assessment.blind_spots:
        sentences += describe_untested(assessment, workload)
    elif facts_of(kill.kind.action).is_graceful:
        sentences.append(f"chaosd can't test {OPEN_CONNECTIONS}.")
    if warning := warn_of_open_connections(kill, assessment):
        # A command must end the line, so that it can be copied.
        has_command = assessment.blind_spots and find_worst_blind_spot(assessment).command
        sentences.insert(-1 if has_command else len(sentences), warning)
    return " ".join(sentences) or "chaosd has no further test to suggest."


def _find_hurt_by_drain(kill: Kill, assessment: Assessment) -> WorkloadAssessment | None:
    """Find the workload that failed most test requests in a drain, and still passed.

    A drain doesn't follow how each pod stops, so it can't name the weakness.
    """
    if not kill.planned or kill.shown.without_drain:  # only the kill of a node has `planned`
        return None
    drained = assessment.workloads.values()
    hurt = [
        assessed for assessed in drained if assessed.checks.result.failed and not assessed.witnessed
    ]
    return max(hurt, key=lambda assessed: assessed.checks.result.failed, default=None)


def _has_warning(kill: Kill) -> bool:
    """Whether another line of the result names a problem, so that this one mustn't reassure."""
    drain = kill.shown.partial_drain
    has_forecast = drain and any(describe_full_drain(drain))
    has_harm = has_hurt_others(kill.shown) or has_unexplained_errors(kill.shown)
    return bool(has_forecast or has_harm)


def _describe_fix(kill: Kill, assessment: Assessment, fixes: Sequence[Fix], workload: str) -> str:
    """Give the first fix, mention any others, and end with the command that has the details."""
    fix = fixes[0]
    label = "Fix" if fix.remedy else "Next"
    if fix.caller:
        label += f" in {fix.caller}"
    advice = _advise(fix, assessment.workloads[fix.workload])
    opening = f"{label}:"
    if _is_doubted(fix, assessment):
        opening = "Next: repeat the test. If the errors come back,"
    step = f"{opening} {advice[0].lower()}{advice[1:].removesuffix('.')}."
    if more := sum(other.workload == fix.workload for other in fixes[1:]):
        step += f" chaosd found {several(more, 'more problem')} in this workload."
    if others := {other.workload for other in fixes} - {fix.workload, workload}:
        hit = (assessed for name, assessed in assessment.workloads.items() if name in others)
        step += f" chaosd also found problems in {name_worst_first(hit)}."
    # chaosd is still waiting for the workload, and its status says why.
    if fix.code in (NOT_RECOVERED, NO_CAPACITY) and kill.ended is None:
        return f"{step} Details: chaosd status"
    namespace = WorkloadKey.parse(fix.workload).namespace
    is_system = namespace == SYSTEM_NAMESPACE and fix.workload != kill.shown.cluster_dns
    # The report has no entry for a node, etcd, or a workload of kube-system except cluster DNS.
    if not namespace or is_system:
        return f"{step} Details: chaosd history {workload} --verbose"
    label = "Get the patch" if fix.is_yaml else "Details"
    return f"{step} {label}: chaosd report {fix.workload}"


def _advise(fix: Fix, assessed: WorkloadAssessment) -> str:
    """Spell out a fix for a reader who has only this result."""
    facts = facts_of_weakness(fix.code)
    # The general advice doesn't fit a node that died: no disruption budget helps then.
    is_sudden = assessed.without_drain and fix.code == ALL_PODS_ON_NODE
    if (facts.has_short_remedy or is_sudden) and fix.remedy:
        return fix.remedy
    worker = assessed.checks.main.result.worker
    was_worker_killed = worker and worker.exit_code == SIGKILLED  # and not only a sidecar
    if fix.code == IGNORES_SIGTERM and was_worker_killed and assessed.measurement.runs_jobs:
        return _LET_JOBS_FINISH
    return facts.advice or fix.title


def _step_to_measure(assessed: WorkloadAssessment) -> str:
    """Say what would give a result for a workload that was not measured."""
    if witnessed := assessed.witnessed:
        # A drain ended before it evicted the old primary. The witness itself is fine.
        if witnessed.fault is WitnessFault.UNFINISHED:
            return "Next: repeat the test."
        # Here it works too. Its loss is blamed on no kill, and spares the workload.
        if witnessed.fault in (WitnessFault.LATE, WitnessFault.CHANGED):
            command = f"chaosd forgive {assessed.workload}"
            return f"Next: fix what lost the writes (see its witness's log). Then run: {command}"
        if why_incomplete(witnessed) or witnessed.is_safe is False:
            command = f"chaosd explain {assessed.workload}"
            return f"Next: check that its witness works, and repeat the test. Details: {command}"
    return f"Next: {CombinedWording(assessed.checks).step_to_measure or REPEAT}."
