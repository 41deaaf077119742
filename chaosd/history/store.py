"""The history in its ConfigMaps. The leader writes it, and anyone can read it."""

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from datetime import datetime

import msgspec

from chaosd.history.gaps import (
    FOREVER,
    RECORDS_LOST,
    Gap,
    contents_of,
    copied_so_far,
    find_ledger_gap,
    has_lost_kills,
    merge_spans,
    piece_gap,
    records_begin,
)
from chaosd.history.records import (
    PERIOD,
    PIECES,
    HistoryUnreadable,
    Kill,
    NewerHistory,
    Piece,
    Sums,
    add_to_totals,
    encode_sums,
    period_of,
    read_piece,
    read_sums,
    with_days,
)
from chaosd.ledger.ledger import Intent, Ledger
from chaosd.ledger.store import Document, Versioned

NAMES = (*(f"chaosd-history-{number}" for number in range(PIECES)), "chaosd-history-sums")
"""The ConfigMaps, in chaosd's own namespace."""
EACH_KNOWN_FOR = (PIECES - 1) * PERIOD
"""How long the record of a single kill is kept."""


class HistoryStore:
    """Reads and writes the history, given one document for each of ``NAMES``.

    Every write is a compare-and-swap that adds what is missing, by intent id. So even two
    simultaneous leaders write each kill once.
    """

    def __init__(self, documents: Sequence[Versioned]) -> None:
        *self._pieces, self._sums = documents
        self._written: frozenset[str] | None = None  # intent ids known to be stored

    def copy(
        self,
        ledger: Ledger,
        outcomes: Iterable[Intent],
        now: datetime,
        note: Callable[[str], None],
        zone: str = "UTC",
    ) -> None:
        """Record these outcomes, then store how far the ledger is copied and which kills were lost.

        Raises CallFailed and NewerHistory.
        """
        _, before = self._read_sums(now, note)
        if before.copied is None:
            self._written = None  # the pieces may be gone, too
        self.record(outcomes, now, note, zone)
        document, sums = self._read_sums(now, note)
        is_overtaken = sums.copied is not None and sums.copied.at > now  # by the next leader
        # A new ledger has no leader yet, and would look like one that is lost for good.
        if is_overtaken or sums.began != before.began or ledger.leader is None:
            return
        # A stored gap without an end is over, now that the ledger is copied.
        gaps = tuple((since, now if until == FOREVER else until) for since, until in sums.gaps)
        if gap := find_ledger_gap(sums, ledger, now):
            note(gap.describe("UTC"))
            gaps = merge_spans((*gaps, (gap.since, gap.until)))
        changed = msgspec.structs.replace(
            sums,
            began=records_begin(sums, ledger, now),
            gaps=gaps,
            copied=copied_so_far(ledger, self._written or (), now),
        )
        write_document(self._sums, document, encode_sums(changed))

    def record(
        self,
        intents: Iterable[Intent],
        now: datetime,
        note: Callable[[str], None],
        zone: str = "UTC",
    ) -> None:
        """Store the closed intents that aren't in the history yet.

        ``note`` is called with a sentence when records are lost. Older kills are counted by the
        days of ``zone``. Raises CallFailed and NewerHistory.
        """
        closed = {intent.id: intent for intent in intents if intent.closed_at is not None}
        if self._written is not None and closed.keys() <= self._written:
            return
        _, sums = self._read_sums(now, note)
        by_period: dict[int, list[Kill]] = {}
        for intent in sorted(
            closed.values(), key=lambda intent: (intent.closed_at or now, intent.id)
        ):
            if (kill := Kill.to_store(intent)) is not None:
                by_period.setdefault(period_of(kill.ended or now), []).append(kill)
        for period, kills in sorted(by_period.items()):
            self._add(period, kills, sums, now, note, zone)
        self._written = frozenset(closed)

    def lose(self, since: datetime, until: datetime, note: Callable[[str], None]) -> None:
        """Remember that kills of that time may be missing. Raises CallFailed, and NewerHistory."""
        document, sums = self._read_sums(until, note)
        gaps = merge_spans((*sums.gaps, (since, until)))
        write_document(self._sums, document, encode_sums(msgspec.structs.replace(sums, gaps=gaps)))

    def kills(self, trouble: Callable[[str], None], sums: Sums | None = None) -> Iterator[Kill]:
        """Like :meth:`read_kills`, but ``trouble`` only gets the reason for each gap."""
        return self.read_kills(sums, lambda gap: trouble(gap.why))

    def read_kills(
        self,
        sums: Sums | None,
        on_gap: Callable[[Gap], None],
        containing: Collection[str] | None = None,
    ) -> Iterator[Kill]:
        """Yield every stored kill, reading one ConfigMap at a time; raises CallFailed.

        ``on_gap`` is called for what is unreadable and, given ``sums``, for what is missing.
        With ``containing``, it yields only the kills whose JSON has one of these texts.
        """
        for index, name in enumerate(NAMES[:PIECES]):
            document = self._pieces[index].read()
            try:
                piece = read_piece(document.text) if document else None
            except HistoryUnreadable as error:
                on_gap(piece_gap(f"ConfigMap {name} can't be read: {error}", index, sums))
                continue
            if sums and has_lost_kills(piece, index, sums):
                what = "has lost kills" if piece else "is gone"
                on_gap(piece_gap(f"ConfigMap {name} {what}", index, sums))
            readable = 0
            for kill in piece.select(containing) if piece else ():
                readable += 1
                if kill is not None:
                    yield kill
            if piece and readable < len(piece.lines):
                on_gap(piece_gap(f"ConfigMap {name} has kills that can't be read", index, sums))

    def read_newest(self) -> Kill | None:
        """Read the newest stored kill, in two requests. Raises CallFailed and HistoryUnreadable."""
        sums = self.sums(lambda _: None)
        if sums is None or not sums.begun:
            return None
        document = self._pieces[max(sums.begun.values()) % PIECES].read()
        kills = read_piece(document.text).kills() if document else ()
        return max(kills, key=lambda kill: kill.at, default=None)

    def read_texts(self) -> Iterator[str]:
        """Yield the stored text of each piece that exists. Raises CallFailed."""
        return (document.text for piece in self._pieces if (document := piece.read()))

    def sums(self, trouble: Callable[[str], None]) -> Sums | None:
        """Read the totals of older kills; None if missing or unreadable. Raises CallFailed."""
        document = self._sums.read()
        try:
            return read_sums(document.text) if document is not None else None
        except HistoryUnreadable as error:
            trouble(f"ConfigMap {NAMES[-1]} can't be read: {error}")
            return None

    def _add(
        self,
        period: int,
        kills: Iterable[Kill],
        sums: Sums,
        now: datetime,
        note: Callable[[str], None],
        zone: str,
    ) -> None:
        """Add kills to the piece of their period; ``sums`` say what it should hold so far."""
        index = period % PIECES
        document = self._pieces[index].read()
        piece: Piece | None = None
        try:
            piece = read_piece(document.text) if document else None
        except NewerHistory:
            raise
        except HistoryUnreadable as error:
            note(f"ConfigMap {NAMES[index]} was reset: {error}")
        if has_lost_kills(piece, index, sums):
            gap = piece_gap(RECORDS_LOST, index, sums)
            self.lose(gap.since, min(gap.until, now), note)
        if piece is not None and piece.period > period:
            return
        if piece is not None and piece.period < period:
            self._sum_up(piece, now, note, zone)
        if piece is None or piece.period < period:
            piece = Piece(period)
        extended = piece.plus(kills)
        if extended is not piece:
            write_document(self._pieces[index], document, extended.encode())
        self._expect(extended, now, note)

    def _expect(self, piece: Piece, now: datetime, note: Callable[[str], None]) -> None:
        """Store in the sums what a piece holds, so that a later loss is noticed."""
        document, sums = self._read_sums(now, note)
        index = piece.period % PIECES
        changed = msgspec.structs.replace(
            sums,
            begun={**sums.begun, index: piece.period},
            contents={**sums.contents, index: contents_of(piece, now)},
        )
        if changed != sums:
            write_document(self._sums, document, encode_sums(changed))

    def _sum_up(self, piece: Piece, now: datetime, note: Callable[[str], None], zone: str) -> None:
        """Add the kills of a piece that is about to be reused to the totals, exactly once."""
        document, sums = self._read_sums(now, note)
        index = piece.period % PIECES
        if piece.period <= sums.periods.get(index, -1):
            return
        changed = msgspec.structs.replace(
            with_days(sums, piece.kills(), now, zone),
            periods={**sums.periods, index: piece.period},
            workloads=add_to_totals(piece.kills(), sums.workloads),
        )
        write_document(self._sums, document, encode_sums(changed))

    def _read_sums(self, now: datetime, note: Callable[[str], None]) -> tuple[Document, Sums]:
        """Read the sums, creating them if there are none. The history begins at that moment."""
        document = self._sums.read()
        if document is not None:
            try:
                return document, read_sums(document.text)
            except NewerHistory:
                raise
            except HistoryUnreadable as error:
                note(f"ConfigMap {NAMES[-1]} was reset: {error}")
        sums = Sums(now)
        return write_document(self._sums, document, encode_sums(sums)), sums


def write_document(document: Versioned, seen: Document | None, text: str) -> Document:
    """Replace the document that was ``seen``, or create it if that is None. Raises CallFailed."""
    return document.create(text, {}) if seen is None else document.swap(seen, text)
