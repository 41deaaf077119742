"""The ``chaosd`` program: its commands, and how errors become exit codes."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Annotated, Any, override

import typer

from chaosd.calls import CallFailed, SignInFailed
from chaosd.cli.commands import COMMANDS, LazyCommands, outline_commands
from chaosd.cli.failure_code import choose_failure_code
from chaosd.cli.habits import respell
from chaosd.cli.help import INSPECT, Group
from chaosd.cli.interpreter import tune_interpreter
from chaosd.cli.output import (
    EXIT_USAGE,
    Failed,
    InvalidConfigError,
    UsageError,
    describe_error,
    print_error,
    print_problems,
)
from chaosd.cli.version import print_version
lazy from chaosd.outputs.pages.manual import find_manual

INTERRUPTED = 130
_READ_ONLY_COMMANDS = frozenset(name for name, entry in COMMANDS.items() if entry.panel == INSPECT)


class Commands(Group):
    """Turns expected errors into a message and an exit code. A bug keeps its traceback."""

    @override
    def invoke(self, ctx: typer.Context) -> Any:  # type: ignore[override]
        """Run the command that was given."""
        try:
            return super().invoke(ctx)
        except InvalidConfigError as error:
            print_problems(error)
            raise typer.Exit(EXIT_USAGE) from None
        except UsageError as error:
            print_error(str(error))
            raise typer.Exit(EXIT_USAGE) from None
        except (Failed, CallFailed) as error:
            print_error(
                describe_error(error, read_only=ctx.invoked_subcommand in _READ_ONLY_COMMANDS)
            )
            is_typo = isinstance(error, SignInFailed) and error.named
            code = EXIT_USAGE if is_typo else choose_failure_code(ctx.invoked_subcommand)
            raise typer.Exit(code) from None
        except KeyboardInterrupt:
            raise typer.Exit(INTERRUPTED) from None


class _ChaosdCommands(Commands):
    """The commands of ``chaosd`` itself, loaded on demand."""

    def __init__(self, **options: Any) -> None:
        options["commands"] = LazyCommands()
        super().__init__(**options)

    @override
    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        """Parse the command line, with the habits of kubectl's users."""
        try:
            words = args if ctx.resilient_parsing else respell(args, COMMANDS)
        except UsageError as error:
            print_error(str(error))
            raise typer.Exit(EXIT_USAGE) from None
        return super().parse_args(ctx, words)

    @override
    def list_commands(self, ctx: Any) -> list[str]:
        """Return the names of the commands, without loading them."""
        del ctx
        return [*COMMANDS]

    @override
    def format_help(self, ctx: Any, formatter: Any) -> None:
        """Print the help, without loading the commands that it lists."""
        with self._outlined():
            super().format_help(ctx, formatter)
        typer.echo(f" The manual, which messages cite as docs/, is in {find_manual()}")

    @override
    def shell_complete(self, ctx: Any, incomplete: str) -> list[Any]:
        """Complete a command's name, without loading the commands."""
        with self._outlined():
            return super().shell_complete(ctx, incomplete)

    @contextmanager
    def _outlined(self) -> Iterator[None]:
        commands = self.commands
        self.commands = outline_commands()
        try:
            yield
        finally:
            self.commands = commands


app = typer.Typer(
    cls=_ChaosdCommands,
    name="chaosd",
    no_args_is_help=True,
    pretty_exceptions_enable=False,
    context_settings={"help_option_names": ["-h", "--help"]},
)


def _print_version(requested: bool) -> None:
    if requested:
        print_version()
        raise typer.Exit


@app.callback()
def chaosd(
    _: Annotated[
        bool,
        typer.Option(
            "--version", callback=_print_version, is_eager=True, help="Print the version."
        ),
    ] = False,
) -> None:
    """Kill random pods, nodes and etcd members on a schedule, and watch them recover.

    Exit codes: 0 success, 1 failure, 2 invalid input.

    `try` and `attempt --verdict` also exit 3 if the workload failed, and 4 if it neither
    failed nor passed, as with the result RECOVERED.
    """


def main() -> None:
    """Run the command of ``sys.argv``."""
    tune_interpreter()
    app()


if __name__ == "__main__":
    main()
