"""The long form of a kill's result, with all figures, for the report, the log and ``--verbose``.

The input is a ``Measurement``: all that one kill showed of one workload. It has chaosd's own
*checks*, such as test requests to the Service, and the figures of any *witness*, the owner's own
test client (``witnessed``). A short result has room for one clause of that. Here the same clause
gets its outcome and its details: "did not keep serving: 198 of 240 test requests to Service web
failed, over 20 s". Nothing is judged here.
"""

from zoneinfo import ZoneInfo

from chaosd.evidence.measurement import Measurement
from chaosd.evidence.survival import has_survived
from chaosd.evidence.witness import describe_outage, describe_witness, describe_writes
from chaosd.evidence.wording.checks.combined import CombinedWording, list_figures
from chaosd.evidence.wording.checks.table import wording_of
from chaosd.evidence.worker_figures import describe_reaction
from chaosd.evidence.workload_assessment import WorkloadAssessment
from chaosd.ledger.shown import Served
from chaosd.ledger.verbs import from_dependency


def describe_measurement(measurement: Measurement) -> str:
    """Give the outcome and all figures, in a phrase that follows the workload's name."""
    checks, witnessed = measurement.checks, measurement.witnessed
    wording = CombinedWording(checks)
    if witnessed is None:
        parts = [wording.describe(is_proof=has_survived(measurement))]
    else:
        parts = [describe_witness(witnessed, checks.main.kind)]
        # Checks that count and didn't pass need their own outcome. Otherwise the witness's outcome
        # stands, and they only add figures.
        if measurement.is_check_judged and checks.result.served is not Served.YES:
            parts.append(wording.describe_beside_witness())
        else:
            parts += wording.list_figures()
    # These checks don't judge, such as the Service's after the loss of a leader.
    for check in measurement.reported:
        parts += list_figures(check)
    return "; ".join(filter(None, (*parts, describe_worker(measurement))))


def describe_failure(assessed: WorkloadAssessment, zone: str) -> str:
    """Describe a workload's failure in a phrase that follows "it", with the date in ``zone``.

    For example: "did not survive the eviction on 3 May: 9 of 160 test connections ...". Only the
    worst is told: lost data, else a missed deadline, else the witness's outage, else the checks.
    """
    day = assessed.at.astimezone(ZoneInfo(zone))
    noun = f"{assessed.nouns[0]}{from_dependency(assessed.dependency)}"
    kill = f"the {noun} on {day.day} {day:%B}"
    witnessed = assessed.witnessed
    if witnessed and assessed.has_lost_data:
        down = ", and did not recover" if assessed.stayed_down else ""
        return f"lost data in {kill}{down}: {describe_writes(witnessed)}"
    if assessed.stayed_down:
        why = f": {assessed.why}" if assessed.why else ""
        return f"did not recover from {kill}{why}"
    if witnessed and assessed.witness_failures:
        return f"did not survive {kill}. It had {describe_outage(witnessed, assessed.kind)}"
    return f"did not survive {kill}: {CombinedWording(assessed.checks).explain_failure()}"


def describe_worker(measurement: Measurement) -> str | None:
    """Say how a worker, which runs jobs instead of serving, exited or hung; None if not seen."""
    worker = measurement.checks.main.result.worker
    return describe_reaction(worker, runs_jobs=measurement.runs_jobs)


def explain_unmeasured(measurement: Measurement) -> str:
    """Give the reason for the result "not measured", whether it lies with a witness or a check."""
    return measurement.worst.why or CombinedWording(measurement.checks).why_unmeasured


def has_figures(measurement: Measurement) -> bool:
    """Whether a measurement is worth reading in the report, even after a pass."""
    if measurement.witnessed or describe_worker(measurement):
        return True
    of_reported = (wording_of(check).has_figures for check in measurement.reported)
    return CombinedWording(measurement.checks).has_figures or any(of_reported)
