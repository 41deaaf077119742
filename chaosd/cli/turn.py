"""Wait until other kills have made room for the attempt of a pipeline."""

import time

from chaosd.cli.requests import Answer
from chaosd.cli.session import Session, poll
from chaosd.kill.attempt import SKIPPED
from chaosd.ledger.ledger import Ledger, Verdict
from chaosd.ledger.rules import REQUEST_LIFETIME
from chaosd.reasons import Code

_MAX_WAIT_SECONDS = 15 * 60.0
"""How long a command without ``--timeout`` waits for its turn."""
MAX_REQUESTS = 30
"""How often one command asks. The ledger keeps each request for an hour."""
_IN_THE_WAY = {Code.UNSETTLED_INTENT, Code.LIMIT_CONCURRENT}
"""Reasons that end with another kill."""


def is_waiting_for_turn(answer: Answer) -> bool:
    """Whether only other kills stood in the way. The request is then over, and killed nothing."""
    codes = {reason.code for reason in answer.request.reasons}
    is_skipped = answer.request.answer == SKIPPED and answer.intent is None
    return is_skipped and bool(codes) and codes <= _IN_THE_WAY


def seconds_for_turn(timeout: float | None) -> float:
    """For how long a command may ask again. Such a request must expire before its ``timeout``."""
    return _MAX_WAIT_SECONDS if timeout is None else timeout - REQUEST_LIFETIME.total_seconds()


def wait_for_turn(session: Session, answer: Answer, until: float) -> bool:
    """Wait until it is worth asking again, and return whether that came in time.

    ``until`` is on the monotonic clock. Raises CallFailed.
    """
    is_at_limit = any(reason.code is Code.LIMIT_CONCURRENT for reason in answer.request.reasons)
    at = answer.request.at

    def describe_wait(ledger: Ledger) -> str | None:
        if unsettled := ledger.unsettled():
            return f"waiting for its turn: the kill of {unsettled[0].workload} is being sent"
        running = [
            intent.workload
            for intent in ledger.intents.values()
            if intent.verdict is not Verdict.NOT_RECOVERED
        ]
        ends = (intent.closed_at or intent.verdict_at for intent in ledger.all_intents())
        if is_at_limit and running and not any(end and end >= at for end in ends):
            return f"waiting for its turn: {running[0]} has not recovered yet"
        return None

    ledger = poll(lambda: session.store.read().ledger, describe_wait, until - time.monotonic())
    return describe_wait(ledger) is None and time.monotonic() <= until
