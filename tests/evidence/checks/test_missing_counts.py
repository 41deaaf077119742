"""Counts of real traffic that were due, and never came, grant no pass."""

from datetime import timedelta

import pytest
from msgspec.structs import replace

from chaosd.evidence.assessment import assess_intent
from chaosd.evidence.completeness import is_being_measured, may_outcome_change
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.result import KillResult
from chaosd.evidence.wording.conclusion import conclude
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import Bystanders, Served, ServiceCheck
from chaosd.ledger.traffic import Counted, Requests, SourceCounts
from chaosd.outputs.status import KillView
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


def test_a_caller_that_left_a_mesh_withholds_no_pass() -> None:
    counts = replace(CALM, who="callers", has_gap=True)
    assert assess_intent(with_traffic(Counted((counts,)))).outcome is Outcome.SURVIVED


@pytest.mark.parametrize(("seconds", "served"), [(329, None), (330, Served.NOT_MEASURED)])
def test_counts_are_only_called_missing_once_their_time_is_up(
    seconds: int, served: Served | None
) -> None:
    intent = with_traffic(Counted(due=330))
    now = intent.reserved_at + timedelta(seconds=seconds)
    view = KillView.of(intent, now)
    assert view.served is served
    for text in (view.serving, " ".join(conclude(intent, now).details)):
        assert ("hasn't received" in text) is bool(served)


def test_the_other_workloads_of_a_failed_kill_still_await_their_counts() -> None:
    intent = with_traffic(Counted(due=330))
    shown = replace(intent.shown, checks={WEB: ServiceCheck(Served.NO)}, bystanders=Bystanders())
    intent, now = replace(intent, shown=shown), intent.reserved_at + timedelta(seconds=329)
    assert (may_outcome_change(intent, now), is_being_measured(intent, now)) == (False, True)
