"""What the ledger remembers of each policy: its last turn, its last kill, and its misses. Pure.

A *miss* is a scheduled time at which a policy was meant to kill, and didn't. A policy that keeps
missing is *silent*, which raises an alert.
"""

from collections.abc import Mapping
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

    def without_times_after(self, latest: datetime) -> Turn:
        """Drop what a clock that was ahead has written. It would hide all misses until then."""
        killed_at = self.killed_at if self.killed_at and self.killed_at <= latest else None
        misses = self.misses if self.misses and self.misses.last <= latest else None
        return Turn(self.number, killed_at, misses)


type Turns = Mapping[str, Turn]
"""By policy."""
NO_TURN = Turn()


def take_turn(turns: Turns, policy: str) -> dict[str, Turn]:
    """Move a policy behind all others."""
    number = 1 + max((turn.number for turn in turns.values()), default=0)
    return {**turns, policy: replace(turns.get(policy, NO_TURN), number=number)}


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
