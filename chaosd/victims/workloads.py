"""Workloads and their pods, as the API server lists them."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from functools import partial

from msgspec import Struct
from msgspec.structs import replace

from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import Forbidden
from chaosd.config.model import Select
from chaosd.history.revision import revision_of
from chaosd.k8s.charts import chart_of
from chaosd.k8s.custom import with_pods
from chaosd.k8s.meta import LONG_AGO, PARTS, SYSTEM_NAMESPACE, Object, Owner, Texts, WorkloadKey
from chaosd.k8s.owner_keys import ANNOTATIONS, PREFIX, WINDOWS, read_each, read_keys, written_on
from chaosd.k8s.placed_pods import PlacedPod
from chaosd.k8s.pods import Pod
from chaosd.k8s.seen import Seen
from chaosd.k8s.selector import MAX_SENT_SELECTOR
from chaosd.k8s.workloads import Workload, current_part, known_by_name, template_of
from chaosd.reasons import Code, Reason, Reasons, has_permanent
from chaosd.text import listed
from chaosd.victims.consent import may_stop_abruptly, template_reasons
from chaosd.victims.custom_revisions import CustomRevisions
from chaosd.victims.eligibility import Filter, label_left_to_pods
from chaosd.victims.opt_in import (
    UNMARKED,
    OptInState,
    opt_in_state,
    parse_own_windows,
    truncate_annotation,
)
from chaosd.victims.rate import rate_settings
from chaosd.victims.service_selectors import ServiceSelectors
from chaosd.victims.shared_surveys import Lead, SearchEntry, SharedSurveys, Unselected
from chaosd.victims.target import Candidate, Scope
from chaosd.victims.unlisted import UnlistedKind

BARE = "Pod"
"""The workload kind of a pod that has no controller."""
_MANY_NAMESPACES = 100
"""Above this number, one cluster-wide list is cheaper than one list for each namespace."""
_HASH_LABEL = "pod-template-hash"
_MAX_LABEL_SETS = 100
_MAX_REFUSALS = 5
_ONLY_LABELS = frozenset({Code.LABELS_NOT_SELECTED})
_SELECTORS = _ONLY_LABELS | {
    Code.NAMESPACE_NOT_SELECTED,
    Code.NAME_NOT_SELECTED,
    Code.ANNOTATIONS_NOT_SELECTED,
    Code.VETOED,
}


def workload_of(pod: Pod) -> WorkloadKey:
    """The workload of ``pod`` as far as the pod itself tells.

    A Deployment's ReplicaSet is named after it and the hash that its pods carry
    (https://kubernetes.io/docs/concepts/workloads/controllers/deployment/#pod-template-hash-label).
    Any other ReplicaSet and a Job are given as themselves.
    """
    owner = pod.owner
    if owner is None:
        return WorkloadKey(pod.namespace, BARE, pod.name)
    suffix = "-" + pod.labels.get(_HASH_LABEL, "")
    has_hash_suffix = 1 < len(suffix) < len(owner.name) and owner.name.endswith(suffix)
    if has_hash_suffix and owner.kind == "ReplicaSet" and owner.api_version == "apps/v1":
        return WorkloadKey(pod.namespace, "Deployment", owner.name.removesuffix(suffix))
    return owner.key(pod.namespace)


def read_workload_key(reads: ClusterClient, pod: Pod) -> WorkloadKey:
    """The workload of a pod, reading the owner of its ReplicaSet or Job if necessary."""
    key = workload_of(pod)
    owner = reads.part_owner(key) if key.kind in PARTS else None
    return owner.key(pod.namespace) if owner else key


def read_workload_object(reads: ClusterClient, key: WorkloadKey, pod: Pod) -> Workload | None:
    """Read the object of ``pod``'s workload, without its pods; None if there is none."""
    if key.kind in reads.kinds:
        return reads.workload(key)
    owner = pod.owner
    if owner is not None and (part := owner.key(pod.namespace)).kind in PARTS:
        owner = reads.part_owner(part)
    if owner is None:
        return None
    custom = reads.custom(pod.namespace, owner)
    return replace(custom, spec=replace(custom.spec, template=template_of(pod)))


class WorkloadPods(Struct, frozen=True):
    """A workload and its pods, as they were just read."""

    workload: Workload
    pods: tuple[Pod, ...]
    part: Workload | None = None
    """The ReplicaSet or Job that stands in for a workload whose own object has no pod counts."""
    reference: Owner | None = None
    """Of a custom kind: how its pods or parts name it, with its API version."""
    uncounted: str | None = None
    """Of a custom kind: a note that says why a missing pod can go unseen."""


def read_workload(reads: ClusterClient, key: WorkloadKey) -> WorkloadPods | None:
    """Read a workload and its pods; None if there is no such workload.

    A custom kind is found through its pods and ReplicaSets. Without any, it counts as missing.
    """
    if key.kind == BARE:
        pod = reads.pod(key.namespace, key.name)
        if pod is None or pod.owner is not None:
            return None
        return WorkloadPods(known_by_name(key, pod, pod.metadata), (pod,))
    if key.kind not in reads.kinds or key.kind == "CronJob":
        return _read_indirect_owner(reads, key)
    workload = reads.workload(key)
    if workload is None:
        return None
    owners = frozenset({workload.uid})
    if (selector := workload.selector) is None:
        return WorkloadPods(workload, ())
    labels = selector.text if len(selector.text) <= MAX_SENT_SELECTOR else ""
    if key.kind == "Deployment":
        owners = reads.replica_sets(key.namespace, labels, workload.uid)
    pods = _deduplicate(
        pod
        for page in reads.pods(key.namespace, labels)
        for pod in page
        if pod.owner and pod.owner.uid in owners and (labels or selector.matches(pod.labels))
    )
    return WorkloadPods(workload, pods)


def _read_indirect_owner(reads: ClusterClient, key: WorkloadKey) -> WorkloadPods | None:
    """Read a CronJob or custom object, with the pods that it controls directly or indirectly."""
    parts = _read_parts(reads, key)
    part_uids = {part.uid for part in parts}
    pods = _deduplicate(
        pod
        for page in reads.pods(key.namespace, "")
        for pod in page
        if _is_controlled_by(pod, key) or (pod.owner is not None and pod.owner.uid in part_uids)
    )
    if key.kind in reads.kinds:
        workload = reads.workload(key)
        return _through_parts(workload, parts, pods) if workload else None
    owner = next((child.owner for child in (*parts, *pods)), None)
    if owner is None:
        return None
    return replace(_of_custom(reads.custom(key.namespace, owner), parts, pods), reference=owner)


def _of_custom(custom: Workload, parts: Sequence[Workload], pods: Sequence[Pod]) -> WorkloadPods:
    """Choose the pods that count for a custom object, and what says how many there should be."""
    count = custom.desired
    has_own_pods = any(_is_controlled_by(pod, custom.key) and not pod.finished for pod in pods)
    replica_sets = [part for part in parts if part.kind == "ReplicaSet"]
    if has_own_pods or replica_sets or count is not None:
        # Its Jobs only set it up or back it up, like CloudNativePG's initdb and join.
        parts = replica_sets
        pods = _pods_under(custom.key, parts, pods)
    workload = with_pods(custom, pods)
    result = _through_parts(workload, parts, pods)
    if result.part and not has_own_pods:
        stand_in = result.workload
        if count and count > (stand_in.desired or 0):
            stand_in = replace(stand_in, spec=replace(stand_in.spec, replicas=count))
        return replace(result, workload=stand_in)
    workload = replace(workload, against=result.workload.against)
    uncounted = None
    if count is None:
        uncounted = "a missing pod can't be seen: its spec has no count (replicas, instances, pods)"
    elif workload.desired != count:
        uncounted = (
            f"a missing pod may go unseen: it has other pods besides the {count} in its spec"
        )
    return replace(result, workload=workload, uncounted=None if workload.against else uncounted)


def _pods_under(
    key: WorkloadKey, parts: Iterable[Workload], pods: Iterable[Pod]
) -> tuple[Pod, ...]:
    uids = {part.uid for part in parts}
    return tuple(
        pod for pod in pods if _is_controlled_by(pod, key) or (pod.owner and pod.owner.uid in uids)
    )


def _through_parts(
    workload: Workload, parts: Sequence[Workload], pods: Sequence[Pod]
) -> WorkloadPods:
    """Let a ReplicaSet or Job stand in for the workload that controls it.

    While several ReplicaSets want pods, a rollout is under way. Of Jobs, the newest counts.
    """
    key = workload.key
    active = [part for part in parts if part.wants_pods]
    part = current_part(parts) if parts else None
    pods = _pods_under(key, [part] if part and part.kind == "Job" else parts, pods)
    if part is None:
        return WorkloadPods(workload, pods)
    if part.kind == "ReplicaSet" and len(active) > 1:
        against = (*workload.against, _rollout_reason(active))
        return WorkloadPods(replace(workload, against=against), pods)
    meta = replace(workload.metadata, generation=part.generation)
    stand_in = replace(
        part,
        metadata=meta,
        known_as=key,
        against=workload.against,
        template_source=workload.template_source,
    )
    return WorkloadPods(stand_in, pods, part)


def _rollout_reason(active: Iterable[Workload]) -> Reason:
    counts = [f"{rs.name} ({rs.counts.ready} of {rs.desired} Ready)" for rs in active]
    return Reason(Code.ROLLOUT, f"several ReplicaSets want pods: {listed(counts)}")


def _read_parts(reads: ClusterClient, key: WorkloadKey) -> list[Workload]:
    jobs = [job for job in reads.parts("Job", key.namespace) if _is_controlled_by(job, key)]
    owned = reads.owned_replica_sets(key.namespace)
    replica_sets = {part.uid: part for owner, part in owned if owner == key}
    return sorted((*jobs, *replica_sets.values()), key=lambda part: part.name)


def _is_controlled_by(obj: Pod | Workload, key: WorkloadKey) -> bool:
    return (owner := obj.owner) is not None and owner.key(obj.namespace) == key


def _deduplicate[P: Pod](pods: Iterable[P]) -> tuple[P, ...]:
    """Keep the last version of each pod. A list that was restarted returns some twice."""
    return tuple({pod.uid: pod for pod in pods}.values())


def pods_on(reads: ClusterClient, node: str) -> tuple[PlacedPod, ...]:
    """All pods of a node."""
    return _deduplicate(pod for page in reads.pods_on(node) for pod in page)


def read_namespace_state(
    reads: ClusterClient, scope: Scope, name: str
) -> OptInState | Reason | None:
    """Read a namespace's opt-in state.

    Returns a Reason if it doesn't exist or is outside the configuration's namespaces, and None if
    chaosd may not read it in namespaced mode.
    """
    configured = scope.configuration.namespaces
    if configured is not None and name not in configured:
        detail = f"{name} is not among the configuration's namespaces"
        return Reason(Code.NAMESPACE_NOT_SELECTED, detail)
    try:
        namespace = reads.namespace(name)
    except Forbidden:
        if configured is None:
            raise
        return None
    if namespace is None:
        return Reason(Code.GONE, f"there is no namespace {name}")
    return namespace_state(namespace, scope)


def namespace_state(namespace: Object, scope: Scope) -> OptInState:
    """Evaluate the labels and annotations of a namespace."""
    return replace(opt_in_state(namespace, scope), rate=rate_settings(namespace))


def read_namespace_states(reads: ClusterClient, scope: Scope) -> dict[str, OptInState | None]:
    """Read the opt-in state of all namespaces, or in namespaced mode of the configured ones.

    All are listed, because the API server can't select by annotations.
    """
    configured = scope.configuration.namespaces
    if configured is None:
        return {ns.name: namespace_state(ns, scope) for page in reads.namespaces("") for ns in page}
    states = {name: read_namespace_state(reads, scope, name) for name in configured}
    return {name: state for name, state in states.items() if not isinstance(state, Reason)}


def read_unlisted_reasons(
    reads: ClusterClient, rules: Filter, drawn: WorkloadPods, namespace: OptInState | None
) -> Reasons:
    """A reason if only its own label opts a custom object in, and no survey could find it by that.

    Then naming it must not make it eligible either.
    """
    key = drawn.workload.key
    label, value = rules.opt_in.label, rules.opt_in.value
    if drawn.reference is None or key.kind not in rules.select.kinds:
        return ()
    if rules.opted_in(drawn.pods) or (namespace and namespace.labels.get(label) == value):
        return ()
    # The labels of an object that couldn't be read are unknown.
    if drawn.workload.labels.get(label) != value and not drawn.workload.against:
        return ()
    place = None if None in _namespaces_to_search(rules) else key.namespace
    refusal = reads.list_refusal(drawn.reference, place)
    return (refusal,) if refusal else ()


def _namespaces_to_search(rules: Filter) -> Sequence[str | None]:
    """Where to search for the opt-in label. None means cluster-wide."""
    configured = rules.scope.configuration.namespaces
    if configured is not None:
        return [name for name in configured if _is_namespace_selected(rules.select, name)]
    return rules.select.named or [None]


class Survey:
    """Finds one policy's workloads, each once, however many ways it opted in.

    To save memory it keeps no objects, only namespace states and which workloads it has seen.
    A command's surveys instead keep what they find in ``shared``.
    """

    def __init__(
        self, reads: ClusterClient, rules: Filter, shared: SharedSurveys | None = None
    ) -> None:
        self._shared = shared
        self._reads = reads
        self._namespaces = rules.scope.configuration.namespaces
        self._rules = rules
        self._select = rules.select
        self._with_setup = rules.policy.goes_by_results or may_stop_abruptly(rules.policy)
        self._list_workloads = partial(reads.workloads, with_setup=self._with_setup)
        self._seen = Seen()
        self._custom_revisions = CustomRevisions(reads)
        may_list_all = None in _namespaces_to_search(rules)
        self._services = ServiceSelectors(reads, may_list_all=may_list_all)
        self._shares_pod_lists = may_list_all and shared is not None
        self._namespace_states: dict[str, OptInState | None] = {}
        self._pod_labels: dict[tuple[str | None, str], dict[WorkloadKey, list[Texts]]] = {}

    def candidates(self) -> Iterator[Candidate]:
        """The workloads that opted in by a label of their own, of their namespace, or of a pod."""
        self._namespace_states = read_namespace_states(self._reads, self._rules.scope)
        label = self._rules.opt_in.label
        value = self._rules.opt_in.value
        opted_in = frozenset(
            name
            for name, state in self._namespace_states.items()
            if state
            and state.labels.get(label) == value
            and _is_namespace_selected(self._select, name)
        )
        search = partial(self._search, opted_in)
        if self._shared is None:
            yield from self._judge_all(search(), None)
            return
        places = tuple(_namespaces_to_search(self._rules))
        terms = label, value, places, opted_in, self._select.kinds, self._with_setup
        yield from self._judge_all(self._shared.find(terms, search), self._shared.max_unselected)

    def _judge_all(
        self, entries: Iterable[SearchEntry], max_unselected: int | None
    ) -> Iterator[Candidate]:
        """Judge each workload. Beyond ``max_unselected``, those that are excluded come as one."""
        judged = 0
        unselected: dict[Code, list[WorkloadKey]] = {}
        for entry in entries:
            if isinstance(entry, Candidate):
                yield entry
                continue
            workload, lead = entry
            is_listed = lead is Lead.LIST or lead is Lead.POD
            if max_unselected is not None and is_listed:
                code = self._find_exclusion(workload)
                if code and judged >= max_unselected:
                    unselected.setdefault(code, []).append(workload.key)
                    continue
                judged += code is not None
            yield self._judge(workload, lead)
        if unselected:
            key = WorkloadKey("*", "*", "*")
            yield Unselected(str(key), key, tuple(map(Reason, unselected)), keys=unselected)

    def _search(self, opted_in: frozenset[str]) -> Iterator[SearchEntry]:
        """Find the workloads. ``opted_in`` are the selected namespaces that have the label."""
        label = self._rules.opt_in.label
        value = self._rules.opt_in.value
        # Each list is a namespace and a label selector.
        labelled_lists = [
            (namespace, f"{label}={value}") for namespace in _namespaces_to_search(self._rules)
        ]
        full_lists = [(namespace, "") for namespace in self._namespaces_to_list(opted_in)]
        listable = [kind for kind in self._select.kinds if kind in self._reads.kinds]
        for kind in listable:
            for namespace, selector in labelled_lists + full_lists:
                for page in self._list_workloads(kind, namespace, selector):
                    workloads = (item for item in page if selector or item.namespace in opted_in)
                    yield from self._unseen(workloads, Lead.LIST)
        for kind in self._select.kinds:
            if kind not in (*listable, BARE):
                yield from self._labelled_customs(kind, f"{label}={value}")
        pod_lists = labelled_lists
        if len(listable) < len(self._select.kinds):
            # Bare pods, and custom objects without the label, are found through pods.
            pod_lists = labelled_lists + full_lists
        yield from self._search_pods(
            pod
            for namespace, selector in pod_lists
            for page in self._reads.pod_metadata(namespace, selector)
            for pod in page
            if selector or pod.namespace in opted_in
        )

    def _labelled_customs(self, kind: str, selector: str) -> Iterator[SearchEntry]:
        """The objects of a custom kind that have the opt-in label themselves."""
        refusals = []
        for workload in self._reads.customs(kind, _namespaces_to_search(self._rules), selector):
            if isinstance(workload, Reason):
                refusals.append(workload)
            elif self._seen.add(workload.key):
                yield workload, Lead.CUSTOM_LIST
        if refusals:
            key = WorkloadKey("*", kind, "*")
            yield UnlistedKind(str(key), key, tuple(refusals[:_MAX_REFUSALS]))

    def _with_revision(self, custom: Candidate) -> Candidate:
        """Add the revision of a custom object, if the policy's draw depends on it."""
        if custom.reasons or not self._rules.policy.goes_by_results:
            return custom
        return custom.with_revision(self._custom_revisions.read(custom.workload))

    def _unseen(self, workloads: Iterable[Workload], lead: Lead) -> Iterator[SearchEntry]:
        return ((workload, lead) for workload in workloads if self._seen.add(workload.key))

    def _judge(self, workload: Workload, lead: Lead) -> Candidate:
        rules = self._rules
        namespace = self._namespace_states.get(workload.namespace, UNMARKED)
        if lead in (Lead.CUSTOM_LIST, Lead.NAME):
            reasons = rules.key_reasons(workload, namespace, pods_opted_in=lead is Lead.NAME)
            if lead is Lead.CUSTOM_LIST:
                reasons += rules.rate_reasons(workload, namespace or UNMARKED)
            return self._with_revision(candidate_of(rules, workload, namespace, reasons))
        judge = partial(rules.reasons, workload, namespace, pods_opted_in=lead is Lead.POD)
        reasons = judge()
        # Nothing is read for a workload that the policy doesn't select anyway.
        if reasons and _SELECTORS.intersection(reason.code for reason in reasons) == _ONLY_LABELS:
            pod_labels = self._read_pod_labels(workload)
            reasons = judge(pod_labels=pod_labels) if pod_labels else reasons
        if not has_permanent(reasons):
            reasons += template_reasons(rules.scope, workload, self._services.may_select)
        return candidate_of(rules, workload, namespace, reasons)

    def _find_exclusion(self, workload: Workload) -> Code | None:
        """The first selector that is sure to exclude a listed workload."""
        namespace = self._namespace_states.get(workload.namespace, UNMARKED)
        code = self._rules.find_exclusion(workload, namespace)
        is_left_to_pods = code is Code.LABELS_NOT_SELECTED and self._read_pod_labels(workload)
        return None if is_left_to_pods else code

    def _read_pod_labels(self, workload: Workload) -> Sequence[Texts]:
        """The labels of the workload's pods that have a selected label which it lacks itself."""
        label = label_left_to_pods(self._select.labels, workload)
        if label is None:
            return ()
        place: str | None = workload.namespace
        selector = str(label)
        is_many = self._namespaces is None and len(self._pod_labels) >= _MANY_NAMESPACES
        if (is_many or self._shares_pod_lists) and (place, selector) not in self._pod_labels:
            place = None
        if (place, selector) not in self._pod_labels:
            self._pod_labels[place, selector] = self._list_pod_labels(place, selector)
        return self._pod_labels[place, selector].get(workload.key, ())

    def _list_pod_labels(self, place: str | None, selector: str) -> dict[WorkloadKey, list[Texts]]:
        """List pods, and keep for each workload the distinct values of the selected labels."""
        names = {requirement.key for requirement in self._select.labels.requirements}
        pods = (pod for page in self._reads.pod_metadata(place, selector) for pod in page)
        by_workload: dict[WorkloadKey, list[Texts]] = {}
        for key, pod in self._with_workloads(pods):
            labels = {name: pod.labels[name] for name in names if name in pod.labels}
            known = by_workload.setdefault(key, [])
            if labels not in known and len(known) < _MAX_LABEL_SETS:
                known.append(labels)
        return by_workload

    def _search_pods(self, pods: Iterable[Pod]) -> Iterator[SearchEntry]:
        """Find the workloads of these pods.

        A kind that can be listed is read, in as few lists as possible, if one of its pods has the
        label. Of other kinds only the name is known.
        """
        unread: dict[str, set[WorkloadKey]] = {}
        for key, pod in self._with_workloads(pods):
            if key in unread.get(key.kind, ()) or key in self._seen:
                continue
            is_labelled = self._rules.opted_in([pod])
            is_selected = key.kind in self._select.kinds
            if not (is_labelled or is_selected):
                continue
            if not is_selected or key.kind not in self._reads.kinds:
                self._seen.add(key)
                workload = (
                    known_by_name(key, pod, pod.metadata)
                    if key.kind == BARE
                    else known_by_name(key)
                )
                yield workload, Lead.NAME
            elif is_labelled:
                unread.setdefault(key.kind, set()).add(key)
        for kind, keys in unread.items():
            for place in self._namespaces_to_list({key.namespace for key in keys}):
                for page in self._list_workloads(kind, place, ""):
                    wanted = (workload for workload in page if workload.key in keys)
                    yield from self._unseen(wanted, Lead.POD)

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
        many = self._namespaces is None and len(namespaces) > _MANY_NAMESPACES
        return [None] if many else sorted(namespaces)


def _skip_replicas(pods: Iterable[Pod]) -> Iterator[Pod]:
    """Leave out a pod with the controller and the labels of the one before. Lists are by name."""
    previous = None
    for pod in pods:
        meta = pod.metadata
        traits = meta.owner_references, meta.labels, meta.namespace
        if traits != previous:
            previous = traits if pod.owner else None
            yield pod


def candidate_of(
    rules: Filter, workload: Workload, namespace: OptInState | None, reasons: Reasons
) -> Candidate:
    """Build a workload's candidate, with the windows that it or its namespace has set."""
    key = workload.key
    zone = rules.scope.configuration.windows.zone
    annotations = chaosd_annotations(workload)
    own = read_each(written_on(workload), WINDOWS, ANNOTATIONS) if WINDOWS in annotations else ()
    windows = (*own, namespace.windows if namespace else None)
    revision = revision_of(workload)
    return Candidate(
        str(key),
        key,
        tuple(dict.fromkeys(reasons)),
        annotations,
        tuple(parse_own_windows(text, zone) for text in windows if text is not None),
        revision.release,
        setup=revision.setup,
        stable_setup=revision.stable_setup,
        replicas=workload.desired,
        namespace_rate=namespace.rate if namespace else {},
        chart=chart_of(workload) if rules.policy.goes_by_results else None,
        created=None if workload.created == LONG_AGO else workload.created,
    )


def _is_namespace_selected(select: Select, name: str) -> bool:
    """Whether a policy may choose from this namespace."""
    return select.in_namespace(name) and (name != SYSTEM_NAMESPACE or name in select.namespaces)


def chaosd_annotations(obj: Object) -> Texts:
    """The owner's keys wherever they count, its rate, and other ``chaosd.io/`` annotations."""
    annotations = {
        name: truncate_annotation(text)
        for name, text in obj.annotations.items()
        if name.startswith(PREFIX)
    }
    return {**annotations, **read_keys(obj), **rate_settings(obj)}
