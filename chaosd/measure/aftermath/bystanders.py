"""Read the pods of other workloads before and after a kill, and compare them.

Events are no substitute: the kubelet stops counting a pod's failed probes after about 25.

It reads the victims' namespaces, then those with the opt-in label and, for the control plane,
``kube-system``. Unread namespaces are not measured. Jobs, workloads that are rolling out or
scaling, victims of any kill, and pods on a rebooted node are ignored.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from datetime import datetime, timedelta

from msgspec import Struct
from msgspec.structs import replace

from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import CallFailed, Forbidden
from chaosd.config.model import Configuration, TargetKind
from chaosd.history.revision import revision_of
from chaosd.k8s.meta import PARTS, WorkloadKey
from chaosd.k8s.pods import HELPER_LABEL, Pod
from chaosd.ledger.ledger import Intent, Result
from chaosd.ledger.shown import MAX_HURT, Bystanders, Hurt
from chaosd.text import listed
from chaosd.victims.eligibility import CHAOSD_LABEL
from chaosd.victims.workloads import BARE, read_workload, workload_of

CALM = timedelta(minutes=1)
"""For how long before a kill a pod must have been Ready, without a restart, to be watched."""
MAX_NAMESPACES = 20
MAX_PODS = 2000
"""In all namespaces together."""
_MAX_DELAY = timedelta(seconds=10)
"""A first read that ends later after the reservation may already show what the kill did."""
_REVISION_LABELS = ("pod-template-hash", "controller-revision-hash")


class PodState(Struct, frozen=True, gc=False):
    """What is compared of one pod."""

    node: str
    is_ready: bool
    ready_since: datetime | None
    restarts: int
    changed: datetime
    """When it was created, last changed its readiness, or last started a container."""
    revision: tuple[str | None, ...]
    images: tuple[str, ...]
    is_deleting: bool


type Workloads = dict[WorkloadKey, dict[str, PodState]]
"""The pods of each workload, by UID."""


class Snapshot(Struct, frozen=True):
    """The workloads of the namespaces that were read in full, and why others were not."""

    namespaces: tuple[str, ...] = ()
    workloads: Workloads = {}
    gaps: tuple[str, ...] = ()


class Victims(Struct, frozen=True):
    """What chaosd itself took down. None of it is a bystander."""

    workloads: Collection[str]
    uids: Collection[str]
    machines: Collection[str]

    @classmethod
    def around(cls, intent: Intent, others: Iterable[Intent]) -> Victims:
        """The victims of a kill, and of the other kills that were open during it."""
        kills = [intent, *(other for other in others if _overlaps(other, intent))]
        return cls(
            workloads={name for kill in kills for name in (*kill.struck, *kill.took, *kill.uids)},
            uids={kill.victim.uid for kill in kills},
            machines={kill.victim.name for kill in kills if kill.machine_struck},
        )

    def include(self, key: WorkloadKey, uids: Iterable[str]) -> bool:
        """Whether the workload with these pods is one of them."""
        return str(key) in self.workloads or any(uid in self.uids for uid in uids)


def _overlaps(other: Intent, intent: Intent) -> bool:
    is_over = other.closed_at is not None and other.closed_at < intent.reserved_at
    return not (is_over or other.dry_run or other.result in (Result.REFUSED, Result.FAILED))


class Calm(Struct, frozen=True):
    """The pods of a workload that is watched, and for how many seconds none had changed."""

    uids: frozenset[str]
    seconds: int


def find_calm(before: Snapshot, victims: Victims, killed_at: datetime) -> dict[WorkloadKey, Calm]:
    """The workloads whose pods were all calm before a kill, and were all left alone by it."""
    return {
        key: Calm(frozenset(pods), _calm_seconds(pods.values(), killed_at))
        for key, pods in before.workloads.items()
        if not victims.include(key, pods) and not _is_changing(pods, pods)
        if all(
            _is_calm(pod, killed_at) and pod.node not in victims.machines for pod in pods.values()
        )
    }


def with_errors(bystanders: Bystanders, failing: Iterable[Hurt], counted: int) -> Bystanders:
    """Add the workloads whose real requests failed, of the ``counted`` ones."""
    hurt = {fall.workload: fall for fall in bystanders.hurt}
    for fall in failing:
        hurt[fall.workload] = replace(hurt.get(fall.workload, fall), errors=fall.errors)
    named = tuple(hurt.values())
    # Those beyond the limit have no names, so a workload may be among both.
    more = max(bystanders.more, len(named[MAX_HURT:]))
    counted = min(counted, bystanders.watched)
    return replace(bystanders, hurt=named[:MAX_HURT], more=more, counted=counted)


def compare(
    before: Snapshot, after: Snapshot, victims: Victims, killed_at: datetime, now: datetime
) -> Bystanders:
    """Name the workloads whose pods were calm before a kill, and lost readiness or restarted."""
    watched = 0
    hurt = []
    for key, old in before.workloads.items():
        new = after.workloads.get(key, {})
        is_victim = victims.include(key, old)
        calm_pods = [
            (pod, new[uid])
            for uid, pod in old.items()
            if uid in new and _is_calm(pod, killed_at) and pod.node not in victims.machines
        ]
        if is_victim or not calm_pods or _is_changing(old, new):
            continue
        watched += 1
        unready = sum(
            not later.is_ready or later.ready_since != pod.ready_since for pod, later in calm_pods
        )
        restarts = sum(max(0, later.restarts - pod.restarts) for pod, later in calm_pods)
        if unready or restarts:
            hurt.append(Hurt(str(key), unready, restarts, _calm_seconds(old.values(), killed_at)))
    hurt.sort(key=lambda workload: (-workload.calm, workload.workload))
    return Bystanders(
        watched=watched,
        hurt=tuple(hurt[:MAX_HURT]),
        more=len(hurt[MAX_HURT:]),
        seconds=round((now - killed_at).total_seconds()),
        why=listed((*before.gaps, *after.gaps)) or None,
    )


def _is_calm(pod: PodState, killed_at: datetime) -> bool:
    return pod.is_ready and pod.changed <= killed_at - CALM


def _is_changing(old: Mapping[str, PodState], new: Mapping[str, PodState]) -> bool:
    """Whether pods came, went or got another image, as in a rollout or while it is scaled."""
    return (
        old.keys() != new.keys()
        or len({pod.revision for pod in old.values()}) > 1
        or any(pod.is_deleting or pod.images != old[uid].images for uid, pod in new.items())
    )


def _calm_seconds(pods: Collection[PodState], killed_at: datetime) -> int:
    """For how long nothing had happened to any pod of a workload, also to those not watched."""
    if not all(pod.is_ready for pod in pods):
        return 0
    return max(0, int((killed_at - max(pod.changed for pod in pods)).total_seconds()))


def read_before(
    reads: ClusterClient, configuration: Configuration, intent: Intent, now: Callable[[], datetime]
) -> Snapshot:
    """Read the victim's namespaces first, and then those that opted in. Never raises."""
    reader = _Reader(reads)
    try:
        for number, namespace in enumerate(_namespaces(reads, configuration, intent)):
            if number == MAX_NAMESPACES:
                reader.gaps.append(f"only {MAX_NAMESPACES} namespaces are watched")
                break
            has_room = reader.add(namespace)
            if now() > intent.reserved_at + _MAX_DELAY:
                reader.drop(namespace, f"reading took too long, from namespace {namespace} on")
                break
            if not has_room:
                break
    except CallFailed as error:
        reader.gaps.append(f"the namespaces that opted in {_describe_failure(error)}")
    if not (reader.namespaces or reader.gaps):
        reader.gaps.append("the victim has no namespace, and none has opted in")
    return reader.snapshot()


def read_after(reads: ClusterClient, before: Snapshot) -> Snapshot:
    """Read the same namespaces again. Never raises."""
    reader = _Reader(reads)
    for namespace in before.namespaces:
        if not reader.add(namespace):
            break
    return reader.snapshot()


def with_owners(reads: ClusterClient, bystanders: Bystanders) -> Bystanders:
    """Name a hurt ReplicaSet by what controls it, such as an Argo Rollout.

    Each workload also gets its revision, by which chaosd later sees a possible fix.
    """
    named = []
    for hurt in bystanders.hurt:
        key = WorkloadKey.parse(hurt.workload)
        revision = None
        with suppress(CallFailed):
            if key.kind in PARTS and (owner := reads.part_owner(key)):
                key = owner.key(key.namespace)
            members = read_workload(reads, key)
            if members and (read := revision_of(members.workload)).setup:
                revision = (read.release, read.setup, read.stable_setup)
        named.append(replace(hurt, workload=str(key), revision=revision))
    return replace(bystanders, hurt=tuple(named))


def _namespaces(
    reads: ClusterClient, configuration: Configuration, intent: Intent
) -> Iterator[str]:
    """The namespaces to watch, each once. Those of a node are where it runs workloads."""
    if intent.target is TargetKind.CONTROL_PLANE:
        # Its clients are everywhere, and the DaemonSets of kube-system could use up the limit.
        last = intent.victim.namespace
        yield from (name for name in _opted_in(reads, configuration) if name != last)
        yield last
        return
    affected = (WorkloadKey.parse(name) for name in (intent.workload, *intent.workloads))
    own = dict.fromkeys((intent.victim.namespace, *sorted(key.namespace for key in affected)))
    yield from filter(None, own)
    yield from (name for name in _opted_in(reads, configuration) if name not in own)


def _opted_in(reads: ClusterClient, configuration: Configuration) -> Iterator[str]:
    opt_in = configuration.opt_in
    if configuration.namespaces is None:
        for page in reads.namespaces(f"{opt_in.label}={opt_in.value}"):
            yield from (namespace.name for namespace in page)
    for name in configuration.namespaces or ():
        namespace = reads.namespace(name)
        if namespace and namespace.labels.get(opt_in.label) == opt_in.value:
            yield name


class _Reader:
    """Collects one snapshot. A namespace counts in full or not at all."""

    def __init__(self, reads: ClusterClient) -> None:
        self._reads = reads
        self._pods_left = MAX_PODS
        self.namespaces: dict[str, Workloads] = {}
        self.gaps: list[str] = []

    def add(self, namespace: str) -> bool:
        """Read a namespace. Returns False if the limit of pods allows no further one."""
        workloads: Workloads = {}
        try:
            for page in self._reads.pods(namespace, ""):
                self._pods_left -= len(page)
                if self._pods_left < 0:
                    limit = f"the limit of {MAX_PODS:,} pods"
                    self.gaps.append(f"{limit} was reached in namespace {namespace}")
                    return False
                for pod in filter(_is_watched, page):
                    workloads.setdefault(_key_of(pod), {})[pod.uid] = _state_of(pod)
        except CallFailed as error:
            self.gaps.append(f"namespace {namespace} {_describe_failure(error)}")
        else:
            self.namespaces[namespace] = workloads
        return True

    def drop(self, namespace: str, why: str) -> None:
        self.namespaces.pop(namespace, None)
        self.gaps.append(why)

    def snapshot(self) -> Snapshot:
        workloads = {key: pods for part in self.namespaces.values() for key, pods in part.items()}
        return Snapshot(tuple(self.namespaces), workloads, tuple(self.gaps))


def _describe_failure(error: CallFailed) -> str:
    return "may not be read" if isinstance(error, Forbidden) else "could not be read"


def _is_watched(pod: Pod) -> bool:
    """A Job's pods stop being Ready whenever they finish."""
    is_own = HELPER_LABEL in pod.labels or CHAOSD_LABEL in pod.labels.items()
    return not (is_own or pod.finished or pod.has_odd_owner or workload_of(pod).kind == "Job")


def _key_of(pod: Pod) -> WorkloadKey:
    """The owner of a static pod is its node, which is no workload."""
    return WorkloadKey(pod.namespace, BARE, pod.name) if pod.mirror else workload_of(pod)


def _state_of(pod: Pod) -> PodState:
    return PodState(
        node=pod.node,
        is_ready=pod.ready,
        ready_since=pod.ready_since,
        restarts=pod.restarts,
        changed=max(pod.started, pod.ready_since or pod.created),
        revision=tuple(map(pod.labels.get, _REVISION_LABELS)),
        images=tuple(container.image for container in pod.containers),
        is_deleting=pod.deleting,
    )
