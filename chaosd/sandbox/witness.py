"""A witness (docs/witness.md) whose metrics follow a script, on the cluster's clock."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from datetime import datetime, timedelta

from chaosd.sandbox.objects import BUILTIN, Json, annotations_of

WITNESS = "chaosd.io/witness"
WITNESS_FOR = "chaosd.io/witness-for"
_WRITES_PER_SECOND = 5
_READ_BACK_SECONDS = 2
_KINDS = {
    f"{name}{group}": resource.kind
    for resource in BUILTIN
    for name in filter(None, (resource.kind.lower(), resource.plural, resource.short_name))
    for group in ("", f".{resource.group}", f".v1.{resource.group}")
}
"""The built-in kinds, by each spelling that kubectl accepts."""


@dataclass
class Witness:
    """Writes five times a second and reads back every two seconds, except during an outage.

    Its counters begin when its container does. A field that is None leaves its metric out.
    """

    now: Callable[[], datetime]
    safe: bool | None = True
    synchronous: bool | None = True
    tolerance: float | None = None
    checks_data: bool = True
    reads_back_until: datetime | None = None
    """After this time, no read-back finishes."""
    is_silent: bool = False
    """Whether it closes connections without an answer."""
    garbage: str | None = None
    """What it answers instead of its metrics."""
    restarted_at: datetime | None = None
    _outages: list[tuple[datetime, datetime]] = field(default_factory=list)
    _losses: list[tuple[datetime, int]] = field(default_factory=list)
    _react: Callable[[], None] | None = None

    def fail(self, seconds: float) -> None:
        """Let writes fail for so long, from now or from the end of the current outage."""
        start = max([self.now(), *(end for _, end in self._outages)])
        self._outages.append((start, start + timedelta(seconds=seconds)))

    def lose(self, writes: int, after: float = 0.0) -> None:
        """Let a read-back miss some writes, ``after`` seconds from now."""
        self._losses.append((self.now() + timedelta(seconds=after), writes))

    def lose_with_pods(
        self, pods: Callable[[], Iterable[Json]], app: str, writes: int, outage: float
    ) -> None:
        """Have an outage, and then a loss, whenever one of the ``pods`` of an app is gone."""
        known: set[str] = set()

        def react() -> None:
            metadata = (pod["metadata"] for pod in pods())
            own = (meta for meta in metadata if meta["labels"].get("app") == app)
            running = {meta["uid"] for meta in own if "deletionTimestamp" not in meta}
            if known - running:
                self.fail(outage)
                self.lose(writes, after=outage)
            known.clear()
            known.update(running)

        self._react = react

    def restart(self) -> None:
        """Begin to count from zero."""
        self.restarted_at = self.now()

    def render(self, pod: Json) -> str | None:
        """The page /metrics of its ``pod``; None while it is silent."""
        if self.is_silent or self.garbage is not None:
            return None if self.is_silent else self.garbage
        if self._react:
            self._react()
        now = self.now()
        start = max(filter(None, (_started(pod), self.restarted_at)))
        outage = self._outage(start, now)
        read_until = max(start, min(now, self.reads_back_until or now))
        read_seconds = (read_until - start).total_seconds() - self._outage(start, read_until)
        up_seconds = (now - start).total_seconds() - outage
        lost = sum(writes for at, writes in self._losses if start <= at <= now)
        metrics = {
            'operations_total{result="ok"}': int(round(up_seconds, 3) * _WRITES_PER_SECOND),
            'operations_total{result="failed"}': int(outage * _WRITES_PER_SECOND),
            "outage_seconds_total": round(outage, 3),
            "lost_total": lost if self.checks_data else None,
            "checks_total": round(read_seconds, 3) // _READ_BACK_SECONDS
            if self.checks_data
            else None,
            "safe": self.safe,
            "synchronous": self.synchronous,
            "tolerance_seconds": self.tolerance,
        }
        lines = [
            f"chaosd_witness_{name} {float(value)}\n"
            for name, value in metrics.items()
            if value is not None
        ]
        return f"{''.join(lines)}process_start_time_seconds {start.timestamp()}\n"

    def _outage(self, start: datetime, end: datetime) -> float:
        overlaps = (min(end, last) - max(start, first) for first, last in self._outages)
        return sum(max(0.0, overlap.total_seconds()) for overlap in overlaps)


def witness_key(pod: Json) -> str:
    """The workload that a pod says it is the witness of, as ``namespace/Kind/name``."""
    kind, _, name = annotations_of(pod).get(WITNESS_FOR, "").partition("/")
    kind = kind.strip()
    return f"{pod['metadata']['namespace']}/{_KINDS.get(kind.lower(), kind)}/{name.strip().lower()}"


def _started(pod: Json) -> datetime:
    statuses = pod["status"].get("containerStatuses") or [{}]
    running = statuses[0].get("state", {}).get("running") or {}
    return datetime.fromisoformat(running.get("startedAt") or pod["metadata"]["creationTimestamp"])
