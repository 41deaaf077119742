"""Which nodes other pods close to a pod, by its required anti-affinity and topology spread. Pure.

Only pods of its own namespace count. A *domain* is a node label with its value, such as one zone.
https://kubernetes.io/docs/concepts/scheduling-eviction/assign-pod-node/
https://kubernetes.io/docs/concepts/scheduling-eviction/topology-spread-constraints/
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from chaosd.k8s.pods import Pod
from chaosd.k8s.scheduling import NodeIndex, numbers_in, required_terms
from chaosd.k8s.selector import Selector, from_label_selector

type Domain = tuple[str, str]
type _Written = Mapping[str, Any]
_MAX_RULES = 10
"""Of each kind. Further ones are ignored."""


class Rule(NamedTuple):
    """One term of an anti-affinity, or one spread constraint, and the pods that it is about."""

    selector: Selector
    written: _Written

    @property
    def key(self) -> str:
        """The node label whose values are its domains."""
        return str(self.written.get("topologyKey", ""))

    def count_by_node(self, pods: Iterable[Pod]) -> Counter[str]:
        """How many of the pods that it is about each node has."""
        return Counter(pod.node for pod in pods if self.selector.matches(pod.labels))


class TopologyRules(NamedTuple):
    """The rules of one pod that the scheduler can't break."""

    anti_affinity: tuple[Rule, ...]
    spread: tuple[Rule, ...]

    @classmethod
    def of(
        cls, pod: Pod, terms: Sequence[_Written] | None, constraints: Sequence[_Written] | None
    ) -> TopologyRules:
        """Parse the required terms of a pod's anti-affinity, and its spread constraints."""
        own_terms = (term for term in (terms or ())[:_MAX_RULES] if _covers_namespace(term, pod))
        required = [
            each for each in constraints or () if each.get("whenUnsatisfiable") == "DoNotSchedule"
        ]
        spread = _parse(pod, required[:_MAX_RULES])
        return cls(
            tuple(_parse(pod, own_terms)),
            tuple(rule for rule in spread if rule.selector.matches(pod.labels)),
        )


def _covers_namespace(term: _Written, pod: Pod) -> bool:
    is_narrowed = term.get("namespaceSelector") or term.get("mismatchLabelKeys")
    return not is_narrowed and pod.namespace in (term.get("namespaces") or [pod.namespace])


def _parse(pod: Pod, rules: Iterable[_Written]) -> Iterator[Rule]:
    for written in rules:
        if (selected := written.get("labelSelector")) is None:
            continue
        same = {
            key: pod.labels[key] for key in written.get("matchLabelKeys") or () if key in pod.labels
        }
        labels = {**(selected.get("matchLabels") or {}), **same}
        with suppress(ValueError):
            selector = from_label_selector({**selected, "matchLabels": labels})
            if selector is not None:
                yield Rule(selector, written)


def taken_domains(rule: Rule, others: Iterable[Pod], nodes: NodeIndex) -> Iterator[Domain]:
    """The domains that the ``others`` close by one term of an anti-affinity."""
    for name in rule.count_by_node(others).keys() & nodes.numbers.keys():
        labels = nodes.labels[nodes.numbers[name]]
        if rule.key in labels:
            yield rule.key, labels[rule.key]


def crowded_domains(
    rule: Rule, pod: Pod, others: Iterable[Pod], nodes: NodeIndex
) -> Iterator[Domain]:
    """The domains in which the pod would break a spread constraint, once its node is tainted.

    By default a tainted node still counts, so the emptied node itself can close all others.
    """
    written = rule.written
    counted = nodes.all
    if written.get("nodeAffinityPolicy") != "Ignore":
        counted = nodes.selected((pod.spec.node_selector or {}).items(), required_terms(pod.spec))
    if written.get("nodeTaintsPolicy") == "Honor":
        counted &= nodes.tolerated(pod.spec.tolerations or ()) & ~nodes.named([pod.node])
    by_number = {nodes.numbers.get(name): n for name, n in rule.count_by_node(others).items()}
    counts = Counter[str]()
    for number in numbers_in(counted & nodes.with_label(rule.key)):
        counts[nodes.labels[number][rule.key]] += by_number.get(number, 0)
    fewest = min(counts.values()) if len(counts) >= (written.get("minDomains") or 1) else 0
    most = fewest + written.get("maxSkew", 1)
    return ((rule.key, domain) for domain, count in counts.items() if count >= most)
