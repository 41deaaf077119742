"""``chaosd --version``. It needs only the standard library."""

lazy from importlib.metadata import version  # slow to import


def print_version() -> None:
    """Print the program's name and version."""
    print(f"chaosd {version('chaosd')}")
