"""The labels that running pods have and their manifests lack, such as ``role=primary``."""

from collections.abc import Iterable, Sequence
from datetime import datetime, timedelta

from chaosd.k8s.meta import Texts, WorkloadKey
from chaosd.k8s.selector import MAX_SENT_SELECTOR, Requirement
from chaosd.k8s.workloads import Workload
from chaosd.victims.eligibility import Filter, labels_of
from chaosd.victims.search import Search

_MAX_LABEL_SETS = 100
_MANY_WORKLOADS = 200
"""With fewer, their pods are cheap enough to list in every survey."""
_STATIC_FOR = timedelta(hours=1)

type StaticLabels = dict[str, datetime]
"""Selectors that found only pods which agree with their manifests, and until when to trust that."""


class PodLabels:
    """Lists pods when they are first needed: once for each label's key, for all policies.

    Most labels, like ``team``, never differ from the manifest, and their pods would be most of what
    a survey reads. So those in ``static`` aren't listed.
    """

    def __init__(self, search: Search, filters: Sequence[Filter], static: StaticLabels) -> None:
        self._search = search
        self._static = static
        self._now = filters[0].now
        wanted = [wanted for each in filters for wanted in each.select.labels.requirements]
        self._selectors = {key: select_any(key, wanted) for key in {it.key for it in wanted}}
        self._lists: dict[tuple[str | None, str], dict[WorkloadKey, list[Texts]]] = {}
        self._differing: set[str] = set()

    def read(self, workload: Workload, key: str) -> Sequence[Texts]:
        """The labels of its pods that have a selected value of this key. Raises CallFailed."""
        selector = self._selectors[key]
        if self._now < self._static.get(selector, self._now) <= self._now + _STATIC_FOR:
            return ()
        place = None if self._search.is_cluster_wide else workload.namespace
        if (place, selector) not in self._lists:
            self._lists[place, selector] = self._list(place, selector)
        of_pods = self._lists[place, selector].get(workload.key, ())
        if any(labels.get(key) != labels_of(workload).get(key) for labels in of_pods):
            self._differing.add(selector)
        return of_pods

    def note_static(self) -> None:
        """Remember the long lists that added nothing. Call it when all workloads were judged."""
        for (place, selector), workloads in self._lists.items():
            is_long = place is None and len(workloads) >= _MANY_WORKLOADS
            if is_long and selector not in self._differing:
                self._static[selector] = self._now + _STATIC_FOR

    def _list(self, place: str | None, selector: str) -> dict[WorkloadKey, list[Texts]]:
        """List pods, and keep for each workload the distinct values of the selected labels."""
        by_workload: dict[WorkloadKey, list[Texts]] = {}
        for key, pod in self._search.list_pods(place, selector):
            labels = {name: pod.labels[name] for name in self._selectors if name in pod.labels}
            known = by_workload.setdefault(key, [])
            if labels not in known and len(known) < _MAX_LABEL_SETS:
                known.append(labels)
        return by_workload


def select_any(key: str, requirements: Iterable[Requirement]) -> str:
    """A selector for the pods that meet any of the positive requirements for this key."""
    wanted = [each for each in requirements if each.key == key and not each.negated]
    if any(each.order or not each.values for each in wanted):
        return key
    values = sorted({value for each in wanted for value in each.values})
    selector = str(Requirement(key, tuple(values)))
    return selector if len(selector) <= MAX_SENT_SELECTOR else key
