"""Taking, renewing and releasing the lease. At most one process believes it holds it."""

import heapq
import itertools
import random
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from msgspec import Struct
from msgspec.structs import replace

from chaosd.kill.lead import (
    DURATION,
    RENEW_EVERY,
    RETRY_EVERY,
    VALID_FOR,
    LeaseSpec,
    claim_lease,
    read_spec,
    release_spec,
)

NOW = datetime(2026, 3, 4, 10, 0, 0, 250_000, tzinfo=UTC)
STAMP = "2026-03-04T10:00:00.250000Z"
OLD = "2026-03-04T09:00:00.000000Z"
THEIRS = LeaseSpec("b", 15, OLD, OLD, 3)


def asked(spec: LeaseSpec | None, unchanged: float = 0) -> LeaseSpec | None:
    return claim_lease("a", spec, unchanged, NOW)


# ------------------------------------------------------------------ single decisions


def test_a_foreign_lease_is_taken_after_it_is_unchanged_for_its_duration() -> None:
    """Counted by the local clock alone."""
    assert asked(THEIRS, DURATION) is None
    assert asked(THEIRS, DURATION + 0.001) == LeaseSpec("a", 15, STAMP, STAMP, 4)


@pytest.mark.parametrize(
    ("spec", "claim"),
    [
        (None, LeaseSpec("a", 15, STAMP, STAMP, 0)),
        (replace(THEIRS, holder_identity=""), LeaseSpec("a", 15, STAMP, STAMP, 4)),
        (replace(THEIRS, holder_identity="a"), LeaseSpec("a", 15, OLD, STAMP, 3)),
    ],
)
def test_a_new_free_or_own_lease_is_claimed_at_once(
    spec: LeaseSpec | None, claim: LeaseSpec
) -> None:
    """It counts how often it went to somebody else."""
    assert asked(spec) == claim


@pytest.mark.parametrize(("says", "waits"), [(None, 15), (1, 15), (60, 60)])
def test_another_holder_gets_at_least_our_lease_duration(says: int | None, waits: int) -> None:
    """Whatever its lease says."""
    spec = replace(THEIRS, lease_duration_seconds=says)
    assert asked(spec, waits) is None
    assert asked(spec, waits + 0.001) is not None


@pytest.mark.parametrize("text", ["", "x", "[]", '{"holderIdentity": 7}', "[" * 10_000, "\ud800"])
def test_an_unreadable_lease_counts_as_held(text: str) -> None:
    """It is not taken before its unknown holder has had the time that we would have."""
    spec = read_spec(text)
    assert asked(spec) is None
    assert asked(spec, DURATION + 1) is not None


# ------------------------------------------------------------------ several processes


class Belief(Struct):
    """That a process believes the lease its own, by true time: from an answer on."""

    holder: str
    start: float
    end: float


class Server:
    """The one Lease: changed by compare-and-swap."""

    def __init__(self) -> None:
        self.spec: LeaseSpec | None = None
        self.version = 0

    def swap(self, seen: int, spec: LeaseSpec) -> bool:
        if seen != self.version:
            return False
        self.spec, self.version = spec, self.version + 1
        return True


class World:
    """Processes and a Lease in true time, which none of them knows.

    Processes are generators that yield for how long they wait; each has a boot clock that begins
    anywhere, and a wall clock that goes wrong.
    """

    def __init__(self, seed: int, processes: int, faults: float, valid_for: float = VALID_FOR):
        self.rng = random.Random(seed)
        self.faults, self.valid_for = faults, valid_for
        self.server, self.now = Server(), 0.0
        self.beliefs: list[Belief] = []
        self.dead_from: dict[str, float] = {}
        self.names = [f"p{number}" for number in range(processes)]

    def run(self, seconds: float) -> None:
        order = itertools.count()
        queue = [(self.rng.uniform(0, 5), next(order), self.process(name)) for name in self.names]
        heapq.heapify(queue)
        while queue and queue[0][0] <= seconds:
            self.now, _, process = heapq.heappop(queue)
            wait = next(process, None)
            if wait is not None:
                heapq.heappush(queue, (self.now + wait, next(order), process))

    def delay(self) -> float:
        """How long a message takes, or a process stands still: mostly not for long."""
        if self.rng.random() < self.faults:
            return self.rng.choice([self.rng.uniform(0, 4), self.rng.uniform(0, 40)])
        return self.rng.uniform(0, 0.05)

    def wall(self) -> datetime:
        return NOW + timedelta(seconds=self.now + self.rng.uniform(-7200, 7200))

    def process(self, name: str) -> Iterator[float]:
        """What the daemon does: read, look at its clock, decide, swap, believe or not."""
        offset = self.rng.uniform(0, 1e6)
        seen = -1, 0.0
        held: Belief | None = None
        while self.now < self.dead_from.get(name, 1e9):
            yield self.delay()
            spec, version = self.server.spec, self.server.version
            yield self.delay()
            sent = self.now
            if seen[0] != version:
                seen = version, sent + offset
            claim = claim_lease(name, spec, sent + offset - seen[1], self.wall())
            if claim is None:
                self.lose(held)
                held = None
                yield RETRY_EVERY
                continue
            yield self.delay()
            arrives = self.rng.random() >= self.faults / 2
            swapped = arrives and self.server.swap(version, claim)
            yield self.delay()
            answered = self.rng.random() >= self.faults / 2
            if swapped and answered:
                held = self.believe(name, held, sent + self.valid_for)
            if held and self.rng.random() < self.faults / 20:
                yield from self.release(name, held)
                held = None
            yield RENEW_EVERY if swapped else RETRY_EVERY

    def believe(self, name: str, held: Belief | None, until: float) -> Belief | None:
        if held and held.end > self.now:
            held.end = max(held.end, until)
            return held
        if until <= self.now:
            return None
        self.beliefs.append(Belief(name, self.now, until))
        return self.beliefs[-1]

    def lose(self, held: Belief | None) -> None:
        if held:
            held.end = min(held.end, self.now)

    def release(self, name: str, held: Belief) -> Iterator[float]:
        self.lose(held)
        yield self.delay()
        spec, version = self.server.spec, self.server.version
        yield self.delay()
        if spec and spec.holder_identity == name:
            self.server.swap(version, release_spec(spec, self.wall()))

    def overlaps(self) -> list[tuple[Belief, Belief]]:
        return [
            (item, other)
            for item, other in itertools.combinations(self.beliefs, 2)
            if item.holder != other.holder
            and max(item.start, other.start) < min(item.end, other.end)
        ]


@settings(max_examples=150)
@given(st.integers(0, 2**32), st.integers(2, 3), st.sampled_from([0.0, 0.05, 0.3, 0.6]))
def test_at_most_one_process_believes_it_holds_the_lease(
    seed: int, processes: int, faults: float
) -> None:
    """Through late and lost messages, freezes, releases and clocks that tell any time."""
    world = World(seed, processes, faults)
    world.run(600)
    assert world.overlaps() == []


def test_the_simulation_detects_two_holders() -> None:
    """Were it believed in for longer than it lasts, the same runs would show two at once."""
    result = 0
    for seed in range(30):
        world = World(seed, 3, 0.3, valid_for=DURATION + 3)
        world.run(600)
        result += bool(world.overlaps())
    assert result > 0


@settings(max_examples=30)
@given(st.integers(0, 2**32), st.integers(2, 3))
def test_somebody_leads_soon_after_the_holder_died(seed: int, processes: int) -> None:
    """Without faults one process holds it for good; when that one dies, another follows within
    the lease's duration and a few tries."""
    world = World(seed, processes, faults=0.0)
    world.run(100)
    [first] = world.beliefs
    again = World(seed, processes, faults=0.0)
    again.dead_from[first.holder] = 50.0
    again.run(100)
    before, after = again.beliefs
    assert before.holder == first.holder != after.holder
    assert first.start < 6
    assert 50 - RENEW_EVERY - 1 < after.start < 50 + DURATION + 2 * RETRY_EVERY
    assert after.end > 100
