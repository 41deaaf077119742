"""The history in its ConfigMaps: each kill once, bounded in size, never blocking kills."""

import base64
from collections.abc import Iterable
from datetime import UTC, datetime, timedelta

import msgspec
import pytest

from chaosd.api_client.documents import HistoryDocument, history_documents
from chaosd.calls import Conflict
from chaosd.history.answer import Place, Question, look_up
from chaosd.history.records import (
    MAX_DOCUMENT_BYTES,
    PERIOD,
    PIECES,
    Kill,
    NewerHistory,
    Piece,
    Sum,
    Sums,
    add_to_totals,
    encode_sums,
    period_of,
    read_piece,
)
from chaosd.history.store import EACH_KNOWN_FOR, NAMES, HistoryStore
from chaosd.ledger.ledger import Leader, Ledger, Result, StepState
from chaosd.ledger.shown import Moments, Shown
from tests.history.kills import a_kill, hash_of, over
from tests.support import scenarios
from tests.support.lab import Lab

START = datetime(2026, 3, 4, 10, 0, tzinfo=UTC)


@pytest.fixture
def lab() -> Lab:
    lab = Lab()
    with lab.filled() as cluster:
        scenarios.namespace(cluster, "chaosd")
    return lab


def opened(lab: Lab) -> HistoryStore:
    """The history, as a process that has just started has it."""
    return HistoryStore(history_documents(lab.api, "chaosd"))


def read(store: HistoryStore) -> list[datetime]:
    """When each kill was that is known by itself."""
    return sorted(kill.at for kill in store.kills(_never))


def _never(text: str) -> None:
    raise AssertionError(text)


def test_each_kill_is_written_once_whoever_leads(lab: Lab) -> None:
    """Two leaders at the same time, a restart, and an outcome that the ledger still has."""
    first, second = opened(lab), opened(lab)
    kills = [over(START + timedelta(hours=n)) for n in range(4)]
    first.record(kills[:3], START, _never)
    second.record(kills[1:], START, _never)
    first.record(kills, START, _never)
    opened(lab).record(kills, START, _never)
    assert read(first) == [kill.reserved_at for kill in kills]
    lab.requests()
    first.record(kills, START, _never)
    assert lab.requests() == []


def test_concurrent_writers_do_not_overwrite_each_other(lab: Lab) -> None:
    """It is told of a conflict, and adds what is missing at its next turn."""
    store = opened(lab)
    store.record([over(START)], START, _never)
    document = HistoryDocument(lab.api, "chaosd", NAMES[period_of(START) % PIECES])
    seen = document.read()
    assert seen is not None
    store.record([over(START), over(START + PERIOD / 99)], START, _never)
    with pytest.raises(Conflict):
        document.swap(seen, seen.text)


def test_an_attempt_that_touched_nothing_is_not_recorded() -> None:
    """A dry run, a refused eviction; but for a node that was tainted for a while."""
    item = over(START)
    refused = msgspec.structs.replace(
        item,
        result=Result.REFUSED,
        steps=(msgspec.structs.replace(item.steps[0], state=StepState.REFUSED),),
    )
    assert Kill.of(refused) is None
    assert Kill.of(msgspec.structs.replace(item, dry_run=True, result=Result.DRY_RUN)) is None
    tainted = msgspec.structs.replace(refused.steps[0], state=StepState.DONE)
    assert Kill.of(msgspec.structs.replace(refused, steps=(tainted,))) is not None


def test_an_unclear_eviction_whose_pod_stayed_is_not_recorded() -> None:
    item = over(START)
    step = msgspec.structs.replace(item.steps[0], state=StepState.UNCLEAR)
    assert Kill.of(msgspec.structs.replace(item, result=Result.REFUSED, steps=(step,))) is None


def test_a_pod_of_a_drain_whose_eviction_was_unclear_is_kept_apart() -> None:
    item = over(START)
    steps = [
        msgspec.structs.replace(
            item.steps[0],
            number=number,
            state=state,
            workload="shop/Deployment/cart",
            victim=msgspec.structs.replace(item.victim, name=f"cart-{number}"),
        )
        for number, state in ((2, StepState.KILLED), (3, StepState.UNCLEAR))
    ]
    kill = Kill.of(msgspec.structs.replace(item, steps=(*item.steps, *steps)))
    assert kill is not None
    assert kill.others == {"shop/Deployment/cart": ("cart-2",)}
    assert kill.maybe == {"shop/Deployment/cart": ("cart-3",)}


@pytest.mark.slow
def test_each_kill_is_known_for_90_days_and_then_counted(lab: Lab) -> None:
    """A kill a day for a year, by a new process each day: nothing is lost or counted twice."""
    quiet = range(130, 160)  # two periods without any kill
    days = [day for day in range(400) if day not in quiet]
    for day in days:
        at = START + timedelta(days=day)
        opened(lab).record([over(at - timedelta(days=1)), over(at)][day == 0 :], at, _never)
    now = START + timedelta(days=399)
    known = read(opened(lab))
    assert known[0] <= now - EACH_KNOWN_FOR
    assert timedelta(days=90) <= EACH_KNOWN_FOR
    sums = opened(lab).sums(_never)
    assert sums is not None
    assert sums.began == START
    item = sums.workloads["shop/Deployment/web"]
    assert item.kills + len(known) == item.recovered + len(known) == len(days) + 1
    assert (item.slowest, item.seconds) == (20, 20 * item.kills)


@pytest.mark.parametrize("text", ["bm90IHpsaWI=", ""], ids=["damaged", "foreign"])
def test_a_damaged_history_restarts_and_reports_it(lab: Lab, text: str) -> None:
    """The kills that the ledger still has are written again."""
    store, notes = opened(lab), list[str]()
    store.record([over(START)], START, notes.append)
    places = (NAMES[period_of(START) % PIECES], NAMES[-1])
    for name in places:
        document = HistoryDocument(lab.api, "chaosd", name)
        seen = document.read()
        assert seen is not None
        document.swap(seen, text)
    list(store.kills(notes.append))
    assert store.sums(notes.append) is None
    assert [note.split(":")[0] for note in notes] == [
        f"ConfigMap {n} can't be read" for n in places
    ]
    again = [over(START), over(START + timedelta(hours=1))]
    notes.clear()
    store.record(again, START, notes.append)
    assert {note.split(":")[0] for note in notes} == {f"ConfigMap {n} was reset" for n in places}
    assert read(store) == [item.reserved_at for item in again]


def test_the_history_of_a_newer_chaosd_is_left_alone(lab: Lab) -> None:
    """After a rollback the older one writes nothing over it."""
    document = HistoryDocument(lab.api, "chaosd", NAMES[-1])
    document.create(encode_sums(Sums(START, version=2)), {})
    with pytest.raises(NewerHistory):
        opened(lab).record([over(START)], START, _never)


def test_a_line_of_a_newer_chaosd_is_kept() -> None:
    """During an upgrade both write the same ConfigMap."""
    piece = read_piece(Piece(5, ('{"id":"x","action":"juggle"}',)).encode())
    more = read_piece(piece.plus([a_kill(1)]).encode())
    assert more.lines[0] == piece.lines[0]
    assert [kill.id for kill in more.kills()] == [a_kill(1).id]


# ---- sizes


def _bytes(text: str) -> int:
    return len(base64.b64decode(text))


def _filled_with(kills: Iterable[Kill]) -> int:
    return _bytes(Piece(1).plus(kills).encode())


@pytest.mark.slow
def test_sizes() -> None:
    """500 workloads with 40 kills each, 10,000 with sums, and the most that the ledger allows:
    1,000 kills a day. All fit, with space to spare."""
    each = _filled_with(a_kill(number) for number in range(500 * 40 // 6))
    assert each < 160 * 1024
    full = Piece(1).plus(a_kill(number, 5000) for number in range(1000 * PERIOD.days))
    assert len(read_piece(full.encode()).lines) == 1000 * PERIOD.days
    sums = add_to_totals((a_kill(number, 10_000) for number in range(10_000)), {})
    assert len(sums) == 10_000
    assert _bytes(encode_sums(Sums(START, workloads=sums))) < 300 * 1024


def test_an_oversized_piece_loses_its_oldest_entries() -> None:
    """A drain that took thousands of pods: the ConfigMap stays one that Kubernetes takes."""
    pods = {f"shop/Deployment/{n}": (hash_of(str(n)) * 9,) for n in range(4000)}
    kills = [msgspec.structs.replace(a_kill(n), others=pods if n < 3 else {}) for n in range(30)]
    text = Piece(1).plus(kills).encode()
    assert _bytes(text) <= MAX_DOCUMENT_BYTES
    assert [kill.id for kill in read_piece(text).kills()][-1] == kills[-1].id
    many = {name * 40: Sum(1, 1, 0, 1, 1, n, n) for n, name in enumerate(map(hash_of, pods))}
    assert _bytes(encode_sums(Sums(START, workloads=many))) <= MAX_DOCUMENT_BYTES


@pytest.mark.slow
def test_a_full_piece_drops_old_timelines_and_keeps_their_kills() -> None:
    moments = {hash_of(str(n)): Moments(hit=n) for n in range(30_000)}
    kills = [a_kill(number) for number in range(3)]
    kills[0] = msgspec.structs.replace(kills[0], shown=Shown(blind="x", moments=moments))
    stored = list(read_piece(Piece(1).plus(kills).encode()).kills())
    assert [kill.id for kill in stored] == [kill.id for kill in kills]
    assert (stored[0].times, stored[0].shown) == (None, Shown(blind="x"))


def test_many_gaps_are_joined_and_none_is_forgotten(lab: Lab) -> None:
    store = opened(lab)
    days = [START + timedelta(days=day) for day in range(30)]
    for day in days:
        store.lose(day, day + timedelta(hours=1), _never)
    sums = store.sums(_never)
    assert sums is not None
    assert len(sums.gaps) == 20
    assert all(any(since <= day <= until for since, until in sums.gaps) for day in days)


@pytest.mark.slow
def test_kills_that_do_not_fit_are_reported_as_lost(lab: Lab) -> None:
    """Drains that took thousands of pods."""
    pods = {f"shop/Deployment/{n}": (hash_of(str(n)) * 9,) for n in range(4000)}
    store = opened(lab)
    drains = [
        msgspec.structs.replace(over(START + timedelta(hours=hour)), took=pods) for hour in range(6)
    ]
    store.record(drains, START + timedelta(hours=6), _never)
    troubles: list[str] = []
    assert len(list(store.kills(troubles.append, store.sums(_never)))) < len(drains)
    assert troubles == [f"ConfigMap {NAMES[period_of(START) % PIECES]} has lost kills"]


def test_a_history_without_contents_still_shows_what_is_gone(lab: Lab) -> None:
    """The first release of the history stored only which pieces it had begun."""
    period = period_of(START)
    sums = Sums(START, begun={period % PIECES: period})
    HistoryDocument(lab.api, "chaosd", NAMES[-1]).create(encode_sums(sums), {})
    ledger, now = Ledger(leader=Leader("chaosd-0", 1, START)), START + 2 * PERIOD
    for at, by_chaosd in ((START, None), (now, False)):
        question = Question(Place.parse("shop"), at, at)
        assert look_up(question, opened(lab), ledger, now, "UTC").by_chaosd is by_chaosd
