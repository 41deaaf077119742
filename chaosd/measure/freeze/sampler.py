"""Takes the samples of a freeze, in which chaosd stops the processes of one container for a while.

As in any kill, chaosd sends test requests to the workload's Service, and reads its endpoints. The
base classes do that. A freeze differs in when it is over: not when the workload is Ready again, but
when the container has thawed. :class:`FreezeSamples` works out that time from the *intent*, the
kill's record in chaosd's ledger. The *hold* is how long the policy wants the freeze to last.

The measuring loop drives :class:`FreezeSampler`, and stores its result, which
:mod:`chaosd.measure.freeze.time_in_service` decides. Times are seconds on the boot clock, which
never jumps.
"""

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
from chaosd.measure.client.dial import StartThread
from chaosd.measure.client.wire import Sockets
from chaosd.measure.freeze.time_in_service import FrozenContainer, Hold, evaluate_freeze, judge_hang
from chaosd.measure.moments import service_moments
from chaosd.measure.results import with_check
from chaosd.measure.service.containers import Container
from chaosd.measure.service.kept_serving import Observed, count_other_answers
from chaosd.measure.service.new_probe import may_wait_for_peers
from chaosd.measure.service.pod_as_written import read_patchable
from chaosd.measure.service.service_sampler import ServiceSampler
from chaosd.measure.service.service_samples import SNAPSHOT_INTERVAL, ServiceSamples
from chaosd.measure.service.worker import list_job_containers
from chaosd.measure.timing import to_boot

_AFTER_THAW_SECONDS = 2.0
"""For how long sampling goes on after a freeze. A failure counts only if a read after it shows that
chaosd's own network worked."""
_MAX_WAIT_FOR_THAW = 30.0
"""Seconds after its hold until the ledger should say how a freeze ended."""


class FreezeSampler(ServiceSampler):
    """Measures one freeze. It hits a single workload, so there is only one Service to sample."""

    _samples: FreezeSamples | None = None  # stays None if its Service can't be read

    @override
    def _begin_service(self, subject: Subject, start: StartThread) -> FreezeSamples:
        self._samples = FreezeSamples(self._api, subject, start, self._sockets)
        return self._samples

    @override
    def _add_checks(self, shown: Shown, intent: Intent) -> Shown:
        if self._samples is None or (observed := self._samples.observed()) is None:
            return shown
        check, shown_by_freeze = self._samples.check_freeze(observed, intent.victim.container)
        return with_check(shown_by_freeze, intent.workload, check)


class FreezeSamples(ServiceSamples):
    """Samples the Service until the freeze is over, whether or not the workload has recovered."""

    def __init__(self, api: Api, subject: Subject, start: StartThread, sockets: Sockets) -> None:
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
        """Also note when the frozen pod was deleted. Returns whether the reads succeeded."""
        if not super()._read_endpoints(interval):
            return False
        try:
            if self._last_read < self._deleted_at and self._is_deleted():
                self._deleted_at = self._last_read
        except CallFailed:
            return False
        return True

    def _is_deleted(self) -> bool:
        """Whether the frozen pod is terminating or gone. Raises CallFailed."""
        endpoints = [endpoint for endpoint in self.endpoints if endpoint.uid == self.pod.uid]
        if endpoints:
            return all(endpoint.is_terminating for endpoint in endpoints)
        # A pod also vanishes from a Service when it loses its role, so read the pod itself.
        pod = self._api.find(PODS, self.pod.namespace, self.pod.name, Pod)[1]
        return pod is None or pod.uid != self.pod.uid or pod.deleting

    @override
    def _finish_if_over(self, intent: Intent, now: float) -> None:
        """Stop the requests once the freeze is over, and note its times once they are known."""
        freeze = intent.freeze
        if not self._kills or freeze is None or freeze.frozen_at is None:
            return
        (kill,) = self._kills.values()
        # A helper pod does the freezing, and its node's clock may be wrong. The freeze began
        # between the time when chaosd sent the kill, and the time when it knew that it had worked.
        began = min(max(kill.sent_at, to_boot(self._clock, freeze.frozen_at)), kill.confirmed_at)
        # A freeze shows nothing once chaosd has begun to end it, or somebody deletes the pod.
        due = min(began + intent.hold, to_boot(self._clock, freeze.until), self._deleted_at)
        due = max(began, due)
        thawed = due if freeze.seconds is None else min(due, began + freeze.seconds)
        # If the container ended while its pod stayed, the kubelet restarted it. Callers can fail
        # during the restart too, so the rest of the hold is still judged.
        is_seen_to_stay = self._deleted_at == math.inf and not self._diverted
        restarted = freeze.thaw is Thaw.GONE and is_seen_to_stay
        ended = due if restarted else thawed
        # If the ledger never says how the freeze ended, go by when it was due to.
        is_known = freeze.thaw is not None or now > due + _MAX_WAIT_FOR_THAW
        if is_known and now > ended + _AFTER_THAW_SECONDS:
            self._hold = Hold(began, thawed, ended, freeze.tolerance, restarted)
            self.done = True
        if now > ended + _AFTER_THAW_SECONDS:
            self.stop()

    def check_freeze(self, observed: Observed, name: str) -> tuple[ServiceCheck, Shown]:
        """Decide whether its callers were served while the container ``name`` was frozen."""
        if self._hold is None:
            return ServiceCheck(why="it is not known when the freeze began and ended"), Shown()
        # The owner chose a Service that can't be used, or the pod was in none and wasn't Ready. The
        # check of any other kill has the reason for that.
        if self.serving.why_bad_choice or not (self.serving.service or self.pod.ready):
            return self.check(observed), Shown()
        containers = self.pod.spec.containers or ()
        container = next((other for other in containers if other.name == name), Container(name))
        serving = self.serving
        is_only_container = self.pod.own_containers == (container,)
        frozen = FrozenContainer(
            container=container,
            serving=serving,
            route=self.route,
            replicas=self.subject.replicas + len(self.destination.siblings.pods),
            is_serving=name in (serving.container, serving.shape.application) or is_only_container,
            is_injected=self._patchable.is_injected(name),
            has_peers=may_wait_for_peers(self.pod),
        )
        check, shown = evaluate_freeze(frozen, self._hold, observed)
        check = self._with_other_causes(count_other_answers(check, observed), observed)
        check = self._describe_service(check)
        # A worker has no callers to move elsewhere. Only a restart ends its hang.
        if check.worker and container in list_job_containers(self.pod, serving.shape.application):
            hang = judge_hang(container, self._hold)
            check = replace(check, worker=replace(check.worker, hang=hang))
        return self._with_interruption(check), shown

    @override
    def moments(self, observed: Observed, check: ServiceCheck, began: float) -> Moments:
        """Return the times for the kill's timeline, with only the failures during the freeze."""
        return service_moments(observed, check, began, self._hold)
