"""Keep track of the declared etcd clusters: their members, backups, snapshots and drills.

A snapshot check runs at each interval, in each new leader, and when a cluster's declaration
changes. The gateway sends base64, so the traffic is a third larger than the database.
"""

import time
from collections.abc import Callable
from datetime import datetime, timedelta
from functools import partial

from msgspec.structs import replace

from chaosd.calls import CallFailed
from chaosd.config.backup import RestoreDrill
from chaosd.config.model import Configuration, EtcdCluster
from chaosd.kill.context import Context
from chaosd.victims.etcd.backup_gate import BackupGate
from chaosd.victims.etcd.backups import GoodSnapshot, SnapshotCheck
from chaosd.victims.etcd.clusters import EtcdClusters
from chaosd.victims.etcd.drill.status import DrillReading, judge_drill
from chaosd.victims.etcd.health import ClusterHealth, Member, choose_next_leader
from chaosd.victims.etcd.snapshot import SnapshotVerifier

_READ_AGE_EVERY = timedelta(minutes=1)
_RETRY_SNAPSHOT_AFTER = timedelta(minutes=5)
_SNAPSHOT_TIMEOUT = 600.0


class EtcdWatch:
    """Every process reads the members and the age of backups; only the leader checks snapshots.

    ``start`` runs what may take long on a thread of its own, so that it delays nothing else.
    """

    def __init__(
        self,
        context: Context,
        clusters: EtcdClusters,
        gate: BackupGate,
        start: Callable[[Callable[[], None]], None],
    ) -> None:
        self._context = context
        self._clusters = clusters
        self._gate = gate
        self._start = start
        self._running: set[tuple[str, EtcdCluster | None]] = set()
        self._drill: DrillReading | None = None

    def step(self) -> datetime:
        """Do what is due, and return the time of the next call."""
        context = self._context
        if configuration := context.loaded.configuration:
            self._read_ages(configuration)
            self._watch_drill(configuration.restore_drill)
            intents = context.open_intents().values()
            health = self._clusters.watch(configuration, intents, context.clock.now())
            for cluster in configuration.etcd:
                self._check_snapshot_if_due(cluster, health[cluster.name])
            self._publish(configuration, dict(health))
        return context.after(1 if context.etcd.clusters else 10)

    def _publish(self, configuration: Configuration, health: dict[str, ClusterHealth]) -> None:
        """Store the results for status, metrics and log. A standby's snapshot checks are stale."""
        context = self._context
        now = context.clock.now()
        leading = context.leading
        states = {}
        for cluster in configuration.etcd:
            name = cluster.name
            health[name] = self._gate.add_reasons(cluster, health[name], now, snapshots=leading)
            state = self._gate.get_state(cluster, now)
            states[name] = state if leading else replace(state, check=None)
        context.etcd.clusters = health
        context.etcd.backups = states
        for results in (self._gate.readings, self._gate.checks):
            for cluster in set(results.copy()) - set(configuration.etcd):
                del results[cluster]

    def _start_once(self, job: str, cluster: EtcdCluster | None, work: Callable[[], None]) -> None:
        """Start it, unless the last one still runs: a file system can hang for ever."""
        key = (job, cluster)

        def run() -> None:
            try:
                work()
            except Exception as error:  # noqa: BLE001 - nobody waits for this thread
                self._context.report.failed(job, error)
            finally:
                self._running.discard(key)

        if key not in self._running:
            self._running.add(key)
            self._start(run)

    def _read_ages(self, configuration: Configuration) -> None:
        now = self._context.clock.now()
        for cluster in configuration.etcd:
            last = self._gate.readings.get(cluster)
            if cluster.backup and (last is None or abs(now - last.at) >= _READ_AGE_EVERY):
                work = partial(self._gate.read_age, cluster, now)
                self._start_once("read the age of an etcd backup", cluster, work)

    def _watch_drill(self, settings: RestoreDrill | None) -> None:
        """Publish whether the restore drill passes, for people. The guard reads it for itself."""
        now = self._context.clock.now()

        def read() -> None:
            self._drill = self._gate.read_drill(now)

        if settings and (self._drill is None or abs(now - self._drill.at) >= _READ_AGE_EVERY):
            self._start_once("read the result of the restore drill", None, read)
        self._context.etcd.drill = judge_drill(settings, self._drill, now)

    def _check_snapshot_if_due(self, cluster: EtcdCluster, health: ClusterHealth) -> None:
        """Take the snapshot from a follower, to spare the leader, and never during a kill."""
        if not self._context.leading or not self._is_check_due(cluster) or self._is_held(cluster):
            return
        if follower := choose_next_leader(health, cluster.name):
            work = partial(self._check_snapshot, cluster, follower)
            self._start_once("check an etcd snapshot", cluster, work)

    def _is_check_due(self, cluster: EtcdCluster) -> bool:
        interval = cluster.snapshot_check
        last = self._gate.checks.get(cluster)
        if interval is None or last is None:
            return interval is not None
        if last.error is not None:
            interval = min(interval, _RETRY_SNAPSHOT_AFTER)
        return not timedelta(0) <= self._context.clock.now() - last.at < interval

    def _is_held(self, cluster: EtcdCluster) -> bool:
        intents = self._context.open_intents().values()
        return any(cluster.key in intent.locks for intent in intents)

    def _check_snapshot(self, cluster: EtcdCluster, member: Member) -> None:
        clock = self._context.clock
        checks = self._gate.checks
        verifier = SnapshotVerifier()
        began = time.monotonic()
        try:
            gateway = self._clusters.gateway
            gateway.snapshot(cluster, member.endpoint, _SNAPSHOT_TIMEOUT, verifier.feed)
            size = verifier.finish()
        except CallFailed as error:
            if not self._is_held(cluster):  # else a kill may have taken that member
                last = checks.get(cluster)
                last_good = last.last_good if last else None
                checks[cluster] = SnapshotCheck(clock.now(), f"from {member}: {error}", last_good)
            return
        good = GoodSnapshot(clock.now(), size, time.monotonic() - began)
        checks[cluster] = SnapshotCheck(good.at, last_good=good)
