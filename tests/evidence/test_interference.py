"""What somebody else's change makes of a kill's result, in every view and every output."""

import html

import pytest
from msgspec.structs import replace

from chaosd.evidence.assessment import assess, assess_intent
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.wording.account import tell_intent
from chaosd.evidence.wording.conclusion import conclude
from chaosd.evidence.wording.serving_summary import sum_up_serving
from chaosd.history.records import Piece
from chaosd.history.shorten import ever_shorter
from chaosd.ledger.changes import Change, ChangeKind
from chaosd.ledger.ledger import Intent, Verdict
from chaosd.ledger.shown import (
    Burst,
    CheckCause,
    KeptConnection,
    Moments,
    Served,
    ServiceCheck,
    Shown,
    Weakness,
)
from chaosd.notify.notifications import SentLog, Situation, pending_notifications
from tests.evidence.every_kill import GOOD, KILLS
from tests.evidence.outputs import (
    FAILED,
    NO_RESULT,
    gauge_labels,
    judgement_of,
    later,
    ledger_of,
    outputs,
    record_of,
    texts_of,
)
from tests.outputs.stories import CART, after
from tests.support.intents import WEB


def showing(intent: Intent, **fields: object) -> Intent:
    return replace(intent, shown=replace(intent.shown, **fields))


def timed(intent: Intent, workload: str = WEB, **times: object) -> Intent:
    moments = replace(intent.shown.moments.get(workload, Moments()), **times)
    return showing(intent, moments=intent.shown.moments | {workload: moments})


def changed(intent: Intent, at: float, workload: str = WEB) -> Intent:
    return showing(intent, changes={workload: (Change(ChangeKind.ROLLOUT, at, at + 1),)})


DROPPED = timed(showing(KILLS["dropped"], bystanders=GOOD.shown.bystanders), over_limit=1.2)
ERRORS = Burst(5, 14, 40)
KEPT = KeptConnection(60, 40, failures=ERRORS, proxy_errors=ERRORS)
FAILURES = {
    "eviction": (DROPPED, 1.2),
    "crash": (replace(KILLS["crash"], shown=timed(DROPPED, over_limit=7).shown), 7),
    "take": (replace(KILLS["take"], shown=DROPPED.shown), 1.2),
    "freeze": (timed(KILLS["freeze"], over_limit=39), 39),
    "cut": (KILLS["cut, broken"], 40 + KILLS["cut"].cut.tolerance),
    "leader": (timed(KILLS["slow failover"], hit=1), 36),
    "witness": (KILLS["long outage"], 46.5),
    "front door": (KILLS["front door lags"], 4.5),
    "kept connection": (showing(GOOD, kept=KEPT, weaknesses=DROPPED.shown.weaknesses), 7),
}
"""Each has the time at which it passed its limit."""
each_failure = pytest.mark.parametrize(("intent", "limit"), FAILURES.values(), ids=FAILURES)


@each_failure
def test_a_failure_after_a_change_blames_nobody(intent: Intent, limit: float) -> None:
    intent = changed(intent, limit - 0.2)
    assert outputs(intent) == NO_RESULT
    assessed = assess_intent(intent).workloads[WEB]
    assert not assessed.weaknesses
    assert not assessed.is_decided
    assert not assessed.has_withstood
    assert not judgement_of(record_of(intent)).weaknesses
    assert sum_up_serving(intent)[0] is Served.NOT_MEASURED
    texts = texts_of(intent)
    for output in ("pipeline", "event", "page", "history"):
        assert "A rollout began within" in texts[output]
    assert "fix" not in texts["message"].lower()


@pytest.mark.parametrize(
    ("name", "figures"),
    [
        ("eviction", "9 of 160 test connections failed, over 1.6 s"),
        ("freeze", "99 of 300 test requests to its health check failed, over 58 s"),
        ("leader", "it had no leader for 99 s"),
        ("witness", "its witness (the owner's test client) saw an outage of 70 s"),
        ("front door", "104 of 550 test requests through Ingress web failed, over 21 s"),
    ],
)
def test_an_outage_that_blames_nobody_is_still_reported(name: str, figures: str) -> None:
    intent = changed(FAILURES[name][0], 0.5)
    texts = texts_of(intent)
    for output in ("pipeline", "event", "page", "history"):
        assert f"During the test, {figures}" in html.unescape(texts[output])
    assert figures in sum_up_serving(intent)[1]


def test_an_outage_is_reported_if_the_recovery_could_not_be_judged() -> None:
    intent = replace(DROPPED, verdict=Verdict.INCONCLUSIVE)
    assert assess_intent(intent).outcome is Outcome.INCONCLUSIVE
    assert "During the test, 9 of 160 test connections failed" in tell_intent(intent).cost


def test_an_empty_service_is_reported_if_the_change_spoiled_the_check() -> None:
    spoiled = ServiceCheck(why="chaosd could not reach the remaining pods either")
    intent = changed(timed(showing(GOOD, checks={WEB: spoiled}), outage=(5, 37)), 1)
    assert outputs(intent) == NO_RESULT
    assert tell_intent(intent).cost.endswith("its Service had no serving pod for 32 s.")


@each_failure
def test_a_failure_before_a_change_stands(intent: Intent, limit: float) -> None:
    with_change = changed(intent, limit + 0.2)
    assert assess_intent(with_change).outcome is Outcome.FAILED
    assert outputs(with_change) == outputs(intent)
    assert "doesn't explain the failure" in tell_intent(with_change).warnings[0]


@pytest.mark.parametrize(("at", "expected"), [(1, NO_RESULT), (5, FAILED)])
def test_a_change_that_prevents_the_recovery_undoes_no_failure(at: float, expected: object) -> None:
    intent = replace(changed(DROPPED, at), verdict=Verdict.INCONCLUSIVE)
    assert outputs(intent) == expected
    assert not conclude(replace(intent, shown=Shown()), after(9)).is_final


@pytest.mark.parametrize("name", ["good", "crash", "leader", "endpoints", "loss", "down"])
def test_passes_losses_and_missed_deadlines_stand(name: str) -> None:
    assert outputs(changed(KILLS[name], 0.5)) == outputs(KILLS[name])


@pytest.mark.parametrize(
    ("cause", "outcome"),
    [(CheckCause.NETWORK_POLICY, Outcome.UNMEASURED), (None, Outcome.INCONCLUSIVE)],
)
def test_a_change_hides_no_older_obstacle(cause: CheckCause | None, outcome: Outcome) -> None:
    intent = showing(GOOD, checks={WEB: ServiceCheck(why="no answer", cause=cause)})
    assert assess_intent(changed(intent, 1)).outcome is outcome


def test_no_change_excuses_a_caller_that_stays_on_a_frozen_pod() -> None:
    assert assess_intent(changed(KILLS["caller keeps sending"], 1)).workloads[WEB].is_callers_fault


def test_an_eviction_whose_replacement_was_scaled_away_is_no_pass() -> None:
    changes = {WEB: (Change(ChangeKind.SCALED_DOWN, 2, 3, took_replacement=True),)}
    intent = showing(GOOD, changes=changes)
    assert outputs(intent) == NO_RESULT
    assert tell_intent(intent).cost == (
        "The workload was scaled down within 3 s of the kill, so no replacement pod was tested."
    )
    assert outputs(showing(DROPPED, changes=changes)) == FAILED


@pytest.mark.parametrize(("at", "outcome"), [(7, Outcome.INCONCLUSIVE), (9, Outcome.RECOVERED)])
def test_a_suspicion_is_timed_like_a_failure(at: float, outcome: Outcome) -> None:
    assert assess_intent(changed(showing(KILLS["crash"], kept=KEPT), at)).outcome is outcome


def test_in_a_drain_a_change_excuses_only_its_own_workload() -> None:
    drain = timed(KILLS["drain"], CART, over_limit=25.4)
    assert assess_intent(changed(drain, 20)).failed_workloads == [CART]
    assert assess_intent(changed(drain, 30, CART)).failed_workloads == [CART]
    excused = changed(drain, 20, CART)
    assert outputs(excused) == NO_RESULT._replace(report="survived")
    assert tell_intent(excused).cost.startswith(f"{CART}: a rollout began")
    assert f"{CART}: during the test, " in tell_intent(excused).cost
    assert gauge_labels(excused)["outcome"] == "inconclusive"


@pytest.mark.parametrize(("at", "count"), [(5, 1), (12, 2)])
def test_a_failure_that_stands_gets_no_weakness_from_the_change(at: float, count: int) -> None:
    weaknesses = (*DROPPED.shown.weaknesses, Weakness("noReadyEndpoint", "no pod was ready"))
    intent = timed(showing(DROPPED, weaknesses=weaknesses), outage=(10, 20))
    assert assess_intent(changed(intent, at)).workloads[WEB].weaknesses == weaknesses[:count]


def test_an_inconclusive_kill_confirms_no_fix() -> None:
    retest = showing(DROPPED, weaknesses=(), passed={"dropsConnections": "it kept accepting"})
    retest = changed(retest, 0.5)
    earlier = assess_intent(DROPPED).workloads[WEB]
    assert not assess_intent(retest).workloads[WEB].rules_out(earlier.weaknesses[0], earlier)
    sent = SentLog(notifications={f"weakness {WEB} dropsConnections": after(0)})
    assert not list(pending_notifications(Situation(later(retest), ledger_of(retest)), sent))


@pytest.mark.parametrize(("at", "outcome"), [(1, Outcome.INCONCLUSIVE), (5, Outcome.FAILED)])
def test_a_shortened_record_keeps_its_result(at: float, outcome: Outcome) -> None:
    lines = Piece(0).plus([record_of(changed(DROPPED, at))]).lines
    kills = [kill for shorter in ever_shorter(lines) for kill in Piece(0, tuple(shorter)).kills()]
    assert kills[-1].times is None
    assert {assess(kill).outcome for kill in kills} == {outcome}
