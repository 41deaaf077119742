"""Previews: equal to a plain loop and to what the ledger's rules make of the same slots."""

import sys
import tracemalloc
from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime, timedelta
from itertools import groupby, islice
from typing import NamedTuple

import msgspec
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from chaosd.config.model import Configuration, Limits, Policy
from chaosd.kill.forecast import (
    MAX_FORECAST_DAYS,
    MAX_FORECAST_KILLS,
    MAX_FORECAST_SLOTS,
    MAX_FORECAST_WORK,
    PlannedKill,
    forecast,
    policy_slots,
    quick_forecast,
)
from chaosd.kill.limits import DAY
from chaosd.ledger.ledger import LastKill, Ledger, workload_hash
from chaosd.schedule.times import EVERY_WORKLOAD, Cron, Every, MeanTime, Rate, Slot
from chaosd.schedule.windows import Weekly, Windows
from tests.ledger.ledgers import (
    API,
    HOUR,
    NOW,
    SECOND,
    WEB,
    configuration,
    healed,
    intent,
    killed,
    led,
    policy,
)
from tests.support.work import count_calls

SEED = "5f6c1a3e"
OFFICE = Windows("UTC", ((Weekly(frozenset(range(5)), 9 * 3600, 17 * 3600),),))
WORKLOADS = (WEB, API, "shop/StatefulSet/db")
type Rates = Mapping[str, Sequence[Rate]]


class Case(NamedTuple):
    """What a forecast is made of; it begins at NOW."""

    configuration: Configuration
    rates: Rates
    until: datetime

    def slots(self) -> list[Slot]:
        return list(policy_slots(self.configuration, SEED, self.rates, NOW, self.until))

    def forecast(self, ledger: Ledger | None = None, after: datetime = NOW) -> list[PlannedKill]:
        return list(forecast(self.configuration, SEED, self.rates, after, self.until, ledger))

    def gap(self, name: str, workload: str) -> timedelta:
        gaps = [rate.min_gap for rate in self.rates.get(name, ()) if rate.workload == workload]
        return gaps[0] if gaps else timedelta(0)


SOME = st.none() | st.integers(1, 4)
LIMITS = st.builds(Limits, SOME, SOME, st.none() | st.just(1))
SCHEDULES = st.one_of(
    st.builds(Every, st.sampled_from([20 * 60 * SECOND, HOUR, 5 * HOUR]), st.just(90 * SECOND)),
    st.just(Cron("*/40 9-10 * * *")),
    st.builds(
        MeanTime, st.sampled_from([8 * HOUR, 2 * DAY]), st.sampled_from([0 * HOUR, 3 * HOUR])
    ),
)


@st.composite
def policies(draw: st.DrawFn, name: str) -> Policy:
    return policy(
        name,
        schedule=draw(SCHEDULES),
        windows=draw(st.sampled_from([Windows("UTC"), OFFICE])),
        limits=draw(LIMITS),
        count=draw(st.integers(1, 3)),
        deadline=draw(st.sampled_from([10 * 60 * SECOND, 2 * HOUR])),
        cooldown=draw(st.sampled_from([timedelta(0), HOUR, 9 * HOUR])),
        dry_run=draw(st.booleans()),
    )


@st.composite
def cases(draw: st.DrawFn) -> Case:
    some = [draw(policies(name)) for name in ["b", "a", "c"][: draw(st.integers(1, 3))]]
    rates = {
        item.name: [Rate(each, item.schedule.mean, item.schedule.min_gap) for each in WORKLOADS]
        for item in some
        if isinstance(item.schedule, MeanTime)
    }
    until = NOW + draw(st.integers(6, 80)) * HOUR
    return Case(configuration(*some, limits=draw(LIMITS)), rates, until)


# ------------------------------------------------------------------ what it must come to


def open_at(one: Policy, at: datetime) -> bool:
    """Whether the policy's deadline fits into its windows, worked out by hand."""
    if one.windows != OFFICE:
        return True
    day = at.replace(hour=0, minute=0, second=0)
    return at.weekday() < 5 and day + 9 * HOUR <= at and at + one.deadline < day + 17 * HOUR


def naive(case: Case) -> Iterator[PlannedKill]:
    """A plain loop over everything that was killed before."""
    struck: list[tuple[datetime, str, Policy]] = []

    def full(one: Policy, at: datetime) -> bool:
        return any(
            most is not None
            and sum(at - then < span for then, _, by in struck if by in alike) >= most
            for limits, who in (
                (case.configuration.limits, case.configuration.policies),
                (one.limits, (one,)),
            )
            for span, most in ((HOUR, limits.per_hour), (DAY, limits.per_day))
            for alike in [[by for by in who if by.dry_run is one.dry_run]]
        )

    def last_turn(slot: Slot) -> int:
        return max((n for n, (*_, by) in enumerate(struck) if by.name == slot.policy), default=-1)

    def is_crowded(one: Policy, at: datetime) -> bool:
        most = case.configuration.limits.concurrent
        begun = sum(then == at and not by.dry_run for then, _, by in struck)
        return most is not None and not one.dry_run and begun >= most

    by_time = groupby(case.slots(), lambda slot: slot.at)
    for slot in (slot for _, together in by_time for slot in sorted(together, key=last_turn)):
        one = case.configuration.policy(slot.policy)
        assert one is not None
        for _ in range(1 if isinstance(one.schedule, MeanTime) else one.count):
            # It waits for up to half a minute until there is room.
            tries = (slot.at + seconds * SECOND for seconds in range(30))
            at = next((at for at in tries if not full(one, at)), None)
            if at is None or not open_at(one, at) or is_crowded(one, at):
                continue
            rest = max(case.gap(one.name, slot.workload), one.cooldown)
            named = [
                then
                for then, workload, by in struck
                if workload == slot.workload != EVERY_WORKLOAD and by.dry_run is one.dry_run
            ]
            if not any(at < then + rest for then in named):
                struck.append((at, slot.workload, one))
                yield PlannedKill(slot.at, slot.policy, slot.workload, one.dry_run)


@pytest.mark.slow
@settings(max_examples=40)
@given(cases())
def test_a_forecast_equals_a_simple_reference_loop(case: Case) -> None:
    """Windows, deadlines, limits, gaps, cooldowns, counts and dry runs, each counted by hand."""
    assert case.forecast() == list(naive(case))


@settings(max_examples=10)
@given(cases())
def test_a_forecast_is_the_same_every_time(case: Case) -> None:
    """Nothing but its arguments decides, and it leaves them as they are."""
    ledger = healed(led(), intent("a", WEB, NOW - HOUR))
    before = msgspec.json.encode(ledger)
    assert case.forecast(ledger) == case.forecast(ledger)
    assert msgspec.json.encode(ledger) == before


# ------------------------------------------------------------------ how long it takes


def calls_of(kills: Iterator[PlannedKill], number: int) -> int:
    """How many calls of functions it takes to find so many more kills."""
    calls, found = count_calls(lambda: list(islice(kills, number)))
    assert len(found) == number
    return calls


@pytest.mark.parametrize("limits", [Limits(), Limits(4, 60)])
def test_a_long_forecast_does_not_slow_down(limits: Limits) -> None:
    """The work for a slot does not grow with the slots before it, once a day's limits are full."""
    tenly = configuration(policy("web", schedule=Every(timedelta(minutes=10))), limits=limits)
    kills = forecast(tenly, SEED, {}, NOW, NOW + 365 * DAY)
    assert len(list(islice(kills, 240))) == 240
    early = calls_of(kills, 120)
    assert len(list(islice(kills, 600))) == 600
    assert calls_of(kills, 120) < 1.2 * early


def test_a_kill_costs_the_same_after_many_others() -> None:
    """Also where limits let hundreds through in a day, and each has to be counted."""
    often = configuration(policy("web", schedule=Every(120 * SECOND)), limits=Limits(100, 1000))
    kills = forecast(often, SEED, {}, NOW, NOW + 3 * DAY)
    early = calls_of(kills, 20)
    assert len(list(islice(kills, 600))) == 600
    assert calls_of(kills, 20) < 1.2 * early


def test_a_kill_costs_the_same_among_many_workloads() -> None:
    """What is remembered of 20,000 workloads is not copied for each kill."""
    many = {workload_hash(str(number)): LastKill(0, 0) for number in range(20_000)}
    ledger = msgspec.structs.replace(led(), last_kills=many)
    schedule = MeanTime(3 * HOUR, HOUR)
    rates = {"web": [Rate(WEB, schedule.mean, schedule.min_gap)]}
    item = configuration(policy("web", schedule=schedule))
    kills = forecast(item, SEED, rates, NOW, NOW + 9 * DAY, ledger)
    next(kills)
    tracemalloc.start()
    try:
        assert len(list(islice(kills, 5))) == 5
        peak = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    assert peak < sys.getsizeof(many) / 2


# ---- what a running daemon tells

MEAN = policy("mean", schedule=MeanTime(timedelta(days=2), HOUR))
RATES = {"mean": [Rate(name, timedelta(days=2), HOUR) for name in (WEB, API)]}


def test_the_daemon_shows_the_same_forecast() -> None:
    """The first kills of the forecast, and whether there are others."""
    known = configuration(policy(), MEAN, limits=Limits(per_day=12))
    whole = forecast(known, SEED, RATES, NOW, NOW + MAX_FORECAST_DAYS * DAY)
    result = quick_forecast(known, SEED, RATES, Ledger(), NOW)
    assert result.kills == tuple(islice(whole, MAX_FORECAST_KILLS))
    assert (result.more, result.unknown) == (next(whole, None) is not None, {})


def test_closed_intents_count_and_open_ones_do_not() -> None:
    """An open intent holds one attempt, not all attempts for days."""
    known = configuration(policy(limits=Limits(concurrent=1)))
    assert quick_forecast(known, "s", {}, killed(led(), intent()), NOW).kills


def test_a_policy_whose_workloads_or_seed_are_not_known_is_named() -> None:
    """The others are planned anyway, where they can be."""
    known = configuration(policy(dry_run=True), MEAN)
    result = quick_forecast(known, "seed", {}, Ledger(), NOW)
    assert list(result.unknown) == ["mean"]
    assert {(kill.policy, kill.dry_run) for kill in result.kills} == {("web", True)}
    nothing = quick_forecast(known, None, RATES, Ledger(), NOW)
    assert (nothing.kills, set(nothing.unknown)) == ((), {"web", "mean"})


@pytest.mark.slow
def test_the_forecast_is_bounded_so_that_a_page_can_wait_for_it() -> None:
    """A policy that tries every second under a limit that is long used up, or very many workloads:
    what was not checked is not claimed."""
    known = configuration(policy(schedule=Every(SECOND)), limits=Limits(per_day=3))
    result = quick_forecast(known, "seed", {}, Ledger(), NOW)
    assert len(result.kills) == 3
    assert timedelta(0) < result.until - NOW <= (MAX_FORECAST_SLOTS + 1) * SECOND
    many = [
        Rate(f"shop/Deployment/{n}", timedelta(days=9999), HOUR)
        for n in range(MAX_FORECAST_WORK // 2)
    ]
    assert (
        quick_forecast(configuration(MEAN), "seed", {"mean": many}, Ledger(), NOW).until
        == NOW + 2 * DAY
    )
