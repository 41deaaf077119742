"""What a later kill does to an earlier result, for each of the three things that go by results.

The report tells people what to fix. A policy's ``after`` allows a harsher kill only after a pass,
and its ``spareFailed`` doesn't repeat a kill that failed. They differ on purpose, for example after
two evictions of an unchanged workload:

    first, second          the report        ``after: evict``    ``spareFailed``
    failure, pass          needs a fix       waits               evicts again
    pass, not measured     passed            waits               evicts again

The second row has one exception in the report: see :func:`has_doubtful_timeouts`.

The report and ``after`` must not take luck for a fix. They end a failure only after the change that
its fix needs, which ``Finding.is_fixed_in`` decides. The other rules are in this module, so that a
change to one is made in sight of the others. Each takes ``later``, which is what the newer kill
proved of the workload. :mod:`chaosd.evidence.fleet.progress` applies them for the report, and
:mod:`chaosd.evidence.selection.past_kills` for the policies.
"""

from chaosd.evidence.fleet.finding import Finding
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.workload_assessment import WorkloadAssessment
from chaosd.ledger.shown import CheckCause


def withdraws_pass(later: WorkloadAssessment) -> bool:
    """Whether a kill takes back an earlier pass, although it leaves no failure on record.

    That is so if the workload didn't recover, and somebody ran ``chaosd forgive`` to make chaosd
    stop waiting for it. The report then says "no clear result", and ``after`` waits for the next
    pass.
    """
    return later.is_forgiven


def has_doubtful_timeouts(later: WorkloadAssessment) -> bool:
    """Whether a kill has no result because the workload's remaining pods timed out.

    In the report, that takes back an earlier pass of the same kind of failure, until the next pass.
    A kill that has no result because chaosd itself was slow never does.
    """
    is_unmeasured = later.outcome is Outcome.UNMEASURED
    return is_unmeasured and later.checks.result.cause is CheckCause.SLOW_PODS


def decides_after(later: WorkloadAssessment) -> bool:
    """Whether ``after`` goes by this kill, instead of earlier ones of its kind."""
    # A kill is conclusive unless its recovery is pending, something else happened to the workload,
    # or it is unknown whether chaosd hit it. So a kill that wasn't measured counts too: in doubt,
    # chaosd causes no harsher failure.
    return later.outcome.is_conclusive or withdraws_pass(later)


def may_end_sparing(later: WorkloadAssessment) -> bool:
    """Whether a kill has a clear result, and no failure that the workload's owner has to fix.

    Only such a kill can end sparing. Unlike in :func:`decides_after`, a kill that wasn't measured
    doesn't count. A failure is not the owner's if its only cause is a real client that stayed on a
    frozen pod.
    """
    return later.is_decided and not later.has_own_failure


def ends_sparing(failure: Finding, later: WorkloadAssessment) -> bool:
    """Whether ``spareFailed`` allows a kill again that had failed, given a later kill.

    Ask only about a kill for which :func:`may_end_sparing` holds.
    """
    # The workload must have passed the very test that found the failure: a health check says
    # nothing about a page that failed. No fix is needed. Sparing only avoids a kill whose result is
    # known, and the result of a workload that fails sometimes is not.
    return failure.is_ruled_out_by(later)
