"""Hourly, daily and concurrency limits: what counts against which."""

from datetime import datetime, timedelta

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from chaosd.config.model import Limits, TargetKind
from chaosd.kill.limits import DAY, Reservations, limit_reasons
from chaosd.ledger import rules
from chaosd.ledger.ledger import Intent, Ledger, Result, StepState
from chaosd.reasons import Code
from tests.ledger.ledgers import (
    API,
    HOUR,
    MOMENT,
    NOW,
    WEB,
    Used,
    codes,
    did,
    dry,
    healed,
    intent,
    killed,
    led,
    policy,
    reserved,
    settled,
    stuck,
    used,
)
from tests.support.tables import named_rows


@pytest.mark.parametrize(
    ("after", "expected"),
    [
        (timedelta(0), Used(1, 1, 0)),
        (HOUR - MOMENT, Used(1, 1, 0)),
        (HOUR, Used(0, 1, 0)),
        (DAY - MOMENT, Used(0, 1, 0)),
        (DAY, Used(0, 0, 0)),
        (-MOMENT, Used(1, 1, 0)),
    ],
)
@pytest.mark.parametrize("dry_run", [False, True])
def test_an_intent_counts_from_its_reservation(
    after: timedelta, expected: Used, dry_run: bool
) -> None:
    """For 60 minutes and for 24 hours, to the microsecond; when it recovered does not matter."""
    ledger = reserved(led(), dry()) if dry_run else healed(led(), intent(), NOW + DAY)
    assert used(ledger, NOW + after, dry_run=dry_run) == expected
    assert used(ledger, NOW + after, dry_run=not dry_run) == Used(0, 0, 0)


@pytest.mark.parametrize(
    ("ledger", "expected"),
    [
        (reserved(led(), intent()), Used(1, 1, 1)),
        (settled(led(), intent(), StepState.KILLED), Used(1, 1, 1)),
        (stuck(), Used(1, 1, 0)),
        (healed(led(), intent()), Used(1, 1, 0)),
        (did(rules.forgive(stuck(), WEB, "ann", NOW)), Used(1, 1, 0)),
        (settled(led(), intent(), StepState.REFUSED), Used(0, 0, 0)),
        (settled(led(), intent(), StepState.FAILED), Used(0, 0, 0)),
    ],
)
def test_which_intents_count_against_limits(ledger: Ledger, expected: Used) -> None:
    """Unknown outcomes count, and only what was refused or failed gives its limits back. What did
    not recover blocks its namespace instead."""
    assert used(ledger, NOW, dry_run=False) == expected


def broken(*workloads: str, target: TargetKind = TargetKind.POD) -> Ledger:
    """These have not recovered."""
    intents = {
        name: msgspec.structs.replace(
            *stuck().intents.values(), id=name, workload=name, locks=(name,), target=target
        )
        for name in workloads
    }
    return msgspec.structs.replace(stuck(), intents=intents)


@pytest.mark.parametrize(
    ("ledger", "blocked"),
    [
        (broken(WEB), ""),
        (
            broken(WEB, "pay/Deployment/api"),
            "2 workloads did not recover: pay/Deployment/api,",
        ),
        (broken("Node/n1", target=TargetKind.NODE), "Node/n1 did not recover"),
        (broken("Etcd/main", target=TargetKind.ETCD), "Etcd/main did not recover"),
    ],
)
def test_an_unrecovered_workload_blocks_everything(ledger: Ledger, blocked: str) -> None:
    """From the second workload on, and with the first node or etcd member; days later too, but
    no dry run."""
    limits = Limits(unrecovered=2)
    for after in (HOUR, 9 * DAY):
        reasons = limit_reasons(ledger, limits, policy(), NOW + after)
        assert [reason.code for reason in reasons] == [Code.UNRECOVERED] * bool(blocked)
        assert blocked in str(reasons)
    assert limit_reasons(ledger, limits, policy(dry_run=True), NOW) == ()


MOMENTS = st.integers(0, 60 * 30).map(lambda minutes: NOW + timedelta(minutes=minutes))
INTENTS = st.builds(
    lambda name, at, result, dry_run, is_open, number: intent(
        name,
        WEB,
        at,
        action_id=str(number),
        result=result,
        dry_run=dry_run,
        closed_at=None if is_open else at,
    ),
    st.sampled_from(["web", "api"]),
    MOMENTS,
    st.none() | st.sampled_from(Result),
    st.booleans(),
    st.booleans(),
    st.integers(),
)


def ledger_of(some: list[Intent]) -> Ledger:
    return msgspec.structs.replace(
        led(),
        intents={item.id: item for item in some if item.closed_at is None},
        outcomes={item.id: item for item in some if item.closed_at is not None},
    )


@given(
    st.lists(INTENTS, max_size=12, unique_by=lambda item: item.id),
    MOMENTS,
    st.booleans(),
    st.none() | st.sampled_from(["web", "api"]),
)
def test_usage_counts_the_intents_in_the_ledger(
    some: list[Intent], now: datetime, dry_run: bool, whose: str | None
) -> None:
    """The counts are those of a plain loop."""
    hour = day = concurrent = 0
    for entry in some:
        if entry.dry_run is not dry_run or entry.result in (Result.REFUSED, Result.FAILED):
            continue
        if whose is not None and entry.policy != whose:
            continue
        hour += now - entry.reserved_at < HOUR
        day += now - entry.reserved_at < DAY
        concurrent += entry.closed_at is None
    counted = used(ledger_of(some), now, dry_run=dry_run, policy=whose)
    assert counted == Used(hour, day, concurrent)


@given(
    st.lists(MOMENTS, max_size=30).map(sorted),
    st.integers(0, 3),
    st.integers(0, 8),
    st.booleans(),
)
def test_no_60_minutes_and_no_24_hours_hold_more_than_their_limit(
    slots: list[datetime], hour: int, day: int, own: bool
) -> None:
    """Whatever is tried when: reserving only what the limits let through keeps them, wherever an
    hour or a day is laid; and what they refuse would have broken one."""
    limits = Limits(per_hour=hour, per_day=day)
    item = policy(limits=limits if own else Limits())
    ledger = led()
    taken: list[datetime] = []
    for number, at in enumerate(slots):
        reasons = limit_reasons(ledger, Limits() if own else limits, item, at)
        within = [sum(at - past < span for past in taken) for span in (HOUR, DAY)]
        assert bool(reasons) == (within[0] >= hour or within[1] >= day)
        if not reasons:
            taken.append(at)
            ledger = reserved(ledger, intent("web", WEB, at, action_id=str(number), locks=()))
    for end in taken:
        assert sum(timedelta(0) <= end - at < HOUR for at in taken) <= hour
        assert sum(timedelta(0) <= end - at < DAY for at in taken) <= day


def test_every_exhausted_limit_is_named() -> None:
    """Global ones and the policy's own, with how much of each is used."""
    ledger = killed(killed(led(), intent()), intent("api", API))
    item = policy("web", limits=Limits(1, 1, 1))
    assert [str(reason) for reason in limit_reasons(ledger, Limits(2, 2, 2), item, NOW)] == [
        "limitPerHour: all policies: 2 of 2 in the last 60 minutes",
        "limitPerDay: all policies: 2 of 2 in the last 24 hours",
        "limitConcurrent: all policies: 2 of 2 not recovered yet",
        "limitPerHour: policy web: 1 of 1 in the last 60 minutes",
        "limitPerDay: policy web: 1 of 1 in the last 24 hours",
        "limitConcurrent: policy web: 1 of 1 not recovered yet",
    ]


@named_rows(
    ("everyone", "own", "name", "expected"),
    {
        "no limits": (Limits(), Limits(), "web", []),
        "below all limits": (Limits(2, 2, 2), Limits(2, 2, 2), "web", []),
        "global hourly": (Limits(1), Limits(), "web", [Code.LIMIT_PER_HOUR]),
        "global hourly, other policy": (Limits(1), Limits(), "api", [Code.LIMIT_PER_HOUR]),
        "own hourly, other policy": (Limits(), Limits(1), "api", []),
        "own daily": (Limits(), Limits(None, 1), "web", [Code.LIMIT_PER_DAY]),
        "global concurrent": (Limits(None, None, 1), Limits(), "api", [Code.LIMIT_CONCURRENT]),
        "global hourly of zero": (Limits(0), Limits(), "api", [Code.LIMIT_PER_HOUR]),
        "own concurrent of zero": (Limits(), Limits(None, None, 0), "api", [Code.LIMIT_CONCURRENT]),
        "global gap": (Limits(min_gap=HOUR), Limits(), "api", [Code.MIN_GAP]),
        "own gap, other policy": (Limits(), Limits(min_gap=HOUR), "api", []),
    },
)
def test_global_limits_bind_all_policies_and_policy_limits_only_one(
    everyone: Limits, own: Limits, name: str, expected: list[Code]
) -> None:
    """After one kill of web: none sets no limit, and zero lets nothing through."""
    ledger = killed(led(), intent())
    reasons = limit_reasons(ledger, everyone, policy(name, limits=own), NOW)
    assert codes(reasons) == expected


@pytest.mark.parametrize(
    ("limits", "own", "frees"),
    [
        (Limits(), Limits(), NOW),
        (Limits(per_hour=3), Limits(), NOW),
        (Limits(per_hour=2), Limits(), NOW + timedelta(minutes=20)),
        (Limits(per_hour=1), Limits(), NOW + timedelta(minutes=50)),
        (Limits(per_hour=2, per_day=1), Limits(), NOW + timedelta(hours=23, minutes=50)),
        (Limits(), Limits(per_hour=2), NOW + timedelta(minutes=20)),
        (Limits(min_gap=timedelta(minutes=30)), Limits(), NOW + timedelta(minutes=20)),
    ],
)
def test_the_time_at_which_a_limit_frees_up(limits: Limits, own: Limits, frees: datetime) -> None:
    """At that instant the limits leave room, and not a moment before."""
    ledger = led()
    for ago in (40, 10):
        ledger = healed(ledger, intent("web", WEB, NOW - timedelta(minutes=ago)))
    some = policy(limits=own)
    assert Reservations(ledger).free_at(limits, some, NOW) == frees
    assert limit_reasons(ledger, limits, some, frees) == ()
    if frees > NOW:
        assert limit_reasons(ledger, limits, some, frees - timedelta(microseconds=1))
