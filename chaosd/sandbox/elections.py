"""Pods that elect a leader, by a Lease as client-go does, or by a label as database operators do.

The leader is read from the Lease or the label each time, so editing them changes who leads.
"""

import random
import uuid
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta

from chaosd.sandbox.annotations import seconds_of
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.objects import (
    Json,
    Key,
    annotations_of,
    is_active,
    is_finished,
    is_ready,
    key_of,
    labels_of,
)

LEASES = "leases.coordination.k8s.io"
LEASE = "sandbox.chaosd.io/lease"
"""The name of the Lease, in their namespace, that these pods compete for."""
LEASE_SECONDS = "sandbox.chaosd.io/lease-seconds"
"""Its duration."""
RELEASE_LEASE = "sandbox.chaosd.io/release-lease"
""" "true": a leader that is deleted gives up the Lease when it exits."""
LEADER_LABEL = "sandbox.chaosd.io/leader-label"
"""`KEY=VALUE`: one of the pods with the same label `app` gets it. The others get KEY=replica."""
FAILOVER = "sandbox.chaosd.io/failover-seconds"
"""From the loss of a leader until another pod leads."""

_DEFAULT_LEASE_SECONDS = 15
_LABEL_FAILOVER_SECONDS = 10
_RETRY_SECONDS = 2
"""How often client-go renews a Lease, or tries to take it."""


@dataclass(slots=True)
class _Election:
    """`next_at` is when a successor may take over; None while the leader is well."""

    members: set[Key] = field(default_factory=set)
    leader: Key | None = None
    next_at: datetime | None = None


class Elections:
    """Runs all elections. `is_working` says whether a pod's program runs and can reach the API."""

    def __init__(self, cluster: Cluster, is_working: Callable[[Json], bool]) -> None:
        self._cluster = cluster
        self._is_working = is_working
        self._rng = random.Random(f"elections/{cluster.seed}")
        self._elections: dict[tuple[str, str, str], _Election] = {}

    def enrol(self, pod: Json) -> None:
        """Let a pod take part in the election that its annotations name, if any."""
        annotations = annotations_of(pod)
        if LEASE in annotations or LEADER_LABEL in annotations:
            app = "" if LEASE in annotations else labels_of(pod).get("app", "")
            name = pod["metadata"]["namespace"], annotations.get(LEASE, ""), app
            self._elections.setdefault(name, _Election()).members.add(key_of(pod))

    def step(self, now: datetime) -> datetime | None:
        """Renew Leases and replace lost leaders. Returns when the next failover is due.

        Renewals ask for no step of their own, so that a year of virtual time stays cheap.
        """
        for election in self._elections.values():
            pods = (self._cluster.get("pods", *key) for key in sorted(election.members))
            members = [pod for pod in pods if pod and _is_member(pod)]
            election.members = {key_of(pod) for pod in members}
            if members:
                self._run(election, members, now)
        due = (election.next_at for election in self._elections.values())
        return min((at for at in due if at is not None and at > now), default=None)

    def _run(self, election: _Election, members: list[Json], now: datetime) -> None:
        by_lease = LEASE in annotations_of(members[0])
        leader = next((pod for pod in members if is_leader(self._cluster, pod)), None)
        if leader is not None and self._is_working(leader):
            election.leader = key_of(leader)
            election.next_at = None
            if by_lease:
                _renew(self._cluster, leader, now)
            else:
                _label(self._cluster, members, leader)
            return
        if election.next_at is None:
            election.next_at = now + self._lose_leader(election, members[0], leader, now)
        candidates = [
            pod
            for pod in members
            if is_active(pod) and self._is_working(pod) and (by_lease or is_ready(pod))
        ]
        if now < election.next_at or not candidates:
            return
        if by_lease and leader and (freeze := self._cluster.freezer.holding(leader, now)):
            freeze.deposed = True
        successor = self._rng.choice(candidates)
        make_leader(self._cluster, successor)
        election.leader = key_of(successor)
        election.next_at = None

    def _lose_leader(
        self, election: _Election, member: Json, leader: Json | None, now: datetime
    ) -> timedelta:
        """Record the leader's last act, and return how long the others take to replace it."""
        if election.leader is None and leader is None:
            return timedelta(0)
        seconds: float = _LABEL_FAILOVER_SECONDS
        if lease := _lease_of(self._cluster, member):
            pod = leader or (election.leader and self._cluster.get("pods", *election.leader))
            has_exited = not pod or is_finished(pod) or not pod["status"].get("containerStatuses")
            spec = {**lease["spec"], "renewTime": micro_time(now)}
            seconds = max(0, _lease_seconds(member) + self._rng.uniform(-1, 6))
            if has_exited and annotations_of(member).get(RELEASE_LEASE) == "true":
                spec |= {"holderIdentity": "", "leaseDurationSeconds": 1}
                seconds = _RETRY_SECONDS
            self._cluster.put(LEASES, {**lease, "spec": spec})
        annotated = seconds_of(member, FAILOVER)
        return timedelta(seconds=seconds if annotated is None else annotated)


def is_leader(cluster: Cluster, pod: Json) -> bool:
    """Whether the Lease names this pod's current process, or the pod has the leader's label."""
    if LEASE in annotations_of(pod):
        lease = _lease_of(cluster, pod)
        return lease is not None and lease["spec"].get("holderIdentity") == _identity(pod)
    key, _, value = annotations_of(pod).get(LEADER_LABEL, "").partition("=")
    return labels_of(pod).get(key) == value


def make_leader(cluster: Cluster, pod: Json) -> None:
    """Make a running member of an election its leader, at once."""
    namespace = pod["metadata"]["namespace"]
    if LEASE not in annotations_of(pod):
        app = labels_of(pod).get("app")
        peers = [peer for peer in cluster.all("pods", namespace) if _is_member(peer)]
        _label(cluster, [peer for peer in peers if labels_of(peer).get("app") == app], pod)
        return
    lease = _lease_of(cluster, pod)
    spec = {
        "holderIdentity": _identity(pod),
        "leaseDurationSeconds": _lease_seconds(pod),
        "acquireTime": micro_time(cluster.now()),
        "renewTime": micro_time(cluster.now()),
        "leaseTransitions": lease["spec"].get("leaseTransitions", 0) + 1 if lease else 0,
    }
    if lease:
        cluster.put(LEASES, {**lease, "spec": spec})
    else:
        metadata = {"namespace": namespace, "name": annotations_of(pod)[LEASE]}
        cluster.add(LEASES, {"metadata": metadata, "spec": spec})


def _is_member(pod: Json) -> bool:
    return LEASE in annotations_of(pod) or LEADER_LABEL in annotations_of(pod)


def _lease_of(cluster: Cluster, pod: Json) -> Json | None:
    lease = cluster.get(LEASES, pod["metadata"]["namespace"], annotations_of(pod).get(LEASE, ""))
    return lease and {"spec": {}, **lease}


def _lease_seconds(pod: Json) -> int:
    return int(seconds_of(pod, LEASE_SECONDS) or _DEFAULT_LEASE_SECONDS)


def _identity(pod: Json) -> str:
    """The host name, and a UUID that differs for each run of the program."""
    spec = pod["spec"]
    host = spec.get("nodeName") if spec.get("hostNetwork") else pod["metadata"]["name"]
    runs = [status.get("containerID") for status in pod["status"].get("containerStatuses") or ()]
    return f"{host}_{uuid.uuid5(uuid.NAMESPACE_OID, str(runs[:1]))}"


def _renew(cluster: Cluster, leader: Json, now: datetime) -> None:
    lease = _lease_of(cluster, leader)
    stale = micro_time(now - timedelta(seconds=_RETRY_SECONDS))
    if lease and str(lease["spec"].get("renewTime", "")) <= stale:
        cluster.put(LEASES, {**lease, "spec": {**lease["spec"], "renewTime": micro_time(now)}})


def _label(cluster: Cluster, members: list[Json], leader: Json) -> None:
    key, _, value = annotations_of(leader).get(LEADER_LABEL, "").partition("=")
    for pod in members:
        role = value if key_of(pod) == key_of(leader) else "replica"
        if labels_of(pod).get(key) != role:
            with cluster.edit("pods", *key_of(pod)) as copy:
                copy["metadata"].setdefault("labels", {})[key] = role


def micro_time(at: datetime) -> str:
    """Format a time as a Lease has it."""
    return at.astimezone(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
