"""Counts of real traffic that were due, and never came, grant no pass."""

from datetime import timedelta

import pytest
from msgspec.structs import replace

from chaosd.evidence.assessment import assess_intent
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.result import KillResult
from chaosd.evidence.wording.conclusion import conclude
from chaosd.ledger.ledger import Intent
from chaosd.ledger.traffic import Counted, Requests, SourceCounts
from tests.evidence.every_kill import KILLS
from tests.outputs.witness_stories import SOUND
from tests.support.intents import WEB

FAILED_QUERY = SourceCounts("Prometheus", why="chaosd could not query Prometheus")
GAP = SourceCounts("Traefik", Requests(6000), Requests(0), has_gap=True)
CALM = SourceCounts("Istio", Requests(6000), Requests(2400))


def with_traffic(traffic: Counted) -> Intent:
    good = KILLS["good"]
    return replace(good, shown=replace(good.shown, traffic={WEB: traffic}))


@pytest.mark.parametrize(
    ("traffic", "why", "step"),
    [
        (Counted(due=330), "hasn't received Prometheus' counts", "chaosd is running"),
        (Counted((FAILED_QUERY,), due=330), "could not query Prometheus", "can query Prometheus"),
        (Counted((CALM, GAP)), "Prometheus didn't scrape it", "Prometheus scrapes your gateway"),
        (Counted((SourceCounts("Traefik", why="several clusters"),)), "several", "fix that"),
    ],
)
def test_missing_counts_grant_no_pass(traffic: Counted, why: str, step: str) -> None:
    intent = with_traffic(traffic)
    conclusion = conclude(intent, intent.reserved_at + timedelta(hours=1))
    assert conclusion.result is KillResult.NOT_MEASURED
    assert why in conclusion.account.cost
    assert step in conclusion.account.next_step


def test_a_witness_does_not_make_up_for_missing_counts() -> None:
    intent = with_traffic(Counted(due=330))
    shown = replace(intent.shown, witnesses={WEB: SOUND})
    intent = replace(intent, shown=shown, with_data=(WEB,))
    assert assess_intent(intent).outcome is Outcome.UNMEASURED
    assert assess_intent(replace(intent, shown=replace(shown, traffic={}))).outcome.has_passed


def test_nothing_is_due_without_a_counter() -> None:
    assert assess_intent(with_traffic(Counted())).outcome is Outcome.SURVIVED
