"""The independent client, and what it met."""

import json
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import pairwise

from tests.e2e.disturbance import Mismatch, Stall, clip, count_seconds, describe_stalls, overlaps
from tests.e2e.manifests import Json
from tests.e2e.stores.place import Place
from tests.e2e.stores.stores import Store

_MIN_GAP = 1.0
"""Seconds without an acknowledged write that count as an outage, as in the witness's contract."""


@dataclass(frozen=True)
class Met:
    writes: int
    lost: int | None
    """None if the store never answered again."""
    gaps: tuple[tuple[float, float], ...]
    """When each outage began, and its seconds."""
    stalls: tuple[Stall, ...] = ()

    @property
    def outage(self) -> float:
        return sum(seconds for _, seconds in self.gaps)

    def compare_outage(self, witnessed: float) -> Iterator[Mismatch]:
        excess = abs(witnessed - self.outage) - max(2, 0.2 * self.outage)
        if excess > 0:
            yield self._mismatch(witnessed, excess)

    def expect_no_outage(self, witnessed: float) -> Iterator[Mismatch]:
        if excess := max(witnessed, self.outage):
            yield self._mismatch(witnessed, excess)

    def _mismatch(self, witnessed: float, excess: float) -> Mismatch:
        stalls = self.stalls
        if witnessed < self.outage:  # a stall at another time can't excuse a missed outage
            gaps = [(began, began + seconds) for began, seconds in self.gaps]
            stalls = tuple(part for gap in gaps for part in clip(stalls, *gap))
        # A gap counts in full once it is over the minimum, so a stall can add that much more.
        explained = count_seconds((start - _MIN_GAP, end) for start, end in stalls)
        outages = f"{witnessed:.1f} s for the witness, and {self.outage:.1f} s for the client"
        disturbance = describe_stalls(stalls) if excess <= explained else None
        return Mismatch(f"the outage was {outages}", disturbance)


def read_report(report: Json, since: float) -> Met:
    """Only the outages and stalls that ended after ``since`` count."""
    times = pairwise([*report["acknowledged"], report["ended"]])
    gaps = [(a, round(b - a, 2)) for a, b in times if b > since and b - a > _MIN_GAP]
    # While writes fail, a slow login may be the kill's doing.
    logins = [
        (a, b)
        for a, b in report["slowLogins"]
        if not overlaps(report["failed"], a - _MIN_GAP, b + _MIN_GAP)
    ]
    stalls = [(a, b) for a, b in (*report["stalls"], *logins) if b > since and a < report["ended"]]
    return Met(len(report["acknowledged"]), report["lost"], tuple(gaps), tuple(stalls))


class Writer:
    """scripts/client.py, writing to one store until it is stopped."""

    def __init__(self, place: Place, store: Store) -> None:
        in_pod = ("kubectl", "-n", place.namespace, "exec", "-i", "deployment/client", "--")
        self._process = subprocess.Popen(
            [*in_pod, "python", "client.py", store.protocol, store.host],
            env=place.cluster.environ,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )
        assert self._process.stdout.readline() == "started\n"

    def stop(self, since: float) -> Met:
        """Read all writes back, and return what the client met after ``since``."""
        output, _ = self._process.communicate(timeout=120)
        return read_report(json.loads(output), since)
