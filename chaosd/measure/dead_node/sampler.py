"""Measures all workloads while chaosd reboots or terminates a node without draining it.

It sends *tries* (test connections and requests) to the Services of two kinds of workload:

- Those that had pods on the node: do they serve again once Kubernetes has noticed? Each has a
  :class:`~chaosd.measure.dead_node.lost_pods.DeadNodeSamples`.
- *Callers* (or bystanders), which had none, but may use the others. A dead machine closes no
  connection, so a caller without a timeout waits for good, while its own pods stay Ready.

Any workload may fail for as long as one that it needs is down. So the sampler finds out since when
all of the node's workloads have served again, and tells each test. Only failures well after that
time show that a workload is stuck.

The measuring loop calls ``follow`` with the *intent*, the kill's record in chaosd's ledger, until
it returns true, and then stores the results. Times are seconds on the boot clock.
"""

from collections.abc import Iterator
from datetime import datetime
from typing import override

from msgspec.structs import replace

from chaosd.api_client.api import Api
from chaosd.evidence.limits import SETTLE_SECONDS
from chaosd.kill.measurement_plan import MeasurementPlan, Subject
from chaosd.ledger.dead_node import HungCaller, HungCallers
from chaosd.ledger.ledger import Intent, Verdict
from chaosd.ledger.shown import Method, Shown
from chaosd.measure.client.dial import StartThread
from chaosd.measure.client.wire import Sockets
from chaosd.measure.dead_node.lost_pods import DeadNodeSamples
from chaosd.measure.dead_node.ports import FreshPorts
from chaosd.measure.dead_node.rules import ROUTING_SECONDS, STUCK_SECONDS, count_stuck_tries
from chaosd.measure.results import with_check
from chaosd.measure.service.kept_serving import KillTimes, baseline_problem, why_odd_baseline
from chaosd.measure.service.service_sampler import ServiceSampler
from chaosd.measure.service.service_samples import (
    CALM_SECONDS,
    DRAIN_SNAPSHOT_INTERVAL,
    MAX_NODE_SECONDS,
    ServiceSamples,
)
from chaosd.measure.service.services import Endpoint
from chaosd.measure.timing import to_boot
from chaosd.measure.traffic.victim_errors import HitService


class DeadNodeSampler(ServiceSampler):
    """Keeps the samples of each workload during the death of one node."""

    def __init__(self, api: Api, plan: MeasurementPlan, sockets: Sockets | None = None) -> None:
        super().__init__(api, plan, sockets or FreshPorts())
        self._on_node: dict[str, DeadNodeSamples] = {}  # by the name of the workload
        self._callers: list[CallerSamples] = []

    @override
    def _begin_service(self, subject: Subject, start: StartThread) -> ServiceSamples:
        if subject.is_bystander:
            self._callers.append(CallerSamples(self._api, subject, start, self._sockets))
            return self._callers[-1]
        samples = DeadNodeSamples(self._api, subject, self._plan.victim.name, start, self._sockets)
        self._on_node[str(subject.workload)] = samples
        return samples

    @override
    def follow(self, intent: Intent) -> bool:
        """Tell each test since when all workloads serve again. Return whether all are over."""
        back = self._find_back_at(intent)
        followers: list[DeadNodeSamples | CallerSamples] = [*self._on_node.values(), *self._callers]
        for samples in followers:
            if not samples.done:
                samples.others_back_at = back
        is_done = super().follow(intent)
        # The callers wait until the node's workloads are back. If those are no longer read, and
        # the kill has ended without a recovery, that time will never come.
        is_hopeless = all(each.done for each in self._on_node.values()) and back is None
        return is_done or (is_hopeless and intent.verdict not in (None, Verdict.RECOVERED))

    def _find_back_at(self, intent: Intent) -> float | None:
        """Since when all workloads of the node have served again; None while one may be down."""
        # Until the ledger confirms that the machine went down, the outage may be yet to come.
        if not intent.machine_struck:
            return None
        times = [self._find_serving_since(intent, name) for name in intent.workloads or intent.took]
        if None in times:
            return None
        # kube-proxy needs a moment to follow the endpoints.
        return max(filter(None, times), default=0.0) + ROUTING_SECONDS

    def _find_serving_since(self, intent: Intent, workload: str) -> float | None:
        """Return since when one workload of the node has served again; None if that is unknown."""
        samples = self._on_node.get(workload)
        if samples and samples.dead.pods and samples.serves_since is not None:
            return samples.serves_since
        # Its endpoints don't show it. Wait for the verdict, which says whether its pods are Ready.
        own_verdict = intent.node_pods.fate_of(workload).verdict if intent.node_pods else None
        if Verdict.RECOVERED not in (intent.verdict, own_verdict) or intent.verdict_at is None:
            return None
        return to_boot(self._api.clock, intent.verdict_at)

    @override
    def _add_checks(self, shown: Shown, intent: Intent) -> Shown:
        """Add the result of each workload that lost pods, and those of DNS and the callers."""
        for name, samples in self._on_node.items():
            if name in (*intent.workloads, *intent.took) and (observed := samples.observed()):
                revision = samples.subject.revision
                check = samples.check(observed)
                # The intent is the node's, so each result names its own workload's version.
                check = replace(check, setup=revision.setup, stable_setup=revision.stable_setup)
                shown = with_check(shown, name, check)
        dns, callers = self._find_lost_dns(), self._judge_callers(intent)
        return replace(shown, cluster_dns=dns, hung_callers=callers) if shown.checks else shown

    def _find_lost_dns(self) -> str | None:
        """Name the workload of cluster DNS if it lost all its pods, which can fail any other."""
        for name, samples in self._on_node.items():
            if samples.dead.pods and not samples.dead.others and samples.subject.is_cluster_dns:
                return name
        return None

    def _judge_callers(self, intent: Intent) -> HungCallers | None:
        """Sum up which callers hung, and how many have no result; None if none was chosen."""
        chosen = sum(subject.is_bystander for subject in self._plan.subjects)
        results = [*filter(None, (each.judge(intent.reserved_at) for each in self._callers))]
        hung = tuple(caller for caller in results if caller.failed)
        return HungCallers(len(results), hung, chosen - len(results)) if chosen else None

    @override
    def hit_services(self, intent: Intent) -> Iterator[HitService]:
        """Name no Service whose real traffic should be judged.

        Real requests fail too until Kubernetes notices the dead node, and that is nobody's fault.
        """
        return iter(())


class CallerSamples(ServiceSamples):
    """Tests whether one workload without a pod on the dead node hangs on those that had one.

    It requests the path that the owner named (``chaosd.io/check-path``). The workload has hung if
    that still fails ``SETTLE_SECONDS`` after the node's workloads all serve again.
    """

    # Controls, the direct tries of its pods, test only the network. As requests they would hang
    # too, and so excuse the hang.
    controls_only_connect = True

    def __init__(self, api: Api, subject: Subject, start: StartThread, sockets: Sockets) -> None:
        super().__init__(api, subject, None, start, sockets=sockets)
        self.others_back_at: float | None = None
        """Since when all workloads of the node have served again. The sampler sets it."""
        # Takes the value of `others_back_at` once enough tries have followed that time.
        self._judged_from: float | None = None
        # A caller is judged only by requests for the path that its owner named.
        if self.route.method is not Method.PATH:
            self.stop()

    @property
    @override
    def _snapshot_interval(self) -> float:
        return DRAIN_SNAPSHOT_INTERVAL

    @override
    def _is_doomed(self, endpoint: Endpoint) -> bool:
        """Whether the kill takes this endpoint's pod down. A caller loses none."""
        return False

    @override
    def follow(self, intent: Intent) -> None:
        """Stop the requests and set ``done`` when there is a result, or there can be none."""
        self._stop_if_diverted()
        now, sent = self._clock.boot(), to_boot(self._clock, intent.reserved_at)
        # No pod of it is killed, but the base class needs a kill to tell before from after.
        self._kills = self._kills or {"": KillTimes(sent, sent)}
        back = self.others_back_at
        if back is not None and self.is_dialing:
            # One that still fails gets time for its timeouts and retries to clear.
            is_failing = self._has_recent_failure(now)
            wait_seconds = SETTLE_SECONDS + STUCK_SECONDS if is_failing else CALM_SECONDS
            if now > back + wait_seconds:
                self._judged_from = back
        if self._judged_from is not None or now > sent + MAX_NODE_SECONDS:
            self.stop()
        self.done = not self.is_dialing

    def judge(self, killed_at: datetime) -> HungCaller | None:
        """Return the workload's figures, or None if the test shows nothing.

        It has hung if ``failed`` is above 0, and has passed otherwise.
        """
        observed, back = self.observed(), self._judged_from
        if observed is None or back is None:
            return None
        # Failures prove nothing unless it served before the kill, and still has the same pods.
        baseline = observed.baseline
        if baseline_problem(baseline, Method.PATH) or why_odd_baseline(baseline, Method.PATH):
            return None
        if self.destination.pods.keys() != self._before or self._diverted:
            return None
        late_tries = [tried for tried in observed.tries if tried.at >= back + SETTLE_SECONDS]
        stuck_tries = count_stuck_tries(observed, back)
        last_try_at = observed.tries[-1].at
        # If it isn't stuck, it passes only if the tries of its last few seconds were all served.
        recent = replace(observed, kills=[KillTimes(max(back, last_try_at - CALM_SECONDS), back)])
        is_serving = all(tried.is_served for tried in recent.during)
        if not (stuck_tries or is_serving) or last_try_at < back:
            return None
        # The result also says for how long before the kill none of its pods had changed.
        pods = self.subject.as_drawn.pods
        changed_at = max(max(pod.started, pod.ready_since or pod.created) for pod in pods)
        calm_seconds = max(0, int((killed_at - changed_at).total_seconds()))
        return HungCaller(str(self.subject.workload), len(late_tries), stuck_tries, calm_seconds)
