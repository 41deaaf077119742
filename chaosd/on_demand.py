"""Load a feature's code when it is first needed, on whichever thread needs it."""

from collections.abc import Callable
from threading import RLock

LOADING = RLock()
"""Held during a late import of chaosd's code. If two threads import parts of one package at once,
Python can avoid a deadlock by giving one of them a half-initialized module."""


class OnDemand[T]:
    """Calls ``build`` once, at the first call. If that raises, the next call tries again.

    ``build`` imports a feature and creates its objects. It must not wait for anything, because
    the other features wait for it.
    """

    def __init__(self, build: Callable[[], T]) -> None:
        self._build = build
        self._built: tuple[T] | None = None

    @property
    def is_loaded(self) -> bool:
        return self._built is not None

    def __call__(self) -> T:
        if self._built is None:
            with LOADING:
                if self._built is None:
                    self._built = (self._build(),)
        return self._built[0]
