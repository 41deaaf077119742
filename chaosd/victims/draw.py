"""Choose among candidates at random, repeatably for a seed."""

import hashlib
import heapq
from collections.abc import Callable, Iterable, Sequence

from chaosd.victims.target import Candidate


def rank(seed: str, action_id: str, key: str) -> int:
    """The place of ``key`` in the draw of ``action_id``: lower comes first; 256 bits.

    SHA-256 of the three texts in UTF-8, with a zero byte between them, which none can hold.
    """
    return int.from_bytes(hashlib.sha256(f"{seed}\0{action_id}\0{key}".encode()).digest())


def lowest(
    candidates: Iterable[Candidate],
    seed: str,
    action_id: str,
    depth: int = 50,
    turn: Callable[[Candidate], Sequence[float]] | None = None,
) -> list[Candidate]:
    """The first ``depth`` candidates of the draw, keeping only that many in memory.

    Candidates with a lower ``turn`` come first, whatever their rank.
    """

    def place(candidate: Candidate) -> tuple[Sequence[float], int]:
        return turn(candidate) if turn else (), rank(seed, action_id, candidate.key)

    return heapq.nsmallest(depth, candidates, key=place)
