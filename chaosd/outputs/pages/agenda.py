"""When the windows of policies are open, over a range of time."""

from datetime import datetime
from itertools import islice

from msgspec import Struct, field

from chaosd.config.model import Policy
from chaosd.outputs.status import WindowNow
from chaosd.schedule.windows import open_intervals

MAX_INTERVALS = 2000


class Span(Struct, frozen=True):
    """A time in which windows are open; ``until`` is the first instant after it."""

    start: datetime = field(name="from")
    end: datetime = field(name="until")


class PolicyAgenda(Struct, frozen=True, rename="camel"):
    """The current state of a policy's windows, and the ``intervals`` in which they are open.

    A kill may start until ``strikeable_until``, so that its ``deadline_seconds`` to recover end
    before the windows close. ``more`` is true if the range has further intervals.
    """

    policy: str
    open: bool
    because: tuple[str, ...]
    next_change: datetime | None
    strikeable_until: datetime | None
    deadline_seconds: float
    intervals: tuple[Span, ...]
    more: bool

    @classmethod
    def of(cls, policy: Policy, now: datetime, start: datetime, end: datetime) -> PolicyAgenda:
        """List a policy's open times between ``start`` and ``end``."""
        window = WindowNow.of(policy, now)
        intervals = list(islice(open_intervals(policy.windows, start, end), MAX_INTERVALS + 1))
        return cls(
            policy=policy.name,
            open=window.open,
            because=window.because,
            next_change=window.next_change,
            strikeable_until=window.strikeable_until,
            deadline_seconds=policy.deadline.total_seconds(),
            intervals=tuple(Span(*interval) for interval in intervals[:MAX_INTERVALS]),
            more=len(intervals) > MAX_INTERVALS,
        )


class Agenda(Struct, frozen=True):
    """The open times of each policy in a range. ``timezone`` is the configuration's."""

    now: datetime
    start: datetime = field(name="from")
    end: datetime = field(name="until")
    timezone: str
    policies: tuple[PolicyAgenda, ...]
