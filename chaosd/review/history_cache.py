"""Keep what was worked out from the history, so that not every attempt has to read it."""

import math
from collections.abc import Callable, Iterable
from hashlib import sha256

from chaosd.history.records import HistoryUnreadable, Kill, read_piece
from chaosd.history.store import HistoryStore
from chaosd.interfaces import Clock
from chaosd.ledger.ledger import HistoryFailure, Ledger

_READ_EVERY = 3600.0
"""Seconds. The ledger has everything that happened since the history was read, unless it is
abridged."""


class HistoryCache[T]:
    """The last value that was read."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self.last: T | None = None
        self._read_at = 0.0
        self._abridged: frozenset[str] = frozenset()
        self._failure: HistoryFailure | None = None

    def get(self, ledger: Ledger, read: Callable[[], T]) -> T:
        """A value that lacks nothing but what the ledger has. Raises CallFailed."""
        abridged = frozenset(key for key, old in ledger.outcomes.items() if old.is_abridged)
        is_stale = self._clock.boot() - self._read_at > _READ_EVERY
        # When writes begin to fail, reads may be refused too. When they work again, the ledger
        # drops at once the old kills that it kept meanwhile.
        is_stale |= ledger.history_failure != self._failure
        if self.last is None or is_stale or not abridged <= self._abridged:
            self.last = read()
            self._read_at = self._clock.boot()
            self._abridged = abridged
            self._failure = ledger.history_failure
        return self.last

    def expire(self) -> None:
        """Make the next ``get`` read again. If that fails, ``last`` is still there."""
        self._read_at = -math.inf


class PieceCache[T]:
    """Summarizes a piece of the history only when it has changed. Usually only the newest has."""

    def __init__(self, summarize: Callable[[Iterable[Kill]], Iterable[T]]) -> None:
        self._summarize = summarize
        self._by_digest: dict[bytes, list[T]] = {}

    def read(self, history: HistoryStore) -> list[T]:
        """The summaries of all readable pieces. Raises CallFailed."""
        current = {}
        for text in history.read_texts():
            digest = sha256(text.encode()).digest()
            known = self._by_digest.get(digest)
            current[digest] = [*self._summarize(_read_kills(text))] if known is None else known
        self._by_digest = current
        return [summary for summaries in current.values() for summary in summaries]


def _read_kills(text: str) -> Iterable[Kill]:
    try:
        return read_piece(text).kills()
    except HistoryUnreadable:
        return ()
