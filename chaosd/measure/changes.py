"""Notes what somebody else does to a workload during a kill: a rollout, scale-down or deletion.

Such a change can cause failures that the kill would be blamed for. A sampler that sends traffic
reads its workload and pods about once a second anyway, to see that the owner still consents. Each
such read (a ``Consent``) is compared with the one before, so most kills need no more requests. The
changes are stored with the kill's measurements, and :mod:`chaosd.evidence.interference` decides
what they mean. Times are on the boot clock: seconds that never jump.
"""

from collections.abc import Container, Iterable, Iterator
from contextlib import suppress
from functools import partial
from threading import Lock

from msgspec.structs import replace

from chaosd.actions import facts_of_step
from chaosd.api_client.clock import ServerClock
from chaosd.calls import CallFailed
from chaosd.history.revision import has_new_release, release_of
from chaosd.k8s.meta import NODE
from chaosd.k8s.pods import Pod
from chaosd.k8s.workloads import Workload
from chaosd.kill.measurement_plan import Consent, MeasurementPlan, Subject
from chaosd.ledger.changes import Change, ChangeKind
from chaosd.ledger.ledger import Intent, Revision, Step, StepState
from chaosd.measure.timing import to_boot
from chaosd.reasons import Code

_MIN_PAUSE = 3.0
"""Seconds between two extra reads, for all workloads of a kill together."""
_PAUSE_PER_READ = 10  # times its duration, to spare a slow API server
_BACKOFF_SHARE = 0.1  # of the time since the measurement began
_TESTED_SECONDS = 4.0
"""A new pod that was Ready for this long has shown whether it serves."""
_MAX_DELETIONS = 5000
"""A tenant can replace pods without end."""


class ChangeLog:
    """Compares each read of one workload with the one before. It does no I/O.

    ``first`` is the read from when the victim was chosen, and counts as made ``at`` that time.
    ``emptied`` names a node under a full drain: its pods are expected to go, whoever deletes them.
    """

    def __init__(self, first: Consent, at: float, emptied: str | None = None) -> None:
        self.read_at = at
        """When the last read began."""
        self._emptied = emptied
        self._workload = first.workload
        self._pods = _index_staying_pods(first.pods)
        self._old_uids = frozenset(pod.uid for pod in first.pods)
        self._changes: dict[ChangeKind, Change] = {}
        self._deletions: dict[str, Change] = {}  # by UID, including chaosd's own
        self._ready_at: dict[str, float] = {}  # of new pods, by UID
        self._was_new_pod_tested = False
        # Between which times a Deployment's spec last changed.
        self._edited_between: tuple[float, float] | None = None

    def note(self, read: Consent, began: float, ended: float) -> None:
        """Compare a read of the workload, which lasted from ``began`` to ``ended``."""
        # Another thread has already added a newer read.
        if began < self.read_at:
            return
        if self._workload:
            self._note_workload(self._workload, read.workload, (self.read_at, ended))
        undeleted = {pod.uid for pod in read.pods if not pod.deleting}
        for uid, pod in self._pods.items():
            is_gone = uid not in undeleted and pod.node != self._emptied
            if is_gone and len(self._deletions) < _MAX_DELETIONS:
                self._deletions[uid] = Change(ChangeKind.POD_DELETED, self.read_at, ended, pod.name)
        self._workload = read.workload or self._workload
        self._pods = _index_staying_pods(read.pods)
        self._ready_at = {
            uid: self._ready_at.get(uid, ended)
            for uid, pod in self._pods.items()
            if pod.ready and uid not in self._old_uids
        }
        longest_ready_seconds = began - min(self._ready_at.values(), default=began)
        self._was_new_pod_tested |= longest_ready_seconds >= _TESTED_SECONDS
        self.read_at = began

    def _note_workload(
        self, before: Workload, now: Workload | None, span: tuple[float, float]
    ) -> None:
        """Note the changes of the workload's own object, which came in the time ``span``."""
        if now and now.kind == "Deployment" and now.generation != before.generation:
            self._edited_between = span
        for kind in _find_workload_changes(before, now):
            # With Recreate, a new template may show only once all old pods have stopped.
            edited = self._edited_between if kind is ChangeKind.ROLLOUT else None
            self._changes.setdefault(kind, Change(kind, *(edited or span)))

    def changes(self, own: Container[str], zero: float, *, evicts: bool) -> tuple[Change, ...]:
        """List the first change of each kind, with times in seconds since ``zero``.

        ``own`` has the UIDs of chaosd's victims, whose deletion is nobody else's doing. ``evicts``
        says that the kill removes a pod, so that a new one is due.
        """
        has_new_pod = self._was_new_pod_tested or bool(self._ready_at)
        changes = dict(self._changes)
        # The scale-down has left no new pod to test in place of the evicted one.
        if evicts and not has_new_pod and (scaled := changes.get(ChangeKind.SCALED_DOWN)):
            changes[scaled.kind] = replace(scaled, took_replacement=True)
        deletions = [change for uid, change in self._deletions.items() if uid not in own]
        return tuple(
            replace(change, after=round(change.after - zero, 1), by=round(change.by - zero, 1))
            for change in (*changes.values(), *deletions[:1])
        )


def _index_staying_pods(pods: Iterable[Pod]) -> dict[str, Pod]:
    """Return the pods that are neither terminating nor finished, by UID."""
    return {pod.uid: pod for pod in pods if not (pod.deleting or pod.finished)}


def _find_workload_changes(before: Workload, now: Workload | None) -> Iterator[ChangeKind]:
    """Yield what was done to a workload's own object between two reads."""
    if now is None:
        if before.kind:  # a bare pod or a custom kind can't be found without its pods
            yield ChangeKind.DELETED
        return
    if before.uid and now.uid and before.uid != now.uid:
        yield ChangeKind.RECREATED
        return
    # The hashes are left out: a rollout that was rolled back has replaced pods all the same.
    is_rolled_out = has_new_release(Revision(release_of(before)), Revision(release_of(now)))
    if is_rolled_out or (_has_old_pods(now) and not _has_old_pods(before)):
        yield ChangeKind.ROLLOUT
    # Without a new generation, a Job is nearly done, or a DaemonSet has lost a tainted node.
    wants_fewer = now.desired is not None and now.desired < (before.desired or 0)
    if wants_fewer and now.generation != before.generation:
        yield ChangeKind.SCALED_DOWN


def _has_old_pods(workload: Workload) -> bool:
    """Whether a workload is in a rollout. With ``Recreate``, the release shows it too late."""
    # Only a Deployment's counts tell. A StatefulSet's look the same while any of its pods is
    # terminating.
    if workload.kind == "Deployment":
        return workload.counts.rolling_out
    return any(reason.code is Code.ROLLOUT for reason in workload.against)


class ChangeWatch:
    """Keeps a :class:`ChangeLog` for each workload of a kill.

    Samplers must use its ``plan``: a copy of the given one, in which each read of a workload is
    also added to that workload's log.
    """

    def __init__(self, plan: MeasurementPlan, clock: ServerClock) -> None:
        self._clock = clock
        self._began = self._polled_at = clock.boot()
        self._read_seconds = 0.0
        self._lock = Lock()  # the front door is checked on a thread of its own
        self._steps: dict[tuple[str, int], Step] = {}  # a closed intent keeps only its last ones
        node = plan.victim.name if plan.victim.kind == NODE else None
        self._logs = {
            subject.workload: ChangeLog(
                subject.as_drawn, self._began, None if subject.is_only_victim else node
            )
            for subject in plan.subjects
        }
        subjects = (replace(each, read_consent=partial(self._read, each)) for each in plan.subjects)
        self.plan = replace(plan, subjects=tuple(subjects))

    def _read(self, subject: Subject) -> Consent:
        """Read a workload and its pods, and add the read to its log. Raises CallFailed."""
        began = self._clock.boot()
        consent = subject.read_consent()
        with self._lock:
            self._read_seconds = self._clock.boot() - began
            self._logs[subject.workload].note(consent, began, began + self._read_seconds)
        return consent

    def note_steps(self, intents: Iterable[Intent]) -> None:
        """Remember the steps of chaosd's own kills (``intents``), to know which pods it took."""
        self._steps |= {(kill.id, step.number): step for kill in intents for step in kill.steps}

    def poll(self, intent: Intent) -> None:
        """Read one of the workloads that were hit, if no sampler has read it for a while."""
        now = self._clock.boot()
        backoff = _BACKOFF_SHARE * (now - self._began)
        pause = max(_MIN_PAUSE, _PAUSE_PER_READ * self._read_seconds, backoff)
        if now >= self._polled_at + pause and (unread := self._list_unread(intent, now - pause)):
            with suppress(CallFailed):
                unread[0].read_consent()
            self._polled_at = self._clock.boot()

    def catch_up(self, intent: Intent) -> None:
        """Read each workload that the kill has hit, unless that was just done."""
        for subject in self._list_unread(intent, self._clock.boot() - _MIN_PAUSE / 2):
            with suppress(CallFailed):
                subject.read_consent()

    def _list_unread(self, intent: Intent, since: float) -> list[Subject]:
        """List the workloads that were hit and not read ``since``, the longest ago first."""
        unread = (hit for hit in self._list_hit(intent) if self._logs[hit.workload].read_at < since)
        return sorted(unread, key=lambda subject: self._logs[subject.workload].read_at)

    def _list_hit(self, intent: Intent) -> list[Subject]:
        """List the workloads of the plan that the kill has hit so far."""
        names = {intent.workload, *intent.taken}
        return [subject for subject in self.plan.subjects if str(subject.workload) in names]

    def changes(self, intent: Intent) -> dict[str, tuple[Change, ...]]:
        """Return what others have done so far to each workload that the kill has hit."""
        own_uids = set()
        evicts = False
        for (intent_id, _), step in self._steps.items():
            is_this_kill = intent_id == intent.id
            removes_pod = facts_of_step(step.action).removes_pod
            was_in_vain = step.state in (StepState.REFUSED, StepState.FAILED)
            # The victim of an earlier crash or freeze lives on, and anybody may delete it.
            if (is_this_kill or removes_pod) and not was_in_vain:
                own_uids.add(step.victim.uid)
            evicts |= is_this_kill and removes_pod and step.victim.kind == "Pod"
        zero = to_boot(self._clock, intent.reserved_at)
        with self._lock:
            by_workload = {
                str(hit.workload): self._logs[hit.workload].changes(own_uids, zero, evicts=evicts)
                for hit in self._list_hit(intent)
            }
        return {name: changes for name, changes in by_workload.items() if changes}
