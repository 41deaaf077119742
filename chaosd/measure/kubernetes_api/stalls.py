"""Find the longest stall in the test reads of one API server. Pure.

A stall has two bounds. The lower one counts only time in which chaosd kept asking, and can fail a
kill. The upper one counts all time without an answer, and must be short for a pass. So a chaosd
that is frozen or cut off neither fails nor passes a cluster.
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


def sum_up(server: ServerReads, reads: Iterable[Read], began: float, ended: float) -> ServerReads:
    """Add the figures of the ``reads``, which should cover the time from ``began`` to ``ended``."""
    ordered = sorted(reads, key=lambda read: read.sent)
    waits = (wait for run in _split_at_pauses(ordered) for wait in _list_waits(run))
    stall, stalled_at = max(waits, default=(0.0, 0.0))
    return replace(
        server,
        reads=len(ordered),
        failed=sum(read.answer is not Answer.OK for read in ordered),
        stall=round(stall, 2),
        stalled_at=round(stalled_at, 2),
        at_most=round(max(stall, _find_longest_silence(ordered, began, ended)), 2),
        is_unfinished=all(
            read.answer is not Answer.OK for read in ordered if read.sent >= stalled_at
        ),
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
    """Yield how long each read waited until it or a later one was answered, and when it began."""
    answered = run[-1].sent  # after that, chaosd may have been too slow to take an answer
    for read in reversed(run):
        if read.answer is Answer.OK:
            answered = min(answered, read.ended)
        yield answered - read.sent, read.sent


def _find_longest_silence(reads: Sequence[Read], began: float, ended: float) -> float:
    """Return the longest time from one successful read's start until a later one's answer."""
    longest = 0.0
    answered = ended
    for read in reversed(reads):
        if read.answer is Answer.OK:
            longest = max(longest, answered - read.sent)
            answered = min(answered, read.ended)
    return max(longest, answered - began)
