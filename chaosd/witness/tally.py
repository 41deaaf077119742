"""Everything that a witness knows, and the numbers that it reports."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Literal, get_args

from chaosd.witness.outage import Outage
from chaosd.witness.replicas import Replicas
from chaosd.witness.store import Status
from chaosd.witness.timing import Timing
from chaosd.witness.writes import LostWrite, Outcome, Plan, Write, Writes

Result = Literal["ok", "failed", "unknown"]


@dataclass(frozen=True, slots=True)
class Options:
    """What the owner asks for."""

    replicas: int = 1
    tolerance_seconds: float = 45.0
    is_cache: bool = False


@dataclass(frozen=True, slots=True)
class Numbers:
    """The metrics at one moment. None means that the witness doesn't check it."""

    operations: Mapping[Result, int]
    outage_seconds: float
    lost: int | None
    checks: int | None
    safe: bool | None
    synchronous: bool | None
    tolerance_seconds: float
    started_at: float


class Tally:
    """Takes what happened, and gives `Numbers`. ``now`` is monotonic, in seconds."""

    def __init__(
        self, options: Options, timing: Timing, run: int, now: float, unix_time: float
    ) -> None:
        self._options = options
        self._timing = timing
        self._unix_offset = unix_time - now
        self._last_ran = now
        self._status: Status | None = None
        self._shows_data = False
        self._replicas = Replicas(timing)
        self.writes = Writes(timing, run)
        self._start(now)

    def _start(self, now: float) -> None:
        self._started_at = now + self._unix_offset
        self._operations: dict[Result, int] = dict.fromkeys(get_args(Result), 0)
        self._outage = Outage(now)
        self._lost = 0
        self._checks = 0

    def tick(self, now: float) -> None:
        """Note that the witness runs. Call it at every heartbeat.

        A witness that was frozen or starved can't say what happened meanwhile. It must report
        neither an outage nor that there was none, so after a long pause it shows a restart.
        """
        pause = now - self._last_ran
        if pause > self._timing.max_pause:
            self._start(now)
        elif pause > 2 * self._timing.heartbeat:
            self._outage.excuse(self._last_ran, now)
        self._last_ran = now

    def succeed(self, write: Write, now: float, unix_time: float) -> None:
        self.tick(now)
        self._operations["ok"] += 1
        self._outage.succeed(now)
        self.writes.acknowledge(write, now, unix_time)
        if not self.checks_data:
            self.writes.forget()

    def fail(self, result: Result, now: float) -> None:
        self.tick(now)
        self._operations[result] += 1
        self._outage.fail()

    def retry_pause(self, began: float, now: float) -> float:
        """Return the wait after a failed try. It grows, but overstates a long outage by only 1%."""
        timing = self._timing
        every = min(max(self._outage.gap(now) / 100, timing.retry_after), timing.max_retry_after)
        return max(0.0, every - (now - began))  # a try that timed out has waited already

    def observe(self, status: Status, now: float) -> None:
        """Note what the primary says about itself and its replicas."""
        self._status = status
        self._replicas.observe(status, now)
        self._shows_data |= self.checks_data  # to chaosd, a counter that vanishes is garbage

    @property
    def checks_data(self) -> bool:
        """Whether a missing write would be a loss. A cache may drop any key."""
        return not (self._options.is_cache or (self._status is not None and self._status.may_evict))

    def settle(
        self, plan: Plan, found: Mapping[int, int], now: float
    ) -> tuple[Outcome, list[LostWrite]]:
        """Count a read-back, and return what it showed."""
        self.tick(now)
        outcome, lost = self.writes.settle(plan, found, now)
        self._lost += len(lost)
        self._checks += outcome is Outcome.CHECKED
        return outcome, lost

    def is_safe(self, now: float) -> bool | None:
        if self.writes.is_in_doubt(now):
            return False  # or the next kill would be blamed for an earlier loss
        if not self._options.replicas:
            return None
        return self._replicas.count_steady(now) >= self._options.replicas

    def numbers(self, now: float) -> Numbers:
        self.tick(now)
        status = self._status if self._replicas.is_known(now) else None
        is_synchronous = status is not None and status.is_synchronous
        return Numbers(
            operations=dict(self._operations),
            outage_seconds=self._outage.seconds(now),
            lost=self._lost if self._shows_data else None,
            checks=self._checks if self._shows_data else None,
            safe=self.is_safe(now),
            synchronous=None if self._options.is_cache else is_synchronous,
            tolerance_seconds=self._options.tolerance_seconds,
            started_at=self._started_at,
        )
