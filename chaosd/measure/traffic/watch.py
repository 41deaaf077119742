"""Some minutes after a kill, add what real callers met: of the victims, and of other workloads.

A caller can fail while it stays Ready. So another workload's requests are counted if it has stable
pods and a Service of its own. Errors that began before the kill, or after a later one, are ignored.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import closing, suppress
from functools import partial
from itertools import islice
from threading import Event, Lock
from typing import Protocol

from msgspec import Struct
from msgspec.structs import replace

from chaosd.api_client.api import Api
from chaosd.api_client.cluster import ClusterClient
from chaosd.api_client.resources import ENDPOINT_SLICES
from chaosd.calls import CallFailed
from chaosd.config.model import Prometheus
from chaosd.evidence.traffic_findings import find_real_errors
from chaosd.http import Client, Deadline
from chaosd.interfaces import Loaded
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import Hurt, Shown
from chaosd.ledger.store import LedgerStore
from chaosd.ledger.traffic import AFTER, BEFORE, Counted
from chaosd.measure.aftermath.bystanders import Calm, Victims, with_errors, with_owners
from chaosd.measure.client.dial import Start
from chaosd.measure.service.services import ServiceSlice
from chaosd.measure.timing import to_boot
from chaosd.measure.traffic.cost import (
    excused_seconds,
    is_mixed_with_another_kill,
    seconds_until_next_kill,
    unavoidable_seconds_of_callers,
)
from chaosd.measure.traffic.count import Survey, count_service

MAX_SERVICES = 50
"""Of how many Services of other workloads the requests are counted after one kill."""
_MAX_SERVICES_EACH = 5
"""Of one workload, so that it can't use up ``MAX_SERVICES``."""
_MAX_SLICES = 500
"""How many EndpointSlices of one namespace are read."""
_MAX_PORTS = 20
_MAX_SECONDS = 60.0
"""Real seconds after which no further Service is asked about."""


class Process(Protocol):
    """What a measurement needs from the process that runs it."""

    @property
    def store(self) -> LedgerStore:
        """The ledger."""

    @property
    def loaded(self) -> Loaded:
        """The configuration as it is now."""

    def showed(self, intent_id: str, shown: Shown) -> None:
        """Record what a kill showed."""


class HitService(Struct, frozen=True):
    """The Service of a workload that lost its first pod at ``since``, on the boot clock.

    ``ports`` are the names of its ports. ``emptied``: it was seen without a ready endpoint.
    """

    workload: WorkloadKey
    name: str
    since: float
    ports: Sequence[str] = ()
    emptied: bool = False


class RealTraffic:
    """Asks Prometheus, if there is one. ``start`` runs something on a thread of its own."""

    def __init__(self, process: Process, api: Api, start: Start) -> None:
        self._process = process
        self._api = api
        self._start = start
        self._writing = Lock()  # the workloads of a drain share one record

    def count_victims(self, intent_id: str, services: Sequence[HitService]) -> None:
        """Have the requests to the workloads that lost pods counted. Returns at once."""
        for service in services:
            self._schedule(intent_id, service.since, partial(self._count_victim, service))

    def count_bystanders(self, intent: Intent, calm: Mapping[WorkloadKey, Calm]) -> None:
        """Have the requests to the workloads that were ``calm`` counted. Returns at once."""
        since = to_boot(self._api.clock, intent.reserved_at)
        self._schedule(intent.id, since, partial(self._count_bystanders, calm, since))

    def _schedule(
        self, intent_id: str, since: float, count: Callable[[Client, Prometheus, str], None]
    ) -> None:
        configuration = self._process.loaded.configuration
        server = configuration.prometheus if configuration else None
        if server is None:
            return

        def wait_and_count() -> None:
            Event().wait(self._api.clock.real(since + AFTER - self._api.clock.boot()))
            with suppress(CallFailed), closing(Client()) as client:
                count(client, server, intent_id)

        self._start(wait_and_count)

    def _late(self, since: float) -> float:
        """For how many real seconds the minutes after ``since`` have been over."""
        clock = self._api.clock
        return max(0.0, clock.real(clock.boot() - since - AFTER))

    def _read_intents(self) -> dict[str, Intent]:
        last = self._process.store.last
        return {intent.id: intent for intent in last.ledger.all_intents()} if last else {}

    def _count_victim(
        self, service: HitService, client: Client, server: Prometheus, intent_id: str
    ) -> None:
        intents = self._read_intents()
        if (intent := intents.get(intent_id)) is None:
            return
        name = str(service.workload)
        unavoidable = excused_seconds(intent, name)
        sources = count_service(
            client,
            server,
            service.workload.namespace,
            service.name,
            self._late(service.since),
            ports=service.ports,
            is_costly=bool(unavoidable),
        )
        if not sources:
            return
        has_other_kill = is_mixed_with_another_kill(intent, name, intents.values())
        counted = Counted(sources, unavoidable, service.emptied, has_other_kill)
        with self._writing:
            stored = self._read_intents().get(intent_id, intent).shown
            shown = Shown(traffic=stored.traffic | {name: counted})
            # Release 0.4.0 drops the figures from the ledger, which would leave a pass for good.
            if errors := find_real_errors(shown, name):
                shown = replace(shown, real_errors=stored.real_errors | {name: errors})
            self._process.showed(intent_id, shown)

    def _count_bystanders(
        self,
        calm: Mapping[WorkloadKey, Calm],
        since: float,
        client: Client,
        server: Prometheus,
        intent_id: str,
    ) -> None:
        intents = self._read_intents()
        intent = intents.get(intent_id)
        if intent is None or (bystanders := intent.shown.bystanders) is None:
            return
        killed = Victims.around(intent, intents.values()).workloads
        calm = {key: pods for key, pods in calm.items() if str(key) not in killed}
        late = partial(self._late, since)
        alone = seconds_until_next_kill(intent, intents.values())
        survey = Survey(client, server, late, unavoidable_seconds_of_callers(intent), alone)
        errors = self._count_errors(survey, calm) if survey.can_tell else {}
        if not errors:
            return
        failing = tuple(
            Hurt(str(key), calm=min(calm[key].seconds, int(BEFORE)), errors=count)
            for key, count in errors.items()
            if count
        )
        named = with_owners(ClusterClient(self._api), replace(bystanders, hurt=failing)).hurt
        updated = with_errors(bystanders, named, counted=len(errors))
        self._process.showed(intent_id, Shown(bystanders=updated))

    def _count_errors(
        self, survey: Survey, calm: Mapping[WorkloadKey, Calm]
    ) -> dict[WorkloadKey, int]:
        """The unexplained errors of each workload whose requests something counts."""
        errors: dict[WorkloadKey, int] = {}
        deadline = Deadline(_MAX_SECONDS)
        with suppress(CallFailed):  # what was counted until then stands
            for key, name, ports in islice(self._services_of(calm), MAX_SERVICES):
                if deadline.left <= 0:
                    break
                if (count := survey.count_errors(key.namespace, name, ports)) is not None:
                    errors[key] = max(count, errors.get(key, 0))
        return errors

    def _services_of(
        self, calm: Mapping[WorkloadKey, Calm]
    ) -> Iterator[tuple[WorkloadKey, str, list[str]]]:
        """Yield each Service that leads to one calm workload only, with the names of its ports.

        That leaves out a workload that got new pods since, as in a rollout.
        """
        owners = {uid: key for key, workload in calm.items() for uid in workload.uids}
        services: Counter[WorkloadKey] = Counter()
        for namespace in dict.fromkeys(key.namespace for key in calm):
            for name, slices in self._read_slices(namespace).items():
                keys = {owners.get(pod.uid) for part in slices for pod in part.endpoints or ()}
                if len(keys) == 1 and (key := keys.pop()) and key.namespace == namespace:
                    ports = {port.name or "" for part in slices for port in part.ports or ()}
                    services[key] += 1
                    if services[key] <= _MAX_SERVICES_EACH:
                        yield key, name, sorted(ports)[:_MAX_PORTS]

    def _read_slices(self, namespace: str) -> Mapping[str, Collection[ServiceSlice]]:
        """The EndpointSlices by Service; none if they can't all be read."""
        pages = self._api.pages(ENDPOINT_SLICES, namespace, ServiceSlice, limit=100)
        try:
            slices = list(islice((part for page in pages for part in page), _MAX_SLICES + 1))
        except CallFailed:
            return {}
        by_service: dict[str, list[ServiceSlice]] = {}
        for part in slices if len(slices) <= _MAX_SLICES else ():
            if part.service:
                by_service.setdefault(part.service, []).append(part)
        return by_service
