"""For which times the records are incomplete. A clear "no" needs unbroken records of its time.

Kills are first in the ledger, and are copied to the history later. So the history remembers how far
it has copied which ledger, and what each piece should hold. Every loss then shows by comparing
these, whether or not a daemon saw it happen.
"""

from collections.abc import Collection, Iterable
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

from msgspec import Struct

from chaosd.history.records import Contents, Copied, Piece, Sums, begins
from chaosd.ledger.ledger import KEEP, Ledger

EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
FOREVER = datetime.max.replace(tzinfo=UTC)
RECORDS_LOST = "records were lost"
_LATE_KILL = timedelta(minutes=1)
"""How long after the ledger was lost a kill that it had reserved may still land."""
_MAX_GAPS = 20
type Span = tuple[datetime, datetime]


class Gap(Struct, frozen=True):
    """A span in which kills may be missing from the records; all time by default."""

    why: str
    since: datetime = EPOCH
    until: datetime = FOREVER

    def overlaps(self, since: datetime, until: datetime) -> bool:
        return self.since <= until and since <= self.until

    def describe(self, zone: str) -> str:
        """Describe the gap in a sentence, with times in ``zone``."""
        if self.since == EPOCH:
            return self.why
        since = to_minute(self.since, zone)
        until = "now" if self.until == FOREVER else to_minute(self.until, zone)
        return f"kills from {since} to {until} may be missing, because {self.why}"


def to_minute(at: datetime, zone: str) -> str:
    """Format an instant as a date and a time in ``zone``, with the zone's name."""
    return f"{at.astimezone(ZoneInfo(zone)):%Y-%m-%d %H:%M} {zone}"


def records_begin(sums: Sums | None, ledger: Ledger, now: datetime) -> datetime:
    """The instant before which neither the history nor the ledger is known to be complete."""
    history_began = sums.began if sums else now
    if ledger.began is None:
        return history_began
    return min(history_began, max(ledger.began, ledger.pruned_until or EPOCH))


def find_ledger_gap(sums: Sums, ledger: Ledger, now: datetime) -> Gap | None:
    """Find the span whose kills left the ledger before they were copied to the history.

    A ledger that never had a leader represents an unusable one.
    """
    copied = sums.copied
    since = copied.missing_since if copied else sums.began
    if ledger.leader is None:
        return Gap("the ledger is lost or can't be read", since)
    gaps: list[tuple[datetime, str]] = []
    is_same = ledger.began == copied.ledger_began if copied else (ledger.began or EPOCH) <= since
    if not is_same:
        # A ledger that is older than the last copy comes from a backup.
        is_new = ledger.began is not None and ledger.began >= (copied.at if copied else since)
        until = ledger.began if ledger.began and is_new else now
        gaps.append((until + _LATE_KILL, "the ledger was lost"))
    elif copied and ledger.revision < copied.revision:
        gaps.append((now + _LATE_KILL, "the ledger was replaced by an older one"))
    if ledger.pruned_until and ledger.pruned_until >= (copied.ended_before if copied else since):
        gaps.append((ledger.pruned_until, "the history could not be written"))
    restored_at = ledger.resumed.unsure_at if ledger.resumed else None
    if restored_at and copied and restored_at > copied.at:
        gaps.append((restored_at, "the ledger may be from a backup of etcd"))
    if not gaps:
        return None
    until, why = max(gaps)
    return Gap(why, since, until)


def copied_so_far(ledger: Ledger, written: Collection[str], now: datetime) -> Copied:
    """How far a ledger is copied, once the intents with the ``written`` ids are in the history."""
    pending = [
        intent for intent in ledger.all_intents() if intent.id not in written and not intent.dry_run
    ]
    return Copied(
        at=now,
        ledger_began=ledger.began,
        revision=ledger.revision,
        ended_before=min([now, *(intent.closed_at for intent in pending if intent.closed_at)]),
        missing_since=min([now, *(intent.reserved_at for intent in pending)]),
    )


def contents_of(piece: Piece, now: datetime) -> Contents:
    """Summarize what a piece holds. Unreadable lines may be from any time in its period."""
    spans = [(kill.at, kill.ended or kill.at) for kill in piece.kills()]
    if len(spans) < len(piece.lines) or not spans:
        spans.append(_span_of(piece.period))
    since = min(began for began, _ in spans)
    until = min(now, max(ended for _, ended in spans))
    return Contents(len(piece.lines), since, until + timedelta(seconds=1))  # times are rounded down


def has_lost_kills(piece: Piece | None, index: int, sums: Sums) -> bool:
    """Whether a piece (None: gone or unreadable) lacks kills that were written to it."""
    period = sums.begun.get(index)
    if period is None:
        return False
    if piece is None or piece.period < period:
        return True
    expected = sums.contents.get(index)
    return piece.period == period and expected is not None and len(piece.lines) < expected.kills


def piece_gap(why: str, index: int, sums: Sums | None) -> Gap:
    """The span of the kills that were written to a piece; all time if there are no sums."""
    if sums is None:
        return Gap(why)
    if index not in sums.begun:  # nothing was written to it since these sums began
        return Gap(why, until=sums.began)
    if expected := sums.contents.get(index):
        return Gap(why, expected.since, expected.until)
    return Gap(why, *_span_of(sums.begun[index]))


def _span_of(period: int) -> Span:
    """A piece has the kills that ended in its period, and these may have begun the day before."""
    return begins(period) - KEEP, begins(period + 1)


def merge_spans(spans: Iterable[Span]) -> tuple[Span, ...]:
    """Sort spans and merge those that overlap. If too many remain, merge the oldest."""
    joined: list[Span] = []
    for since, until in sorted(spans):
        if joined and since <= joined[-1][1]:
            joined[-1] = joined[-1][0], max(joined[-1][1], until)
        else:
            joined.append((since, until))
    if len(joined) > _MAX_GAPS:
        joined[: 1 - _MAX_GAPS] = [(joined[0][0], joined[-_MAX_GAPS][1])]
    return tuple(joined)
