"""Settings of the whole process that make chaosd start and exit sooner."""

import atexit
import gc
import os
import sys
from importlib import import_module

_STARTUP_OBJECTS = 250_000
"""More than the daemon's imports create. Those are rarely garbage, so scanning them is wasted."""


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
