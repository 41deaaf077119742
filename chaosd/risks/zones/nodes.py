"""The nodes of a cluster, and which of them selectors and taints allow.

A set of nodes is an integer with one bit for each node, so that a filter costs one operation.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping
from sys import intern

from chaosd.k8s.pods import NodeRequirement, NodeTerm, NodeTerms, Taint, Toleration
from chaosd.k8s.quantity import amount
from chaosd.k8s.scheduling import are_tolerated
from chaosd.k8s.selector import Requirement
from chaosd.risks.cluster import ZONE
from chaosd.risks.zones.objects import Node

NodeSet = int
ZONE_LABELS = (ZONE, "failure-domain.beta.kubernetes.io/zone")
_CORDON = Taint("node.kubernetes.io/unschedulable", effect="NoSchedule")


class Nodes:
    """Nodes by number. Add all of them before you ask for a set."""

    def __init__(self) -> None:
        self.numbers: dict[str, int] = {}
        self.by_address: dict[str, int] = {}
        self.labels: list[Mapping[str, str]] = []
        self.zone_of: list[str | None] = []
        self.zones: dict[str, NodeSet] = defaultdict(int)
        self.free: dict[str, dict[int, int]] = defaultdict(dict)
        """What is left of each resource on each node. CPU is in thousandths."""
        self._by_taints: dict[tuple[Taint, ...], NodeSet] = defaultdict(int)
        self._domains: dict[str, dict[str, NodeSet]] = {}
        self._meeting: dict[NodeRequirement, NodeSet] = {}
        self._tolerated: dict[tuple[Toleration, ...], NodeSet] = {}

    def add(self, node: Node) -> None:
        """Add a node without any pods."""
        number = self.numbers[node.name] = len(self.labels)
        labels = {intern(key): intern(value) for key, value in node.labels.items()}
        self.labels.append(labels)
        zone = next(filter(None, map(labels.get, ZONE_LABELS)), None)
        self.zone_of.append(zone)
        if zone is not None:
            self.zones[zone] |= 1 << number
        cordon = (_CORDON,) if node.spec.unschedulable else ()
        self._by_taints[*(node.spec.taints or ()), *cordon] |= 1 << number
        for resource, quantity in (node.status.allocatable or {}).items():
            if allocatable := amount(quantity, 1000 if resource == "cpu" else 1):
                self.free[resource][number] = allocatable
        for entry in node.status.addresses or ():
            self.by_address[entry["address"].lower()] = number

    @property
    def all(self) -> NodeSet:
        return (1 << len(self.labels)) - 1

    def named(self, names: Iterable[str]) -> NodeSet:
        """The nodes with these names."""
        return sum({1 << self.numbers[name] for name in names if name in self.numbers})

    def domains(self, key: str) -> Mapping[str, NodeSet]:
        """The nodes with each value of a label."""
        if key not in self._domains:
            domains = self._domains[key] = {}
            for number, labels in enumerate(self.labels):
                if (value := labels.get(key)) is not None:
                    domains[value] = domains.get(value, 0) | 1 << number
        return self._domains[key]

    def with_label(self, key: str) -> NodeSet:
        """The nodes that have a label, with any value."""
        return self._meet(NodeRequirement(key, "Exists"))

    def tolerated(self, tolerations: tuple[Toleration, ...]) -> NodeSet:
        """The nodes whose taints let such a pod start."""
        if tolerations not in self._tolerated:
            self._tolerated[tolerations] = sum(
                nodes
                for taints, nodes in self._by_taints.items()
                if are_tolerated(taints, tolerations)
            )
        return self._tolerated[tolerations]

    def selected(self, labels: Iterable[tuple[str, str]], affinity: NodeTerms | None) -> NodeSet:
        """The nodes that have all these labels, and meet one term of the affinity."""
        nodes = self.all
        if affinity is not None:
            nodes = 0
            for term in affinity.node_selector_terms or ():
                nodes |= self._meet_term(term)
        for key, value in labels:
            nodes &= self.domains(key).get(value, 0)
        return nodes

    def _meet_term(self, term: NodeTerm) -> NodeSet:
        nodes = self.all if term.match_expressions or term.match_fields else 0
        for requirement in term.match_expressions or ():
            nodes &= self._meet(requirement)
        for requirement in term.match_fields or ():
            named = self.named(requirement.values or ())
            nodes &= named if requirement.operator == "In" else ~named
        return nodes

    def _meet(self, requirement: NodeRequirement) -> NodeSet:
        if requirement not in self._meeting:
            domains = self.domains(requirement.key)
            nodes = sum(domains.get(value, 0) for value in _values(requirement, domains))
            is_negated = requirement.operator in ("NotIn", "DoesNotExist")
            self._meeting[requirement] = self.all & ~nodes if is_negated else nodes
        return self._meeting[requirement]


def _values(requirement: NodeRequirement, present: Iterable[str]) -> Iterable[str]:
    """The values of a label that a requirement is about."""
    values = requirement.values or ()
    if requirement.operator in ("In", "NotIn"):
        return set(values)
    if requirement.operator not in ("Gt", "Lt"):
        return present
    if len(values) != 1 or not values[0].removeprefix("-").isdecimal():
        return ()
    bound = Requirement(requirement.key, values, order=">" if requirement.operator == "Gt" else "<")
    return [value for value in present if bound.matches({requirement.key: value})]
