"""The exit code of a command that fails. Like ``start``, this needs only the standard library."""

_FINDING_COMMANDS = ("risks", "blockers")


def choose_failure_code(command: str | None) -> int:
    """Return the exit code for a command that couldn't do its work.

    That is 1, except for the commands that exit 1 when they find something. They exit 2, as grep
    and diff do.
    """
    return 2 if command in _FINDING_COMMANDS else 1
