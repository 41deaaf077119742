"""Find the policies that may select a workload, without asking each of them."""

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from chaosd.k8s.workloads import Workload
from chaosd.reasons import Code
from chaosd.victims.eligibility import Filter, label_left_to_pods, labels_of
from chaosd.victims.opt_in import UNMARKED, OptInState
from chaosd.victims.pod_labels import PodLabels
from chaosd.victims.search import Lead


class _Traits(NamedTuple):
    """What many workloads have in common, and decides which policies would find them."""

    namespace: str
    kind: str
    has_label: bool
    has_pod_label: bool


@dataclass(slots=True)
class Audience:
    """The policies that would find a workload in a survey of their own."""

    exclusions: Mapping[Filter, Code | None]
    """Each with what it has against the workload's namespace or kind."""
    open: frozenset[Filter] = field(init=False)
    """Those that have nothing against them."""
    counted: int = 0
    """How many workloads were judged only by those of these policies that select them."""

    def __post_init__(self) -> None:
        self.open = frozenset(rules for rules, code in self.exclusions.items() if code is None)


class PolicyIndex:
    """The policies of one survey, by namespace and kind, and by a label value that each needs.

    It counts the workloads that it keeps from a policy.
    """

    def __init__(
        self,
        filters: Sequence[Filter],
        namespaces: Mapping[str, OptInState | None],
        pod_labels: PodLabels,
    ) -> None:
        self._filters = filters
        self._namespaces = namespaces
        self._pod_labels = pod_labels
        self._by_traits: dict[_Traits, Audience] = {}
        self._audiences: dict[tuple[tuple[Filter, Code | None], ...], Audience] = {}
        self._by_label: dict[str, dict[str, set[Filter]]] = {}
        self._by_key: dict[str, set[Filter]] = {}
        self._unindexed: set[Filter] = set()
        self._asked = {rules: Counter[Code | None]() for rules in filters}
        for rules in filters:
            self._add(rules)

    def _add(self, rules: Filter) -> None:
        requirements = rules.select.labels.requirements
        needs = (it for it in requirements if it.values and not (it.negated or it.order))
        if (needed := next(needs, None)) is None:
            self._unindexed.add(rules)
            return
        self._by_key.setdefault(needed.key, set()).add(rules)
        for value in needed.values:
            self._by_label.setdefault(needed.key, {}).setdefault(value, set()).add(rules)

    def find_audience(self, workload: Workload, lead: Lead) -> Audience:
        """The policies whose own search would have led to a workload."""
        opt_in = self._filters[0].opt_in
        of_template = workload.template.metadata.labels or {}
        traits = _Traits(
            workload.namespace,
            workload.key.kind,
            workload.labels.get(opt_in.label) == opt_in.value,
            lead in (Lead.POD, Lead.NAME) or of_template.get(opt_in.label) == opt_in.value,
        )
        if traits not in self._by_traits:
            exclusions = tuple(self._list_exclusions(traits))
            # Most namespaces have the same audience, and there may be thousands of them.
            if exclusions not in self._audiences:
                self._audiences[exclusions] = Audience(dict(exclusions))
            self._by_traits[traits] = self._audiences[exclusions]
        return self._by_traits[traits]

    def _list_exclusions(self, traits: _Traits) -> Iterator[tuple[Filter, Code | None]]:
        state = self._namespaces.get(traits.namespace, UNMARKED)
        for rules in self._filters:
            is_searched = None in rules.places or traits.namespace in rules.places
            is_listed = traits.kind in rules.select.kinds and (
                traits.has_label or rules.selects_namespace(traits.namespace)
            )
            if is_searched and (is_listed or traits.has_pod_label):
                reasons = rules.place_reasons(traits.namespace, traits.kind, state)
                yield rules, reasons[0].code if reasons else None

    def narrow(self, audience: Audience, workload: Workload, lead: Lead) -> Collection[Filter]:
        """Those of its audience that may select a workload. Raises CallFailed."""
        audience.counted += 1
        is_read = lead in (Lead.LIST, Lead.POD)  # otherwise its labels are unknown
        asked = self._look_up(audience.open, workload) if is_read else audience.open
        selecting = []
        for rules in asked:
            code = self._find_exclusion(rules, workload) if is_read else None
            self._asked[rules][code] += 1
            if code is None:
                selecting.append(rules)
        return selecting

    def _look_up(self, among: frozenset[Filter], workload: Workload) -> frozenset[Filter]:
        """Those policies that need no label value, or one that it or one of its pods has."""
        matching = among & self._unindexed
        labels = labels_of(workload)
        for key, by_value in self._by_label.items():
            if key in labels:
                matching |= among.intersection(by_value.get(labels[key], ()))
            if not (self._by_key[key] & among) <= matching:
                for of_pod in self._pod_labels.read(workload, key):
                    matching |= among.intersection(by_value.get(of_pod[key], ()))
        return matching

    def _find_exclusion(self, rules: Filter, workload: Workload) -> Code | None:
        """The first of a policy's other selectors that is sure to exclude a workload."""
        code = rules.find_exclusion(workload)
        if code is not Code.LABELS_NOT_SELECTED:
            return code
        label = label_left_to_pods(rules.select.labels, workload)
        return None if label and self._pod_labels.read(workload, label.key) else code

    def count_excluded(self, rules: Filter) -> Mapping[Code, int]:
        """How many workloads :meth:`narrow` has kept from a policy, by one selector of each."""
        counts = Counter[Code]()
        for audience in self._audiences.values():
            if rules in audience.exclusions:
                # If it wasn't asked either, it needs a label value that the workload lacks.
                counts[audience.exclusions[rules] or Code.LABELS_NOT_SELECTED] += audience.counted
        asked = self._asked[rules]
        counts[Code.LABELS_NOT_SELECTED] -= asked.total()
        counts.update({code: count for code, count in asked.items() if code})
        return +counts
