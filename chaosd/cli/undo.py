"""``chaosd undo``: return nodes to service, and thaw frozen pods."""

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Annotated

import typer

from chaosd.calls import CallFailed
from chaosd.cli.halt import halt_and_wait
from chaosd.cli.options import HaltReason, Timeout, not_empty
from chaosd.cli.output import Failed, UsageError, describe_error, note, say
from chaosd.cli.session import NotStarted, Session, command, identify_user, poll
from chaosd.cli.thaw import FrozenPod, describe_still_frozen, describe_thawed, find_frozen, thaw_now
from chaosd.k8s.meta import NODE
from chaosd.k8s.names import POD, parse_name
from chaosd.kill.halt import put_back
from chaosd.kill.state import StrayTaint
from chaosd.kill.stray_taints import remove_stray
from chaosd.ledger.ledger import Ledger
from chaosd.ledger.store import LedgerUnusable
from chaosd.outputs.status import NodeHeld, nodes_held
from chaosd.text import local

Names = Annotated[
    list[str] | None,
    typer.Argument(
        metavar="[INTENT|NODE|POD]...",
        callback=not_empty,
        help="Nodes, pods, or IDs of actions (intents). Default: only list them.",
    ),
]
All = Annotated[bool, typer.Option("--all", help="Return all nodes, and end all freezes and cuts.")]
AndHalt = Annotated[bool, typer.Option("--halt", help="With --all: halt everything first.")]


@command
def undo(
    session: Session,
    named: Names = None,
    everything: All = False,
    and_halt: AndHalt = False,
    reason: HaltReason = "",
    timeout: Timeout = 60,
) -> None:
    """List what chaosd has drained, frozen or cut off, or return it to service now.

    This ends the action on those nodes or pods, and needs no running chaosd. Exits 0 when all of
    them are in service again. If neither the ledger nor the node says that this chaosd tainted it,
    you must name the node, because another chaosd may have tainted it.
    """
    if named and everything:
        raise UsageError("give either names or --all, not both")
    if (and_halt and not everything) or (reason and not and_halt):
        raise UsageError("--halt needs --all, and --reason needs --halt")
    session.connect_to_change()
    if and_halt:
        with suppress(LedgerUnusable):  # reported below
            _, pending = halt_and_wait(session, reason, timeout)
            summary = "halted, but not acknowledged" if pending else "halted everything"
            note(f"{summary}: nothing is killed until you run `chaosd resume`")
    _undo_or_list(session, named or (), timeout, everything=everything)


def _undo_or_list(
    session: Session, named: Sequence[str], timeout: float, *, everything: bool
) -> None:
    """Undo what is named, or everything. With neither, list what could be undone."""
    ledger, failure = _read_ledger(session)
    frozen = find_frozen(session, ledger)
    strays = session.find_stray_taints()
    if everything:
        if not all(stray.is_ours for stray in strays):
            note("stray nodes may be another chaosd's, so they stay: chaosd undo lists them")
        strays = tuple(stray for stray in strays if stray.is_ours)
    held = nodes_held(ledger.intents.values(), session.clock.stamp(), strays)
    if everything and failure and not isinstance(failure, NotStarted):
        if held or frozen:  # their marks and helper pods still identify them
            _put_back(session, held, frozen, timeout, _keep_rebooting(session, strays))
        raise Failed(f"{failure}; to see which nodes chaosd has tainted: chaosd undo")
    if failure:
        note(f"{failure}; so every chaosd taint counts as stray, unless this chaosd marked it")
    if named:
        names = {_respell(session, ledger, frozen, name.strip()) for name in named}
        frozen = [entry for entry in frozen if entry.is_named(names)]
        names -= {name for entry in frozen for name in entry.names}
        held = _select_named(session, ledger, held, names)
    elif (held or frozen) and not everything:
        _list(session, held, frozen)
        return
    _put_back(session, held, frozen, timeout, {} if named else _keep_rebooting(session, strays))


def _keep_rebooting(session: Session, strays: Iterable[StrayTaint]) -> dict[str, str]:
    """Why these nodes stay out of service, by intent: without a ledger, nothing stops a reboot."""
    return {
        stray.value: f"its machine may still go down until {local(until, session.zone)}."
        f" To return it anyway: chaosd undo {stray.node}"
        for stray in strays
        if (until := stray.kept_until(session.clock.now()))
    }


def _respell(session: Session, ledger: Ledger, frozen: Sequence[FrozenPod], text: str) -> str:
    """Write a node as ``Node/name``, and a pod as ``namespace/name`` or ``pod/name``."""
    if "/" not in text or any(entry.is_named([text]) for entry in frozen):
        return text
    try:
        parsed = parse_name(text)
    except ValueError:
        return text  # refused later, with what can be undone
    if (other := parsed.as_kind()) and not _is_pod(session, ledger, text):
        parsed = other
    if parsed.kind == POD:
        return f"{parsed.namespace or 'pod'}/{parsed.name}"
    return "/".join(filter(None, parsed))


def _read_ledger(session: Session) -> tuple[Ledger, Failed | None]:
    """Read the ledger, or return an empty one and why it is unusable."""
    try:
        return session.store.read().ledger, None
    except LedgerUnusable as error:
        return Ledger(), session.explain_unusable_ledger(error)


def _list(session: Session, held: Sequence[NodeHeld], frozen: Sequence[FrozenPod]) -> None:
    document: dict[str, list[object]] = {"owed": [*held]}
    for pod in frozen:
        document.setdefault("cut" if pod.dependency else "frozen", []).append(pod)
    if held or session.json:
        session.print_report(document, "nodes.txt", session.clock.stamp(), held=held)
    for entry in () if session.json else frozen:
        say(entry.describe(session.zone))


def _select_named(
    session: Session, ledger: Ledger, held: Sequence[NodeHeld], names: Iterable[str]
) -> tuple[NodeHeld, ...]:
    """Select the held nodes by node name or intent ID. Raises UsageError for an unknown name."""
    wanted = {name.removeprefix(f"{NODE}/") for name in names}
    for name in sorted(wanted - {key for entry in held for key in (entry.node, entry.intent)}):
        is_intent = ledger.find(name) is not None
        if "/" in name and _is_pod(session, ledger, name):
            note(f"{name}: neither the ledger nor a helper pod has a freeze or a cut of it")
            continue
        node = None if is_intent else session.reads.node(name)
        if node and node.drained_by:
            reason = "has a chaosd taint, and nodes can't be listed now"
            command = f"kubectl taint node {name} {node.drain_taint_key}-"
            raise Failed(f"{name} {reason}; to remove it: {command}")
        if node is None and not is_intent:
            listing = ", ".join(f"{entry.node} ({entry.intent})" for entry in held) or "nothing"
            raise UsageError(f"there is no node and no intent {name}; out of service: {listing}")
        note(f"{name}: not out of service")
    return tuple(entry for entry in held if {entry.node, entry.intent} & wanted)


def _is_pod(session: Session, ledger: Ledger, path: str) -> bool:
    """Whether ``namespace/name`` is a pod, or was a victim."""
    namespace, _, name = path.partition("/")
    if any(intent.victim.path == path for intent in ledger.all_intents()):
        return True
    return bool(namespace and name) and session.reads.pod(namespace, name) is not None


def _put_back(
    session: Session,
    held: Sequence[NodeHeld],
    frozen: Sequence[FrozenPod],
    timeout: float,
    kept: Mapping[str, str],
) -> None:
    """Thaw the pods, return the nodes, and print the result. Raises Failed if one isn't back.

    ``kept`` says why a stray's taint must stay, by its value.
    """
    strays = [entry for entry in held if entry.is_unrecorded]
    intent_ids = [entry.intent for entry in held if not entry.is_unrecorded]
    obstacles = {
        stray.intent: kept.get(stray.intent) or _remove_taint(session, stray) for stray in strays
    }
    if intent_ids or frozen:
        obstacles |= poll(partial(_undo, session, intent_ids, frozen), _describe_obstacles, timeout)
    undone = []
    owed = []
    lines = []
    errors = []
    for entry in held:
        row = {"intent": entry.intent, "node": entry.node}
        if obstacle := obstacles.get(entry.intent):
            owed.append({**row, "why": obstacle})
            errors.append(f"{entry.node} is not back (intent {entry.intent}): {obstacle}")
        else:
            detail = _describe_undone(session, entry)
            undone.append({**row, "detail": detail})
            lines.append(f"{detail} (intent {entry.intent})")
    for pod in frozen:
        row = {"intent": pod.intent, "node": pod.node, "pod": pod.pod}
        if obstacle := obstacles.get(pod.intent):
            owed.append({**row, "why": obstacle})
            errors.append(describe_still_frozen(pod, obstacle))
        else:
            detail = describe_thawed(session, pod)
            undone.append({**row, "detail": detail})
            lines.append(f"{detail} (intent {pod.intent})")
    if not (held or frozen):
        lines = ["found no node or pod to restore"]
    session.print_change({"undone": undone, "owed": owed}, *lines)
    if errors:
        raise Failed("\n".join(errors))


def _undo(
    session: Session, intent_ids: Sequence[str], frozen: Sequence[FrozenPod]
) -> Mapping[str, str]:
    """Go on with every undo. Returns why, by intent, for those that aren't done."""
    obstacles = dict(thaw_now(session, frozen))
    if intent_ids:
        targets = session.connection.targets
        obstacles |= put_back(session.store, session.clock, targets, identify_user(), intent_ids)
    return obstacles


def _describe_obstacles(obstacles: Mapping[str, str]) -> str:
    return "; ".join(f"waiting for {intent}: {reason}" for intent, reason in obstacles.items())


def _remove_taint(session: Session, stray: NodeHeld) -> str | None:
    """Remove the taint of a stray node. Returns the reason if it is still there."""
    try:
        return remove_stray(session.reads, stray.node, stray.intent)
    except CallFailed as error:
        return describe_error(error)


def _describe_undone(session: Session, entry: NodeHeld) -> str:
    """Describe how a node was returned to service."""
    if entry.is_unrecorded:
        return f"removed the drain taint {entry.intent} from node {entry.node}"
    intent = session.store.read().ledger.find(entry.intent)
    if intent and intent.undo and intent.undo.detail:
        return intent.undo.detail
    return f"{entry.node} is back"
