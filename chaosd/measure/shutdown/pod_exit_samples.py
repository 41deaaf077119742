"""Reads from the API server when an evicted pod ended, and with which exit codes.

The sampler of an eviction calls :meth:`EndSamples.read` in each round, and ``evaluate`` at the end.
The result, which is stored with the kill, says whether a container had to be killed when its grace
period ran out. For a *worker*, which takes jobs from a queue or a clock instead of serving
requests, it also says whether the exit may have cut off jobs.
"""

import math
from collections.abc import Iterable
from contextlib import suppress

from msgspec.structs import replace

from chaosd.api_client.api import Api
from chaosd.api_client.resources import PODS
from chaosd.calls import CallFailed
from chaosd.k8s.pods import ContainerStatus, Pod
from chaosd.ledger.shown import Shown
from chaosd.measure.service.containers import ServingPod
from chaosd.measure.service.destination import describe_read_failure
from chaosd.measure.service.kept_serving import KillTimes
from chaosd.measure.shutdown.pod_exit import PodExit, evaluate_ending
from chaosd.measure.shutdown.worker_exit import WorkerExit, find_worker_exit, with_worker_exit
from chaosd.measure.timing import pause_after


class EndSamples:
    """Reads an evicted pod until it has ended, and then its exit codes.

    ``worker`` names the application's container if the pod is a worker.
    """

    def __init__(self, api: Api, pod: ServingPod, *, worker: str | None = None) -> None:
        self._worker_container = worker
        self._api = api
        self._pod = pod
        self._version = pod.resource_version
        self._last_read_at = -math.inf
        self._exit = PodExit()
        # A worker may be gone before the first read, so get a version to watch from now.
        if worker:
            with suppress(CallFailed):
                self._version, _ = api.find(PODS, pod.namespace, pod.name, Pod)

    @property
    def done(self) -> bool:
        """Whether the pod was seen to have ended."""
        return self._exit.ended_at is not None

    def read(self, kill: KillTimes, grace: float) -> None:
        """Check whether the pod has ended, if a read is due. ``grace`` is in seconds."""
        clock = self._api.clock
        started = clock.boot()
        # Read at most once a second, and more rarely the longer ago the eviction was.
        if self.done or started - self._last_read_at < max(1.0, 5 * pause_after(clock, kill)):
            return
        self._last_read_at = started
        try:
            version, pod = self._api.find(PODS, self._pod.namespace, self._pod.name, Pod)
        except CallFailed:
            return
        if pod is not None and pod.uid == self._pod.uid and not pod.finished:
            self._version = version  # the pod's own may be too old for a watch
            self._exit = PodExit(still_running_at=started - kill.sent_at)
            return
        ended = clock.boot() - kill.sent_at
        self._exit = replace(self._exit, ended_at=ended, statuses=self._pick_exits([pod]))
        # The exit codes matter if a container may have been killed, and for every worker.
        if self._exit.statuses or not (ended >= grace or self._worker_container):
            return
        # The API server shows them for under a second. A watch from a resourceVersion before the
        # end has them all the same, for some minutes.
        try:
            pods = self._api.changes(PODS, self._pod.namespace, self._pod.name, self._version, Pod)
        except CallFailed as error:
            why = describe_read_failure("watch for its exit code", error)
            self._exit = replace(self._exit, why_no_statuses=why)
        else:
            self._exit = replace(self._exit, statuses=self._pick_exits(pods))

    def _pick_exits(self, versions: Iterable[Pod | None]) -> tuple[ContainerStatus, ...]:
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
        return self._exit.ended_at

    def evaluate(self, grace: float, closed: str | None = None) -> Shown:
        """Evaluate how the pod ended. ``closed`` is a container that stopped listening in time."""
        shown = evaluate_ending(self._pod, grace, replace(self._exit, closed_container=closed))
        exited = self.worker_exit
        return with_worker_exit(shown, self._pod, grace, self._exit, exited) if exited else shown

    @property
    def worker_exit(self) -> WorkerExit | None:
        """How the pod's application exited; None unless it is a worker, and that was seen."""
        name = self._worker_container
        return find_worker_exit(self._pod, name, self._exit) if name else None
