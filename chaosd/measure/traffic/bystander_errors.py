"""Some minutes after a kill, counts the errors of *bystanders*: workloads that the kill didn't hit.

A workload that calls the victim can fail its own clients while it stays Ready, so comparing its
pods isn't enough. After that comparison, :meth:`BystanderTraffic.count_bystanders` gets the *calm*
workloads, whose pods were Ready and unchanged before the kill. For each that has a Service of its
own, it asks Prometheus what gateways and meshes counted.

Errors that began before the kill, or after a later one, are ignored. Others are added to the kill's
record, its *intent*, if there are more than the kill must cost. That doesn't change this kill's
result: :mod:`chaosd.evidence.cascades` reports a bystander that is hurt again and again.
"""

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import closing
from itertools import chain, islice
from threading import Event

from msgspec import Struct
from msgspec.structs import replace

from chaosd.api_client.api import Api
from chaosd.api_client.cluster import ClusterClient
from chaosd.api_client.resources import ENDPOINT_SLICES
from chaosd.calls import CallFailed, Forbidden
from chaosd.evidence.traffic_rule import (
    MAX_UNAVOIDABLE_SECONDS,
    Level,
    find_unanswered,
    is_clearly_worse,
    judge_with_allowance,
)
from chaosd.http import Client, Deadline
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import Bystanders, Hurt, Shown
from chaosd.ledger.traffic import AFTER, BEFORE, MAX_PORTS
from chaosd.measure.aftermath.bystanders import Calm, Victims, with_errors, with_owners
from chaosd.measure.client.dial import StartThread
from chaosd.measure.service.services import ServiceSlice
from chaosd.measure.timing import to_boot
from chaosd.measure.traffic.allowance import unavoidable_seconds_of_callers
from chaosd.measure.traffic.count import Window, count_steps, steps_between, summarize
from chaosd.measure.traffic.namesakes import Namesakes
from chaosd.measure.traffic.other_kills import seconds_until_next_kill
from chaosd.measure.traffic.prometheus import (
    STEP,
    IncompleteError,
    InDoubtError,
    RequestCounter,
    Store,
    describe_failure,
)
from chaosd.measure.traffic.victim_errors import Process, find_prometheus, read_intents

MAX_SERVICES = 50
"""Of how many Services of other workloads the requests are counted after one kill."""
_MAX_SERVICES_EACH = 5
"""How many Services of one workload are counted, so that it can't use up ``MAX_SERVICES``."""
_MAX_SLICES = 500
"""How many EndpointSlices of one namespace are read."""
_MAX_SECONDS = 60.0
"""Real seconds after which no further Service is asked about."""
_PAUSES_BEFORE_TRIES = (0.0, 1.0, 5.0)
"""In seconds. They are short, because the history waits only two minutes for these counts."""


class _ErrorCounter(Struct, frozen=True):
    """Counts the errors of one Service after another, for one kill. Methods raise CallFailed."""

    store: Store
    namesakes: Namesakes
    """Finds a Service's counters, and keeps those of Services with similar names apart."""
    allowed_seconds: float
    """For how long the kill may cost a bystander all its requests."""
    alone_seconds: float
    """For how long after the kill no other one began."""

    def count(self, namespace: str, service: str, port_names: Sequence[str]) -> int | None:
        """Return a Service's errors if the kill doesn't explain them, else 0; None if unknown."""
        counters = self.namesakes.find_counters(namespace, service, port_names)
        error_counts = []
        is_in_doubt = False
        for counter in counters:
            try:
                if (errors := self._count_source(counter)) is not None:
                    error_counts.append(errors)
            except InDoubtError:
                is_in_doubt = True
        # Each gateway or mesh sees other callers, so one can't clear what another leaves in doubt.
        if is_in_doubt and not any(error_counts):
            return None
        return max(error_counts, default=None)

    def _count_source(self, counter: RequestCounter) -> int | None:
        """Return the errors that one gateway or mesh counted, or 0 if the kill explains them.

        Returns None if it saw too little traffic to tell. Raises InDoubtError.
        """
        timeline = self.store.read(counter, BEFORE + counter.scrape_seconds + STEP, AFTER)
        counts = summarize(timeline, counter, Window(), AFTER)
        level = judge_with_allowance(counts, self.allowed_seconds).level
        if level is Level.NOTHING:
            return None
        # Few errors clear a Service only if no request is missing from the counts.
        may_lack_requests = counts.has_gap or find_unanswered(counts, self.allowed_seconds)
        if level is Level.CALM and not may_lack_requests:
            return 0
        # Many blame it only if they can't be those of a Service with a similar name.
        if level is not Level.HARM or counts.may_be_shared:
            raise InDoubtError("no clear result")
        before_next_kill = count_steps(timeline, steps_between(0, max(1.0, self.alone_seconds)))
        if not is_clearly_worse(before_next_kill, counts.before.share):
            raise InDoubtError("its requests began to fail during a later kill")
        return round(counts.after.errors)


class BystanderTraffic:
    """Counts the bystanders of each kill. ``start`` runs a function on a thread of its own."""

    def __init__(self, process: Process, api: Api, start: StartThread) -> None:
        self._process = process
        self._api = api
        self._start = start

    def count_bystanders(self, intent: Intent, calm: Mapping[WorkloadKey, Calm]) -> None:
        """Start counting the errors of the ``calm`` workloads, if Prometheus is configured."""
        server = find_prometheus(self._process)
        if server is None:
            return
        clock = self._api.clock
        end = to_boot(clock, intent.reserved_at) + AFTER

        def wait_and_count() -> None:
            Event().wait(clock.real(end - clock.boot()))
            for pause in _PAUSES_BEFORE_TRIES:
                Event().wait(clock.real(pause))
                try:
                    with closing(Client()) as client:
                        Event().wait(Store(client, server).lag - clock.real(clock.boot() - end))
                        # Ask for the figures as they were at the end of the counted time.
                        seconds_ago = max(0.0, clock.real(clock.boot() - end))
                        self._count_and_store(intent.id, calm, Store(client, server, seconds_ago))
                    return
                except CallFailed as error:
                    why = describe_failure(error)
            self._store_failure(intent.id, why)

        self._start(wait_and_count)

    def _store_failure(self, intent_id: str, why: str) -> None:
        """Add to the stored comparison of pods why some or all requests weren't counted."""
        intent = read_intents(self._process).get(intent_id)
        if intent and (bystanders := intent.shown.bystanders):
            why = ", ".join(filter(None, (bystanders.why, why)))
            self._process.showed(intent_id, Shown(bystanders=replace(bystanders, why=why)))

    def _count_and_store(
        self, intent_id: str, calm: Mapping[WorkloadKey, Calm], store: Store
    ) -> None:
        """Add the calm workloads' errors to the comparison of their pods. Raises CallFailed."""
        intents = read_intents(self._process)
        intent = intents.get(intent_id)
        if intent is None or intent.shown.bystanders is None:
            return
        allowed_seconds = unavoidable_seconds_of_callers(intent)
        # With so long an allowance, other errors can't be told from those that the kill must cost.
        if allowed_seconds > MAX_UNAVOIDABLE_SECONDS or not store.sources:
            return
        # A workload that chaosd has killed in the meantime is no bystander any more.
        killed = Victims.around(intent, intents.values()).workloads
        calm = {key: workload for key, workload in calm.items() if str(key) not in killed}
        alone_seconds = seconds_until_next_kill(intent, intents.values())
        counter = _ErrorCounter(store, Namesakes(self._api, store), allowed_seconds, alone_seconds)

        errors: dict[WorkloadKey, int] = {}
        deadline = Deadline(_MAX_SECONDS)
        try:
            for key, service, port_names in islice(self._find_services(calm), MAX_SERVICES):
                if deadline.left <= 0:
                    break
                count = counter.count(key.namespace, service, port_names)
                if count is not None:
                    errors[key] = max(count, errors.get(key, 0))
        finally:  # what was counted before a failure stands
            if errors:
                self._store_errors(intent_id, intent.shown.bystanders, calm, errors)

    def _store_errors(
        self,
        intent_id: str,
        bystanders: Bystanders,
        calm: Mapping[WorkloadKey, Calm],
        errors: Mapping[WorkloadKey, int],
    ) -> None:
        # Requests were only read for BEFORE seconds before the kill, so no longer calm is known.
        failing = tuple(
            Hurt(str(key), calm=min(calm[key].seconds, int(BEFORE)), errors=count)
            for key, count in errors.items()
            if count
        )
        failing = with_owners(ClusterClient(self._api), replace(bystanders, hurt=failing)).hurt
        bystanders = with_errors(bystanders, failing, counted=len(errors))
        self._process.showed(intent_id, Shown(bystanders=bystanders))

    def _find_services(
        self, calm: Mapping[WorkloadKey, Calm]
    ) -> Iterator[tuple[WorkloadKey, str, list[str]]]:
        """Yield the workload, name and port names of each Service of a single calm workload."""
        workload_by_uid = {uid: key for key, workload in calm.items() for uid in workload.uids}
        service_counts: Counter[WorkloadKey] = Counter()
        for namespace in dict.fromkeys(key.namespace for key in calm):
            for service, slices in self._read_slices(namespace).items():
                uids = [pod.uid for part in slices for pod in part.endpoints or ()]
                # An unknown pod gives None. That also leaves out a workload that got new pods
                # since the kill, as in a rollout.
                workloads = {workload_by_uid.get(uid) for uid in uids}
                key = workloads.pop() if len(workloads) == 1 else None
                if key is None or key.namespace != namespace:
                    continue
                service_counts[key] += 1
                if service_counts[key] <= _MAX_SERVICES_EACH:
                    ports = {port.name or "" for part in slices for port in part.ports or ()}
                    yield key, service, sorted(ports)[:MAX_PORTS]

    def _read_slices(self, namespace: str) -> Mapping[str, Collection[ServiceSlice]]:
        """Return a namespace's EndpointSlices by Service; none if they can't all be read."""
        pages = self._api.pages(ENDPOINT_SLICES, namespace, ServiceSlice, limit=100)
        try:
            slices = list(islice(chain.from_iterable(pages), _MAX_SLICES + 1))
        except Forbidden:  # no later try would help, and the other namespaces can be counted
            return {}
        except CallFailed as error:
            raise IncompleteError("chaosd could not list EndpointSlices") from error
        # A slice that wasn't read may have the pods of another workload.
        if len(slices) > _MAX_SLICES:
            return {}
        by_service: dict[str, list[ServiceSlice]] = {}
        for part in slices:
            if part.service:
                by_service.setdefault(part.service, []).append(part)
        return by_service
