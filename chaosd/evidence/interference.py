"""Keeps chaosd from blaming a workload for harm that somebody else's change may have caused.

People deploy, scale and delete while chaosd measures, and a kill's record has each such ``Change``.
For example, a rollout begins 4 s after an eviction, and test requests fail from 6 s on. Then
:func:`find_interference` returns the rollout, and the kill is INCONCLUSIVE. Had the failures passed
their limit by 3 s, they would be the workload's own, although their figures may then include the
change's outage. Lost data stands, and so does a caller that stayed on a frozen pod. A pass stands
unless a scale-down removed the new pod.

The input is a workload's ``Measurement``: its main check, any additional checks, and its *witness*
(the owner's own test client). All times are seconds since the kill began.

No kill with a change counts toward the failures of other workloads (``cascades``), or gets a
weakness from real traffic. With ``shutdownProbe: false``, or after a change of chaosd's leader,
chaosd looks for changes only after a missed deadline.
"""

from collections.abc import Iterator, Sequence

from chaosd.evidence.checks.additional import AdditionalCheck, Effect
from chaosd.evidence.checks.base import Check
from chaosd.evidence.measurement import Measurement
from chaosd.evidence.weakness_table import WEAKNESSES, Onset
from chaosd.evidence.witness import is_outage_too_long
from chaosd.ledger.changes import Change
from chaosd.ledger.shown import CheckCause, Served
from chaosd.ledger.witnessed import Witnessed

_NOTICEABLE_SECONDS = 1.0
"""Seconds for which a Service must be empty, or a new pod fail, to count as a weakness."""
_KNOWN_BEFORE_KILL = (
    CheckCause.NETWORK_POLICY,
    CheckCause.UNREACHABLE,
    CheckCause.MESH_REFUSES,
    CheckCause.OWNERS_PATH,
    CheckCause.UNPROBED,
    CheckCause.NOT_OPTED_IN,
    CheckCause.SIBLING_REFUSES,
    CheckCause.NO_PORT,
    CheckCause.SERVICE_FORBIDDEN,
)
"""The causes for which a check would have had no result even without any change."""


def find_interference(
    measurement: Measurement, suspicions: Sequence[AdditionalCheck]
) -> Change | None:
    """Return the change that leaves a measurement without a result; None if the result stands.

    ``suspicions`` are the checks that saw harm, but can't fail the workload for it.
    """
    main, witnessed = measurement.checks.main, measurement.witnessed
    changes = main.shown.changes.get(main.workload)
    # No change excuses lost writes.
    if not changes or (witnessed and witnessed.lost):
        return None
    # A change is dated to the last read without it, so a failure just before it can be excused.
    changed_at = min(change.after for change in changes)
    cause = choose_first_cause(changes)
    # A failure is the workload's own if anything had passed its limit before the change.
    if measurement.served is Served.NO:
        is_own = any(_is_no_later(at, changed_at) for at in _find_failure_times(measurement))
        return None if is_own else cause
    # A scale-down removed the new pod before it was tested, so a pass would claim too much.
    if scaled_away := next((change for change in changes if change.took_replacement), None):
        return scaled_away
    # The change may be why the check has no result. If that was certain beforehand, the owner
    # must learn the real reason instead.
    if measurement.is_invalid and measurement.worst.cause not in _KNOWN_BEFORE_KILL:
        return cause
    are_own = all(_is_no_later(check.over_limit_at, changed_at) for check in suspicions)
    return None if are_own else cause


def _is_no_later(at: float | None, latest: float) -> bool:
    """Whether a time is known, and no later than ``latest``."""
    return at is not None and at <= latest


def choose_first_cause(changes: Sequence[Change]) -> Change:
    """Choose which of several changes a result names as the cause."""
    # The pods that a rollout deletes can be seen a read before the rollout. So among the changes
    # that may have come first, prefer one of the whole workload to a deleted pod.
    first_seen = min(change.by for change in changes)
    return min(
        changes,
        key=lambda change: (change.after > first_seen, change.pod is not None, change.after),
    )


def _find_failure_times(measurement: Measurement) -> Iterator[float | None]:
    """Yield when each check or witness that fails the workload passed its limit, or None."""
    main, witnessed = measurement.checks.main, measurement.witnessed
    if witnessed and is_outage_too_long(witnessed, main.kind):
        yield _beyond_tolerance_at(witnessed)
    # For a workload with data, the outage that its witness tolerates extends each check's limit,
    # and the witness may replace the main check altogether.
    data_witness = witnessed if main.keeps_data else None
    tolerance = data_witness.tolerance if data_witness else 0.0
    is_replaced = data_witness and main.beside(data_witness).is_replaced
    if main.result.served is Served.NO and not is_replaced:
        yield main.over_limit_at(tolerance)
    for check in measurement.checks.with_effect(Effect.FAILS):
        if not check.is_excused_by(witnessed) and check.over_limit_at is not None:
            yield check.over_limit_at + tolerance


def _beyond_tolerance_at(witnessed: Witnessed) -> float | None:
    """Return when a witness's outages had used up its tolerance; None if that is unknown."""
    # The stored spans can include successes, so the excess is counted back from their end.
    excess = witnessed.outage - witnessed.tolerance
    for start, end in reversed(witnessed.outages):
        if end - start >= excess:
            return end - excess
        excess -= end - start
    return None


def find_doubtful_weaknesses(main: Check) -> frozenset[str]:
    """Return the weakness codes that a change may have caused, though the result stands."""
    changes = main.shown.changes.get(main.workload)
    if not changes:
        return frozenset()
    # A weakness is the workload's own only if it had become noticeable before the change.
    latest = min(change.after for change in changes) - _NOTICEABLE_SECONDS
    moments = main.moments
    began = {
        Onset.SERVICE_EMPTY: moments.outage[0] if moments.outage else None,
        Onset.NEW_POD_READY: moments.successor,
        Onset.UNTIMED: None,
    }
    doubtful = {onset for onset, at in began.items() if not _is_no_later(at, latest)}
    return frozenset(row.code for row in WEAKNESSES.values() if row.onset in doubtful)
