"""Words what somebody else did to a workload during a kill, so that a missing result has a reason.

While chaosd measures, it records each ``Change`` that it didn't make, such as a rollout. If one may
explain what was measured, the kill is inconclusive. That is decided elsewhere: this module only
gives the clauses for the result, the log and the timeline on a kill's page.

For example: "a rollout began within 4 s of the kill, so chaosd can't tell what the kill itself
did". An outage that was measured is still reported, without blame.
"""

import math

from chaosd.evidence.checks.additional import Effect
from chaosd.evidence.checks.base import Check
from chaosd.evidence.interference import choose_first_cause
from chaosd.evidence.measurement import Measurement
from chaosd.evidence.service_figures import describe_failed, describe_tries, in_seconds
from chaosd.evidence.witness import name_outage
from chaosd.evidence.wording.checks.combined import CombinedWording
from chaosd.ledger.changes import Change, ChangeKind
from chaosd.ledger.shown import Served
from chaosd.text import clipped

_MAX_NAME_LENGTH = 100
_WHAT_HAPPENED = {
    ChangeKind.DELETED: "somebody deleted the workload",
    ChangeKind.RECREATED: "somebody deleted and recreated the workload",
    ChangeKind.ROLLOUT: "a rollout began",
    ChangeKind.SCALED_DOWN: "the workload was scaled down",
    ChangeKind.POD_DELETED: "somebody else deleted its pod {pod}",
}


def describe_change(change: Change) -> str:
    """Say in a clause what somebody else did, and when."""
    what = _WHAT_HAPPENED.get(change.kind, "somebody changed the workload")
    # `by` is when chaosd first read the change, in seconds since the kill began.
    when = f"within {math.ceil(change.by):,} s of" if change.by > 0 else "just before"
    return f"{what.format(pod=clipped(change.pod or '', _MAX_NAME_LENGTH))} {when} the kill"


def describe_interference(change: Change) -> str:
    """Say in a clause why a change leaves a kill without a result."""
    if change.took_replacement:
        return f"{describe_change(change)}, so no replacement pod was tested"
    return f"{describe_change(change)}, so chaosd can't tell what the kill itself did"


def describe_harm(measurement: Measurement) -> str | None:
    """Give the figures of an outage in a clause that blames nobody; None if none was measured.

    For example: "during the test, its Service had no serving pod for 12 s".
    """
    checks, witnessed = measurement.checks, measurement.witnessed
    result = checks.result
    clauses = []
    if witnessed and witnessed.outage:
        clauses.append(f"its witness (the owner's test client) saw {name_outage(witnessed)}")
    # A check saw harm beyond its limit, whether or not that could fail the workload.
    if result.served is Served.NO or checks.with_effect(Effect.SUSPECTS):
        clauses.append(CombinedWording(checks).cost())
    # The EndpointSlices show an outage even if the test requests are invalid.
    elif outage := checks.main.moments.outage:
        clauses.append(f"its Service had no serving pod for {in_seconds(outage[1] - outage[0])}")
    elif result.served is Served.NOT_MEASURED and result.failed:
        clauses.append(describe_failed(result.failed, describe_tries(result), result.seconds))
    return f"during the test, {'; '.join(clauses)}" if clauses else None


def describe_late_change(main: Check) -> str | None:
    """Name a change that doesn't excuse a workload's failure; None if nobody changed the workload.

    Call it only for a workload that has failed. ``main`` is that workload's main check.
    """
    changes = main.shown.changes.get(main.workload)
    if not changes:
        return None
    what = describe_change(choose_first_cause(changes))
    return f"{what}, which may have added to these figures, but doesn't explain the failure"
