"""A person inspects, accepts or repairs the ledger. It works with or without a leader.

Each change is a compare-and-swap on what was inspected, and raises Conflict if a daemon was faster.
"""

from collections.abc import Callable
from datetime import datetime, timedelta

from msgspec import Struct
from msgspec.structs import replace

from chaosd.calls import Conflict
from chaosd.kill.lead import LeaseSpec, write_spec
from chaosd.ledger.ledger import VERSION, Halt, Ledger
from chaosd.ledger.rules import prune
from chaosd.ledger.salvage import merge, read_number, salvage, start_orphaned_cooldowns
from chaosd.ledger.store import (
    LEDGER_UID,
    MAX_BYTES,
    SET_ASIDE_ANNOTATION,
    Document,
    LedgerNewer,
    Versioned,
    decode,
    encode,
    fit,
    fresh_revision,
)

_MAX_LEASE_TRIES = 5
_LONGEST_COOLDOWN = timedelta(days=366)
_HALT_REASON = "the ledger was repaired: check what was lost, then resume"


class Inspection(Struct, frozen=True):
    """What could be read of a ledger, whatever state it is in."""

    document: Document | None
    """The ConfigMap; None if it doesn't exist."""
    ledger: Ledger
    """The readable part."""
    lost: tuple[str, ...] = ()
    """What can't be read, beginning with the cause."""
    is_newer: bool = False
    """Whether a newer chaosd wrote it."""
    trusted: str | None = None
    """The UID that the Lease names."""

    @property
    def size(self) -> int:
        """The bytes of its text."""
        return len(self.document.text.encode()) if self.document else 0

    @property
    def is_foreign(self) -> bool:
        """Whether the Lease names another ledger."""
        return bool(self.trusted and self.document and self.document.uid != self.trusted)

    @property
    def is_full(self) -> bool:
        """Whether it is too large for new kills."""
        return self.size > MAX_BYTES

    @property
    def set_aside(self) -> str | None:
        """The ConfigMap with the ledger that this one replaced, until a repair or a resume."""
        return self.document.annotations.get(SET_ASIDE_ANNOTATION) if self.document else None


class Repaired(Struct, frozen=True):
    """What a repair did. ``copy`` is the ConfigMap with the damaged text."""

    changed: bool
    lost: tuple[str, ...] = ()
    copy: str = ""
    halted: bool = False


def inspect(document: Document | None, lease: Document | None = None) -> Inspection:
    """Read as much of a ledger as possible."""
    trusted = (lease.annotations.get(LEDGER_UID) or None) if lease else None
    if document is None:
        return Inspection(None, Ledger(), trusted=trusted)
    try:
        return Inspection(document, decode(document.text), trusted=trusted)
    except (ValueError, LedgerNewer) as error:
        # A damaged ledger can also be a newer one, which only its own chaosd fully understands.
        version = read_number(document.text, "version") or 0
        is_newer = isinstance(error, LedgerNewer) or version > VERSION
        readable = salvage(document.text)
        return Inspection(
            document, readable.ledger, (str(error), *readable.lost), is_newer, trusted
        )


def initialize(ledger: Versioned, lease: Versioned, seen: Inspection, now: datetime) -> str:
    """Create an empty ledger, or accept the readable one that was ``seen``.

    Returns the UID that the Lease then names. Raises CallFailed.
    """
    document = seen.document
    if document is None:
        document = ledger.create(encode(Ledger()), {})
    elif seen.is_foreign:
        document = ledger.swap(document, encode(_without_leader(seen.ledger, now)))
    _retry_on_conflict(lambda: _trust(lease, document.uid))
    return document.uid


def repair_damaged(
    ledger: Versioned, document: Document, seen: Inspection, who: str, now: datetime
) -> Repaired:
    """Copy the damaged text, then replace it with its readable part, halted. Raises CallFailed."""
    copy = ledger.set_aside(document)
    kept = _halted(start_orphaned_cooldowns(seen.ledger), seen.ledger.halt, who, now)
    ledger.swap(document, encode(_without_leader(kept, now)))
    return Repaired(changed=True, lost=seen.lost, copy=copy, halted=True)


def restore_set_aside(
    ledger: Versioned,
    document: Document,
    seen: Inspection,
    earlier: Inspection,
    who: str,
    now: datetime,
) -> Repaired:
    """Merge the readable part of the ``earlier`` ledger into the one that replaced it.

    Raises CallFailed.
    """
    merged = start_orphaned_cooldowns(merge(seen.ledger, earlier.ledger))
    kept = _halted(merged, earlier.ledger.halt, who, now)
    _, text = fit(replace(kept, revision=kept.revision + 1))
    ledger.swap(document, text, {SET_ASIDE_ANNOTATION: None})
    return Repaired(changed=True, lost=earlier.lost, copy=seen.set_aside or "", halted=True)


def shrink(ledger: Versioned, document: Document, seen: Inspection, now: datetime) -> Repaired:
    """Drop expired entries now, as a leader would soon. Raises CallFailed."""
    pruned = prune(seen.ledger, now, _LONGEST_COOLDOWN)
    _, text = fit(replace(pruned, revision=pruned.revision + 1))
    written = ledger.swap(document, text)
    return Repaired(changed=pruned != seen.ledger or len(written.text) < len(document.text))


def _halted(ledger: Ledger, earlier: Halt | None, who: str, now: datetime) -> Ledger:
    """Halt until somebody resumes. An existing halt without an end keeps its reason."""
    endless = (halt for halt in (earlier, ledger.halt) if halt and halt.until is None)
    return replace(ledger, halt=next(endless, Halt(who, _HALT_REASON, now)))


def _without_leader(ledger: Ledger, now: datetime) -> Ledger:
    """Remove the leader from a ledger that may lack kills.

    The next leader then records when it began, so that the history knows of the gap. A frozen
    leader can't continue its old term.
    """
    return replace(ledger, leader=None, revision=fresh_revision(ledger.revision, now))


def _trust(lease: Versioned, uid: str) -> None:
    document = lease.read()
    if document is None:
        lease.create(write_spec(LeaseSpec()), {LEDGER_UID: uid})
    elif document.annotations.get(LEDGER_UID) != uid:
        lease.swap(document, document.text, {LEDGER_UID: uid})


def _retry_on_conflict(write: Callable[[], None]) -> None:
    """Repeat a write to the Lease, which its holder may renew at any moment."""
    for tries_left in reversed(range(_MAX_LEASE_TRIES)):
        try:
            write()
        except Conflict:
            if not tries_left:
                raise
        else:
            return
