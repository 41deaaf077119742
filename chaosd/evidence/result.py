"""Decides the *result* of a kill, and lists the codes by which programs learn it.

A result says what the kill showed. It is never stored, so an old kill is judged by today's rules.
The first of these that applies is the result:

1. ``notKilled``: the attempt touched nothing, as in a dry run or after a refusal.
2. ``pending``: there is no verdict yet, or a measurement that decides may still come. Lost data
   doesn't wait for a verdict.
3. ``lostData``: a witness (the owner's test client) lost a write.
4. ``notRecovered``: a workload's pods were not Ready by the deadline.
5. The worst outcome among the workloads that the kill hit:

   - ``notSurvived``: a check or a witness saw harm beyond the limit.
   - ``inconclusive``: something else interfered, or the kill may not have happened.
   - ``notMeasured``: a measurement is missing or invalid.
   - ``recovered``: its pods are Ready again, and nothing that was tested failed.
   - ``survived``: it also passed a test of what users get, such as requests for the owner's
     path, or a witness.

6. The last two are ``...WithCaveat`` if the test wasn't clean, such as after a failed probe.

The inputs come from:

- the *status* (did the kill happen?): ``Intent.result``, in :mod:`chaosd.ledger.ledger`
- the *verdict* (were the pods Ready in time?): :mod:`chaosd.kill.verdict`
- the outcome of each workload: :mod:`chaosd.evidence.survival`, by the figures that
  :mod:`chaosd.measure` stored
- the worst outcome, the losses and the caveats: :mod:`chaosd.evidence.assessment`
- whether a measurement may still come: :mod:`chaosd.evidence.completeness`

:data:`CODES` then gives every ``outcome``, Event and exit code. The words for people are in
:mod:`chaosd.evidence.wording.account`.
"""

from collections.abc import Mapping
from enum import StrEnum
from typing import Literal, NamedTuple

from chaosd.evidence.assessment import Assessment, assess_intent
from chaosd.evidence.outcome import Outcome
from chaosd.history.records import Kill
from chaosd.ledger.ledger import Intent, Result, Verdict

JUnitKind = Literal["failure", "error", "skipped"]


class KillResult(StrEnum):
    """What a kill showed. Its headline begins with the same word."""

    SURVIVED = "survived"
    NOT_SURVIVED = "notSurvived"
    NOT_RECOVERED = "notRecovered"
    LOST_DATA = "lostData"
    RECOVERED = "recovered"
    SURVIVED_WITH_CAVEAT = "survivedWithCaveat"
    RECOVERED_WITH_CAVEAT = "recoveredWithCaveat"
    NOT_MEASURED = "notMeasured"
    INCONCLUSIVE = "inconclusive"
    PENDING = "pending"
    NOT_KILLED = "notKilled"


class Ending(NamedTuple):
    """How a command in a pipeline ends: its ``verdict.outcome``, exit code and JUnit element."""

    outcome: str
    exit_code: int
    junit: JUnitKind | None


class Codes(NamedTuple):
    """What programs are told of one result."""

    outcome: Outcome
    """In the API, the status, the history and the gauges."""
    event: str | None
    """The reason of the Event that reports the result. The status and verdict have their own."""
    ending: Ending
    lenient_ending: Ending | None = None
    """With ``--no-strict``, if that makes a difference."""

    def choose_ending(self, *, is_strict: bool) -> Ending:
        """Return how a command ends, with or without ``--no-strict``."""
        return self.ending if is_strict else self.lenient_ending or self.ending

    @property
    def concluded(self) -> str:
        """The ``outcome`` of the log line ``concluded``, and of ``chaosd_conclusions_total``."""
        return self.choose_ending(is_strict=False).outcome


_PASSES = Ending("survived", 0, None)
_ACCEPTED = Ending("recovered", 0, None)
_SKIPPED = Ending("notKilled", 1, "skipped")
_FAILS = Ending("failed", 3, "failure")
_UNDECIDED = Ending("inconclusive", 4, "error")

CODES: Mapping[KillResult, Codes] = {
    KillResult.SURVIVED: Codes(Outcome.SURVIVED, "ChaosSurvived", _PASSES),
    KillResult.RECOVERED: Codes(Outcome.RECOVERED, "ChaosNoFailureSeen", _UNDECIDED, _ACCEPTED),
    KillResult.SURVIVED_WITH_CAVEAT: Codes(Outcome.SURVIVED, "ChaosUndecided", _UNDECIDED),
    KillResult.RECOVERED_WITH_CAVEAT: Codes(Outcome.RECOVERED, "ChaosUndecided", _UNDECIDED),
    KillResult.NOT_SURVIVED: Codes(Outcome.FAILED, "ChaosNotSurvived", _FAILS),
    KillResult.NOT_RECOVERED: Codes(Outcome.FAILED, "ChaosNotSurvived", _FAILS),
    KillResult.LOST_DATA: Codes(Outcome.FAILED, "ChaosNotSurvived", _FAILS),
    KillResult.NOT_MEASURED: Codes(Outcome.UNMEASURED, "ChaosUndecided", _UNDECIDED),
    KillResult.INCONCLUSIVE: Codes(Outcome.INCONCLUSIVE, "ChaosUndecided", _UNDECIDED),
    KillResult.PENDING: Codes(Outcome.PENDING, None, _UNDECIDED),
    KillResult.NOT_KILLED: Codes(Outcome.INCONCLUSIVE, None, _SKIPPED),
}
FAILURES = tuple(result for result, codes in CODES.items() if codes.outcome is Outcome.FAILED)
CONCLUDED_OUTCOMES = tuple(dict.fromkeys(row.concluded for row in CODES.values() if row.event))


def result_of_intent(
    intent: Intent, assessment: Assessment | None = None, *, is_measuring: bool = False
) -> KillResult:
    """Decide the result of an intent so far. Pass its ``assessment`` if you have made it.

    ``is_measuring``: a measurement that decides may still come.
    """
    assessment = assessment or assess_intent(intent)
    if kill := Kill.of(intent):
        result = result_of_kill(kill, assessment, is_measuring=is_measuring)
        gets_verdict = intent.result in (None, Result.KILLED)
        is_never_judged = result is KillResult.PENDING and not gets_verdict
        return KillResult.INCONCLUSIVE if is_never_judged else result
    if intent.dry_run or intent.result in (Result.REFUSED, Result.FAILED):
        return KillResult.NOT_KILLED
    if intent.result is None:
        return KillResult.PENDING
    # A full ledger has dropped its measurements, so only a missed deadline is still known.
    has_failed = assessment.outcome is Outcome.FAILED
    return KillResult.NOT_RECOVERED if has_failed else KillResult.INCONCLUSIVE


def result_of_kill(kill: Kill, assessment: Assessment, *, is_measuring: bool = False) -> KillResult:
    """Decide the result of a recorded kill so far, or that of one workload's ``assessment``."""
    is_decided = assessment.losses or assessment.outcome is Outcome.INCONCLUSIVE
    awaits_verdict = not (kill.verdict or kill.ended or is_decided)
    if awaits_verdict or (is_measuring and _awaits_measurement(kill, assessment)):
        return KillResult.PENDING
    return result_of(assessment)


def _awaits_measurement(kill: Kill, assessment: Assessment) -> bool:
    """Whether a measurement that is still missing could give a clearer result."""
    if kill.shown.traffic_due and assessment.outcome.has_passed:
        return True
    is_disturbed = assessment.outcome is Outcome.INCONCLUSIVE and bool(assessment.interferences)
    # A stall of the Kubernetes API may be why chaosd missed the recovery.
    may_have_stalled = kill.shown.awaits_api_reads and kill.verdict == Verdict.INCONCLUSIVE.word
    return assessment.outcome is Outcome.UNMEASURED or is_disturbed or may_have_stalled


def result_of(assessment: Assessment) -> KillResult:
    """Decide the result once nothing more is awaited."""
    if assessment.losses:
        return KillResult.LOST_DATA
    if any(assessed.stayed_down for assessed in assessment.workloads.values()):
        return KillResult.NOT_RECOVERED
    has_caveat = bool(assessment.caveats)
    return {
        Outcome.FAILED: KillResult.NOT_SURVIVED,
        Outcome.INCONCLUSIVE: KillResult.INCONCLUSIVE,
        Outcome.UNMEASURED: KillResult.NOT_MEASURED,
        Outcome.RECOVERED: KillResult.RECOVERED_WITH_CAVEAT if has_caveat else KillResult.RECOVERED,
        Outcome.SURVIVED: KillResult.SURVIVED_WITH_CAVEAT if has_caveat else KillResult.SURVIVED,
        Outcome.PENDING: KillResult.PENDING,
    }[assessment.outcome]
