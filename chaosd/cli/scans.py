"""What ``chaosd risks`` and ``chaosd blockers`` share: options, and when a gap is a failure."""

from collections.abc import Sequence
from typing import Annotated

import typer

from chaosd.cli.options import not_empty
from chaosd.cli.output import Failed, UsageError, note
from chaosd.cli.session import Session
from chaosd.k8s.selector import key_problem
from chaosd.risks.scan import Reader


def _check_label_key(key: str | None) -> str | None:
    """Reject an invalid label key, which would silently match no owner."""
    if key is not None and (problem := key_problem(key)):
        raise typer.BadParameter(f"{problem}; write one such as team")
    return key


OnlyNamespace = Annotated[
    str | None,
    typer.Option(
        "--namespace", "-n", metavar="NAME", callback=not_empty, help="Only this namespace."
    ),
]
OwnerLabel = Annotated[
    str | None,
    typer.Option(
        metavar="KEY", callback=_check_label_key, help="The label or annotation that names owners."
    ),
]
Verbose = Annotated[
    bool, typer.Option("--verbose", help="Show everything that was found, however long that is.")
]
Strict = Annotated[bool, typer.Option("--strict", help="Exit 2 if anything could not be checked.")]


def make_reader(
    session: Session, namespace: str | None, owner_label: str | None
) -> tuple[Reader, str]:
    """Return a Reader and the API server's address. Raises UsageError for an unknown namespace."""
    where = session.connection.where()
    note(f"reading {where}")
    if owner_label is None and session.valid_configuration:  # usually chaosd isn't installed
        owner_label = session.valid_configuration.owner_label
    reader = Reader(session.connection.api, [namespace] if namespace else None, owner_label)
    if not reader.read_namespaces():
        raise UsageError(f"there is no namespace {namespace!r} in this cluster")
    return reader, where.server


def require_read(reader: Reader, *plurals: str) -> None:
    """Raise Failed if one of these resources, which the command depends on, couldn't be read."""
    unread = reader.cluster.unread_resources
    fail_if_unread([unread[plural] for plural in plurals if plural in unread])


def fail_if_unread(reasons: Sequence[str]) -> None:
    """Raise Failed if there is a reason why an essential resource couldn't be read."""
    if reasons:
        advice = "Ask for permission to list them, or name a namespace of yours with --namespace."
        raise Failed("\n".join([*(f"can't read {reason}" for reason in reasons), advice]))


def fail_if_strict(*, strict: bool, has_gaps: bool) -> None:
    """Raise Failed if ``--strict`` was given and something was not checked."""
    if strict and has_gaps:
        raise Failed("not everything could be checked, which is a failure with --strict")
