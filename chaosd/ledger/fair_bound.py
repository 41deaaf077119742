"""Bound what the ledger remembers of workloads, so that no tenant pushes others out."""

from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from datetime import datetime
from typing import Protocol


class _Dated(Protocol):
    @property
    def at(self) -> datetime: ...


def in_turns[Item](items: Iterable[Item], namespace_of: Callable[[Item], str]) -> list[Item]:
    """Order items so that namespaces take turns. Any number of the first is then a fair share."""
    counts: Counter[str] = Counter()

    def turn_of(item: Item) -> int:
        counts[namespace_of(item)] += 1
        return counts[namespace_of(item)]

    return sorted(items, key=turn_of)


def bound_fairly[T: _Dated](by_workload: Mapping[str, T], most: int) -> dict[str, T]:
    """Keep ``most`` entries. The oldest of the namespace that has the most goes first."""
    entries = dict(by_workload)
    while len(entries) > most:
        counts = Counter(name.partition("/")[0] for name in entries)
        _, _, oldest = min(
            (-counts[name.partition("/")[0]], entry.at, name) for name, entry in entries.items()
        )
        del entries[oldest]
    return entries
