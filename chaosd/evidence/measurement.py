"""Weighs all views of one workload in one kill against each other, because they can disagree.

There are three kinds of view:

- The *main check* belongs to the kind of failure. For an eviction, it asks whether the workload's
  Service kept answering chaosd's test requests.
- *Additional checks* look elsewhere, such as through the load balancer. Each has an ``Effect`` on
  the main check's result. They can make it worse, but never undo a failure.
- A *witness* is the owner's own client of the workload. It times outages, and says how long an
  outage the owner tolerates.

The worse result usually counts. But, for example, a database's Service refuses connections for 8 s
in a failover, and its witness tolerates 30 s. For a workload with data, the witness then decides,
and the check is only reported.

:func:`weigh` runs whenever a kill's record is read. It returns a :class:`Measurement`, from which
:mod:`chaosd.evidence.survival` decides whether the workload survived.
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
from chaosd.evidence.tested_container import with_untested_application
from chaosd.evidence.witness import check_witness
from chaosd.ledger.shown import Served, ServiceCheck
from chaosd.ledger.witnessed import Witnessed

WORST_SERVED_FIRST = (Served.NO, Served.NOT_MEASURED, Served.YES, Served.NO_SERVICE)


class Measurement(Struct, frozen=True, gc=False):
    """What the checks of one workload and its witness showed of one kill."""

    checks: CombinedChecks
    """The main check and the additional ones, with their common result."""
    reported: tuple[Check, ...]
    """Checks that decide nothing. If the failure must cost an outage, as the kill of a leader does,
    the test requests are only reported."""
    worst: ServiceCheck
    """The result that counts: the worse of the checks' and the witness's."""
    witnessed: Witnessed | None = None
    """What the witness saw; None without one."""
    is_check_judged: bool = True
    """False if the witness alone decides, and ``checks`` are only reported."""

    @property
    def served(self) -> Served:
        """The combined result of the checks and the witness."""
        return self.worst.served

    @property
    def is_invalid(self) -> bool:
        """Whether a measurement that was due has no result."""
        # None is due if the kill happened to hit a primary, which was soon replaced.
        return self.served is Served.NOT_MEASURED and not self.worst.is_failover

    @property
    def runs_jobs(self) -> bool:
        """Whether the workload is a worker that runs jobs, so that results should speak of them."""
        main = self.checks.main
        worker = main.result.worker
        # A database without a Service is recorded as a worker too, but has no known job program.
        return worker is not None and (worker.program is not None or not main.keeps_data)

    @property
    def coverage(self) -> Coverage:
        """How the workload was measured, and its *blind spots*: what none of the views can see."""
        main = self.checks.main
        coverage = main.coverage
        if self.witnessed:
            coverage = replace(coverage, blind_spots=main.beside(self.witnessed).blind_spots)
        # Test requests to the Service don't go through a load balancer in front of it.
        for check in (main, *self.reported):
            if check.result.has_balancer:
                coverage = with_unchecked_balancer(coverage, check.workload, check.result)
                break
        # An additional check removes the blind spot that it covers, and adds its own.
        for other in self.checks.additional:
            left = tuple(spot for spot in coverage.blind_spots if spot.code is not other.covers)
            coverage = other.add_blind_spots(replace(coverage, blind_spots=left))
        coverage = with_untested_application(coverage, main)
        if self.witnessed:
            return with_witness(coverage, main.workload, self.witnessed, keeps_data=main.keeps_data)
        # Only a witness can show that no data was lost.
        return with_unchecked_data(coverage, main.workload) if main.keeps_data else coverage


def weigh(checks: tuple[Check, ...]) -> Measurement:
    """Combine a workload's main check, its additional checks and its witness into one result.

    The main check is the first of ``checks``. The rest are only reported.
    """
    main, reported = checks[0], checks[1:]
    additional = additional_checks(main)
    combined = _combine(CombinedChecks(main, main.result, additional), additional)
    witnessed = main.shown.witnesses.get(main.workload)
    if witnessed is None:
        return Measurement(combined, reported, combined.result)
    witness_result = check_witness(witnessed, main.kind)
    remaining = _combine_beside_witness(combined, witnessed)
    if remaining is None:
        return Measurement(combined, reported, witness_result, witnessed, is_check_judged=False)
    # If both are equally bad, the witness's result is the one that is shown.
    results = (witness_result, remaining.result)
    worst = min(results, key=lambda result: WORST_SERVED_FIRST.index(result.served))
    return Measurement(remaining, reported, worst, witnessed)


def _combine(checks: CombinedChecks, counted: Iterable[AdditionalCheck]) -> CombinedChecks:
    """Let each of the ``counted`` additional checks overrule the result, and note the last one."""
    # Passes go first. One may stand in for the main check, but must not undo another's doubt.
    for check in sorted(counted, key=lambda check: check.result.effect is not Effect.PASSES):
        if overruled := _overrule(checks.result, check.result):
            checks = replace(checks, result=overruled, overruling=check)
    return checks


def _overrule(result: ServiceCheck, other: AdditionalResult) -> ServiceCheck | None:
    """Return what an additional check makes of the result so far; None if that stands.

    The effects SUSPECTS and WITHHOLDS_PASS change no result. They only keep it from being SURVIVED.
    """
    has_failed = result.served is Served.NO
    # The old reason doesn't explain a new result.
    cleared = replace(result.with_why(""), is_failover=False)
    # Of two failures, the longer one gives the figures.
    if other.effect is Effect.FAILS and (not has_failed or other.seconds > result.seconds):
        figures = replace(cleared, tries=other.tries, failed=other.failed, seconds=other.seconds)
        return replace(figures, served=Served.NO, method=other.method)
    # No doubt or pass undoes a failure.
    if has_failed:
        return None
    if other.effect is Effect.DOUBTS:
        return not_measured(cleared, other.why)
    # A required check, such as that of the URL in `chaosd try`, is what the user asked for. The
    # kill is measured exactly if that check is.
    if other.is_required and other.effect is Effect.UNCHECKED:
        return not_measured(result, other.why)
    if other.is_required and other.effect is Effect.PASSES and result.served is Served.NOT_MEASURED:
        return replace(cleared, served=Served.YES)
    return None


def _combine_beside_witness(checks: CombinedChecks, witnessed: Witnessed) -> CombinedChecks | None:
    """Combine only the checks that a witness doesn't replace; None if it replaces them all."""
    main, additional = checks.main, checks.additional
    # Without a Service, the checks had nothing to test.
    if checks.result.served is Served.NO_SERVICE:
        return None
    beside = main.beside(witnessed)
    # The witness of a workload without data may never have reached the victim. So it replaces no
    # result, unless the main check could not have decided anyway.
    if not (main.keeps_data or beside.defers_to_witness):
        return checks
    unexcused = [check for check in additional if not check.is_excused_by(witnessed)]
    if not beside.is_replaced:
        return _combine(CombinedChecks(main, main.result, additional), unexcused)
    # The witness replaces the main check, which therefore counts as passed. An additional check
    # that saw more than the witness tolerates can still overrule that.
    excused = replace(main.result, served=Served.YES)
    remaining = _combine(CombinedChecks(main, excused, additional), unexcused)
    return remaining if remaining.overruling else None
