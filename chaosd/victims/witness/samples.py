"""One reading of a witness, and whether it allows a kill. Pure."""

from collections.abc import Collection, Mapping
from datetime import datetime, timedelta
from typing import Protocol

from msgspec import Struct

from chaosd.ledger.witnessed import Baseline, Counters, WitnessFault
from chaosd.reasons import Code, Reason, not_checked_here

_MAX_PAUSE = timedelta(seconds=3)
"""A witness without a success for this long makes no progress, whatever its outage says."""
_MAX_START_JITTER = 2.0
"""Seconds. Client libraries derive the start from the time of boot, which moves with the clock."""
_CODES = {WitnessFault.MISSING: Code.WITNESS_MISSING, WitnessFault.GARBLED: Code.WITNESS_GARBLED}


class Answer(Struct, frozen=True):
    """A witness's numbers. ``at`` is when chaosd asked for them."""

    at: datetime
    uid: str
    restarts: int
    counters: Counters
    succeeded_at: datetime | None = None
    """The last reading that showed a new success, if there was no outage since."""

    @property
    def is_up(self) -> bool:
        """Whether its operations are seen to succeed."""
        return self.succeeded_at is not None and self.at - self.succeeded_at <= _MAX_PAUSE

    def as_baseline(self, *, is_abrupt: bool, is_evicted: bool = False) -> Baseline:
        """What a kill that begins now is compared with."""
        return Baseline(self.uid, self.counters, self.restarts, is_abrupt, is_evicted=is_evicted)


class NoAnswer(Struct, frozen=True):
    """A read that gave no numbers. ``detail`` is for people, and never quotes the witness."""

    at: datetime
    fault: WitnessFault
    detail: str
    is_out_of_reach: bool = False
    """Whether the fault may only be that of a command outside chaosd's pod."""


type Sample = Answer | NoAnswer


class WitnessSource(Protocol):
    """Reads witnesses, each on a thread of its own. Nothing here raises."""

    def read(
        self, workloads: Collection[str], wait: float, *, find_again: bool = False
    ) -> Mapping[str, Sample]:
        """Begin a read of each, wait up to ``wait`` real seconds in all, and return the newest.

        That may be an earlier sample, or none. ``find_again`` doesn't trust a known address.
        """

    def read_recent(self, workloads: Collection[str]) -> Mapping[str, Sample]:
        """Return a recent sample of each. Waits only for those that nobody has read lately."""

    def has_lost_pods(self, workload: str, since: datetime, desired: int | None) -> bool:
        """Whether fewer than ``desired`` of a workload's pods have stayed ``since`` then.

        Without that number, only a rollout or a pod that is still stopping shows it. False if the
        workload can't be read.
        """

    def pause(self, seconds: float) -> None:
        """Wait between two reads."""

    def real(self, seconds: float) -> float:
        """Convert seconds of the process's clock, which the sandbox speeds up, to real ones."""


class NoWitnesses:
    """The source of a process that reads no witness. Workloads that have one are spared."""

    def read(
        self,
        workloads: Collection[str],
        wait: float,
        *,
        find_again: bool = False,
    ) -> Mapping[str, Sample]:
        del workloads, wait, find_again
        return {}

    def read_recent(self, workloads: Collection[str]) -> Mapping[str, Sample]:
        del workloads
        return {}

    def has_lost_pods(self, workload: str, since: datetime, desired: int | None) -> bool:
        del workload, since, desired
        return False

    def pause(self, seconds: float) -> None:
        pass

    def real(self, seconds: float) -> float:
        return seconds


def success_time(previous: Answer | None, answer: Answer) -> datetime | None:
    """Work out ``succeeded_at`` of an answer from the one right before it."""
    if previous is None:
        return None
    before = previous.counters
    now = answer.counters
    if break_since(previous.as_baseline(is_abrupt=False), answer) or now.outage > before.outage:
        return None
    return answer.at if now.ok > before.ok else previous.succeeded_at


def break_since(earlier: Baseline, answer: Answer) -> WitnessFault | None:
    """Why the answer's counters don't continue the earlier ones; None if they do."""
    before = earlier.counters
    now = answer.counters
    if before.started is None or now.started is None:
        is_restarted = answer.restarts > earlier.restarts or _has_fallen(before, now)
    else:
        is_restarted = abs(now.started - before.started) > _MAX_START_JITTER
    if is_restarted or answer.uid != earlier.uid:
        return WitnessFault.RESTARTED
    has_dropped_checks = before.lost is not None and now.lost is None
    return WitnessFault.GARBLED if has_dropped_checks or _has_fallen(before, now) else None


def lost_since(earlier: Baseline, answer: Answer) -> int:
    """The writes that were found lost since. A witness that has restarted counts from 0."""
    is_restarted = break_since(earlier, answer) is WitnessFault.RESTARTED
    before = 0 if is_restarted else earlier.counters.lost or 0
    return max((answer.counters.lost or 0) - before, 0)


def answers_among(samples: Mapping[str, Sample]) -> dict[str, Answer]:
    """The samples that have numbers."""
    return {name: sample for name, sample in samples.items() if isinstance(sample, Answer)}


def _has_fallen(before: Counters, now: Counters) -> bool:
    return any(
        later < earlier for earlier, later in zip(_rising(before), _rising(now), strict=True)
    )


def _rising(counters: Counters) -> tuple[float, ...]:
    operations = (counters.ok, counters.failed, counters.unknown)
    return (*operations, counters.outage, counters.lost or 0, counters.checks or 0)


def sample_reason(workload: str, sample: Sample | None) -> Reason | None:
    """Why this sample allows no kill. The witness must answer, be safe, and make progress."""
    witness = f"the witness of {workload}"
    if sample is None:
        return Reason(Code.WITNESS_UNREACHABLE, f"{witness} can't be read: no answer in time")
    if isinstance(sample, NoAnswer):
        if sample.is_out_of_reach:
            return not_checked_here(witness, sample.detail)
        code = _CODES.get(sample.fault, Code.WITNESS_UNREACHABLE)
        problem = "can't be found" if code is Code.WITNESS_MISSING else "can't be read"
        return Reason(code, f"{witness} {problem}: {sample.detail}")
    if sample.counters.safe is False:
        detail = f"{witness} says that a kill is not safe now, as when replicas lag"
        return Reason(Code.WITNESS_UNSAFE, detail)
    if not sample.is_up:
        return Reason(Code.WITNESS_STALLED, f"{witness} answers, but its operations don't succeed")
    return None
