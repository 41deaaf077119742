"""Don't blame a workload for the time that Kubernetes took to notice its crash. No I/O here.

A crashed pod gets requests until its kubelet reports the exit. That usually takes under a second,
but several on a busy node, and nothing in the workload can shorten it.
"""

import math

from msgspec.structs import replace

from chaosd.evidence.service_figures import in_seconds
from chaosd.k8s.pods import Pod
from chaosd.ledger.shown import CheckCause, Served, ServiceCheck
from chaosd.measure.service.kept_serving import MIN_FAILURES, Observed, find_longest_outage

_USUAL_DELAY = 1.0
"""Seconds that the limit of a crash allows the kubelet."""


class ExitReport:
    """Follows what the API server says of a pod whose container is crashed."""

    def __init__(self, before: Pod) -> None:
        self._restarts = before.restarts
        self._unreported_at = -math.inf
        self._restarted_by = math.inf

    def note(self, pod: Pod | None, read_at: float) -> None:
        """Add a read of the pod."""
        if pod is None or not pod.ready:
            return
        if pod.restarts > self._restarts:
            self._restarted_by = min(self._restarted_by, read_at)
        else:
            self._unreported_at = read_at

    def unreported_until(self, observed: Observed) -> float:
        """Return until when the crashed container still counted as Ready.

        A pod without a readiness probe can restart without ever leaving its Service. From then on,
        it is its own fault that it gets requests.
        """
        listed_at = -math.inf
        for snapshot in observed.snapshots:
            if snapshot.at >= self._restarted_by:
                break
            if not snapshot.is_victim_ready:
                return listed_at
            listed_at = snapshot.at - snapshot.read_seconds
        return self._unreported_at


def allow_for_late_kubelet(
    check: ServiceCheck, observed: Observed, unreported_until: float
) -> ServiceCheck:
    """Withdraw the failure of a crash that would have been within its limit on a prompt node."""
    failures = [tried.at for tried in observed.during if tried.error]
    if check.served is not Served.NO or not (observed.is_crash and failures):
        return check
    delay = unreported_until - min(failures[0], observed.kills[0].confirmed_at)
    due = unreported_until - _USUAL_DELAY + observed.limit.seconds
    fails_anyway = sum(at >= due for at in failures) >= MIN_FAILURES or find_longest_outage(
        observed
    )
    if delay <= _USUAL_DELAY or fails_anyway:
        return check
    why = (
        f"test requests failed for {in_seconds(check.seconds)}, but for {in_seconds(delay)} of"
        " that time Kubernetes had not reported the crash, as when the kubelet is slow"
    )
    return replace(check.with_why(why, CheckCause.LATE_KUBELET), served=Served.NOT_MEASURED)
