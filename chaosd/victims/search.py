"""Find the workloads that have opted in. Each list is read once, however many policies need it."""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from enum import Enum, auto
from functools import partial
from typing import NamedTuple

from chaosd.api_client.cluster import ClusterClient
from chaosd.k8s.meta import PARTS, WorkloadKey
from chaosd.k8s.pods import Pod
from chaosd.k8s.seen import Seen
from chaosd.k8s.selector import MAX_SENT_SELECTOR, Requirement
from chaosd.k8s.workloads import Workload, known_by_name
from chaosd.reasons import Reason
from chaosd.victims.consent import may_stop_abruptly
from chaosd.victims.eligibility import Filter
from chaosd.victims.unlisted import UnlistedKind
from chaosd.victims.workloads import BARE, read_namespace_states, workload_of

_MANY_NAMESPACES = 100
"""Above this number, one cluster-wide list is cheaper than one list for each namespace."""
_MANY_PLACES = 8
"""Policies that each name their own namespaces share cluster-wide lists above this number."""
_MAX_REFUSALS = 5
_NAME_LABELS = ("app.kubernetes.io/name", "app")


class Lead(Enum):
    """What has led a search to a workload."""

    LIST = auto()
    """It is in a list of a built-in kind, by its own label or that of its namespace."""
    POD = auto()
    """It is of such a kind, and one of its pods has the label."""
    CUSTOM_LIST = auto()
    """It is in a list of a custom kind, which shows only its metadata."""
    NAME = auto()
    """One of its pods has the label and names it, and nothing else was read."""
    NAMESPACE = auto()
    """The same, but it is the pod's namespace that has the label."""


type Found = tuple[Workload, Lead]


class _NameLabel(NamedTuple):
    key: str
    value: str


class Search:
    """One search for some policies of one configuration. Creating it reads the namespaces.

    It finds each workload once, however many ways it opted in. To save memory it keeps no objects,
    only which workloads it has seen. With ``only_metadata``, it reads no spec or status. Everything
    here can raise CallFailed.
    """

    def __init__(
        self, reads: ClusterClient, filters: Sequence[Filter], *, only_metadata: bool = False
    ) -> None:
        self._reads = reads
        self._rules = rules = filters[0]
        self._only_metadata = only_metadata
        self._is_namespaced = rules.scope.configuration.namespaces is not None
        self._kinds = [*dict.fromkeys(kind for each in filters for kind in each.select.kinds)]
        self._listable = [kind for kind in self._kinds if kind in reads.kinds]
        self._seen = Seen()
        policies = (each.policy for each in filters)
        with_setup = any(policy.goes_by_results or may_stop_abruptly(policy) for policy in policies)
        self._list_workloads = (
            reads.workload_metadata
            if only_metadata
            else partial(reads.workloads, with_setup=with_setup)
        )
        places = [*dict.fromkeys(place for each in filters for place in each.places)]
        is_many = len(places) > max(_MANY_PLACES, *(len(each.places) for each in filters))
        self.is_cluster_wide = None in places or (is_many and not self._is_namespaced)
        self._places = [None] if self.is_cluster_wide else places
        self.namespaces = read_namespace_states(reads, rules.scope)
        self._opted_in = frozenset(
            name
            for name, state in self.namespaces.items()
            if state
            and state.labels.get(rules.opt_in.label) == rules.opt_in.value
            and any(each.selects_namespace(name) for each in filters)
        )

    def __iter__(self) -> Iterator[Found | UnlistedKind]:
        """The workloads that opted in by a label of their own, of their namespace, or of a pod."""
        label = f"{self._rules.opt_in.label}={self._rules.opt_in.value}"
        opted_in = self._opted_in
        # Each list is a namespace and a label selector.
        labelled_lists = [(namespace, label) for namespace in self._places]
        full_lists = [(namespace, "") for namespace in self._namespaces_to_list(opted_in)]
        listable = self._listable
        for kind in listable:
            for namespace, selector in labelled_lists + full_lists:
                for page in self._list_workloads(kind, namespace, selector):
                    workloads = (item for item in page if selector or item.namespace in opted_in)
                    yield from self._unseen(workloads, Lead.LIST)
        for kind in self._kinds:
            if kind not in (*listable, BARE):
                yield from self._labelled_customs(kind, label)
        pod_lists = labelled_lists
        if len(listable) < len(self._kinds):
            # Bare pods, and custom objects without the label, are found through pods.
            pod_lists = labelled_lists + full_lists
        yield from self._search_pods(
            pod
            for namespace, selector in pod_lists
            for page in self._reads.pod_metadata(namespace, selector)
            for pod in page
            if selector or pod.namespace in opted_in
        )

    def list_pods(self, place: str | None, selector: str) -> Iterator[tuple[WorkloadKey, Pod]]:
        """List the metadata of pods with their workloads. Some equal replicas are left out."""
        pages = self._reads.pod_metadata(place, selector)
        return self._with_workloads(pod for page in pages for pod in page)

    def list_workloads(self, selector: str) -> Iterator[Workload]:
        """List the workloads of built-in kinds that match a selector, opted in or not."""
        for kind in self._listable:
            for place in self._places:
                for page in self._list_workloads(kind, place, selector):
                    yield from page

    def _labelled_customs(self, kind: str, selector: str) -> Iterator[Found | UnlistedKind]:
        """The objects of a custom kind that have the opt-in label themselves."""
        refusals = []
        for workload in self._reads.customs(kind, self._places, selector):
            if isinstance(workload, Reason):
                refusals.append(workload)
            elif self._seen.add(workload.key):
                yield workload, Lead.CUSTOM_LIST
        if refusals:
            key = WorkloadKey("*", kind, "*")
            yield UnlistedKind(str(key), key, tuple(refusals[:_MAX_REFUSALS]))

    def _unseen(self, workloads: Iterable[Workload], lead: Lead) -> Iterator[Found]:
        return ((workload, lead) for workload in workloads if self._seen.add(workload.key))

    def _search_pods(self, pods: Iterable[Pod]) -> Iterator[Found]:
        """Find the workloads of these pods.

        A kind that can be listed is read, in as few lists as possible, if one of its pods has the
        label. Of other kinds only the name is known.
        """
        unread: dict[str, dict[WorkloadKey, _NameLabel | None]] = {}
        for key, pod in self._with_workloads(pods):
            if key in unread.get(key.kind, ()) or key in self._seen:
                continue
            is_labelled = self._rules.opted_in([pod])
            is_selected = key.kind in self._kinds
            if not is_selected or key.kind not in self._reads.kinds or self._only_metadata:
                if is_labelled or (is_selected and key.kind not in self._reads.kinds):
                    self._seen.add(key)
                    known = (pod, pod.metadata) if key.kind == BARE else ()
                    yield known_by_name(key, *known), Lead.NAME if is_labelled else Lead.NAMESPACE
            elif is_labelled:
                unread.setdefault(key.kind, {})[key] = _find_name_label(pod)
        for kind, name_labels in unread.items():
            for place, selector in self._choose_lists(name_labels):
                for page in self._list_workloads(kind, place, selector):
                    wanted = (workload for workload in page if workload.key in name_labels)
                    yield from self._unseen(wanted, Lead.POD)

    def _choose_lists(
        self, name_labels: Mapping[WorkloadKey, _NameLabel | None]
    ) -> Iterator[tuple[str | None, str]]:
        """Yield the namespace and selector of each list that it takes to see these workloads.

        A workload nearly always has the name label of its pods, and a list by that leaves out the
        rest of its namespace. Only those that weren't seen in such a list need a whole one.
        """
        places = self._namespaces_to_list({key.namespace for key in name_labels})
        names: dict[tuple[str | None, str], set[str]] = {}
        for key, label in name_labels.items():
            if label:
                place = None if places == [None] else key.namespace
                names.setdefault((place, label.key), set()).add(label.value)
        for (place, label_key), values in names.items():
            selector = str(Requirement(label_key, tuple(sorted(values))))
            if len(selector) <= MAX_SENT_SELECTOR:
                yield place, selector
        missed = {key.namespace for key in name_labels if key not in self._seen}
        yield from ((place, "") for place in self._namespaces_to_list(missed))

    def _with_workloads(self, pods: Iterable[Pod]) -> Iterator[tuple[WorkloadKey, Pod]]:
        """The workloads of these pods, each with one or more of its pods.

        The owners of ReplicaSets and Jobs are looked up at the end, in lists.
        """
        parts: dict[str, dict[WorkloadKey, Pod]] = {}
        for pod in _skip_replicas(pods):
            key = workload_of(pod)
            if key.kind in PARTS:
                parts.setdefault(key.kind, {})[key] = pod
            else:
                yield key, pod
        for kind, pod_by_part in parts.items():
            owners: dict[WorkloadKey, WorkloadKey] = {}
            for place in self._namespaces_to_list({key.namespace for key in pod_by_part}):
                for page in self._reads.part_owners(kind, place):
                    owners.update((part, owner) for part, owner in page if part in pod_by_part)
            for part, pod in pod_by_part.items():
                yield owners.get(part, part), pod

    def _namespaces_to_list(self, namespaces: Collection[str]) -> Sequence[str | None]:
        """The cheapest way to list objects in these namespaces. None means cluster-wide.

        A list of one namespace takes about 3 ms, and a cluster-wide page of 500 objects about 70
        ms. Namespaced mode never lists cluster-wide.
        """
        many = not self._is_namespaced and len(namespaces) > _MANY_NAMESPACES
        return [None] if many else sorted(namespaces)


def _find_name_label(pod: Pod) -> _NameLabel | None:
    """The conventional label with the name of a pod's application, if it has one."""
    labels = pod.labels
    return next((_NameLabel(key, labels[key]) for key in _NAME_LABELS if labels.get(key)), None)


def _skip_replicas(pods: Iterable[Pod]) -> Iterator[Pod]:
    """Leave out a pod with the controller and the labels of the one before. Lists are by name."""
    previous = None
    for pod in pods:
        meta = pod.metadata
        traits = meta.owner_references, meta.labels, meta.namespace
        if traits != previous:
            previous = traits if pod.owner else None
            yield pod
