"""What the surveys of one command share, so that a policy costs little more than it selects.

Most policies search the same lists, and differ only in their selectors. An attempt shares nothing.
"""

from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from enum import Enum, auto

from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.workloads import Workload
from chaosd.reasons import Code
from chaosd.victims.target import Candidate

_MAX_SEARCHES = 3
_MAX_UNSELECTED = 10_000
"""How many workloads all policies together judge in full, although they don't select them."""


class Lead(Enum):
    """What has led a survey to a workload."""

    LIST = auto()
    """It is in a list of a built-in kind, by its own label or that of its namespace."""
    POD = auto()
    """It is of such a kind, and one of its pods has the label."""
    CUSTOM_LIST = auto()
    """It is in a list of a custom kind, which shows only its metadata."""
    NAME = auto()
    """One of its pods names it, and nothing else was read."""


type SearchEntry = tuple[Workload, Lead] | Candidate
"""A workload, or a stand-in for those that can't be listed."""


class Unselected(Candidate, frozen=True, kw_only=True):
    """Stands for workloads that a policy's selectors exclude, and that were judged no further."""

    keys: Mapping[Code, Sequence[WorkloadKey]]
    """By the first selector that excludes them."""


class SharedSurveys:
    """The workloads that the last few searches have found, for a command with so many policies."""

    def __init__(self, policies: int) -> None:
        self.max_unselected = _MAX_UNSELECTED // policies if policies > 1 else None
        """How many unselected workloads one policy judges in full; None for all."""
        self._searches: dict[Hashable, Sequence[SearchEntry]] = {}

    def find(
        self, terms: Hashable, search: Callable[[], Iterator[SearchEntry]]
    ) -> Iterator[SearchEntry]:
        """Yield what ``search`` yields. It runs unless one with the same terms has finished."""
        if self.max_unselected is None:  # for one policy, a second list is the lesser cost
            yield from search()
            return
        if terms in self._searches:
            yield from self._searches[terms]
            return
        if len(self._searches) == _MAX_SEARCHES:
            del self._searches[next(iter(self._searches))]
        entries = []
        for entry in search():
            entries.append(entry)
            yield entry
        self._searches[terms] = entries
