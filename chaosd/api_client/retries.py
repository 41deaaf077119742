"""Retry a read after a 429, a server error or a lost answer."""

import random
import time
from collections.abc import Callable

from msgspec import Struct

from chaosd.calls import (
    Answered,
    AnswerTooLarge,
    CallFailed,
    NotSent,
    ServerFault,
    TooManyRequests,
    Unanswered,
)
from chaosd.interfaces import Clock

_TRANSIENT = NotSent | Unanswered | ServerFault | TooManyRequests
"""After these errors, the same read may succeed a moment later."""


class RetryPolicy(Struct, frozen=True):
    """Exponential backoff with jitter.

    ``wait`` is in seconds of the server's clock, each of which takes ``pace`` real seconds. No
    attempt starts later than ``deadline`` real seconds after the first.
    """

    attempts: int = 4
    deadline: float = 20.0
    wait: float = 0.2
    pace: float = 1.0


def with_retries[T](read: Callable[[], T], policy: RetryPolicy, clock: Clock) -> T:
    """Call ``read``, and retry after transient failures. Raises the last failure."""
    started = clock.boot()
    wait = policy.wait
    for _ in range(policy.attempts - 1):
        try:
            return read()
        except CallFailed as error:
            retry_after = error.retry_after if isinstance(error, Answered) else None
            pause = random.uniform(1, 3) * wait if retry_after is None else retry_after
            is_transient = isinstance(error, _TRANSIENT) and not isinstance(error, AnswerTooLarge)
            if not is_transient or (
                (clock.boot() - started + pause) * policy.pace > policy.deadline
            ):
                raise
        time.sleep(pause * policy.pace)
        wait *= 2
    return read()
