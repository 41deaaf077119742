"""Whether a workload or pod may be killed: the policy's selection, age, rollouts and Jobs."""

import re
from collections.abc import Iterable, Iterator, Sequence
from datetime import datetime, timedelta
from functools import cache, cached_property

from msgspec.structs import replace

from chaosd import duration
from chaosd.actions import facts_of_policy
from chaosd.config.model import BudgetMode
from chaosd.k8s.meta import SYSTEM_NAMESPACE, Texts, WorkloadKey
from chaosd.k8s.pods import Pod
from chaosd.k8s.selector import Requirement, Selector
from chaosd.k8s.workloads import TemplateMeta, Workload
from chaosd.reasons import Code, Reason, Reasons
from chaosd.text import clipped, listed
from chaosd.victims.dependencies import dependency_reasons
from chaosd.victims.helper_reach import sandbox_reasons
from chaosd.victims.names import name_matches
from chaosd.victims.opt_in import (
    NO_LABELS,
    UNMARKED,
    OptInState,
    eviction_opt_outs,
    opt_in_reasons,
    opt_in_state,
    plain_label_state,
    unaccepted_reasons,
)
from chaosd.victims.rate import annotation_reasons, rate_settings
from chaosd.victims.target import Scope

CHAOSD_LABEL = ("app.kubernetes.io/name", "chaosd")
"""The label of pods that run chaosd, which are never victims."""
_ETCD_PORTS = (2379, 2380)  # clients, peers; registered with IANA
_ETCD_LABELS = (
    "app.kubernetes.io/component",
    "app.kubernetes.io/name",
    "app",
    "component",
    "k8s-app",
)
# The program itself as a word of a command line or of a shell's script, with or without its folder.
_ETCD_PROGRAM = re.compile(r"""(?:^|[\s;&|("'`/])etcd(?=$|[\s;&|)"'`])""")


class Filter:
    """The rules of one policy at one instant, prepared for many workloads and pods.

    Selectors see the labels and annotations of both the workload and its pod template, and the
    template wins. ``own`` is the pod that this process runs in. ``members`` are the pods of
    declared etcd clusters, which are allowed to look like etcd. Both are written as
    ``namespace/name``.
    """

    def __init__(self, scope: Scope, own: str = "", members: frozenset[str] = frozenset()) -> None:
        self.scope = scope
        self.policy = scope.policy
        self.now = scope.now
        self.select = scope.policy.select
        self.in_namespace = cache(self.select.in_namespace)
        self.opt_in = scope.configuration.opt_in
        self.facts = facts_of_policy(scope.policy)
        self._keeps_pod = self.facts.keeps_pod
        self.own = own
        self.members = members
        self.nodes_readable = scope.configuration.namespaces is None
        self._last_state: tuple[Workload | None, OptInState] = (None, UNMARKED)

    @cached_property
    def places(self) -> Sequence[str | None]:
        """Where to search for the opt-in label. None means cluster-wide."""
        configured = self.scope.configuration.namespaces
        if configured is not None:
            return [name for name in configured if self.selects_namespace(name)]
        return self.select.named or [None]

    def selects_namespace(self, name: str) -> bool:
        """Whether the policy may choose from a namespace, going by its name."""
        is_named = name in self.select.namespaces
        return self.in_namespace(name) and (name != SYSTEM_NAMESPACE or is_named)

    def state_of(self, workload: Workload) -> OptInState:
        """Evaluate a workload's keys. It may have thousands, and each of its pods asks again."""
        last, state = self._last_state
        if last is not workload:
            state = opt_in_state(workload, self.scope)
            self._last_state = workload, state
        return state

    def reasons(
        self,
        workload: Workload,
        namespace: OptInState | None,
        pods: Sequence[Pod] | None = None,
        *,
        pods_opted_in: bool = False,
        pod_labels: Iterable[Texts] = (),
    ) -> Reasons:
        """Every reason against ``workload``, judged by its ``pods`` if they were read.

        ``namespace`` is None if it could not be read, which is a reason. ``pods_opted_in`` says
        that one of its pods has the opt-in label itself. ``pod_labels`` are the labels of some of
        its pods, if only those were read.
        """
        if pods is not None:
            pod_labels = (pod.labels for pod in pods)
        # A survey runs this for each workload, so it skips the rules whose field is empty.
        template = workload.template
        reasons = self.key_reasons(workload, namespace, pods_opted_in=pods_opted_in)
        reasons += self._selection_reasons(workload, template.metadata, pod_labels)
        reasons += self.rate_reasons(workload, namespace or UNMARKED)
        reasons += age_reasons(workload.metadata.creation_timestamp, self.now, self.select.min_age)
        reasons += tuple(unhealthy_reasons(workload, self.select.min_replicas, pods))
        if priority := template.spec.priority_class_name:
            reasons += self.priority_reasons(workload, priority)
        if annotations := template.metadata.annotations:
            # A duration runs out for each pod by itself, so only the pods are judged by that.
            reasons += eviction_opt_outs("its pod template", annotations, age=timedelta.max)
        if workload.kind == "Job":
            reasons += job_reasons(workload, evicted=not self._keeps_pod)
        if workload.has_group_workers:
            detail = "it runs a LeaderWorkerSet's workers, and is deleted when it loses a pod"
            reasons += (Reason(Code.GROUP_WORKER, detail),)
        if self.facts.isolates:
            reasons += dependency_reasons(workload)
        if self._keeps_pod:
            reasons += sandbox_reasons(template.spec.runtime_class_name)
        return reasons + workload.against

    def key_reasons(
        self, workload: Workload, namespace: OptInState | None, *, pods_opted_in: bool
    ) -> Reasons:
        """The reasons that need no spec or status: its name, its namespace and its opt-in."""
        pod_labels = workload.template.metadata.labels or NO_LABELS
        if pods_opted_in:
            pod_labels = {self.opt_in.label: self.opt_in.value, **pod_labels}
        workload_state = self.state_of(workload)
        pod_state = plain_label_state(pod_labels, self.scope)
        return (
            opt_in_reasons(self.opt_in, workload_state, pod_state, namespace)
            + unaccepted_reasons(self.scope, workload_state, namespace)
            + self.name_reasons(workload.key, namespace)
        )

    def find_exclusion(self, workload: Workload) -> Code | None:
        """The first selector that its name, labels or annotations don't match, at little cost."""
        select = self.select
        if select.names and not name_matches(select.names, workload.name):
            return Code.NAME_NOT_SELECTED
        if select.labels.requirements and not select.labels.matches(labels_of(workload)):
            return Code.LABELS_NOT_SELECTED
        if select.annotations.requirements:
            of_pods = workload.template.metadata.annotations
            if describe_mismatch(select.annotations, workload.annotations, of_pods):
                return Code.ANNOTATIONS_NOT_SELECTED
        return None

    def rate_reasons(self, workload: Workload, namespace: OptInState) -> Reasons:
        """Why the policy can't follow the rate that a workload or its namespace asks for."""
        settings = rate_settings(workload)
        if not (settings or namespace.rate):
            return ()
        reasons = annotation_reasons(self.policy, settings, namespace.rate)
        # A rate that is no duration is a veto already.
        return () if reasons and (namespace.errors or self.state_of(workload).errors) else reasons

    def priority_reasons(self, workload: Workload, name: str) -> Reasons:
        """A reason if this priority class is reserved for the cluster's own critical pods.

        A plain eviction is allowed if both the owner and the policy have singled the workload out.
        https://kubernetes.io/docs/tasks/administer-cluster/guaranteed-scheduling-critical-addon-pods/
        """
        if not (name.startswith("system-") and name.endswith("-critical")):
            return ()
        is_on_pods = self.opt_in.is_on_pod(workload.template.metadata.labels or NO_LABELS)
        has_own_label = is_on_pods or workload.labels.get(self.opt_in.label) == self.opt_in.value
        is_named = workload.namespace in self.select.namespaces
        policy = self.policy
        is_forced = policy.grace_period_seconds is not None or policy.pdb is BudgetMode.BYPASS
        if has_own_label and is_named and facts_of_policy(policy).removes_pod and not is_forced:
            return ()
        return (Reason(Code.CRITICAL_PRIORITY, f"its priority class is {name}"),)

    def opted_in(self, pods: Iterable[Pod]) -> bool:
        """Whether one of these pods has the opt-in label itself."""
        label = self.opt_in.label
        value = self.opt_in.value
        return any(pod.labels.get(label) == value for pod in pods)

    def name_reasons(self, key: WorkloadKey, namespace: OptInState | None) -> Reasons:
        """What the selectors have against a workload's namespace, kind and name."""
        reasons = self.place_reasons(key.namespace, key.kind, namespace)
        if self.select.names and not name_matches(self.select.names, key.name):
            detail = f"{key.name} does not match {self.select.names}"
            reasons += (Reason(Code.NAME_NOT_SELECTED, detail),)
        return reasons

    def place_reasons(self, name: str, kind: str, namespace: OptInState | None) -> Reasons:
        """What the selectors have against all workloads of a kind in the namespace of this name."""
        select = self.select
        reasons: Reasons = ()
        if select.namespaces and not self.in_namespace(name):
            detail = f"{name} is not among {', '.join(select.namespaces)}"
            reasons += (Reason(Code.NAMESPACE_NOT_SELECTED, detail),)
        if name == SYSTEM_NAMESPACE and name not in select.namespaces:
            detail = f"{name} is spared unless select.namespaces names it in full"
            reasons += (Reason(Code.SYSTEM_NAMESPACE, detail),)
        # An unreadable namespace already has a reason of its own.
        if select.namespace_labels.requirements and namespace:
            mismatch = describe_mismatch(select.namespace_labels, namespace.labels)
            if mismatch:
                reasons += (Reason(Code.NAMESPACE_NOT_SELECTED, f"its labels: {mismatch}"),)
        if kind not in select.kinds:
            detail = f"{kind} is not among {', '.join(select.kinds)}"
            reasons += (Reason(Code.KIND_NOT_SELECTED, detail),)
        return reasons

    def _selection_reasons(
        self, workload: Workload, template: TemplateMeta, pod_labels: Iterable[Texts]
    ) -> Reasons:
        select = self.select
        reasons: Reasons = ()
        if CHAOSD_LABEL in (template.labels or NO_LABELS).items():
            reasons += (Reason(Code.OWN_POD, "it is chaosd itself"),)
        if select.labels.requirements:
            mismatch = describe_mismatch(select.labels, workload.labels, template.labels)
            if mismatch and not _has_selected_pod(select.labels, workload, pod_labels):
                reasons += (Reason(Code.LABELS_NOT_SELECTED, mismatch),)
        if select.annotations.requirements:
            annotations = workload.annotations
            if mismatch := describe_mismatch(select.annotations, annotations, template.annotations):
                reasons += (Reason(Code.ANNOTATIONS_NOT_SELECTED, mismatch),)
        min_ready_seconds = workload.spec.min_ready_seconds
        deadline = self.policy.deadline
        # By then no new pod can be available.
        if min_ready_seconds and min_ready_seconds >= deadline.total_seconds():
            detail = (
                f"minReadySeconds is {min_ready_seconds}, deadline is {duration.render(deadline)}"
            )
            reasons += (Reason(Code.DEADLINE_TOO_SHORT, detail),)
        return reasons


def label_reasons(selector: Selector, workload: Workload, pod_labels: Texts) -> Reasons:
    """A reason if a pod doesn't match ``select.labels``. Its own labels override its workload's."""
    mismatch = describe_mismatch(selector, labels_of(workload), pod_labels)
    return (Reason(Code.LABELS_NOT_SELECTED, mismatch),) if mismatch else ()


def label_left_to_pods(selector: Selector, workload: Workload) -> Requirement | None:
    """A label that the workload lacks, and that a running pod may have, such as ``role=primary``.

    None if it lacks none, or if the selector excludes it (``!=``, ``notin``, ``!``): a pod's label
    never cancels an exclusion.
    """
    labels = labels_of(workload)
    unmet = [wanted for wanted in selector.requirements if not wanted.matches(labels)]
    return unmet[0] if unmet and not any(wanted.negated for wanted in unmet) else None


def _has_selected_pod(selector: Selector, workload: Workload, pod_labels: Iterable[Texts]) -> bool:
    return any(
        selector.matches({**labels_of(workload), **labels})
        and label_left_to_pods(selector, workload)
        for labels in pod_labels
    )


def labels_of(workload: Workload) -> Texts:
    """The labels that selectors see: its own, and over them those of its pod template."""
    return {**workload.labels, **(workload.template.metadata.labels or NO_LABELS)}


def describe_mismatch(
    selector: Selector, labels: Texts, overrides: Texts | None = None
) -> str | None:
    """Describe the requirements that the labels don't meet; None if they meet all.

    ``overrides`` take precedence over ``labels``.
    """
    if not selector.requirements:
        return None
    merged = {**labels, **overrides} if overrides else labels
    if selector.matches(merged):
        return None
    mismatches = []
    for requirement in selector.requirements:
        if not requirement.matches(merged):
            key = requirement.key
            actual = f"{key}={clipped(merged[key], 63)}" if key in merged else f"no {key}"
            mismatches.append(f"{requirement} does not hold: {actual}")
    return "; ".join(mismatches)


def age_reasons(created: datetime, now: datetime, min_age: timedelta) -> Reasons:
    """A reason if the object is younger than ``min_age``."""
    age = now - created
    if age >= min_age:
        return ()
    detail = f"{duration.render(age)} old, minAge is {duration.render(min_age)}"
    return (Reason(Code.TOO_YOUNG, detail),)


def etcd_signs(pod: Pod) -> tuple[str, ...]:
    """Every sign by which ``pod`` looks like an etcd member; none when it does not.

    Losing members costs quorum, and budgets don't know quorum. A false alarm costs one candidate.
    """
    signs = [
        f"label {key}=etcd" for key in _ETCD_LABELS if pod.labels.get(key, "").lower() == "etcd"
    ]
    for container in pod.containers:
        name = container.image.partition("@")[0].rpartition("/")[2]
        if name.lower().startswith("etcd"):
            signs.append(f"image {clipped(container.image, 200)}")
        word = next((word for word in container.command_line if _ETCD_PROGRAM.search(word)), None)
        if word is not None:
            signs.append(f"command {clipped(word)}")
        ports = (port.container_port for port in container.ports or ())
        signs += [f"port {port}" for port in ports if port in _ETCD_PORTS]
    return tuple(dict.fromkeys(signs))


def ended_reason(workload: Workload, desired: int | None) -> Reason | None:
    """Why the workload needs no pods any more; None if it still does."""
    if workload.deleting:
        return Reason(Code.TERMINATING, "it is being deleted")
    if workload.finished:
        is_cron_job = workload.key.kind == "CronJob"
        return Reason(Code.FINISHED, "no Job of it is active" if is_cron_job else "it has finished")
    if workload.suspended:
        return Reason(Code.TOO_FEW_REPLICAS, "it is suspended")
    return Reason(Code.TOO_FEW_REPLICAS, "it is scaled to zero") if desired == 0 else None


def unhealthy_reasons(
    workload: Workload, min_ready: int = 0, pods: Sequence[Pod] | None = None
) -> Iterator[Reason]:
    """Every reason why ``workload`` is not healthy, or has fewer than ``min_ready`` Ready pods.

    It is judged by its ``pods`` if they were read, and otherwise by its status, which lags. A kind
    whose status doesn't count pods (custom kinds, CronJob) is only judged by its pods.
    """
    counts = workload.counts
    terminating: Sequence[str] = ()
    unready: Sequence[str] = ()
    if pods is not None:
        # Finished ones count for nothing: they stay behind for people to read their logs.
        running = [pod for pod in pods if not pod.finished]
        terminating = [pod.name for pod in running if pod.deleting]
        unready = [
            f"{pod.name} (sealed)" if pod.sealed else pod.name
            for pod in running
            if not (pod.deleting or pod.ready)
        ]
        staying = len(running) - len(terminating)
        counts = replace(counts, replicas=staying, ready=staying - len(unready))
    desired = counts.desired
    replicas = counts.replicas
    ready = counts.ready
    if ended := ended_reason(workload, desired):
        yield ended
    if terminating:
        yield Reason(Code.TERMINATING, f"terminating: {listed(sorted(terminating))}")
    observed = workload.status.observed_generation
    generation = workload.metadata.generation
    if workload.reports and observed != generation:
        detail = f"its status is at generation {observed}, its spec at {generation}"
        yield Reason(Code.STATUS_STALE, detail)
    if counts.rolling_out:
        yield Reason(Code.ROLLOUT, f"{counts.updated} of {desired} pods are updated")
    elif replicas is not None and desired is not None and replicas > desired:
        yield Reason(Code.ROLLOUT, f"{replicas} pods where {desired} are desired")
    if ready is None:
        return
    min_ready_seconds = workload.spec.min_ready_seconds
    available = counts.available
    if unready or (desired is not None and ready < desired):
        names = f", not {listed(sorted(unready))}" if unready else ""
        detail = f"{ready} of {replicas if desired is None else desired} pods Ready{names}"
        yield Reason(Code.NOT_ALL_READY, detail)
    elif min_ready_seconds and available is not None and available < (desired or 0):
        detail = f"{available} of {desired} pods Ready for {min_ready_seconds} s (minReadySeconds)"
        yield Reason(Code.NOT_ALL_READY, detail)
    if ready < min_ready and desired != 0:
        yield _too_few_reason(workload, ready, min_ready)


def _too_few_reason(workload: Workload, ready: int, min_ready: int) -> Reason:
    detail = f"{ready} Ready, minReplicas is {min_ready}"
    if min_ready > 1 and workload.is_single_on_purpose:
        detail += "; its strategy Recreate suggests that two pods must never run"
        return Reason(Code.TOO_FEW_REPLICAS, detail, is_single_on_purpose=True)
    return Reason(Code.TOO_FEW_REPLICAS, detail)


def job_reasons(job: Workload, lost: int = 1, *, evicted: bool = True) -> Reasons:
    """Why ``job`` might fail for good if it lost this many pods. Other kinds never do.

    Only backoffLimit is evaluated, so a Job with other failure rules is spared. ``evicted`` is
    False if the pods stay and only their processes are killed.
    """
    if job.kind != "Job":
        return ()
    spec = job.spec
    failed = job.status.failed
    other_rules = {
        "podFailurePolicy": spec.pod_failure_policy,
        "backoffLimitPerIndex": spec.backoff_limit_per_index,
        "activeDeadlineSeconds": spec.active_deadline_seconds,
    }
    limit = 6 if spec.backoff_limit is None else spec.backoff_limit
    if names := [name for name, value in other_rules.items() if value is not None]:
        why = f"chaosd can't tell what its {' and '.join(names)} would do"
    elif spec.template.spec.restart_policy == "OnFailure" and not evicted:
        why = "restarts of its containers count against its backoffLimit; evict its pods instead"
    elif failed + lost > limit:
        why = f"its backoffLimit is {limit}, and {failed} pods failed before"
    else:
        return ()
    return (Reason(Code.JOB_WOULD_FAIL, f"Job {job.name} might fail permanently: {why}"),)
