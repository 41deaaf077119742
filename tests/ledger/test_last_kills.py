"""Years of kills fit the ledger, and no cooldown or gap that still holds is forgotten."""

import random
from datetime import datetime, timedelta

import pytest
from msgspec.structs import replace

from chaosd.kill.cooldown import gap_reasons
from chaosd.ledger.last_kills import MAX_SPARE
from chaosd.ledger.ledger import LastKill, Ledger, workload_hash
from chaosd.ledger.rules import prune
from chaosd.ledger.store import MAX_BYTES, decode, encode
from chaosd.reasons import Code
from chaosd.review.retention import longest_retention, needs_of
from chaosd.schedule.times import MeanTime, Rate
from tests.ledger.ledgers import (
    NOW,
    WEB,
    codes,
    configuration,
    dry,
    healed,
    intent,
    led,
    policy,
    reserved,
)

DAY = timedelta(days=1)
GAP = 7 * DAY
MEAN = policy(schedule=MeanTime(75 * DAY, GAP), cooldown=2 * DAY)
CONFIGURATION = configuration(MEAN)


def pruned(ledger: Ledger, now: datetime, gaps: dict[str, timedelta] | None) -> Ledger:
    """As the leader prunes it. ``gaps`` is what the survey found, or None before the first."""
    rates = (
        {} if gaps is None else {MEAN.name: [Rate(name, 400 * DAY, gaps[name]) for name in gaps]}
    )
    return prune(ledger, now, longest_retention(CONFIGURATION), needs_of(CONFIGURATION, rates))


@pytest.mark.slow
def test_two_years_of_200_kills_a_day_among_15_000_changing_workloads() -> None:
    """Every second kill is a dry run. One workload in 20 asks for a longer gap, and opts out for
    some weeks at a time. The ledger is pruned weekly, so it holds more than a daemon's would."""
    dice = random.Random(1)
    names = [f"team/Deployment/app-{number}" for number in range(15_000)]
    gaps = {name: dice.randrange(8, 367) * DAY for name in names[::20]}
    rests_until: dict[tuple[str, bool], datetime] = {}
    ledger = led()
    for week in range(105):
        now = NOW + week * 7 * DAY
        day = led()  # each kill copies its ledger, so they go to a small one first
        for number in range(1400):
            at = now - 7 * DAY + timedelta(minutes=7 * number)
            index = dice.randrange(len(names))
            name, is_dry = names[index], bool(number % 2)
            if at < rests_until.get((name, is_dry), at):
                continue
            if not number % 50:
                day = replace(day, outcomes={})
            day = (
                reserved(day, dry("web", name, at))
                if is_dry
                else healed(day, intent("web", name, at))
            )
            rests_until[name, is_dry] = at + gaps.get(name, GAP)
            if name not in gaps and dice.random() < 0.8:  # replaced by one of another name
                names[index] = f"team/Deployment/app-{week}-{number}"
        ledger = replace(
            ledger,
            outcomes=day.outcomes,
            last_kills=ledger.last_kills | day.last_kills,
            last_dry_kills=ledger.last_dry_kills | day.last_dry_kills,
        )
        is_away = week % 10 > 6
        ledger = pruned(ledger, now, {} if is_away else gaps)
        rests_until = {key: until for key, until in rests_until.items() if until > now}
        assert all(ledger.last_kill(name, dry_run=is_dry) for name, is_dry in rests_until)
        assert len(encode(ledger)) < MAX_BYTES / 2
    assert sum(until > now + 100 * DAY for until in rests_until.values()) > 100
    assert decode(encode(ledger)) == ledger


def crowded() -> Ledger:
    """WEB was killed 100 days ago, and more workloads than are spared after it."""
    at = int((NOW - 50 * DAY).timestamp())
    ledger = healed(led(), intent("web", WEB, NOW - 100 * DAY))
    others = {workload_hash(str(n)): LastKill(at + n, 60) for n in range(MAX_SPARE + 10)}
    return replace(ledger, last_kills=ledger.last_kills | others)


@pytest.mark.parametrize(
    ("surveys", "is_kept"),
    [
        ([{}], False),
        ([None], True),
        ([{WEB: 90 * DAY}], False),
        ([{WEB: 101 * DAY}], True),
        ([{WEB: 101 * DAY}, {}], True),
    ],
    ids=["no gap", "not surveyed", "gap is over", "gap holds", "opted out meanwhile"],
)
def test_an_old_last_kill_stays_while_a_gap_may_hold(
    surveys: list[dict[str, timedelta] | None], is_kept: bool
) -> None:
    ledger = crowded()
    for gaps in surveys:
        ledger = decode(encode(pruned(ledger, NOW, gaps)))
    assert codes(gap_reasons(ledger, MEAN, WEB, NOW, 101 * DAY)) == [Code.MIN_GAP] * is_kept


def test_a_gap_that_is_lengthened_later_counts_from_the_last_kill() -> None:
    ledger = pruned(healed(led(), intent("web", WEB, NOW - 100 * DAY)), NOW, {})
    assert codes(gap_reasons(ledger, MEAN, WEB, NOW, 101 * DAY)) == [Code.MIN_GAP]


def test_a_policy_may_have_a_gap_of_over_a_year() -> None:
    rare = policy(schedule=MeanTime(2000 * DAY, 500 * DAY))
    assert longest_retention(configuration(rare)) == 500 * DAY
