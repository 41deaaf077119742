"""Daily kill counts for a year: each kill counts once, and a gap is not a quiet day."""

from datetime import UTC, date, datetime, timedelta

import pytest
from msgspec.structs import replace

from chaosd.api_client.documents import history_documents
from chaosd.history.answer import read_known
from chaosd.history.days import Days, count_days
from chaosd.history.records import (
    PERIOD,
    PIECES,
    Sums,
    begins,
    encode_sums,
    period_of,
    read_sums,
    with_days,
)
from chaosd.history.store import NAMES, HistoryStore
from chaosd.ledger.ledger import Leader, Ledger, Result, Tally
from chaosd.ledger.store import decode
from tests.history.kills import a_kill, over
from tests.stored import stored
from tests.support import scenarios
from tests.support.lab import Lab

START = datetime(2026, 3, 4, 23, 30, tzinfo=UTC)
"""In Berlin that is the next day."""
ZONE = "Europe/Berlin"
DAY = timedelta(days=1)
LEDGER = Ledger(leader=Leader("chaosd-0", 1, START), began=START)


class History:
    """A history in a simulated cluster, which began at ``START``."""

    def __init__(self) -> None:
        self.lab = Lab()
        with self.lab.filled() as cluster:
            scenarios.namespace(cluster, "chaosd")
        self.documents = history_documents(self.lab.api, "chaosd")
        self.store = HistoryStore(self.documents)
        self.store.copy(LEDGER, (), START, pytest.fail, ZONE)

    def kill_on(self, *days: int) -> None:
        for day in days:
            at = START + day * DAY
            self.store.copy(LEDGER, [over(at)], at + timedelta(minutes=5), pytest.fail, ZONE)

    def days(self, day: int, ledger: Ledger = LEDGER) -> Days:
        now = START + day * DAY + timedelta(hours=1)
        return count_days(read_known(self.store, ledger, now, ZONE), ledger, now)


def local(day: int) -> date:
    return date(2026, 3, 5) + day * DAY


def is_complete(days: Days, day: int) -> bool:
    return not any(span.has(local(day)) for span in days.incomplete)


def test_kills_are_counted_for_400_days() -> None:
    """Far longer than each is known by itself, and by the days of the configuration's zone."""
    history = History()
    history.kill_on(*range(0, 520, 10))
    days = history.days(515)
    assert [(day.day, day.kills) for day in days.days] == [
        (local(day), 1) for day in range(510, 115, -10)
    ]
    assert all(is_complete(days, day) for day in range(115, 516))
    assert not is_complete(days, 114)


def test_a_kill_counts_once_wherever_it_is() -> None:
    """In the ledger and the history, or in the sums and a piece that wasn't replaced yet."""
    history = History()
    history.kill_on(1)
    document = history.documents[period_of(START + DAY) % PIECES]
    old_piece = document.read()
    history.kill_on(1 + PIECES * PERIOD.days, 110)
    new_piece = document.read()
    assert old_piece
    assert new_piece
    document.swap(new_piece, old_piece.text)
    kill = over(START + 110 * DAY)
    days = history.days(110, replace(LEDGER, outcomes={kill.id: kill}))
    assert [(day.day, day.kills) for day in days.days] == [(local(110), 1), (local(1), 1)]


def test_only_real_and_certain_kills_count() -> None:
    intents = {
        "real": over(START),
        "dry": replace(over(START), dry_run=True, result=Result.DRY_RUN),
        "unclear": replace(over(START), result=Result.UNCLEAR),
    }
    outcomes = {name: replace(intent, id=name) for name, intent in intents.items()}
    (day,) = History().days(0, replace(LEDGER, outcomes=outcomes)).days
    assert day.policies == {"web": 1}


def test_days_before_the_history_and_of_a_lost_piece_are_incomplete() -> None:
    history = History()
    history.kill_on(20, 50)
    history.lab.cluster.remove("configmaps", "chaosd", NAMES[period_of(START + 20 * DAY) % PIECES])
    days = history.days(60)
    assert [day.day for day in days.days] == [local(50)]
    assert [day for day in range(-2, 61) if not is_complete(days, day)] == [-2, -1, 0, 20]


def test_totals_of_an_older_chaosd_are_incomplete() -> None:
    """It counts no days, and drops those that it finds. That stays known when counting goes on."""
    history = History()
    history.kill_on(20, 125)
    stored = history.documents[-1].read()
    assert stored
    without_days = replace(read_sums(stored.text), days={}, days_since=None)
    history.documents[-1].swap(stored, encode_sums(without_days))
    assert not is_complete(history.days(126), 20)
    history.kill_on(230)
    days = history.days(231)
    assert [day.day for day in days.days] == [local(230), local(125)]
    assert (is_complete(days, 20), is_complete(days, 40)) == (False, True)


def test_the_counts_of_ledger_format_3_come_before_the_history() -> None:
    """Its last day lacks the kills that the ledger still had one by one."""
    counted = {local(-30): Tally({"web": 2, "nodes": 1}), local(-1): Tally({"web": 1})}
    history = History()
    history.kill_on(3)
    days = history.days(5, replace(LEDGER, days=counted))
    assert [day.kills for day in days.days] == [1, 1, 3]
    assert [day for day in range(-32, 6) if not is_complete(days, day)] == [-32, -31, -1, 0]
    assert [(day.day, day.kills) for day in days.of_policy("nodes").days] == [(local(-30), 1)]


def test_too_many_counts_cost_the_oldest_days() -> None:
    many = {local(-day): {f"policy-{n}": 1 for n in range(100)} for day in range(1, 201)}
    sums = with_days(Sums(begins(0), days=many), [a_kill(0)], START, ZONE)
    assert min(sums.days) == local(-99)
    assert sums.days_since
    assert sums.days_since.date() == local(-100)


def test_the_days_that_release_8e440519_wrote() -> None:
    """Three kills are counted there, and that of policy weak is still an open intent."""
    ledger = decode(stored("ledger-3-days.json"))
    (day,) = History().days(300, ledger).days
    assert day.day == date(2026, 12, 26)
    assert day.policies == {"drain": 1, "gone": 1, "weak": 1, "web": 1}
