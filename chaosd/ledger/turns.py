"""What the ledger remembers of each policy: its last turn, its last kill, and its misses. Pure.

A *miss* is a scheduled time at which a policy was meant to kill, and didn't. A policy that keeps
missing is *silent*, which raises an alert.

Policies that are due together stand in line, and their attempts at one time are a *round*. Two
things hold for every sequence of rounds:

1. The first in line that gets to search moves to the back, whether it kills or not. So each policy
   comes to the front, whatever the others find and however long they take.
2. Waiting in that line is no miss, unless it lasts for more rounds than there are policies.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import Annotated

from msgspec import Meta, Struct
from msgspec.structs import replace

from chaosd.reasons import Code, facts_of_reason

_Time = Annotated[datetime, Meta(tz=True)]
_Count = Annotated[int, Meta(ge=0)]

_DAY = timedelta(days=1)
_MISS_INTERVAL = timedelta(minutes=55)
"""One miss counts in each hour, which bounds the writes. An hourly attempt may be a bit early."""
_MANY_MISSES = 6
_MAX_IDLE_TIME = timedelta(seconds=5)
"""For how long in a round the policies that last found nothing keep their place."""


class Misses(Struct, frozen=True, rename="camel", omit_defaults=True):
    """A policy's misses since its last kill, and why the newest happened.

    It has only codes, so that no tenant's text can fill the ledger or reach an alert.
    """

    count: _Count
    first: _Time
    last: _Time
    reason: str
    """The attempt's first reason, or the result ``refused`` or ``failed``."""
    victim_reason: str = ""
    """With ``noCandidate``: the first reason against a victim that was drawn, if there was one."""

    @property
    def fix(self) -> str:
        """What to do about the newest."""
        command = "explain" if self.reason == Code.NO_CANDIDATE else "status"
        step = facts_of_reason(self.victim_reason or self.reason).step
        return step or f"run `chaosd {command}` to see why"

    @property
    def are_lasting(self) -> bool:
        """Whether the policy is silent: after six misses, or two that are a day apart."""
        return self.count >= _MANY_MISSES or self.last - self.first >= _DAY


class Turn(Struct, frozen=True, rename="camel", omit_defaults=True):
    """The record of one policy."""

    number: _Count = 0
    """Of the policies that are due together, the lowest goes first. A kill raises it as it begins,
    or else a policy whose kills are always refused would keep the others waiting."""
    killed_at: _Time | None = None
    """The time of its last real kill."""
    misses: Misses | None = None
    is_idle: bool = False
    """Whether its last search in a round found nothing to kill."""
    waits: _Count = 0
    """In how many rounds others have gone ahead of it since its last turn."""
    waited_at: _Time | None = None
    """The time of the last of these."""

    def is_waiting(self, at: datetime, policies: int) -> bool:
        """Whether a line of so many ``policies`` explains that limits stop it at this time."""
        # Limits look back a day, so the kills of one round may block later rounds for that long.
        return self.waited_at is not None and at - self.waited_at < _DAY and self.waits <= policies

    def without_times_after(self, latest: datetime) -> Turn:
        """Drop what a clock that was ahead has written. It would hide all misses until then."""
        killed_at = self.killed_at if self.killed_at and self.killed_at <= latest else None
        misses = self.misses if self.misses and self.misses.last <= latest else None
        waited_at = self.waited_at if self.waited_at and self.waited_at <= latest else None
        return replace(self, killed_at=killed_at, misses=misses, waited_at=waited_at)


type Turns = Mapping[str, Turn]
"""By policy."""
NO_TURN = Turn()


def take_turn(turns: Turns, policy: str) -> dict[str, Turn]:
    """Move a policy behind all others."""
    number = 1 + max((turn.number for turn in turns.values()), default=0)
    turn = turns.get(policy, NO_TURN)
    return {**turns, policy: Turn(number, turn.killed_at, turn.misses)}


@dataclass(slots=True)
class Round:
    """Collects the attempts of one scheduled time, in their order, and moves the line on."""

    policies: set[str] = field(default_factory=set)
    """All that were due."""
    _idle: dict[str, bool] = field(default_factory=dict)
    """Those that searched in vain, and whether that has used up their turn."""
    _killers: set[str] = field(default_factory=set)

    def should_give_way(self, turn: Turn, elapsed: timedelta) -> bool:
        """Whether a policy goes last, because such searches have taken long enough already."""
        return turn.is_idle and bool(self._idle) and elapsed > _MAX_IDLE_TIME

    def note_kill(self, policy: str) -> None:
        """A kill has begun. Its reservation has moved the policy back already."""
        self._idle.pop(policy, None)
        self._killers.add(policy)

    def note_search(self, policy: str, *, is_too_late: bool = False) -> None:
        """A policy has searched for a victim, and found none or ran out of time."""
        if policy in self._killers:
            return  # its `count` is higher than the number of its victims
        if is_too_late and (self._idle or self._killers):
            return  # others took its time
        # An earlier kill may have taken its only victim. Then it has to go first next time.
        self._idle.setdefault(policy, not self._killers)

    @property
    def has_changes(self) -> bool:
        """Whether :meth:`end` is needed. A policy that is due alone stands in no line."""
        return bool(self._idle) and len(self.policies) > 1

    def end(self, turns: dict[str, Turn]) -> dict[str, Turn]:
        """Move those that found nothing behind the others."""
        passed = [policy for policy, is_used_up in self._idle.items() if is_used_up]
        # The first had the most time, and goes last. Otherwise they would never change places.
        for policy in (*passed[1:], *passed[:1]):
            turns = take_turn(turns, policy)
        idle = {policy: replace(turns.get(policy, NO_TURN), is_idle=True) for policy in self._idle}
        return turns | idle


def with_wait(turns: dict[str, Turn], policy: str, at: datetime) -> dict[str, Turn]:
    """Record that another policy went ahead in a round. A second call changes nothing."""
    turn = turns.get(policy, NO_TURN)
    if turn.waited_at and at <= turn.waited_at:
        return turns
    return turns | {policy: replace(turn, waits=turn.waits + 1, waited_at=at)}


def with_kill(turns: Turns, policy: str, at: datetime) -> dict[str, Turn]:
    """Record a real kill, which ends the policy's misses."""
    return {**turns, policy: Turn(turns.get(policy, NO_TURN).number, at)}


def with_miss(
    turns: dict[str, Turn], policy: str, at: datetime, reason: str, victim_reason: str = ""
) -> dict[str, Turn]:
    """Record a miss, if it counts. A second call changes nothing."""
    turn = turns.get(policy, NO_TURN)
    before = turn.misses
    # Limits look back a day, so the policy's own kills may explain a miss for that long.
    if turn.killed_at and at - turn.killed_at < _DAY:
        return turns
    if before and at - before.last < _MISS_INTERVAL:
        return turns
    count, first = (before.count + 1, before.first) if before else (1, at)
    misses = Misses(count, first, at, reason, victim_reason)
    return turns | {policy: replace(turn, misses=misses)}
