"""Keeps chaosd from blaming a workload for harm that somebody else's change may have caused.

People deploy, scale and delete while chaosd measures. For example, a rollout begins 4 s after an
eviction, and test requests fail from 6 s on. That kill is INCONCLUSIVE. Had the failures passed
their limit by 3 s, they would be the workload's own. All times are seconds since the kill began.

A change is dated to the last read without it, so a failure just before it can be excused. A pass
stands, and so do lost data and a caller that stayed on a frozen pod. The figures of a failure that
stands may include the change's outage. A scale-down that removes the new pod before it was tested
leaves no result, unless the workload had failed by then.

No kill with a change counts toward cascades, or gets a weakness from real traffic. With
``shutdownProbe: false``, or after a change of leader, chaosd looks for changes only after a missed
deadline.
"""

from collections.abc import Iterator, Sequence

from chaosd.evidence.checks.additional import AdditionalCheck, Effect
from chaosd.evidence.checks.base import Check
from chaosd.evidence.codes import WEAKNESSES, Onset
from chaosd.evidence.measurement import Measurement
from chaosd.evidence.witness import is_too_long
from chaosd.ledger.changes import Change
from chaosd.ledger.shown import CheckCause, Served
from chaosd.ledger.witnessed import Witnessed

_NOTICEABLE = 1.0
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
"""A check would have had no result without the change either, and its owner must learn why."""


def find_interference(
    measurement: Measurement, suspicions: Sequence[AdditionalCheck]
) -> Change | None:
    """Return the change that leaves a measurement without a result; None if the result stands.

    ``suspicions`` are the views that saw harm, but can't fail the workload for it.
    """
    main, witnessed = measurement.checks.main, measurement.witnessed
    changes = main.shown.changes.get(main.workload)
    if not changes or (witnessed and witnessed.lost):
        return None
    changed_at = min(change.after for change in changes)
    cause = first_cause(changes)
    if measurement.served is Served.NO:
        is_own = any(_is_by(at, changed_at) for at in _failure_times(measurement))
        return None if is_own else cause
    if scaled_away := next((change for change in changes if change.took_replacement), None):
        return scaled_away
    is_own = all(_is_by(check.over_limit_at, changed_at) for check in suspicions)
    is_spoiled = measurement.is_invalid and measurement.worst.cause not in _KNOWN_BEFORE_KILL
    return cause if is_spoiled or not is_own else None


def _is_by(at: float | None, limit: float) -> bool:
    return at is not None and at <= limit


def first_cause(changes: Sequence[Change]) -> Change:
    """Choose the change to name. The pods that a rollout deletes can be seen a read before it."""
    first_seen = min(change.by for change in changes)
    return min(
        changes,
        key=lambda change: (change.after > first_seen, change.pod is not None, change.after),
    )


def _failure_times(measurement: Measurement) -> Iterator[float | None]:
    """Yield when each view that fails the workload passed its limit; None if that is unknown."""
    main, witnessed = measurement.checks.main, measurement.witnessed
    if witnessed and is_too_long(witnessed, main.kind):
        yield _beyond_tolerance_at(witnessed)
    failing = measurement.checks.with_effect(Effect.FAILS)
    times = [check.over_limit_at for check in failing if not check.is_excused_by(witnessed)]
    of_store = witnessed if main.keeps_data else None
    if main.result.served is Served.NO and not (of_store and main.beside(of_store).is_replaced):
        yield main.over_limit_at(of_store.tolerance if of_store else 0.0)
    yield from (at + (of_store.tolerance if of_store else 0.0) for at in times if at is not None)


def _beyond_tolerance_at(witnessed: Witnessed) -> float | None:
    """Return when a witness's outages had used up its tolerance.

    The stored spans can include successes, so the excess is counted back from their end.
    """
    excess = witnessed.outage - witnessed.tolerance
    for start, end in reversed(witnessed.outages):
        if end - start >= excess:
            return end - excess
        excess -= end - start
    return None


def doubtful_weaknesses(main: Check) -> frozenset[str]:
    """Return the weakness codes that a change may have caused, though the result stands."""
    changes = main.shown.changes.get(main.workload)
    if not changes:
        return frozenset()
    latest = min(change.after for change in changes) - _NOTICEABLE
    moments = main.moments
    began = {
        Onset.SERVICE_EMPTY: moments.outage[0] if moments.outage else None,
        Onset.NEW_POD_READY: moments.successor,
        Onset.UNTIMED: None,
    }
    doubtful = {onset for onset, at in began.items() if not _is_by(at, latest)}
    return frozenset(row.code for row in WEAKNESSES.values() if row.onset in doubtful)
