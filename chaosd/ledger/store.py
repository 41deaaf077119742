"""The ledger in its ConfigMap: read, written and changed by compare-and-swap."""

from collections.abc import Mapping
from datetime import datetime
from typing import Protocol

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from chaosd.calls import Conflict, ServerFault, Unanswered
from chaosd.ledger.abridge import abridge, ever_shorter, with_short_texts
from chaosd.ledger.bounds import bound_ledger
from chaosd.ledger.ledger import VERSION, Halt, Ledger
from chaosd.ledger.migrations import MIGRATIONS, Migrations, with_turns
from chaosd.ledger.packing import pack, to_json, unpack
from chaosd.ledger.rules import Change, Refusal
from chaosd.ledger.salvage import open_intents
from chaosd.reasons import Code, Reason, Reasons

MAX_BYTES = 900 * 1024
"""Above this, nothing new begins. The rest of a ConfigMap's 1 MiB is for what is under way."""
_MAX_RESERVED_BYTES = 940 * 1024
"""No intent or step is reserved that would make it larger. The rest is for results and halts."""
_CRITICAL_BYTES = 990 * 1024
"""Above this, any detail gives way, so that a halt still fits."""
_ROOMY_BYTES = 700 * 1024
"""How small abridging makes a full ledger, so that the next writes need not do it again."""
LEDGER_UID = "chaosd.io/ledger-uid"
"""An annotation of the Lease: which ledger is trusted."""
HALT_ANNOTATION = "chaosd.io/halt"
SET_ASIDE_ANNOTATION = "chaosd.io/set-aside"
"""Names the ConfigMap with the ledger that this one replaced, until a repair or a resume."""
_AFTER_LOSS = "chaosd"
"""Who has halted a ledger that replaces a lost one."""
_MAX_LOST_ANSWERS = 3
_MAX_TRIES = 10
"""Includes conflicts, which are cheap, and which a leader's own threads cause too."""


class Document(Struct, frozen=True):
    """One state of a stored object. ``version`` is its resourceVersion."""

    text: str
    version: str
    uid: str
    annotations: Mapping[str, str]


class Versioned(Protocol):
    """One object that is changed by compare-and-swap: the ledger, the lease."""

    def read(self) -> Document | None:
        """The object as it is now; None when it does not exist."""

    def create(self, text: str, annotations: Mapping[str, str]) -> Document:
        """Create the object. Raises Conflict if it exists."""

    def swap(
        self, seen: Document, text: str, annotations: Mapping[str, str | None] | None = None
    ) -> Document:
        """Replace the text if the object is still exactly ``seen``, or raise Conflict.

        The given annotations are set too, and None removes one. The request is sent once.
        """

    def set_aside(self, seen: Document) -> str:
        """Keep the text of ``seen`` in a ConfigMap of its own; returns its name."""


class LedgerUnusable(Exception):
    """There is no ledger that may be trusted; the message says why."""


class LedgerNewer(LedgerUnusable):
    """A newer chaosd wrote this ``text``. It is left unchanged for that version."""

    def __init__(self, message: str, text: str) -> None:
        super().__init__(message)
        self.text = text


class LedgerLost(LedgerUnusable):
    """The ledger is gone, damaged, rolled back or replaced, so the leader starts a new one.

    ``instead`` is what is there in its place.
    """

    def __init__(self, message: str, instead: Document | None = None) -> None:
        super().__init__(message)
        self.instead = instead


class LedgerVersion(Struct, frozen=True):
    """The ledger, and the exact state of the object that it was read from."""

    document: Document
    ledger: Ledger

    @property
    def size(self) -> int:
        """The bytes of its text."""
        return len(self.document.text.encode())

    @property
    def follows_loss(self) -> bool:
        """Whether it replaces a lost ledger, and nobody has resumed since."""
        return self.ledger.halt is not None and self.ledger.halt.who == _AFTER_LOSS

    @property
    def annotation_halt(self) -> str | None:
        """The text of a ``chaosd.io/halt`` annotation, None when there is none."""
        return self.document.annotations.get(HALT_ANNOTATION)


class LedgerStore:
    """Reads and writes the ledger.

    ``uid`` is the ledger's UID according to the Lease. Any other object, or none, is never trusted.
    With ``uid`` None, as in commands, whichever exists is trusted. ``last`` is the newest version
    that any thread of this process has read or written.
    """

    def __init__(self, versioned: Versioned, uid: str | None = None) -> None:
        self._versioned = versioned
        self.uid = uid
        self.last: LedgerVersion | None = None

    def read(self) -> LedgerVersion:
        """Read the ledger now. Raises LedgerUnusable if there is none to trust."""
        last = self.last  # taken before the read, which therefore can't be older
        document = self._versioned.read()
        if document is None:
            raise LedgerLost("the ledger is gone")
        if self.uid is not None and document.uid != self.uid:
            raise LedgerLost("the ledger is not the one that the lease names", document)
        unchanged = last is not None and last.document.text == document.text
        try:
            ledger = last.ledger if last and unchanged else decode(document.text)
        except ValueError as error:
            raise LedgerLost(f"the ledger was damaged: {error}", document) from error
        current = LedgerVersion(document, ledger)
        if last and last.document.uid == document.uid and ledger.revision < last.ledger.revision:
            back = f"from revision {last.ledger.revision} to {ledger.revision}"
            raise LedgerLost(f"the ledger went back {back}, as from a backup of etcd", document)
        self._remember(current)
        return current

    def newest(self) -> LedgerVersion:
        """Return the cached version, or read the ledger if no trusted one is cached.

        A stale version is safe to build on, because the API server refuses the write.
        """
        last = self.last
        if last is None or self.uid not in (None, last.document.uid):
            return self.read()
        return last

    def swap(
        self, current: LedgerVersion, ledger: Ledger, *, unhalt: bool = False
    ) -> LedgerVersion:
        """Write ``ledger`` once, if nothing has changed since ``current``.

        Raises Conflict if something has, and Unanswered or ServerFault if the outcome is unknown.
        """
        annotations = dict.fromkeys((HALT_ANNOTATION, SET_ASIDE_ANNOTATION)) if unhalt else None
        return self._write(current, *_next_revision(current, ledger), annotations)

    def reserve(self, current: LedgerVersion, ledger: Ledger) -> Reasons:
        """Write a ledger with a new intent or step, as :meth:`swap` does.

        If that would leave no room for results and halts, write nothing and return the reason.
        """
        ledger, text = _next_revision(current, ledger)
        if (size := _size(text)) > _MAX_RESERVED_BYTES:
            detail = f"its record would fill the ledger ({size // 1024} KiB)"
            return (Reason(Code.LEDGER_FULL, detail),)
        self._write(current, ledger, text, None)
        return ()

    def _write(
        self,
        current: LedgerVersion,
        ledger: Ledger,
        text: str,
        annotations: Mapping[str, str | None] | None,
    ) -> LedgerVersion:
        document = self._versioned.swap(current.document, text, annotations)
        written = LedgerVersion(document, ledger)
        self._remember(written)
        return written

    def change(self, change: Change, *, unhalt: bool = False) -> Ledger | Refusal:
        """Apply an idempotent change, and retry after a conflict or a lost answer.

        Returns the new ledger, or why the change was refused. ``unhalt`` also removes a halt by
        annotation. A refusal, or a change without effect, is only believed of a freshly read
        ledger, not of the cached one. Raises CallFailed.
        """
        last_error: Exception | None = None
        lost_answers = 0
        for attempt in range(_MAX_TRIES):
            current = self.read() if attempt else self.newest()
            changed = change(current.ledger)
            if isinstance(changed, Ledger):  # or a long text would be news every time
                changed = bound_ledger(changed, current.ledger)
            annotated = unhalt and current.annotation_halt is not None
            if isinstance(changed, Refusal) or (changed == current.ledger and not annotated):
                if attempt:
                    return changed
                continue
            try:
                return self.swap(current, changed, unhalt=unhalt).ledger
            except (Conflict, Unanswered, ServerFault) as error:
                last_error = error
                lost_answers += not isinstance(error, Conflict)
                if lost_answers == _MAX_LOST_ANSWERS:
                    raise
        if isinstance(last_error, Conflict):
            return Refusal(
                (Reason(Code.LEDGER_CONTENDED, f"others changed it {attempt + 1} times"),)
            )
        raise last_error or AssertionError("unreachable")

    def find(self) -> str | None:
        """The UID of the ledger that is there, usable or not. Raises CallFailed."""
        document = self._versioned.read()
        return document.uid if document else None

    def make(self) -> str:
        """Create an empty ledger, and return its UID. Raises CallFailed."""
        return self._versioned.create(encode(Ledger()), {}).uid

    def start_over(self, lost: LedgerLost, now: datetime) -> str:
        """Start a new ledger, and return its UID. Raises CallFailed.

        Limits, cooldowns and halts are lost with the old one, so the new one is halted until
        somebody resumes. The old text is kept in a ConfigMap, for `chaosd ledger repair`. Open
        intents that can still be read are taken over, so that nodes are put back.
        """
        old = lost.instead
        why = str(lost)
        revision = self.last.ledger.revision if self.last else 0
        copy = self._versioned.set_aside(old) if old else None
        if copy:
            why += (
                f"; before you resume, `chaosd ledger repair` can restore it from ConfigMap {copy}"
            )
        fresh = Ledger(
            revision=fresh_revision(revision, now),
            halt=Halt(_AFTER_LOSS, why, now),
            intents=open_intents(old.text) if old else {},
        )
        text = encode(fresh)
        if old:
            document = self._versioned.swap(old, text, {SET_ASIDE_ANNOTATION: copy})
        else:
            document = self._versioned.create(text, {})
        self._remember(LedgerVersion(document, fresh))
        return document.uid

    def _remember(self, seen: LedgerVersion) -> None:
        """Cache a version, unless another thread has cached a newer one meanwhile."""
        last = self.last
        same = last is not None and last.document.uid == seen.document.uid
        if last is None or not same or last.ledger.revision <= seen.ledger.revision:
            self.last = seen


def fresh_revision(known: int, now: datetime) -> int:
    """Return a revision above all earlier ones, even those that aren't ``known``.

    Otherwise a new ledger would look like one that was rolled back.
    """
    return max(known + 1, int(now.timestamp()))


_MAX_INDENTED_BYTES = 128 * 1024
_MAX_UNCOMPRESSED_BYTES = 512 * 1024
_REQUIRED_SECTIONS = (
    "version",
    "revision",
    "halt",
    "paused",
    "leader",
    "intents",
    "outcomes",
    "lastKills",
    "lastDryKills",
    "requests",
)
"""Every release writes these, so a text without one is damaged. Don't add new sections: stored
ledgers lack them."""
# Created on import: msgspec may crash if two threads decode a type for the first time at once.
_LEDGERS = msgspec.json.Decoder(Ledger)


def encode(ledger: Ledger) -> str:
    """The ledger as JSON: indented while it is small, and with packed outcomes when large."""
    raw = to_json(ledger)
    if len(raw) < _MAX_INDENTED_BYTES:
        return msgspec.json.format(raw, indent=1).decode()
    return (raw if len(raw) < _MAX_UNCOMPRESSED_BYTES else to_json(pack(ledger))).decode()


def _next_revision(current: LedgerVersion, ledger: Ledger) -> tuple[Ledger, str]:
    ledger = replace(ledger, version=VERSION, revision=current.ledger.revision + 1)
    return fit(bound_ledger(ledger, current.ledger))


def fit(ledger: Ledger) -> tuple[Ledger, str]:
    """Return the ledger and its text, with as many outcomes abridged as a full one needs."""
    text = encode(ledger)
    size = _size(text)
    if size <= MAX_BYTES:
        return ledger, text
    if ledger.history_failure and size <= _CRITICAL_BYTES:
        return ledger, text  # the history may lack those details, so kills stop instead
    shortest = abridge(ledger, len(ledger.outcomes))
    least = _size(encode(shortest))
    if least > MAX_BYTES:
        if size <= _CRITICAL_BYTES:
            return ledger, text  # something else fills it, so the outcomes would be cut in vain
        # The next survey finds the gaps of the workloads that still ask for one.
        shortest = replace(with_short_texts(shortest), gap_days={})
        return shortest, encode(shortest)
    goal = max(_ROOMY_BYTES, (least + MAX_BYTES) // 2)
    versions = ((shorter, encode(shorter)) for shorter in ever_shorter(ledger))
    return next((shorter, text) for shorter, text in versions if _size(text) <= goal)


def _size(text: str) -> int:
    return len(text.encode())


def full_reasons(size: int) -> Reasons:
    """Return a reason if a ledger of ``size`` bytes is too full for new reservations."""
    if size <= MAX_BYTES:
        return ()
    detail = (
        f"the ledger is full ({size // 1024} of {MAX_BYTES // 1024} KiB):"
        " kills resume when old entries have expired"
    )
    return (Reason(Code.LEDGER_FULL, detail),)


def decode(text: str, migrations: Migrations = MIGRATIONS) -> Ledger:
    """Parse what :func:`encode` wrote, in this release or an earlier one, and bound it.

    Raises ValueError if the text is damaged, and LedgerNewer.
    """
    return bound_ledger(_parse(text, migrations))


def _parse(text: str, migrations: Migrations) -> Ledger:
    if not text.strip():
        raise ValueError("it is empty")
    try:
        sections = msgspec.json.decode(text, type=dict[str, msgspec.Raw])
        version = msgspec.json.decode(sections.get("version", b"0"), type=int)
        if version > migrations.format:
            newer = (
                f"a newer chaosd wrote the ledger (version {version}), so that release has to run"
            )
            raise LedgerNewer(newer, text)
        if missing := [name for name in _REQUIRED_SECTIONS if name not in sections]:
            raise ValueError(f"it lacks {', '.join(missing)}")
        raw = unpack(sections)
        if version < migrations.format:
            raw = msgspec.json.encode(migrations.migrate(msgspec.json.decode(raw)))
        ledger = _LEDGERS.decode(raw)
        return ledger if "turns" in sections else with_turns(ledger)
    except RecursionError:
        raise ValueError("it is nested too deeply") from None
