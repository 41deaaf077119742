"""Sample a reboot or termination without a drain: the node's workloads, and their callers."""

from collections.abc import Iterator
from typing import override

from msgspec.structs import replace

from chaosd.api_client.api import Api
from chaosd.kill.measurement_plan import MeasurementPlan, Subject
from chaosd.ledger.dead_node import HungCallers
from chaosd.ledger.ledger import Intent, Verdict
from chaosd.ledger.shown import Shown
from chaosd.measure.client.dial import Start
from chaosd.measure.client.wire import Sockets
from chaosd.measure.dead_node.callers import CallerSamples
from chaosd.measure.dead_node.check import ROUTING_SECONDS
from chaosd.measure.dead_node.ports import FreshPorts
from chaosd.measure.dead_node.samples import DeadNodeSamples
from chaosd.measure.results import with_check
from chaosd.measure.service.sampler import ServiceSampler
from chaosd.measure.service.samples import ServiceSamples
from chaosd.measure.timing import to_boot
from chaosd.measure.traffic.watch import HitService


class DeadNodeSampler(ServiceSampler):
    """All samples of one dead node."""

    def __init__(self, api: Api, plan: MeasurementPlan, sockets: Sockets | None = None) -> None:
        super().__init__(api, plan, sockets or FreshPorts())
        self._hit: dict[str, DeadNodeSamples] = {}
        self._callers: list[CallerSamples] = []

    @override
    def _begin_service(self, subject: Subject, start: Start) -> ServiceSamples:
        if subject.is_bystander:
            self._callers.append(CallerSamples(self._api, subject, start, self._sockets))
            return self._callers[-1]
        samples = DeadNodeSamples(self._api, subject, self._plan.victim.name, start, self._sockets)
        self._hit[str(subject.workload)] = samples
        return samples

    @override
    def follow(self, intent: Intent) -> bool:
        """Tell each workload since when all others have served again, and follow it."""
        back = self._find_back_at(intent)
        followers: list[DeadNodeSamples | CallerSamples] = [*self._hit.values(), *self._callers]
        for samples in followers:
            if not samples.done:
                samples.others_back_at = back
        is_done = super().follow(intent)
        # Nothing more is read of the node's workloads, so waiting would bring no result.
        is_hopeless = all(each.done for each in self._hit.values()) and back is None
        return is_done or (is_hopeless and intent.verdict not in (None, Verdict.RECOVERED))

    def _find_back_at(self, intent: Intent) -> float | None:
        """Since when all workloads of the node have served again; None while one may be down."""
        if not intent.machine_struck:
            return None
        times = [self._find_serving_since(intent, name) for name in intent.workloads or intent.took]
        return None if None in times else max(filter(None, times), default=0.0) + ROUTING_SECONDS

    def _find_serving_since(self, intent: Intent, workload: str) -> float | None:
        """Go by its endpoints. If they don't show that it is back, wait for the verdict."""
        samples = self._hit.get(workload)
        if samples and samples.dead.pods and samples.serves_since is not None:
            return samples.serves_since
        own = intent.node_pods.fate_of(workload).verdict if intent.node_pods else None
        has_recovered = Verdict.RECOVERED in (intent.verdict, own)
        judged_at = intent.verdict_at if has_recovered else None
        return None if judged_at is None else to_boot(self._api.clock, judged_at)

    @override
    def _add_checks(self, shown: Shown, intent: Intent) -> Shown:
        for name, samples in self._hit.items():
            if name in (*intent.workloads, *intent.took) and (observed := samples.observed()):
                revision = samples.subject.revision
                check = samples.check(observed)
                check = replace(check, setup=revision.setup, stable_setup=revision.stable_setup)
                shown = with_check(shown, name, check)
        dns, callers = self._find_lost_dns(), self._judge_callers(intent)
        return replace(shown, cluster_dns=dns, hung_callers=callers) if shown.checks else shown

    def _find_lost_dns(self) -> str | None:
        lost = (name for name, it in self._hit.items() if it.dead.pods and not it.dead.others)
        return next((name for name in lost if self._hit[name].subject.is_cluster_dns), None)

    def _judge_callers(self, intent: Intent) -> HungCallers | None:
        chosen = sum(subject.is_bystander for subject in self._plan.subjects)
        results = [*filter(None, (each.judge(intent.reserved_at) for each in self._callers))]
        hung = tuple(caller for caller in results if caller.failed)
        return HungCallers(len(results), hung, chosen - len(results)) if chosen else None

    @override
    def hit_services(self, intent: Intent) -> Iterator[HitService]:
        """Yield none: real requests fail too until Kubernetes notices, which blames nobody."""
        return iter(())
