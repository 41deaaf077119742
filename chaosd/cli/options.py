"""Options and arguments that several commands share."""

import math
from pathlib import Path
from typing import Annotated, Literal

import typer

from chaosd import duration

FILE_VARIABLE = "CHAOSD_FILE"
"""The image sets it, so that commands in the pod need no path."""
STDIN = Path("-")
"""The file name with which `chaosd check` reads standard input."""


def not_empty[T](context: typer.Context, parameter: typer.CallbackParam, value: T) -> T:
    """Reject an empty name on the command line.

    It usually comes from an unset shell variable, and must not turn one policy into all of them.
    """
    source = context.get_parameter_source(str(parameter.name))
    names = value if isinstance(value, list) else [value]
    if source is not None and source.name == "COMMANDLINE" and "" in names:
        raise typer.BadParameter("it is empty: is a shell variable unset?")
    return value


def _require_file(context: typer.Context, file: Path | None) -> Path | None:
    """Reject a file that doesn't exist, except in commands that stop something."""
    if file == STDIN and context.info_name == "check":
        return file
    if file and context.info_name not in ("halt", "undo"):
        try:
            file.stat()
        except FileNotFoundError, NotADirectoryError:
            raise typer.BadParameter(f"there is no file {file}") from None
        except OSError as error:
            raise typer.BadParameter(f"can't read {file}: {error.strerror}") from None
    return file


def parse_seconds(text: str | float) -> float:
    """Parse a timeout: a number of seconds, or a duration such as ``4m``."""
    try:
        seconds = float(text)
    except ValueError:
        try:
            seconds = duration.parse(str(text)).total_seconds()
        except ValueError as error:
            raise typer.BadParameter(str(error)) from None
    if math.isnan(seconds) or seconds < 1:
        raise typer.BadParameter("it must be at least 1 second")
    return seconds


_FILE = f"The configuration file. Default: {FILE_VARIABLE}, or the one in the cluster."
_KUBECONFIG = "A kubeconfig. Default: KUBECONFIG, ~/.kube/config, or the pod's service account."
_CONTEXT = "A kubeconfig context. Default: the current one."
_NAMESPACE = "The namespace that chaosd runs in. Default: this pod's, or chaosd."

FileOption = Annotated[
    Path | None, typer.Option("--file", "-f", metavar="FILE", callback=_require_file, help=_FILE)
]
Kubeconfig = Annotated[str | None, typer.Option(metavar="FILE", help=_KUBECONFIG)]
Context = Annotated[str | None, typer.Option(metavar="NAME", help=_CONTEXT)]
Namespace = Annotated[
    str | None, typer.Option("--namespace", "-n", metavar="NAME", help=_NAMESPACE)
]
AllNamespaces = Annotated[
    bool, typer.Option("--all-namespaces", "-A", help="All namespaces, which is the default.")
]
OutputFormat = Annotated[
    Literal["text", "json", "yaml"],
    typer.Option("--output", "-o", help="Text for people, or JSON or YAML for programs."),
]
"""A command with more formats declares its own parameter ``output``, with a longer Literal."""
BareFile = Annotated[Path | None, typer.Argument(metavar="[FILE]", help="The same as --file FILE.")]
PolicyName = Annotated[
    str, typer.Option("--policy", metavar="NAME", callback=not_empty, help="Only this policy.")
]


Timeout = Annotated[
    float,
    typer.Option(
        parser=parse_seconds, metavar="DURATION", help="How long to wait: seconds, or like 4m."
    ),
]
HaltReason = Annotated[str, typer.Option("--reason", "-r", help="The reason, shown in status.")]
TargetArgument = Annotated[
    str,
    typer.Argument(
        metavar="TARGET",
        help="A namespace, namespace/Kind/name, namespace/pod-name, Node/NAME or Etcd/NAME. "
        "Default: all.",
    ),
]
NameArgument = Annotated[
    str, typer.Argument(metavar="[NAME]", help="After a kind, as in: deployment web.")
]


def join_name(first: str, name: str) -> str:
    """Join the two arguments of ``KIND NAME``."""
    return f"{first} {name}" if name else first
