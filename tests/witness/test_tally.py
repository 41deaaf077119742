"""The bookkeeping, in virtual time: never a false loss, and never a false all-clear."""

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from chaosd.witness.store import Status
from chaosd.witness.tally import Numbers, Options, Tally
from chaosd.witness.timing import Timing
from chaosd.witness.writes import RUNS, Outcome, Write

type Stamps = dict[int, int]


def store_in(server: Stamps, write: Write) -> None:
    server[write.slot] = max(server.get(write.slot, 0), write.stamp)


class Scene:
    """A tally, its clock, and a primary that is a dictionary."""

    def __init__(self, slots: int = 1000, replicas: int = 0) -> None:
        self.now = 0.0
        self.primary: Stamps = {}
        self.tally = Tally(Options(replicas), replace(Timing(), slots=slots), 7, self.now, 1e9)
        self.tally.observe(Status("a", 0, {}), self.now)

    @property
    def numbers(self) -> Numbers:
        return self.tally.numbers(self.now)

    def wait(self, seconds: float) -> None:
        for _ in range(round(seconds * 5)):
            self.now += 0.2
            self.tally.tick(self.now)

    def write(self, count: int = 1) -> Write:
        for _ in range(count):
            self.wait(0.2)
            write = self.tally.writes.begin()
            store_in(self.primary, write)
            self.tally.succeed(write, self.now, 1e9 + self.now)
        return write

    def read_back(self, server: Stamps | None = None) -> Outcome:
        server = self.primary if server is None else server
        plan = self.tally.writes.plan(self.now)
        assert plan
        found = {slot: server[slot] for slot in plan.slots if slot in server}
        outcome, _ = self.tally.settle(plan, found, self.now)
        return self.read_back(server) if outcome is Outcome.READ_ALL else outcome

    def check(self) -> Numbers:
        """Go on until a read-back counts."""
        for _ in range(5):
            self.write()
            if self.read_back() is Outcome.CHECKED:
                return self.numbers
            self.wait(5)
        raise AssertionError("no read-back counts")

    def follow(self, seconds: int, lag: int = 0, primary: str = "a") -> bool | None:
        """Report a replica that is ``lag`` seconds behind, once a second."""
        for _ in range(seconds):
            self.wait(1)
            position = round(self.now)
            self.tally.observe(Status(primary, position, {"b": position - lag}, True), self.now)
        return self.numbers.safe


def test_a_loss_of_writes_that_were_read_back_before_is_counted_in_full_and_once() -> None:
    scene = Scene()
    scene.write(100)
    backup = dict(scene.primary)
    scene.write(399)
    scene.check()
    scene.primary = backup
    assert scene.check().lost == scene.check().lost == 400


def test_nothing_is_checked_or_safe_while_a_loss_is_unconfirmed() -> None:
    scene = Scene()
    scene.write(10)
    scene.primary = {}
    scene.write()
    assert scene.read_back() is Outcome.UNCONFIRMED
    assert (scene.numbers.checks, scene.numbers.lost, scene.numbers.safe) == (0, 0, False)
    assert scene.check().safe is None


@pytest.mark.parametrize("seconds", [1, 55, 600])
def test_the_first_check_after_a_failover_includes_its_loss(seconds: int) -> None:
    scene = Scene()
    scene.check()
    standby = dict(scene.primary)
    scene.write(10)
    for _ in range(seconds):
        scene.wait(1)
        scene.tally.fail("failed", scene.now)
        if scene.tally.writes.plan(scene.now):
            scene.read_back(standby)
    scene.primary = standby
    numbers = scene.check()
    assert (numbers.checks, numbers.lost) == (2, 10)


def test_a_thawed_primary_that_takes_no_writes_is_no_check() -> None:
    scene = Scene()
    scene.write(10)
    thawed = dict(scene.primary)
    for _ in range(5):
        scene.write(50)
        assert scene.read_back(thawed) is Outcome.STALE_SERVER
    assert (scene.numbers.checks, scene.check().lost) == (0, 0)


def test_only_the_writes_that_a_thawed_primary_took_are_lost() -> None:
    scene = Scene()
    scene.write(10)
    thawed, successor = dict(scene.primary), scene.primary
    scene.write(200)
    scene.primary = thawed
    for _ in range(2):
        scene.write(25)
        scene.read_back()
    scene.primary = successor
    assert scene.check().lost == 50


def test_there_is_no_read_back_while_no_write_shows_the_primary() -> None:
    scene = Scene()
    assert scene.tally.writes.plan(scene.now) is None
    scene.write()
    scene.wait(3)
    assert scene.tally.writes.plan(scene.now) is None


def test_writes_during_a_read_back_are_not_missed_by_it() -> None:
    scene = Scene(slots=10)
    scene.write(9)
    scene.check()
    plan = scene.tally.writes.plan(scene.now)
    assert plan
    scene.write(4)
    found = dict(scene.primary)
    scene.write(4)
    assert scene.tally.settle(plan, found, scene.now) == (Outcome.CHECKED, [])


def test_a_write_is_not_overwritten_before_it_was_read_back() -> None:
    scene = Scene(slots=10)
    scene.write(10)
    scene.primary = {}
    scene.write(100)
    assert scene.check().lost == 10
    assert len(scene.primary) <= 11


@pytest.mark.parametrize("is_down", [False, True])
def test_a_kill_may_outlast_the_slots(is_down: bool) -> None:
    scene = Scene()
    scene.write(999)
    scene.check()
    if is_down:
        scene.wait(7200)
    else:
        for _ in range(100):
            scene.write(24)
            scene.check()
    scene.primary = {}
    lost = scene.check().lost
    assert lost
    assert lost >= 999


def test_it_tries_less_often_when_writes_have_failed_for_long() -> None:
    """Each try with a wrong password is a line in the server's log."""
    scene = Scene()
    pauses = []
    for seconds in (45, 155, 3600):
        scene.wait(seconds)
        pauses.append(scene.tally.retry_pause(scene.now, scene.now))
    assert pauses == pytest.approx([0.5, 2, 5])
    scene.write()
    assert scene.tally.retry_pause(scene.now, scene.now) == 0.5


@pytest.mark.parametrize(("took", "pause"), [(0.2, 0.3), (2, 0)])
def test_the_time_of_a_failed_try_counts_toward_its_pause(took: float, pause: float) -> None:
    scene = Scene()
    assert scene.tally.retry_pause(scene.now - took, scene.now) == pytest.approx(pause)


def test_a_write_that_another_witness_overwrote_is_neither_lost_nor_found() -> None:
    scene = Scene()
    write = scene.write(3)
    store_in(scene.primary, Write(write.slot, write.stamp + 500 * RUNS + 1))
    assert scene.read_back() is Outcome.OVERWRITTEN
    assert (scene.numbers.checks, scene.numbers.safe) == (0, False)
    assert scene.write().stamp > write.stamp + 501 * RUNS - 1
    scene.wait(60)
    assert scene.check().lost == 0


STEPS = ("write", "write", "time out", "arrive late", "read", "wait", "back up", "restore")


@given(st.lists(st.sampled_from(STEPS), max_size=80), st.sampled_from([3, 8, 1000]))
def test_a_check_reports_a_loss_exactly_if_there_was_one(steps: list[str], slots: int) -> None:
    scene = Scene(slots)
    backup: Stamps = {}
    late: list[Write] = []
    kept: dict[int, int] = {}
    dropped: set[int] = set()
    for step in steps:
        if step == "back up":
            backup = dict(scene.primary)
        elif step == "restore":
            scene.primary = dict(backup)
            dropped |= {stamp for slot, stamp in kept.items() if backup.get(slot, 0) < stamp}
        elif step == "arrive late" and late:
            store_in(scene.primary, late.pop(0))
        elif step == "time out":
            late.append(scene.tally.writes.begin())
            kept.pop(late[-1].slot, None)
        else:
            scene.wait(8 if step == "wait" else 0)
            write = scene.write()
            kept[write.slot] = write.stamp
            if step == "read":
                scene.read_back()
    lost = scene.check().lost
    assert lost is not None
    assert lost <= len(dropped)
    if slots == 1000:  # as in production, no slot is reused between a loss and its read-back
        assert lost == len(dropped)


def test_only_gaps_over_a_second_count_and_they_count_while_they_last() -> None:
    scene = Scene()
    scene.wait(0.6)
    scene.write()
    assert scene.numbers.outage_seconds == 0
    scene.wait(3)
    assert scene.numbers.outage_seconds == pytest.approx(3)
    scene.write(20)
    assert scene.numbers.outage_seconds == pytest.approx(3.2)


@pytest.mark.parametrize(("was_failing", "outage"), [(False, 0), (True, 4.2)])
def test_a_short_pause_of_the_witness_is_no_outage(was_failing: bool, outage: float) -> None:
    scene = Scene()
    scene.write()
    started_at = scene.numbers.started_at
    if was_failing:
        scene.tally.fail("failed", scene.now)
    scene.now += 4
    scene.write()
    assert scene.numbers.outage_seconds == pytest.approx(outage)
    assert scene.numbers.started_at == started_at


def test_a_long_pause_shows_as_a_restart_and_a_loss_is_still_found() -> None:
    scene = Scene()
    scene.write(5)
    started_at = scene.numbers.started_at
    scene.now += 60
    scene.primary = {}
    numbers = scene.numbers
    assert numbers.started_at > started_at + 60
    assert (numbers.outage_seconds, numbers.operations["ok"]) == (0, 0)
    assert scene.check().lost == 5


def test_a_replica_must_keep_up_for_a_minute() -> None:
    scene = Scene(replicas=1)
    assert scene.follow(59) is False
    assert scene.follow(3, lag=1) is True
    assert scene.follow(1, lag=5) is False
    assert scene.follow(59) is False
    assert scene.follow(3) is True
    assert scene.follow(1, primary="another") is False


def test_one_replica_is_not_two() -> None:
    assert Scene(replicas=2).follow(70) is False


def test_what_is_unknown_is_neither_safe_nor_synchronous() -> None:
    scene = Scene(replicas=1)
    assert (scene.follow(70), scene.numbers.synchronous) == (True, True)
    scene.wait(6)
    assert (scene.numbers.safe, scene.numbers.synchronous) == (False, False)
    assert scene.follow(1) is False


def test_the_counters_of_data_never_vanish() -> None:
    """They appear when the store is known to keep its keys, and stand still if that ends."""
    assert Tally(Options(), Timing(), 7, 0, 0).numbers(0).checks is None
    scene = Scene()
    scene.check()
    scene.tally.observe(Status("a", 0, {}, may_evict=True), scene.now)
    scene.write()
    assert (scene.numbers.lost, scene.numbers.checks) == (0, 1)
