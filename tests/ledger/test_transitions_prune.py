"""What the ledger prunes, and what it must keep."""

from datetime import datetime, timedelta

import msgspec
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from chaosd.kill.cooldown import gap_reasons
from chaosd.ledger import rules
from chaosd.ledger.ledger import (
    KEEP,
    LastKill,
    Ledger,
    Step,
    StepState,
    Verdict,
    Victim,
    workload_hash,
)
from chaosd.ledger.rules import prune
from tests.ledger.ledgers import (
    API,
    HOUR,
    LEADER,
    MOMENT,
    NOW,
    SECOND,
    STOP,
    WEB,
    changed,
    did,
    dry,
    healed,
    intent,
    killed,
    led,
    policy,
    reserved,
    settled,
    used,
)

ID = intent().id
FOREVER = timedelta(days=4000)


def pruned(ledger: Ledger, now: datetime, keep: timedelta = HOUR) -> Ledger:
    once = did(prune(ledger, now, keep))
    assert prune(once, now, keep) == once
    return once


def test_an_outage_is_remembered_for_as_long_as_it_uses_limits_up() -> None:
    """A day, and an hour more."""
    ledger = rules.lead(led(), LEADER.holder, NOW, 7200, unsure=True)
    assert pruned(ledger, NOW + KEEP - MOMENT).resumed == ledger.resumed
    assert pruned(ledger, NOW + KEEP).resumed is None


def test_open_intents_halts_and_pauses_are_never_forgotten() -> None:
    """However long they last; nor is the last kill of what did not recover yet."""
    item, unsettled = intent(), intent("web", API)
    ledger = killed(reserved(led(), unsettled), item)
    ledger = did(rules.record_verdict(ledger, item.id, Verdict.NOT_RECOVERED, NOW + HOUR))
    ledger = rules.halt(rules.halt(ledger, STOP, "web"), STOP)
    assert pruned(ledger, NOW + FOREVER, timedelta(0)) == ledger


@pytest.mark.parametrize("keep", [timedelta(0), KEEP, timedelta(days=12)])
@pytest.mark.parametrize("is_dry", [False, True])
def test_last_kills_are_kept_as_long_as_they_may_matter(keep: timedelta, is_dry: bool) -> None:
    """From when the workload was healthy again: for the longest gap or cooldown, at least 25 h."""
    whole = NOW + timedelta(minutes=3)
    kills = {workload_hash(WEB): LastKill(int(NOW.timestamp()), 180)}
    name = "last_dry_kills" if is_dry else "last_kills"
    ledger = msgspec.structs.replace(led(), **{name: kills})
    end = whole + max(keep, KEEP)
    assert pruned(ledger, end - MOMENT, keep).last_kill(WEB, dry_run=is_dry) is not None
    assert pruned(ledger, end, keep).last_kill(WEB, dry_run=is_dry) is None


SPANS = st.integers(0, 60 * 3600).map(lambda seconds: timedelta(seconds=seconds / 2))


@st.composite
def histories(draw: st.DrawFn) -> tuple[Ledger, datetime]:
    """A ledger after some kills, dry and real, in every state; and the time it is then."""
    ledger, now = led(), NOW
    for number in range(draw(st.integers(1, 6))):
        now += SECOND + draw(SPANS)
        workload = draw(st.sampled_from([WEB, API]))
        item = changed(intent("web", workload, now), locks=(str(number),))
        match draw(st.sampled_from(["dry", "reserved", "refused", "killed", "healed", "stuck"])):
            case "dry":
                ledger = reserved(ledger, dry("web", workload, now))
            case "reserved":
                ledger = reserved(ledger, item)
            case "refused":
                ledger = settled(ledger, item, StepState.REFUSED)
            case "killed":
                ledger = killed(ledger, item)
            case "healed":
                now += draw(SPANS)
                ledger = healed(ledger, item, now)
            case "stuck":
                verdict = Verdict.NOT_RECOVERED
                ledger = killed(ledger, item)
                ledger = did(rules.record_verdict(ledger, item.id, verdict, now))
    return ledger, now + draw(SPANS)


@pytest.mark.slow
@settings(max_examples=150)
@given(histories(), SPANS, SPANS, SPANS, SPANS)
def test_pruning_changes_no_decision(
    history: tuple[Ledger, datetime],
    later: timedelta,
    gap: timedelta,
    cooldown: timedelta,
    more: timedelta,
) -> None:
    """Limits, gaps and cooldowns are the same with what was forgotten, from then on forever."""
    before, now = history
    after = pruned(before, now, max(gap, cooldown) + more)
    assert after.intents == before.intents
    assert after.unsettled() == before.unsettled()
    for dry_run in (False, True):
        assert used(after, now + later, dry_run=dry_run) == used(
            before, now + later, dry_run=dry_run
        )
        item = policy(cooldown=cooldown, dry_run=dry_run)
        for workload in (WEB, API):
            rests = [
                gap_reasons(ledger, item, workload, now + later, gap) for ledger in (before, after)
            ]
            assert rests[0] == rests[1]


@settings(max_examples=40)
@given(histories())
def test_every_closed_entry_is_pruned_eventually(history: tuple[Ledger, datetime]) -> None:
    """A ledger does not grow forever: after days without a kill only what is open is left."""
    ledger, now = history
    after = pruned(ledger, now + timedelta(days=30), 2 * KEEP)
    open_ = {workload_hash(intent.workload) for intent in ledger.intents.values()}
    assert after.outcomes == {}
    assert set(after.last_kills) | set(after.last_dry_kills) <= open_
    assert after.newest() == msgspec.structs.replace(ledger, outcomes={}).newest()


def test_an_old_slot_is_not_forgotten_before_it_is_too_late() -> None:
    """An id is remembered for far longer than a slot may be late."""
    ledger = healed(led(), intent())
    assert pruned(ledger, NOW + KEEP - SECOND).find(ID) is not None


def test_the_ledger_knows_since_when_it_has_every_kill() -> None:
    """From its first leader on, and after what it has pruned. Dry runs touch nothing."""
    first = rules.lead(Ledger(), "a", NOW - HOUR)
    assert rules.lead(first, "b", NOW).began == NOW - HOUR
    ledger = reserved(healed(first, intent(), NOW + SECOND), dry(at=NOW + HOUR))
    assert pruned(ledger, NOW + KEEP).pruned_until is None
    assert pruned(ledger, NOW + 2 * KEEP).pruned_until == NOW + SECOND


def test_a_pod_that_a_drain_may_have_taken_is_not_forgotten_by_trying_again() -> None:
    """However often it is tried, the steps don't pile up."""
    ledger = did(rules.settle_step(reserved(led(), intent()), ID, 1, StepState.DONE, "", NOW))
    pod = Victim("shop", "api-1", "uid-api", "7")
    states = [StepState.UNCLEAR] * 3 + [StepState.REFUSED, StepState.FAILED]
    for number, state in enumerate(states, 2):
        ledger = did(rules.add_step(ledger, ID, Step(number, pod, NOW, NOW, workload=API)))
        ledger = rules.settle_step(ledger, ID, number, state, "", NOW)
    assert [step.number for step in ledger.intents[ID].steps] == [1, 4, 6]
    assert ledger.intents[ID].taken == {API: ("api-1",)}
