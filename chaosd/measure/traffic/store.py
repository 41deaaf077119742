"""Ask Prometheus how the request counters of a Service grew, from step to step."""

import math
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from enum import Enum, auto
from functools import cached_property

from msgspec import Struct

from chaosd.calls import CallFailed
from chaosd.config.model import Prometheus
from chaosd.http import Client, Deadline
from chaosd.measure.traffic.sources import SOURCES, Source, selectors_for
from chaosd.probes.ask import query, query_over_time
from chaosd.probes.judge import Series, data_warning

STEP = 5
"""Seconds between the moments at which counters are compared."""
MAX_SCRAPE = 120
"""The longest scrape interval that chaosd waits for, in seconds."""
_SAMPLED = 2 * MAX_SCRAPE
"""The samples of so many seconds tell the scrape interval."""
_TIMEOUT = 10.0
_MAX_COUNT = 1e18
_CLUSTER_LABELS = ("cluster", "cluster_name", "k8s_cluster", "k8s_cluster_name")
"""The labels that metrics stores commonly use to tell clusters apart."""

type Steps = Mapping[int, float]
"""By how much a counter grew in each step that had a scrape. Step 1 is the first to end after the
kill."""


class InDoubtError(Exception):
    """The numbers that Prometheus gives may not be those of this Service; the message says why."""


class Sharing(Enum):
    """Whether the series of a Service may have the requests of another one too."""

    NO = auto()
    UNKNOWN = auto()
    YES = auto()


class RequestCounter(Struct, frozen=True):
    """The series in which a source counts one Service. ``scrape``: the seconds between samples."""

    source: Source
    selectors: tuple[str, ...]
    scrape: int
    sharing: Sharing = Sharing.NO


class Timeline(Struct, frozen=True):
    """What a counter saw around a kill. ``started`` is None unless the source has such a metric."""

    requests: Steps
    errors: Steps
    started: Steps | None = None
    has_gap: bool = False
    """Whether a gateway restarted after the kill, or wasn't scraped to the end."""
    why: str | None = None
    """Why ``started`` is missing, although the source has it."""


class Store:
    """A Prometheus, as it was ``late`` seconds ago. Methods raise CallFailed and InDoubtError."""

    def __init__(self, client: Client, server: Prometheus, late: float = 0.0) -> None:
        self._client = client
        self._server = server
        self._late = late

    @cached_property
    def _at(self) -> float:
        """That moment on Prometheus' own clock, which may differ from the cluster's."""
        result = query(self._client, self._server, "vector(time())", Deadline(_TIMEOUT))
        return _check_number(sum(series.value for series in result.series)) - self._late

    @cached_property
    def sources(self) -> list[Source]:
        """The sources that count any requests in this cluster."""
        return [each for each in SOURCES if self._query(f"count({self._series(each.metric)})")]

    def find_counters(
        self, namespace: str, service: str, ports: Sequence[str] = ()
    ) -> list[RequestCounter]:
        """Find all that count a Service's requests. ``ports`` are its ports' names, if known."""
        counters: dict[str, RequestCounter] = {}
        for source in self.sources:
            if source.is_fallback and source.name in counters:
                continue
            # One at a time, so that no URL gets too long for a proxy.
            selectors = selectors_for(source, namespace, service, ports)
            samples = {labels: self._count_samples(source, labels) for labels in selectors}
            if used := tuple(labels for labels in selectors if samples[labels]):
                steps = round(_SAMPLED / max(samples.values()) / STEP)
                scrape = min(MAX_SCRAPE, max(1, steps) * STEP)
                key = source.metric if source.name in counters else source.name
                counters[key] = RequestCounter(source, used, scrape)
        return [*counters.values()]

    def _count_samples(self, source: Source, labels: str) -> float:
        series = self._series(source.metric, labels)
        results = self._query(f"max(count_over_time({series}[{_SAMPLED}s]))")
        return _check_number(sum(each.value for each in results))

    def list_service_names(self, counter: RequestCounter) -> set[str]:
        """Return what a counter's series have in the label ``service``, as their source set it."""
        names = set()
        for labels in counter.selectors:
            series = f"count_over_time({self._series(counter.source.metric, labels)}[{_SAMPLED}s])"
            for each in self._query(f"count by (exported_service, service) ({series})"):
                names.add(each.labels.get("exported_service") or each.labels.get("service", ""))
        return names

    def read(self, counter: RequestCounter, before: float, after: float) -> Timeline:
        """Read a counter from ``before`` seconds before a kill, which was ``after`` seconds ago."""
        source = counter.source
        if counter.sharing is Sharing.YES:
            raise InDoubtError(f"{source.name}'s metrics have the same name for another Service")

        def read_steps(*metrics: tuple[str, str]) -> Steps:
            steps: dict[int, float] = defaultdict(float)
            for labels in counter.selectors:
                series = [self._series(metric, labels, more) for metric, more in metrics]
                for at, growth in self._read_growth(source, series, before + after):
                    steps[math.ceil((at - self._at + after) / STEP)] += growth
            return dict(steps)

        requests = read_steps((source.metric, ""))
        errors = read_steps(*source.error_series)
        has_gap = any(self._has_gap(counter, labels, after) for labels in counter.selectors)
        try:
            started = read_steps((source.started, "")) if source.started else None
        except (InDoubtError, CallFailed) as error:  # the other figures still stand
            return Timeline(requests, errors, None, has_gap, str(error))
        return Timeline(requests, errors, started, has_gap)

    def _read_growth(
        self, source: Source, series: Sequence[str], seconds: float
    ) -> Iterator[tuple[float, float]]:
        """Yield when each step ended, and by how much these series grew in it."""
        growth = " or ".join(map(_step_growth, series))
        promql = f"sum by ({', '.join(_CLUSTER_LABELS)}) ({growth})[{seconds:.0f}s:{STEP}s]"
        result = query_over_time(self._client, self._server, promql, Deadline(_TIMEOUT), self._at)
        _check_warnings(result.warnings)
        self._check_cluster(source, [curve.labels for curve in result.curves])
        for curve in result.curves:
            yield from ((at, _check_number(value)) for at, value in curve.points)

    def _has_gap(self, counter: RequestCounter, labels: str, after: float) -> bool:
        series = self._series(counter.source.metric, labels)
        scrape = counter.scrape + STEP
        # A restart takes along what the gateway had counted since its last scrape.
        restarted = f"resets({series}[{after + scrape:.0f}s]) > 0"
        since_kill, at_end = (
            f"count by (job, instance) (count_over_time({series}[{seconds:.0f}s]))"
            for seconds in (after + scrape, scrape)
        )
        return bool(self._query(f"count({restarted} or ({since_kill} unless {at_end}))"))

    def _check_cluster(self, source: Source, clusters: Sequence[Mapping[str, str]]) -> None:
        """Other clusters have Services of the same name."""
        labels = sorted({name for cluster in clusters for name in cluster})
        if self._server.cluster_labels or not labels:
            return
        by, labelled = f"group by ({', '.join(labels)})", f'{{{labels[0]}!=""}}'
        scraped = self._query(f"{by} (up{labelled}) or {by} ({source.metric}{labelled})")
        known = (*clusters, *(series.labels for series in scraped))
        if len({tuple(sorted(cluster.items())) for cluster in known}) > 1:
            raise InDoubtError(
                f"Prometheus has series of several clusters, by the label {labels[0]}:"
                " write which is this one in prometheus.clusterLabels"
            )

    def _series(self, metric: str, *matchers: str) -> str:
        return f"{metric}{{{','.join(filter(None, (*matchers, self._server.cluster_labels)))}}}"

    def _query(self, promql: str) -> Sequence[Series]:
        result = query(self._client, self._server, promql, Deadline(_TIMEOUT), self._at)
        _check_warnings(result.warnings)
        return result.series


def _step_growth(counter: str) -> str:
    """PromQL for what each series of a counter has grown by in the last step.

    Unlike `increase`, it counts a new series, such as that of the first error ever. A series has
    started from zero again if it has fallen, or if it was missing while its target was scraped:
    the gateway was restarted. One whose target was only away for some minutes has not.
    """
    ago = f"offset {STEP}s"
    now = f"last_over_time({counter}[{STEP}s])"
    away = f"last_over_time({counter}[15m] {ago}) unless on (job, instance) (up {ago} == 1)"
    return f"(({now} - ({counter} {ago} or ({away})) >= 0) or {now})"


def _check_warnings(warnings: Sequence[str]) -> None:
    if (warning := data_warning(warnings)) is not None:
        raise InDoubtError(f"Prometheus warns: {warning}")


def _check_number(number: float) -> float:
    if not 0 <= number < _MAX_COUNT:
        raise CallFailed("Prometheus returned a request count that is not a possible number")
    return number
