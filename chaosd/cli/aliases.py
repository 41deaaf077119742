"""Old spellings of options, arguments and JSON fields. They keep working, but `--help` doesn't
show them."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Annotated, Any, Literal

import msgspec
import typer

from chaosd.calls import CallFailed
from chaosd.cli.output import Failed, describe_error, note
from chaosd.cli.session import Session
from chaosd.kill.halt import find_strays, remove_stray
from chaosd.ledger.store import LedgerUnusable
from chaosd.schedule.windows import Opening
from chaosd.victims.target import Right


def hint(old: str, new: str) -> None:
    """Point from an old spelling to the new one, in one line on standard error."""
    note(f"hint: {old} is an old spelling; use {new}")


def _hinting(old: str, new: str) -> Callable[..., Any]:
    """A callback that gives the hint if its option is on the command line."""

    def callback(context: typer.Context, parameter: typer.CallbackParam, value: Any) -> Any:
        source = context.get_parameter_source(str(parameter.name))
        if source is not None and source.name == "COMMANDLINE":
            hint(old, new)
        return value

    return callback


_WAIT_HINT = _hinting("--wait/--no-wait", "`chaosd attempt POLICY`, which waits for the result")
_STRAY_HINT = _hinting("--stray", "`chaosd undo NODE` for each stray node that `chaosd undo` lists")
_DEEP_HINT = _hinting("--deep", "`chaosd explain TARGET` to check all pods of a workload")
_WRITE_HINT = _hinting("--write", "`chaosd schema > FILE`")

Wait = Annotated[bool, typer.Option("--wait/--no-wait", hidden=True, callback=_WAIT_HINT)]
Stray = Annotated[bool, typer.Option("--stray", hidden=True, callback=_STRAY_HINT)]
Deep = Annotated[int, typer.Option(min=0, hidden=True, callback=_DEEP_HINT)]
Page = Annotated[
    Literal["json", "configuration", "metrics", "values"],
    typer.Argument(metavar="json", hidden=True),
]
Write = Annotated[Path | None, typer.Option(hidden=True, callback=_WRITE_HINT)]


def hint_at_page(page: str) -> None:
    """Give the hint for a page of ``chaosd schema`` that is published elsewhere now."""
    if page != "json":
        file = "the chart's values.schema.json" if page == "values" else f"docs/{page}.md"
        hint(f"`chaosd schema {page}`", file)


def hint_at_namespace(typed: str, workload: str | None) -> None:
    """Give the hint if a workload was named without its namespace."""
    if workload and workload.count("/") == 2 and workload.partition("/")[2] == typed.strip():
        hint(typed, workload)


def remove_strays(session: Session) -> None:
    """``undo --stray``: remove every taint of chaosd that the ledger doesn't know."""
    try:
        session.store.read()
    except LedgerUnusable as error:
        note(f"{session.explain_unusable_ledger(error)}; so every chaosd taint counts as stray")
    removed: list[dict[str, str]] = []
    remaining: list[dict[str, str]] = []
    for stray in find_strays(session.reads, session.store, session.clock.stamp()):
        try:
            obstacle = remove_stray(session.reads, stray.node, stray.value)
        except CallFailed as error:
            obstacle = describe_error(error)
        if obstacle:
            remaining.append({"node": stray.node, "why": obstacle})
        else:
            removed.append({"node": stray.node, "intent": stray.value})
    lines = [f"removed the taint of {row['intent']} from node {row['node']}" for row in removed]
    if not removed and not remaining:
        lines = ["no stray nodes"]
    session.print_change({"removed": removed, "left": remaining}, *lines)
    if remaining:
        raise Failed(
            "\n".join(f"node {row['node']} keeps its taint: {row['why']}" for row in remaining)
        )


def extend_window(window: Opening) -> dict[str, Any]:
    """The answer of ``chaosd windows``, with ``next_change`` beside ``nextChange``."""
    return {**msgspec.to_builtins(window), "next_change": window.next_change}


def describe_rule(permission: Right) -> dict[str, str]:
    """The API ``group`` of a missing permission, and the RBAC ``rule`` that grants it, as YAML."""
    qualified, slash, subresource = permission.resource.partition("/")
    plural, _, group = qualified.partition(".")
    lines = [
        "- apiGroups: [{}]".format(group or '""'),
        f"  resources: [{plural}{slash}{subresource}]",
    ]
    if permission.name:
        lines.append(f"  resourceNames: [{permission.name}]")
    lines.append(f"  verbs: [{', '.join(permission.verbs)}]")
    return {"group": group, "rule": "\n".join(lines)}
