"""Read when and how an evicted pod ended. All times are on the boot clock."""

import math
from collections.abc import Iterable
from contextlib import suppress

from msgspec.structs import replace

from chaosd.api_client.api import Api
from chaosd.api_client.resources import PODS
from chaosd.calls import CallFailed
from chaosd.k8s.pods import ContainerStatus, Pod
from chaosd.ledger.shown import Shown
from chaosd.measure.service.check import KillTimes
from chaosd.measure.service.containers import ServingPod
from chaosd.measure.service.destination import describe_read_failure
from chaosd.measure.shutdown.ending import PodExit, evaluate_ending
from chaosd.measure.shutdown.worker_exit import WorkerExit, find_worker_exit, with_worker_exit
from chaosd.measure.timing import pause_after


class EndSamples:
    """Reads an evicted pod until it has ended, and then its exit codes.

    The API server shows these for under a second. A watch from a resourceVersion before the end
    has them all the same, for some minutes. ``worker`` names the application of a worker.
    """

    def __init__(self, api: Api, pod: ServingPod, *, worker: str | None = None) -> None:
        self._worker = worker
        self._api = api
        self._pod = pod
        self._version = pod.resource_version
        self._last_read = -math.inf
        self._ending = PodExit()
        if worker:  # it may be gone before the first read
            with suppress(CallFailed):
                self._version, _ = api.find(PODS, pod.namespace, pod.name, Pod)

    @property
    def done(self) -> bool:
        return self._ending.ended is not None

    def read(self, kill: KillTimes, grace: float) -> None:
        """Check whether the pod has ended, if a read is due. ``grace`` is in seconds."""
        clock = self._api.clock
        started = clock.boot()
        if self.done or started - self._last_read < max(1.0, 5 * pause_after(clock, kill)):
            return
        self._last_read = started
        try:
            version, pod = self._api.find(PODS, self._pod.namespace, self._pod.name, Pod)
        except CallFailed:
            return
        if pod is not None and pod.uid == self._pod.uid and not pod.finished:
            self._version = version  # the pod's own may be too old for a watch
            self._ending = PodExit(ran=started - kill.sent)
            return
        ended = clock.boot() - kill.sent
        self._ending = replace(self._ending, ended=ended, statuses=self._terminated_statuses([pod]))
        if (ended >= grace or self._worker) and not self._ending.statuses:
            self._watch()

    def _watch(self) -> None:
        try:
            pods = self._api.changes(PODS, self._pod.namespace, self._pod.name, self._version, Pod)
        except CallFailed as error:
            self._ending = replace(
                self._ending, why=describe_read_failure("watch for its exit code", error)
            )
        else:
            self._ending = replace(self._ending, statuses=self._terminated_statuses(pods))

    def _terminated_statuses(self, versions: Iterable[Pod | None]) -> tuple[ContainerStatus, ...]:
        """Pick each container's first terminated status. Later ones may have lost the details."""
        ended: dict[str, ContainerStatus] = {}
        running = {container.name for container in self._pod.containers}
        for pod in versions:
            if pod is None or pod.uid != self._pod.uid:
                continue
            sidecars = pod.status.init_container_statuses or ()
            for status in (*(pod.status.container_statuses or ()), *sidecars):
                if status.name in running and status.state.terminated is not None:
                    ended.setdefault(status.name, status)
        return tuple(ended.values())

    @property
    def ended(self) -> float | None:
        """Seconds from the eviction until the pod was seen to have ended; None if it was not."""
        return self._ending.ended

    def evaluate(self, grace: float, closed: str | None = None) -> Shown:
        """Evaluate how the pod ended. ``closed`` is a container that stopped listening in time."""
        shown = evaluate_ending(self._pod, grace, replace(self._ending, closed=closed))
        exited = self.worker_exit
        return with_worker_exit(shown, self._pod, grace, self._ending, exited) if exited else shown

    @property
    def worker_exit(self) -> WorkerExit | None:
        """How the pod's application exited; None unless it is a worker, and that was seen."""
        return find_worker_exit(self._pod, self._worker, self._ending) if self._worker else None
