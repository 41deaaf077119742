"""Adds to a kill's record the errors that real clients got, from its victims and from others.

Errors reach Prometheus late, and they can decide the result. So when chaosd's own test requests
have ended, their sampler notes in the *intent*, the kill's record in chaosd's ledger, which counts
are due, and by when (:func:`with_due_counts`). All outputs wait for them, unless the kill has
already failed. Counts that never come leave it without a pass.

:class:`RealTraffic` works only from the ledger, so the next leader finishes what a restart has
interrupted. It finds the gateways and meshes that count each Service, and stores the counts once
the kill's last requests have been scraped. If nothing counts the Service, the wait ends at once.
After a failed query or write, it tries again while there is time.
:mod:`chaosd.evidence.traffic_rule` judges the counts later.

The errors of other Services can decide an eviction that should cost none, so its counts are due
only once those are there too. After any other kill, they are added later, and no result waits.
"""

import math
from collections.abc import Callable, Mapping, Sequence
from contextlib import closing
from functools import partial
from typing import Protocol

from msgspec import Struct
from msgspec.structs import replace

from chaosd.api_client.api import Api
from chaosd.api_client.clock import ServerClock
from chaosd.calls import CallFailed
from chaosd.config.model import Prometheus
from chaosd.evidence.cascades import count_repeats, may_traffic_come
from chaosd.evidence.completeness import is_counting_traffic
from chaosd.evidence.traffic_rule import MAX_UNAVOIDABLE_SECONDS, has_harm
from chaosd.history.answer import KnownKills, newest_kills
from chaosd.history.records import Kill
from chaosd.history.store import HistoryStore
from chaosd.http import Client
from chaosd.interfaces import Loaded
from chaosd.k8s.meta import WorkloadKey
from chaosd.kill.context import Report
from chaosd.kill.log_events import IntentEvent
from chaosd.ledger.ledger import Intent
from chaosd.ledger.shown import Shown
from chaosd.ledger.store import LedgerStore
from chaosd.ledger.traffic import (
    AFTER,
    LATE,
    MAX_DUE,
    MAX_PORTS,
    AwaitedService,
    Counted,
    SourceCounts,
)
from chaosd.measure.client.dial import StartThread
from chaosd.measure.timing import to_boot
from chaosd.measure.traffic.allowance import (
    excused_seconds,
    unavoidable_seconds,
    unavoidable_seconds_of_callers,
)
from chaosd.measure.traffic.bystander_errors import (
    BystanderCount,
    BystanderCounts,
    have_most_failed,
)
from chaosd.measure.traffic.count import Window, count_service
from chaosd.measure.traffic.earlier_kills import (
    find_earlier_harm,
    list_alike,
    list_failed_callers,
    time_all_kills,
    time_earlier_kills,
)
from chaosd.measure.traffic.namesakes import Namesakes
from chaosd.measure.traffic.other_kills import is_mixed_with_another_kill, with_other_kills
from chaosd.measure.traffic.prometheus import (
    MAX_SCRAPE_SECONDS,
    IncompleteError,
    RequestCounter,
    Store,
    describe_failure,
)

_INGESTION_SECONDS = 5.0
"""How long it takes until a sample can be queried, also in a remote store."""
_SLOW_INGESTION_SECONDS = 60.0
"""For how long samples that are missing at the end of a count may still arrive."""
_MAX_WAIT_SECONDS = max(AFTER, LATE + MAX_SCRAPE_SECONDS) + 120.0
"""How long the outputs wait for the counts: the longest counted time, and two minutes for tries."""
_RETRY_SECONDS = 15.0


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

    @property
    def report(self) -> Report:
        """The log."""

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


def with_due_counts(
    process: Process,
    clock: ServerClock,
    intent: Intent,
    shown: Shown,
    services: Sequence[HitService],
) -> Shown:
    """Add to what chaosd's own samples have ``shown`` that the counts of these Services are due.

    Store both in one write. With two, a reader could take the samples alone for the result.
    """
    if find_prometheus(process) is None:
        return shown
    now, reserved_at = clock.boot(), to_boot(clock, intent.reserved_at)
    # The clock may have jumped since the kill, so keep the number in the ledger's range.
    due = min(max(1, round(now + _MAX_WAIT_SECONDS - reserved_at)), MAX_DUE)
    traffic = {}
    for service in services:
        hit, sampled = round(service.hit_at - reserved_at, 1), round(now - service.hit_at, 1)
        awaited = AwaitedService(service.name, hit, sampled, tuple(service.port_names[:MAX_PORTS]))
        traffic[str(service.workload)] = Counted(
            was_emptied=service.was_emptied, pods=max(1, service.pods), due=due, awaited=awaited
        )
    return replace(shown, traffic=traffic)


class _Target(Struct, frozen=True):
    """A Service to count, with the counters that gateways and meshes have for it."""

    workload: WorkloadKey
    service: AwaitedService
    counters: Sequence[RequestCounter]
    is_for_others: bool = False
    """Whether ``counters`` have all Services instead, to count the others in this one's time."""


class _Progress(Struct):
    """How far this process is with the counts of one kill. Another one can start afresh."""

    next_try: float = -math.inf
    """On the boot clock. Infinite while a try is running."""
    empty_since: float | None = None
    """When Prometheus was first seen to have lost its data, on the boot clock."""
    targets: list[_Target] | None = None
    """None until Prometheus has said which counters it has."""


type _Job = Callable[[Intent, _Progress, Client, Prometheus], float]
"""Counts something of a kill, and returns the seconds until the next try, should that be needed."""


class RealTraffic:
    """Counts the real requests of each kill. ``start`` runs a function on a thread of its own."""

    def __init__(self, process: Process, api: Api, start: StartThread) -> None:
        self._process = process
        self._api = api
        self._clock = api.clock
        self._start = start
        self._progress: dict[tuple[str, _Job], _Progress] = {}  # by the intent's id

    def count_due(self) -> None:
        """Start the next try for each kill whose counts are due. The leader calls this often."""
        server, now = find_prometheus(self._process), self._clock.now()
        intents = read_intents(self._process)
        due: list[tuple[str, _Job]] = []
        for intent in intents.values():
            if is_counting_traffic(intent, now):
                due.append((intent.id, self._count_for_result))
            if may_traffic_come(intent, now) and _awaits_bystanders(intent):
                due.append((intent.id, self._count_afterwards))
        self._progress = {key: self._progress.get(key, _Progress()) for key in due}
        for (intent_id, job), progress in self._progress.items():
            if server and progress.next_try <= self._clock.boot():
                progress.next_try = math.inf
                self._start(partial(self._try, job, intents[intent_id], progress, server))

    def _try(self, job: _Job, intent: Intent, progress: _Progress, server: Prometheus) -> None:
        """Run a job once, and note when to do so again."""
        pause = _RETRY_SECONDS
        try:
            with closing(Client()) as client:
                pause = job(intent, progress, client, server)
        except CallFailed as error:
            # Tenants read the result, so only the log has the server's address and its answer.
            reason = str(error)
            if isinstance(error.__cause__, CallFailed):
                reason += f": {error.__cause__}"
            self._process.report.stepped(intent, IntentEvent.TRAFFIC_NOT_COUNTED, error=reason)
        finally:
            progress.next_try = self._clock.boot() + pause

    def _count_for_result(
        self, intent: Intent, progress: _Progress, client: Client, server: Prometheus
    ) -> float:
        """Store the counts that a result waits for, or why Prometheus can't be asked."""
        stored = intent.shown.traffic
        try:
            if progress.targets is None:
                progress.targets = self._find_targets(intent, progress, client, server)
            if progress.targets is None:
                return _RETRY_SECONDS
            if (seconds_left := self._seconds_until_scraped(intent, progress.targets)) > 0:
                return min(_RETRY_SECONDS, seconds_left)
            if shown := self._count(intent, progress.targets, client, server):
                self._store(intent, shown)
        except CallFailed as error:
            # The counts stay due. The reason is stored now, because this try may be the last.
            failure = (SourceCounts("Prometheus", why=describe_failure(error)),)
            traffic = {key: replace(old, sources=failure) for key, old in stored.items()}
            self._store(intent, Shown(traffic=traffic))
            raise
        return _RETRY_SECONDS

    def _count_afterwards(
        self, intent: Intent, _: _Progress, client: Client, server: Prometheus
    ) -> float:
        """Store the errors of other Services after a kill that may cost them some."""
        age = self._seconds_since(intent, AFTER)
        store = Store(client, server, seconds_ago=self._clock.real(age))
        if age < _INGESTION_SECONDS or self._clock.real(age) < store.lag:
            return max(_INGESTION_SECONDS, -age)
        counts = self._new_count(intent, store, Window()).count(store.find_all_counters())
        if counts.missing and age < _SLOW_INGESTION_SECONDS:
            return _RETRY_SECONDS
        if not counts.bystanders.counted:
            return math.inf
        self._process.showed(intent.id, Shown(bystanders=counts.bystanders))
        return _RETRY_SECONDS  # in case that write has failed

    def _store(self, intent: Intent, shown: Shown) -> None:
        # While a query hung, the time may have run out, or another leader may have finished. The
        # result has then been published, and must not change.
        newest = read_intents(self._process).get(intent.id, intent)
        if is_counting_traffic(newest, self._clock.now()) and shown.traffic != newest.shown.traffic:
            # The names come first, so that the result has them. Each part gets its line in the log.
            if shown.bystanders:
                self._process.showed(intent.id, Shown(bystanders=shown.bystanders))
            self._process.showed(intent.id, Shown(traffic=shown.traffic))

    def _find_targets(
        self, intent: Intent, progress: _Progress, client: Client, server: Prometheus
    ) -> list[_Target] | None:
        """Return the awaited Services that have counters; None if it is too early to tell."""
        age = self._seconds_since(intent, 0.0)
        now, at_kill = Store(client, server), Store(client, server, self._clock.real(age))
        # A Prometheus that was down for minutes has no recent samples, so ask as of the kill too.
        finders = [Namesakes(self._api, store) for store in (now, at_kill)]
        targets = []
        for name, counted in intent.shown.traffic.items():
            workload, service = WorkloadKey.parse(name), counted.awaited
            # Release 0.5.0 didn't store what to count.
            if service is None:
                return None
            for finder in finders:
                if counters := finder.find_counters(
                    workload.namespace, service.name, service.ports
                ):
                    targets.append(_Target(workload, service, counters))
                    break
        # One that has restarted without its data needs time to find the gateways again. Until its
        # first scrape, it can't be told from one that never scrapes, so that waits too.
        if len(targets) < len(intent.shown.traffic) and not at_kill.has_targets:
            progress.empty_since = progress.empty_since or self._clock.boot()
            if self._clock.boot() < progress.empty_since + MAX_SCRAPE_SECONDS:
                return None
        service = intent.shown.traffic[intent.workload].awaited if _is_judged(intent) else None
        if service and (counters := now.find_all_counters() or at_kill.find_all_counters()):
            workload = WorkloadKey.parse(intent.workload)
            targets.append(_Target(workload, service, counters, is_for_others=True))
        return targets

    def _seconds_since(self, intent: Intent, seconds_after_kill: float) -> float:
        return (self._clock.now() - intent.reserved_at).total_seconds() - seconds_after_kill

    def _seconds_until_scraped(self, intent: Intent, targets: Sequence[_Target]) -> float:
        """Return how long it takes until Prometheus has all requests of the kill."""
        # The recovery, or an outage that the owner's own client saw, may be stored meanwhile.
        # Both change for how long to count, so the windows are chosen again at each try.
        intents = read_intents(self._process)
        ends = (_end_of(target, _choose_window(intent, target, intents)) for target in targets)
        return _INGESTION_SECONDS - self._seconds_since(intent, max(ends, default=-math.inf))

    def _count(
        self, intent: Intent, targets: Sequence[_Target], client: Client, server: Prometheus
    ) -> Shown | None:
        """Return the counts of a kill; None if its last samples may still arrive."""
        intents = read_intents(self._process)
        bystanders = None
        # Each workload gets an entry even if nothing counts it, because that ends the wait.
        traffic = {name: Counted(pods=old.pods) for name, old in intent.shown.traffic.items()}
        for target in targets:
            workload = str(target.workload)
            window = _choose_window(intent, target, intents)
            # Each Service is counted as of the end of its own window.
            age = self._seconds_since(intent, _end_of(target, window))
            store = Store(client, server, seconds_ago=self._clock.real(age))
            if self._clock.real(age) < store.lag:
                return None
            if target.is_for_others:  # it comes last
                own = [counter for each in targets[:-1] for counter in each.counters]
                counts = self._new_count(intent, store, window).count(target.counters, own)
                bystanders = counts.bystanders
                counted = self._with_others(intent, traffic[workload], counts)
            else:
                counted = self._count_victim(intent, target, store, window, intents)
            if age < _SLOW_INGESTION_SECONDS and any(each.has_gap for each in counted.sources):
                return None
            traffic[workload] = counted
        return Shown(traffic=traffic, bystanders=bystanders)

    def _count_victim(
        self,
        intent: Intent,
        target: _Target,
        store: Store,
        window: Window,
        intents: Mapping[str, Intent],
    ) -> Counted:
        """Count the Service of a workload that was hit, and see what else may explain errors."""
        workload = str(target.workload)
        counted = replace(
            intent.shown.traffic[workload],
            sources=count_service(store, target.counters, window),
            unavoidable=excused_seconds(intent, workload),
            has_other_kill=is_mixed_with_another_kill(intent, workload, intents.values()),
            due=None,
            awaited=None,
        )
        counted = with_other_kills(counted, intent, target.workload, intents.values())
        # Real traffic can only fail the workload that the kill was aimed at, not a drained one.
        if workload != intent.workload or not has_harm(counted):
            return counted
        counted = replace(counted, is_widespread=have_most_failed(store, target.counters, window))
        # Only repeated harm fails a kill. The answer is stored, so that this record alone has a
        # result, even after the earlier one has expired.
        kill = _record_with(intent, Shown(traffic={workload: counted}))
        earlier = kill and find_earlier_harm(
            kill, self._read_kills(workload), self._withdrawals_of(kill)
        )
        if not earlier:
            return counted
        # A suspect is a workload of another namespace that was killed during the errors. It is
        # cleared if the harm also came without it.
        suspects = tuple(suspect for suspect in counted.suspects if suspect in earlier.suspects)
        return replace(counted, follows_harm=True, suspects=suspects)

    def _new_count(self, intent: Intent, store: Store, window: Window) -> BystanderCount:
        intents = read_intents(self._process).values()
        return BystanderCount(self._api, store, window, intent, intents, self._read_kills)

    def _with_others(self, intent: Intent, counted: Counted, counts: BystanderCounts) -> Counted:
        """Add the other Services to a victim's counts, and whether their errors are a repeat."""
        others = counts.others
        counted = replace(counted, sources=(*counted.sources, *counts.missing), others=others)
        shown = Shown(traffic={intent.workload: counted}, bystanders=counts.bystanders)
        if not (others and (kill := _record_with(intent, shown))):
            return counted
        withdrawals = self._withdrawals_of(kill)
        if others.failing:
            alike = list_alike(kill, self._read_kills(kill.workload), withdrawals)
            others = replace(others, repeats=count_repeats(kill, alike))
        else:
            callers = list_failed_callers(kill, self._read_all_records(kill.workload), withdrawals)
            others = replace(others, has_idle_caller=not callers <= counts.busy)
        return replace(counted, others=others)

    def _read_kills(self, workload: str | None = None) -> list[Kill]:
        """Like :meth:`_read_all_records`, but without the history if that can't be read."""
        try:
            return self._read_all_records(workload)
        except CallFailed:  # the history can't be read, but the ledger has the newest kills
            return [*self._list_recent_kills().values()]

    def _read_all_records(self, workload: str | None) -> list[Kill]:
        """Return at least one workload's kills, or else all, which is slow. Raises CallFailed."""
        containing = [workload] if workload else None
        try:
            stored = self._process.history.read_kills(None, lambda _: None, containing)
            return [*KnownKills(self._list_recent_kills(), stored, None).all()]
        except CallFailed as error:
            raise IncompleteError("chaosd could not read its history") from error

    def _list_recent_kills(self) -> Mapping[str, Kill]:
        last_read = self._process.store.last
        return newest_kills(last_read.ledger) if last_read else {}

    def _withdrawals_of(self, kill: Kill) -> Sequence[int]:
        last_read = self._process.store.last
        return last_read.ledger.withdrawals(kill.workload) if last_read else ()


def _record_with(intent: Intent, shown: Shown) -> Kill | None:
    """Return the record that a kill will have once this is stored too."""
    return Kill.of(replace(intent, shown=intent.shown.updated(shown)))


def _is_judged(intent: Intent) -> bool:
    """Whether the errors of other Services can decide a kill, because it should cost none."""
    has_other_pods = intent.shown.traffic.get(intent.workload, Counted()).pods > 1
    return has_other_pods and not unavoidable_seconds(intent)


def _awaits_bystanders(intent: Intent) -> bool:
    """Whether other Services' errors, which decide nothing, are yet to be added to a kill."""
    bystanders = intent.shown.bystanders
    if bystanders is None or bystanders.counted or _is_judged(intent):
        return False
    # With a longer allowance, other errors can't be told from those that the kill must cost.
    return unavoidable_seconds_of_callers(intent) <= MAX_UNAVOIDABLE_SECONDS


def _end_of(target: _Target, window: Window) -> float:
    """Return when the counted time of a Service ends, in seconds after the kill's reservation."""
    return target.service.hit + window.end_seconds(target.counters)


def _choose_window(intent: Intent, target: _Target, intents: Mapping[str, Intent]) -> Window:
    """Decide which requests to a Service belong to the kill, by what is known of it so far."""
    workload = str(target.workload)
    earlier_kills = time_earlier_kills(intent, workload, intents.values())
    # A caller may also have failed in the kills of its other backends, which is no noise.
    if target.is_for_others:
        earlier_kills = time_all_kills(intent, intents.values())
    # A kill that must cost errors is counted for a fixed time.
    if excused_seconds(intent, workload):
        return Window(None, earlier_kills)
    # Any other is counted until the old pod is gone and the new one Ready. Test requests go on at
    # least that long. For the workload that the kill was aimed at, the exact times may be known.
    settled_seconds = target.service.sampled
    if workload == intent.workload and intent.recovery_seconds is not None:
        moments = intent.shown.moments.get(workload)
        old_pod_ended = moments.ended if moments and moments.ended else 0.0
        settled_seconds = min(settled_seconds, max(intent.recovery_seconds, old_pod_ended))
    return Window(settled_seconds, earlier_kills)
