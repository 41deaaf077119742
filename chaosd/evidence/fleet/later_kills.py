"""What a later kill does to an earlier pass, in the report and for a policy's ``after``.

The report tells people what to fix, and ``after`` allows a harsher kill only after a pass. They
differ on purpose. If an eviction passed and the next one wasn't measured, the report still says
"passed", but ``after: evict`` waits. :func:`has_doubtful_timeouts` is the one exception.

Each function takes ``later``, which is what the newer kill proved of the workload. What a kill does
to an earlier failure is decided in :mod:`chaosd.evidence.fleet.standing`.
"""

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
