"""Finds the workloads whose owners should hear that they keep falling over with another."""

from collections.abc import Mapping, Sequence
from datetime import datetime

from chaosd.evidence.cascades import Cascades
from chaosd.evidence.outcome import EVIDENCE_SPAN
from chaosd.history.answer import KnownKills, newest_kills
from chaosd.history.store import HistoryStore
from chaosd.ledger.ledger import Ledger
from chaosd.ledger.shown import Weakness


class RecentCascades:
    """Reads the history once for each kill during which another workload was hurt."""

    def __init__(self, history: HistoryStore) -> None:
        self._history = history
        self._read_for: set[str] = set()  # intent ids
        self._weaknesses: Mapping[str, Sequence[Weakness]] = {}

    def weaknesses(self, ledger: Ledger, now: datetime) -> Mapping[str, Sequence[Weakness]]:
        """The weaknesses of the workloads that fell over lately. Raises CallFailed."""
        hurt = {
            intent.id: bystanders.hurt
            for intent in ledger.all_intents()
            if (bystanders := intent.shown.bystanders) and bystanders.hurt
        }
        if hurt.keys() - self._read_for:
            cascades = Cascades()
            known = KnownKills(newest_kills(ledger), self._history.kills(lambda _: None), None)
            for kill in known.all():
                if kill.at >= now - EVIDENCE_SPAN:
                    cascades.note(kill)
            self._weaknesses = cascades.weaknesses()
        self._read_for = set(hurt)
        fallen = {fall.workload for falls in hurt.values() for fall in falls}
        return {name: self._weaknesses[name] for name in sorted(fallen & self._weaknesses.keys())}
