"""Adds to a kill's record the errors that real clients got from the workloads that it hit.

When chaosd's own test requests have ended, their sampler calls :meth:`RealTraffic.store_and_count`.
If Prometheus is configured, a thread then finds the gateways and meshes that count each Service,
waits until the kill's last requests have been scraped, and stores the counts in the *intent*, the
kill's record in chaosd's ledger. :mod:`chaosd.evidence.traffic_rule` judges them later.

Errors reach Prometheus late, and they can decide the result. So the record first says that counts
are due, and all outputs wait for them, unless the kill has already failed. If nothing counts the
Service, that wait ends at once.
"""

from collections.abc import Mapping, Sequence
from contextlib import closing
from functools import partial
from threading import Event
from typing import Protocol

from msgspec import Struct
from msgspec.structs import replace

from chaosd.api_client.api import Api
from chaosd.calls import CallFailed
from chaosd.config.model import Prometheus
from chaosd.evidence.traffic_rule import has_harm
from chaosd.history.answer import KnownKills, newest_kills
from chaosd.history.records import Kill
from chaosd.history.store import HistoryStore
from chaosd.http import Client
from chaosd.interfaces import Loaded
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import Shown
from chaosd.ledger.store import LedgerStore
from chaosd.ledger.traffic import AFTER, LATE, MAX_DUE, Counted, SourceCounts
from chaosd.measure.client.dial import StartThread
from chaosd.measure.timing import to_boot
from chaosd.measure.traffic.allowance import excused_seconds
from chaosd.measure.traffic.count import Window, count_service
from chaosd.measure.traffic.earlier_kills import find_earlier_harm, time_earlier_kills
from chaosd.measure.traffic.namesakes import Namesakes
from chaosd.measure.traffic.other_kills import is_mixed_with_another_kill, with_other_kills
from chaosd.measure.traffic.prometheus import (
    MAX_SCRAPE_SECONDS,
    InDoubtError,
    RequestCounter,
    Store,
)

_INGESTION_SECONDS = 5.0
"""How long it takes until a sample can be queried, also in a remote store."""
_MAX_WAIT_SECONDS = max(AFTER, LATE + MAX_SCRAPE_SECONDS) + 60.0
"""How long the outputs wait for the counts: the longest counted time, and a minute for queries."""
_POLL_SECONDS = 15.0


class Process(Protocol):
    """What a measurement needs from the process that runs it."""

    @property
    def store(self) -> LedgerStore:
        """The ledger."""

    @property
    def loaded(self) -> Loaded:
        """The configuration as it is now."""

    @property
    def history(self) -> HistoryStore:
        """The records of earlier kills."""

    def showed(self, intent_id: str, shown: Shown) -> None:
        """Add measurements to a kill's intent in the ledger."""


class HitService(Struct, frozen=True):
    """The Service of a workload that a kill hit."""

    workload: WorkloadKey
    name: str
    hit_at: float
    """When the workload's first pod was hit, on the boot clock (seconds that never jump)."""
    port_names: Sequence[str] = ()
    """The names of the Service's ports."""
    was_emptied: bool = False
    """Whether the Service was seen without a ready endpoint."""
    pods: int = 1
    """How many pods shared its requests."""


def find_prometheus(process: Process) -> Prometheus | None:
    """Return the configured Prometheus, if there is one."""
    configuration = process.loaded.configuration
    return configuration.prometheus if configuration else None


def read_intents(process: Process) -> dict[str, Intent]:
    """Return the intents that the process last saw, by id."""
    last = process.store.last
    return {intent.id: intent for intent in last.ledger.all_intents()} if last else {}


class _Target(Struct, frozen=True):
    """A Service to count, with the counters that gateways and meshes have for it."""

    service: HitService
    counters: Sequence[RequestCounter]
    sampled_seconds: float
    """For how long after the kill chaosd's own test requests went on."""


class RealTraffic:
    """Counts the real requests of each kill. ``start`` runs a function on a thread of its own."""

    def __init__(self, process: Process, api: Api, start: StartThread) -> None:
        self._process = process
        self._api = api
        self._clock = api.clock
        self._start = start

    def store_and_count(self, intent: Intent, shown: Shown, services: Sequence[HitService]) -> None:
        """Store what chaosd's own samples have ``shown``, and start counting the real requests."""
        server = find_prometheus(self._process)
        if server is None or not services:
            self._process.showed(intent.id, shown)
            return
        now = self._clock.boot()
        due = round(now + _MAX_WAIT_SECONDS - to_boot(self._clock, intent.reserved_at))
        # The clock may have jumped since the kill, so keep the number in the ledger's range.
        awaited = Counted(due=min(max(1, due), MAX_DUE))
        traffic = {str(service.workload): awaited for service in services}
        # One write stores the samples and says that counts are due. With two, a reader could take
        # the samples alone for the result.
        self._process.showed(intent.id, replace(shown, traffic=traffic))
        self._start(partial(self._count_and_store, intent.id, services, server, now))

    def _count_and_store(
        self, intent_id: str, services: Sequence[HitService], server: Prometheus, sampled_at: float
    ) -> None:
        """Store each workload's counts, or why there are none. ``sampled_at`` is a boot time."""
        with closing(Client()) as client:
            traffic = self._count(intent_id, services, client, server, sampled_at)
        # Afterwards, the result has been published without the counts, and must not change.
        if self._clock.boot() < sampled_at + _MAX_WAIT_SECONDS:
            self._process.showed(intent_id, Shown(traffic=traffic))

    def _count(
        self,
        intent_id: str,
        services: Sequence[HitService],
        client: Client,
        server: Prometheus,
        sampled_at: float,
    ) -> dict[str, Counted]:
        """Return each workload's counts, or why there are none."""
        # Each workload gets an entry even if nothing counts it, because that ends the wait.
        traffic = {str(service.workload): Counted() for service in services}
        try:
            namesakes = Namesakes(self._api, Store(client, server))
            targets = []
            for service in services:
                namespace = service.workload.namespace
                counters = namesakes.find_counters(namespace, service.name, service.port_names)
                if counters:
                    targets.append(_Target(service, counters, sampled_at - service.hit_at))
            traffic |= self._wait_and_count(intent_id, targets, client, server)
        except (InDoubtError, CallFailed) as error:
            is_doubt = isinstance(error, InDoubtError)
            why = str(error) if is_doubt else "chaosd could not query Prometheus"
            traffic = dict.fromkeys(traffic, Counted((SourceCounts("Prometheus", why=why),)))
        return traffic

    def _wait_and_count(
        self, intent_id: str, targets: Sequence[_Target], client: Client, server: Prometheus
    ) -> dict[str, Counted]:
        """Wait until Prometheus has all requests of the kill, and return them by workload."""
        clock = self._clock
        while True:
            # The recovery, or an outage that the owner's own client saw, may be stored meanwhile.
            # Both change for how long to count, so the windows are chosen again at each pass.
            intents = read_intents(self._process)
            intent = intents.get(intent_id)
            if not targets or intent is None:
                return {}
            windows = [_choose_window(intent, target, intents) for target in targets]
            ends = [
                target.service.hit_at + window.end_seconds(target.counters)
                for target, window in zip(targets, windows, strict=True)
            ]
            seconds_left = max(ends) + _INGESTION_SECONDS - clock.boot()
            if seconds_left <= 0:
                break
            Event().wait(clock.real(min(seconds_left, _POLL_SECONDS)))

        traffic = {}
        for target, window, end in zip(targets, windows, ends, strict=True):
            service = target.service
            workload = str(service.workload)
            # Each Service is counted as of the end of its own window.
            store = Store(client, server, seconds_ago=clock.real(clock.boot() - end))
            counted = Counted(
                sources=count_service(store, target.counters, window),
                unavoidable=excused_seconds(intent, workload),
                was_emptied=service.was_emptied,
                has_other_kill=is_mixed_with_another_kill(intent, workload, intents.values()),
                pods=max(1, service.pods),
            )
            counted = with_other_kills(counted, intent, service.workload, intents.values())
            # Real traffic can only fail the workload that the kill was aimed at, not a drained one.
            if workload == intent.workload:
                counted = self._with_earlier_harm(intent, counted)
            traffic[workload] = counted
        return traffic

    def _with_earlier_harm(self, intent: Intent, counted: Counted) -> Counted:
        """Add to counts that show harm whether the last such kill did harm too.

        Only repeated harm fails a kill. The answer is stored, so that this record alone has a
        result, even after the earlier one has expired.
        """
        kill = Kill.of(intent)
        last_read = self._process.store.last
        if not (has_harm(counted) and kill and last_read):
            return counted
        recent = newest_kills(last_read.ledger)
        withdrawals = last_read.ledger.withdrawals(kill.workload)
        try:
            known = KnownKills(recent, self._process.history.kills(lambda _: None), None)
            earlier = find_earlier_harm(kill, known.all(), withdrawals)
        except CallFailed:  # the history can't be read, but the ledger has the newest kills
            earlier = find_earlier_harm(kill, recent.values(), withdrawals)
        if earlier is None:
            return counted
        # A suspect is a workload of another namespace that was killed during the errors. It is
        # cleared if the harm also came without it.
        suspects = tuple(suspect for suspect in counted.suspects if suspect in earlier.suspects)
        return replace(counted, follows_harm=True, suspects=suspects)


def _choose_window(intent: Intent, target: _Target, intents: Mapping[str, Intent]) -> Window:
    """Decide which requests to a Service belong to the kill, by what is known of it so far."""
    workload = str(target.service.workload)
    earlier_kills = time_earlier_kills(intent, workload, intents.values())
    # A kill that must cost errors is counted for a fixed time.
    if excused_seconds(intent, workload):
        return Window(None, earlier_kills)
    # Any other is counted until the old pod is gone and the new one Ready. Test requests go on at
    # least that long. For the workload that the kill was aimed at, the exact times may be known.
    settled_seconds = target.sampled_seconds
    if workload == intent.workload and intent.recovery_seconds is not None:
        moments = intent.shown.moments.get(workload)
        old_pod_ended = moments.ended if moments and moments.ended else 0.0
        settled_seconds = min(settled_seconds, max(intent.recovery_seconds, old_pod_ended))
    return Window(settled_seconds, earlier_kills)
