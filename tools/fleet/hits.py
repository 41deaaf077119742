"""What the cluster saw happen to pods. Nothing here comes from chaosd's ledger or history."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from datetime import datetime

from chaosd.sandbox.cluster import Change, Cluster
from chaosd.sandbox.journal import Journal
from chaosd.sandbox.objects import Json, Key
from tools.fleet.services import Service


@dataclass(frozen=True)
class Hit:
    """One failure that a service met, with the setup and the weaknesses that it had then."""

    at: datetime
    workload: str
    action: str
    setup: int = 0
    weaknesses: frozenset[str] = frozenset()


class HitWatch:
    """Notices evictions, restarted containers and frozen ones."""

    def __init__(self, cluster: Cluster, journal: Journal, services: Mapping[str, Service]) -> None:
        self._cluster = cluster
        self._journal = journal
        self._services = services
        self._restarts: list[Change] = []
        self._freezes_seen = 0
        cluster.subscribe(self._note_restart)

    def take(self) -> Iterator[Hit]:
        """Yield the hits since the last call. Call it before a service changes."""
        for removal in self._journal.removals:
            if removal.by == "eviction" and not removal.dry_run:
                yield self._hit(removal.at, (removal.namespace, removal.name), "evict")
        for change in self._restarts:
            yield self._hit(change.at, change.key, "crash")
        for freeze in self._cluster.freezer.log[self._freezes_seen :]:
            yield self._hit(freeze.stopped_at, freeze.pod, "freeze")
        self._journal.clear()
        self._restarts.clear()
        self._freezes_seen = len(self._cluster.freezer.log)

    def _note_restart(self, change: Change) -> None:
        if change.resource == "pods" and _count_restarts(change.new) > _count_restarts(change.old):
            self._restarts.append(change)

    def _hit(self, at: datetime, pod: Key, action: str) -> Hit:
        namespace, name = pod
        service = self._services[f"{namespace}/Deployment/{name.rsplit('-', 2)[0]}"]
        return Hit(at, service.key, action, service.setup, frozenset(service.weaknesses))


def _count_restarts(pod: Json | None) -> int:
    statuses = pod["status"].get("containerStatuses", ()) if pod else ()
    return sum(status["restartCount"] for status in statuses)
