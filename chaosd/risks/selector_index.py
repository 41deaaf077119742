"""Finds the Services, budgets or other objects that select a pod, without trying each of them."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping
from itertools import islice

from chaosd.k8s.selector import Selector

MATCHES_PER_POD = 50
EXTRA_MATCHES = 20_000
"""What the pods of one namespace may have together beyond ``MATCHES_PER_POD`` each. That is enough
for 168 budgets that all select the same 168 workloads, or for 20,000 Services of one."""
_MATCHES_IF_CROWDED = 5


class SelectorIndex[T]:
    """Objects that select pods, indexed for lookup by a pod's labels.

    If all of them select all pods, the answers grow with the square of their number. Such a
    namespace is soon ``crowded``, and :meth:`of` then gives only a part of each answer.
    """

    def __init__(self) -> None:
        self.crowded: set[str] = set()
        self._by_label = defaultdict[tuple[str, str], dict[str | None, list[tuple[Selector, T]]]](
            dict
        )
        """By namespace and key, and then by value. None stands for any value."""
        self._extra_matches = Counter[str]()
        self._last: tuple[str, Mapping[str, str], tuple[T, ...]] | None = None

    def add(self, namespace: str, selector: Selector, item: T) -> None:
        """Add ``item`` under the rarest label that it requires."""
        choices = [
            (self._by_label[namespace, rule.key], (None,) if rule.order else rule.values or (None,))
            for rule in selector.requirements
            if not rule.negated
        ]
        by_value, values = min(
            choices or [(self._by_label[namespace, ""], (None,))],
            key=lambda choice: sum(len(choice[0].get(value, ())) for value in choice[1]),
        )
        for value in values:
            by_value.setdefault(value, []).append((selector, item))
        self._last = None

    def of(self, namespace: str, labels: Mapping[str, str]) -> tuple[T, ...]:
        """The items that select a pod with these labels: all, unless the namespace is crowded."""
        if self._last is None or self._last[:2] != (namespace, labels):  # replicas come together
            most = _MATCHES_IF_CROWDED if namespace in self.crowded else None
            matches = tuple(islice(self.list_matches(namespace, labels), most))
            self.count_matches(namespace, len(matches))
            self._last = (namespace, labels, matches)
        return self._last[2]

    def count_matches(self, namespace: str, matches: int) -> None:
        """Count what selects one pod against the limit of its namespace."""
        if matches > MATCHES_PER_POD:
            self._extra_matches[namespace] += matches - MATCHES_PER_POD
            if self._extra_matches[namespace] > EXTRA_MATCHES:
                self.crowded.add(namespace)

    def list_matches(self, namespace: str, labels: Mapping[str, str]) -> Iterator[T]:
        """Yield every item that selects a pod with these labels."""
        for key, value in (("", ""), *labels.items()):
            if by_value := self._by_label.get((namespace, key)):
                for entries in (by_value.get(None, ()), by_value.get(value, ())):
                    for selector, item in entries:
                        if selector.matches(labels):
                            yield item
