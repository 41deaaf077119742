"""Follows each kill to measure two things besides its recovery, and stores them in its record.

- If the victim was a workload's leader, the *failover*: how long it took until a pod led again.
- The *bystanders*: other workloads whose pods restarted or lost readiness. Their pods are read as
  the kill begins, and again 30 s after its *verdict* (recovered in time, or not).

:meth:`Aftermath.begin` is called right before a kill, and :meth:`Aftermath.step` every few seconds.
A step finds its work in the *ledger*, the ConfigMap that has a record (an *intent*) of each kill.
It runs on a thread of its own, so a slow read delays no kill, verdict or undo.

A *placebo run* kills nothing. Its bystanders are compared too, to show how often chance alone would
blame one.
"""

from collections.abc import Callable, Sequence
from datetime import datetime, timedelta
from functools import partial

from msgspec.structs import replace

from chaosd.api_client.cluster import ClusterClient
from chaosd.calls import CallFailed
from chaosd.config.model import Configuration, TargetKind
from chaosd.evidence.cascades import count_placebo
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.pods import Pod
from chaosd.kill.context import Context
from chaosd.kill.executor import failed_call_reason
from chaosd.kill.log_events import Operation
from chaosd.ledger.action_state import Role
from chaosd.ledger.ledger import PROBED, Intent, Ledger, Result
from chaosd.ledger.shown import Bystanders, Failover, Shown
from chaosd.measure.aftermath.bystanders import (
    Snapshot,
    Victims,
    compare,
    read_after,
    read_before,
    with_owners,
)
from chaosd.measure.aftermath.failover import Memory, Reading, follow_failover, unmeasured
from chaosd.reasons import Code, Reason
from chaosd.text import clipped
from chaosd.victims.control_plane.instances import read_instance_pods
from chaosd.victims.eligibility import ended_reason
from chaosd.victims.pod.roles import read_lease
from chaosd.victims.pod.siblings import pods_of, read_siblings
from chaosd.victims.workloads import read_workload

SETTLE = timedelta(seconds=30)
"""How long after the verdict other workloads are read again. Their probes fail with a delay."""
_BUSY_POLL_SECONDS = 1.0
"""The time between two steps while a failover is being timed."""
_IDLE_POLL_SECONDS = 3.0
_MAX_DELAY = timedelta(minutes=1)
"""A second read that is later than this would show other trouble too."""


class Aftermath:
    """Follows the kills in the ledger. ``start`` runs something on a thread of its own."""

    def __init__(
        self,
        context: Context,
        reads: ClusterClient,
        start: Callable[[Callable[[], None]], None],
    ) -> None:
        self._context = context
        self._reads = reads
        self._start = start
        # All of these are by the intent's id. Other threads add to the first.
        self._first_reads: dict[str, tuple[Intent, Snapshot]] = {}
        self._open_failovers: dict[str, Memory] = {}
        # Results are kept until the ledger has them, because a write may fail.
        self._unstored_failovers: dict[str, Failover] = {}
        self._unstored_bystanders: dict[str, Bystanders] = {}

    def begin(self, intent: Intent) -> None:
        """Start the first read of other workloads, right before the kill. Returns at once."""
        if configuration := self._context.loaded.configuration:
            self._start(partial(self._read_before, configuration, intent))

    def _read_before(self, configuration: Configuration, intent: Intent) -> None:
        snapshot = read_before(self._reads, configuration, intent, self._context.clock.now)
        self._first_reads[intent.id] = (intent, snapshot)

    def step(self) -> datetime:
        """Measure what is due, and write it to the ledger. Returns when to run again."""
        context = self._context
        current = context.current
        # Only the chaosd process that leads may write, and times need a clock that can be trusted.
        if current is None or not context.leading or context.clock.doubt():
            return context.after(_IDLE_POLL_SECONDS)
        ledger = current.ledger
        now = context.clock.now()
        # An abridged intent has lost its measurements, because the ledger was full.
        kills = [
            intent
            for intent in ledger.all_intents()
            if intent.result is Result.KILLED and not intent.is_abridged
        ]
        self._follow_failovers(kills)
        self._compare_bystanders(kills, ledger, now)
        self._end_first_reads(ledger, now)
        return context.after(_BUSY_POLL_SECONDS if self._open_failovers else _IDLE_POLL_SECONDS)

    def _follow_failovers(self, kills: list[Intent]) -> None:
        """Take one more reading of each failover that isn't stored, and store those that ended."""
        still_open = {}
        ended = {}
        for intent in kills:
            role = intent.role
            if role is None or not role.is_leader or intent.shown.failover:
                continue
            state = self._unstored_failovers.get(intent.id) or self._read_failover(intent, role)
            if isinstance(state, Memory):
                still_open[intent.id] = state
            else:
                ended[intent.id] = state
                self._context.showed(intent.id, Shown(failover=state))
        self._open_failovers = still_open
        self._unstored_failovers = ended

    def _read_failover(self, intent: Intent, role: Role) -> Failover | Memory:
        """Read who leads. Returns the final result, or else what to remember for the next step."""
        clock = self._context.clock
        memory = self._open_failovers.get(intent.id, Memory())
        try:
            # The Lease is read first, so that its holder is among the pods.
            namespace = intent.victim.namespace
            lease = read_lease(self._reads, namespace, role.lease) if role.lease else None
            pods = self._read_pods(intent)
        except CallFailed as error:
            # Until the kill's deadline, the next step tries again.
            if clock.now() <= intent.recover_by:
                return memory
            return unmeasured(role, clipped(failed_call_reason(error).detail, 200))
        if isinstance(pods, Reason):
            return unmeasured(role, pods.detail)
        return follow_failover(intent, role, memory, Reading(clock.now(), pods, lease))

    def _read_pods(self, intent: Intent) -> Sequence[Pod] | Reason:
        """Return the pods that may lead, or why they are unknown. Raises CallFailed."""
        key = WorkloadKey.parse(intent.workload)
        if intent.target is TargetKind.CONTROL_PLANE:
            return read_instance_pods(self._reads, key.name)
        members = read_workload(self._reads, key)
        if members is None or ended_reason(members.workload, members.workload.desired):
            return Reason(Code.GONE, "the workload no longer runs")
        siblings = read_siblings(self._reads, members)
        return siblings if isinstance(siblings, Reason) else pods_of(members, *siblings)

    def _compare_bystanders(self, kills: list[Intent], ledger: Ledger, now: datetime) -> None:
        """Compare the other workloads of each kill for which that is due, and store the result."""
        results = {}
        for intent in kills:
            # PROBED after its deadline, the intent may have been copied to the history already.
            if intent.shown.bystanders or now > intent.recover_by + PROBED:
                continue
            due = min(intent.verdict_at or intent.recover_by, intent.recover_by) + SETTLE
            if now >= due:
                result = self._unstored_bystanders.get(intent.id)
                results[intent.id] = result or self._compare(intent, ledger, due)
                self._context.showed(intent.id, Shown(bystanders=results[intent.id]))
        self._unstored_bystanders = results

    def _compare(self, intent: Intent, ledger: Ledger, due: datetime) -> Bystanders:
        """Read the other workloads again, and compare them with the first read, which is spent."""
        clock = self._context.clock
        _, before = self._first_reads.pop(intent.id, (None, None))
        if before is None:
            return Bystanders(why="chaosd restarted, or could not read them before the kill")
        after = read_after(self._reads, before)
        if clock.now() > due + _MAX_DELAY:
            return Bystanders(why="chaosd could not read them again in time")
        victims = Victims.around(intent, ledger.all_intents())
        bystanders = compare(before, after, victims, intent.reserved_at, clock.now())
        return with_owners(self._reads, bystanders)

    def _end_first_reads(self, ledger: Ledger, now: datetime) -> None:
        """Compare for the placebo runs that are over, and forget the reads that no kill needs."""
        for intent, _ in list(self._first_reads.values()):
            # `placebo` is the seconds after which such a run counts as recovered; 0 for a kill.
            due = intent.reserved_at + timedelta(seconds=intent.placebo) + SETTLE
            if intent.placebo and now >= due:
                operation = Operation("count placebo run", intent.id)
                bystanders = self._compare(intent, ledger, due)
                self._context.try_change(operation, partial(_with_placebo, bystanders))
            elif now > intent.recover_by + PROBED:
                del self._first_reads[intent.id]


def _with_placebo(bystanders: Bystanders, ledger: Ledger) -> Ledger:
    """Add the bystanders of a placebo run to the ledger's totals."""
    cascades = count_placebo(ledger.placebos.cascades, bystanders)
    return replace(ledger, placebos=replace(ledger.placebos, cascades=cascades))
