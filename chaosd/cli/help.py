"""Commands that correct a command line, and whose help shows no ``<bool>`` after a flag."""

from typing import Any, override

from typer.core import TyperCommand, TyperGroup, TyperOption

from chaosd.cli.habits import refuse_kubectl_options, retype
from chaosd.cli.output import OtherCommandMeant, UsageError
lazy from chaosd.cli.extra_arguments import describe_extra_arguments  # too slow for --help

INSPECT = "Inspect"
"""The help panel of the commands that only read."""


class Command(TyperCommand):
    """A single command."""

    @override
    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        """Parse the command's options and arguments. Raises UsageError."""
        if ctx.resilient_parsing:
            return super().parse_args(ctx, args)
        refuse_kubectl_options(ctx, args, only_reads=self.rich_help_panel == INSPECT)
        ctx.allow_extra_args = True
        if extra := super().parse_args(ctx, args):
            raise UsageError(describe_extra_arguments(ctx, extra))
        return []

    @override
    def invoke(self, ctx: Any) -> Any:
        """Run the command."""
        try:
            return super().invoke(ctx)
        except OtherCommandMeant as error:
            raise UsageError(f"{error}. Run: {retype(ctx, error.changes)}") from None

    @override
    def format_help(self, ctx: Any, formatter: Any) -> None:
        """Print the help."""
        _hide_flag_types(self.get_params(ctx))
        super().format_help(ctx, formatter)


class Group(TyperGroup):
    """A command with subcommands."""

    @override
    def format_help(self, ctx: Any, formatter: Any) -> None:
        """Print the help."""
        _hide_flag_types(self.get_params(ctx))
        super().format_help(ctx, formatter)


def _hide_flag_types(parameters: list[Any]) -> None:
    for parameter in parameters:
        if isinstance(parameter, TyperOption) and parameter.is_flag:
            parameter.metavar = ""
