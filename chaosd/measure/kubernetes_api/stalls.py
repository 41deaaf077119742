"""Finds the longest *stall* of one API server: a time in which it answered no new test read.

While chaosd kills an API server or a member of its etcd, it reads from each server four times a
second, without waiting for earlier reads. :func:`sum_up_reads` reduces one server's reads to the
figures that are stored with the kill, and later compared with a limit. No I/O here.

chaosd may itself be frozen or cut off meanwhile, so a stall has two bounds. The lower one,
``stall``, counts only time in which chaosd kept asking, and can fail a kill. The upper one,
``at_most``, counts all time without an answer, and must be short for a pass. So chaosd's own
trouble neither fails nor passes a cluster.
"""

from collections.abc import Iterable, Iterator, Sequence
from enum import Enum, auto
from typing import NamedTuple

from msgspec.structs import replace

from chaosd.ledger.api_reads import ServerReads

_MAX_PAUSE = 2.0
"""Seconds between two reads. After more, chaosd wasn't watching."""


class Answer(Enum):
    """What one read says about the server."""

    OK = auto()
    FAILED = auto()
    UNKNOWN = auto()
    """The read failed, and the cause may be chaosd's own network or credentials."""


class Read(NamedTuple):
    """One test read. Times are seconds since the kill began."""

    sent: float
    ended: float
    answer: Answer


def sum_up_reads(
    server: ServerReads, reads: Iterable[Read], began: float, ended: float
) -> ServerReads:
    """Return ``server`` with the counts of its ``reads``, and both bounds of its longest stall.

    The test ran from ``began`` to ``ended``. Any part of that without reads may have been a stall.
    """
    ordered = sorted(reads, key=lambda read: read.sent)
    waits = (wait for run in _split_at_pauses(ordered) for wait in _list_waits(run))
    stall, stalled_at = max(waits, default=(0.0, 0.0))
    has_recovered = any(read.answer is Answer.OK and read.sent >= stalled_at for read in ordered)
    return replace(
        server,
        reads=len(ordered),
        failed=sum(read.answer is not Answer.OK for read in ordered),
        stall=round(stall, 2),
        stalled_at=round(stalled_at, 2),
        at_most=round(max(stall, _find_longest_silence(ordered, began, ended)), 2),
        is_unfinished=not has_recovered,
    )


def _split_at_pauses(reads: Sequence[Read]) -> list[list[Read]]:
    """Group the reads that say something about the server into runs without a pause."""
    runs: list[list[Read]] = []
    for read in reads:
        if read.answer is Answer.UNKNOWN:
            continue
        if not runs or read.sent - runs[-1][-1].sent > _MAX_PAUSE:
            runs.append([])
        runs[-1].append(read)
    return runs


def _list_waits(run: Sequence[Read]) -> Iterator[tuple[float, float]]:
    """Yield for each read the seconds until it or a later one succeeded, and when it was sent.

    The longest of these is the lower bound of the stall.
    """
    # Go backwards, so that `answered_at` is the earliest answer to this read or any later one. Time
    # after the last read was sent doesn't count: chaosd may have been too slow to take an answer.
    answered_at = run[-1].sent
    for read in reversed(run):
        if read.answer is Answer.OK:
            answered_at = min(answered_at, read.ended)
        yield answered_at - read.sent, read.sent


def _find_longest_silence(reads: Sequence[Read], began: float, ended: float) -> float:
    """Return the upper bound of the stall.

    That is the longest time from one successful read's start until a later one's answer. The times
    before the first success and after the last count too.
    """
    longest = 0.0
    answered_at = ended
    for read in reversed(reads):
        if read.answer is Answer.OK:
            longest = max(longest, answered_at - read.sent)
            answered_at = min(answered_at, read.ended)
    return max(longest, answered_at - began)
