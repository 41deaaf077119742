"""Which containers are frozen, and when they were. No Kubernetes object shows that."""

from dataclasses import dataclass
from datetime import datetime
from typing import Literal

from chaosd.sandbox.objects import Json, Key

type EndedBy = Literal["hold", "signal", "containerEnded", "resumed"]


@dataclass(slots=True)
class Freeze:
    """The processes of one container were stopped by the helper pod whose UID is `helper`.

    `until` is when they run again or are gone. It can lie in the future, because the helper acts by
    its own clock. It is None if the helper died and nobody has resumed them yet.
    """

    pod: Key
    node: str
    container: str
    container_id: str
    helper: str
    stopped_at: datetime
    until: datetime | None
    ended_by: EndedBy = "hold"
    deposed: bool = False
    """Its pod was a leader, and lost the Lease meanwhile."""

    def holds(self, now: datetime) -> bool:
        """Whether the processes are still stopped."""
        return self.until is None or now < self.until


class Freezer:
    """All freezes of a cluster. Change it only while the cluster is locked."""

    def __init__(self) -> None:
        self.log: list[Freeze] = []
        """Every freeze so far, oldest first."""
        self.changed_nodes: list[str] = []
        """Nodes on which a freeze began or ended. The controllers empty this list."""
        self._by_container: dict[str, Freeze] = {}
        self._by_helper: dict[str, Freeze] = {}

    def begin(self, freeze: Freeze) -> None:
        """Record that a container's processes are stopped."""
        self.log.append(freeze)
        self._by_container[freeze.container_id] = freeze
        self._by_helper[freeze.helper] = freeze
        self.changed_nodes.append(freeze.node)

    def end(self, freeze: Freeze, ended_by: EndedBy, at: datetime) -> None:
        """End a freeze early, unless it is over by then."""
        if freeze.holds(at):
            freeze.until = at
            freeze.ended_by = ended_by
            self.changed_nodes.append(freeze.node)

    def abandon(self, freeze: Freeze, now: datetime) -> None:
        """Record that a freeze's helper died, so that nothing will end it."""
        if freeze.holds(now):
            freeze.until = None
            self.changed_nodes.append(freeze.node)

    def of_helper(self, helper: Json) -> Freeze | None:
        """The freeze that a helper pod began, if it did."""
        return self._by_helper.get(helper["metadata"]["uid"])

    def of_pod(self, pod: Json, container: str | None = None) -> list[Freeze]:
        """The last freeze of each of a pod's current containers, or of the named one."""
        if not self.log:
            return []
        return [
            freeze
            for status in pod["status"].get("containerStatuses") or ()
            if container in (None, status["name"])
            and (freeze := self._by_container.get(status.get("containerID", "")))
        ]

    def holding(self, pod: Json, now: datetime, container: str | None = None) -> Freeze | None:
        """The freeze that stops a container of this pod now, or the named container."""
        return next((freeze for freeze in self.of_pod(pod, container) if freeze.holds(now)), None)

    def frozen(self, now: datetime) -> list[Freeze]:
        """The freezes that aren't over."""
        return [freeze for freeze in self._by_container.values() if freeze.holds(now)]
