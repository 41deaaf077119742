"""Decides whether a workload that has recovered has also survived, which is the stronger claim.

A pass has to be earned: it is not what remains when no rule objects. :func:`judge_survival` asks
for three things.

1. No view saw harm beyond the limit. The views are the checks and the witness.
2. The test could have failed.
3. Nothing else explains the result.

For example, no test connection to a database failed. But that test could not have shown lost data,
so the database has only recovered.
"""

from __future__ import annotations

from chaosd.evidence.checks.additional import AdditionalCheck, Effect
from chaosd.evidence.hit import Tested, judge_hit
from chaosd.evidence.interference import find_interference
from chaosd.evidence.lost_dependency import find_lost_dependency
from chaosd.evidence.measurement import Measurement
from chaosd.evidence.outcome import Outcome
from chaosd.ledger.changes import Change
from chaosd.ledger.shown import Served


def judge_survival(measurement: Measurement, *, has_callers: bool = True) -> Outcome:
    """Judge all that was measured of one workload in one kill.

    ``has_callers`` is false if there was nothing to measure, as with a node.
    """
    if find_other_cause(measurement) or find_lost_dependency(measurement):
        return Outcome.INCONCLUSIVE
    if measurement.served is Served.NO:
        return Outcome.FAILED
    if measurement.is_invalid and has_callers:
        return Outcome.UNMEASURED
    if _find_suspicions(measurement) or not _could_have_failed(measurement):
        return Outcome.RECOVERED
    return Outcome.SURVIVED


def find_other_cause(measurement: Measurement) -> Change | None:
    """Return somebody else's change that may explain what was measured; None if there is none."""
    return find_interference(measurement, _find_suspicions(measurement))


def has_survived(measurement: Measurement) -> bool:
    """Whether a workload with this measurement has survived, provided that it has recovered."""
    return judge_survival(measurement) is Outcome.SURVIVED


def allows_harsher_kill(measurement: Measurement) -> bool:
    """Whether a measurement is good enough for a policy's ``after``.

    Besides a survival, that is one whose only harm spares all callers that follow endpoints.
    """
    if not (judge_survival(measurement).has_passed and _could_have_failed(measurement)):
        return False
    if judge_hit(measurement.checks.main) is Tested.NAMED_SIDECAR:
        return False
    return all(check.result.allows_harsher_kill for check in _find_suspicions(measurement))


def _find_suspicions(measurement: Measurement) -> list[AdditionalCheck]:
    """List the views that saw harm beyond the limit, but can't fail the workload for it."""
    suspecting = measurement.checks.with_effect(Effect.SUSPECTS)
    return [check for check in suspecting if not check.is_excused_by(measurement.witnessed)]


def _could_have_failed(measurement: Measurement) -> bool:
    """Whether a workload that can't take this kill would have got another result."""
    main, witnessed = measurement.checks.main, measurement.witnessed
    if measurement.served is Served.NOT_MEASURED:
        return False
    if not judge_hit(main).can_survive:
        return False
    does_witness_decide = witnessed is not None and main.keeps_data
    if measurement.checks.with_effect(Effect.WITHHOLDS_PASS) and not does_witness_decide:
        return False
    return main.is_proof or (witnessed is not None and main.beside(witnessed).is_proof)
