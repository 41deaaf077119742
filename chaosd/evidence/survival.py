"""Decides whether a workload that has recovered has also survived, which is the stronger claim.

*Recovered* only says that its pods were Ready again in time. The assessment of a kill then passes
each workload's ``Measurement`` to :func:`judge_survival`, and gets its ``Outcome``. A measurement
has all *views* of the workload: the main check (usually test requests to its Service), additional
checks (such as through its load balancer), and any *witness*, which is the owner's own client.

A pass has to be earned: it is not what remains when no rule objects. :func:`judge_survival` asks
for four things.

1. No view saw harm beyond the limit.
2. The test could have failed.
3. Nothing else explains the result.
4. The test did what users do. That takes the owner's path, a URL that a person gave, a witness,
   reads of the Kubernetes API, or a timed failover.

A health check, connections and endpoints can fail a kill, but not pass it: they often work while
users get errors. A workload that meets only the first three has *withstood* its test. Its result is
RECOVERED, and that is enough to confirm the fix of what the same test had found.
"""

from chaosd.evidence.checks.additional import AdditionalCheck, Effect
from chaosd.evidence.checks.front_door import FrontDoorCheck
from chaosd.evidence.coverage import Basis
from chaosd.evidence.interference import find_interference
from chaosd.evidence.lost_dependency import find_lost_dependency
from chaosd.evidence.measurement import Measurement
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.tested_container import judge_hit
from chaosd.ledger.changes import Change
from chaosd.ledger.shown import Served

CAN_PASS = {Basis.PATH, Basis.API_READS, Basis.FAILOVER}
"""What a main check must rest on to show what users get: requests for a path that the owner named,
reads of the Kubernetes API, or a timed failover."""


def judge_survival(measurement: Measurement, *, has_callers: bool = True) -> Outcome:
    """Judge all that was measured of one workload in one kill.

    ``has_callers`` is false if there was nothing to measure, as with a node.
    """
    # Somebody else's change, or the outage of a dependency on a dead node, may explain any result.
    if find_other_cause(measurement) or find_lost_dependency(measurement):
        return Outcome.INCONCLUSIVE
    if measurement.served is Served.NO:
        return Outcome.FAILED
    if measurement.is_invalid and has_callers:
        return Outcome.UNMEASURED
    # Nothing failed. But a view saw harm that it can't attribute, or none showed what users get.
    if _find_suspicions(measurement) or not _could_pass(measurement):
        return Outcome.RECOVERED
    return Outcome.SURVIVED


def find_other_cause(measurement: Measurement) -> Change | None:
    """Return somebody else's change that may explain what was measured; None if there is none."""
    return find_interference(measurement, _find_suspicions(measurement))


def has_survived(measurement: Measurement) -> bool:
    """Whether a workload with this measurement has survived, provided that it has recovered."""
    return judge_survival(measurement) is Outcome.SURVIVED


def has_withstood(measurement: Measurement) -> bool:
    """Whether a test that could have failed saw no harm, even if it can't give a pass."""
    if not judge_survival(measurement).has_passed or _find_suspicions(measurement):
        return False
    main = measurement.checks.main
    return _is_valid(measurement) and (main.could_have_failed or _has_other_proof(measurement))


def _find_suspicions(measurement: Measurement) -> list[AdditionalCheck]:
    """List the views that saw harm beyond the limit, but can't fail the workload for it."""
    suspecting = measurement.checks.with_effect(Effect.SUSPECTS)
    return [check for check in suspecting if not check.is_excused_by(measurement.witnessed)]


def _could_pass(measurement: Measurement) -> bool:
    """Whether a view that could have failed shows what users get."""
    main = measurement.checks.main
    is_proof = main.could_have_failed and main.basis in CAN_PASS and main.has_met_failure
    return _is_valid(measurement) and (is_proof or _has_other_proof(measurement))


def _is_valid(measurement: Measurement) -> bool:
    """Whether the kill has a result, hit the right container, and left no view in doubt."""
    main = measurement.checks.main
    if measurement.served is Served.NOT_MEASURED or not judge_hit(main).can_survive:
        return False
    # For a workload with data, the witness decides, whatever an additional check has missed.
    if measurement.witnessed is not None and main.keeps_data:
        return True
    return not measurement.checks.with_effect(Effect.WITHHOLDS_PASS)


def _has_other_proof(measurement: Measurement) -> bool:
    """Whether a witness, or the URL of ``chaosd try``, has stood in for users."""
    checks, witnessed = measurement.checks, measurement.witnessed
    if witnessed is not None and checks.main.beside(witnessed).is_proof:
        return True
    # A pass at the load balancer counts only for a page that a person chose.
    passed = checks.with_effect(Effect.PASSES)
    doors = (check.door for check in passed if isinstance(check, FrontDoorCheck))
    return any(door.is_url and not door.is_health_check for door in doors)
