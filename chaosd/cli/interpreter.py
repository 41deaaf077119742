"""Settings of the whole process that make chaosd start and exit sooner."""

import atexit
import gc
import os
import sys
from collections.abc import Sequence
from importlib import import_module

_STARTUP_OBJECTS = 250_000
"""More than the daemon's imports create. Those are rarely garbage, so scanning them is wasted."""
EAGER_COMMANDS = frozenset({"run", "try", "sandbox", "witness", "check", "check-backup"})
"""These kill, serve, or work in threads against a deadline, and must not stop there to import."""
_LAZY_PACKAGES = sys.stdlib_module_names | {
    "chaosd",
    "jinja2",
    "kubernetes",
    "msgspec",
    "pydantic",
    "pydantic_core",
    "typer",
    "urllib3",
    "yaml",
}
"""The packages whose imports may wait. tests/cli/test_lazy_imports.py runs them that way. Others,
such as boto3, may depend on an import's side effects."""


def defer_imports(command: str | None, arguments: Sequence[str]) -> None:
    """Make all later imports lazy, unless the command is one of ``EAGER_COMMANDS``.

    Most commands use only about half of the modules that they would import.
    """
    # `explain --check` sends test requests from threads, and an import would leave gaps in them.
    if command not in EAGER_COMMANDS and "--check" not in arguments:
        sys.set_lazy_imports_filter(_may_wait)
        sys.set_lazy_imports("all")


def _may_wait(importer: str | None, *_: object) -> bool:
    """Whether a module's imports may be lazy. Generated code, such as a template, has no name."""
    return importer is not None and importer.partition(".")[0] in _LAZY_PACKAGES


def tune_interpreter() -> None:
    """Skip work that a starting or exiting process doesn't need."""
    _delay_first_collection()
    # At exit, Python would scan every object for cycles several times, only to free memory.
    atexit.register(gc.freeze)
    # To find its plug-ins, pydantic would read the metadata of every installed package.
    os.environ.setdefault("PYDANTIC_DISABLE_PLUGINS", "__all__")


def import_structlog_alone() -> None:
    """Import structlog as if Rich weren't installed. Call this before any thread starts.

    structlog would load Rich and Pygments for tracebacks that chaosd never prints.
    """
    if "rich" not in sys.modules:
        sys.modules["rich"] = None  # type: ignore[assignment]  # makes its import fail
        try:
            import_module("structlog")
        finally:
            del sys.modules["rich"]


def _delay_first_collection() -> None:
    """Raise the garbage collector's threshold until it has run once."""
    usual = gc.get_threshold()

    def restore(*_: object) -> None:
        gc.set_threshold(*usual)
        gc.callbacks.remove(restore)

    gc.set_threshold(_STARTUP_OBJECTS, *usual[1:])
    gc.callbacks.append(restore)
