"""Times a failover: how long a workload had no leader, after chaosd killed the pod that led.

The policy's ``Role`` says how the leader is known: it holds a Lease, or its pod has certain labels.
About once a second, the loop that follows each kill reads the pods and the Lease, and calls
:func:`follow_failover` with that *reading* and the kill's *intent* (its record in chaosd's ledger).
It gets either the final ``Failover``, which it stores, or a :class:`Memory` for the next call. This
module is pure, and only measures. Whether the failover was fast enough is judged later.

A Lease has its own times, so chaosd can still tell if it didn't watch. A label has none. So the
time is unknown if chaosd was down while a label moved, or while the Lease changed hands several
times. It is also unknown if the Lease can't be read, or went to a holder outside the workload.

The victim may have been evicted, crashed (its container was killed) or frozen (paused, and later
*thawed*). After the last two, it may itself lead again.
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
_CLOCK_SKEW = timedelta(seconds=2)
"""How far the clock of a Lease's holder may be from chaosd's."""
_ROUNDING = timedelta(seconds=1)
"""A container's start is rounded down, so its predecessor may have renewed in the same second."""
_NOT_WATCHED = "chaosd was not watching at that moment"


class Reading(Struct, frozen=True):
    """A workload's pods at one moment, with its Lease if it has one."""

    at: datetime
    pods: Sequence[Pod]
    lease: Lease | None = None


class Memory(Struct, frozen=True):
    """What this process remembers of its earlier readings of one failover."""

    read_at: datetime | None = None
    """When it took the last reading."""
    kept_until: datetime | None = None
    """When the victim last renewed or released its Lease."""
    returned_at: datetime | None = None
    """Since when the crashed victim has been Ready again with the leader's labels."""
    was_unlabelled: bool = False
    """Whether the victim was seen without the leader's labels."""


def unmeasured(role: Role, why: str | None) -> Failover:
    """Return the record of a failover without a time, and ``why`` it has none."""
    return Failover(lease=role.lease_seconds, tolerance=role.tolerance, why=why)


def follow_failover(
    intent: Intent, role: Role, memory: Memory, reading: Reading
) -> Failover | Memory:
    """Return the result of a leader's kill once it is final, or else what to remember."""
    killed_at = _find_kill_time(intent, reading.pods)
    if killed_at is None:
        return unmeasured(role, "chaosd did not see when the leader was killed")
    timer = _Timer(intent, role, memory, reading, killed_at)
    failover = timer.follow_lease() if role.lease else timer.follow_labels()
    if failover:
        return failover
    return Memory(reading.at, timer.kept_until, timer.returned_at, timer.was_unlabelled)


def _find_kill_time(intent: Intent, pods: Sequence[Pod]) -> datetime | None:
    """Return when the kill took effect; None if that is unknown."""
    victim = intent.victim
    if intent.freeze:
        return intent.freeze.frozen_at
    # An eviction is sent as soon as the kill is reserved in the ledger.
    if not victim.container:
        return intent.reserved_at
    # A crash is done by a helper pod, which takes seconds to start. The container's status says
    # when it ended. That must lie between the reservation and the time when chaosd learned of it.
    settled_at = intent.settled_at
    statuses = [status for pod in pods if pod.uid == victim.uid for status in pod.statuses]
    for status in statuses:
        for end in (status.state.terminated, status.last_state.terminated):
            if end and end.container_id == victim.identity and end.finished_at:
                return min(max(end.finished_at, intent.reserved_at), settled_at or end.finished_at)
    # Without that status, the time when chaosd learned of it will do, unless that was late.
    if settled_at and settled_at <= intent.reserved_at + GRACE:
        return settled_at
    return None


class _Timer:
    """Looks for the new leader in one reading, and updates what is remembered for the next.

    A method that returns None means that there is more to wait for.
    """

    def __init__(
        self, intent: Intent, role: Role, memory: Memory, reading: Reading, killed_at: datetime
    ) -> None:
        self._intent = intent
        self._role = role
        self._reading = reading
        self._killed_at = killed_at
        # Only while chaosd reads without a gap is a reading's time also that of a change in it.
        self._is_watching = reading.at - (memory.read_at or killed_at) <= _MAX_GAP
        self._changed_at = reading.at if self._is_watching else None
        self._is_overdue = reading.at > intent.recover_by
        self._thawed_at = intent.freeze.thawed_at if intent.freeze else None
        self.kept_until = memory.kept_until
        self.returned_at = memory.returned_at
        self.was_unlabelled = memory.was_unlabelled

    def follow_lease(self) -> Failover | None:
        """Look for the leader of a workload that elects it by a Lease."""
        role = self._role
        lease = self._reading.lease
        if lease is None:
            return unmeasured(role, f"Lease {role.lease} is gone") if self._is_overdue else None
        pod = Holders(self._reading.pods).of(lease)
        # The usual case: the Lease has a new holder.
        if lease.holder not in (None, role.holder):
            if pod is None:
                holder = describe_stranger(role.lease or "", lease)
                return unmeasured(role, f"its Lease went to {holder}, which is not one of its pods")
            return self._time_new_holder(lease, pod, lease.spec.acquire_time)
        # From here on, the Lease is free, or still has the victim's identity.
        renewed = lease.renewed or self._killed_at
        if pod and self._is_restarted(pod) and renewed >= pod.started + _ROUNDING:
            # Under the same identity, a restarted pod may simply go on renewing the old term.
            acquired = lease.spec.acquire_time
            is_new_term = acquired is not None and acquired >= pod.started
            return self._time_new_holder(lease, pod, acquired if is_new_term else None)
        if self._count_new_terms(lease):
            return unmeasured(role, f"another pod led for a while, and {_NOT_WATCHED}")
        if pod and self._is_after_thaw(renewed):
            return self._time_thawed_victim(pod, renewed)
        # The victim may still lead, as during its preStop hook. That time isn't held against it.
        self.kept_until = renewed
        if self._is_overdue and lease.is_current(self._reading.at):
            return unmeasured(role, "the victim still renewed its Lease at the deadline")
        return self._give_up_if_overdue()

    def follow_labels(self) -> Failover | None:
        """Look for the leader of a workload that marks it by labels on its pod."""
        try:
            selector = Selector.parse(self._role.labels or "")
        except ValueError:
            return unmeasured(self._role, "the ledger has no valid labels for the leader")
        pods = self._reading.pods
        victim_uid = self._intent.victim.uid
        if any(pod.uid == victim_uid and not selector.matches(pod.labels) for pod in pods):
            self.was_unlabelled = True
        serving = [pod for pod in pods if pod.ready and not pod.deleting]
        leaders = [pod for pod in serving if selector.matches(pod.labels)]
        # The victim comes last, because its labels may be left over from before the kill.
        for pod in sorted(leaders, key=lambda pod: pod.uid == victim_uid):
            if pod.uid != victim_uid:
                return self._record_leader(pod, self._changed_at)
            if self._is_restarted(pod):
                return self._time_restarted_victim(pod)
            if self._thawed_at:
                return self._time_thawed_victim(pod, self._reading.at)
        self.returned_at = None
        return self._give_up_if_overdue()

    def _time_new_holder(self, lease: Lease, pod: Pod, acquired_at: datetime | None) -> Failover:
        """Return the result when ``pod`` holds the Lease, which says since when it does."""
        role = self._role
        terms = self._count_new_terms(lease)
        # The Lease only has the time of its last change, but the first one ended the outage.
        if not self._is_watching and (terms or 0) > 1:
            return unmeasured(role, f"the leader changed {terms} times between two readings")
        earliest, latest = self._killed_at - _CLOCK_SKEW, self._reading.at + _CLOCK_SKEW
        if acquired_at and self._intent.reserved_at <= acquired_at < earliest:
            return unmeasured(role, f"{pod.name} had taken over before the kill took effect")
        # The holder wrote that time by its own clock. If it can't be true, use chaosd's.
        if acquired_at is None or not earliest <= acquired_at <= latest:
            acquired_at = self._changed_at
        failover = self._record_leader(pod, acquired_at)
        # A failover that seems late blames nobody if there may have been a leader unseen: an
        # evicted one may have led until its preStop hook ended, and some Leases count no terms.
        may_have_led = terms is None or not self._intent.victim.container
        is_late = (failover.seconds or 0) - failover.kept > failover_limit(failover)
        if is_late and may_have_led and not self._is_watching:
            return replace(failover, why="chaosd did not see until when the victim led")
        return failover

    def _time_restarted_victim(self, pod: Pod) -> Failover | None:
        """Return the result when the crashed victim is Ready again, with the leader's labels."""
        now = self._reading.at
        # A pod keeps its labels through a crash, so they count only if it lost them in between.
        if self.was_unlabelled:
            return self._record_leader(pod, self._changed_at)
        if self.returned_at is None and not self._is_watching:
            return self._record_leader(pod, None)
        # All that is known is since when it is Ready. Another pod may still take over, so wait
        # for as long as a failover may take.
        self.returned_at = self.returned_at or now
        failover = replace(self._record_leader(pod, self.returned_at), is_label_stale=True)
        has_stayed = self._seconds_until(now) >= failover_limit(failover)
        return failover if has_stayed or self._is_overdue else None

    def _time_thawed_victim(self, pod: Pod, resumed_at: datetime) -> Failover:
        """Return the result when the thawed leader went on, so that no other pod took over."""
        failover = self._record_leader(pod, resumed_at if self._is_watching else None)
        if failover.seconds is None or failover.seconds - failover.kept > failover_limit(failover):
            return failover
        # The freeze ended before another pod had to take over, so it tested no failover.
        return unmeasured(self._role, KEPT_ROLE)

    def _give_up_if_overdue(self) -> Failover | None:
        """Return the result of a workload that has no new leader, once its deadline has passed."""
        if not self._is_overdue:
            return None
        # A label may have come and gone while chaosd wasn't watching.
        if not (self._is_watching or self._role.lease):
            return unmeasured(self._role, _NOT_WATCHED)
        return replace(
            unmeasured(self._role, None),
            leaderless=self._seconds_until(self._reading.at),
            kept=self._seconds_until(self.kept_until),
        )

    def _record_leader(self, pod: Pod, since: datetime | None) -> Failover:
        """Return the record of a failover to ``pod``. Without ``since``, it has no time."""
        seconds = None if since is None else self._seconds_until(since)
        return replace(
            unmeasured(self._role, _NOT_WATCHED if since is None else None),
            seconds=seconds,
            successor=pod.name,
            is_victim=pod.name == self._intent.victim.name,
            kept=min(self._seconds_until(self.kept_until), seconds or 0.0),
        )

    def _is_restarted(self, pod: Pod) -> bool:
        """Whether ``pod`` is the victim with a new container, or replaced a victim that is gone."""
        victim = self._intent.victim
        if pod.uid != victim.uid:
            return all(other.uid != victim.uid for other in self._reading.pods)
        return pod.running_id(victim.container) not in ("", victim.identity)

    def _is_after_thaw(self, renewed: datetime) -> bool:
        """Whether the victim renewed its Lease after a freeze had ended."""
        if self._thawed_at:
            return renewed >= self._thawed_at - _CLOCK_SKEW
        # The ledger may not know of the thaw yet. A renewal after a whole term of silence shows it.
        pause = self._seconds_until(renewed) - self._seconds_until(self.kept_until)
        was_silent = self._is_watching and pause > (self._role.lease_seconds or 0)
        return self._intent.freeze is not None and was_silent

    def _count_new_terms(self, lease: Lease) -> int | None:
        """Return how often the Lease changed hands since the kill; None if it counts no terms."""
        before = self._role.transitions
        now = lease.spec.lease_transitions
        return None if before is None or now is None else now - before

    def _seconds_until(self, at: datetime | None) -> float:
        """Return the seconds from the kill to ``at``; 0 if that is earlier, or None."""
        return round(max(0.0, (at - self._killed_at).total_seconds()), 1) if at else 0.0
