"""Workloads and their pods, as the API server lists them."""

from collections.abc import Iterable, Sequence

from msgspec import Struct
from msgspec.structs import replace

from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import Forbidden
from chaosd.history.revision import revision_of
from chaosd.k8s.charts import chart_of
from chaosd.k8s.custom import with_pods
from chaosd.k8s.meta import LONG_AGO, PARTS, Object, Owner, Texts, WorkloadKey
from chaosd.k8s.owner_keys import ANNOTATIONS, PREFIX, WINDOWS, read_each, read_keys, written_on
from chaosd.k8s.placed_pods import PlacedPod
from chaosd.k8s.pods import Pod
from chaosd.k8s.selector import MAX_SENT_SELECTOR
from chaosd.k8s.workloads import Workload, current_part, known_by_name, template_of
from chaosd.reasons import Code, Reason, Reasons
from chaosd.text import listed
from chaosd.victims.eligibility import Filter
from chaosd.victims.opt_in import OptInState, opt_in_state, parse_own_windows, truncate_annotation
from chaosd.victims.rate import rate_settings
from chaosd.victims.target import Candidate, Scope

BARE = "Pod"
"""The workload kind of a pod that has no controller."""
_HASH_LABEL = "pod-template-hash"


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
    place = None if None in rules.places else key.namespace
    refusal = reads.list_refusal(drawn.reference, place)
    return (refusal,) if refusal else ()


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
        template_hash=revision.template_hash,
        replicas=workload.desired,
        namespace_rate=namespace.rate if namespace else {},
        chart=chart_of(workload) if rules.policy.goes_by_results else None,
        created=None if workload.created == LONG_AGO else workload.created,
    )


def chaosd_annotations(obj: Object) -> Texts:
    """The owner's keys wherever they count, its rate, and other ``chaosd.io/`` annotations."""
    annotations = {
        name: truncate_annotation(text)
        for name, text in obj.annotations.items()
        if name.startswith(PREFIX)
    }
    return {**annotations, **read_keys(obj), **rate_settings(obj)}
