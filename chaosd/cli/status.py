"""``chaosd status``, once or until Ctrl-C."""

import sys
import time
from collections.abc import Callable, Sequence
from typing import Annotated

import typer
from msgspec.structs import replace
lazy from rich.live import Live
lazy from rich.style import Style
lazy from rich.text import Text

from chaosd.calls import CallFailed
from chaosd.cli.options import AllNamespaces
from chaosd.cli.output import Failed, InvalidConfigError, describe_error, is_terminal, write
from chaosd.cli.pending import read_pending_change
from chaosd.cli.session import NotStarted, Session, command
from chaosd.kill.admission import Conditions
from chaosd.kill.lead import ACTIVITY, Activity, read_spec
from chaosd.kill.state import StrayTaint
from chaosd.ledger.ledger import Ledger
from chaosd.ledger.store import LEDGER_UID, LedgerNewer, LedgerStore, LedgerUnusable, LedgerVersion
from chaosd.outputs.pages.page import status_text
from chaosd.outputs.status import LEASE_LOST, Status, StatusInputs
from chaosd.outputs.status import status as status_of
from chaosd.text import one_line
from chaosd.victims.etcd.drill.status import DrillStatus, judge_drill
lazy from chaosd.cli.console import out

_WATCH_SECONDS = 2.0
_STRAY_SCAN_SECONDS = 30.0
"""To find stray nodes, all nodes have to be listed."""

Watch = Annotated[bool, typer.Option("--watch", "-w", help="Update it every 2 seconds.")]
type FindStrays = Callable[[], Sequence[StrayTaint]]


@command
def status(session: Session, watch: Watch = False, _all: AllNamespaces = False) -> None:
    """Show whether chaosd can kill now, what it is doing, and its latest results."""
    if not watch:
        _print(session, read_status(session, session.find_stray_taints)[0])
    elif is_terminal(sys.stdout) and not session.json:
        _watch_on_screen(session)
    else:
        _print_changes(session)


def read_status(session: Session, find_strays: FindStrays | None = None) -> tuple[Status, Ledger]:
    """Build the status from the Lease, the ledger and the configuration, as far as each is
    readable.

    With ``find_strays`` it also has stray nodes and a pending configuration change.

    Raises CallFailed. Raises Failed where "nothing can be killed" might be false: a newer chaosd
    may be running or, with ``find_strays``, one in another namespace.
    """
    access = session.access
    problem = ""
    lease = access.lease.read()
    annotations = lease.annotations if lease else {}
    version: LedgerVersion | None = None
    try:
        version = LedgerStore(access.ledger, annotations.get(LEDGER_UID)).read()
    except LedgerUnusable as error:
        failure = session.explain_unusable_ledger(error)
        if isinstance(error, LedgerNewer) or (find_strays and isinstance(failure, NotStarted)):
            raise failure from None
        problem = str(failure)
    config_error = session.configuration_error
    if config_error and not isinstance(config_error, InvalidConfigError):
        session.note_once(str(config_error))
    activity = Activity.read(annotations.get(ACTIVITY))
    problems = config_error.problems if isinstance(config_error, InvalidConfigError) else ()
    conditions = Conditions(
        session.clock.stamp(),
        problems=tuple(map(str, problems)),
        annotation_halt=version.annotation_halt if version else None,
        probes=activity.probes,
        lag=activity.lag,
    )
    inputs = StatusInputs(
        lease=read_spec(lease.text) if lease else None,
        activity=activity,
        ledger_bytes=version.size if version else 0,
        strays=tuple(find_strays()) if find_strays else (),
        restore_drill=_read_drill(session) if find_strays else None,
    )
    ledger = version.ledger if version else None
    current = status_of(
        ledger, session.valid_configuration, conditions, ledger_problem=problem, known=inputs
    )
    if find_strays:
        renewed = current.leader.renewed if current.leader else None
        has_leader = renewed is not None and current.now - renewed <= LEASE_LOST
        loaded = activity.configuration if has_leader else None
        pending = read_pending_change(session, loaded)
        if pending.leader_differs and not (current.can_kill or activity.lag):
            # The leader may kill by its own, as with variables that come from a Secret.
            unread = replace(conditions, problems=())
            current = status_of(ledger, None, unread, ledger_problem=problem, known=inputs)
        current = replace(current, pending_change=pending.text)
    return current, ledger or Ledger()


def _read_drill(session: Session) -> DrillStatus | None:
    configuration = session.valid_configuration
    if configuration is None or configuration.restore_drill is None:
        return None
    now = session.clock.now()
    return judge_drill(configuration.restore_drill, session.connection.backups.read_drill(now), now)


def _print(session: Session, current: Status) -> None:
    if session.json:
        session.print_document(current)
        return
    first, _, rest = status_text(current, session.access.namespace).partition("\n")
    write(first, color=_choose_color(current), bold=True)
    write(rest.rstrip("\n"))


def _choose_color(current: Status) -> str | None:
    return "red" if current.can_kill or current.unrecovered or current.data_lost else None


class _Poller:
    """Reads the status repeatedly, reloading the configuration each time."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._strays: Sequence[StrayTaint] = ()
        self._next_scan = float("-inf")

    def read(self) -> tuple[Status, Ledger]:
        self._session.forget_configuration()
        return read_status(self._session, self._find_strays)

    def _find_strays(self) -> Sequence[StrayTaint]:
        if time.monotonic() >= self._next_scan:
            self._strays = self._session.find_stray_taints()
            self._next_scan = time.monotonic() + _STRAY_SCAN_SECONDS
        return self._strays


def _print_changes(session: Session) -> None:
    """Print the status whenever it changes, for logs and programs.

    A failure ends the command, so that silence never looks like "no change".
    """
    poller = _Poller(session)
    printed: object = None
    while True:
        current, ledger = poller.read()
        state = (
            ledger.revision,
            current.because,
            current.halts,
            current.problems,
            current.pending_change,
            [held.node for held in current.nodes_held],
        )
        if state != printed:
            _print(session, current)
            printed = state
        time.sleep(_WATCH_SECONDS)


def _watch_on_screen(session: Session) -> None:
    """Keep one screen up to date, for people. A failure is shown while it lasts."""
    namespace = session.access.namespace
    poller = _Poller(session)
    with Live(console=out, screen=True, auto_refresh=False) as screen:
        while True:
            try:
                current = poller.read()[0]
            except (Failed, CallFailed) as error:
                text = Text(one_line(describe_error(error, read_only=True)), style="red")
            else:
                first, _, rest = status_text(current, namespace).partition("\n")
                style = Style(color=_choose_color(current), bold=True)
                text = Text.assemble((first, style), "\n", rest)
            screen.update(text, refresh=True)
            time.sleep(_WATCH_SECONDS)
