"""The owner of each workload, which the daemon keeps for the labels of its kills."""

from array import array
from bisect import bisect_left
from collections.abc import Iterable

from chaosd.evidence.fleet.judged_workload import Judgement


class OwnerIndex:
    """Looks up a workload's owner by the workload's name.

    It keeps only hashes of the workloads' names. For 30,000, it takes 0.5 MiB instead of 5.
    """

    def __init__(self, workloads: Iterable[Judgement] = ()) -> None:
        self._hashes = array("q")
        self._owners: list[str] = []
        shared: dict[str, str] = {}
        for judged in sorted(workloads, key=lambda judged: hash(judged.workload)):
            owner = judged.owner_or_namespace
            self._hashes.append(hash(judged.workload))
            self._owners.append(shared.setdefault(owner, owner))

    def get(self, workload: str) -> str | None:
        """Return a workload's owner, or else its namespace; None if the workload is unknown."""
        index = bisect_left(self._hashes, hash(workload))
        if index < len(self._hashes) and self._hashes[index] == hash(workload):
            return self._owners[index]
        return None
