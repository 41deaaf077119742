"""Decides whether a pod works again after a cut, because many clients never reconnect.

For example, chaosd blocks a pod's traffic to its database for 30 s. Requests may fail meanwhile,
but must succeed soon afterwards. A cut that dropped no packet tested nothing, and is not measured.
"""

from typing import override

from msgspec.structs import replace

from chaosd.evidence.checks.base import BesideWitness, Check, not_measured
from chaosd.evidence.codes import STAYS_BROKEN
from chaosd.evidence.coverage import Basis, Blind, BlindSpot, Coverage, basis_of_tries
from chaosd.evidence.missing_check import explain_missing_check
from chaosd.evidence.steps import Step, StepText
from chaosd.ledger.cut_shown import CutOff
from chaosd.ledger.failure_kind import FailureKind
from chaosd.ledger.shown import CheckCause, Served, ServiceCheck, Shown, Weakness
from chaosd.ledger.witnessed import Witnessed

_MIN_LATE_OUTAGE = 3.0
"""Seconds. Less can be a slow disk."""
_NEAR = 2.0
"""Seconds by which the time of an outage can be wrong."""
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
        # It is read until the pod's time is up. The replica that lags may be another one.
        lags = witnessed.is_final and not witnessed.fault and witnessed.is_safe is False
        if lags and self.keeps_data and result.served is Served.YES:
            return not_measured(result, "its witness said that replicas still lagged at the end")
        return result

    @property
    def cut(self) -> CutOff:
        """What the cut did."""
        return self.shown.cut or CutOff("its dependency")

    @property
    @override
    def basis(self) -> Basis:
        """What the result rests on."""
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
        return self.has_requests and not self.result.stops_at_proxy

    @override
    def over_limit_at(self, tolerated: float) -> float | None:
        record = self.shown.cut_pod or self.cut
        if record.well_by is None:
            return None
        return self.moments.failing_from(record.well_by) or record.well_by

    @override
    def beside(self, witnessed: Witnessed) -> BesideWitness:
        """Count a store's witness if it saw an outage, or replicas in sync.

        A witness that writes to the primary sees a standby only by its metric ``safe``. The pod has
        reconnected if the cut was felt, and all replicas caught up afterwards.
        """
        was_felt = witnessed.was_unsafe or witnessed.outage
        has_reconnected = self.keeps_data and was_felt and witnessed.is_safe
        return BesideWitness(
            () if has_reconnected else self.coverage.blind_spots,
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
        seen = f"it stayed broken after {name} was back, because {self.result.why}"
        return Weakness(STAYS_BROKEN, seen, _RECONNECT.format(name), self.subject)

    @property
    @override
    def coverage(self) -> Coverage:
        """How the pod was checked, and whether reconnecting is a blind spot.

        A pod that never reconnects can stay Ready, and answer a path that needs nothing.
        """
        pod = self.shown.cut_pod
        spots = []
        if self.basis is Basis.PROBE_PATH:
            step = Step.OTHER_PATH.text()
            spots.append(BlindSpot(self.workload, Blind.REQUESTS, "error responses", step))
        if not (self.has_requests and pod and (pod.hung or pod.failed_fast)):
            step = self.step_to_path
            spots.append(BlindSpot(self.workload, Blind.RECONNECTING, "reconnecting", step))
        return Coverage(self.basis, blind_spots=tuple(spots))

    @property
    def step_to_path(self) -> StepText:
        """The step after which test requests would need the dependency."""
        step = Step.SERVE_DEPENDENT_PATH if self.result.lacks_http else Step.ADD_DEPENDENT_PATH
        return step.text(dependency=self.cut.dependency)


def check_cut(shown: Shown, workload: str) -> ServiceCheck:
    """Judge whether the workload came back after a cut."""
    unwatched = explain_missing_check(FailureKind.CUT, shown).why
    check = shown.checks.get(workload, ServiceCheck(why=unwatched, cause=CheckCause.UNWATCHED))
    cut = shown.cut
    if cut is None:  # a pass needs the dropped packets
        is_doubted = check.served is Served.YES
        return not_measured(check, "the cut's result is no longer known") if is_doubted else check
    due = shown.cut_pod.well_by if shown.cut_pod else cut.well_by
    witnessed = shown.witnesses.get(workload)
    if witnessed and due is not None and check.served is not Served.NO:
        check = _with_witness(check, witnessed, due)
    return with_effect(check, cut)


def with_effect(check: ServiceCheck, cut: CutOff) -> ServiceCheck:
    """Turn a result into "not measured" if the cut can't support it.

    A cut without a known effect proves nothing either way, and a short one only a failure.
    """
    if check.served is Served.NOT_MEASURED and check.cause:  # it says why no request was sent
        return check
    if cut.packets == 0:
        return not_measured(
            check,
            f"no packet was dropped, so the pod may not use {cut.dependency}",
            CheckCause.NO_PACKETS,
        )
    if cut.packets is None and check.served is Served.NO:
        return not_measured(check, f"{check.why}, but no dropped packet was seen")
    if check.served is Served.YES and not (cut.packets and cut.is_complete):
        return not_measured(check, "the cut may not have lasted its full hold")
    return check


def _with_witness(check: ServiceCheck, witnessed: Witnessed, due: float) -> ServiceCheck:
    outages = witnessed.outages
    late = sum(last - max(first, due) for first, last in outages if last > due)
    is_at_limit = any(first - _NEAR <= due <= last + _NEAR for first, last in outages)
    # Some seconds can have no known time. And the last stored outage can stand for several, with
    # the good times between them, which makes this negative.
    untimed = witnessed.outage - sum(last - first for first, last in outages)
    if is_at_limit and late + min(untimed, 0.0) >= _MIN_LATE_OUTAGE:
        return replace(
            check,
            served=Served.NO,
            why="its witness still failed when the pod should have recovered",
            cause=None,
        )
    if late:
        return not_measured(
            check, "its witness failed after the pod should have recovered, for an unknown reason"
        )
    if untimed >= _MIN_LATE_OUTAGE:
        return not_measured(check, "its witness failed while chaosd could not read it")
    return check
