"""The ledger's commands one by one: leading, reserving, steps and their results."""

import msgspec
import pytest

from chaosd.ledger import rules
from chaosd.ledger.ledger import (
    LastKill,
    Leader,
    Ledger,
    Result,
    Step,
    StepState,
    Verdict,
    workload_hash,
)
from chaosd.ledger.rules import Refusal
from chaosd.reasons import Code
from tests.ledger.ledgers import (
    API,
    HOUR,
    LEADER,
    MOMENT,
    NOW,
    SECOND,
    WEB,
    changed,
    did,
    dry,
    healed,
    intent,
    killed,
    led,
    refused,
    reserved,
    settled,
    stuck,
    used,
)

KILLED, REFUSED, FAILED = StepState.KILLED, StepState.REFUSED, StepState.FAILED
ID = intent().id
OTHER = Leader("chaosd-1.b2", 2, NOW)


def step(number: int) -> Step:
    return msgspec.structs.replace(intent().steps[0], number=number)


# ------------------------------------------------------------------ leading


@pytest.mark.parametrize(
    "writer",
    [
        msgspec.structs.replace(LEADER, term=LEADER.term - 1),
        msgspec.structs.replace(LEADER, term=LEADER.term + 1),
        msgspec.structs.replace(LEADER, holder="chaosd-0.a2"),
        None,
    ],
)
def test_only_the_leader_of_this_term_may_write(writer: Leader | None) -> None:
    """Whoever is not exactly the leader is refused, however things stand."""
    change = rules.by_leader(writer, lambda ledger: ledger)
    for ledger in (led(), reserved(led(), intent()), killed(led(), intent()), stuck(), Ledger()):
        assert refused(change(ledger)) == [Code.NOT_LEADING]


def test_a_leader_that_was_replaced_is_refused() -> None:
    """The old leader's commands are refused from the moment another one leads, and it is named."""
    later = rules.lead(reserved(led(), intent()), OTHER.holder, NOW)

    def change(ledger: Ledger) -> Ledger:
        return rules.settle_step(ledger, ID, 1, KILLED, "", NOW)

    outcome = rules.by_leader(LEADER, change)(later)
    assert isinstance(outcome, Refusal)
    assert str(outcome.reasons[0]) == "notLeading: chaosd-1.b2 leads in term 2"
    assert isinstance(rules.by_leader(OTHER, change)(later), Ledger)


# ------------------------------------------------------------------ reserving


def test_an_action_is_reserved_once() -> None:
    """Its id is taken while it is open, when it is closed, and by a dry run."""
    for ledger in (
        reserved(led(), intent()),
        killed(led(), intent()),
        healed(led(), intent()),
        settled(led(), intent(), FAILED),
        reserved(led(), changed(intent(), dry_run=True)),
    ):
        for again in (intent(), changed(intent(), dry_run=True, locks=())):
            assert refused(rules.reserve(ledger, again)) == [Code.ALREADY_ATTEMPTED]


def test_a_lock_is_held_until_its_intent_is_closed() -> None:
    """Who holds it is said; every lock that is taken is named."""
    other = intent("web", API, locks=("pool/a", WEB))
    first = intent("web", WEB, locks=(WEB, "pool/a", "etcd/main"))
    for ledger in (reserved(led(), first), killed(led(), first)):
        outcome = rules.reserve(ledger, other)
        assert refused(outcome) == [Code.LOCKED, Code.LOCKED]
        assert isinstance(outcome, Refusal)
        assert outcome.reasons[0].detail == f"pool/a is held by intent {first.id}"
    for ledger in (healed(led(), first), settled(led(), first, REFUSED)):
        assert other.id in reserved(ledger, other).intents


def test_a_dry_run_touches_nothing_but_its_own_memory() -> None:
    """It is closed at once, holds no lock and waits for none, and counts apart."""
    before = reserved(led(), intent("api", WEB))
    after = reserved(before, dry())
    outcome = after.outcomes[dry().id]
    assert (outcome.result, outcome.settled_at, outcome.closed_at) == (Result.DRY_RUN, NOW, NOW)
    assert (outcome.locks, outcome.steps) == ((), ())
    assert after.intents == before.intents
    assert after.last_kills == before.last_kills
    assert after.last_dry_kills == {workload_hash(WEB): LastKill(int(NOW.timestamp()), 0)}


# ------------------------------------------------------------------ steps and results


def test_steps_follow_one_another() -> None:
    """The next step needs all before it to be settled, its own number, and an unfinished intent."""
    open_ = reserved(led(), intent())
    between = did(rules.settle_step(open_, ID, 1, REFUSED, "", NOW))
    done = did(rules.finish_steps(between, ID, NOW))
    assert refused(rules.add_step(open_, ID, step(2))) == [Code.UNSETTLED_INTENT]
    assert refused(rules.add_step(done, ID, step(2))) == [Code.UNSETTLED_INTENT]
    for number in (1, 3):
        outcome = rules.add_step(between, ID, step(number))
        assert refused(outcome) == [Code.ALREADY_ATTEMPTED]
    victim = msgspec.structs.replace(step(2).victim, uid="other")
    other = msgspec.structs.replace(step(2), victim=victim)
    second = did(rules.add_step(between, ID, other))
    assert [step.number for step in second.intents[ID].steps] == [1, 2]
    assert second.unsettled() == (second.intents[ID],)


def test_a_victim_that_is_tried_again_is_remembered_once() -> None:
    """Of refused steps on one pod only the newest stays, and numbers are never used again."""
    ledger = reserved(led(), intent())
    for number in range(2, 6):
        ledger = did(rules.settle_step(ledger, ID, number - 1, REFUSED, "", NOW))
        ledger = did(rules.add_step(ledger, ID, step(number)))
    assert [step.number for step in ledger.intents[ID].steps] == [5]
    refusal = rules.add_step(ledger, ID, step(5))
    assert refused(refusal) == [Code.UNSETTLED_INTENT]


@pytest.mark.parametrize(
    ("states", "result", "is_open"),
    [
        ([KILLED], Result.KILLED, True),
        ([REFUSED], Result.REFUSED, False),
        ([FAILED], Result.FAILED, False),
        ([KILLED, REFUSED], Result.KILLED, True),
        ([FAILED, KILLED], Result.KILLED, True),
        ([REFUSED, FAILED], Result.FAILED, False),
        ([FAILED, REFUSED], Result.REFUSED, False),
    ],
)
def test_results_follow_from_steps(states: list[StepState], result: Result, is_open: bool) -> None:
    """One kill makes a killed intent, which waits to recover; else the last step says what it is,
    and the intent gives its locks and limits back."""
    ledger = reserved(led(), intent())
    for number, state in enumerate(states, 1):
        if number > 1:
            ledger = did(rules.add_step(ledger, ID, step(number)))
        ledger = did(rules.settle_step(ledger, ID, number, state, str(number), NOW))
    ledger = did(rules.finish_steps(ledger, ID, NOW + SECOND))
    item = ledger.find(ID)
    assert item is not None
    assert (item.result, item.settled_at) == (result, NOW + SECOND)
    assert item.detail == str(len(states))
    assert rules.finish_steps(ledger, ID, NOW + HOUR) == ledger
    assert (ID in ledger.intents, ID in ledger.outcomes) == (is_open, not is_open)
    assert (item.locks, item.closed_at is None) == ((WEB,) if is_open else (), is_open)
    assert bool(ledger.last_kills) is is_open
    count = used(ledger, NOW + SECOND, dry_run=False)
    assert (count.hour, count.day, count.concurrent) == (is_open,) * 3


def test_a_kill_cannot_finish_while_a_step_is_open() -> None:
    """An unknown outcome keeps an intent open; so does having no step at all."""
    for item in (intent(), intent(steps=())):
        ledger = reserved(led(), item)
        assert rules.finish_steps(ledger, item.id, NOW) == ledger


def test_a_cooldown_starts_at_the_full_second_after_the_kill() -> None:
    """Last kills are kept in whole seconds, rounded so that a gap is never too short."""
    ledger = killed(led(), intent(), NOW + MOMENT)
    assert ledger.last_kill(WEB, dry_run=False) == LastKill(int(NOW.timestamp()) + 1)
    ledger = did(rules.record_verdict(ledger, ID, Verdict.RECOVERED, NOW + 9 * SECOND + MOMENT))
    last = ledger.last_kill(WEB, dry_run=False)
    assert last is not None
    assert last.whole_at == NOW + 10 * SECOND


# ------------------------------------------------------------------ forgiving


@pytest.mark.parametrize("ledger", [led(), killed(led(), intent()), healed(led(), intent())])
def test_nothing_else_is_forgiven(ledger: Ledger) -> None:
    """What still has time to recover, or did, is no matter of forgiving."""
    assert refused(rules.forgive(ledger, WEB, "ann", NOW)) == [Code.GONE]


def test_forgiving_the_wrong_workload_names_the_right_one() -> None:
    """A typo is answered with what could have been meant."""
    outcome = rules.forgive(stuck(), API, "ann", NOW)
    assert isinstance(outcome, Refusal)
    assert outcome.reasons[0].detail == f"{API} has nothing to forgive; unrecovered: {WEB}"
