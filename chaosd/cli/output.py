"""What commands print, and how they fail."""

import io
import os
import re
import shutil
import sys
from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Any, TextIO

import msgspec
import typer

from chaosd.calls import Answered, Forbidden, NotSent, ServerFault, SignInFailed, Unanswered
from chaosd.text import escape_controls, one_line, several, wrap
lazy from chaosd.loading.document import Problem
lazy from chaosd.outputs.pages.page import text

EXIT_FAILURE = 1
EXIT_USAGE = 2
_JSON_PART_BYTES = 65_536


class Failed(Exception):
    """The command failed, and its input is not the cause. Exit code 1."""


class UsageError(Exception):
    """The input is invalid, and the message says what to write instead. Exit code 2."""


class OtherCommandMeant(UsageError):
    """The message ends with the command as typed, but with ``changes`` to these parameters.

    An empty value leaves a parameter out.
    """

    def __init__(self, message: str, changes: Mapping[str, str]) -> None:
        super().__init__(message)
        self.changes = changes


class InvalidConfigError(UsageError):
    """A file is invalid. ``problems`` has all its errors."""

    def __init__(self, file: str, problems: Sequence[Problem]) -> None:
        super().__init__(f"{file} has {several(len(problems), 'error')}")
        self.file = file
        self.problems = tuple(problems)


def describe_error(error: Exception, *, read_only: bool = False) -> str:
    """Explain a failed call to the user. ``read_only``: the command changes nothing."""
    match error:
        case SignInFailed():
            return str(error)
        case NotSent():
            return f"the API server can't be reached: {error}"
        case ServerFault() | Unanswered() if not read_only:
            return f"outcome unknown: {error}; check with `chaosd status`"
        case Forbidden(status=401):
            return (
                "the API server does not accept the credentials (401 Unauthorized): they have "
                "expired, or are not for this cluster"
            )
        case Forbidden():
            return f"the API server does not allow it: {error.message or error}"
        case Answered():
            return f"the API server answered {error}"
    return str(error) or type(error).__name__


def write(text: str, *, err: bool = False, color: str | None = None, **style: bool) -> None:
    """Print text on standard output, or on standard error. ``style`` is ``bold`` or ``dim``."""
    stream = sys.stderr if err else sys.stdout
    if (color or style) and _takes_styles(stream):
        color = None if os.environ.get("NO_COLOR") else color
        text = typer.style(text, fg=color, bold=style.get("bold"), dim=style.get("dim"))
    typer.echo(text, stream, color=True)


def is_terminal(stream: TextIO | None) -> bool:
    """Whether a stream is a terminal, or the variables that rich follows say to treat it so."""
    if (compatible := os.environ.get("TTY_COMPATIBLE")) in ("0", "1"):
        return compatible == "1"
    return bool(os.environ.get("FORCE_COLOR")) or (stream is not None and stream.isatty())


def _takes_styles(stream: TextIO | None) -> bool:
    return is_terminal(stream) and os.environ.get("TERM") not in ("dumb", "unknown")


def note(text: str) -> None:
    """Print a remark on standard error."""
    write(_hanging(text), err=True, dim=True)


def print_error(text: str) -> None:
    """Print an error on standard error."""
    write(f"chaosd: {_hanging(text)}", err=True, color="red")


def print_problems(error: InvalidConfigError) -> None:
    """Print each error of a file with its location."""
    for problem in error.problems:
        line = f":{problem.line}" if problem.line is not None else ""
        key = f"{problem.path}: " if problem.path else ""
        place = "" if error.file in problem.message else f"{error.file}{line}: {key}"
        write(one_line(place + problem.message), err=True)


def say(text: str) -> None:
    """Print one line to standard output. It is wrapped only on a terminal.

    A line break in it becomes a space, so that quoted text can't pose as a line of chaosd's.
    """
    line = one_line(text)
    width = shutil.get_terminal_size().columns
    for part in wrap(line, width) if is_terminal(sys.stdout) else [line]:
        write(part)


def _hanging(text: str) -> str:
    """Indent all lines but the first, so that quoted text can't pose as another message."""
    return re.sub(r"\n(?!  )", "\n  ", _printable(text))


def _printable(text: str) -> str:
    """Remove control characters, which quoted user input could send to the terminal."""
    return "\n".join(map(one_line, text.split("\n")))


def print_json(value: object) -> None:
    """Print one indented JSON document, as UTF-8 in any locale. Times are RFC 3339, in UTC."""
    document = io.BytesIO(msgspec.json.format(msgspec.json.encode(value), indent=2))
    # In parts, because the report of a large cluster has 20 MB, and each step would copy it.
    while lines := document.readlines(_JSON_PART_BYTES):
        typer.echo(escape_controls(b"".join(lines).decode()).encode(), nl=False)
    typer.echo()


def print_text(text: str) -> None:
    """Print stored text: unchanged for programs, without control characters on a terminal."""
    typer.echo(_printable(text) if is_terminal(sys.stdout) else text, color=True)


def print_page(template: str, now: datetime, zone: str, fields: Mapping[str, Any]) -> None:
    """Render a text template of chaosd/outputs/pages/templates with ``fields``, and print it."""
    if rendered := text(template, now, zone, fields).strip("\n"):
        write(rendered)
