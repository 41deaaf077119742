"""Tells the reader of a pass or a recovery how much it is worth.

For example, "Found nothing to fix" needs a pass without failures. A workload whose health check
answered every request is "Good so far, but not a pass yet".
"""

from collections.abc import Iterator, Sequence

from chaosd.actions import facts_of
from chaosd.evidence.assessment import Assessment, has_callers
from chaosd.evidence.coverage import HUNG_STREAMS, Basis
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.wording.dead_node import has_stayed_down
from chaosd.evidence.workload_assessment import WorkloadAssessment
from chaosd.history.records import Kill

NOTHING_TO_FIX = "Found nothing to fix."
NEITHER = "Neither a pass nor a failure"
_WITH_FAILURES = "It passed, but real clients may have seen failures too."
_NOTICE_SOONER = "To shorten them, make its readiness probe notice a hang sooner."
_OWNERS_BASES = (Basis.PATH, Basis.URL)
_STAND_INS = {Basis.PROBE_PATH: "health checks", Basis.CONNECTIONS: "connections"}


def describe_recovery(kill: Kill, assessment: Assessment, *, is_calm: bool) -> str:
    """Say in a sentence that RECOVERED is no failure and no pass, and what it was worth.

    ``is_calm``: no other line of the result names a problem.
    """
    hit = [each for each in assessment.workloads.values() if has_callers(kill, each.workload)]
    bases = {each.checks.main.basis for each in hit if each.outcome is Outcome.RECOVERED}
    tested = [name for basis, name in _STAND_INS.items() if basis in bases]
    if not (is_calm and tested and all(each.has_withstood for each in hit)):
        return f"{NEITHER}."
    news = "Within the limit" if any(map(has_failures, hit)) else "Good so far"
    if len(hit) > 1:
        return f"{news}, but not a pass yet: chaosd tested some only with {' or '.join(tested)}."
    what = "its health check" if Basis.PROBE_PATH in bases else "connections"
    return f"{news}, but not a pass yet: chaosd tested only {what}."


def describe_worth(kill: Kill, assessment: Assessment, *, has_warning: bool) -> Iterator[str]:
    """Yield sentences on what a survival means for real clients. A recovery gets none.

    ``has_warning``: another line of the result names a problem.
    """
    if assessment.outcome is not Outcome.SURVIVED:
        return
    hit = [each for each in assessment.workloads.values() if has_callers(kill, each.workload)]
    if any(map(has_failures, hit)):
        yield _WITH_FAILURES
        if any(map(_has_waited_for_probe, hit)):
            yield _NOTICE_SOONER
        yield from _describe_unavoidable([each for each in hit if has_failures(each)])
    elif all(map(_is_tested_by_owner, hit)) and not has_warning:
        yield NOTHING_TO_FIX


def _describe_unavoidable(hurt: Sequence[WorkloadAssessment]) -> Iterator[str]:
    """Say so if workloads lost only what any workload loses when a node dies."""
    results = (each.checks.main.result for each in hurt)
    if all(it.dead and it.dead.is_even and it.dead.failed and not it.went_wrong for it in results):
        whose, which = ("Its", "this workload") if len(hurt) == 1 else ("Their", "these workloads")
        yield f"{whose} pods were evenly spread, so no setting of {which} prevents that."


def warn_of_open_connections(kill: Kill, assessment: Assessment) -> str | None:
    """Say after a pass what may hang unseen, since each test request has a new connection."""
    if kill.shown.without_drain and assessment.outcome.has_passed:
        staying_down = "" if has_stayed_down(kill) else ", or a node that stays down"
        return f"chaosd didn't test clients' open connections{staying_down}."
    has_passed = assessment.outcome is Outcome.SURVIVED and facts_of(kill.kind.action).hangs
    return f"chaosd can't test {HUNG_STREAMS}." if has_passed else None


def has_failures(assessed: WorkloadAssessment) -> bool:
    """Whether any test request or operation of a workload failed, even within the limit."""
    measurement, witnessed = assessed.measurement, assessed.witnessed
    if witnessed and witnessed.has_failures:
        return True
    results = (check.result for check in (measurement.checks.main, *measurement.reported))
    if any(result.went_wrong or (result.dead and result.dead.failed) for result in results):
        return True
    return any(check.result.failed for check in measurement.checks.additional)


def _is_tested_by_owner(assessed: WorkloadAssessment) -> bool:
    return assessed.witnessed is not None or assessed.coverage.basis in _OWNERS_BASES


def _has_waited_for_probe(assessed: WorkloadAssessment) -> bool:
    """Whether test requests failed while a frozen pod was still in its Service."""
    pod = assessed.shown.freeze
    return bool(pod and pod.callers_failed and pod.left_service is not None)
