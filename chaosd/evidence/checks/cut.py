"""The main check of a *cut*: does a pod work again after it was cut off from a dependency?

Many clients never reconnect. So chaosd blocks, for example, a pod's traffic to its database for
30 s (the *hold*). Requests may fail meanwhile, but must succeed again by a deadline soon afterwards
(``well_by``). A sampler has stored whether they did, or else whether the pod was Ready.

This module corrects that result by two more facts. A cut that dropped no packet tested nothing, and
is not measured. And a *witness*, the owner's own client, may still have failed after the deadline.
It also names the *blind spots*, which are what a pass left untested.
"""

from typing import override

from msgspec.structs import replace

from chaosd.evidence.checks.base import BesideWitness, Check, not_measured
from chaosd.evidence.coverage import Basis, BlindSpot, BlindSpotKind, Coverage, basis_of_tries
from chaosd.evidence.missing_check import explain_missing_check
from chaosd.evidence.next_steps import Step, StepText
from chaosd.evidence.weakness_table import STAYS_BROKEN
from chaosd.ledger.cut_shown import CutOff
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.shown import CheckCause, Served, ServiceCheck, Shown, Weakness
from chaosd.ledger.witnessed import Witnessed

_MIN_LATE_OUTAGE_SECONDS = 3.0
"""So much of a witness's outage after the deadline fails a cut. Less can be a slow disk."""
_TIMING_ERROR_SECONDS = 2.0
"""By how much the time of a witness's outage can be wrong."""
_RECONNECT = (
    "After an error, close the connection to {0} and open a new one, and never stop trying. Give"
    " each call a timeout, and keep the pause between two tries under 10 s. This pod may have to be"
    " restarted."
)


class CutCheck(Check):
    """Judges whether a pod works again after it was cut off from a dependency.

    A pod may fail while its dependency is down. It must recover afterwards.
    """

    histogram = "chaosd_cut_recovery_seconds"

    @override
    def judge(self) -> ServiceCheck:
        result = check_cut(self.shown, self.workload)
        witnessed = self.shown.witnesses.get(self.workload, Witnessed())
        # The witness is read until the pod's deadline. If its replicas still lag then, that is no
        # pass. It is no failure either: the replica that lags may be another one.
        do_replicas_lag = witnessed.is_final and not witnessed.fault and witnessed.is_safe is False
        if do_replicas_lag and self.keeps_data and result.served is Served.YES:
            return not_measured(result, "its witness said that replicas still lagged at the end")
        return result

    @property
    def cut(self) -> CutOff:
        """What the cut did: which dependency it blocked, and how many packets it dropped."""
        return self.shown.cut or CutOff("its dependency")

    @property
    @override
    def basis(self) -> Basis:
        if not self.is_measured:
            return Basis.NOTHING
        return basis_of_tries(self.result, Basis.READINESS)

    @property
    def has_requests(self) -> bool:
        """Whether the result rests on requests for the owner's path, even if a probe has it too."""
        return self.basis in (Basis.PATH, Basis.PROBE_PATH)

    @property
    @override
    def could_have_failed(self) -> bool:
        # A pod that never reconnects can stay Ready, and its proxy can go on answering.
        return self.has_requests and not self.result.stops_at_proxy

    @override
    def over_limit_at(self, tolerated: float) -> float | None:
        # The pod's own deadline comes first, because a restart makes it later than the cut's.
        record = self.shown.cut_pod or self.cut
        if record.well_by is None:
            return None
        return self.moments.failing_from(record.well_by) or record.well_by

    @override
    def beside(self, witnessed: Witnessed) -> BesideWitness:
        # A witness that writes to the primary sees a standby only by its metric `safe`, which says
        # whether the replicas are in sync. The pod has reconnected if the cut was felt, and all
        # replicas caught up afterwards.
        was_felt = witnessed.was_unsafe or witnessed.outage
        has_reconnected = self.keeps_data and was_felt and witnessed.is_safe
        return BesideWitness(
            () if has_reconnected else self.coverage.blind_spots,
            # Only a database's witness is proof, and only if it saw an outage, or replicas in sync.
            is_proof=self.keeps_data and bool(witnessed.is_safe or witnessed.outage),
        )

    @property
    @override
    def subject(self) -> str | None:
        return self.shown.cut.dependency if self.shown.cut else None

    @property
    @override
    def seconds(self) -> float | None:
        pod = self.shown.cut_pod
        return pod.well_after if pod and self.cut.packets else None

    @property
    @override
    def failure(self) -> Weakness:
        name = self.cut.dependency
        evidence = f"it stayed broken after {name} was back, because {self.result.why}"
        return Weakness(STAYS_BROKEN, evidence, _RECONNECT.format(name), self.subject)

    @property
    @override
    def coverage(self) -> Coverage:
        pod = self.shown.cut_pod
        spots = []
        if self.basis is Basis.PROBE_PATH:
            step = Step.OTHER_PATH.text()
            spots.append(BlindSpot(self.workload, BlindSpotKind.REQUESTS, "error responses", step))
        # A pod that never reconnects can stay Ready, and answer a path that needs nothing. Only
        # requests that suffered during the cut are known to need the dependency.
        if not (self.has_requests and pod and (pod.hung or pod.failed_fast)):
            step = self.step_to_path
            spots.append(BlindSpot(self.workload, BlindSpotKind.RECONNECTING, "reconnecting", step))
        return Coverage(self.basis, blind_spots=tuple(spots))

    @property
    def step_to_path(self) -> StepText:
        """The step after which test requests would need the dependency."""
        step = Step.SERVE_DEPENDENT_PATH if self.result.lacks_http else Step.ADD_DEPENDENT_PATH
        return step.text(dependency=self.cut.dependency)


def check_cut(shown: Shown, workload: str) -> ServiceCheck:
    """Judge by a kill's measurements whether the workload came back after a cut."""
    unwatched = explain_missing_check(FailureKind.CUT, shown).why
    check = shown.checks.get(workload, ServiceCheck(why=unwatched, cause=CheckCause.UNWATCHED))
    cut = shown.cut
    # Without the record of the cut, it is unknown whether packets were dropped. A pass needs that.
    if cut is None:
        if check.served is Served.YES:
            return not_measured(check, "the cut's result is no longer known")
        return check
    deadline = shown.cut_pod.well_by if shown.cut_pod else cut.well_by
    witnessed = shown.witnesses.get(workload)
    if witnessed and deadline is not None and check.served is not Served.NO:
        check = _with_witness(check, witnessed, deadline)
    return doubt_ineffective_cut(check, cut)


def doubt_ineffective_cut(check: ServiceCheck, cut: CutOff) -> ServiceCheck:
    """Turn a result into "not measured" unless the cut is known to have had enough effect."""
    # Such a result already says why no request was sent.
    if check.served is Served.NOT_MEASURED and check.cause:
        return check
    # A cut without a known effect proves nothing either way.
    if cut.packets == 0:
        why = f"no packet was dropped, so the pod may not use {cut.dependency}"
        return not_measured(check, why, CheckCause.NO_PACKETS)
    if cut.packets is None and check.served is Served.NO:
        return not_measured(check, f"{check.why}, but no dropped packet was seen")
    # One that ended early can show a failure, but no pass.
    if check.served is Served.YES and not (cut.packets and cut.is_complete):
        return not_measured(check, "the cut may not have lasted its full hold")
    return check


def _with_witness(check: ServiceCheck, witnessed: Witnessed, deadline: float) -> ServiceCheck:
    """Fail or doubt a result if the witness had an outage after the pod's ``deadline``.

    All times are seconds since the kill began.
    """
    outages = witnessed.outages
    late_seconds = sum(last - max(first, deadline) for first, last in outages if last > deadline)
    margin = _TIMING_ERROR_SECONDS
    spans_deadline = any(first - margin <= deadline <= last + margin for first, last in outages)
    # Some seconds can have no known time. And the last stored outage can stand for several, with
    # the good times between them, which makes this negative.
    untimed_seconds = witnessed.outage - sum(last - first for first, last in outages)
    # Only an outage that went on through the deadline is surely the cut's.
    certain_seconds = late_seconds + min(untimed_seconds, 0.0)
    if spans_deadline and certain_seconds >= _MIN_LATE_OUTAGE_SECONDS:
        why = "its witness still failed when the pod should have recovered"
        return replace(check, served=Served.NO, why=why, cause=None)
    if late_seconds:
        why = "its witness failed after the pod should have recovered, for an unknown reason"
        return not_measured(check, why)
    if untimed_seconds >= _MIN_LATE_OUTAGE_SECONDS:
        return not_measured(check, "its witness failed while chaosd could not read it")
    return check
