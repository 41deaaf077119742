"""Return nodes and thaw pods when the usual way, which writes to the ledger, is blocked."""

from collections.abc import Iterable
from datetime import timedelta

from chaosd.calls import CallFailed
from chaosd.kill.admission import for_undo
from chaosd.kill.context import Context
from chaosd.kill.log_events import IntentEvent, Operation
from chaosd.ledger.ledger import Intent

_DELAY = timedelta(minutes=1)
"""After an intent's deadline. A leader that can write has undone it by then."""
_RETRY_SECONDS = 5.0
_REPEAT_SECONDS = 30.0
"""An undo is repeated while the ledger says that it is owed: a late taint may still arrive."""


class Rescue:
    """Undoes overdue intents, and records nothing. That needs no Lease: twice does no harm."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._again_at: dict[str, float] = {}

    def undo_overdue(self, intents: Iterable[Intent]) -> None:
        """Undo those of these intents that should have been undone by now."""
        clock = self._context.clock
        configuration = self._context.loaded.configuration
        long_ago = clock.now() - _DELAY  # adding to a forged time could overflow
        begun = (intent for intent in intents if intent.reserved_at < long_ago)
        owing = (for_undo(intent, configuration) for intent in begun if intent.owes_undo)
        overdue = [intent for intent in owing if intent.recover_by < long_ago]
        self._again_at = {intent.id: self._again_at.get(intent.id, 0.0) for intent in overdue}
        for intent in overdue:
            if clock.boot() >= self._again_at[intent.id]:
                pause = _REPEAT_SECONDS if self._undo(intent) else _RETRY_SECONDS
                self._again_at[intent.id] = clock.boot() + pause

    def _undo(self, intent: Intent) -> bool:
        """Returns whether it is undone."""
        context = self._context
        try:
            undo = context.targets[intent.target].undo(intent, context.clock.now(), early=True)
        except CallFailed as error:
            context.report.failed(Operation("put back intent", intent.id), error)
            return False
        if undo.done:
            context.report.stepped(intent, IntentEvent.PUT_BACK_UNWRITTEN, detail=undo.detail)
        return undo.done
