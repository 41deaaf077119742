"""Take samples of a Service while one of its pods is frozen. All times are on the boot clock."""

import math
from typing import override

from msgspec.structs import replace

from chaosd.api_client.api import Api
from chaosd.api_client.resources import PODS
from chaosd.calls import CallFailed
from chaosd.k8s.pods import Pod
from chaosd.kill.measurement_plan import Subject
from chaosd.ledger.action_state import Thaw
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import Moments, ServiceCheck, Shown
from chaosd.measure.client.dial import Start
from chaosd.measure.client.wire import SYSTEM_SOCKETS, Sockets
from chaosd.measure.freeze.check import Frozen, Hold, evaluate_freeze, judge_hang
from chaosd.measure.moments import service_moments
from chaosd.measure.service.check import Observed, count_other_answers
from chaosd.measure.service.containers import Container
from chaosd.measure.service.new_probe import may_wait_for_peers
from chaosd.measure.service.samples import SNAPSHOT_INTERVAL, ServiceSamples
from chaosd.measure.service.templates import read_patchable
from chaosd.measure.service.worker import list_job_containers
from chaosd.measure.timing import to_boot

_AFTER_THAW = 2.0
"""Seconds for which a Service is still tried after a freeze, so that its end has a control."""
_MAX_WAIT_FOR_THAW = 30.0
"""Seconds after its hold until the ledger should say how a freeze ended."""


class FreezeSamples(ServiceSamples):
    """Samples the Service until the freeze is over, whether or not the workload has recovered."""

    def __init__(
        self, api: Api, subject: Subject, start: Start, sockets: Sockets = SYSTEM_SOCKETS
    ) -> None:
        super().__init__(api, subject, None, start, sockets=sockets)
        self._patchable = read_patchable(api, self.pod)
        self._deleted_at = math.inf  # when the pod was first seen terminating or gone
        self._hold: Hold | None = None  # None until the freeze is over

    @property
    @override
    def _snapshot_interval(self) -> float:
        """Reads never slow down, because they time when the pod leaves its Service."""
        return SNAPSHOT_INTERVAL

    @override
    def _read_endpoints(self, interval: float) -> bool:
        if not super()._read_endpoints(interval):
            return False
        try:
            if self._last_read < self._deleted_at and self._is_deleted():
                self._deleted_at = self._last_read
        except CallFailed:
            return False
        return True

    def _is_deleted(self) -> bool:
        """Whether the frozen pod is terminating or gone.

        A pod also vanishes from a Service when it loses its role. Raises CallFailed.
        """
        endpoints = [endpoint for endpoint in self.endpoints if endpoint.uid == self.pod.uid]
        if endpoints:
            return all(endpoint.is_terminating for endpoint in endpoints)
        pod = self._api.find(PODS, self.pod.namespace, self.pod.name, Pod)[1]
        return pod is None or pod.uid != self.pod.uid or pod.deleting

    @override
    def _finish_if_over(self, intent: Intent, now: float) -> None:
        """Go on for as long as the pod is frozen, or was meant to be if it restarted instead."""
        freeze = intent.freeze
        if not self._kills or freeze is None or freeze.frozen_at is None:
            return
        (kill,) = self._kills.values()
        # The helper's times are those of its node, whose clock may be wrong.
        began = min(max(kill.sent, to_boot(self._clock, freeze.frozen_at)), kill.known)
        # A freeze shows nothing once chaosd has begun to end it, or somebody deletes the pod.
        due = min(began + intent.hold, to_boot(self._clock, freeze.until), self._deleted_at)
        due = max(began, due)
        thawed = due if freeze.seconds is None else min(due, began + freeze.seconds)
        is_seen_to_stay = self._deleted_at == math.inf and not self._diverted
        restarted = freeze.thaw is Thaw.GONE and is_seen_to_stay
        ended = due if restarted else thawed
        is_known = freeze.thaw is not None or now > due + _MAX_WAIT_FOR_THAW
        if is_known and now > ended + _AFTER_THAW:
            self._hold = Hold(began, thawed, ended, freeze.tolerance, restarted)
            self.done = True
        if now > ended + _AFTER_THAW:
            self.stop()

    def check_freeze(self, observed: Observed, name: str) -> tuple[ServiceCheck, Shown]:
        """Decide whether its callers were served while the container ``name`` was frozen."""
        if self._hold is None:
            return ServiceCheck(why="it is not known when the freeze began and ended"), Shown()
        if self.serving.bad_choice or not (self.serving.service or self.pod.ready):
            return self.check(observed), Shown()
        containers = self.pod.spec.containers or ()
        container = next((other for other in containers if other.name == name), Container(name))
        frozen = Frozen(
            container=container,
            serving=self.serving,
            route=self.route,
            replicas=self.subject.replicas + len(self.destination.siblings.pods),
            is_serving=name in (self.serving.container, self.serving.shape.application)
            or self.pod.own_containers == (container,),
            is_injected=self._patchable.is_injected(name),
            has_peers=may_wait_for_peers(self.pod),
        )
        check, shown = evaluate_freeze(frozen, self._hold, observed)
        check = self._with_other_causes(count_other_answers(check, observed), observed)
        check = self._describe_service(check)
        application = self.serving.shape.application
        if check.worker and container in list_job_containers(self.pod, application):
            hang = judge_hang(container, self._hold)
            check = replace(check, worker=replace(check.worker, hang=hang))
        return self._with_interruption(check), shown

    @override
    def moments(self, observed: Observed, check: ServiceCheck, began: float) -> Moments:
        """Count only the failures during the freeze."""
        return service_moments(observed, check, began, self._hold)
