"""The table of commands. A command's module is imported only when that command is used."""

from collections.abc import Iterator, Mapping
from importlib import import_module
from inspect import getdoc
from keyword import iskeyword
from typing import Any, NamedTuple, override

import typer
from typer.core import TyperCommand

from chaosd.cli.help import INSPECT, Command, Group

RUN = "Run"
ACT = "Stop and act"


class Entry(NamedTuple):
    """Where a command is defined, and how ``chaosd --help`` lists it.

    ``module`` is in this package, and has a function with the command's name, or one for each of
    the ``subcommands``. ``summary`` repeats the first paragraph of the function's docstring, so
    that the list needs no imports. A test compares the two.
    """

    module: str
    panel: str
    summary: str
    subcommands: tuple[str, ...] = ()


COMMANDS: Mapping[str, Entry] = {
    "run": Entry(
        "run", RUN, "Run chaosd until SIGTERM or Ctrl-C. It reloads the file when it changes."
    ),
    "sandbox": Entry(
        "run", RUN, "Try chaosd in a simulated cluster, whose API also works with kubectl."
    ),
    "try": Entry(
        "tryout", RUN, "Evict one pod of a Deployment, with nothing installed, and show the result."
    ),
    "witness": Entry(
        "witness",
        RUN,
        "Run a test client for a database. It writes and reads back, to find outages and losses.",
        ("postgresql", "redis"),
    ),
    "halt": Entry(
        "halt", ACT, "Stop everything, or one policy, until `chaosd resume` or for some time."
    ),
    "resume": Entry(
        "resume", ACT, "Allow kills again after a global halt, or after the pause of one policy."
    ),
    "undo": Entry(
        "undo",
        ACT,
        "List what chaosd has drained, frozen or cut off, or return it to service now.",
    ),
    "forgive": Entry(
        "forgive",
        ACT,
        "Allow kills again after a workload didn't recover, failed a test or lost data.",
    ),
    "attempt": Entry(
        "attempt",
        ACT,
        "Ask chaosd to run a policy once, now. Exits 0 if it killed, or would have in a dry run.",
    ),
    "message": Entry(
        "message", ACT, "Send a test message to each address of an owner. Exits 0 if all were sent."
    ),
    "status": Entry(
        "status",
        INSPECT,
        "Show whether chaosd can kill now, what it is doing, and its latest results.",
    ),
    "explain": Entry(
        "explain", INSPECT, "Show what could be killed and what couldn't, with every reason."
    ),
    "history": Entry(
        "history",
        INSPECT,
        "Was it chaosd? Show what chaosd did to something, or that it did nothing.",
    ),
    "report": Entry(
        "history",
        INSPECT,
        "Show what to fix first, grouped by cause, or the details of one workload.",
    ),
    "risks": Entry(
        "risks",
        INSPECT,
        "Find workloads that a kill or a drain would take down, and suggest fixes.",
    ),
    "blockers": Entry(
        "blockers",
        INSPECT,
        "Show what will block the next node upgrade, and which workloads will be down during it.",
    ),
    "check": Entry(
        "check",
        INSPECT,
        "Check a configuration. Exits 0 if it is valid, or 2 with a list of its errors.",
    ),
    "plan": Entry(
        "plan", INSPECT, "List upcoming kills, assuming that each succeeds and recovers at once."
    ),
    "windows": Entry(
        "check",
        INSPECT,
        "Show whether a time is in the hours that allow kills, why, and when that changes.",
    ),
    "schema": Entry("schema", INSPECT, "Print the JSON schema of the configuration, for editors."),
    "probes": Entry(
        "check",
        INSPECT,
        "Print the steady-state hypothesis of a Chaos Toolkit experiment as probes for chaosd.",
    ),
    "check-backup": Entry(
        "backup",
        INSPECT,
        "Restore an etcd backup into a temporary folder, and check its cluster and its age.",
    ),
    "ledger": Entry(
        "ledger",
        ACT,
        "Show, create or repair the ledger: the ConfigMap with chaosd's state.",
        ("show", "init", "repair"),
    ),
}


class LazyCommands(Mapping[str, Any]):
    """The commands by name, each built on first use."""

    def __init__(self) -> None:
        self._built: dict[str, Any] = {}

    @override
    def __iter__(self) -> Iterator[str]:
        return iter(COMMANDS)

    @override
    def __len__(self) -> int:
        return len(COMMANDS)

    @override
    def __getitem__(self, name: str) -> Any:
        if name not in self._built:
            self._built[name] = _build_command(name, COMMANDS[name])
        return self._built[name]


def outline_commands() -> dict[str, Any]:
    """Return commands that have only what a list of them shows. They can't be run."""
    return {
        name: TyperCommand(name, help=entry.summary, rich_help_panel=entry.panel)
        for name, entry in COMMANDS.items()
    }


def _build_command(name: str, entry: Entry) -> Any:
    """Import a command's module, and build the command or its group of subcommands."""
    module = import_module(f"chaosd.cli.{entry.module}")
    app = typer.Typer(
        cls=Group,
        name=name,
        help=entry.summary,
        rich_help_panel=entry.panel,
        no_args_is_help=True,
        add_completion=False,
    )
    panel = None if entry.subcommands else entry.panel
    for command_name in entry.subcommands or (name,):
        suffix = "_" if iskeyword(command_name) else ""
        function = getattr(module, command_name.replace("-", "_") + suffix)
        text = _unwrap(getdoc(function) or "")
        app.command(command_name, cls=Command, help=text, rich_help_panel=panel)(function)
    return typer.main.get_command(app)


def _unwrap(docstring: str) -> str:
    """Let paragraphs flow at any width. Typer would keep the line breaks of the source."""
    return "\n\n".join(" ".join(paragraph.split()) for paragraph in docstring.split("\n\n"))
