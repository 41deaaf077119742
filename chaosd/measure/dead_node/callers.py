"""Try a workload that has no pod on the dead node, to see whether it hangs on those that had.

A dead machine closes no connection. A caller without a timeout waits on such a connection for good,
while its own pods stay Ready. All times are on the boot clock.
"""

from datetime import datetime
from typing import override

from msgspec.structs import replace

from chaosd.api_client.api import Api
from chaosd.evidence.limits import SETTLE_SECONDS
from chaosd.kill.measurement_plan import Subject
from chaosd.ledger.dead_node import HungCaller
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import Method
from chaosd.measure.client.dial import Start
from chaosd.measure.client.wire import Sockets
from chaosd.measure.dead_node.check import STUCK_SECONDS, count_stuck_tries
from chaosd.measure.service.check import KillTimes, Observed, baseline_problem, odd_baseline
from chaosd.measure.service.samples import (
    CALM_SECONDS,
    DRAIN_SNAPSHOT_INTERVAL,
    MAX_NODE_SECONDS,
    ServiceSamples,
)
from chaosd.measure.service.services import Endpoint
from chaosd.measure.timing import to_boot


class CallerSamples(ServiceSamples):
    """Requests a workload's own path until it serves beside the others again, or is stuck."""

    controls_only_connect = True

    def __init__(self, api: Api, subject: Subject, start: Start, sockets: Sockets) -> None:
        super().__init__(api, subject, None, start, sockets=sockets)
        self.others_back_at: float | None = None
        """Since when all workloads of the node have served again. The sampler sets it."""
        self._judged_from: float | None = None
        if self.route.method is not Method.PATH:
            self.stop()

    @property
    @override
    def _snapshot_interval(self) -> float:
        return DRAIN_SNAPSHOT_INTERVAL

    @override
    def _is_doomed(self, endpoint: Endpoint) -> bool:
        return False

    @override
    def follow(self, intent: Intent) -> None:
        """Set ``done`` when there is a result, or can be none."""
        self._stop_if_diverted()
        now, sent = self._clock.boot(), to_boot(self._clock, intent.reserved_at)
        self._kills = self._kills or {"": KillTimes(sent, sent)}
        back = self.others_back_at
        if back is not None and self.is_dialing:
            is_failing = self._has_recent_failure(now)
            if now > back + (SETTLE_SECONDS + STUCK_SECONDS if is_failing else CALM_SECONDS):
                self._judged_from = back
        if self._judged_from is not None or now > sent + MAX_NODE_SECONDS:
            self.stop()
        self.done = not self.is_dialing

    def judge(self, killed_at: datetime) -> HungCaller | None:
        """Count its late tries, and how many of them show that it hangs; None without a result."""
        observed, back = self.observed(), self._judged_from
        if observed is None or back is None or not self._is_comparable(observed):
            return None
        late = [tried for tried in observed.tries if tried.at >= back + SETTLE_SECONDS]
        failed = count_stuck_tries(observed, back)
        last = observed.tries[-1].at
        recent = replace(observed, kills=[KillTimes(max(back, last - CALM_SECONDS), back)])
        if not (failed or all(tried.is_served for tried in recent.during)) or last < back:
            return None
        pods = self.subject.as_drawn.pods
        changed = max(max(pod.started, pod.ready_since or pod.created) for pod in pods)
        calm = max(0, int((killed_at - changed).total_seconds()))
        return HungCaller(str(self.subject.workload), len(late), failed, calm)

    def _is_comparable(self, observed: Observed) -> bool:
        """Whether it served before the kill, and nobody has replaced its pods since."""
        baseline = observed.baseline
        if baseline_problem(baseline, Method.PATH) or odd_baseline(baseline, Method.PATH):
            return False
        return self.destination.pods.keys() == self._before and not self._diverted
