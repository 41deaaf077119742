"""Finds *bystanders*: workloads that a kill didn't hit, but that restarted or lost readiness.

For example, chaosd evicts a database's pod, and a frontend whose liveness probe calls the database
restarts. The loop that follows each kill calls :func:`read_before` right before it,
:func:`read_after` a while after the recovery, and then :func:`compare`. The result is stored in the
*intent*, the kill's record. :mod:`chaosd.evidence.cascades` decides whether it is more than chance.

Pods are compared because Events are no substitute: the kubelet stops counting a pod's failed probes
after about 25. Only *calm* pods are watched, which were Ready and unchanged for a minute before the
kill. Jobs, workloads that are rolling out or scaling, victims of any kill, and pods on a rebooted
node are ignored.

It reads the victims' namespaces, then those with the opt-in label and, for the control plane,
``kube-system``. Unread namespaces are not measured.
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
from chaosd.ledger.ledger import UNKNOWN, Intent, Result
from chaosd.ledger.shown import MAX_HURT, Bystanders, Hurt
from chaosd.text import listed
from chaosd.victims.eligibility import CHAOSD_LABEL
from chaosd.victims.workloads import BARE, read_workload, workload_of

CALM = timedelta(minutes=1)
"""For how long before a kill a pod must have been Ready, without a restart, to be watched."""
MAX_NAMESPACES = 20
"""How many namespaces one snapshot reads."""
MAX_PODS = 2000
"""How many pods one snapshot reads, in all namespaces together."""
_MAX_DELAY = timedelta(seconds=10)
"""A first read that ends later after the kill's start may already show what the kill did."""
_REVISION_LABELS = ("pod-template-hash", "controller-revision-hash")


class PodState(Struct, frozen=True, gc=False):
    """What is compared of one pod."""

    node: str
    is_ready: bool
    ready_since: datetime | None
    restarts: int
    created: datetime
    changed_at: datetime
    """When it was created, last changed its readiness, or last started a container."""
    revision: tuple[str | None, ...]
    """The labels that say from which version of its workload's template it was made."""
    images: tuple[str, ...]
    is_deleting: bool


type Workloads = dict[WorkloadKey, dict[str, PodState]]
"""The pods of each workload, by UID."""


class Snapshot(Struct, frozen=True):
    """The workloads of the namespaces that were read in full, and why others were not."""

    namespaces: tuple[str, ...] = ()
    workloads: Workloads = {}
    gaps: tuple[str, ...] = ()
    """In a few words each, why namespaces are missing."""


class Victims(Struct, frozen=True):
    """What chaosd itself took down. None of it is a bystander."""

    workloads: Collection[str]
    uids: Collection[str]
    """The UIDs of the objects that were killed."""
    nodes: Collection[str]
    """The nodes that were rebooted or terminated."""

    @classmethod
    def around(cls, intent: Intent, others: Iterable[Intent]) -> Victims:
        """Collect the victims of a kill, and of all other kills that hadn't ended before it."""
        kills = [intent]
        for other in others:
            was_over = other.closed_at is not None and other.closed_at < intent.reserved_at
            touched_nothing = other.dry_run or other.result in (Result.REFUSED, Result.FAILED)
            if not (was_over or touched_nothing):
                kills.append(other)
        return cls(
            workloads={name for kill in kills for name in (*kill.struck, *kill.took, *kill.uids)},
            uids={kill.victim.uid for kill in kills},
            nodes={kill.victim.name for kill in kills if kill.machine_struck},
        )

    def has_workload(self, key: WorkloadKey, pod_uids: Iterable[str]) -> bool:
        """Whether a workload, or any of its pods, is among the victims."""
        return str(key) in self.workloads or any(uid in self.uids for uid in pod_uids)


def compare(
    before: Snapshot, after: Snapshot, victims: Victims, killed_at: datetime, now: datetime
) -> Bystanders:
    """Name the workloads whose pods were calm before a kill, and lost readiness or restarted."""
    watched = 0
    hurt = []
    namespaces = set(before.namespaces) & set(after.namespaces)
    for key, old in before.workloads.items():
        new = after.workloads.get(key, {})
        is_victim = victims.has_workload(key, old)
        calm_pods = [
            (pod, new[uid])
            for uid, pod in old.items()
            if uid in new and _is_calm(pod, victims, killed_at)
        ]
        # Each of these has another explanation for its trouble.
        if is_victim or not calm_pods or _is_changing(old, new):
            if not is_victim:
                namespaces.discard(key.namespace)
            continue
        watched += 1
        # A pod that is Ready again has lost its readiness in between if it is so since a new time.
        unready = sum(
            not later.is_ready or later.ready_since != pod.ready_since for pod, later in calm_pods
        )
        restarts = sum(max(0, later.restarts - pod.restarts) for pod, later in calm_pods)
        if unready or restarts:
            hurt.append(Hurt(str(key), unready, restarts, _calm_seconds(old.values(), killed_at)))
    # The record names only a few. After the longest calm, trouble is least likely to be chance.
    hurt.sort(key=lambda workload: (-workload.calm, workload.workload))
    return Bystanders(
        watched=watched,
        hurt=tuple(hurt[:MAX_HURT]),
        more=len(hurt[MAX_HURT:]),
        seconds=round((now - killed_at).total_seconds()),
        why=listed((*before.gaps, *after.gaps)) or None,
        namespaces=tuple(sorted(namespaces)),
    )


def has_rolled_out(pods: Mapping[str, PodState], killed_at: datetime) -> bool:
    """Whether a workload with these pods has got new ones since shortly before a kill."""
    # Compared with themselves, they show only a rollout or deletion that is still under way.
    return _is_changing(pods, pods) or any(pod.created > killed_at - CALM for pod in pods.values())


def with_errors(bystanders: Bystanders, failing: Iterable[Hurt]) -> Bystanders:
    """Add to a comparison the workloads whose real requests failed."""
    hurt_by_name = {hurt.workload: hurt for hurt in bystanders.hurt}
    for hurt in failing:
        known = hurt_by_name.get(hurt.workload, hurt)
        hurt_by_name[hurt.workload] = replace(known, errors=hurt.errors)
    all_hurt = tuple(hurt_by_name.values())
    # The workloads beyond the limit have no names, so the two numbers may count the same ones.
    more = max(bystanders.more, len(all_hurt[MAX_HURT:]))
    # They may be in a namespace whose pods weren't compared.
    watched = max(bystanders.watched, len(all_hurt))
    return replace(bystanders, watched=watched, hurt=all_hurt[:MAX_HURT], more=more)


def _is_calm(pod: PodState, victims: Victims, killed_at: datetime) -> bool:
    """Whether a pod was Ready and unchanged before the kill, on a node that chaosd left running."""
    return pod.is_ready and pod.changed_at <= killed_at - CALM and pod.node not in victims.nodes


def _is_changing(old: Mapping[str, PodState], new: Mapping[str, PodState]) -> bool:
    """Whether a workload's pods came, went or got another image, as in a rollout or a scaling."""
    return (
        old.keys() != new.keys()
        or len({pod.revision for pod in old.values()}) > 1
        or any(pod.is_deleting or pod.images != old[uid].images for uid, pod in new.items())
    )


def _calm_seconds(pods: Collection[PodState], killed_at: datetime) -> int:
    """Return for how long before a kill nothing had happened to any of a workload's pods."""
    if not all(pod.is_ready for pod in pods):
        return 0
    return max(0, int((killed_at - max(pod.changed_at for pod in pods)).total_seconds()))


def read_before(
    reads: ClusterClient, configuration: Configuration, intent: Intent, now: Callable[[], datetime]
) -> Snapshot:
    """Read the pods of other workloads as a kill begins. A failed read only becomes a gap."""
    reader = _Reader(reads)
    try:
        for number, namespace in enumerate(_choose_namespaces(reads, configuration, intent)):
            if number == MAX_NAMESPACES:
                reader.gaps.append(f"only {MAX_NAMESPACES} namespaces are watched")
                break
            has_room = reader.add(namespace)
            # The kill doesn't wait for this read, which may therefore come too late.
            if now() > intent.reserved_at + _MAX_DELAY:
                reader.namespaces.pop(namespace, None)
                reader.gaps.append(f"reading took too long, from namespace {namespace} on")
                break
            if not has_room:
                break
    except CallFailed as error:
        reader.gaps.append(f"the namespaces that opted in {_describe_failure(error)}")
    if not (reader.namespaces or reader.gaps):
        reader.gaps.append("the victim has no namespace, and none has opted in")
    return reader.snapshot()


def read_after(reads: ClusterClient, before: Snapshot) -> Snapshot:
    """Read the namespaces of an earlier snapshot again. A failed read only becomes a gap."""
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
        current = UNKNOWN
        with suppress(CallFailed):  # it was hurt all the same, so it stays under its old name
            if key.kind in PARTS and (owner := reads.part_owner(key)):
                key = owner.key(key.namespace)
            members = read_workload(reads, key)
            current = revision_of(members.workload) if members else UNKNOWN
        revision = (current.release, current.setup, current.stable_setup) if current.setup else None
        named.append(
            replace(hurt, workload=str(key), revision=revision, template_hash=current.template_hash)
        )
    return replace(bystanders, hurt=tuple(named))


def _choose_namespaces(
    reads: ClusterClient, configuration: Configuration, intent: Intent
) -> Iterator[str]:
    """Yield the namespaces to watch, each once. The limits cut off the last ones."""
    if intent.target is TargetKind.CONTROL_PLANE:
        # Its clients are everywhere, and the DaemonSets of kube-system could use up the limit.
        last = intent.victim.namespace
        yield from (name for name in _list_opted_in(reads, configuration) if name != last)
        yield last
        return
    # A node has no namespace, so those of the workloads on it come first.
    affected = (WorkloadKey.parse(name) for name in (intent.workload, *intent.workloads))
    own = dict.fromkeys((intent.victim.namespace, *sorted(key.namespace for key in affected)))
    yield from filter(None, own)
    yield from (name for name in _list_opted_in(reads, configuration) if name not in own)


def _list_opted_in(reads: ClusterClient, configuration: Configuration) -> Iterator[str]:
    """Yield the namespaces with the opt-in label, among those that chaosd is confined to."""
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

    def snapshot(self) -> Snapshot:
        workloads = {key: pods for part in self.namespaces.values() for key, pods in part.items()}
        return Snapshot(tuple(self.namespaces), workloads, tuple(self.gaps))


def _describe_failure(error: CallFailed) -> str:
    return "may not be read" if isinstance(error, Forbidden) else "could not be read"


def _is_watched(pod: Pod) -> bool:
    """Whether a pod belongs to a workload that should stay Ready, other than chaosd itself."""
    is_chaosd = HELPER_LABEL in pod.labels or CHAOSD_LABEL in pod.labels.items()
    # A Job's pods stop being Ready whenever they finish.
    return not (is_chaosd or pod.finished or pod.has_odd_owner or workload_of(pod).kind == "Job")


def _key_of(pod: Pod) -> WorkloadKey:
    """Return a pod's workload. A static pod stands for itself, because its owner is its node."""
    return WorkloadKey(pod.namespace, BARE, pod.name) if pod.mirror else workload_of(pod)


def _state_of(pod: Pod) -> PodState:
    return PodState(
        node=pod.node,
        is_ready=pod.ready,
        ready_since=pod.ready_since,
        restarts=pod.restarts,
        created=pod.created,
        changed_at=max(pod.started, pod.ready_since or pod.created),
        revision=tuple(map(pod.labels.get, _REVISION_LABELS)),
        images=tuple(container.image for container in pod.containers),
        is_deleting=pod.deleting,
    )
