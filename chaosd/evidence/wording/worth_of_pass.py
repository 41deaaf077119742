"""Tells the reader of a kill that failed nothing how much that result is worth.

There are two such results. SURVIVED needs a test of what users get: requests for a page that the
owner named, or a *witness*, the owner's own test client. RECOVERED only says that the pods are
Ready again and no test failed, where the test may be just a health check. ``next_step`` begins the
last line of a result with these sentences, given the kill's record and its ``Assessment``.

For example, "Found nothing to fix" needs a survival without a single failed request. A workload
whose health check answered every request is "Good so far, but not a pass yet".
"""

from collections.abc import Iterator

from chaosd.actions import facts_of
from chaosd.evidence.assessment import Assessment
from chaosd.evidence.coverage import HUNG_STREAMS, Basis
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.wording.dead_node import has_stayed_down
from chaosd.evidence.wording.workload_names import list_with_callers
from chaosd.evidence.workload_assessment import WorkloadAssessment
from chaosd.history.records import Kill

NEITHER = "Neither a pass nor a failure"
_STAND_INS = {Basis.PROBE_PATH: "health checks", Basis.CONNECTIONS: "connections"}
"""The tests that can fail a kill, but not pass it."""


def describe_recovery(kill: Kill, assessment: Assessment, *, is_calm: bool) -> str:
    """Say in a sentence that RECOVERED is no failure and no pass, and what it was worth.

    ``is_calm``: no other line of the result names a problem.
    """
    hit = list_with_callers(kill, assessment)
    recovered = [assessed for assessed in hit if assessed.outcome is Outcome.RECOVERED]
    bases = {assessed.checks.main.basis for assessed in recovered}
    tested = [name for basis, name in _STAND_INS.items() if basis in bases]
    # Good news needs a test of each workload that could have failed, and didn't.
    if not (is_calm and tested and all(assessed.has_withstood for assessed in hit)):
        return f"{NEITHER}."
    news = "Within the limit" if any(map(_has_failures, hit)) else "Good so far"
    if len(hit) > 1:
        return f"{news}, but not a pass yet: chaosd tested some only with {' or '.join(tested)}."
    what = "its health check" if Basis.PROBE_PATH in bases else "connections"
    return f"{news}, but not a pass yet: chaosd tested only {what}."


def describe_worth(kill: Kill, assessment: Assessment, *, has_warning: bool) -> Iterator[str]:
    """Yield sentences on what a survival means for real clients. Other results get none.

    ``has_warning``: another line of the result names a problem.
    """
    if assessment.outcome is not Outcome.SURVIVED:
        return
    hit = list_with_callers(kill, assessment)
    hurt = [assessed for assessed in hit if _has_failures(assessed)]
    if not hurt:
        # Only a test that the owner chose can clear a workload.
        is_tested_by_owner = all(
            assessed.witnessed is not None or assessed.coverage.basis in (Basis.PATH, Basis.URL)
            for assessed in hit
        )
        if is_tested_by_owner and not has_warning:
            yield "Found nothing to fix."
        return
    yield "It passed, but real clients may have seen failures too."
    # Requests failed until the readiness probe took a frozen pod out of its Service.
    frozen_pods = [assessed.shown.freeze for assessed in hit]
    if any(pod and pod.callers_failed and pod.left_service is not None for pod in frozen_pods):
        yield "To shorten them, make its readiness probe notice a hang sooner."
    if all(map(_has_only_unavoidable_failures, hurt)):
        whose, which = ("Its", "this workload") if len(hurt) == 1 else ("Their", "these workloads")
        yield f"{whose} pods were evenly spread, so no setting of {which} prevents that."


def _has_only_unavoidable_failures(assessed: WorkloadAssessment) -> bool:
    """Whether evenly spread pods lost requests only until Kubernetes noticed a dead node."""
    result = assessed.checks.main.result
    dead = result.dead
    return bool(dead and dead.is_even and dead.failed and not result.went_wrong)


def warn_of_open_connections(kill: Kill, assessment: Assessment) -> str | None:
    """Say after a pass what may hang unseen, since each test request has a new connection."""
    if kill.shown.without_drain and assessment.outcome.has_passed:
        staying_down = "" if has_stayed_down(kill) else ", or a node that stays down"
        return f"chaosd didn't test clients' open connections{staying_down}."
    # A stream stays on a frozen pod, and no test request shows that.
    has_passed = assessment.outcome is Outcome.SURVIVED and facts_of(kill.kind.action).hangs
    return f"chaosd can't test {HUNG_STREAMS}." if has_passed else None


def _has_failures(assessed: WorkloadAssessment) -> bool:
    """Whether any test request or operation of a workload failed, even within the limit."""
    measurement, witnessed = assessed.measurement, assessed.witnessed
    if witnessed and witnessed.has_failures:
        return True
    results = (check.result for check in (measurement.checks.main, *measurement.reported))
    if any(result.went_wrong or (result.dead and result.dead.failed) for result in results):
        return True
    return any(check.result.failed for check in measurement.checks.additional)
