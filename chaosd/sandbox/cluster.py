"""The store: objects by kind, namespace and name, with one revision counter and its history."""

import random
import threading
import uuid
from bisect import bisect_left
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from datetime import datetime, timedelta
from ipaddress import ip_address
from itertools import takewhile

from chaosd.sandbox.cuts import Cut
from chaosd.sandbox.freezes import Freezer
from chaosd.sandbox.objects import (
    BUILTIN,
    Json,
    Key,
    Resource,
    complete,
    is_finished,
    key_of,
    stamp,
    thaw,
)
from chaosd.sandbox.witness import Witness

NAME_ALPHABET = "bcdfghjklmnpqrstvwxz2456789"
"""Letters of generated name suffixes (apimachinery's: no vowels, so no words)."""
WATCH_WINDOW = timedelta(minutes=5)
"""For how long a change can be replayed. A busy API server forgets after as little as 75 s."""


class Taken(KeyError):
    """An object with that name already exists."""


@dataclass(frozen=True, slots=True)
class Change:
    """One write. `old` is None for a creation, `new` for a removal."""

    revision: int
    resource: str
    key: Key
    old: Json | None
    new: Json | None
    at: datetime


class Cluster:
    """All objects of a cluster, stored as etcd would.

    `now` returns timezone-aware UTC time. `seed` decides uids, name suffixes and delays, so the
    same calls on the same clock give the same cluster. Objects are dicts without `apiVersion` and
    `kind`. Don't change them in place: `thaw` and `edit` make copies.

    All methods are thread-safe. Hold `lock` to make several calls atomic.
    """

    def __init__(self, now: Callable[[], datetime], seed: int | str = 0, salt: int = 0) -> None:
        self.seed = seed
        self.salt = salt  # 24 bits that shift the addresses of pods and Services
        self.rng = random.Random(f"sandbox/{seed}")
        self.resources: dict[str, Resource] = {kind.id: kind for kind in BUILTIN}
        """The kinds that are served; more may be added."""
        self.version = "v1.37.4"
        self.freezer = Freezer()
        self.cuts: dict[str, Cut] = {}  # every cut so far, by the UID of its helper pod
        self.witnesses: dict[str, Witness] = {}
        """What the witness of each workload answers, by ``namespace/Kind/name``."""
        self.lock = threading.RLock()
        self.revision = 1
        """The revision of the last write."""
        self._clock = now
        self._shift = timedelta(0)
        self._history: deque[Change] = deque(maxlen=10_000)  # for watches
        self._objects: dict[str, dict[Key, Json]] = {}
        self._sorted: dict[str, list[Key]] = {}
        self._dependents: dict[str, dict[tuple[str, Key], None]] = {}
        self._listeners: list[Callable[[Change], None]] = []

    def now(self) -> datetime:
        """The cluster's time."""
        return self._clock() - self._shift

    @contextmanager
    def backdated(self, by: timedelta) -> Iterator[None]:
        """Turn the cluster's time back within this block, to create objects that have an age."""
        with self.lock:
            self._shift += by
            try:
                yield
            finally:
                self._shift -= by

    def new_uid(self) -> str:
        """A random UID from the seeded generator."""
        return str(uuid.UUID(int=self.rng.getrandbits(128), version=4))

    def suffix(self) -> str:
        """A random suffix as `generateName` adds it."""
        return "".join(self.rng.choices(NAME_ALPHABET, k=5))

    def address(self, item: Json) -> str:
        """The IP address of a pod or Service, in this machine's 127.0.0.0/8."""
        number = int(item["metadata"]["uid"][:6], 16) ^ self.salt
        return str(ip_address("127.0.0.0") + number)

    def get(self, resource: str, namespace: str, name: str) -> Json | None:
        """One object, or None. Cluster-scoped kinds have the namespace ""."""
        return self._objects.get(resource, {}).get((namespace, name))

    def all(self, resource: str, namespace: str = "") -> list[Json]:
        """Every object of a kind, or of one namespace, in the order of namespace and name."""
        with self.lock:
            return [self._objects[resource][key] for key in self.keys(resource, namespace)]

    def keys(self, resource: str, namespace: str = "") -> list[Key]:
        """The sorted keys of a kind, optionally in one namespace. Don't modify the list."""
        with self.lock:
            if resource not in self._sorted:
                self._sorted[resource] = sorted(self._objects.get(resource, {}))
            keys = self._sorted[resource]
        if not namespace:
            return keys
        start = bisect_left(keys, (namespace, ""))
        return keys[start : bisect_left(keys, (namespace + "\0", ""), start)]

    def dependents(self, uid: str) -> list[tuple[str, Json]]:
        """(resource, object) of everything whose owner references name that UID."""
        with self.lock:
            keys = self._dependents.get(uid, {})
            return [(resource, self._objects[resource][key]) for resource, key in sorted(keys)]

    def dependents_of(self, uid: str, resource: str) -> list[Json]:
        """The objects of one kind whose owner references name that UID, by name."""
        return [item for kind, item in self.dependents(uid) if kind == resource]

    def pods_on(self, node: str) -> list[Json]:
        """The unfinished pods on a node, or the unscheduled ones for ""."""
        return [pod for _, pod in self.dependents(f"node {node}") if not is_finished(pod)]

    def complete(self, resource: str, item: Json) -> Json:
        """Copy a new object and fill in its uid, creationTimestamp and defaults."""
        meta = dict(item["metadata"])
        if "uid" not in meta:
            meta["uid"] = self.new_uid()
        meta.setdefault("creationTimestamp", stamp(self.now()))
        item = {**item, "metadata": meta}
        spec = item.get("spec") or {}
        if resource == "services" and spec.get("type") != "ExternalName":
            item["spec"] = {**spec, "clusterIP": spec.get("clusterIP") or self.address(item)}
        complete(resource, item)
        return item

    def add(self, resource: str, item: Json) -> Json:
        """Store a new object, with its defaults. Raises Taken if the name is in use."""
        with self.lock:
            key = key_of(item)
            if key in self._objects.get(resource, {}):
                raise Taken(f"{resource} {key} exists")
            return self._write(resource, key, None, self.complete(resource, item))

    def put(self, resource: str, item: Json) -> Json:
        """Replace a stored object. If nothing changed, it keeps its resourceVersion.

        Raises KeyError if the object doesn't exist.
        """
        with self.lock:
            key = key_of(item)
            old = self._objects[resource][key]
            meta = {**item["metadata"], "resourceVersion": old["metadata"]["resourceVersion"]}
            item = {**item, "metadata": meta}
            return old if item == old else self._write(resource, key, old, item)

    @contextmanager
    def edit(self, resource: str, namespace: str, name: str) -> Iterator[Json]:
        """A copy to change in place, stored when the block ends without an exception."""
        with self.lock:
            copy = thaw(self._objects[resource][namespace, name])
            yield copy
            self.put(resource, copy)

    def remove(self, resource: str, namespace: str, name: str) -> Json:
        """Remove an object at once and return it. Raises KeyError if it doesn't exist."""
        with self.lock:
            old = self._objects[resource].pop((namespace, name))
            self._record(resource, (namespace, name), old, None)
            return old

    def _write(self, resource: str, key: Key, old: Json | None, new: Json) -> Json:
        new["metadata"]["resourceVersion"] = str(self.revision + 1)
        self._objects.setdefault(resource, {})[key] = new
        self._record(resource, key, old, new)
        return new

    def _record(self, resource: str, key: Key, old: Json | None, new: Json | None) -> None:
        if old is None or new is None:
            self._sorted.pop(resource, None)
        before = _depends_on(resource, old)
        after = _depends_on(resource, new)
        for uid in before - after:
            del self._dependents[uid][resource, key]
            if not self._dependents[uid]:
                del self._dependents[uid]
        for uid in after - before:
            self._dependents.setdefault(uid, {})[resource, key] = None
        self.revision += 1
        change = Change(self.revision, resource, key, old, new, self.now())
        self._history.append(change)
        for listener in self._listeners:
            listener(change)

    def subscribe(self, listener: Callable[[Change], None]) -> Callable[[], None]:
        """Call `listener` (under the lock) with each change. Call the result to unsubscribe."""
        with self.lock:
            self._listeners.append(listener)

        def unsubscribe() -> None:
            with self.lock, suppress(ValueError):  # already unsubscribed
                self._listeners.remove(listener)

        return unsubscribe

    def changes(self, after: int) -> list[Change]:
        """Every change after a revision, as far as they are kept."""
        with self.lock:
            newest = takewhile(lambda change: change.revision > after, reversed(self._history))
            return [*newest][::-1]

    def copy(self) -> Cluster:
        """The same objects, without history or listeners. Writes to it change nothing here."""
        with self.lock:
            other = Cluster(self.now, self.seed, self.salt)
            other.resources = self.resources
            other.revision = self.revision
            other._objects = {kind: dict(items) for kind, items in self._objects.items()}
            other._dependents = {uid: dict(keys) for uid, keys in self._dependents.items()}
            return other

    def snapshot(self, when: datetime) -> Cluster:
        """A copy with the objects as they were at that time, as far as changes are kept."""
        with self.lock:
            past = self.copy()
            for change in takewhile(lambda change: change.at > when, reversed(self._history)):
                past.revision = change.revision - 1
                if change.old is None:
                    del past._objects[change.resource][change.key]
                else:
                    past._objects[change.resource][change.key] = change.old
            return past

    def oldest_watchable(self, resource: str) -> int:
        """The oldest revision from which a watch of this kind can still begin."""
        with self.lock:
            horizon = self.now() - WATCH_WINDOW
            for change in reversed(self._history):
                if change.resource == resource and change.at < horizon:
                    return change.revision
            return self._history[0].revision - 1 if self._history else self.revision


def _depends_on(resource: str, item: Json | None) -> set[str]:
    """The UIDs of an object's owners, and for a pod its node."""
    if item is None:
        return set()
    uids = {owner["uid"] for owner in item["metadata"].get("ownerReferences") or ()}
    if resource == "pods":
        uids.add(f"node {(item.get('spec') or {}).get('nodeName', '')}")
    return uids
