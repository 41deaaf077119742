"""``chaosd ledger show``, ``init`` and ``repair``."""

import sys
from collections.abc import Callable, Iterator
from typing import Annotated

import msgspec
import typer

from chaosd.api_client.documents import LEDGER_NAME, LedgerDocument
from chaosd.calls import CallFailed, Conflict, Forbidden
from chaosd.cli.output import (
    EXIT_FAILURE,
    Failed,
    UsageError,
    describe_error,
    note,
    print_error,
    print_text,
    say,
)
from chaosd.cli.session import Session, command, identify_user
from chaosd.kill.repair import (
    Inspection,
    Repaired,
    initialize,
    inspect,
    repair_damaged,
    restore_set_aside,
    shrink,
)
from chaosd.ledger.ledger import Ledger
from chaosd.ledger.packing import to_json
from chaosd.ledger.store import MAX_BYTES
from chaosd.text import MAX_LINES, escape_controls, several

_MAX_TRIES = 5
_MAX_LOST_LINES = 20
_MAX_PART_BYTES = 300

Raw = Annotated[bool, typer.Option("--raw", help="Print the stored text, damaged or not.")]
Yes = Annotated[bool, typer.Option("--yes", "-y", help="Don't ask for confirmation.")]


@command
def show(session: Session, raw: Raw = False) -> None:
    """Show the ledger, as far as it can be read. Exit 1 if something is wrong with it."""
    inspection = _inspect(session)
    document = inspection.document
    problems = list(_list_problems(inspection))
    if raw:
        print_text(document.text if document else "")
    elif session.json:
        session.print_document(
            {
                "exists": document is not None,
                "uid": document.uid if document else None,
                "named": inspection.trusted,
                "bytes": inspection.size,
                "problems": problems,
                "lost": inspection.lost,
                "setAside": inspection.set_aside,
                "ledger": msgspec.Raw(to_json(inspection.ledger)) if document else None,
            }
        )
    elif document:
        say(
            f"ledger {document.uid} in namespace {session.connection.namespace}: revision "
            f"{inspection.ledger.revision}, {inspection.size / 1024:.1f} KiB, "
            f"{_summarize(inspection.ledger)}"
        )
        _print_ledger(inspection.ledger)
        _note_lost(inspection)
    if inspection.set_aside and not session.json:
        note(
            f"it replaced the ledger in ConfigMap {inspection.set_aside}: "
            "see `chaosd ledger repair`"
        )
    if not session.json:
        for problem in problems:
            print_error(problem)
    if problems and (document or inspection.trusted):
        raise typer.Exit(EXIT_FAILURE)


def _print_ledger(ledger: Ledger) -> None:
    """Print all of a small ledger, and a line for each part of a large one."""
    stored = to_json(ledger)
    text = msgspec.json.format(stored, indent=1).decode()
    if len(text.splitlines()) < MAX_LINES:
        print_text(escape_controls(text))
        return
    for name, part in msgspec.json.decode(stored, type=dict[str, msgspec.Raw]).items():
        content = escape_controls(bytes(part).decode())
        say(f"{name}: {content if len(part) <= _MAX_PART_BYTES else f'{len(part) / 1024:.1f} KiB'}")
    say("Of its large parts, only the size is shown. See all of it with --output json.")


@command
def init(session: Session, yes: Yes = False) -> None:
    """Create an empty ledger, or accept one that was restored or replaced.

    chaosd creates its first ledger by itself, and a running one replaces a lost ledger and halts.
    This command doesn't halt. An empty ledger has no halts, limits or cooldowns.
    """
    session.connect_to_change()
    uid, changed = _retry_on_conflict(lambda: _init(session, yes=yes))
    done = f"chaosd now trusts ledger {uid}"
    unchanged = "nothing to do: the ledger exists, and the Lease names it"
    session.print_change({"changed": changed, "uid": uid}, done if changed else unchanged)


def _init(session: Session, *, yes: bool) -> tuple[str, bool]:
    """Return the UID of the trusted ledger, and whether anything was written."""
    inspection = _inspect(session)
    connection = session.connection
    where = f"in namespace {connection.namespace}"
    _refuse_newer(inspection)
    if inspection.lost:
        raise Failed(
            f"the ledger is damaged: {inspection.lost[0]}. Run `chaosd ledger repair` first"
        )
    if inspection.document and inspection.document.uid == inspection.trusted:
        if inspection.set_aside:
            note("chaosd has replaced a ledger and halted: see `chaosd ledger repair`")
        return inspection.document.uid, False
    if inspection.document:
        question = f"Accept the ledger {where}, with {_summarize(inspection.ledger)}?"
    elif inspection.trusted:
        question = f"Create an empty ledger {where}, without halts, limits and cooldowns?"
    else:
        question = f"Create a ledger {where}? chaosd has not started there, and creates its own."
    _confirm(question, yes=yes)
    return initialize(connection.ledger, connection.lease, inspection, session.clock.stamp()), True


@command
def repair(session: Session, yes: Yes = False) -> None:
    """Keep what can be read of a damaged ledger, and halt until `chaosd resume`.

    The damaged text stays in a ConfigMap of its own. If a running chaosd has replaced the ledger
    already, its halts, limits and cooldowns are restored from there. A full ledger only loses its
    expired entries.
    """
    session.connect_to_change()
    repaired = _retry_on_conflict(lambda: _repair(session, yes=yes))
    if repaired.copy:
        lines = [
            "repaired the ledger",
            f"the old text is in ConfigMap {repaired.copy}",
            "chaosd is halted: check what was lost, then run `chaosd resume`",
        ]
    else:
        lines = ["dropped expired entries" if repaired.changed else "no entry has expired yet"]
    session.print_change(msgspec.structs.asdict(repaired), *lines)
    if _inspect(session).is_foreign:
        note("the Lease names another ledger: run `chaosd ledger init` to accept this one")


def _repair(session: Session, *, yes: bool) -> Repaired:
    inspection = _inspect(session)
    document = inspection.document
    ledger = session.connection.ledger
    _refuse_newer(inspection)
    if document and inspection.lost:
        _note_lost(inspection)
        _confirm(f"Keep {_summarize(inspection.ledger)}, and halt chaosd?", yes=yes)
        return repair_damaged(ledger, document, inspection, identify_user(), session.clock.stamp())
    if document and inspection.set_aside:
        earlier = _inspect_set_aside(session, inspection.set_aside)
        _refuse_newer(earlier)
        _note_lost(earlier)
        what = f"{_summarize(earlier.ledger)} from ConfigMap {inspection.set_aside}"
        _confirm(f"Restore {what}, and halt chaosd?", yes=yes)
        return restore_set_aside(
            ledger, document, inspection, earlier, identify_user(), session.clock.stamp()
        )
    if document and inspection.is_full:
        return shrink(ledger, document, inspection, session.clock.stamp())
    raise Failed(f"nothing to repair: {next(_list_problems(inspection), 'the ledger is intact')}")


def _inspect(session: Session) -> Inspection:
    connection = session.connection
    try:
        return inspect(connection.ledger.read(), connection.lease.read())
    except CallFailed as error:
        raise Failed(describe_error(error, read_only=True)) from None


def _inspect_set_aside(session: Session, name: str) -> Inspection:
    connection = session.connection
    prefix = f"{LEDGER_NAME}-damaged-"
    # Whoever may halt can write the annotation, and must not choose what this command reads.
    if not (name.startswith(prefix) and name.removeprefix(prefix).isalnum()):
        raise Failed(f"nothing to repair: {name[:100]!r} is not a ledger that was set aside")
    try:
        document = LedgerDocument(connection.api, connection.namespace, name).read()
    except Forbidden:
        raise Failed(
            f"permission denied: the old ledger is in ConfigMap {name}. Run this command with an "
            "account that can read it; chaosd's own can't"
        ) from None
    if document is None:
        raise Failed(f"nothing to repair: ConfigMap {name}, which had the old ledger, is gone")
    return inspect(document)


def _refuse_newer(inspection: Inspection) -> None:
    if inspection.is_newer:
        raise Failed("nothing was changed: a newer chaosd wrote this ledger, so use that version")


def _list_problems(inspection: Inspection) -> Iterator[str]:
    """Yield each reason why chaosd can't use the ledger, with its fix."""
    if inspection.document is None and inspection.trusted:
        yield "the ledger is gone: `chaosd ledger init` creates an empty one"
    elif inspection.document is None:
        yield "there is no ledger yet: chaosd creates it at its first start"
    if inspection.is_foreign:
        yield "the Lease names another ledger: `chaosd ledger init` accepts this one"
    if inspection.is_newer:
        yield "a newer chaosd wrote the ledger: run that version"
    elif inspection.lost:
        yield f"the ledger is damaged ({inspection.lost[0]}): `chaosd ledger repair` keeps the rest"
    elif inspection.is_full:
        size = f"{inspection.size // 1024} of {MAX_BYTES // 1024} KiB"
        yield f"the ledger is full ({size}): `chaosd ledger repair` drops expired entries"


def _summarize(ledger: Ledger) -> str:
    counts = (
        several(bool(ledger.halt) + len(ledger.paused), "halt"),
        several(len(ledger.intents), "open intent"),
        several(len(ledger.outcomes), "outcome"),
        several(len(ledger.last_kills) + len(ledger.last_dry_kills), "last kill"),
    )
    return ", ".join(counts)


def _note_lost(inspection: Inspection) -> None:
    for part in inspection.lost[:_MAX_LOST_LINES]:
        note(f"can't be read: {part}")
    if len(inspection.lost) > _MAX_LOST_LINES:
        note(f"and {len(inspection.lost) - _MAX_LOST_LINES} more; --output json lists all")


def _confirm(question: str, *, yes: bool) -> None:
    if yes:
        return
    if not sys.stdin.isatty():
        raise UsageError(f"{question} Can't ask without a terminal: add --yes")
    if not typer.confirm(question, err=True):
        raise Failed("nothing was changed")


def _retry_on_conflict[T](change: Callable[[], T]) -> T:
    """A daemon may write first. Then its ledger is inspected, and the question is asked again."""
    for _ in range(_MAX_TRIES):
        try:
            return change()
        except Conflict:
            note("the ledger has changed meanwhile: reading it again")
    raise Failed(f"the ledger changed {_MAX_TRIES} times meanwhile: run the command again")
