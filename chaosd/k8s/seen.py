"""Remembers which objects of a long list have come already."""

from array import array
from collections.abc import Hashable
from hashlib import blake2b

_BUCKETS = 2048
"""With 150,000 keys, a lookup compares about 70 numbers."""


class Seen:
    """A set that keeps only 64-bit hashes. For 30,000 workloads it takes 0.5 MiB instead of 7.

    The chance that it takes one of these for another is below one in ten billion.
    """

    def __init__(self) -> None:
        self._buckets: dict[int, array[int]] = {}

    def __contains__(self, key: Hashable) -> bool:
        mark = _mark(key)
        return mark in self._buckets.get(mark % _BUCKETS, ())

    def __len__(self) -> int:
        return sum(map(len, self._buckets.values()))

    def add(self, key: Hashable) -> bool:
        """Remember a key, and return whether it is new."""
        mark = _mark(key)
        bucket = self._buckets.get(mark % _BUCKETS)
        if bucket is None:
            bucket = self._buckets[mark % _BUCKETS] = array("q")
        elif mark in bucket:
            return False
        bucket.append(mark)
        return True


def _mark(key: Hashable) -> int:
    """Unlike `hash`, this is the same in every process, so a seed repeats a decision."""
    return int.from_bytes(blake2b(repr(key).encode(), digest_size=8).digest(), signed=True)
