"""Which workloads the budgets and autoscalers of a text that was not rendered may apply to.

A budget with literal ``matchLabels``, or next to its own workloads, may cover pods with a label
that appears in the template. A remote resource or a chart's dependency may cover the same
kustomization or chart. Any other budget, or a remote resource with ``pdb`` or ``budget`` in its
name, may cover its namespace if it names one, and otherwise everything.
"""

import re
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from chaosd.k8s.meta import WorkloadKey
from chaosd.risks.files.documents import split
from chaosd.risks.objects import Workload

type Label = tuple[str, str]

PLACEHOLDER = re.compile(rb"\{\{|\{%|\$[{($]|: +\$\w|#@|<%")
"""Go templates, Jinja, envsubst, make, ytt and ERB."""
_BUDGET = re.compile(rb"pdb|disruptionbudget|^dependencies:", re.IGNORECASE | re.MULTILINE)
"""A library chart may define the budget, so its kind needn't be in the text."""
_BUDGET_KIND = re.compile(rb"""kind["']? *: *["']?PodDisruptionBudget""")
_AUTOSCALER = re.compile(rb"HorizontalPodAutoscaler|ScaledObject")
_WORKLOAD = re.compile(rb"containers:|^kind: *(?:Deployment|StatefulSet|Rollout)", re.MULTILINE)
_INCLUDED_BUDGET = re.compile(rb'(?:include|template) +"[^"]{0,99}(?:pdb|disruptionbudget)', re.I)
_WIDE_SELECTOR = re.compile(rb"""matchExpressions|(?:selector|matchLabels)["']?: *\{ *\}""")
_PAIR = re.compile(rb"""(?<![\w./-])([\w./-]++)["']?: *+["']?([\w.-]++)""")
_NAMESPACE = re.compile(rb"""[\s{,]namespace: *+(?:["']?([a-z0-9-]++)["']? *+(?:[,}\n]|# ))?""")


class Reach(NamedTuple):
    """The workloads in these namespaces whose pods have one of these labels. None is any."""

    namespaces: frozenset[str] | None = None
    labels: frozenset[Label] | None = None


def has_workload(text: bytes) -> bool:
    """Whether a text may render to something that runs pods."""
    return _WORKLOAD.search(text) is not None


def budget_reach(text: bytes, *, is_complete: bool = True) -> Reach | None:
    """What the budgets in a text may cover; None if it has none.

    A selector that can't be read is taken to be for the text's own workloads, if it has any. The
    dependencies of a chart, and what an incomplete text lacks, are taken to bring their own.
    """
    documents = [part.text for part in split(text) if _BUDGET.search(part.text)]
    if is_complete and not documents:
        return None
    budgets = [document for document in documents if _BUDGET_KIND.search(document)]
    are_all_seen = is_complete and len(budgets) == len(documents)
    namespaces = _namespaces(budgets) if are_all_seen else None
    is_from_library = not budgets and _INCLUDED_BUDGET.search(text)
    if is_from_library or any(map(_WIDE_SELECTOR.search, budgets)):
        return Reach(namespaces)
    selectors = [budget.partition(b"matchLabels")[2] for budget in budgets]
    are_literal = all(it and not PLACEHOLDER.search(it) for it in selectors)
    if not are_literal and not has_workload(text):
        return Reach(namespaces)
    labels = frozenset((key.decode(), value.decode()) for key, value in _PAIR.findall(text))
    return Reach(namespaces, labels)


def autoscaler_reach(text: bytes) -> Reach | None:
    """What the autoscalers in a text may scale. One beside a workload is taken to scale that."""
    documents = [part.text for part in split(text) if _AUTOSCALER.search(part.text)]
    return Reach(_namespaces(documents)) if documents and not has_workload(text) else None


def _namespaces(documents: Sequence[bytes]) -> frozenset[str] | None:
    """Their namespaces, if each of them spells out one."""
    names = [_NAMESPACE.findall(document) for document in documents]
    if all(len(matches) == 1 and matches[0] for matches in names):
        return frozenset(matches[0].decode() for matches in names)
    return None


class WorkloadIndex:
    """Finds the workloads within a reach."""

    def __init__(self, workloads: Mapping[WorkloadKey, Workload]) -> None:
        self._keys = set(workloads)
        self._by_label: dict[Label, list[WorkloadKey]] = {}
        for key, workload in workloads.items():
            for label in workload.pod_labels.items():
                self._by_label.setdefault(label, []).append(key)

    def within(self, reach: Reach) -> set[WorkloadKey]:
        """A workload that names no namespace may be applied to any."""
        keys = self._keys
        if reach.labels is not None:
            keys = {key for label in reach.labels for key in self._by_label.get(label, ())}
        if reach.namespaces is None:
            return keys
        return {key for key in keys if not key.namespace or key.namespace in reach.namespaces}
