"""Reads a workload's earlier kills, by which a message tells a fix from a lucky pass."""

from collections.abc import Sequence

from chaosd.calls import CallFailed, Forbidden
from chaosd.history.answer import KnownKills, newest_kills
from chaosd.history.records import Kill
from chaosd.history.store import HistoryStore
from chaosd.ledger.ledger import Ledger


class EarlierKills:
    """Reads the history once for each kill that may have confirmed a fix."""

    def __init__(self, history: HistoryStore) -> None:
        self._history = history
        self._kills: dict[tuple[str, str], Sequence[Kill]] = {}  # by intent id and workload

    def read(self, ledger: Ledger, intent_id: str, workload: str) -> Sequence[Kill] | None:
        """Return the kills of a workload that an intent hit. None means: ask again later."""
        key = intent_id, workload
        if key not in self._kills:
            self._kills = {old: kills for old, kills in self._kills.items() if ledger.find(old[0])}
            try:
                known = KnownKills(newest_kills(ledger), self._history.kills(lambda _: None), None)
                self._kills[key] = [kill for kill in known.all() if workload in kill.workloads]
            except Forbidden:  # waiting wouldn't help, and the message must go out
                self._kills[key] = ()
            except CallFailed:  # bad news must not wait for the history
                return None
        return self._kills[key]
