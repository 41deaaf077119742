"""Decides the *result* of a kill, and lists the codes by which programs learn it.

A result says what the kill showed. Events, metrics, commands and the API all ask for it here, with
the kill's *intent* (its record in the ledger) or its ``Kill`` (the record for the history), and its
*assessment* (the judged outcome of each workload that it hit). The result is never stored, so an
old kill is judged by today's rules.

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
    """How a command in a CI pipeline ends."""

    outcome: str
    """The ``verdict.outcome`` of its JSON."""
    exit_code: int
    junit: JUnitKind | None
    """The element in its JUnit report; None for a pass."""


class Codes(NamedTuple):
    """What programs are told of one result."""

    outcome: Outcome
    """The ``outcome`` in the API, the status, the history and the gauges."""
    event: str | None
    """The reason of the Event that reports the result. The status and verdict have their own."""
    ending: Ending
    lenient_ending: Ending | None = None
    """The ending with ``--no-strict``, if that makes a difference."""

    def choose_ending(self, *, is_strict: bool) -> Ending:
        """Return how a command ends, with or without ``--no-strict``."""
        return self.lenient_ending if self.lenient_ending and not is_strict else self.ending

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
"""The results in which a workload has failed."""
CONCLUDED_OUTCOMES = tuple(dict.fromkeys(row.concluded for row in CODES.values() if row.event))
"""All values of the label ``outcome`` of ``chaosd_conclusions_total``."""


def result_of_intent(
    intent: Intent, assessment: Assessment | None = None, *, is_measuring: bool = False
) -> KillResult:
    """Decide the result of an intent so far. Pass its ``assessment`` if you have made it.

    ``is_measuring``: a measurement that decides may still come.
    """
    assessment = assessment or assess_intent(intent)
    if kill := Kill.of(intent):
        result = result_of_kill(kill, assessment, is_measuring=is_measuring)
        # With any other status, such as `unclear`, no verdict will come.
        if result is KillResult.PENDING and intent.result not in (None, Result.KILLED):
            return KillResult.INCONCLUSIVE
        return result
    if intent.dry_run or intent.result in (Result.REFUSED, Result.FAILED):
        return KillResult.NOT_KILLED
    if intent.result is None:
        return KillResult.PENDING
    # A full ledger has dropped its measurements, so only a missed deadline is still known.
    has_failed = assessment.outcome is Outcome.FAILED
    return KillResult.NOT_RECOVERED if has_failed else KillResult.INCONCLUSIVE


def result_of_kill(kill: Kill, assessment: Assessment, *, is_measuring: bool = False) -> KillResult:
    """Decide the result of a recorded kill so far, or that of one workload's ``assessment``."""
    # No verdict could change a loss of data, or an inconclusive kill.
    is_decided = assessment.losses or assessment.outcome is Outcome.INCONCLUSIVE
    if not (kill.verdict or kill.ended or is_decided):
        return KillResult.PENDING
    if is_measuring and _awaits_measurement(kill, assessment):
        return KillResult.PENDING
    return result_of(assessment)


def _awaits_measurement(kill: Kill, assessment: Assessment) -> bool:
    """Whether a measurement that is still missing could change the result, or make it clearer."""
    # The errors of real clients are counted late, and can still undo a pass.
    if kill.shown.traffic_due and assessment.outcome.has_passed:
        return True
    if assessment.outcome is Outcome.UNMEASURED:
        return True
    # The samples may show that the workload failed before anything interfered.
    if assessment.outcome is Outcome.INCONCLUSIVE and assessment.interferences:
        return True
    # A stall of the Kubernetes API may be why chaosd missed the recovery.
    return kill.shown.awaits_api_reads and kill.verdict == Verdict.INCONCLUSIVE.word


def result_of(assessment: Assessment) -> KillResult:
    """Decide the result of a kill for which no verdict or measurement is awaited."""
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
