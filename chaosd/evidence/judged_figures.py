"""Marks in a kill's figures what they mean, for those who read them without an assessment.

For example, a pod answered all requests in a cut that dropped no packet. Its check is stored as
``served: yes``. The JSON of ``chaosd history`` has it as not measured, for the cause ``noPackets``.
"""

from msgspec.structs import replace

from chaosd.evidence.checks.cut import with_effect
from chaosd.evidence.traffic_findings import (
    doubt_drained_checks,
    find_real_errors,
    with_traffic_findings,
)
from chaosd.history.records import Kill
from chaosd.ledger.shown import Shown


def judge_figures(kill: Kill) -> Shown:
    """Return what a kill has shown, with the findings of real traffic and the judged checks."""
    shown = kill.shown
    checks = doubt_drained_checks(shown)
    if own := shown.checks.get(kill.workload):
        checks[kill.workload] = with_effect(own, shown.cut) if shown.cut else own
    errors = {name: find_real_errors(shown, name) for name in (*shown.real_errors, *shown.traffic)}
    return replace(
        with_traffic_findings(shown, kill.workload),
        checks=checks,
        real_errors={name: each for name, each in errors.items() if each},
    )


def with_judged_figures(kill: Kill) -> Kill:
    """Return the record as JSON shows it. Never store that."""
    return replace(kill, shown=judge_figures(kill))
