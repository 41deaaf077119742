"""A failure's message never waits behind a routine one."""

from datetime import timedelta

import pytest

from chaosd.ledger.ledger import Intent, Verdict
from chaosd.ledger.shown import Method, Served, ServiceCheck, Shown
from chaosd.notify.notifications import MIN_INTERVAL, Message, SentLog, Situation
from tests.ledger.ledgers import API, NOW, WEB
from tests.notify.messages import kill, remembered, tell

MINUTE = timedelta(minutes=1)
AT = NOW + 45 * MINUTE
CART = "shop/Deployment/cart"
ROUTINE = kill(NOW, API)
DOWN = Shown(checks={WEB: ServiceCheck(Served.NO, "web", Method.CONNECTIONS, 240, 198, 19.8)})
FAILURES = {
    "NOT RECOVERED": kill(NOW + MINUTE, verdict=Verdict.NOT_RECOVERED),
    "NOT SURVIVED": kill(NOW + MINUTE, shown=DOWN),
}


def send(after: timedelta, sent: SentLog, *kills: Intent) -> tuple[list[Message], SentLog]:
    """Return the messages to the platform team, which gets them all, and the stored log."""
    return tell(Situation(AT + after, remembered(*kills), kills=True), sent, owners={})


@pytest.mark.parametrize("word", FAILURES)
def test_a_failure_waits_only_for_another_failure(word: str) -> None:
    [routine], sent = send(timedelta(0), SentLog(), ROUTINE)
    assert not routine.has_failure
    [failure], sent = send(MINUTE, sent, ROUTINE, FAILURES[word])
    assert failure.title.startswith(word)
    kills = ROUTINE, FAILURES[word], kill(NOW + 2 * MINUTE, CART, Verdict.NOT_RECOVERED)
    assert send(MIN_INTERVAL, sent, *kills)[0] == []
    [second], _ = send(MIN_INTERVAL + MINUTE, sent, *kills)
    assert CART in second.title


def test_a_routine_message_waits_for_any_other() -> None:
    for first in (ROUTINE, *FAILURES.values()):
        [_], sent = send(timedelta(0), SentLog(), first)
        assert send(MINUTE, sent, first, kill(NOW + 2 * MINUTE, CART))[0] == []


@pytest.mark.parametrize("word", FAILURES)
def test_a_failure_titles_a_message_that_routine_would_fill(word: str) -> None:
    routine = (kill(NOW, f"shop/Deployment/w{number}") for number in range(40))
    [message], _ = send(timedelta(0), SentLog(), *routine, FAILURES[word])
    assert message.title.startswith(word)
