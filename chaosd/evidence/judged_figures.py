"""Corrects a kill's stored measurements for outputs that show them raw, such as JSON and timelines.

A record stores what was measured (``Shown``), and chaosd judges that only when it reads it. So the
stored figures lack some weaknesses, and can have a pass that doesn't count. For example, chaosd
cuts a pod off from its database, and the pod answers all requests, but no packet was dropped. Its
check is stored as ``served: yes``. The JSON of ``chaosd history`` has it as not measured, for the
cause ``noPackets``.

The corrections are for such cuts, and for the errors of real clients that a gateway counted.
"""

from msgspec.structs import replace

from chaosd.evidence.checks.cut import doubt_ineffective_cut
from chaosd.evidence.traffic_findings import (
    doubt_drained_checks,
    find_real_errors,
    with_traffic_findings,
)
from chaosd.history.records import Kill
from chaosd.ledger.shown import Shown


def judge_figures(kill: Kill) -> Shown:
    """Return a kill's measurements, with its checks judged and the findings of real traffic."""
    shown = kill.shown
    # Test requests that passed prove nothing if real clients got errors at the same time.
    checks = doubt_drained_checks(shown)
    # That is only for the workloads on a drained node. The one that the kill was aimed at keeps
    # its own check, and gets a weakness for those errors below.
    if own_check := shown.checks.get(kill.workload):
        checks[kill.workload] = (
            doubt_ineffective_cut(own_check, shown.cut) if shown.cut else own_check
        )
    real_errors = {}
    # Old records have `real_errors` in place of `traffic`.
    for workload in (*shown.real_errors, *shown.traffic):
        if errors := find_real_errors(shown, workload):
            real_errors[workload] = errors
    with_findings = with_traffic_findings(shown, kill.workload)
    return replace(with_findings, checks=checks, real_errors=real_errors)


def with_judged_figures(kill: Kill) -> Kill:
    """Return a kill's record as JSON shows it. Never store that: the rules may change."""
    return replace(kill, shown=judge_figures(kill))
