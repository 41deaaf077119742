"""Count a Service's real requests and errors, before and after a kill.

Gateways and meshes count requests, and Prometheus stores the counts. Only these show what users
got. :mod:`chaosd.evidence.traffic_rule` says what the figures mean.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property

from msgspec.structs import replace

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
from chaosd.ledger.traffic import AFTER, BEFORE, JUST_BEFORE, TAIL, Growth, Requests, SourceCounts
from chaosd.measure.traffic.sources import SOURCES, Source, selectors_for
from chaosd.probes.ask import query
from chaosd.probes.judge import Series, data_warning

_STEP = 10
"""Seconds between the moments at which counters are compared."""
_TIMEOUT = 10.0
_MAX_COUNT = 1e18
_CLUSTER_LABELS = ("cluster", "cluster_name", "k8s_cluster", "k8s_cluster_name")
"""The labels that metrics stores commonly use to tell clusters apart."""
_BY_CLUSTER = f"by ({', '.join(_CLUSTER_LABELS)})"


class _InDoubtError(Exception):
    """The numbers that Prometheus gives may not be those of this Service; the message says why."""


def count_service(
    client: Client,
    server: Prometheus,
    namespace: str,
    service: str,
    late: float = 0,
    *,
    ports: Sequence[str] = (),
    is_costly: bool = False,
) -> tuple[SourceCounts, ...]:
    """Count the real traffic of the ``AFTER`` seconds that ended ``late`` seconds ago.

    ``ports`` are the names of the Service's ports, if known. ``is_costly``: the kill must cost
    errors. The result is empty if nothing counts its requests. Raises CallFailed.
    """
    store = _Store(client, server, late)
    results = []
    for source in SOURCES:
        selectors = selectors_for(source, namespace, service, ports)
        try:
            if counts := store.count_source(source, selectors, is_costly=is_costly):
                results.append(_with_hidden_errors(counts, store, source, selectors))
        except _InDoubtError as doubt:
            results.append(SourceCounts(source.name, why=str(doubt)))
    return tuple(results)


def _with_hidden_errors(
    counts: SourceCounts, store: _Store, source: Source, selectors: Sequence[str]
) -> SourceCounts:
    """Add the counters of the errors that a source leaves out. The others stand if that fails."""
    try:
        counts = replace(counts, unrouted=store.count_unrouted(source))
        return replace(counts, started=store.count_started(source, selectors))
    except (_InDoubtError, CallFailed) as error:
        return replace(counts, why=str(error))


class Survey:
    """Counts the errors of many Services after one kill, with few queries for each.

    ``late`` says for how many seconds ``AFTER`` has been over. The kill must cost all requests of
    ``unavoidable`` seconds, and was the newest one for ``alone`` seconds. Its methods raise
    CallFailed.
    """

    def __init__(
        self,
        client: Client,
        server: Prometheus,
        late: Callable[[], float],
        unavoidable: float,
        alone: float,
    ) -> None:
        self._alone = alone
        self._client = client
        self._server = server
        self._late = late
        self._unavoidable = unavoidable

    @property
    def can_tell(self) -> bool:
        """Whether errors can be told from those that the kill must cost, and any are counted."""
        return self._unavoidable <= MAX_UNAVOIDABLE and bool(self._sources)

    @cached_property
    def _sources(self) -> list[Source]:
        store = _Store(self._client, self._server, self._late())
        with suppress(_InDoubtError):
            return [source for source in SOURCES if store.has_series(source)]
        return []

    def count_errors(self, namespace: str, service: str, ports: Sequence[str]) -> int | None:
        """Count a Service's errors if the kill doesn't explain them, else 0; None if unknown."""
        results = []
        is_in_doubt = False
        for source in self._sources:
            try:
                errors = self._count_at(source, selectors_for(source, namespace, service, ports))
                results += [] if errors is None else [errors]
            except _InDoubtError:
                is_in_doubt = True
        # Each source sees other callers, so one can't clear what another leaves in doubt.
        return None if is_in_doubt and not any(results) else max(results, default=None)

    def _count_at(self, source: Source, selectors: Sequence[str]) -> int | None:
        """Like :meth:`count_errors`, for one source. Raises _InDoubtError."""
        store = _Store(self._client, self._server, self._late())
        counts = store.count_source(source, selectors, is_costly=True)
        reading = compare_costly(counts, self._unavoidable) if counts else None
        if counts is None or reading is None or reading.level is Level.NOTHING:
            return None
        if reading.level is Level.CALM:
            counts = replace(counts, started=store.count_started(source, selectors))
            if find_unanswered(counts, self._unavoidable) is None:
                return 0
        if reading.level is not Level.HARM:
            raise _InDoubtError("no clear result")
        if self._alone < AFTER:
            seconds = max(1.0, self._alone)
            first = store.count_span(source, selectors, seconds, AFTER - seconds)
            if not is_clearly_worse(first, counts.before.share):
                raise _InDoubtError("its requests began to fail during a later kill")
        return round(counts.after.errors)


@dataclass(frozen=True)
class _Store:
    """A Prometheus, asked about a kill that was ``AFTER`` and ``late`` seconds ago."""

    client: Client
    server: Prometheus
    late: float

    def count_source(
        self, source: Source, selectors: Sequence[str], *, is_costly: bool
    ) -> SourceCounts | None:
        """The requests and errors that a source has counted in this cluster; None without any."""
        totals = [0.0, 0.0, 0.0, 0.0]
        # One at a time, so that no URL gets too long for a proxy.
        for labels in selectors:
            after, before = self._growth(self._requests(source, labels))
            if not after and not before:
                continue
            self._check_cluster(source, [*after, *before])
            errors_after, errors_before = self._growth(self._errors(source, labels))
            for index, series in enumerate((before, errors_before, after, errors_after)):
                totals[index] += _total(series)
        if not any(totals):
            return None
        counts = SourceCounts(
            source.name, Requests(*totals[:2]), Requests(*totals[2:]), who=source.who
        )
        if not (is_costly and (counts.after.errors or source.started)):
            return counts
        just_before = self.count_span(source, selectors, JUST_BEFORE, AFTER)
        tail = self.count_span(source, selectors, TAIL, 0)
        return replace(counts, just_before=just_before, tail=tail)

    def count_span(
        self, source: Source, selectors: Sequence[str], seconds: float, end: float
    ) -> Requests:
        """The requests and errors of ``seconds``, until ``end`` seconds before ``AFTER`` ends."""
        requests = errors = 0.0
        for labels in selectors:
            requests += _total(self._during(self._requests(source, labels), seconds, end))
            errors += _total(self._during(self._errors(source, labels), seconds, end))
        return Requests(requests, errors)

    def count_started(self, source: Source, selectors: Sequence[str]) -> Growth | None:
        """The requests that began, if the source has a counter of its own for those."""
        if source.started is None:
            return None
        starts = replace(source, metric=source.started)
        counters = [self._requests(starts, labels) for labels in selectors]
        return Growth(
            *(
                sum(_total(self._during(counter, seconds, end)) for counter in counters)
                for seconds, end in ((BEFORE, AFTER), (AFTER, 0), (TAIL, 0))
            )
        )

    def count_unrouted(self, source: Source) -> Growth | None:
        """The errors without a Service's name, if the source has such."""
        if source.unrouted is None:
            return None
        counter = source.unrouted.replace("{cluster}", self.server.cluster_labels)
        after, before = map(_total, self._growth([counter]))
        return Growth(before, after)

    def has_series(self, source: Source) -> bool:
        """Whether the source counts any requests in this cluster."""
        series = f"{source.metric}{{{self.server.cluster_labels}}}"
        return bool(self._query(f"count({series} offset {self.late + 1:.0f}s)"))

    def _requests(self, source: Source, labels: str) -> list[str]:
        return [f"{source.metric}{{{labels},{self.server.cluster_labels}}}"]

    def _errors(self, source: Source, labels: str) -> list[str]:
        cluster = self.server.cluster_labels
        return [f"{source.metric}{{{labels},{error},{cluster}}}" for error in source.errors]

    def _check_cluster(self, source: Source, requests: Sequence[Series]) -> None:
        """Other clusters have Services of the same name."""
        labels = sorted({name for series in requests for name in series.labels})
        if self.server.cluster_labels or not labels:
            return
        by = f"group by ({', '.join(labels)})"
        labelled = f'{{{labels[0]}!=""}} offset {self.late + 1:.0f}s'
        scraped = self._query(f"{by} (up{labelled}) or {by} ({source.metric}{labelled})")
        clusters = [series.labels for series in (*scraped, *requests)]
        if len({tuple(sorted(cluster.items())) for cluster in clusters}) > 1:
            raise _InDoubtError(
                f"Prometheus has series of several clusters, by the label {labels[0]}:"
                " write which is this one in prometheus.clusterLabels"
            )

    def _growth(self, counters: Sequence[str]) -> tuple[Sequence[Series], Sequence[Series]]:
        """By how much counters have grown in each cluster, after the kill and before it."""
        return self._during(counters, AFTER, 0), self._during(counters, BEFORE, AFTER)

    def _during(self, counters: Sequence[str], seconds: float, end: float) -> Sequence[Series]:
        steps = " or ".join(map(_step_growth, counters))
        # Older Prometheus knows no offset of 0 s.
        span = f"[{seconds:.0f}s:{_STEP}s] offset {end + self.late + 1:.0f}s"
        return self._query(f"sum_over_time(sum {_BY_CLUSTER} ({steps}){span})")

    def _query(self, promql: str) -> Sequence[Series]:
        result = query(self.client, self.server, promql, Deadline(_TIMEOUT))
        if (warning := data_warning(result.warnings)) is not None:
            raise _InDoubtError(f"Prometheus warns: {warning}")
        return result.series


def _step_growth(counter: str) -> str:
    """PromQL for what each series of a counter has grown by in the last step.

    Unlike `increase`, it counts a new series, such as that of the first error ever. A series has
    started from zero again if it has fallen, or if it was missing while its target was scraped:
    the gateway was restarted. One whose target was only away for some minutes has not.
    """
    ago = f"offset {_STEP}s"
    now = f"last_over_time({counter}[{_STEP}s])"
    away = f"last_over_time({counter}[15m] {ago}) unless on (job, instance) (up {ago} == 1)"
    return f"(({now} - ({counter} {ago} or ({away})) >= 0) or {now})"


def _total(series: Iterable[Series]) -> float:
    total = sum(item.value for item in series)
    if not 0 <= total < _MAX_COUNT:
        raise CallFailed("Prometheus returned a request count that is not a possible number")
    return total
