"""Counts of pods by topology domain, which are kept up to date while replacements are placed."""

from collections import Counter
from collections.abc import Iterable

from chaosd.k8s.scheduling import NodeSet
from chaosd.risks.zones.demands import Spread
from chaosd.risks.zones.nodes import Nodes


class Presence:
    """The nodes that share a domain with one of some pods, for affinity and anti-affinity."""

    def __init__(self, nodes: Nodes, key: str, occupied: Iterable[int]) -> None:
        self._nodes = nodes
        self._key = key
        self.nodes: NodeSet = 0
        for node in occupied:
            self.add(node)

    def add(self, node: int) -> None:
        """Count one more pod."""
        if (domain := self._nodes.labels[node].get(self._key)) is not None:
            self.nodes |= self._nodes.domains(self._key)[domain]


class Skew:
    """The nodes on which one more pod would break a spread constraint.

    Only pods on ``eligible`` nodes count, which are in ``domains`` different domains. ``room`` is
    how many pods more than the emptiest domain a domain may have and still take this one.
    Source: kubernetes/pkg/scheduler/framework/plugins/podtopologyspread/filtering.go
    """

    def __init__(
        self,
        nodes: Nodes,
        spread: Spread,
        occupied: Iterable[int],
        *,
        eligible: NodeSet,
        domains: int,
        room: int,
    ) -> None:
        self._nodes = nodes
        self._spread = spread
        self._eligible = eligible
        self._domains = domains
        self._room = room
        self._counts = Counter(
            nodes.labels[node][spread.key] for node in occupied if eligible >> node & 1
        )
        self._recount()

    def add(self, node: int) -> None:
        """Count one more pod."""
        if not self._eligible >> node & 1:
            return
        domain = self._nodes.labels[node][self._spread.key]
        self._counts[domain] += 1
        if self._counts[domain] - self._minimum > self._room:
            self.nodes |= self._nodes.domains(self._spread.key)[domain]
        if self._counts[domain] == self._minimum + 1:
            self._at_minimum -= 1
            if self._at_minimum == 0:
                self._recount()

    def _recount(self) -> None:
        counts = self._counts
        # Each domain that minDomains misses counts as an empty one.
        empty = max(self._domains, self._spread.min_domains) - len(counts)
        self._minimum = 0 if empty else min(counts.values())
        self._at_minimum = empty or sum(count == self._minimum for count in counts.values())
        domains = self._nodes.domains(self._spread.key)
        self.nodes: NodeSet = sum(
            domains[name] for name, count in counts.items() if count - self._minimum > self._room
        )
