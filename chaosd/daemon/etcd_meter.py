"""Measures what a kill costs an etcd cluster, as its clients would notice it.

From the kill until its verdict, ten times a second: is a linearizable read answered, and who is the
leader? Each question has its own thread, because reads hang while there is no leader.
"""

import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from datetime import timedelta
from functools import partial

from chaosd.calls import CallFailed
from chaosd.config.model import EtcdCluster
from chaosd.kill.context import Context
from chaosd.ledger.ledger import EtcdCost, Intent
from chaosd.measure.aftermath.etcd_cost import Leaders, Reads, sum_up
from chaosd.measure.client.dial import StartThread
from chaosd.victims.etcd.clusters import EtcdClusters
from chaosd.victims.etcd.health import LEARNER

_INTERVAL = 0.1
_TIMEOUT = 0.5
_MAX_PAUSE = 15.0
"""Seconds between two samples. After more, this process was frozen and has missed too much."""
_MAX_OVERTIME = timedelta(minutes=5)
"""How long after its deadline a kill is still measured, if no verdict can be written."""


class EtcdMeter:
    """Measures the kills of this process. ``start`` runs something on a thread of its own."""

    def __init__(self, context: Context, clusters: EtcdClusters, start: StartThread) -> None:
        self._context = context
        self._clusters = clusters
        self._start = start
        self._running: dict[tuple[str, str], _Measurement] = {}  # by intent and cluster

    def begin(self, intent: Intent) -> None:
        """Start to measure the clusters that ``intent`` holds; returns at once.

        Only its first step starts anything: a later start would miss a part of the cost.
        """
        if intent.placebo or len(intent.steps) != 1:
            return
        for cluster in self._clusters.declared.values():
            key = (intent.id, cluster.name)
            if cluster.key in intent.locks and key not in self._running:
                measurement = _Measurement(self._clusters, cluster)
                self._running[key] = measurement
                self._start(partial(self._repeat, key, measurement.sample_read))
                self._start(partial(self._repeat, key, measurement.sample_leader))

    def get_costs(self, intent_id: str) -> Mapping[str, EtcdCost]:
        """The cost so far, by cluster. What this process hasn't measured is left out."""
        return {
            name: cost
            for (measured_id, name), measurement in self._running.copy().items()
            if measured_id == intent_id and (cost := measurement.get_cost())
        }

    def _repeat(self, key: tuple[str, str], sample: Callable[[], None]) -> None:
        try:
            while key in self._running and self._awaits_verdict(key[0]):
                began = time.monotonic()
                sample()
                time.sleep(max(0.0, began + _INTERVAL - time.monotonic()))
        except Exception as error:  # noqa: BLE001 - nobody waits for this thread
            self._context.report.failed("measure etcd", error)
        finally:
            self._running.pop(key, None)

    def _awaits_verdict(self, intent_id: str) -> bool:
        """Also while the Lease can't be renewed: the API server may need this very cluster."""
        context = self._context
        intent = context.open_intents().get(intent_id)
        if intent is None or intent.verdict is not None or context.stopping:
            return False
        return context.clock.now() < intent.recover_by + _MAX_OVERTIME


class _Measurement:
    """The samples of one cluster. It starts from what the guard saw just before: a healthy one."""

    def __init__(self, clusters: EtcdClusters, cluster: EtcdCluster) -> None:
        self._clusters = clusters
        self._cluster = cluster
        self._endpoints: Mapping[str, str] = {}
        self._sampled_at = time.monotonic()
        self._was_frozen = False
        health = clusters.seen.get(cluster.name)
        leader = health.leading if health else None
        self._reads = Reads(answered_at=self._sampled_at)
        self._leaders = Leaders(leader.id if leader else None)

    def get_cost(self) -> EtcdCost | None:
        now = self._check_clock()
        return None if self._was_frozen else sum_up(self._reads, self._leaders, now)

    def sample_read(self) -> None:
        """Read like a client with failover: from the next member, and on to others if it fails."""
        endpoints = list(self._find_voters().values())
        first = self._reads.count % max(len(endpoints), 1)
        for endpoint in endpoints[first:] + endpoints[:first]:
            try:
                self._clusters.gateway.read(self._cluster, endpoint, _TIMEOUT)
            except CallFailed:
                self._reads = self._reads.add_failure()
            else:
                self._reads = self._reads.add_answer(self._check_clock())
                return

    def sample_leader(self) -> None:
        """Followers go on naming a dead leader, so only a member that names itself counts."""
        began = self._check_clock()
        voters = self._find_voters()
        leaders = self._leaders
        expected = leaders.leader if leaders.lost_at is None else None
        # The leader is asked first; one that was lost is asked last, because it may hang.
        for member_id in sorted(voters, key=lambda id_: (id_ != expected, id_ == leaders.leader)):
            if self._is_leader(member_id, voters[member_id]):
                self._leaders = self._leaders.add_leader(member_id, self._check_clock())
                return
            if member_id == expected:
                self._leaders = self._leaders.add_no_leader(began)
        if voters:
            self._leaders = self._leaders.add_no_leader(began)

    def _is_leader(self, member_id: str, endpoint: str) -> bool:
        with suppress(CallFailed):
            status = self._clusters.gateway.status(self._cluster, endpoint, _TIMEOUT)
            return status.leader == status.header.member_id == int(member_id, 16)
        return False

    def _find_voters(self) -> Mapping[str, str]:
        """Their last known endpoints, by id. A pod that was replaced has a new address."""
        health = self._clusters.seen.get(self._cluster.name)
        voters = [member for member in health.members if member.role != LEARNER] if health else []
        newest = {member.id: member.endpoint for member in voters if member.endpoint}
        self._endpoints = {**self._endpoints, **newest}
        return self._endpoints

    def _check_clock(self) -> float:
        """The time now. Notices if this process has been frozen."""
        now = time.monotonic()
        if now - self._sampled_at > _MAX_PAUSE:
            self._was_frozen = True
        self._sampled_at = now
        return now
