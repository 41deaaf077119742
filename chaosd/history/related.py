"""Read only the kills that bear on a few workloads. Judging all the others would take seconds."""

from collections.abc import Collection, Iterable
from datetime import datetime
from itertools import chain

from msgspec.structs import replace

from chaosd.history.answer import KnownKills, newest_kills, read_known
from chaosd.history.records import Kill
from chaosd.history.store import HistoryStore
from chaosd.k8s.meta import NODE
from chaosd.ledger.ledger import Ledger
from chaosd.ledger.packing import to_json

_ANY_NODE = f'"{NODE}/'
_ANY_FREEZE = '"action":"freeze'
"""What the record of each freeze contains, also of a leader's."""


def read_related(
    store: HistoryStore, ledger: Ledger, now: datetime, zone: str, name: str
) -> KnownKills:
    """Like ``read_known``, with just enough of the history to judge workloads of this ``name``.

    That is the kills that name it, and those with which the rules compare them. It may read the
    history twice, so ``store`` should cache its reads. Raises CallFailed.
    """
    ending = _ending_of(name)
    known = read_known(store, ledger, now, zone, containing=[ending])
    stored = list(known.kills)
    if more := _find_more(stored, known.ledger.values(), {ending}):
        return read_known(store, ledger, now, zone, containing={ending, *more})
    return replace(known, kills=stored)


def read_related_kills(store: HistoryStore, ledger: Ledger, names: Iterable[str]) -> Iterable[Kill]:
    """The stored kills of ``read_related``, for several names. Raises CallFailed."""
    endings = set(map(_ending_of, names))
    stored = list(store.read_kills(None, lambda _: None, endings))
    if more := _find_more(stored, newest_kills(ledger).values(), endings):
        return store.read_kills(None, lambda _: None, endings | more)
    return stored


def _ending_of(name: str) -> str:
    return f'/{name}"'.lower()


def _find_more(stored: Iterable[Kill], in_ledger: Iterable[Kill], endings: set[str]) -> set[str]:
    """The texts by which to find the other kills that these are compared with."""
    lines = ((kill, to_json(kill).decode().lower()) for kill in in_ledger)
    newest = (kill for kill, line in lines if any(ending in line for ending in endings))
    texts = {text for kill in chain(stored, newest) for text in _list_series(kill, endings)}
    return texts - endings


def _list_series(kill: Kill, endings: Collection[str]) -> list[str]:
    """What the kills contain that this one is compared with.

    A fall beside a victim counts against all kills of that victim, and all nodes count as one
    victim. A stuck caller is judged by the freezes of any backend: even one that recorded no
    callers uses up its retest.
    """
    victim = f'"{kill.workload}"'
    if victim.startswith(_ANY_NODE):
        victim = _ANY_NODE
    elif (ending := _ending_of(kill.workload.rpartition("/")[2])) in endings:
        victim = ending
    return [victim, _ANY_FREEZE] if kill.shown.callers else [victim]
