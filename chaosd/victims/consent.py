"""Which harm chaosd foresees for a workload, and which consent is missing for it. Pure.

The opt-in label agrees to the loss of one pod of several. Anything worse needs more, whichever
action causes it (:mod:`chaosd.victims.hit`). docs/concepts.md has the table.

No policy can consent to lost data or jobs: only the owner knows what they are worth. A declared
etcd cluster has a guard of its own, and needs no consent. The draw, the last check and the report
all ask here. What a witness then allows is in :mod:`chaosd.victims.witness.claims`.
"""

from collections.abc import Callable, Container, Mapping, Sequence

import msgspec

from chaosd.actions import Effect, facts_of_policy, list_effects, skips_drain
from chaosd.config.model import Action, Policy, TargetKind
from chaosd.history.revision import FullTemplateSpec
from chaosd.k8s.data import has_data_in_pod, is_known_store, is_stateful_set, keeps_data
from chaosd.k8s.meta import ObjectMeta, WorkloadKey
from chaosd.k8s.owner_keys import ACTIONS, ALLOW_DATA_LOSS, ALLOW_OUTAGE, has_consent, read_key
from chaosd.k8s.owner_values import parse_list
from chaosd.k8s.pods import Pod, PodSpec, Volume
from chaosd.k8s.workloads import Workload
from chaosd.ledger.verbs import verb
from chaosd.reasons import Code, Reason, Reasons
from chaosd.text import listed
from chaosd.victims.etcd.placement import declared_pods
from chaosd.victims.hit import Hit
from chaosd.victims.target import Scope
from chaosd.victims.withdrawn_images import withdrawn_image_reasons
from chaosd.victims.witness.claims import named_witness

CONSENT_CODES = frozenset(
    {
        Code.OUTAGE_NOT_ALLOWED,
        Code.DATA_LOSS_NOT_ALLOWED,
        Code.JOB_LOSS_NOT_ALLOWED,
        Code.IMAGE_WITHDRAWN,
        Code.ETCD_UNDECLARED,
    }
)
"""The reasons that an annotation or a key of the configuration can end."""
NO_SERVICE = "no Service selects its pods"
"""The commonest sign of a worker."""
_CONSENT_TO_LOST_JOBS = {Effect.STOPS_ABRUPTLY: Action.CRASH, Effect.HANGS: Action.FREEZE}
"""The action that a worker's own list must name. A pod that is cut off can still finish a job."""
_MAX_WORKLOADS_NAMED = 3


def foresee_harms(
    scope: Scope, hits: Sequence[Hit], witnessed: Container[str], workers: Mapping[str, str]
) -> Reasons:
    """Return a reason for each harm that the hits could cause without consent.

    ``witnessed`` has the keys of the workloads whose witness is asked instead. ``workers`` says,
    by key, why a workload is a worker. It needs only those that :func:`may_lose_jobs`.
    """
    with_data: dict[str, set[str]] = {}
    jobs = []
    for hit in hits:
        key = str(hit.workload.key)
        if _is_guarded(scope, hit, witnessed):
            continue
        if key in workers and may_lose_jobs(scope, hit, witnessed):
            jobs.append(_job_loss_reason(scope.policy, hit, workers[key]))
        if not _allows(hit.workload, ALLOW_DATA_LOSS) and (text := _describe_data_loss(scope, hit)):
            with_data.setdefault(text, set()).add(key)
    other_way = ", or a witness" if all(hit.asks_witness for hit in hits) else ""
    data = (_data_loss_reason(sorted(keys), text, other_way) for text, keys in with_data.items())
    images = [reason for hit in hits for reason in withdrawn_image_reasons(hit)]
    return (*data, *jobs[:_MAX_WORKLOADS_NAMED], *images[:_MAX_WORKLOADS_NAMED])


def _describe_data_loss(scope: Scope, hit: Hit) -> str | None:
    """Say how a hit could lose data, as :func:`_data_loss_reason` needs it; None if it can't."""
    key = hit.workload.key
    # Elsewhere, what goes with a pod spares only its node: see `has_own_data`.
    is_replaced = hit.is_replaced and is_stateful_set(key)
    if is_replaced and any(has_own_data(key, hit.workload, pod) for pod in hit.pods):
        return (
            "a new pod could lack the data that {} in the old one or on its node: add a"
            " PersistentVolumeClaim. Without one, replacing a pod"
        )
    if hit.is_hurried and keeps_data(key, hit.pods):
        way_out = _describe_more_time(scope.policy, hit)
        return f"a short grace period could lose data that {{}}: {way_out}. A short one"
    if hit.is_abrupt and keeps_data(key, hit.pods):
        return f"a {facts_of_policy(scope.policy).nouns[0]} could lose data that {{}}, which"
    if _is_store_without_label(scope, hit):
        opt_in = scope.configuration.opt_in
        return (
            "{} data as a well-known store, which a namespace's label doesn't cover: label the"
            f" workload itself with {opt_in.label}={opt_in.value}. Without that, a kill"
        )
    return None


def _is_store_without_label(scope: Scope, hit: Hit) -> bool:
    """Whether nobody has singled out a store, whose lost writes chaosd wouldn't see."""
    opt_in = scope.configuration.opt_in
    # A node's opt-in covers all its pods, and `chaosd try` takes only what a person has named.
    if scope.policy.target is TargetKind.NODE or not opt_in.needs_label:
        return False
    return hit.workload.labels.get(opt_in.label) != opt_in.value and any(
        not opt_in.is_on_pod(pod.labels) and is_known_store(hit.workload.key, pod)
        for pod in hit.victims
    )


def _describe_more_time(policy: Policy, hit: Hit) -> str:
    """Say how pods that are hurried would get time to stop."""
    steps = []
    if policy.grace_period_seconds is not None:
        steps.append("remove gracePeriodSeconds from the policy")
    if any(pod.grace_seconds <= 0 for pod in hit.victims):
        steps.append("raise its terminationGracePeriodSeconds from 0")
    return ", and ".join(steps)


def has_own_data(key: WorkloadKey, workload: Workload | None, pod: Pod) -> bool:
    """Whether a pod of this workload has data that its replacement would lack."""
    spec = workload.template.spec if workload else None
    if not isinstance(spec, FullTemplateSpec):  # without the template, nothing counts as injected
        return has_data_in_pod(key, pod)
    own = {
        container.name for container in (*(spec.containers or ()), *(spec.init_containers or ()))
    }
    containers = (*(pod.spec.containers or ()), *(pod.spec.init_containers or ()))
    of_sidecars = {
        mount.name for it in containers if it.name not in own for mount in it.volume_mounts or ()
    }
    # That the template lacks a volume isn't enough: the pod may be from an older one.
    harmless = of_sidecars - {it.get("name") for it in spec.volumes or ()}
    if spec.node_name:  # each new pod starts on the same node
        harmless.update(pod.host_paths)
    return has_data_in_pod(key, pod, harmless)


def may_lose_jobs(scope: Scope, hit: Hit, witnessed: Container[str]) -> bool:
    """Whether a hit would lack consent if its workload were a worker."""
    action = _CONSENT_TO_LOST_JOBS.get(hit.effect)
    # What runs on every node must expect its node's death.
    belongs_to_node = hit.dies_with_node and all(it.of_daemon_set or it.mirror for it in hit.pods)
    return not (
        action is None
        or belongs_to_node
        or action in parse_list(read_key(hit.workload, ACTIONS) or "")
        or _is_guarded(scope, hit, witnessed)
    )


def _data_loss_reason(names: Sequence[str], text: str, other_way: str) -> Reason:
    """``text`` has a place for the workloads, and ends with the subject of "needs"."""
    harm = text.replace("{}", f"{listed(names)} {'keeps' if len(names) == 1 else 'keep'}")
    detail = f"{harm} needs {_annotation(ALLOW_DATA_LOSS, names)}{other_way}"
    return Reason(Code.DATA_LOSS_NOT_ALLOWED, detail)


def _job_loss_reason(policy: Policy, hit: Hit, sign: str) -> Reason:
    """``sign`` says why the workload is a worker."""
    action = _CONSENT_TO_LOST_JOBS[hit.effect]
    way_out = f", so to {verb(policy.action).do} it,"
    if hit.is_hurried:
        way_out = f" in a short grace period: {_describe_more_time(policy, hit)}. For a short one,"
    elif hit.dies_with_node and skips_drain(policy):
        way_out = " with its node: remove pdb: bypass, so that a drain comes first. Without one,"
    elif hit.dies_with_node:
        way_out = " with its node, so"
    detail = (
        f"{hit.workload.key} is a worker ({sign}) and could lose jobs{way_out} its annotation"
        f" {ACTIONS} must list {action}, or it needs a witness"
    )
    return Reason(Code.JOB_LOSS_NOT_ALLOWED, detail)


def needs_a_serving_pod(scope: Scope, workload: Workload | None, pods: Sequence[Pod]) -> bool:
    """Whether nobody has allowed a node's kill to take these pods, if no other would serve."""
    is_allowed = scope.policy.node.allow_outage or _allows(workload, ALLOW_OUTAGE)
    return not (is_allowed or _is_declared_etcd(scope, pods))


def node_outage_reasons(
    scope: Scope,
    last_pods: Mapping[WorkloadKey, Sequence[Pod]],
    workloads: Mapping[WorkloadKey, Workload | None],
    cause: str | None = None,
) -> Reasons:
    """A reason if a node's ``last_pods`` would go, and nobody has allowed one of those outages.

    ``cause`` says what would take them, if that isn't the policy's action.
    """
    names = sorted(
        str(key)
        for key, pods in last_pods.items()
        if needs_a_serving_pod(scope, workloads.get(key), pods)
    )
    if not names:
        return ()
    is_full_drain = scope.policy.action is Action.DRAIN and not scope.policy.node.partial
    way_out = ", which"
    if is_full_drain:
        way_out = ": set node.partial: true to move only the pods that can be spared. A full drain"
    cause = cause or f"a {facts_of_policy(scope.policy).nouns[0]}"
    detail = (
        f"{cause} would leave {listed(names)} without a Ready pod{way_out} needs"
        f" {_annotation(ALLOW_OUTAGE, names)}, or node.allowOutage in the policy"
    )
    return (Reason(Code.OUTAGE_NOT_ALLOWED, detail),)


def template_reasons(
    scope: Scope, workload: Workload, may_have_service: Callable[[Workload], bool]
) -> Reasons:
    """Which consent a workload's pods are sure to lack, going by its manifest.

    A worker that has a Service is only found once it is drawn.
    """
    policy = scope.policy
    # An operator's instance may share the witness of a sibling, which only the draw reads.
    if not may_stop_abruptly(policy) or (workload.owner and workload.desired == 1):
        return ()
    pod = _imagine_pod(workload)
    hit = Hit.of(facts_of_policy(policy), policy, workload, [pod])
    may_be_worker = not keeps_data(workload.key, [pod]) and may_lose_jobs(scope, hit, ())
    is_worker = may_be_worker and not may_have_service(workload)
    # The imagined pod has no containers or claim templates, so only the draw finds erased data.
    return foresee_harms(scope, [hit], (), {str(workload.key): NO_SERVICE} if is_worker else {})


def may_stop_abruptly(policy: Policy) -> bool:
    """Whether a policy for pods may give one less time to shut down than it asks for."""
    return policy.target is TargetKind.POD and list_effects(policy) != {Effect.STOPS_GRACEFULLY}


def may_need_consent(policy: Policy) -> bool:
    """Whether a policy could do any harm that needs consent."""
    return policy.target in (TargetKind.POD, TargetKind.NODE, TargetKind.CONTROL_PLANE)


def is_likely_to_need_consent(policy: Policy, workload: WorkloadKey) -> bool:
    """Whether to examine a candidate first. A graceful eviction harms few but StatefulSets."""
    if policy.target is TargetKind.POD:
        return may_stop_abruptly(policy) or is_stateful_set(workload)
    return may_need_consent(policy)


def _allows(workload: Workload | None, key: str) -> bool:
    return workload is not None and has_consent(workload, key)


def _is_guarded(scope: Scope, hit: Hit, witnessed: Container[str]) -> bool:
    """Whether a witness or the guard of etcd decides what the workload can take."""
    key = str(hit.workload.key)
    has_witness = key in witnessed or named_witness(hit.workload, hit.pods) is not None
    return (has_witness and hit.asks_witness) or _is_declared_etcd(scope, hit.pods)


def _is_declared_etcd(scope: Scope, pods: Sequence[Pod]) -> bool:
    return bool(pods) and declared_pods(scope.configuration, pods) == set(map(str, pods))


def _annotation(key: str, names: Sequence[str]) -> str:
    return f'the annotation {key}: "true" on {"the" if len(names) == 1 else "each"} workload'


def _imagine_pod(workload: Workload) -> Pod:
    """Its first pod, with the labels, volumes and grace period of its template."""
    template = workload.template
    name = f"{workload.name}-0"
    meta = ObjectMeta(name, workload.created, workload.namespace, labels=template.metadata.labels)
    if not isinstance(template.spec, FullTemplateSpec):
        return Pod(meta)
    volumes = msgspec.convert(template.spec.volumes or (), tuple[Volume, ...])
    grace = template.spec.termination_grace_period_seconds
    return Pod(meta, PodSpec(volumes=volumes, termination_grace_period_seconds=grace))
