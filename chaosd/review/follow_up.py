"""Report on kills, and move them to the history, on a thread that no kill or undo waits for.

The daemon runs ``FollowUp.step`` after each run of the observer. It works on the ledger that the
observer has just read or written, so it costs no request while there is nothing new.
"""

from contextlib import ExitStack
from datetime import datetime

from chaosd.kill.context import Context
from chaosd.kill.silence import SilenceWatch
from chaosd.kill.state import NOT_READ
from chaosd.review.archive import Archive
from chaosd.review.publisher import EventPublisher
from chaosd.review.sampling import note_lost_samples

_MAX_PAUSE_SECONDS = 5.0
"""Longer than the observer's pauses, so it counts only while the observer hangs."""


class FollowUp:
    """The jobs that judge and word results."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._publisher = EventPublisher(context)
        self._archive = Archive(context)
        self._silence = SilenceWatch(context)

    def step(self) -> datetime:
        """Do each job once. Returns when to run again at the latest."""
        context = self._context
        if context.observer.ledger_error == NOT_READ:
            return context.after(_MAX_PAUSE_SECONDS)
        current = context.current
        # The stack runs the last job first, and each of them even if another has raised.
        with ExitStack() as jobs:
            jobs.callback(context.report.observed, context)
            if current and context.leading:
                jobs.callback(self._silence.record_misses, current)
                jobs.callback(self._archive.copy_and_prune, current)
                jobs.callback(note_lost_samples, context, current.ledger)
            if current:  # also without the Lease, for results from just before it was lost
                jobs.callback(self._publisher.publish_all, current.ledger)
        return context.after(_MAX_PAUSE_SECONDS)
