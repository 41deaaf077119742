"""Tells an owner whether their pod worked again after it was cut off from a dependency.

Failures during a cut are expected, so the words keep those apart from the result. For example:
"chaosd blocked the pod's traffic to db. ... The pod was Ready 2.0 s after the cut ended".
"""

from collections.abc import Iterator
from typing import override

from chaosd.evidence.checks.cut import CutCheck
from chaosd.evidence.figures import in_seconds
from chaosd.evidence.timeline.context import TimelineContext
from chaosd.evidence.timeline.cut import cut_entries, describe_requests
from chaosd.evidence.timeline.rows import Entry
from chaosd.evidence.wording.checks.base import CheckWording
from chaosd.ledger.shown import CheckCause, Served
from chaosd.ledger.witnessed import Witnessed
from chaosd.text import as_sentence, several


class CutWording(CheckWording[CutCheck]):
    """The words for a cut."""

    measures = "reconnecting"
    tells_recovery = False  # it includes the hold
    needs_subject = True

    @property
    def _dependency(self) -> str:
        return self.check.cut.dependency

    @override
    def outcome(self, *, is_proof: bool) -> str:
        if self.check.result.served is Served.NO:
            return f"stayed broken after the cut from {self._dependency}"
        return "recovered"

    @override
    def cost(self, *, in_full: bool = False) -> str:
        check = self.check
        blocked = f"chaosd blocked the pod's traffic to {self._dependency}"
        if check.result.served is not Served.NO:
            if in_full:  # beside a witness, nothing else names the dependency
                return self._describe_well_again(f"the cut from {self._dependency}")
            well = self._describe_well_again("the cut")
            return f"{blocked}. {self._describe_meanwhile()} T{well[1:]}"
        if in_full:
            return check.result.why
        if check.has_requests:
            blocked += ", and sent test requests to its check path (chaosd.io/check-path)"
        return f"{blocked}. The pod stayed broken after the cut ended: {check.result.why}"

    def _describe_well_again(self, cut: str) -> str:
        pod = self.check.shown.cut_pod
        state = "answered test requests" if self.check.has_requests else "was Ready"
        if pod is None or pod.well_after is None:
            return f"the pod {state} in time after {cut}"
        if pod.well_after:
            return f"the pod {state} {in_seconds(pod.well_after)} after {cut} ended"
        return f"the pod {state} by the end of {cut}"

    def _describe_meanwhile(self) -> str:
        pod = self.check.shown.cut_pod
        if pod is None or not pod.requests:
            return "chaosd didn't test whether it served meanwhile."
        has_failed = pod.hung or pod.failed_fast
        excuse = ", but only its recovery decides the result" if has_failed else ""
        return as_sentence(describe_requests(pod) + excuse)

    @override
    def details(self) -> Iterator[str]:
        pod, packets = self.check.shown.cut_pod, self.check.cut.packets
        if packets:
            yield f"the cut dropped {several(packets, 'packet')}"
        if pod and packets != 0:
            readiness = "lost readiness" if pod.unready else "stayed Ready"
            yield f"the pod {readiness}, with {several(pod.restarts, 'restart')}"
            if pod.requests:
                yield describe_requests(pod)

    @override
    def timeline(self, context: TimelineContext) -> Iterator[Entry]:
        return cut_entries(context, self.check.cut, self.check.result)

    @override
    def first_aid(self, victim: str) -> str:
        namespace, _, name = victim.rpartition("/")
        restart = f"kubectl -n {namespace} delete pod {name}"
        return f"The pod may still be broken. To replace it, run: {restart}"

    @override
    def cost_beside_witness(self, witnessed: Witnessed) -> str | None:
        pod = self.check.shown.cut_pod
        return describe_requests(pod) if pod and (pod.hung or pod.failed_fast) else None

    @property
    @override
    def no_result(self) -> str:
        return f"chaosd can't tell whether the pod recovers from losing {self._dependency}"

    @property
    @override
    def missing_outcome(self) -> str:
        return f"was not measured in the cut from {self._dependency}: {self.why_unmeasured}"

    @property
    @override
    def step_to_measure(self) -> str | None:
        if self.check.result.cause is not CheckCause.NO_PACKETS:
            return super().step_to_measure
        if self.check.result.lacks_http:
            return f"correct chaosd.io/cut, or {self.check.step_to_path}"
        path = f"a path that needs {self._dependency}"
        return f"name {path} in chaosd.io/check-path, or correct chaosd.io/cut"
