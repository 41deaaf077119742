"""Decides on which nodes a pod may run: by node selector, required node affinity and taints.

Drains, the risk scan and the zone forecast all ask here. Free capacity and other pods are their
business. Source: https://kubernetes.io/docs/concepts/scheduling-eviction/assign-pod-node/

A set of nodes is an integer with one bit for each node. A tenant can write thousands of terms,
and each then costs a few operations on integers instead of a pass over all nodes.
"""

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from functools import reduce
from itertools import accumulate
from operator import or_
from typing import NamedTuple, Protocol

import msgspec

from chaosd.k8s.pods import Affinity, NodeRequirement, NodeTerm, NodeTerms, Taint, Toleration
from chaosd.k8s.selector import (
    MAX_SENT_SELECTOR,
    from_label_selector,
    key_problem,
    label_number,
    value_problem,
)

BLOCKING_EFFECTS = ("NoSchedule", "NoExecute")
CORDON = Taint("node.kubernetes.io/unschedulable", effect="NoSchedule")
"""The scheduler treats a cordoned node as if it had this taint."""
_HOSTNAME = "kubernetes.io/hostname"
NodeSet = int


class NodeConstraints(Protocol):
    """What a pod, or a template of pods, asks of a node."""

    @property
    def node_selector(self) -> Mapping[str, str] | None: ...
    @property
    def affinity(self) -> Affinity | None: ...
    @property
    def tolerations(self) -> tuple[Toleration, ...] | None: ...


def required_terms(spec: NodeConstraints) -> NodeTerms | None:
    """Its required node affinity. None allows every node."""
    node_affinity = spec.affinity.node_affinity if spec.affinity else None
    return node_affinity.required if node_affinity else None


def find_only_node(selector: Mapping[str, str] | None, terms: Iterable[NodeTerm]) -> str | None:
    """The only node that a node selector, or the terms of an affinity, allow by its name."""
    if node := (selector or {}).get(_HOSTNAME):
        return node
    nodes = set(map(_name_only_node, terms))
    return nodes.pop() if len(nodes) == 1 else None


def _name_only_node(term: NodeTerm) -> str | None:
    for requirement in (*(term.match_expressions or ()), *(term.match_fields or ())):
        values = requirement.values or ()
        names_node = requirement.key in (_HOSTNAME, "metadata.name")
        if names_node and requirement.operator == "In" and len(values) == 1:
            return values[0]
    return None


def selector_text(labels: Mapping[str, str] | None, affinity: NodeTerms | None) -> str:
    """A label selector that matches at least the nodes with these labels and this affinity."""
    terms = (affinity.node_selector_terms if affinity else None) or ()
    expressions = terms[0].match_expressions if len(terms) == 1 else None
    written = {"matchLabels": labels, "matchExpressions": expressions}
    with suppress(ValueError):  # such as Gt, which only an affinity has
        selector = from_label_selector(msgspec.json.decode(msgspec.json.encode(written)))
        if selector and len(selector.text) <= MAX_SENT_SELECTOR:
            return selector.text
    return ""


class _Ranking(NamedTuple):
    """The numbers in one label, sorted. ``first[n]`` has the nodes with the first n of them."""

    numbers: list[int]
    first: list[NodeSet]


class NodeIndex:
    """Nodes by number, in the order of adding. Add all of them before you ask for a set."""

    def __init__(self) -> None:
        self.numbers: dict[str, int] = {}
        self.labels: list[Mapping[str, str]] = []
        self._keys: set[str] = set()
        self._by_taints: dict[tuple[Taint, ...], NodeSet] = defaultdict(int)
        self._domains: dict[str, dict[str, NodeSet]] = {}
        self._labelled: dict[str, NodeSet] = {}
        self._rankings: dict[str, _Ranking] = {}
        self._meeting: dict[NodeTerms, NodeSet] = {}
        self._tolerated: dict[tuple[Toleration, ...], NodeSet] = {}

    def add_node(self, name: str, labels: Mapping[str, str], taints: Iterable[Taint]) -> int:
        """Add a node, and return its number."""
        number = self.numbers[name] = len(self.labels)
        self.labels.append(labels)
        self._keys.update(labels)
        self._by_taints[tuple(taints)] |= 1 << number
        return number

    @property
    def all(self) -> NodeSet:
        return (1 << len(self.labels)) - 1

    def allowed(self, spec: NodeConstraints) -> NodeSet:
        """The nodes on which such a pod may start."""
        selected = self.selected((spec.node_selector or {}).items(), required_terms(spec))
        return selected & self.tolerated(spec.tolerations or ())

    def selected(self, labels: Iterable[tuple[str, str]], affinity: NodeTerms | None) -> NodeSet:
        """The nodes that have all these labels, and meet one term of the affinity."""
        nodes = self.all
        if affinity is not None:
            if affinity not in self._meeting:
                terms = affinity.node_selector_terms or ()
                self._meeting[affinity] = _union(map(self._meet_term, terms))
            nodes = self._meeting[affinity]
        for key, value in labels:
            nodes &= self.domains(key).get(value, 0)
        return nodes

    def tolerated(self, tolerations: tuple[Toleration, ...]) -> NodeSet:
        """The nodes whose taints let such a pod start."""
        if tolerations not in self._tolerated:
            self._tolerated[tolerations] = _union(
                nodes
                for taints, nodes in self._by_taints.items()
                if are_tolerated(taints, tolerations)
            )
        return self._tolerated[tolerations]

    def named(self, names: Iterable[str]) -> NodeSet:
        """The nodes with these names."""
        return _union(1 << self.numbers[name] for name in names if name in self.numbers)

    def domains(self, key: str) -> Mapping[str, NodeSet]:
        """The nodes with each value of a label."""
        if key not in self._keys:
            return {}
        if key not in self._domains:
            domains = self._domains[key] = {}
            for number, labels in enumerate(self.labels):
                if (value := labels.get(key)) is not None:
                    domains[value] = domains.get(value, 0) | 1 << number
        return self._domains[key]

    def with_label(self, key: str) -> NodeSet:
        """The nodes that have a label, with any value."""
        if key in self._keys and key not in self._labelled:
            self._labelled[key] = _union(self.domains(key).values())
        return self._labelled.get(key, 0)

    def _meet_term(self, term: NodeTerm) -> NodeSet:
        """As in the scheduler, an empty or invalid term matches no node. The others still count."""
        nodes = self.all if term.match_expressions or term.match_fields else 0
        for requirement in term.match_expressions or ():
            nodes &= self._meet(requirement)
        for requirement in term.match_fields or ():  # the only field is the node's name
            named = self.named(requirement.values or ())
            nodes &= {"In": named, "NotIn": ~named}.get(requirement.operator, 0)
        return nodes

    def _meet(self, requirement: NodeRequirement) -> NodeSet:
        key, operator, values = requirement.key, requirement.operator, requirement.values or ()
        if key_problem(key) or any(map(value_problem, values)):
            return 0
        if operator in ("In", "NotIn") and values:
            domains = self.domains(key)
            nodes = _union(domains.get(value, 0) for value in values)
            return nodes if operator == "In" else ~nodes
        if operator in ("Exists", "DoesNotExist") and not values:
            return self.with_label(key) if operator == "Exists" else ~self.with_label(key)
        bound = label_number(values[0]) if len(values) == 1 else None
        if operator in ("Gt", "Lt") and bound is not None and key in self._keys:
            numbers, first = self._ranking(key)
            if operator == "Lt":
                return first[bisect_left(numbers, bound)]
            return first[-1] & ~first[bisect_right(numbers, bound)]
        return 0

    def _ranking(self, key: str) -> _Ranking:
        if key not in self._rankings:
            ranked = sorted(
                (number, nodes)
                for value, nodes in self.domains(key).items()
                if (number := label_number(value)) is not None
            )
            first = accumulate((nodes for _, nodes in ranked), or_, initial=0)
            self._rankings[key] = _Ranking([number for number, _ in ranked], list(first))
        return self._rankings[key]


def numbers_in(nodes: NodeSet) -> Iterator[int]:
    """The numbers of the nodes in a set, lowest first."""
    return (number for number, bit in enumerate(reversed(f"{nodes:b}")) if bit == "1")


def _union(sets: Iterable[NodeSet]) -> NodeSet:
    return reduce(or_, sets, 0)


def are_tolerated(taints: Iterable[Taint], tolerations: Iterable[Toleration]) -> bool:
    """Whether ``tolerations`` let a pod start on a node with ``taints``.

    A taint that only makes others preferred keeps nothing off; an operator that is neither Equal
    nor Exists is taken to tolerate nothing.
    Source: https://kubernetes.io/docs/concepts/scheduling-eviction/taint-and-toleration/
    """
    return all(
        taint.effect not in BLOCKING_EFFECTS or is_tolerated(taint, tolerations) for taint in taints
    )


def is_tolerated(taint: Taint, tolerations: Iterable[Toleration]) -> bool:
    """Whether one of the ``tolerations`` matches a taint, whatever its effect is."""
    return any(_tolerates(toleration, taint) for toleration in tolerations)


def _tolerates(toleration: Toleration, taint: Taint) -> bool:
    if toleration.effect and toleration.effect != taint.effect:
        return False
    if toleration.operator == "Exists":
        return toleration.key in ("", taint.key)
    is_equal = toleration.operator in ("", "Equal")
    return is_equal and toleration.key == taint.key and toleration.value == taint.value
