"""Harm in real traffic earns a retest, fails the second kill in a row, and ends with a calm one."""

from datetime import timedelta
from typing import Any

import pytest
from msgspec.structs import replace

from chaosd.config.model import Action
from chaosd.evidence.assessment import assess
from chaosd.evidence.completeness import is_complete
from chaosd.evidence.fleet.progress import Progress, ServiceStatus
from chaosd.evidence.fleet.standing import Standing
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.result import KillResult
from chaosd.evidence.selection.past_kills import PastKills, summarize_kills
from chaosd.evidence.selection.prerequisites import unearned_reasons
from chaosd.evidence.selection.queue import Turns
from chaosd.evidence.selection.standings import RetestReason
from chaosd.evidence.weakness_table import FAILS
from chaosd.evidence.wording.conclusion import conclude
from chaosd.history.records import Kill
from chaosd.ledger import changes
from chaosd.ledger.ledger import Intent, Revision
from chaosd.ledger.shown import Bystanders, Moments
from chaosd.ledger.traffic import Counted, Requests, SourceCounts
from chaosd.measure.traffic.earlier_kills import find_earlier_harm
from chaosd.notify.notifications import SentLog, Situation, pending_notifications
from chaosd.outputs.metrics.new_results import NewResults
from tests.evidence.every_kill import KILLS
from tests.evidence.outputs import (
    FAILED,
    UNMEASURED,
    gauge_labels,
    later,
    ledger_of,
    outputs,
    record_of,
    texts_of,
)
from tests.support.intents import WEB
from tests.support.scenes.scene import policy
from tests.support.tables import named_rows
from tests.support.traffic import counted

SETUP, NEW_SETUP = Revision("1", "a", "a"), Revision("2", "b", "b")
HARM, REPEATED, CALM = counted(90), counted(90, follows_harm=True), counted(0)
QUIET = Counted((SourceCounts("Traefik", Requests(60), Requests(10)),))


def with_traffic(traffic: Counted, **shown: Any) -> Intent:
    good = KILLS["good"]
    return replace(good, shown=replace(good.shown, traffic={WEB: traffic}, **shown))


def kill_at(hour: float, traffic: Counted, revision: Revision = SETUP, **shown: Any) -> Kill:
    kill = record_of(with_traffic(traffic, **shown))
    return replace(kill, id=str(hour), at=kill.at + timedelta(hours=hour), revision=revision)


@pytest.mark.parametrize(
    ("traffic", "expected"), [(HARM, UNMEASURED._replace(page="open")), (REPEATED, FAILED)]
)
def test_all_outputs_agree(traffic: Counted, expected: object) -> None:
    intent = with_traffic(traffic)
    assert outputs(intent) == expected
    texts = texts_of(intent)
    for output in ("pipeline", "event", "page", "message", "history", "report"):
        assert "counted 90 errors in 2,400 requests" in texts[output]


@pytest.mark.parametrize("traffic", [CALM, replace(CALM, follows_harm=True)])
def test_calm_traffic_changes_no_result(traffic: Counted) -> None:
    assert outputs(with_traffic(traffic)) == outputs(KILLS["good"])


def test_no_output_has_a_result_while_the_counts_are_due() -> None:
    """If they never come, the kill has no pass."""
    intent = with_traffic(Counted(due=330))
    before, after = (intent.reserved_at + timedelta(seconds=seconds) for seconds in (329, 330))
    waiting = conclude(intent, before)
    assert (waiting.result, waiting.is_final) == (KillResult.PENDING, False)
    assert gauge_labels(intent, before)["outcome"] == "pending"
    results = NewResults(ledger_of(intent), before)
    final = KillResult.NOT_MEASURED
    assert conclude(intent, after).result is final
    assert results.take(ledger_of(intent), after) == [(intent, final)]


def test_a_failure_does_not_wait_for_the_counts() -> None:
    """They can't undo it."""
    failed = KILLS["dropped"]
    shown = replace(failed.shown, traffic={WEB: Counted(due=600)}, bystanders=Bystanders())
    intent = replace(failed, shown=shown)
    now = intent.reserved_at + timedelta(minutes=5)
    conclusion = conclude(intent, now)
    assert (conclusion.result, conclusion.is_final) == (KillResult.NOT_SURVIVED, True)
    assert is_complete(intent, now)  # which its Event and its alert wait for
    messages = pending_notifications(Situation(now, ledger_of(intent)), SentLog())
    assert any(message.title.startswith("NOT SURVIVED") for message in messages)


def test_the_report_says_that_counts_were_lost() -> None:
    assert "Prometheus' counts" in texts_of(with_traffic(Counted(due=330)))["report"]


ROLLOUT = {WEB: (changes.Change(changes.ChangeKind.ROLLOUT, 20.0, 21.0),)}


@pytest.mark.parametrize(
    ("earlier", "is_repeat"),
    [
        ([], False),
        ([kill_at(-1, HARM)], True),
        ([kill_at(-1, REPEATED)], True),
        ([kill_at(-1, HARM, replace(SETUP, release="0"))], True),
        ([kill_at(-2, HARM), replace(kill_at(-1, CALM), action=Action.CRASH)], True),
        ([kill_at(-2, HARM), kill_at(-1, CALM)], False),
        ([kill_at(-3, HARM), kill_at(-2, CALM), kill_at(-1, Counted())], False),
        ([kill_at(-2, HARM), kill_at(-1, Counted(), NEW_SETUP)], False),
        ([kill_at(-2, HARM), kill_at(-1, HARM, changes=ROLLOUT)], True),
        ([kill_at(-1, HARM, NEW_SETUP)], False),
        ([replace(kill_at(-1, HARM), action=Action.CRASH)], False),
        ([kill_at(-1, HARM, changes=ROLLOUT)], False),
        ([kill_at(-0.01, HARM)], False),  # both have counted the same errors
        ([kill_at(-24 * 91, HARM)], False),
        ([kill_at(1, HARM)], False),
    ],
)
def test_only_the_last_kill_of_that_kind_and_setup_counts(
    earlier: list[Kill], is_repeat: bool
) -> None:
    kill = kill_at(0, HARM)
    assert bool(find_earlier_harm(kill, [*earlier, kill], ())) is is_repeat


def test_forgiving_ends_the_row() -> None:
    kill = kill_at(0, HARM)
    assert not find_earlier_harm(kill, [kill_at(-1, HARM)], [int(kill.at.timestamp()) - 60])


def find_retest(*kills: Kill) -> RetestReason | None:
    past = PastKills(summarize_kills(kills))
    return Turns(policy(), past, kills[-1].at, {}).possible_fix(WEB, SETUP)


def find_status(*kills: Kill) -> ServiceStatus:
    return Progress.of_kills(WEB, kills, kills[-1].at, SETUP).status


def has_earned_crash(*kills: Kill) -> bool:
    crash = policy(action=Action.CRASH, after=("evict",))
    past = [*summarize_kills(kills)]
    return not unearned_reasons(crash, past, kills[-1].revision, kills[-1].at, is_asked=True)


BURST = SourceCounts("Traefik", Requests(6000, 80), Requests(2400, 90), bursts=(75, 75))
NOISY = replace(HARM, sources=(BURST,))


@named_rows(
    ("unjudged",),
    {
        "a burst in the baseline": (NOISY,),
        "no baseline": (replace(HARM, sources=(replace(HARM.sources[0], baseline=60),)),),
        "no counter": (Counted(),),
        "a failed query": (Counted((SourceCounts("Prometheus", why="no answer"),)),),
        "counts that never came": (Counted(due=330),),
        "another kill": (replace(HARM, has_other_kill=True),),
        "few requests": (QUIET,),
    },
)
def test_a_kill_that_could_not_be_judged_neither_confirms_harm_nor_clears_it(
    unjudged: Counted,
) -> None:
    kills = kill_at(0, HARM), kill_at(1, unjudged)
    assert find_earlier_harm(kill_at(2, HARM), kills, ()) == HARM
    assert find_earlier_harm(kill_at(2, HARM), kills[1:], ()) is None
    assert find_status(*kills) is ServiceStatus.CHANGED
    assert find_retest(*kills) is RetestReason.NONE
    assert not has_earned_crash(*kills)


def test_a_calm_retest_clears_harm_that_was_seen_once() -> None:
    kills = kill_at(0, HARM), kill_at(1, NOISY), kill_at(2, CALM)
    assert find_status(*kills) is find_status(kills[-1])
    assert find_retest(*kills) is None
    assert has_earned_crash(*kills)


def rare(errors: int, requests: int = 60, **more: Any) -> Counted:
    """Each of two pods gets a request every three seconds, which is too few for a calm kill."""
    counts = SourceCounts("Traefik", Requests(400), Requests(requests, errors), seconds=90)
    return Counted((replace(counts, **more),), pods=2)


def flaky(errors: int, burst: int = 40) -> Counted:
    """Bursts of errors are so usual that no kill is calm."""
    counts = SourceCounts("Traefik", Requests(6000, 120), Requests(900, errors), seconds=90)
    return Counted((replace(counts, bursts=(burst, burst)),), pods=2)


@named_rows(
    ("first", "second", "is_cleared"),
    {
        "few requests, and no errors": (rare(8), rare(0), True),
        "few requests, and a stray error": (rare(20), rare(1), True),
        "few requests, and errors again": (rare(4), rare(2), False),
        "far fewer requests": (rare(8), rare(0, 10), False),
        "far more pods": (rare(8), replace(rare(0), pods=20), False),
        "a gateway that restarted": (rare(8), rare(0, has_gap=True), False),
        "another gateway": (rare(8), rare(0, source="Istio"), False),
        "the usual noise": (flaky(200), flaky(30), True),
        "more noise": (flaky(200), flaky(30, burst=100), False),
        "half the errors": (flaky(150), flaky(90), False),
        "a crash": (replace(rare(50), unavoidable=2), replace(rare(0), unavoidable=2), True),
    },
)
def test_harm_that_was_seen_once_ends_with_a_kill_in_which_it_would_have_shown(
    first: Counted, second: Counted, is_cleared: bool
) -> None:
    kills = kill_at(0, first), kill_at(1, second)
    assert find_earlier_harm(kill_at(2, first), kills[:1], ()) == first
    assert (find_earlier_harm(kill_at(2, first), kills, ()) is None) is is_cleared
    assert (find_status(*kills) is not ServiceStatus.CHANGED) is is_cleared
    assert has_earned_crash(*kills) is is_cleared


def test_a_kill_with_few_requests_confirms_no_fix_of_repeated_harm() -> None:
    repeated = replace(rare(8), follows_harm=True)
    kills = [kill_at(0, rare(8)), kill_at(1, repeated), kill_at(2, rare(0), NEW_SETUP)]
    assert not Progress.of_kills(WEB, kills, kills[-1].at, NEW_SETUP).fixed


def test_a_new_setup_earns_a_crash_without_counts() -> None:
    assert has_earned_crash(kill_at(0, HARM), kill_at(1, Counted(), NEW_SETUP))


def test_a_workload_that_is_always_noisy_gives_up_the_front_of_the_queue() -> None:
    kills = [kill_at(0, HARM), *(kill_at(hour, NOISY) for hour in (1, 2, 3))]
    assert find_retest(*kills[:-1]) is RetestReason.NONE
    assert find_retest(*kills) is None


def test_only_repeated_harm_needs_a_fix() -> None:
    first, second = kill_at(0, HARM), kill_at(1, REPEATED)
    once = Progress.of_kills(WEB, [first], first.at, SETUP)
    assert (once.status, once.to_fix, [*once.weaknesses("UTC")]) == (ServiceStatus.CHANGED, (), [])
    assert [(cause.code, cause.may_be_chance) for cause in once.to_retest] == [(FAILS, True)]
    assert find_status(first, second) is ServiceStatus.NEEDS_FIX
    # The failure has had no fix, so new errors are no longer in doubt.
    kills = [first, second, kill_at(2, CALM), kill_at(3, HARM)]
    again = Progress.of_kills(WEB, kills, kills[-1].at, SETUP)
    assert ([cause.code for cause in again.to_fix], again.to_retest) == ([FAILS], ())


@pytest.mark.parametrize("traffic", [[HARM], [HARM, REPEATED]])
def test_forgiven_harm_is_cleared_by_any_pass(traffic: list[Counted]) -> None:
    kills = [kill_at(hour, counts) for hour, counts in enumerate([*traffic, QUIET])]
    forgiven_at = int(kills[-1].at.timestamp()) - 60
    progress = Progress.of_kills(WEB, kills, kills[-1].at, SETUP, [forgiven_at])
    assert progress.status is find_status(kills[-1])


def test_the_message_about_one_harmful_kill_asks_for_no_fix() -> None:
    intent = with_traffic(HARM)
    messages = pending_notifications(Situation(later(intent), ledger_of(intent)), SentLog())
    (message,) = (message for message in messages if message.note)
    assert message.note == "awaits a retest"
    assert "Suggested fix" not in message.text


@pytest.mark.parametrize(
    ("traffic", "sentence"),
    [
        (CALM, "Your gateway counted 2,400 requests, with no more errors than usual."),
        (counted(2), "Your gateway counted 2 errors in 2,400 requests"),
    ],
)
def test_outputs_say_the_counts_of_a_pass(traffic: Counted, sentence: str) -> None:
    texts = texts_of(with_traffic(traffic))
    for output in ("pipeline", "event", "page", "message", "history"):
        assert sentence in " ".join(texts[output].split())


def test_one_harmful_kill_earns_one_retest() -> None:
    assert find_retest(kill_at(0, HARM)) is RetestReason.NONE
    assert find_retest(kill_at(0, HARM), kill_at(1, REPEATED)) is None
    assert find_retest(kill_at(0, HARM), kill_at(1, CALM), kill_at(2, HARM)) is None


@pytest.mark.parametrize(
    ("traffic", "revision", "standing"),
    [
        (CALM, NEW_SETUP, Standing.FIXED),
        (CALM, replace(SETUP, release="2"), Standing.FIXED),
        (CALM, SETUP, Standing.INTERMITTENT),
        (QUIET, NEW_SETUP, Standing.UNCONFIRMED),
        (Counted(), NEW_SETUP, Standing.UNCONFIRMED),
    ],
)
def test_only_a_calm_kill_with_enough_traffic_confirms_the_fix(
    traffic: Counted, revision: Revision, standing: Standing
) -> None:
    kills = [kill_at(0, HARM), kill_at(1, REPEATED), kill_at(2, traffic, revision)]
    assert assess(kills[1]).outcome is Outcome.FAILED
    progress = Progress.of_kills(WEB, kills, kills[-1].at, revision)
    assert progress.standing_of_failure(kills[0].kind) is standing
    assert [each.code for each in progress.fixed] == [FAILS] * (standing is Standing.FIXED)


@pytest.mark.parametrize(
    ("failing", "advice"),
    [
        ((0, 20), "add a preStop sleep of 10 s"),
        ((10, 35), "Run enough pods"),
        ((30, 55), "Make the readiness probe fail"),
        ((0, 55), "which pod failed"),
    ],
)
def test_advice_follows_the_time_of_the_errors(failing: tuple[int, int], advice: str) -> None:
    traffic = replace(HARM, sources=(replace(HARM.sources[0], failing=failing),))
    kill = kill_at(0, traffic, moments={WEB: Moments(ended=6, successor=40)})
    ((_, weakness),) = assess(kill).weaknesses
    assert advice in weakness.remedy
