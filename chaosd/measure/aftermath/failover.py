"""Decide, from one read of a workload after another, when it had a leader again.

A Lease has its own times, so a daemon that didn't watch can still tell. A label has none.

The time is unknown if chaosd was down while a label moved, or while the Lease changed hands several
times. It is also unknown if the Lease can't be read, or went to a holder outside the workload.
"""

from collections.abc import Sequence
from datetime import datetime, timedelta

from msgspec import Struct
from msgspec.structs import replace

from chaosd.evidence.checks.failover import failover_limit
from chaosd.k8s.leases import Lease
from chaosd.k8s.pods import Pod
from chaosd.k8s.selector import Selector
from chaosd.ledger.action_state import Role
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import KEPT_ROLE, Failover
from chaosd.victims.pod.leaders import Holders, describe_stranger
from chaosd.victims.timing import GRACE

_MAX_GAP = timedelta(seconds=5)
"""If two reads are further apart, the later one doesn't say when something changed."""
_SKEW = timedelta(seconds=2)
"""How far the clock of a Lease's holder may be from chaosd's."""
_ROUNDING = timedelta(seconds=1)
"""A container's start is rounded down, so its predecessor may have renewed in the same second."""
_NOT_WATCHED = "chaosd was not watching at that moment"


class Reading(Struct, frozen=True):
    """A workload's pods at one moment, with its Lease if it has one."""

    at: datetime
    pods: Sequence[Pod]
    lease: Lease | None = None


class Watched(Struct, frozen=True):
    """What this process remembers of its earlier readings."""

    at: datetime | None = None
    """When it took the last one."""
    kept_until: datetime | None = None
    """When the victim last renewed or released its Lease."""
    returned_at: datetime | None = None
    """Since when the crashed victim has been Ready again with the leader's labels."""
    was_unlabelled: bool = False
    """Whether the victim was seen without the leader's labels."""


def unmeasured(role: Role, why: str | None) -> Failover:
    """The record of a failover whose time is unknown."""
    return Failover(lease=role.lease_seconds, tolerance=role.tolerance, why=why)


def follow_failover(
    intent: Intent, role: Role, watched: Watched, reading: Reading
) -> Failover | Watched:
    """Return the result of a leader's kill once it is final, or else what to remember."""
    killed_at = _killed_at(intent, reading.pods)
    if killed_at is None:
        return unmeasured(role, "chaosd did not see when the leader was killed")
    step = _Step(intent, role, watched, reading, killed_at)
    result = step.by_lease() if role.lease else step.by_labels()
    return result or Watched(reading.at, step.kept_until, step.returned_at, step.was_unlabelled)


def _killed_at(intent: Intent, pods: Sequence[Pod]) -> datetime | None:
    """An eviction is sent at once. A helper pod takes seconds to start."""
    victim = intent.victim
    if intent.freeze:
        return intent.freeze.frozen_at
    if not victim.container:
        return intent.reserved_at
    settled_at = intent.settled_at
    statuses = (status for pod in pods if pod.uid == victim.uid for status in pod.statuses)
    for status in statuses:
        for end in (status.state.terminated, status.last_state.terminated):
            if end and end.container_id == victim.identity and end.finished_at:
                return min(max(end.finished_at, intent.reserved_at), settled_at or end.finished_at)
    return settled_at if settled_at and settled_at <= intent.reserved_at + GRACE else None


class _Step:
    """Judges one reading. Its methods return None while there is more to wait for."""

    def __init__(
        self, intent: Intent, role: Role, watched: Watched, reading: Reading, killed_at: datetime
    ) -> None:
        self._intent = intent
        self._role = role
        self._reading = reading
        self._killed_at = killed_at
        self._is_watching = reading.at - (watched.at or killed_at) <= _MAX_GAP
        self._is_overdue = reading.at > intent.recover_by
        self._thawed_at = intent.freeze.thawed_at if intent.freeze else None
        self.kept_until = watched.kept_until
        self.returned_at = watched.returned_at
        self.was_unlabelled = watched.was_unlabelled

    def by_lease(self) -> Failover | None:
        role = self._role
        lease = self._reading.lease
        if lease is None:
            return unmeasured(role, f"Lease {role.lease} is gone") if self._is_overdue else None
        pod = Holders(self._reading.pods).of(lease)
        if lease.holder not in (None, role.holder):
            if pod is None:
                holder = describe_stranger(role.lease or "", lease)
                return unmeasured(role, f"its Lease went to {holder}, which is not one of its pods")
            return self._acquired(lease, pod, lease.spec.acquire_time)
        renewed = lease.renewed or self._killed_at
        if pod and self._is_restarted(pod) and renewed >= pod.started + _ROUNDING:
            # Under the same identity, it may simply go on renewing the old term.
            acquired = lease.spec.acquire_time
            is_new_term = acquired is not None and acquired >= pod.started
            return self._acquired(lease, pod, acquired if is_new_term else None)
        if self._terms_since(lease):
            return unmeasured(role, f"another pod led for a while, and {_NOT_WATCHED}")
        if pod and self._is_thawed(renewed):
            return self._resumed(pod, renewed)
        self.kept_until = renewed
        if self._is_overdue and lease.is_current(self._reading.at):
            return unmeasured(role, "the victim still renewed its Lease at the deadline")
        return self._leaderless()

    def by_labels(self) -> Failover | None:
        try:
            selector = Selector.parse(self._role.labels or "")
        except ValueError:
            return unmeasured(self._role, "the ledger has no valid labels for the leader")
        pods = self._reading.pods
        leaders = [pod for pod in pods if pod.ready and not pod.deleting]
        leaders = [pod for pod in leaders if selector.matches(pod.labels)]
        victim_uid = self._intent.victim.uid
        self.was_unlabelled |= any(
            pod.uid == victim_uid and not selector.matches(pod.labels) for pod in pods
        )
        for pod in sorted(leaders, key=lambda pod: pod.uid == victim_uid):
            if pod.uid != victim_uid:
                return self._led(pod, self._reading.at if self._is_watching else None)
            if self._is_restarted(pod):
                return self._returned(pod)
            if self._thawed_at:
                return self._resumed(pod, self._reading.at)
        self.returned_at = None
        return self._leaderless()

    def _returned(self, pod: Pod) -> Failover | None:
        """A pod keeps its labels through a crash, so they count only if it lost them in between.

        Otherwise all that is known is that no other pod took over, and since when it is Ready.
        """
        now = self._reading.at
        if self.was_unlabelled:
            return self._led(pod, now if self._is_watching else None)
        if self.returned_at is None and not self._is_watching:
            return self._led(pod, None)
        self.returned_at = self.returned_at or now
        failover = replace(self._led(pod, self.returned_at), is_label_stale=True)
        has_stayed = self._seconds_until(now) >= failover_limit(failover)
        return failover if has_stayed or self._is_overdue else None

    def _is_restarted(self, pod: Pod) -> bool:
        """Whether ``pod`` is the victim with a new container, or replaced a victim that is gone."""
        victim = self._intent.victim
        if pod.uid != victim.uid:
            return all(other.uid != victim.uid for other in self._reading.pods)
        return pod.running_id(victim.container) not in ("", victim.identity)

    def _is_thawed(self, renewed: datetime) -> bool:
        """Whether this renewal came after a thaw, which the ledger may not know of yet."""
        if self._thawed_at:
            return renewed >= self._thawed_at - _SKEW
        pause = self._seconds_until(renewed) - self._seconds_until(self.kept_until)
        was_silent = self._is_watching and pause > (self._role.lease_seconds or 0)
        return self._intent.freeze is not None and was_silent

    def _terms_since(self, lease: Lease) -> int | None:
        """How often the Lease changed hands since the kill; None if it doesn't count that."""
        before = self._role.transitions
        now = lease.spec.lease_transitions
        return None if before is None or now is None else now - before

    def _acquired(self, lease: Lease, pod: Pod, at: datetime | None) -> Failover:
        """The result when ``pod`` holds the Lease, by its own record since ``at``."""
        role = self._role
        now = self._reading.at
        terms = self._terms_since(lease)
        if not self._is_watching and (terms or 0) > 1:
            return unmeasured(role, f"the leader changed {terms} times between two readings")
        if at and self._intent.reserved_at <= at < self._killed_at - _SKEW:
            return unmeasured(role, f"{pod.name} had taken over before the kill took effect")
        if at is None or not self._killed_at - _SKEW <= at <= now + _SKEW:
            at = now if self._is_watching else None
        failover = self._led(pod, at)
        # An evicted leader may have led until its preStop hook ended.
        may_have_led = terms is None or not self._intent.victim.container
        is_late = (failover.seconds or 0) - failover.kept > failover_limit(failover)
        if is_late and may_have_led and not self._is_watching:
            return replace(failover, why="chaosd did not see until when the victim led")
        return failover

    def _led(self, pod: Pod, since: datetime | None) -> Failover:
        seconds = None if since is None else self._seconds_until(since)
        return replace(
            unmeasured(self._role, _NOT_WATCHED if since is None else None),
            seconds=seconds,
            successor=pod.name,
            is_victim=pod.name == self._intent.victim.name,
            kept=min(self._seconds_until(self.kept_until), seconds or 0.0),
        )

    def _resumed(self, pod: Pod, at: datetime) -> Failover:
        """The result when the thawed leader went on, so that no other pod took over."""
        failover = self._led(pod, at if self._is_watching else None)
        if failover.seconds is None or failover.seconds - failover.kept > failover_limit(failover):
            return failover
        return unmeasured(self._role, KEPT_ROLE)

    def _leaderless(self) -> Failover | None:
        if not self._is_overdue:
            return None
        if not (self._is_watching or self._role.lease):
            return unmeasured(self._role, _NOT_WATCHED)
        return replace(
            unmeasured(self._role, None),
            leaderless=self._seconds_until(self._reading.at),
            kept=self._seconds_until(self.kept_until),
        )

    def _seconds_until(self, at: datetime | None) -> float:
        return round(max(0.0, (at - self._killed_at).total_seconds()), 1) if at else 0.0
