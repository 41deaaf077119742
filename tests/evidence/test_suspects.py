"""A workload whose evictions came with other Services' errors is listed, and its team is told."""

from datetime import timedelta

import msgspec
import pytest
from msgspec.structs import replace

from chaosd.evidence.fleet.obstacles import Unjudged
from chaosd.evidence.fleet.suspicion import OtherErrors
from chaosd.evidence.strangers import without_strangers
from chaosd.evidence.wording.account import tell_intent
from chaosd.ledger.shown import Served
from chaosd.notify.notifications import SentLog, Situation
from chaosd.outputs.metrics.evidence_series import list_evidence
from tests.evidence.outputs import gauge_labels
from tests.evidence.suspects import CART, HEALTH, PAGE, evict, report_on
from tests.ledger.ledgers import NOW
from tests.notify.messages import remembered, tell

CHECKS = pytest.mark.parametrize("check", [HEALTH, PAGE], ids=["health check", "page"])
STRIKES = pytest.mark.parametrize("is_strike", [False, True], ids=["flapping", "long calm"])


def suspicion_after(*intents):
    (tally,) = report_on(*intents).workloads[0].by_action
    return tally.suspicion


@CHECKS
@STRIKES
def test_one_eviction_makes_a_suspect_whose_next_step_is_a_page(check, is_strike):
    intent = evict(0, 48, check, is_strike=is_strike)
    suspicion = suspicion_after(intent)
    assert (suspicion.kills, suspicion.whose) == (1, (OtherErrors(CART, 1, 48),))
    assert "chaosd.io/check-path" in suspicion.step
    assert tell_intent(intent).next_step.endswith(f"Next: {suspicion.step}.")


@CHECKS
def test_the_report_counts_whose_errors_came_in_how_many_evictions(check):
    intents = evict(0, 40, check), evict(1, 0, check), evict(2, 44, check)
    assert suspicion_after(*intents).sentences[:2] == [
        "In 2 of 3 evictions, users of other Services got 84 errors.",
        f"{CART} had 84 of them, in 2 evictions.",
    ]


@CHECKS
def test_a_suspect_is_not_only_known_to_become_ready_again(check):
    assert report_on(evict(0, 48, check)).workloads[0].unjudged is Unjudged.OTHERS_FAILED


@pytest.mark.parametrize(
    ("errors", "is_suspect"),
    [((0,), False), ((48, 0), False), ((0, 0, 48), True), ((48, 48, 0), True)],
)
def test_a_calm_eviction_clears_a_suspect_unless_most_had_errors(errors, is_suspect):
    intents = (evict(hours, count) for hours, count in enumerate(errors))
    assert (suspicion_after(*intents) is not None) is is_suspect


def test_a_workload_that_failed_has_a_finding_instead():
    failed = evict(1, 48, replace(PAGE, served=Served.NO, failed=30, seconds=6))
    assert suspicion_after(evict(0, 48), failed) is None


def test_a_suspect_without_http_is_not_asked_for_a_page():
    step = suspicion_after(evict(0, 48, replace(HEALTH, lacks_http=True))).step
    assert ("chaosd.io/witness" in step, "check-path" in step) == (True, False)


@CHECKS
@STRIKES
def test_json_names_the_other_workload_but_events_and_metrics_dont(check, is_strike):
    intent = evict(0, 48, check, is_strike=is_strike)
    evidence = report_on(intent)
    assert CART in msgspec.json.encode(evidence.workloads[0]).decode()
    series = [*list_evidence(evidence, {}, lambda name: name != CART).series.families()]
    assert "cart" not in f"{series} {gauge_labels(intent)} {tell_intent(without_strangers(intent))}"


@CHECKS
@STRIKES
def test_its_team_gets_one_message(check, is_strike):
    intents, sent, heard = [], SentLog(), []
    for hours in range(2):
        intents.append(evict(hours, 48, check, is_strike=is_strike))
        now = NOW + timedelta(hours=hours, minutes=30)
        messages, sent = tell(Situation(now, remembered(*intents)), sent)
        heard.append(messages)
    (message,), later = heard
    assert (message.to, message.has_failure, later) == ("shop", False, [])
    assert f"sers of {CART} got 48 errors" in message.text
    assert "chaosd.io/check-path" in message.text


def test_a_calm_eviction_sends_no_message():
    assert tell(Situation(NOW + timedelta(hours=1), remembered(evict(0, 0))))[0] == []
