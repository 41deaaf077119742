"""Measure what follows a kill besides its recovery: the failover, and who else was hurt.

This runs on a thread of its own, so a slow read delays no kill, verdict or undo.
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
    Calm,
    Snapshot,
    Victims,
    compare,
    find_calm,
    read_after,
    read_before,
    with_owners,
)
from chaosd.measure.aftermath.failover import Reading, Watched, follow_failover, unmeasured
from chaosd.measure.traffic.bystanders import BystanderTraffic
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
        traffic: BystanderTraffic | None = None,
    ) -> None:
        self._traffic = traffic
        self._context = context
        self._reads = reads
        self._start = start
        self._before: dict[str, tuple[Intent, Snapshot]] = {}  # other threads add to it
        self._watched: dict[str, Watched] = {}
        # Results are kept until the ledger has them, because a write may fail.
        self._failovers: dict[str, Failover] = {}
        self._bystanders: dict[str, Bystanders] = {}
        self._calm: dict[str, dict[WorkloadKey, Calm]] = {}

    def begin(self, intent: Intent) -> None:
        """Start the first read of other workloads, right before the kill. Returns at once."""
        if configuration := self._context.loaded.configuration:
            self._start(partial(self._read_before, configuration, intent))

    def _read_before(self, configuration: Configuration, intent: Intent) -> None:
        snapshot = read_before(self._reads, configuration, intent, self._context.clock.now)
        self._before[intent.id] = (intent, snapshot)

    def step(self) -> datetime:
        """Measure what is due, and write it to the ledger. Returns when to run again."""
        context = self._context
        current = context.current
        if current is None or not context.leading or context.clock.doubt():
            return context.after(_IDLE_POLL_SECONDS)
        ledger = current.ledger
        now = context.clock.now()
        kills = [
            intent
            for intent in ledger.all_intents()
            if intent.result is Result.KILLED and not intent.is_abridged
        ]
        self._follow_failovers(kills)
        self._compare_bystanders(kills, ledger, now)
        self._count_requests(kills)
        self._end_first_reads(ledger, now)
        return context.after(_BUSY_POLL_SECONDS if self._watched else _IDLE_POLL_SECONDS)

    def _follow_failovers(self, kills: list[Intent]) -> None:
        watched = {}
        results = {}
        for intent in kills:
            role = intent.role
            if role is None or not role.is_leader or intent.shown.failover:
                continue
            state = self._failovers.get(intent.id) or self._read_failover(intent, role)
            if isinstance(state, Watched):
                watched[intent.id] = state
            else:
                results[intent.id] = state
                self._context.showed(intent.id, Shown(failover=state))
        self._watched = watched
        self._failovers = results

    def _read_failover(self, intent: Intent, role: Role) -> Failover | Watched:
        clock = self._context.clock
        watched = self._watched.get(intent.id, Watched())
        try:
            # The Lease first: its holder is then among the pods.
            namespace = intent.victim.namespace
            lease = read_lease(self._reads, namespace, role.lease) if role.lease else None
            pods = self._read_pods(intent)
        except CallFailed as error:
            if clock.now() <= intent.recover_by:
                return watched
            return unmeasured(role, clipped(failed_call_reason(error).detail, 200))
        if isinstance(pods, Reason):
            return unmeasured(role, pods.detail)
        reading = Reading(clock.now(), pods, lease)
        return follow_failover(intent, role, watched, reading)

    def _read_pods(self, intent: Intent) -> Sequence[Pod] | Reason:
        """The pods that may lead, or why they are unknown."""
        key = WorkloadKey.parse(intent.workload)
        if intent.target is TargetKind.CONTROL_PLANE:
            return read_instance_pods(self._reads, key.name)
        drawn = read_workload(self._reads, key)
        if drawn is None or ended_reason(drawn.workload, drawn.workload.desired):
            return Reason(Code.GONE, "the workload no longer runs")
        siblings = read_siblings(self._reads, drawn)
        return siblings if isinstance(siblings, Reason) else pods_of(drawn, *siblings)

    def _compare_bystanders(self, kills: list[Intent], ledger: Ledger, now: datetime) -> None:
        results = {}
        for intent in kills:
            if intent.shown.bystanders or now > intent.recover_by + PROBED:
                continue  # by then, the history may have copied the intent
            due = min(intent.verdict_at or intent.recover_by, intent.recover_by) + SETTLE
            if now >= due:
                result = self._bystanders.get(intent.id) or self._compare(intent, ledger, due)
                results[intent.id] = result
                self._context.showed(intent.id, Shown(bystanders=result))
        self._bystanders = results

    def _compare(self, intent: Intent, ledger: Ledger, due: datetime) -> Bystanders:
        clock = self._context.clock
        _, before = self._before.pop(intent.id, (None, None))
        if before is None:
            return Bystanders(why="chaosd restarted, or could not read them before the kill")
        after = read_after(self._reads, before)
        if clock.now() > due + _MAX_DELAY:
            return Bystanders(why="chaosd could not read them again in time")
        victims = Victims.around(intent, ledger.all_intents())
        result = compare(before, after, victims, intent.reserved_at, clock.now())
        if result.watched and not intent.placebo:
            self._calm[intent.id] = find_calm(before, victims, intent.reserved_at)
        return with_owners(self._reads, result)

    def _count_requests(self, kills: list[Intent]) -> None:
        """Real traffic is added to the comparison, so it waits until the ledger has that."""
        for intent in kills:
            if self._traffic and intent.shown.bystanders and intent.id in self._calm:
                self._traffic.count_bystanders(intent, self._calm[intent.id])
        self._calm = {key: calm for key, calm in self._calm.items() if key in self._bystanders}

    def _end_first_reads(self, ledger: Ledger, now: datetime) -> None:
        """Compare for the placebo runs that are over, and forget the reads that no kill needs."""
        for intent, _ in list(self._before.values()):
            due = intent.reserved_at + timedelta(seconds=intent.placebo) + SETTLE
            if intent.placebo and now >= due:
                doing = Operation("count placebo run", intent.id)
                result = self._compare(intent, ledger, due)
                self._context.try_change(doing, partial(_with_placebo, result))
            elif now > intent.recover_by + PROBED:
                del self._before[intent.id]


def _with_placebo(bystanders: Bystanders, ledger: Ledger) -> Ledger:
    cascades = count_placebo(ledger.placebos.cascades, bystanders)
    return replace(ledger, placebos=replace(ledger.placebos, cascades=cascades))
