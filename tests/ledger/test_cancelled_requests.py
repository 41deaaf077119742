"""Of a cancellation and a reservation, the one that is written first wins."""

from msgspec.structs import replace

from chaosd.ledger.ledger import Request
from chaosd.ledger.rules import action_id, cancel_request, post_request, reserve
from chaosd.reasons import Code
from chaosd.schedule.times import intent_id
from tests.ledger.ledgers import HOUR, NOW, WEB, intent, led, refused, reserved

REQUEST = Request("1a", "web", "ann", NOW, NOW + HOUR, WEB)
KILL = replace(intent(), id=intent_id(action_id(REQUEST)), action_id=action_id(REQUEST))


def test_nothing_is_reserved_for_a_cancelled_request_even_if_it_arrives_late() -> None:
    ledger = post_request(cancel_request(led(), REQUEST, "skipped"), REQUEST)
    assert refused(reserve(ledger, KILL)) == [Code.STOPPING]
    assert reserved(ledger, intent()).intents


def test_a_kill_that_has_begun_is_not_cancelled() -> None:
    ledger = reserved(post_request(led(), REQUEST), KILL)
    assert cancel_request(ledger, REQUEST, "skipped") == ledger
