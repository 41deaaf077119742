"""Combines all views of one workload in one kill, because they can disagree.

The views are chaosd's checks, and any witness (the owner's own test client). The worse result
usually counts. But, for example, a database's Service refuses connections for 8 s in a failover,
and its witness tolerates 30 s. For a workload with data, the witness then decides, and the check is
only reported.
"""

from collections.abc import Iterable

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.checks.additional import AdditionalCheck, AdditionalResult, Effect
from chaosd.evidence.checks.base import Check, not_measured
from chaosd.evidence.checks.combined import CombinedChecks
from chaosd.evidence.checks.table import additional_checks
from chaosd.evidence.coverage import (
    Coverage,
    with_unchecked_balancer,
    with_unchecked_data,
    with_witness,
)
from chaosd.evidence.hit import with_untested_application
from chaosd.evidence.witness import check_witness
from chaosd.ledger.shown import Served, ServiceCheck
from chaosd.ledger.witnessed import Witnessed

WORST_SERVED_FIRST = (Served.NO, Served.NOT_MEASURED, Served.YES, Served.NO_SERVICE)


class Measurement(Struct, frozen=True, gc=False):
    """What the ``checks`` of a workload and its witness showed.

    ``worst`` is the worse result of the two. :mod:`chaosd.evidence.survival` judges it.
    ``is_check_judged`` is false if the checks are only reported beside the witness. ``reported``
    has the action's own check, if the failure must cost an outage.
    """

    checks: CombinedChecks
    reported: tuple[Check, ...]
    worst: ServiceCheck
    witnessed: Witnessed | None = None
    is_check_judged: bool = True

    @property
    def served(self) -> Served:
        """The combined result of the checks and the witness."""
        return self.worst.served

    @property
    def is_invalid(self) -> bool:
        """Whether a measurement that was due has no result. A chance failover needs none."""
        return self.served is Served.NOT_MEASURED and not self.worst.is_failover

    @property
    def runs_jobs(self) -> bool:
        """Whether to speak of its jobs. A database without a Service counts as a worker too."""
        main = self.checks.main
        worker = main.result.worker
        return worker is not None and (worker.program is not None or not main.keeps_data)

    @property
    def coverage(self) -> Coverage:
        """How it was measured, and what that can't see."""
        main = self.checks.main
        coverage = with_untested_application(self._coverage_of_checks(), main)
        if self.witnessed:
            return with_witness(coverage, main.workload, self.witnessed, keeps_data=main.keeps_data)
        return with_unchecked_data(coverage, main.workload) if main.keeps_data else coverage

    def _coverage_of_checks(self) -> Coverage:
        main = self.checks.main
        coverage = main.coverage
        if self.witnessed:
            coverage = replace(coverage, blind_spots=main.beside(self.witnessed).blind_spots)
        for check in (main, *self.reported):
            if check.result.has_balancer:
                coverage = with_unchecked_balancer(coverage, check.workload, check.result)
                break
        for other in self.checks.additional:
            left = tuple(spot for spot in coverage.blind_spots if spot.code is not other.covers)
            coverage = other.add_blind_spots(replace(coverage, blind_spots=left))
        return coverage


def weigh(checks: tuple[Check, ...]) -> Measurement:
    """Combine a workload's main check, which comes first, its additional checks and its witness."""
    main, reported = checks[0], checks[1:]
    additional = additional_checks(main)
    combined = _combine(CombinedChecks(main, main.result, additional), additional)
    witnessed = main.shown.witnesses.get(main.workload)
    if witnessed is None:
        return Measurement(combined, reported, combined.result)
    judged = _judge_beside(witnessed, combined)
    worst = check_witness(witnessed, main.kind)
    if judged:
        worst = min(worst, judged.result, key=lambda each: WORST_SERVED_FIRST.index(each.served))
    return Measurement(judged or combined, reported, worst, witnessed, bool(judged))


def _combine(checks: CombinedChecks, counted: Iterable[AdditionalCheck]) -> CombinedChecks:
    """Let each of the ``counted`` checks overrule the result."""
    # A required pass can stand in for the main check, but not for another check's doubt.
    for check in sorted(counted, key=lambda check: check.result.effect is not Effect.PASSES):
        if overruled := _overrule(checks.result, check.result):
            checks = replace(checks, result=overruled, overruling=check)
    return checks


def _overrule(result: ServiceCheck, other: AdditionalResult) -> ServiceCheck | None:
    """Return what an additional check makes of the result so far; None if that stands."""
    has_failed = result.served is Served.NO
    cleared = replace(result.with_why(""), is_failover=False)
    if other.effect is Effect.FAILS and (not has_failed or other.seconds > result.seconds):
        figures = replace(cleared, tries=other.tries, failed=other.failed, seconds=other.seconds)
        return replace(figures, served=Served.NO, method=other.method)
    if has_failed:
        return None
    if other.effect is Effect.DOUBTS:
        return not_measured(cleared, other.why)
    if other.is_required and other.effect is Effect.UNCHECKED:
        return not_measured(result, other.why)
    is_missing = result.served is Served.NOT_MEASURED
    if other.is_required and other.effect is Effect.PASSES and is_missing:
        return replace(cleared, served=Served.YES)
    return None


def _judge_beside(witnessed: Witnessed, checks: CombinedChecks) -> CombinedChecks | None:
    """Combine only the checks that a witness doesn't replace; None if it replaces them all."""
    main, additional = checks.main, checks.additional
    if checks.result.served is Served.NO_SERVICE:
        return None
    beside = main.beside(witnessed)
    # Without data, the witness may never have reached the victim. So it replaces no result.
    if not (main.keeps_data or beside.defers):
        return checks
    counted = [check for check in additional if not check.is_excused_by(witnessed)]
    if not beside.is_replaced:
        return _combine(CombinedChecks(main, main.result, additional), counted)
    excused = replace(main.result, served=Served.YES)
    judged = _combine(CombinedChecks(main, excused, additional), counted)
    return judged if judged.overruling else None
