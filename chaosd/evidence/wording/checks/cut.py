"""The sentences on whether a pod worked again after it was cut off from a dependency.

In a *cut*, chaosd drops one pod's traffic to a dependency, such as its database, for a set time
(the *hold*). Failures during the cut are expected. ``CutCheck`` judges only whether the pod is well
again soon afterwards, so the words keep the two apart. Results, the report and the kill's page get
them through ``CheckWording``, the interface that all wordings share. A cut is recorded as a kill.

For example: "chaosd blocked the pod's traffic to db. ... The pod was Ready 2.0 s after the cut
ended".
"""

from collections.abc import Iterator
from typing import override

from chaosd.evidence.checks.cut import CutCheck
from chaosd.evidence.service_figures import in_seconds
from chaosd.evidence.timeline.context import TimelineContext
from chaosd.evidence.timeline.cut import cut_entries, describe_requests
from chaosd.evidence.timeline.rows import Entry
from chaosd.evidence.wording.checks.base import CheckWording
from chaosd.ledger.shown import CheckCause, Served
from chaosd.ledger.witnessed import Witnessed
from chaosd.text import as_sentence, several


class CutWording(CheckWording[CutCheck]):
    """The words for a cut.

    ``check.shown`` has what was recorded, and ``check.result`` says whether that is a pass.
    """

    measures = "reconnecting"
    tells_recovery = False  # the recovery time includes the hold
    needs_subject = True  # `missing_outcome` begins with a verb, so a clause needs "it" in front

    @property
    def _dependency(self) -> str:
        return self.check.cut.dependency

    @override
    def outcome(self, *, is_proof: bool) -> str:
        """Give the result in a phrase that follows the workload's name.

        Only for a cut that passed or failed: any other gets :attr:`missing_outcome`. ``is_proof``
        would allow the claim that users were served, which this phrase never makes.
        """
        if self.check.result.served is Served.NO:
            return f"stayed broken after the cut from {self._dependency}"
        return "recovered"

    @override
    def cost(self, *, in_full: bool = False) -> str:
        """Give the cut's figures: whether and when the pod was well again.

        ``in_full`` is the report's form.
        """
        check, pod = self.check, self.check.shown.cut_pod
        blocked = f"chaosd blocked the pod's traffic to {self._dependency}"
        if check.result.served is Served.NO:
            if in_full:
                return check.result.why
            if check.has_requests:
                blocked += ", and sent test requests to its check path (chaosd.io/check-path)"
            return f"{blocked}. The pod stayed broken after the cut ended: {check.result.why}"
        if in_full:
            # After the figures of a witness (the owner's test client), nothing else names the
            # dependency.
            return "the pod " + self._describe_well_again(f"the cut from {self._dependency}")
        if pod is None or not pod.requests:
            meanwhile = "chaosd didn't test whether it served meanwhile."
        else:
            # Failed requests beside a good result would look like a contradiction.
            has_failed = pod.hung or pod.failed_fast
            excuse = ", but only its recovery decides the result" if has_failed else ""
            meanwhile = as_sentence(describe_requests(pod) + excuse)
        return f"{blocked}. {meanwhile} The pod {self._describe_well_again('the cut')}"

    def _describe_well_again(self, cut: str) -> str:
        """Say when the pod was well again, as in "was Ready 2.0 s after the cut ended"."""
        pod = self.check.shown.cut_pod
        state = "answered test requests" if self.check.has_requests else "was Ready"
        if pod is None or pod.well_after is None:
            return f"{state} in time after {cut}"
        if pod.well_after:
            return f"{state} {in_seconds(pod.well_after)} after {cut} ended"
        return f"{state} by the end of {cut}"

    @override
    def details(self) -> Iterator[str]:
        """Yield the report's clauses on what happened during the cut."""
        pod, packets = self.check.shown.cut_pod, self.check.cut.packets
        if packets:
            yield f"the cut dropped {several(packets, 'packet')}"
        # A cut that dropped nothing didn't test the pod. None only means that the count is unknown.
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
        """Give the command that replaces a pod (``namespace/name``) that stayed broken."""
        namespace, _, name = victim.rpartition("/")
        restart = f"kubectl -n {namespace} delete pod {name}"
        return f"The pod may still be broken. To replace it, run: {restart}"

    @override
    def cost_beside_witness(self, witnessed: Witnessed) -> str | None:
        """Add to a witness's figures only the test requests that failed during the cut."""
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
        """What to do about a cut that neither passed nor failed; None to repeat the test."""
        if self.check.result.cause is not CheckCause.NO_PACKETS:
            return super().step_to_measure
        # The cut dropped nothing: it names the wrong dependency, or the pod didn't call it.
        # A check path needs a port that speaks HTTP/1.1. Without one, the pod must serve it first.
        if self.check.result.lacks_http:
            return f"correct chaosd.io/cut, or {self.check.step_to_path}"
        path = f"a path that needs {self._dependency}"
        return f"name {path} in chaosd.io/check-path, or correct chaosd.io/cut"
