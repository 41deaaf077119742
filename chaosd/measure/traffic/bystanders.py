"""Some minutes after a kill, add the errors that real callers met at other workloads.

A caller can fail while it stays Ready. So another workload's requests are counted if it has stable
pods and a Service of its own. Errors that began before the kill, or after a later one, are ignored.
"""

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import closing, suppress
from functools import partial
from itertools import islice
from threading import Event

from msgspec.structs import replace

from chaosd.api_client.api import Api
from chaosd.api_client.cluster import ClusterClient
from chaosd.api_client.resources import ENDPOINT_SLICES
from chaosd.calls import CallFailed
from chaosd.config.model import Prometheus
from chaosd.evidence.traffic_rule import (
    MAX_UNAVOIDABLE,
    Level,
    compare_costly,
    find_unanswered,
    is_clearly_worse,
)
from chaosd.http import Client, Deadline
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import Hurt, Shown
from chaosd.ledger.traffic import AFTER, BEFORE
from chaosd.measure.aftermath.bystanders import Calm, Victims, with_errors, with_owners
from chaosd.measure.client.dial import Start
from chaosd.measure.service.services import ServiceSlice
from chaosd.measure.timing import to_boot
from chaosd.measure.traffic.cost import seconds_until_next_kill, unavoidable_seconds_of_callers
from chaosd.measure.traffic.count import Window, count_steps, steps_of, summarize
from chaosd.measure.traffic.namesakes import Namesakes
from chaosd.measure.traffic.store import STEP, InDoubtError, RequestCounter, Store
from chaosd.measure.traffic.watch import Process, find_prometheus, read_intents

MAX_SERVICES = 50
"""Of how many Services of other workloads the requests are counted after one kill."""
_MAX_SERVICES_EACH = 5
"""Of one workload, so that it can't use up ``MAX_SERVICES``."""
_MAX_SLICES = 500
"""How many EndpointSlices of one namespace are read."""
_MAX_PORTS = 20
_MAX_SECONDS = 60.0
"""Real seconds after which no further Service is asked about."""


class _Survey:
    """Counts the errors of many Services after one kill. Its methods raise CallFailed.

    The kill must cost all requests of ``unavoidable`` seconds, and was the newest one for ``alone``
    seconds.
    """

    def __init__(self, api: Api, store: Store, unavoidable: float, alone: float) -> None:
        self._store = store
        self._names = Namesakes(api, store)
        self._unavoidable = unavoidable
        self._alone = alone

    @property
    def can_tell(self) -> bool:
        """Whether errors can be told from those that the kill must cost, and any are counted."""
        with suppress(InDoubtError):
            return self._unavoidable <= MAX_UNAVOIDABLE and bool(self._store.sources)
        return False

    def count_errors(self, namespace: str, service: str, ports: Sequence[str]) -> int | None:
        """Count a Service's errors if the kill doesn't explain them, else 0; None if unknown."""
        try:
            counters = self._names.find_counters(namespace, service, ports)
        except InDoubtError:
            return None
        results = []
        is_in_doubt = False
        for counter in counters:
            try:
                errors = self._count_at(counter)
                results += [] if errors is None else [errors]
            except InDoubtError:
                is_in_doubt = True
        # Each source sees other callers, so one can't clear what another leaves in doubt.
        return None if is_in_doubt and not any(results) else max(results, default=None)

    def _count_at(self, counter: RequestCounter) -> int | None:
        """Like :meth:`count_errors`, for one source. Raises InDoubtError."""
        timeline = self._store.read(counter, BEFORE + counter.scrape + STEP, AFTER)
        counts = summarize(timeline, counter, Window(), AFTER)
        level = compare_costly(counts, self._unavoidable).level
        if level is Level.NOTHING:
            return None
        is_whole = not (counts.has_gap or find_unanswered(counts, self._unavoidable))
        if level is Level.CALM and is_whole:
            return 0
        if level is not Level.HARM or counts.may_be_shared:
            raise InDoubtError("no clear result")
        first = count_steps(timeline, steps_of(0, max(1.0, self._alone)))
        if not is_clearly_worse(first, counts.before.share):
            raise InDoubtError("its requests began to fail during a later kill")
        return round(counts.after.errors)


class BystanderTraffic:
    """Asks Prometheus, if there is one. ``start`` runs something on a thread of its own."""

    def __init__(self, process: Process, api: Api, start: Start) -> None:
        self._process = process
        self._api = api
        self._start = start

    def count_bystanders(self, intent: Intent, calm: Mapping[WorkloadKey, Calm]) -> None:
        """Have the requests to the workloads that were ``calm`` counted. Returns at once."""
        if server := find_prometheus(self._process):
            end = to_boot(self._api.clock, intent.reserved_at) + AFTER
            self._start(partial(self._wait_and_count, intent.id, calm, server, end))

    def _wait_and_count(
        self, intent_id: str, calm: Mapping[WorkloadKey, Calm], server: Prometheus, end: float
    ) -> None:
        clock = self._api.clock
        Event().wait(clock.real(end - clock.boot()))
        late = max(0.0, clock.real(clock.boot() - end))
        with suppress(CallFailed), closing(Client()) as client:
            self._count(intent_id, calm, Store(client, server, late))

    def _count(self, intent_id: str, calm: Mapping[WorkloadKey, Calm], store: Store) -> None:
        intents = read_intents(self._process)
        intent = intents.get(intent_id)
        if intent is None or (bystanders := intent.shown.bystanders) is None:
            return
        killed = Victims.around(intent, intents.values()).workloads
        calm = {key: pods for key, pods in calm.items() if str(key) not in killed}
        alone = seconds_until_next_kill(intent, intents.values())
        survey = _Survey(self._api, store, unavoidable_seconds_of_callers(intent), alone)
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
        self, survey: _Survey, calm: Mapping[WorkloadKey, Calm]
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
