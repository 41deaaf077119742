"""Pipelines that run in parallel wait for their turn."""

from concurrent.futures import ThreadPoolExecutor

import pytest
from msgspec.structs import replace

from chaosd.config.model import Action
from chaosd.ledger.ledger import Intent, Result, StepAction, Verdict
from chaosd.ledger.rules import put_intent, record_verdict
from chaosd.ledger.store import LedgerStore
from tests.cli.shop import FILE, WEB, Shop, leading
from tests.cli.support import Answer
from tests.support.scenes.helper_side import HELPER
from tests.support.waiting import until

pytestmark = pytest.mark.realtime

API = "shop/Deployment/api"


def other_kill(shop: Shop, *, is_sent: bool) -> Intent:
    """A crash stays unsettled until its helper pod has run, or no longer can."""
    intent = shop.intent(600, workload=API, locks=(API,), policy="other", action=Action.CRASH)
    crash = replace(intent.steps[0], action=StepAction.CRASH)
    intent = replace(intent, steps=(crash,), helper=HELPER)
    return (
        replace(intent, steps=(), result=Result.KILLED, settled_at=shop.now) if is_sent else intent
    )


def ask(shop: Shop, seconds: int) -> Answer:
    return shop.say("attempt", "web", "--target", WEB, "--verdict", "--timeout", seconds)


@pytest.mark.parametrize("is_sent", [False, True], ids=["unsettled", "recovering"])
def test_it_kills_once_when_the_other_kill_is_over(shop: Shop, is_sent: bool) -> None:
    other = other_kill(shop, is_sent=is_sent)
    shop.write(shop.holding(other))
    store = LedgerStore(shop.connection.ledger)

    def end(intent: Intent, verdict: Verdict) -> None:
        store.change(
            lambda old: record_verdict(put_intent(old, intent), intent.id, verdict, shop.now)
        )

    def kills() -> list[Intent]:
        return [
            kill for kill in shop.ledger().all_intents() if kill.workload == WEB and kill.result
        ]

    with ThreadPoolExecutor(1) as pool, leading(shop):
        asked = pool.submit(ask, shop, 160)
        until(lambda: any(request.answer for request in shop.ledger().requests.values()))
        end(other_kill(shop, is_sent=True), Verdict.RECOVERED)
        end(until(kills)[0], Verdict.INCONCLUSIVE)
        assert asked.result().code == 4
    assert len(kills()) == 1
    assert sorted(request.answer for request in shop.ledger().requests.values()) == [
        "killed",
        "skipped",
    ]


def test_a_turn_that_does_not_come_kills_nothing(shop: Shop) -> None:
    shop.write(shop.holding(other_kill(shop, is_sent=True)))
    with leading(shop):
        answer = ask(shop, 63)
    assert answer.code == 1
    assert "Its turn did not come" in answer.out
    assert len(shop.ledger().requests) == 1


def test_it_does_not_ask_again_for_a_kill_that_could_come_after_its_timeout(shop: Shop) -> None:
    other = other_kill(shop, is_sent=True)
    shop.write(shop.holding(other))
    store = LedgerStore(shop.connection.ledger)
    with ThreadPoolExecutor(1) as pool, leading(shop):
        asked = pool.submit(ask, shop, 10)
        until(lambda: any(request.answer for request in shop.ledger().requests.values()))
        store.change(lambda old: record_verdict(old, other.id, Verdict.RECOVERED, shop.now))
        assert asked.result().code == 1
    assert len(shop.ledger().requests) == 1


def test_a_halt_is_not_waited_for(shop: Shop) -> None:
    shop.write(shop.holding(other_kill(shop, is_sent=True)))
    shop.annotate("incident")
    with leading(shop):
        answer = ask(shop, 100)
    assert answer.code == 1
    assert "incident" in answer.out
    assert "turn" not in answer.out


def test_a_take_that_exceeds_the_limit_by_itself_is_not_asked_for_again(shop: Shop) -> None:
    shop.file.write_text(FILE.replace("    select:", "    take: 67%\n    select:"))
    with leading(shop):
        answer = ask(shop, 100)
    assert answer.code == 1
    assert "the policy takes 2 pods" in answer.out
    assert len(shop.ledger().requests) == 1
