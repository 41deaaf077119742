"""Which harm chaosd foresees for a workload, and which consent is missing for it. Pure.

The opt-in label agrees to the loss of one pod of several. Anything worse needs more:

    Harm         Foreseen when                             Consent
    outage       a node has all its Ready pods             allow-outage, or node.allowOutage
    lost data    it keeps data, and a pod stops abruptly   allow-data-loss, or a witness
    lost jobs    a worker is crashed or frozen             the action in its list, or a witness

No policy can consent to lost data or jobs: only the owner knows what they are worth. A declared
etcd cluster has a guard of its own, and needs no consent. The draw, the last check and the report
all ask here. What a witness then allows is in :mod:`chaosd.victims.witness.claims`.
"""

from collections.abc import Callable, Container, Iterable, Mapping, Sequence

import msgspec

from chaosd.actions import facts_of_policy
from chaosd.config.model import Policy, TargetKind
from chaosd.history.revision import FullTemplateSpec
from chaosd.k8s.data import keeps_data
from chaosd.k8s.meta import ObjectMeta, WorkloadKey
from chaosd.k8s.owner_keys import ACTIONS, ALLOW_DATA_LOSS, ALLOW_OUTAGE, has_consent, read_key
from chaosd.k8s.owner_values import parse_list
from chaosd.k8s.pods import Pod, PodSpec, Volume
from chaosd.k8s.workloads import Workload
from chaosd.ledger.verbs import verb
from chaosd.reasons import Code, Reason, Reasons
from chaosd.text import listed
from chaosd.victims.etcd.placement import declared_pods
from chaosd.victims.target import Scope
from chaosd.victims.witness.claims import Hit, is_abrupt, named_witness

CONSENT_CODES = frozenset(
    {
        Code.OUTAGE_NOT_ALLOWED,
        Code.DATA_LOSS_NOT_ALLOWED,
        Code.JOB_LOSS_NOT_ALLOWED,
        Code.ETCD_UNDECLARED,
    }
)
"""The reasons that an annotation or a key of the configuration can end."""
NO_SERVICE = "no Service selects its pods"
"""The commonest sign of a worker."""


def node_outage_reasons(
    scope: Scope,
    last_pods: Mapping[WorkloadKey, Sequence[Pod]],
    workloads: Mapping[WorkloadKey, Workload | None],
    cause: str | None = None,
) -> Reasons:
    """A reason if a node's ``last_pods`` would go, and nobody has allowed one of those outages.

    ``cause`` says what would take them, if that isn't the policy's action.
    """
    if scope.policy.node.allow_outage:
        return ()
    names = sorted(
        str(key)
        for key, pods in last_pods.items()
        if not _allows(workloads.get(key), ALLOW_OUTAGE) and not _is_declared_etcd(scope, pods)
    )
    if not names:
        return ()
    cause = cause or f"a {facts_of_policy(scope.policy).nouns[0]}"
    detail = (
        f"{cause} would leave {listed(names)} without a Ready pod, which needs"
        f" {_annotation(ALLOW_OUTAGE, names)}, or node.allowOutage in the policy"
    )
    return (Reason(Code.OUTAGE_NOT_ALLOWED, detail),)


def data_loss_reasons(scope: Scope, hits: Iterable[Hit], witnessed: Container[str]) -> Reasons:
    """A reason if a workload could lose data, and its owner hasn't allowed that.

    ``witnessed`` has the keys of the workloads whose witness is asked instead.
    """
    exposed = {
        str(hit.workload.key): hit
        for hit in hits
        if hit.is_abrupt
        and keeps_data(hit.workload.key, hit.pods)
        and not _allows(hit.workload, ALLOW_DATA_LOSS)
        and not _has_witness(hit, witnessed)
        and not _is_declared_etcd(scope, hit.pods)
    }
    if not exposed:
        return ()
    names = sorted(exposed)
    facts = facts_of_policy(scope.policy)
    is_evicted = facts.is_graceful or all(hit.is_evicted for hit in exposed.values())
    cause = "a shortened grace period" if is_evicted else f"a {facts.nouns[0]}"
    detail = (
        f"{cause} could lose data that {listed(names)} {'keeps' if len(names) == 1 else 'keep'},"
        f" which needs {_annotation(ALLOW_DATA_LOSS, names)}, or a witness"
    )
    return (Reason(Code.DATA_LOSS_NOT_ALLOWED, detail),)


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
    is_sudden = is_abrupt(policy, pod, is_evicted=facts_of_policy(policy).is_graceful)
    hit = Hit(workload, [pod], is_sudden)
    if keeps_data(workload.key, [pod]):
        return data_loss_reasons(scope, [hit], ())
    if may_lose_jobs(scope, hit, ()) and not may_have_service(workload):
        return (job_loss_reason(policy, workload.key, NO_SERVICE),)
    return ()


def may_stop_abruptly(policy: Policy) -> bool:
    """Whether a policy for pods may give one less time to shut down than it asks for."""
    is_harsh = facts_of_policy(policy).keeps_pod or policy.grace_period_seconds is not None
    return policy.target is TargetKind.POD and is_harsh


def may_lose_jobs(scope: Scope, hit: Hit, witnessed: Container[str]) -> bool:
    """Whether the action would lack consent if the workload were a worker."""
    policy = scope.policy
    facts = facts_of_policy(policy)
    return (
        (facts.ends_container or facts.hangs)
        and policy.action not in parse_list(read_key(hit.workload, ACTIONS) or "")
        and not _has_witness(hit, witnessed)
        and not _is_declared_etcd(scope, hit.pods)
    )


def job_loss_reason(policy: Policy, workload: WorkloadKey, sign: str) -> Reason:
    """The reason against a worker that :func:`may_lose_jobs`. ``sign`` says why it is one."""
    detail = (
        f"{workload} is a worker ({sign}) and could lose jobs, so to {verb(policy.action).do} it,"
        f" its annotation {ACTIONS} must list {policy.action}, or it needs a witness"
    )
    return Reason(Code.JOB_LOSS_NOT_ALLOWED, detail)


def _allows(workload: Workload | None, key: str) -> bool:
    return workload is not None and has_consent(workload, key)


def _has_witness(hit: Hit, witnessed: Container[str]) -> bool:
    return str(hit.workload.key) in witnessed or named_witness(hit.workload, hit.pods) is not None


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
