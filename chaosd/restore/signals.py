"""End a check on Ctrl-C, SIGTERM or SIGHUP, without leaving a copy or an etcd behind."""

import signal
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager

_ENDING = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


def interrupt_on_signals() -> AbstractContextManager[None]:
    """Raise KeyboardInterrupt at the first signal, and let no other stop the clean-up."""

    def interrupt(_: int) -> None:
        for number in _ENDING:
            signal.signal(number, signal.SIG_IGN)
        raise KeyboardInterrupt

    return _handle(interrupt)


@contextmanager
def hold_signals() -> Iterator[None]:
    """Delay signals until the end of the block, which makes or removes something."""
    held: list[int] = []
    try:
        with _handle(held.append):
            yield
    finally:
        if held:
            signal.raise_signal(held[0])


@contextmanager
def _handle(handler: Callable[[int], None]) -> Iterator[None]:
    """A signal that is ignored, as under nohup, stays ignored."""
    heard = [number for number in _ENDING if signal.getsignal(number) is not signal.SIG_IGN]
    before = {number: signal.signal(number, lambda got, _: handler(got)) for number in heard}
    try:
        yield
    finally:
        for number, earlier in before.items():
            signal.signal(number, earlier)
