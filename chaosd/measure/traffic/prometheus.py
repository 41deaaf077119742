"""Asks Prometheus how the request counters of a Service grew around a kill.

The counters belong to a *source*: a gateway or mesh, such as Traefik or Linkerd. The counting of
real traffic first calls :meth:`Store.find_counters`, to learn which sources see a Service. Some
minutes after the kill, :meth:`Store.read` returns a :class:`Timeline`: the new requests and errors
in each *step* of 5 seconds. The caller adds those up for the kill's record.
:meth:`Store.survey` gives the totals of all Services at once.

Wrong numbers would blame a workload for nothing. So if they may include another Service or cluster,
a method raises :class:`InDoubtError`. If a query fails or its answer may be incomplete, it raises
CallFailed, and a later try may succeed.
"""

import json
import math
import re
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from enum import Enum, auto
from functools import cached_property

from msgspec import Struct
from msgspec.structs import replace

from chaosd.calls import CallFailed
from chaosd.config.model import Prometheus
from chaosd.http import Client, Deadline
from chaosd.k8s.request_counters import Source
from chaosd.ledger.traffic import BEFORE, Requests
from chaosd.measure.traffic.sources import (
    SOURCES,
    list_naming_labels,
    selectors_for,
    selectors_for_all,
)
from chaosd.probes.ask import query, query_over_time
from chaosd.probes.judge import Series, data_warning

STEP = 5
"""Seconds between the moments at which counters are compared."""
MAX_SCRAPE_SECONDS = 120
"""The longest scrape interval that chaosd waits for."""
_RECENT_SECONDS = 2 * MAX_SCRAPE_SECONDS
"""How far back chaosd looks for a Service's series. Their samples tell the scrape interval."""
_QUERY_SECONDS = 10.0
_MAX_LAG_SECONDS = 60.0
_MAX_COUNT = 1e18
_MAX_STRAY_SECONDS = 3600
"""How far outside a query's range a sample may be. Some stores round the range."""
_MAX_TARGETS, _MAX_TARGETS_LENGTH = 35, 700
"""How many scrape targets a query names, and in how many characters. Proxies limit a URL."""
_CLUSTER_LABELS = ("cluster", "cluster_name", "k8s_cluster", "k8s_cluster_name")
"""The labels that metrics stores commonly use to tell clusters apart."""

type Steps = Mapping[int, float]
"""By how much a counter grew in each step that had a scrape. Step 1 is the first to end after the
kill."""
type _Metrics = Sequence[tuple[str, str]]
"""Names of metrics, each with a further label matcher."""


class InDoubtError(Exception):
    """The numbers that Prometheus gives may not be those of this Service; the message says why."""


class IncompleteError(CallFailed):
    """Something that a count needs is missing for now. The message says what, for any tenant."""


def describe_failure(error: CallFailed) -> str:
    """Say why a count failed. Tenants read this, so it has no address."""
    return str(error) if isinstance(error, IncompleteError) else "chaosd could not query Prometheus"


class Sharing(Enum):
    """Whether the series of a Service may have the requests of another one too."""

    NO = auto()
    UNKNOWN = auto()
    YES = auto()


class RequestCounter(Struct, frozen=True):
    """The series in which one source counts the requests to one Service."""

    source: Source
    selectors: tuple[str, ...]
    """The label matchers of those series. Each is queried by itself."""
    scrape_seconds: int
    """The time between two samples, rounded to whole steps."""
    sharing: Sharing = Sharing.NO


class Timeline(Struct, frozen=True):
    """The requests and errors that one source counted around a kill, step by step."""

    requests: Steps
    errors: Steps
    started: Steps | None = None
    """The requests that began. Only a source whose ``requests`` leave out those that their callers
    gave up on has this metric."""
    has_gap: bool = False
    """Whether a gateway restarted after the kill, or wasn't scraped to the end."""
    is_unscraped: bool = False
    """Whether that is so of the whole source, and not only of some of its proxies."""


class Surveyed(Struct, frozen=True):
    """The totals of one of a source's Services, before a kill and after it."""

    counter: RequestCounter
    name: str
    """What the source calls the Service: the values of some labels."""
    matchers: str
    """The label matchers for that name."""
    before: Requests
    after: Requests


class Store:
    """Queries Prometheus as it was at one moment, ``seconds_ago`` before the first query.

    All queries are evaluated at that moment, so their answers fit together.
    """

    def __init__(self, client: Client, server: Prometheus, seconds_ago: float = 0.0) -> None:
        self._client = client
        self._server = server
        self._seconds_ago = seconds_ago
        self._up = self._series("up") if server.cluster_labels else "up"  # of all its targets

    @cached_property
    def _clock(self) -> tuple[float, float]:
        """The Unix time for which the server evaluates a query of "now", and its :attr:`lag`."""
        result = query(self._client, self._server, "vector(time())", Deadline(_QUERY_SECONDS))
        evaluated_at = _check_number(sum(series.value for series in result.series))
        return evaluated_at, min(max(0.0, result.at - evaluated_at), _MAX_LAG_SECONDS)

    @property
    def lag(self) -> float:
        """For how many seconds the server hides new samples. Read no moment that is more recent.

        Prometheus has no lag. VictoriaMetrics answers as of 30 s ago (``-search.latencyOffset``),
        but dates the answer now. Releases before 1.85 let no query turn that off.
        """
        return self._clock[1]

    @property
    def _moment(self) -> float:
        """The store's moment in Unix seconds, by Prometheus' clock. The cluster's may differ."""
        evaluated_at, lag = self._clock
        return evaluated_at + lag - self._seconds_ago

    @cached_property
    def has_targets(self) -> bool:
        """Whether Prometheus had scraped anything shortly before the store's moment."""
        return bool(self._query(f"count({self._up})"))

    @cached_property
    def sources(self) -> list[Source]:
        """The sources that count any requests in this cluster."""
        return [
            source for source in SOURCES if self._query(f"count({self._series(source.metric)})")
        ]

    def find_counters(
        self,
        namespace: str,
        service: str,
        port_names: Sequence[str] = (),
        choose_selectors: Callable[[Source, str, str, Sequence[str]], list[str]] = selectors_for,
    ) -> list[RequestCounter]:
        """Return a counter for each source that has recent samples of a Service."""
        counters: list[RequestCounter] = []
        for source in self.sources:
            # A fallback also counts attempts that were retried, so the gateway's other metric wins.
            if source.is_fallback and any(other.source.name == source.name for other in counters):
                continue
            sample_counts = {}
            # One selector at a time, so that no URL gets too long for a proxy.
            for selector in choose_selectors(source, namespace, service, port_names):
                series = self._series(source.metric, selector)
                results = self._query(f"max(count_over_time({series}[{_RECENT_SECONDS}s]))")
                if count := _check_number(sum(result.value for result in results)):
                    sample_counts[selector] = count
            if not sample_counts:
                continue
            # The series with the most samples tells how often Prometheus scrapes the source.
            steps_per_scrape = round(_RECENT_SECONDS / max(sample_counts.values()) / STEP)
            scrape_seconds = min(MAX_SCRAPE_SECONDS, max(1, steps_per_scrape) * STEP)
            counters.append(RequestCounter(source, tuple(sample_counts), scrape_seconds))
        return counters

    def find_all_counters(self) -> list[RequestCounter]:
        """Return a counter of all its Services together for each source that has recent samples."""
        return self.find_counters("", "", (), lambda source, *_: selectors_for_all(source))

    def survey(self, counter: RequestCounter, after: float) -> list[Surveyed]:
        """Return the totals of each Service in a counter, ``after`` seconds after a kill.

        The number of queries doesn't depend on that of the Services.
        """
        source, labels = counter.source, list_naming_labels(counter.source)
        requests, errors = ((source.metric, ""),), source.error_series

        def add_up(metrics: _Metrics, seconds: float) -> dict[tuple[str, ...], float]:
            growth = self._write_growth(metrics, selector, round(seconds), self._up)
            results = self._query(f"sum by ({', '.join((*labels, *_CLUSTER_LABELS))}) ({growth})")
            self._check_cluster(source, [_cluster_of(result.labels) for result in results])
            totals: dict[tuple[str, ...], float] = defaultdict(float)
            for result in results:
                values = tuple(result.labels.get(label, "") for label in labels)
                totals[values] += _check_number(result.value)
            return totals

        services = []
        for selector in counter.selectors:
            since_kill = add_up(requests, after), add_up(errors, after)
            in_all = add_up(requests, after + BEFORE), add_up(errors, after + BEFORE)
            for values in list(since_kill[0]):
                # A tenant chooses these names. PromQL escapes strings as JSON does.
                matchers = ",".join(
                    f"{label}={json.dumps(value, ensure_ascii=False)}"
                    for label, value in zip(labels, values, strict=True)
                )
                later = [totals[values] for totals in since_kill]
                before = (max(0, it[values] - part) for it, part in zip(in_all, later, strict=True))
                own = replace(counter, selectors=(f"{selector},{matchers}",))
                name = " ".join(filter(None, values))
                services.append(Surveyed(own, name, matchers, Requests(*before), Requests(*later)))
        return services

    def includes(self, selectors: Sequence[str], service: Surveyed) -> bool:
        """Whether any of these selectors picks the series of a Service from a survey."""
        metric = service.counter.source.metric
        narrowed = (self._series(metric, selector, service.matchers) for selector in selectors)
        return any(self._query(f"count({series})") for series in narrowed)

    def list_service_names(self, counter: RequestCounter) -> set[str]:
        """Return what a counter's series have in the label ``service``, as their source set it."""
        names = set()
        for selector in counter.selectors:
            series = self._series(counter.source.metric, selector)
            recent = f"count_over_time({series}[{_RECENT_SECONDS}s])"
            for result in self._query(f"count by (exported_service, service) ({recent})"):
                # Prometheus renames the source's label if it sets `service` itself.
                names.add(result.labels.get("exported_service") or result.labels.get("service", ""))
        return names

    def read(
        self, counter: RequestCounter, before: float, after: float, step: int = STEP
    ) -> Timeline:
        """Return a counter's growth from ``before`` seconds before a kill to the store's moment.

        That moment is ``after`` seconds after the kill.
        """
        source = counter.source
        if counter.sharing is Sharing.YES:
            raise InDoubtError(f"{source.name}'s metrics have the same name for another Service")

        up = {each: self._select_up(source, each, before + after) for each in counter.selectors}

        def read_steps(*metrics: tuple[str, str]) -> Steps:
            steps: dict[int, float] = defaultdict(float)
            for selector in counter.selectors:
                growth = self._write_growth(metrics, selector, step, up[selector])
                for at, grown in self._read_growth(source, growth, before + after, step):
                    seconds_since_kill = at - self._moment + after
                    steps[math.ceil(seconds_since_kill / step)] += grown
            return dict(steps)

        requests = read_steps((source.metric, ""))
        errors = read_steps(*source.error_series)
        started = read_steps((source.started, "")) if source.started else None
        return Timeline(requests, errors, started, *self.find_gap(counter, after))

    def find_gap(self, counter: RequestCounter, after: float) -> tuple[bool, bool]:
        """Return ``has_gap`` and ``is_unscraped`` of a :class:`Timeline`."""
        selected = [self._series(counter.source.metric, selector) for selector in counter.selectors]
        margin = counter.scrape_seconds + STEP
        is_unscraped = any(self._is_unscraped(series, after, margin) for series in selected)
        has_gap = is_unscraped or any(self._has_lost_proxy(it, after, margin) for it in selected)
        return has_gap, is_unscraped

    def _select_up(self, source: Source, selector: str, seconds: float) -> str:
        """Write ``up{...}`` for the targets that had some series in the last ``seconds``.

        A day of ``up`` for all targets of a large cluster is more than Prometheus loads for a
        query. A mesh can have too many targets to name. If one of the rest restarts and then
        exceeds its old count in a single scrape, only the difference is counted.
        """
        series = self._series(source.metric, selector)
        samples = f"sum by (instance) (count_over_time({series}[{seconds:.0f}s]))"
        results = self._query(f"topk({_MAX_TARGETS}, {samples})")
        # A dot needs no escape, and it does no harm if it fits a few more targets.
        names = {re.sub("[^a-zA-Z0-9-]", ".", it.labels.get("instance", "")) for it in results}
        pattern = "|".join(sorted(names))[:_MAX_TARGETS_LENGTH]
        return self._series("up", f'instance=~"{pattern}"')

    def _write_growth(self, metrics: _Metrics, selector: str, seconds: int, up: str) -> str:
        """Write PromQL for what each series of some metrics has grown by in so many seconds."""
        series = (self._series(metric, selector, matcher) for metric, matcher in metrics)
        return " or ".join(_step_growth(each, seconds, up) for each in series)

    def _read_growth(
        self, source: Source, growth: str, seconds: float, step: int
    ) -> Iterator[tuple[float, float]]:
        """Yield when each step of the last ``seconds`` ended, and the sum of its ``growth``."""
        # The sum keeps the labels of clusters, to show whether the series are from several.
        promql = f"sum by ({', '.join(_CLUSTER_LABELS)}) ({growth})[{seconds:.0f}s:{step}s]"
        deadline = Deadline(_QUERY_SECONDS)
        result = query_over_time(self._client, self._server, promql, deadline, self._moment)
        _check_warnings(result.warnings)
        self._check_cluster(source, [curve.labels for curve in result.curves])
        for curve in result.curves:
            for at, value in curve.points:
                # Readers go through every step since the first, so one odd time costs gigabytes.
                if not -seconds - _MAX_STRAY_SECONDS <= at - self._moment <= _MAX_STRAY_SECONDS:
                    raise CallFailed("Prometheus returned a sample outside the time of the query")
                yield at, _check_number(value)

    def _has_lost_proxy(self, series: str, after: float, margin: float) -> bool:
        """Whether a proxy restarted or left in the ``after`` seconds since the kill.

        Any ``margin`` seconds have a scrape.
        """
        # A proxy that restarts loses what it had counted since its last scrape.
        restarted = f"resets({series}[{after + margin:.0f}s]) > 0"
        # So does one that was scraped since the kill, but no longer at the end.
        since_kill = f"count by (job, instance) (count_over_time({series}[{after + margin:.0f}s]))"
        at_end = f"count by (job, instance) (count_over_time({series}[{margin:.0f}s]))"
        return bool(self._query(f"count({restarted} or ({since_kill} unless {at_end}))"))

    def _is_unscraped(self, series: str, after: float, margin: float) -> bool:
        """Whether all proxies lack the start or the end of the ``after`` seconds since the kill."""
        # If Prometheus itself was down, it may have no sample since the kill at all.
        absent = f"absent_over_time({series}[{margin:.0f}s])"
        # If it came back without its data, a counter's first sample doesn't say when it grew.
        forgotten = f"(count({self._up}) unless count({self._up} offset {after:.0f}s))"
        return bool(self._query(f"count({absent} or {forgotten})"))

    def _check_cluster(self, source: Source, clusters: Sequence[Mapping[str, str]]) -> None:
        """Raise InDoubtError if a result may be from another cluster's Service of the same name.

        ``clusters`` has the cluster labels of each series in that result.
        """
        labels = sorted({name for cluster in clusters for name in cluster})
        # Either each query already selects this cluster, or nothing suggests that there are more.
        if self._server.cluster_labels or not labels:
            return
        # Even a result from a single cluster may be from the wrong one. So ask for all clusters.
        group = f"group by ({', '.join(labels)})"
        has_label = f'{{{labels[0]}!=""}}'
        scraped = self._query(f"{group} (up{has_label}) or {group} ({source.metric}{has_label})")
        all_clusters = (*clusters, *(series.labels for series in scraped))
        if len({tuple(sorted(cluster.items())) for cluster in all_clusters}) > 1:
            raise InDoubtError(
                f"Prometheus has series of several clusters, by the label {labels[0]}:"
                " write which is this one in prometheus.clusterLabels"
            )

    def _series(self, metric: str, *matchers: str) -> str:
        """Write ``metric{matchers}``, and add the labels of this cluster if they are configured."""
        labels = ",".join(filter(None, (*matchers, self._server.cluster_labels)))
        return f"{metric}{{{labels}}}"

    def _query(self, promql: str) -> Sequence[Series]:
        result = query(self._client, self._server, promql, Deadline(_QUERY_SECONDS), self._moment)
        _check_warnings(result.warnings)
        return result.series


def _cluster_of(labels: Mapping[str, str]) -> dict[str, str]:
    return {name: value for name, value in labels.items() if name in _CLUSTER_LABELS}


def _step_growth(counter: str, step: int, up: str) -> str:
    """Write PromQL for what each series of a counter has grown by in the last ``step`` seconds.

    Unlike ``increase``, it counts a new series, such as that of the first error ever. ``up``
    selects the series that say whether the counter's targets were scraped.
    """
    ago = f"offset {step}s"
    now = f"last_over_time({counter}[{step}s])"
    # A series whose target was only away for some minutes goes on from its last value. One that
    # was missing while its target was scraped has no such value: the gateway was restarted.
    away = f"last_over_time({counter}[15m] {ago}) unless on (job, instance) ({up} {ago} == 1)"
    # A series that has fallen, or has no earlier value, has started from zero. All of it is new.
    return f"(({now} - ({counter} {ago} or ({away})) >= 0) or {now})"


def _check_warnings(warnings: Sequence[str]) -> None:
    """Raise IncompleteError if Prometheus warns that data may be missing or wrong."""
    if (warning := data_warning(warnings)) is not None:
        raise IncompleteError(f"Prometheus warns: {warning}")


def _check_number(number: float) -> float:
    """Return a number from Prometheus. Raises CallFailed if it is negative, huge or NaN."""
    if not 0 <= number < _MAX_COUNT:
        raise CallFailed("Prometheus returned a request count that is not a possible number")
    return number
