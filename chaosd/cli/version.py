"""``chaosd --version``. It needs only the standard library."""


def print_version() -> None:
    """Print the program's name and version."""
    from importlib.metadata import version  # noqa: PLC0415 - slow, and only this needs it

    print(f"chaosd {version('chaosd')}")
