"""Waits for asynchronous changes."""

import time
from collections.abc import Callable

PATIENCE = 60.0
"""Seconds after which something counts as never happening."""
_PAUSE = 0.02
pauses: list[float] = []
"""The seconds of each pause since the test began, for the summary of a run."""


def until[T](ask: Callable[[], T | None], what: object = "", seconds: float = PATIENCE) -> T:
    """Ask again and again until the answer is true, and return it; fails after ``seconds``.

    ``what`` is said then; of something callable, what it returns.
    """
    deadline = time.monotonic() + seconds
    pause = _PAUSE
    while not (answer := ask()):
        if time.monotonic() > deadline:
            words = what() if callable(what) else what
            raise AssertionError(f"still not after {seconds:g} s: {words or ask}; {answer!r}")
        time.sleep(pause)
        pauses.append(pause)
        pause = min(pause * 1.5, 0.5)
    return answer
