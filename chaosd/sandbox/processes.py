"""A kubelet for pods that have a real process inside, such as the members of members.py."""

from collections.abc import Callable
from datetime import datetime, timedelta
from enum import Enum
from functools import partial
from typing import Protocol, override

from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.controllers import Controllers
from chaosd.sandbox.objects import Json, key_of
from chaosd.sandbox.pods import Kubelet, Timings

_CHECK_EVERY = timedelta(seconds=1)
"""How often a kubelet checks a process."""


class Life(Enum):
    """The state of a pod's process."""

    STARTING = "starting"
    """It isn't answering: not yet, or not any more."""
    READY = "ready"
    ENDED = "ended"
    """It ended by itself, or something outside of the cluster killed it."""


class Processes(Protocol):
    """The processes inside pods. Called while the cluster is locked, so nothing may block."""

    def address(self, pod: Json) -> str:
        """The IP address of a pod that stands for a process; "" for every other pod."""

    def run(self, pod: Json) -> Life:
        """Start the pod's process if it isn't started yet, and return its state."""

    def kill(self, pod: Json) -> None:
        """SIGKILL, if it runs; the next `run` starts it again. Nothing for other pods."""


class ProcessKubelet(Kubelet):
    """A kubelet whose pods are Ready while their processes are, and restart when those end."""

    def __init__(self, processes: Processes, cluster: Cluster, timings: Timings) -> None:
        super().__init__(cluster, timings)
        self._processes = processes

    @override
    def address(self, pod: Json) -> str:
        """The address of the pod's process, if it has one."""
        return self._processes.address(pod) or super().address(pod)

    @override
    def ready(self, pod: Json) -> bool:
        """Starts the process of a pod that has none yet."""
        alive = not self._processes.address(pod) or self._processes.run(pod) is Life.READY
        return alive and super().ready(pod)

    @override
    def kill(self, pod: Json) -> None:
        """SIGKILL the pod's process."""
        self._processes.kill(pod)

    @override
    def run(self, pod: Json, node: Json, now: datetime) -> datetime | None:
        """Check its process every second, and restart one that has ended."""
        due = super().run(pod, node, now)
        if due is not None or not self._processes.address(pod):
            return due
        if self._processes.run(pod) is Life.ENDED:
            self.restart(self._cluster.get("pods", *key_of(pod)) or pod, None, now)
        return now + _CHECK_EVERY


def with_processes(
    processes: Processes, timings: Timings | None = None
) -> Callable[[Cluster], Controllers]:
    """Return a factory of controllers whose kubelets run these processes."""
    return partial(Controllers, timings=timings, kubelet=partial(ProcessKubelet, processes))
