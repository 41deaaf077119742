"""Builds kills, and collects the notifications that they cause."""

from collections.abc import Mapping
from datetime import datetime, timedelta

from chaosd.ledger.ledger import Intent, Ledger, Result, Verdict
from chaosd.notify.notifications import (
    Message,
    SentLog,
    Situation,
    compose_messages,
    pending_notifications,
)
from chaosd.notify.send import PLATFORM
from tests.ledger.ledgers import NOW, WEB, intent

NOTHING = SentLog()


def kill(
    at: datetime = NOW, workload: str = WEB, verdict: Verdict = Verdict.RECOVERED, **fields: object
) -> Intent:
    """A kill, judged after 12 seconds or at its deadline."""
    took = timedelta(seconds=12 if verdict is Verdict.RECOVERED else 600)
    over = {"result": Result.KILLED, "verdict": verdict, "verdict_at": at + took}
    return intent("web", workload, at, **{**over, **fields})


def remembered(*intents: Intent) -> Ledger:
    return Ledger(outcomes={intent.id: intent for intent in intents})


def tell(
    known: Situation, told: SentLog = NOTHING, owners: Mapping[str, str] = {WEB: "shop"}
) -> tuple[list[Message], SentLog]:
    """The messages of one moment, to ``shop`` and the platform, and what is told afterwards."""
    result = [
        (notification, owners.get(notification.workload, notification.owner or PLATFORM))
        for notification in pending_notifications(known, told)
    ]
    sent = [*compose_messages(result, told, ("shop", PLATFORM), known.now)]
    for message in sent:
        told = told.plus(message, known.now)
    return sent, SentLog.read(told.encode())
