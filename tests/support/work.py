"""Measures work in calls of functions, which a busy machine doesn't change."""

import sys
from collections.abc import Callable
from types import FrameType


def count_calls[T](work: Callable[[], T]) -> tuple[int, T]:
    """Run ``work``, and return how many calls and returns it made, with its result."""
    calls = 0

    def count(frame: FrameType, event: str, arg: object) -> None:
        nonlocal calls
        calls += 1

    sys.setprofile(count)
    try:
        result = work()
    finally:
        sys.setprofile(None)
    return calls, result
