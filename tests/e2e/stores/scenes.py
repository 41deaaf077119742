"""What is killed, and what must come of it. Written from the rules, before chaosd was asked."""

from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum, auto
from itertools import cycle, islice
from typing import Any, Literal

from tests.e2e.stores.place import Place
from tests.e2e.stores.stores import JetStream, Patroni, Queue, Sentinel, Store


class Expected(Enum):
    SURVIVES = auto()
    """The client loses nothing, and waits no longer than the tolerance. chaosd says "survived"."""
    LOSES = auto()
    """The client loses acknowledged writes. chaosd finds a loss, and then spares the store."""
    LOSES_LATE = auto()
    """The same, but the witness counts the loss after chaosd said "survived". That is revised."""
    STALLS = auto()
    """The client loses nothing, but can't write for longer than the tolerance. It is a failure."""
    STAYS_DOWN = auto()
    """The client never writes again. It is a failure, but no loss."""
    RECOVERS = auto()
    """There is no witness, so chaosd says "recovered" and that the data wasn't checked."""
    UNSAFE = auto()
    """Nothing is killed, and ``explain`` says that the witness objects."""
    NEEDS_CONSENT = auto()
    """Nothing is killed, and ``explain`` says that the owner hasn't accepted a loss."""


@dataclass(frozen=True)
class Step:
    action: Literal["evict", "crash", "freeze"]
    victim: Literal["primary", "standby"]
    expected: Expected
    replicas: int | None = 2
    """The witness's ``--replicas``: 0 forces a kill. None means that there is no witness."""
    has_consent: bool = False
    """Whether the owner has accepted that an asynchronous store may lose writes."""
    before: tuple[Callable[[Any, Place], None], ...] = ()
    """Done to the store while the client writes."""


@dataclass(frozen=True)
class Scene:
    name: str
    store: Store
    steps: tuple[Step, ...]


def scene(name: str, store: Store, *steps: Step) -> Scene:
    return Scene(name, store, steps)


_ASYNC = Patroni()
_SYNC = Patroni(is_synchronous=True)
_POOLED = Patroni(is_synchronous=True, host="pgbouncer")
_IN_MEMORY = Sentinel(("--save", "", "--repl-diskless-load", "swapdb"))
_SNAPSHOTS = Sentinel(("--save", "900 1", "--min-replicas-to-write", "1"), down_after=10)
_LOGGED = Sentinel(("--appendonly", "yes"), down_after=5, awaits_failover=True)

SCENES = (
    scene(
        "redis-in-memory",
        _IN_MEMORY,
        Step("crash", "primary", Expected.NEEDS_CONSENT),
        Step("crash", "primary", Expected.LOSES, has_consent=True),
    ),
    scene(
        "redis-snapshots",
        _SNAPSHOTS,
        Step(
            "crash", "primary", Expected.LOSES, has_consent=True, before=(Sentinel.save_snapshot,)
        ),
    ),
    scene(
        "redis-empty",
        _IN_MEMORY,
        Step("evict", "standby", Expected.SURVIVES, before=(Sentinel.delay_syncs,)),
        Step("evict", "primary", Expected.UNSAFE),
        Step("evict", "primary", Expected.LOSES, replicas=0, before=(Sentinel.replace_replicas,)),
    ),
    scene("redis-failover", _LOGGED, Step("evict", "primary", Expected.SURVIVES)),
    scene(
        "patroni-failover",
        _ASYNC,
        Step("evict", "primary", Expected.RECOVERS, replicas=None),
        Step("crash", "primary", Expected.NEEDS_CONSENT),
        Step("evict", "primary", Expected.SURVIVES),
    ),
    scene(
        "patroni-lagging",
        _ASYNC,
        Step("evict", "primary", Expected.UNSAFE, before=(Patroni.stop_replication,)),
        Step("evict", "primary", Expected.LOSES, replicas=0),
    ),
    scene(
        "patroni-paused",
        _ASYNC,
        Step("evict", "primary", Expected.STAYS_DOWN, before=(Patroni.pause,)),
    ),
    scene("patroni-frozen", _SYNC, Step("freeze", "standby", Expected.STALLS)),
    # The old primary wakes up behind the new one. That must not look like a loss.
    scene("patroni-stale", _SYNC, Step("freeze", "primary", Expected.SURVIVES)),
    scene("worker-hasty", Queue("hasty"), Step("evict", "primary", Expected.LOSES)),
    scene(
        "worker-late", Queue("hasty", redelivery=110), Step("evict", "primary", Expected.LOSES_LATE)
    ),
    scene("worker-careful", Queue("careful"), Step("evict", "primary", Expected.SURVIVES)),
)


def _five_kills(first: int) -> tuple[Step, ...]:
    kills = (("crash", "standby"), ("evict", "primary"), ("crash", "primary"), ("evict", "standby"))
    return tuple(Step(*kill, Expected.SURVIVES) for kill in islice(cycle(kills), first, first + 5))


SYNCHRONOUS_SCENES = (
    Scene("sync-patroni-a", _SYNC, _five_kills(0)),
    Scene("sync-patroni-b", _SYNC, _five_kills(2)),
    Scene("sync-pgbouncer", _POOLED, _five_kills(1)),
    Scene("sync-nats-a", JetStream(), _five_kills(0)),
    Scene("sync-nats-b", JetStream(), _five_kills(1)),
    Scene("sync-nats-c", JetStream(), _five_kills(2)),
)
"""Thirty kills, none of which may lose a write."""
