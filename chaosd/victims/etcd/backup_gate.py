"""The gate that spares etcd members while their cluster's backups aren't good enough."""

from datetime import datetime
from typing import override

from msgspec.structs import replace

from chaosd.calls import CallFailed, NotSent
from chaosd.config.backup import RestoreDrill
from chaosd.config.model import ETCD, Configuration, EtcdCluster
from chaosd.http import Client
from chaosd.ledger.ledger import Intent
from chaosd.probes.backup_age import read_backup_age
from chaosd.reasons import Reasons
from chaosd.victims.etcd.backups import (
    BackupReading,
    BackupState,
    SnapshotCheck,
    backup_reasons,
    snapshot_reasons,
)
from chaosd.victims.etcd.drill.record import DrillRecord
from chaosd.victims.etcd.drill.status import DrillReading, judge_drill
from chaosd.victims.etcd.guard import Guarded, MemberGuard
from chaosd.victims.etcd.health import ClusterHealth
from chaosd.victims.target import Impact, Recovery


class BackupGate:
    """What this process knows about the backups of declared clusters. Threads may share it.

    Results are kept by the entire declaration: after a change they say nothing. ``is_remote``
    marks a command that runs outside chaosd's pod.
    """

    def __init__(self, drill: DrillRecord | None = None, *, is_remote: bool = False) -> None:
        self._is_remote = is_remote
        self._client = Client()
        self._drill = drill
        self.readings: dict[EtcdCluster, BackupReading] = {}
        self.checks: dict[EtcdCluster, SnapshotCheck] = {}
        self.is_in_daemon = False
        """The daemon refreshes both in the background, so that no kill waits for Prometheus or for
        a file system. A command reads the age when it needs it, and checks no snapshots."""

    def read_age(self, cluster: EtcdCluster, now: datetime) -> None:
        """Find out how old the cluster's newest backup is, and remember it."""
        if cluster.backup is None:
            return
        try:
            reading = BackupReading(now, read_backup_age(self._client, cluster.backup, now))
        except CallFailed as error:
            is_out_of_reach = self._is_remote and isinstance(error, NotSent)
            reading = BackupReading(now, error=str(error), is_out_of_reach=is_out_of_reach)
        self.readings[cluster] = reading

    def read_drill(self, now: datetime) -> DrillReading | None:
        """Read the result of the restore drill from the API server. Never raises."""
        return self._drill.read(now) if self._drill else None

    def find_drill_reasons(self, settings: RestoreDrill | None, now: datetime) -> Reasons:
        """Why the restore drill, as it stands now, allows no kill of a member or a node."""
        if settings is None or not settings.gate:
            return ()
        drill = judge_drill(settings, self.read_drill(now), now)
        return drill.reasons if drill else ()

    def get_state(self, cluster: EtcdCluster, now: datetime) -> BackupState:
        """What is known at this moment, without asking anybody."""
        reading = self.readings.get(cluster)
        return BackupState(cluster, reading and reading.as_of(now), self.checks.get(cluster))

    def find_reasons(
        self, cluster: EtcdCluster, now: datetime, *, snapshots: bool = True
    ) -> Reasons:
        """Why the cluster's backups don't allow taking a member down."""
        if not self.is_in_daemon and cluster not in self.readings:
            self.read_age(cluster, now)
        state = self.get_state(cluster, now)
        reasons = backup_reasons(cluster, state.reading)
        if self.is_in_daemon and snapshots:
            reasons += snapshot_reasons(cluster, state.check, now)
        return reasons

    def add_reasons(
        self, cluster: EtcdCluster, health: ClusterHealth, now: datetime, *, snapshots: bool = True
    ) -> ClusterHealth:
        """``health`` with those reasons too, for people. A recovery doesn't depend on them."""
        reasons = self.find_reasons(cluster, now, snapshots=snapshots)
        return replace(health, against=(*health.against, *reasons))


class BackupGuard(MemberGuard):
    """Adds the gate to the guard that knows which clusters an impact hits."""

    def __init__(self, guard: MemberGuard, gate: BackupGate) -> None:
        self._guard = guard
        self._gate = gate

    @override
    def object_to(self, configuration: Configuration, impact: Impact, now: datetime) -> Guarded:
        # The drill first where possible, so that the quorum is the last thing read before a kill.
        is_gated = bool(impact.nodes or impact.machines) or _has_etcd_lock(impact.locks)
        drill = self._gate.find_drill_reasons(configuration.restore_drill, now) if is_gated else ()
        guarded = self._guard.object_to(configuration, impact, now)
        if not is_gated and _has_etcd_lock(guarded.locks):
            drill = self._gate.find_drill_reasons(configuration.restore_drill, now)
        locks = set(guarded.locks)
        if not impact.pods:  # a leader that hands over takes nothing down, but is gated too
            locks.update(impact.locks)
        reasons = guarded.reasons + drill
        for cluster in configuration.etcd:
            if cluster.key in locks:
                reasons += self._gate.find_reasons(cluster, now)
        return replace(guarded, reasons=reasons)

    @override
    def healed(
        self, configuration: Configuration | None, intent: Intent, now: datetime
    ) -> Recovery | None:
        return self._guard.healed(configuration, intent, now)


def _has_etcd_lock(locks: tuple[str, ...]) -> bool:
    return any(lock.startswith(f"{ETCD}/") for lock in locks)
