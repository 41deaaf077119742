"""Which writes were acknowledged, and whether a read-back shows that one is lost.

A write raises the stamp in one slot, and never lowers it. So a write that arrives late can't undo
a newer one, and a stamp below an acknowledged one can only mean that the store went back in time.
"""

from array import array
from collections.abc import Mapping
from dataclasses import dataclass
from enum import Enum, auto

from chaosd.witness.timing import Timing

RUNS = 1 << 16
"""A stamp is ``number * RUNS + run``."""
MAX_STAMP = 1 << 52
"""Redis keeps stamps as doubles, which are exact up to twice this."""
_READ_AHEAD = 100
"""Each read-back includes this many of the oldest writes, whose slots are reused next."""


@dataclass(frozen=True, slots=True)
class Write:
    slot: int
    stamp: int


@dataclass(frozen=True, slots=True)
class LostWrite:
    number: int
    acknowledged_at: float
    """Unix time."""


@dataclass(frozen=True, slots=True)
class Plan:
    """What a read-back must find. All of it was acknowledged before the read-back began."""

    stamps: Mapping[int, int]
    """By slot."""
    newest: Write
    """A server without this write isn't the one that takes writes now."""
    is_complete: bool

    @property
    def slots(self) -> list[int]:
        return sorted({*self.stamps, self.newest.slot})


class Outcome(Enum):
    """What a read-back showed. Only `CHECKED` counts as a check."""

    CHECKED = auto()
    STALE_SERVER = auto()
    READ_ALL = auto()
    """Something is missing: read every write, to see how much."""
    UNCONFIRMED = auto()
    OVERWRITTEN = auto()


class Writes:
    """A ring of slots, with the acknowledged write in each. ``now`` is monotonic, in seconds."""

    def __init__(self, timing: Timing, run: int) -> None:
        self._timing = timing
        self._run = run
        self._number = 0
        # Each run starts elsewhere, so that an old and a new witness rarely meet in a rollout.
        self._next_slot = run % timing.slots
        self._stamps = array("q", [0]) * timing.slots
        self._acknowledged_at = array("d", [0]) * timing.slots
        self._unread: set[int] = set()
        self._missing_since: dict[int, float] = {}
        self._newest: tuple[Write, float] | None = None
        self._last_found: int | None = None
        self._must_read_all = False
        self._distrusted_until = float("-inf")

    @property
    def all_slots(self) -> range:
        """The ring, and one spare slot."""
        return range(self._timing.slots + 1)

    def continue_after(self, stamp: int) -> None:
        """Make every later stamp higher than this one."""
        self._number = max(self._number, stamp // RUNS)

    def begin(self) -> Write:
        """Return the next write. Until one is acknowledged, all go to the same slot."""
        self._number += 1
        slot = self._next_slot
        if slot in self._unread or slot in self._missing_since:
            # Overwriting it could hide a loss, and not writing would look like an outage.
            slot = self._timing.slots
        else:
            self._stamps[slot] = 0
        return Write(slot, self._number * RUNS + self._run)

    def acknowledge(self, write: Write, now: float, unix_time: float) -> None:
        self._newest = write, now
        if write.slot < self._timing.slots:
            self._stamps[write.slot] = write.stamp
            self._acknowledged_at[write.slot] = unix_time
            self._unread.add(write.slot)
            self._next_slot = (write.slot + 1) % self._timing.slots

    def forget(self) -> None:
        """Expect none of the writes so far to be found."""
        self._stamps = array("q", [0]) * self._timing.slots
        self._unread.clear()
        self._missing_since.clear()
        self._must_read_all = False

    def is_in_doubt(self, now: float) -> bool:
        """Whether a loss may have happened that isn't counted yet, or could go unnoticed."""
        return self._must_read_all or now < self._distrusted_until

    def plan(self, now: float) -> Plan | None:
        """Return what to read back, or None while no write shows which server is the primary.

        A store loses the end of its log. So if it still has the newest write that the last
        read-back found, it has the older ones too, and they needn't all be read each time.
        """
        if self._newest is None or now - self._newest[1] > self._timing.timeout:
            return None
        size = self._timing.slots
        if self._must_read_all:
            slots = set(range(size))
        else:
            slots = {(self._next_slot + step) % size for step in range(_READ_AHEAD)} | self._unread
            if self._last_found is not None:
                slots.add(self._last_found)
        stamps = {slot: self._stamps[slot] for slot in slots if self._stamps[slot]}
        return Plan(stamps, self._newest[0], is_complete=self._must_read_all)

    def settle(
        self, plan: Plan, found: Mapping[int, int], now: float
    ) -> tuple[Outcome, list[LostWrite]]:
        """Compare a primary's stamps with the plan. Each lost write is returned only once."""
        if found.get(plan.newest.slot, 0) < plan.newest.stamp:
            return Outcome.STALE_SERVER, []
        # Slots that were reused during the read-back say nothing about the planned write.
        expected = {
            slot: stamp for slot, stamp in plan.stamps.items() if self._stamps[slot] == stamp
        }
        missing = [slot for slot, stamp in expected.items() if found.get(slot, 0) < stamp]
        if missing and not plan.is_complete:
            self._must_read_all = True
            return Outcome.READ_ALL, []
        self._unread -= expected.keys()
        self._note_found(expected, found, now)
        lost = self._confirm(missing, now)
        self._must_read_all = bool(self._missing_since)
        if self._missing_since:
            return Outcome.UNCONFIRMED, lost
        return Outcome.OVERWRITTEN if now < self._distrusted_until else Outcome.CHECKED, lost

    def _note_found(self, expected: dict[int, int], found: Mapping[int, int], now: float) -> None:
        intact = [slot for slot, stamp in expected.items() if found.get(slot) == stamp]
        self._last_found = max(intact, key=expected.__getitem__, default=self._last_found)
        for slot, stamp in expected.items():
            if found.get(slot, 0) > stamp:
                # Another witness wrote here, and nobody can tell what became of our write.
                self.continue_after(found[slot])
                self._stamps[slot] = 0
                self._distrusted_until = now + self._timing.distrust_for

    def _confirm(self, missing: list[int], now: float) -> list[LostWrite]:
        """Return the writes that every read-back has missed for long enough, and drop them."""
        self._missing_since = {slot: self._missing_since.get(slot, now) for slot in missing}
        lost = []
        for slot in sorted(missing, key=self._stamps.__getitem__):
            if now - self._missing_since[slot] >= self._timing.confirm_after:
                lost.append(LostWrite(self._stamps[slot] // RUNS, self._acknowledged_at[slot]))
                self._stamps[slot] = 0
                del self._missing_since[slot]
        return lost
