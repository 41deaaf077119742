"""What is measured during one kill, and who has allowed it. ``chaosd.measure`` carries it out."""

import dataclasses
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from itertools import islice

from msgspec import Struct
from msgspec.structs import replace

from chaosd.actions import CheckName, facts_of, skips_drain
from chaosd.config.front_door import FrontDoor
from chaosd.config.model import BudgetMode, Configuration, Policy, Select, TargetKind
from chaosd.k8s.meta import NODE, WorkloadKey
from chaosd.k8s.owner_keys import CHECK_PATH, CHECK_SERVICE, SHUTDOWN_PROBE, SLOW_PATH, read_keys
from chaosd.k8s.owner_values import parse_switch
from chaosd.k8s.pods import Pod
from chaosd.k8s.workloads import Workload
from chaosd.ledger.fair_bound import in_turns
from chaosd.ledger.ledger import UNKNOWN, Revision, Victim
from chaosd.ledger.shown import DoorResult
from chaosd.reasons import Code, Reasons
from chaosd.victims.opt_in import ErrorVeto, ignored_keys
from chaosd.victims.target import Candidate, Impact, Scope, Target

BASELINE = 5.0
"""Seconds of connections before a kill. Failures in that time are not caused by the kill."""
SHORTEST_BASELINE = 0.5
MAX_MEASURED_PER_NODE = 20
"""Workloads that are measured during one kill of a node. Each costs a request a second."""
_MAX_READ_PER_DRAIN = 50
_MAX_IGNORED = 3
_NO_CONSENT = frozenset({Code.NOT_OPTED_IN, Code.VETOED, Code.UNREADABLE})
"""What can't be read may hold a veto."""


class Consent(Struct, frozen=True):
    """Which pods of a workload may get traffic from chaosd.

    It has the ``pods`` as they are now, and the UIDs of those that may get none.

    ``annotations`` and ``workload`` are None if the workload is gone.
    """

    pods: tuple[Pod, ...] = ()
    refusing: frozenset[str] = frozenset()
    annotations: Mapping[str, str] | None = None
    workload: Workload | None = None


class Subject(Struct, frozen=True):
    """A workload that is about to lose some of its ``replicas``, including ``pod``.

    With ``silent``, some of its pods have not opted in, so its Service gets no traffic.
    ``path`` and ``slow_path`` are its owner's annotations, not yet validated. With ``requests``,
    the policy asks for requests to the path of its HTTP probe, or for gRPC's health call.
    With ``freezes``, the pod will be frozen, which only requests can show.
    ``read_consent`` asks the cluster each time, and can raise CallFailed.
    """

    workload: WorkloadKey
    pod: str
    replicas: int = 1
    silent: bool = False
    path: str | None = None
    requests: bool = False
    revision: Revision = UNKNOWN
    freezes: bool = False
    read_consent: Callable[[], Consent] = Consent
    slow_path: str | None = None
    service: str | None = None
    """The ``SERVICE:PORT`` that its owner chose, not yet validated."""
    ignored: tuple[str, ...] = ()
    """What is wrong with those of its labels and annotations that have no effect."""
    is_remote: bool = False
    """Whether this process may be outside its cluster, where a cluster IP or a pod's IP can be
    another machine's. Nothing is sent to either."""
    why_blind: str | None = None
    """Why no connection that this process opens proves anything, as from a pod in a mesh."""
    namespace_proxy: str | None = None
    """The proxy of a mesh that only its namespace shows."""
    origin: str = ""
    """Where connections come from: chaosd's ``namespace/pod``, or only its namespace."""
    read_sibling: Callable[[WorkloadKey], Consent] = lambda _: Consent()
    """Like ``read_consent``, for another workload behind its Service."""
    has_sidecars: bool = False
    refuted: frozenset[str] = frozenset()
    """The hashes of the requests that its proxy was seen to answer by itself."""
    is_container_named: bool = False
    """Whether the policy names the container to crash or freeze."""
    as_drawn: Consent = Consent()
    """The workload and its pods when the victim was chosen. Later reads are compared with it."""
    is_only_victim: bool = False
    """Whether its other pods stay, even on the node that is drained."""
    is_bystander: bool = False
    """Whether it loses no pod, and is tried only because it may call the workloads that do."""

    @property
    def is_cluster_dns(self) -> bool:
        """Whether its pods answer the name lookups of all others."""
        return any(pod.is_cluster_dns for pod in self.as_drawn.pods)


class DoorPlan(Struct, frozen=True):
    """The check at the front door: through a ``listed`` balancer, or of a person's ``url``.

    ``why_stopped`` is asked each second. ``read_earlier`` returns the workload's results, newest
    first, or None if they are unknown. It can raise CallFailed.
    """

    listed: FrontDoor | None = None
    url: str | None = None
    reads_all_namespaces: bool = True
    refusing_hosts: Callable[[], frozenset[str]] = frozenset
    note_refusal: Callable[[str], None] = lambda _: None
    why_stopped: Callable[[], str | None] = lambda: None
    read_earlier: Callable[[], list[DoorResult] | None] = lambda: None


def listed_doors(
    configuration: Configuration, refusing_hosts: Callable[[], frozenset[str]]
) -> DoorPlan | None:
    """Build a plan that is enough to find a front door; None if the configuration lists none."""
    if configuration.front_door is None:
        return None
    reads_all = configuration.namespaces is None
    return DoorPlan(configuration.front_door, None, reads_all, refusing_hosts)


class MeasurementPlan(Struct, frozen=True):
    """What to measure if the intent ``intent_id`` kills ``victim``, a pod or a node.

    With ``shutdown``, the victim is the one pod that is evicted, and is followed until it has
    stopped and its successor serves. The attempt is ``late`` seconds behind its scheduled time.
    """

    intent_id: str
    victim: Victim
    subjects: tuple[Subject, ...]
    shutdown: bool = False
    late: float = 0.0
    check: CheckName = CheckName.SERVICE
    """Chooses the sampler."""
    hold: float = 0.0
    """The policy's ``hold`` in seconds, for a fault that lasts."""
    front_door: DoorPlan | None = None
    """Only for the eviction of one pod."""

    @property
    def ignored(self) -> tuple[str, ...]:
        """The first few labels or annotations that have no effect, for the result.

        For a drain, each also names its workload.
        """
        texts = (
            f"on {subject.workload}, {text}" if self.victim.kind == NODE else text
            for subject in self.subjects
            for text in subject.ignored
            if not subject.is_bystander
        )
        return tuple(islice(texts, _MAX_IGNORED))


def is_measured(policy: Policy) -> bool:
    """Whether kills of a policy are measured: those of pods and nodes."""
    is_on = policy.shutdown_probe and not policy.dry_run
    return is_on and policy.target in (TargetKind.POD, TargetKind.NODE)


def follows_shutdown(policy: Policy) -> bool:
    """Whether a policy's victims are followed one by one.

    A budget drill and a ``take`` evict several pods, so their successors can't be told apart. The
    Service of a leader may rightly be empty until another pod leads.
    """
    is_one_pod = policy.pdb is not BudgetMode.EXERCISE and policy.take is None
    return facts_of(policy.action).removes_pod and is_one_pod and policy.member != "leader"


def allows_measuring(annotations: Mapping[str, str]) -> bool:
    """Whether a workload's annotations leave measuring turned on."""
    return parse_switch(annotations.get(SHUTDOWN_PROBE, "true")) is True


def why_turned_off(policy: Policy, annotations: Mapping[str, str]) -> str | None:
    """Name the setting that turns measuring off for a workload, if any."""
    if not policy.shutdown_probe:
        return "the policy has shutdownProbe: false"
    if not allows_measuring(annotations):
        return f"its annotation {SHUTDOWN_PROBE} turns the check off"
    return None


def measured_subject(
    pod_target: Target, scope: Scope, workload: Candidate, pods: Sequence[Candidate], pod: str
) -> Subject:
    """Describe what to measure of a workload that will lose the pod named ``pod``.

    Its Service leads to all its ``pods``, so traffic is sent only if all of them have opted in.
    """
    policy = scope.policy
    # A survey sees only a part of a custom object, so prefer what was read with the pods.
    drawn = pods[0].seen if pods else None
    settings = read_keys(drawn.workload) if drawn else workload.annotations
    errors = ignored_keys(drawn.workload, scope.configuration.opt_in) if drawn else []
    return Subject(
        workload.workload,
        pod,
        replicas=len(pods),
        is_only_victim=policy.node.partial,
        silent=not all(map(_has_consented, pods)),
        path=settings.get(CHECK_PATH),
        service=settings.get(CHECK_SERVICE),
        requests=policy.service_check == "requests",
        revision=workload.revision,
        freezes=facts_of(policy.action).hangs,
        read_consent=partial(_read_consent, pod_target, scope, workload.workload),
        read_sibling=partial(_read_consent, pod_target, scope),
        namespace_proxy=drawn.namespace_proxy if drawn else None,
        has_sidecars=drawn is not None and any(len(each.containers) > 1 for each in drawn.pods),
        is_container_named=bool(policy.container),
        slow_path=settings.get(SLOW_PATH),
        ignored=tuple(error.text for error in errors if error.key),
        as_drawn=Consent(drawn.pods, workload=drawn.workload) if drawn else Consent(),
    )


def _has_consented(pod: Candidate) -> bool:
    return is_consent(pod.reasons)


def is_consent(reasons: Reasons) -> bool:
    """Whether a pod with these reasons against a kill has opted in, and has no veto."""
    return not any(
        reason.code in _NO_CONSENT or isinstance(reason, ErrorVeto) for reason in reasons
    )


def _read_consent(pod_target: Target, scope: Scope, key: WorkloadKey) -> Consent:
    """Read a workload, its namespace and its pods again. Raises CallFailed."""
    scope = scope_for_pods(scope)
    for workload in pod_target.candidates(scope, key):
        if (drawn := workload.seen) is not None:  # a DrawnWorkload, unless it is gone
            refusing = {
                pod.key for pod in pod_target.victims(scope, workload) if not _has_consented(pod)
            }
            uids = frozenset(pod.uid for pod in drawn.pods if str(pod) in refusing)
            return Consent(drawn.pods, uids, workload.annotations, drawn.workload)
    return Consent()


def drained_subjects(pod_target: Target, scope: Scope, impact: Impact) -> tuple[Subject, ...]:
    """Return the workloads that a node's kill hits, those that opted in first. Raises CallFailed.

    Namespaces take turns, so that one with many workloads doesn't get all places.
    """
    subjects = islice(_drained(pod_target, scope, impact), _MAX_READ_PER_DRAIN)

    def rank(subject: Subject) -> tuple[bool, bool]:
        decides_for_others = subject.is_cluster_dns and skips_drain(scope.policy)
        return not decides_for_others, subject.silent

    return tuple(sorted(subjects, key=rank)[:MAX_MEASURED_PER_NODE])


def _drained(pod_target: Target, scope: Scope, impact: Impact) -> Iterator[Subject]:
    for name in in_turns(impact.workloads, lambda key: WorkloadKey.parse(key).namespace):
        for workload in read_named_workload(pod_target, scope, name):
            if not allows_measuring(workload.annotations):
                continue
            pods = pod_target.victims(scope_for_pods(scope), workload)
            if taken := next((pod for pod in pods if pod.key in impact.pods), None):
                pod = taken.key.partition("/")[2]
                yield measured_subject(pod_target, scope, workload, pods, pod)


def read_named_workload(pod_target: Target, scope: Scope, workload: str) -> list[Candidate]:
    """Read a workload by name, whatever the policy selects. Raises CallFailed."""
    return list(pod_target.candidates(scope_for_pods(scope), WorkloadKey.parse(workload)))


def scope_for_pods(scope: Scope) -> Scope:
    """Return the scope without the policy's selectors and roles.

    With them, nodes and Leases would be listed for each read.
    """
    return replace(scope, policy=dataclasses.replace(scope.policy, select=Select(), member="any"))
