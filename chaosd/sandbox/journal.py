"""What the cluster saw: each request, and each pod that somebody removed through the API."""

import threading
from collections import deque
from dataclasses import dataclass
from datetime import datetime
from typing import Literal

from msgspec import Struct

MAX_ENTRIES = 50_000
"""The limit for requests, and for removals."""
MAX_TEXT = 2000
"""Characters that are kept of a path, a query or a user agent."""


class RequestRecord(Struct, frozen=True):
    """One request. `status` None: the connection was lost without an answer."""

    at: datetime
    verb: str
    method: str
    path: str
    query: str
    user_agent: str
    status: int | None
    took_effect: bool
    """Whether the API worked on it (also when its answer was lost or was an error)."""


@dataclass(frozen=True, slots=True)
class Removal:
    """One accepted eviction or delete of a pod, whether or not its answer arrived."""

    at: datetime
    namespace: str
    name: str
    uid: str
    labels: dict[str, str]
    by: Literal["eviction", "delete"]
    dry_run: bool
    already_terminating: bool
    """The pod had a deletionTimestamp before, so nothing new was removed."""
    owner: str
    """`Kind/name` of its controller, "" if it has none."""
    user_agent: str


class Journal:
    """Bounded logs of what the cluster saw. The oldest entries are dropped first."""

    def __init__(self, size: int = MAX_ENTRIES) -> None:
        self._lock = threading.Lock()
        self._requests: deque[RequestRecord] = deque(maxlen=size)
        self._removals: deque[Removal] = deque(maxlen=size)

    @property
    def requests(self) -> list[RequestRecord]:
        """Every kept request, oldest first."""
        with self._lock:
            return list(self._requests)

    @property
    def removals(self) -> list[Removal]:
        """Every kept removal, oldest first."""
        with self._lock:
            return list(self._removals)

    def add_request(self, record: RequestRecord) -> None:
        """Record a request."""
        with self._lock:
            self._requests.append(record)

    def add_removal(self, record: Removal) -> None:
        """Record a removal."""
        with self._lock:
            self._removals.append(record)

    def clear(self) -> None:
        """Forget everything."""
        with self._lock:
            self._requests.clear()
            self._removals.clear()
