"""Note what somebody else does to the workloads of a kill: a rollout, a scale-down, a deletion.

A sampler that sends traffic reads its workload about once a second, for the owner's consent. Those
reads are compared here, so that most kills need no more requests. All times are on the boot clock.
:mod:`chaosd.evidence.interference` decides what the changes mean.
"""

from collections.abc import Container, Iterable, Iterator
from contextlib import suppress
from functools import partial
from threading import Lock

from msgspec.structs import replace

from chaosd.actions import facts_of_step
from chaosd.api_client.clock import ServerClock
from chaosd.calls import CallFailed
from chaosd.history.revision import release_of
from chaosd.k8s.meta import NODE
from chaosd.k8s.pods import Pod
from chaosd.k8s.workloads import Workload
from chaosd.kill.measurement_plan import Consent, MeasurementPlan, Subject
from chaosd.ledger.changes import Change, ChangeKind
from chaosd.ledger.ledger import Intent, Step, StepState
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

    The pods on the node ``emptied``, by a full drain, are expected to go, whoever deletes them.
    """

    def __init__(self, first: Consent, at: float, emptied: str | None = None) -> None:
        self.read_at = at
        """When the last read began."""
        self._emptied = emptied
        self._workload = first.workload
        self._pods = _staying(first.pods)
        self._old = frozenset(pod.uid for pod in first.pods)
        self._changes: dict[ChangeKind, Change] = {}
        self._deletions: dict[str, Change] = {}  # by UID, including chaosd's own
        self._ready_at: dict[str, float] = {}  # of new pods, by UID
        self._was_new_pod_tested = False
        self._edited: tuple[float, float] | None = None  # when a Deployment's spec last changed

    def note(self, read: Consent, began: float, ended: float) -> None:
        """Add a read. One that another thread has overtaken is ignored."""
        if began < self.read_at:
            return
        if self._workload:
            self._note_object(self._workload, read.workload, (self.read_at, ended))
        undeleted = {pod.uid for pod in read.pods if not pod.deleting}
        for uid, pod in self._pods.items():
            is_gone = uid not in undeleted and pod.node != self._emptied
            if is_gone and len(self._deletions) < _MAX_DELETIONS:
                self._deletions[uid] = Change(ChangeKind.POD_DELETED, self.read_at, ended, pod.name)
        self._workload = read.workload or self._workload
        self._pods = _staying(read.pods)
        self._ready_at = {
            uid: self._ready_at.get(uid, ended)
            for uid, pod in self._pods.items()
            if pod.ready and uid not in self._old
        }
        longest = began - min(self._ready_at.values(), default=began)
        self._was_new_pod_tested |= longest >= _TESTED_SECONDS
        self.read_at = began

    def _note_object(
        self, before: Workload, now: Workload | None, span: tuple[float, float]
    ) -> None:
        if now and now.kind == "Deployment" and now.generation != before.generation:
            self._edited = span
        for kind in _compare(before, now):
            # With Recreate, a new template may show only once all old pods have stopped.
            edited = self._edited if kind is ChangeKind.ROLLOUT else None
            self._changes.setdefault(kind, Change(kind, *(edited or span)))

    def changes(self, own: Container[str], zero: float, *, evicts: bool) -> tuple[Change, ...]:
        """List the first change of each kind, in seconds since ``zero``.

        ``own`` has the UIDs of chaosd's victims. If it ``evicts`` them, a new pod is due.
        """
        has_new_pod = self._was_new_pod_tested or bool(self._ready_at)
        changes = dict(self._changes)
        if evicts and not has_new_pod and (scaled := changes.get(ChangeKind.SCALED_DOWN)):
            changes[scaled.kind] = replace(scaled, took_replacement=True)
        deletions = [change for uid, change in self._deletions.items() if uid not in own]
        return tuple(
            replace(change, after=round(change.after - zero, 1), by=round(change.by - zero, 1))
            for change in (*changes.values(), *deletions[:1])
        )


def _staying(pods: Iterable[Pod]) -> dict[str, Pod]:
    return {pod.uid: pod for pod in pods if not (pod.deleting or pod.finished)}


def _compare(before: Workload, now: Workload | None) -> Iterator[ChangeKind]:
    """Yield what was done to a workload's own object between two reads."""
    if now is None:
        if before.kind:  # a bare pod or a custom kind can't be found without its pods
            yield ChangeKind.DELETED
        return
    if before.uid and now.uid and before.uid != now.uid:
        yield ChangeKind.RECREATED
        return
    releases = {release_of(before), release_of(now)} - {""}
    if len(releases) > 1 or (_has_old_pods(now) and not _has_old_pods(before)):
        yield ChangeKind.ROLLOUT
    # Without a new generation, a Job is nearly done, or a DaemonSet has lost a tainted node.
    wants_fewer = now.desired is not None and now.desired < (before.desired or 0)
    if wants_fewer and now.generation != before.generation:
        yield ChangeKind.SCALED_DOWN


def _has_old_pods(workload: Workload) -> bool:
    """Whether a rollout is under way. With ``Recreate``, the release changes only at its end.

    A StatefulSet's counts look the same while any of its pods is terminating.
    """
    if workload.kind == "Deployment":
        return workload.counts.rolling_out
    return any(reason.code is Code.ROLLOUT for reason in workload.against)


class ChangeWatch:
    """Keeps a :class:`ChangeLog` for each workload of a kill. Samplers must use its ``plan``."""

    def __init__(self, plan: MeasurementPlan, clock: ServerClock) -> None:
        self._clock = clock
        self._began = self._polled_at = clock.boot()
        self._took = 0.0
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
        began = self._clock.boot()
        consent = subject.read_consent()
        with self._lock:
            self._took = self._clock.boot() - began
            self._logs[subject.workload].note(consent, began, began + self._took)
        return consent

    def note_steps(self, intents: Iterable[Intent]) -> None:
        """Remember which pods chaosd itself has taken."""
        self._steps |= {(each.id, step.number): step for each in intents for step in each.steps}

    def poll(self, intent: Intent) -> None:
        """Read one of the workloads that were hit, if no sampler has read it for a while."""
        now = self._clock.boot()
        pause = max(_MIN_PAUSE, _PAUSE_PER_READ * self._took, _BACKOFF_SHARE * (now - self._began))
        if now >= self._polled_at + pause and (unread := self._unread(intent, now - pause)):
            with suppress(CallFailed):
                unread[0].read_consent()
            self._polled_at = self._clock.boot()

    def catch_up(self, intent: Intent) -> None:
        """Read each workload that was hit, unless that was just done."""
        for subject in self._unread(intent, self._clock.boot() - _MIN_PAUSE / 2):
            with suppress(CallFailed):
                subject.read_consent()

    def _unread(self, intent: Intent, since: float) -> list[Subject]:
        """List the workloads that were hit and not read ``since``, the longest ago first."""
        unread = (each for each in self._hit(intent) if self._logs[each.workload].read_at < since)
        return sorted(unread, key=lambda subject: self._logs[subject.workload].read_at)

    def _hit(self, intent: Intent) -> list[Subject]:
        names = {intent.workload, *intent.taken}
        return [subject for subject in self.plan.subjects if str(subject.workload) in names]

    def changes(self, intent: Intent) -> dict[str, tuple[Change, ...]]:
        """Return what others have done so far to each workload that was hit."""
        in_vain = (StepState.REFUSED, StepState.FAILED)
        own = {
            step.victim.uid
            for (intent_id, _), step in self._steps.items()
            # The victim of an earlier crash or freeze lives on, and anybody may delete it.
            if intent_id == intent.id or facts_of_step(step.action).removes_pod
            if step.state not in in_vain
        }
        evicts = any(
            facts_of_step(step.action).removes_pod
            for (intent_id, _), step in self._steps.items()
            if intent_id == intent.id and step.victim.kind == "Pod"
        )
        zero = to_boot(self._clock, intent.reserved_at)
        with self._lock:
            return {
                str(subject.workload): changes
                for subject in self._hit(intent)
                if (changes := self._logs[subject.workload].changes(own, zero, evicts=evicts))
            }
