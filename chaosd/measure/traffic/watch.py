"""After a kill, add what real callers met at the workloads that it hit.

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
from chaosd.evidence.traffic_rule import Level, judge_traffic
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
from chaosd.measure.client.dial import Start
from chaosd.measure.timing import to_boot
from chaosd.measure.traffic.cost import excused_seconds, is_mixed_with_another_kill
from chaosd.measure.traffic.count import Window, count_service
from chaosd.measure.traffic.earlier import find_earlier_harm, time_earlier_kills
from chaosd.measure.traffic.namesakes import Namesakes
from chaosd.measure.traffic.other_kills import with_other_kills
from chaosd.measure.traffic.store import MAX_SCRAPE, InDoubtError, RequestCounter, Store

_INGESTION = 5.0
"""Seconds until a sample can be queried, also in a remote store."""
_QUERY_SECONDS = 60.0
"""How long the outputs wait for the queries of one kill."""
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
        """Record what a kill showed."""


class HitService(Struct, frozen=True):
    """The Service of a workload that lost its first pod at ``since``, on the boot clock.

    ``ports`` are the names of its ports. ``emptied``: it was seen without a ready endpoint.
    ``pods`` shared its requests.
    """

    workload: WorkloadKey
    name: str
    since: float
    ports: Sequence[str] = ()
    emptied: bool = False
    pods: int = 1


def find_prometheus(process: Process) -> Prometheus | None:
    """Return the configured server, if there is one."""
    configuration = process.loaded.configuration
    return configuration.prometheus if configuration else None


def read_intents(process: Process) -> dict[str, Intent]:
    """Return the intents that the process last saw, by id."""
    last = process.store.last
    return {intent.id: intent for intent in last.ledger.all_intents()} if last else {}


class _Counters(Struct, frozen=True):
    """What counts a ``service``, whose test requests ended ``sampled`` seconds after its kill."""

    service: HitService
    counters: Sequence[RequestCounter]
    sampled: float


class RealTraffic:
    """Asks Prometheus, if there is one. ``start`` runs something on a thread of its own."""

    def __init__(self, process: Process, api: Api, start: Start) -> None:
        self._process = process
        self._api = api
        self._clock = api.clock
        self._start = start

    def store_and_count(self, intent: Intent, shown: Shown, services: Sequence[HitService]) -> None:
        """Record what a kill's samples showed, and have the requests to its ``services`` counted.

        One write does both, or a reader could take the samples alone for the result.
        """
        server = find_prometheus(self._process)
        if server is None or not services:
            self._process.showed(intent.id, shown)
            return
        now = self._clock.boot()
        give_up_at = now + max(AFTER, LATE + MAX_SCRAPE) + _QUERY_SECONDS
        due = round(give_up_at - to_boot(self._clock, intent.reserved_at))
        awaited = Counted(due=min(max(1, due), MAX_DUE))  # the clock may have jumped since the kill
        traffic = {str(service.workload): awaited for service in services}
        self._process.showed(intent.id, replace(shown, traffic=traffic))
        self._start(partial(self._follow, intent.id, services, server, now, give_up_at))

    def _follow(
        self,
        intent_id: str,
        services: Sequence[HitService],
        server: Prometheus,
        sampled_at: float,
        give_up_at: float,
    ) -> None:
        with closing(Client()) as client:
            traffic = self._count(intent_id, services, client, server, sampled_at)
        if self._clock.boot() < give_up_at:  # afterwards, the result has been published
            self._process.showed(intent_id, Shown(traffic=traffic))

    def _count(
        self,
        intent_id: str,
        services: Sequence[HitService],
        client: Client,
        server: Prometheus,
        sampled_at: float,
    ) -> dict[str, Counted]:
        """Return figures for each workload, or why there are none."""
        nothing = {str(service.workload): Counted() for service in services}
        try:
            names = Namesakes(self._api, Store(client, server))
            lookups = [_find_counters(names, service, sampled_at) for service in services]
            counted = [each for each in lookups if each.counters]
            return nothing | self._wait_and_count(intent_id, counted, client, server)
        except InDoubtError as doubt:
            why = str(doubt)
        except CallFailed:
            why = "chaosd could not query Prometheus"
        return dict.fromkeys(nothing, Counted((SourceCounts("Prometheus", why=why),)))

    def _wait_and_count(
        self, intent_id: str, found: Sequence[_Counters], client: Client, server: Prometheus
    ) -> dict[str, Counted]:
        clock = self._clock
        while True:
            # The verdict, or the outage that a witness saw, may come meanwhile.
            intents = read_intents(self._process)
            if not found or (intent := intents.get(intent_id)) is None:
                return {}
            windows = [_choose_window(intent, each, intents) for each in found]
            ends = [
                each.service.since + window.seconds(each.counters)
                for each, window in zip(found, windows, strict=True)
            ]
            if (left := max(ends) + _INGESTION - clock.boot()) <= 0:
                break
            Event().wait(clock.real(min(left, _POLL_SECONDS)))
        traffic = {}
        for each, window, end in zip(found, windows, ends, strict=True):
            service, name = each.service, str(each.service.workload)
            store = Store(client, server, clock.real(clock.boot() - end))
            counted = Counted(
                count_service(store, each.counters, window),
                excused_seconds(intent, name),
                service.emptied,
                is_mixed_with_another_kill(intent, name, intents.values()),
                pods=max(1, service.pods),
            )
            counted = with_other_kills(counted, intent, service.workload, intents.values())
            is_own = name == intent.workload
            traffic[name] = self._with_earlier_harm(intent, counted) if is_own else counted
        return traffic

    def _with_earlier_harm(self, intent: Intent, counted: Counted) -> Counted:
        """Note whether the last such kill did harm too, so that this record alone has a result."""
        reading, kill, last = judge_traffic(counted), Kill.of(intent), self._process.store.last
        if not (reading and reading.level is Level.HARM and kill and last):
            return counted
        recent, withdrawals = newest_kills(last.ledger), last.ledger.withdrawals(kill.workload)
        try:
            known = KnownKills(recent, self._process.history.kills(lambda _: None), None)
            earlier = find_earlier_harm(kill, known.all(), withdrawals)
        except CallFailed:  # the ledger has the newest kills
            earlier = find_earlier_harm(kill, recent.values(), withdrawals)
        if earlier is None:
            return counted
        suspects = tuple(each for each in counted.suspects if each in earlier.suspects)
        return replace(counted, follows_harm=True, suspects=suspects)


def _find_counters(names: Namesakes, service: HitService, sampled_at: float) -> _Counters:
    counters = names.find_counters(service.workload.namespace, service.name, service.ports)
    return _Counters(service, counters, sampled_at - service.since)


def _choose_window(intent: Intent, found: _Counters, intents: Mapping[str, Intent]) -> Window:
    name = str(found.service.workload)
    earlier = time_earlier_kills(intent, name, intents.values())
    if excused_seconds(intent, name):
        return Window(None, earlier)
    settled = found.sampled  # test requests go on until the old pod is gone and the new one Ready
    if name == intent.workload and intent.recovery_seconds is not None:
        moments = intent.shown.moments.get(name)
        ended = moments.ended if moments and moments.ended else 0.0
        settled = min(settled, max(intent.recovery_seconds, ended))
    return Window(settled, earlier)
