"""Compare a Service's errors after a kill with those before, from real traffic.

Gateways and meshes count requests, and Prometheus stores the counts. Only these show what users
got.

Metrics count errors, but don't time them. So errors never fail a kill: they turn a pass into NOT
MEASURED, even where they can't be called a weakness. Callers that wait for timeouts produce few
errors. So a kill with an allowance of a minute or less also has a weakness if a fifth of its
requests still fail in the fourth minute.

A weakness is neither reported nor cleared if:

- there were too few errors to be sure, or over a third of requests were already failing
- the kill's allowance exceeds 2 minutes, or it has one and errors began in the minute before it
- two kills of the workload overlapped, and either has an allowance
- the eviction shortened the grace period, chaosd restarted, or Prometheus returned a warning

It can be reported, but not cleared, if:

- Linkerd counted unusually many requests without a response
- the source may have left errors without a Service's name: the Service had no Ready pod, or the
  source's counter of unrouted errors rose
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property

from msgspec import Struct
from msgspec.structs import replace

from chaosd.calls import CallFailed
from chaosd.config.model import Prometheus
from chaosd.evidence.cascades import CALM_TRAFFIC_SECONDS, TRAFFIC_SECONDS
from chaosd.evidence.codes import FAILS, KEEPS_FAILING
from chaosd.http import Client, Deadline
from chaosd.ledger.shown import RealErrors, Shown, Weakness
from chaosd.measure.traffic.sources import SOURCES, Source, selectors_for
from chaosd.probes.ask import query
from chaosd.probes.judge import Series, data_warning

__all__ = [
    "AFTER",
    "BEFORE",
    "FAILS",
    "SOURCES",
    "Counts",
    "Survey",
    "ask",
    "code_for",
    "evaluate_counts",
]

AFTER = TRAFFIC_SECONDS
"""Seconds after a kill at which Prometheus is asked: by then it has scraped what came of it."""
BEFORE = CALM_TRAFFIC_SECONDS
_JUST_BEFORE = 60.0
"""Seconds before a kill in which errors show that a workload was failing anyway."""
_TAIL = 60.0
"""The last seconds of ``AFTER``. By then, the errors that a kill must cost have been counted."""
_MAX_UNAVOIDABLE = 120.0
"""If a kill must cost errors for more seconds, the counts can't tell those from others."""
_MIN_TAIL_SHARE = 0.2
"""If this share of requests still fails in the ``_TAIL``, it doesn't matter how few they are."""
_COUNTING_DELAY = 120.0
"""Seconds until an error is in Prometheus: a gateway's usual timeout, and a scrape interval."""
_STEP = 10
"""Seconds between the moments at which counters are compared."""
_MIN_ERRORS = 5
"""Fewer errors than this are not a weakness."""
_MIN_REQUESTS = 100
"""With fewer requests than this, the check can't pass."""
_MAX_USUAL_SHARE = 1 / 3
"""If a larger share of requests usually fails, errors can't triple, so the check can't pass."""
_TIMEOUT = 10.0
_CLUSTER_LABELS = ("cluster", "cluster_name", "k8s_cluster", "k8s_cluster_name")
"""The labels that metrics stores commonly use to tell clusters apart."""
_BY_CLUSTER = f"by ({', '.join(_CLUSTER_LABELS)})"
_SUGGESTED_FIX = (
    "Let pods finish their requests: exit gracefully on SIGTERM, after a preStop sleep of 10 s"
    " in each container. Raise terminationGracePeriodSeconds by as much. That also delays liveness"
    " restarts."
)
_FIX_FOR_LASTING_ERRORS = (
    "Check whether a restarted pod is Ready before it can serve, and whether callers reconnect."
)


class Counts(Struct, frozen=True):
    """Requests to a Service and the errors among them, after a kill and in the time before."""

    after: float = 0.0
    errors_after: float = 0.0
    before: float = 0.0
    errors_before: float = 0.0

    @property
    def usual(self) -> float:
        """The share of requests that failed before."""
        return self.errors_before / self.before if self.before else 0.0


class _InDoubtError(Exception):
    """The numbers that Prometheus gives may not be those of this Service; the message says why."""


class _UnexplainedError(_InDoubtError):
    """More requests went wrong than the kill may cost, but that may not be the workload's fault."""


def code_for(unavoidable: float) -> str:
    """The code of the weakness. A kill that must cost errors says nothing about a graceful stop."""
    return KEEPS_FAILING if unavoidable else FAILS


def ask(
    client: Client,
    server: Prometheus,
    namespace: str,
    service: str,
    late: float = 0,
    *,
    ports: Sequence[str] = (),
    emptied: bool = False,
    unavoidable: float = 0.0,
) -> Shown:
    """Evaluate the real traffic of the ``AFTER`` seconds that ended ``late`` seconds ago.

    ``ports`` are the names of the Service's ports, if known. ``emptied`` is true if the Service was
    seen without a ready endpoint. The kill must cost all requests of ``unavoidable`` seconds. The
    result is empty if nothing counts its requests. Its ``real_errors`` has those that are too many
    but no weakness, under the Service's name. Raises CallFailed.
    """
    store = _Store(client, server, late)
    results = []
    for source in SOURCES:
        selectors = selectors_for(source, namespace, service, ports)
        try:
            results.append(_ask_source(store, source, selectors, unavoidable, emptied=emptied))
        except _InDoubtError as doubt:
            has_errors = isinstance(doubt, _UnexplainedError)
            errors = {service: RealErrors(str(doubt))} if has_errors else {}
            results.append(Shown(unknown={code_for(unavoidable): str(doubt)}, real_errors=errors))
    # Each source sees other callers, so the worst result counts.
    return max(results, key=_severity)


def _severity(shown: Shown) -> tuple[bool, ...]:
    return bool(shown.weaknesses), bool(shown.real_errors), bool(shown.unknown), bool(shown.passed)


def _ask_source(
    store: _Store, source: Source, selectors: Sequence[str], unavoidable: float, *, emptied: bool
) -> Shown:
    counts = store.count_requests(source, selectors)
    if counts == Counts():
        return Shown()
    if unavoidable:
        shown = _evaluate_costly(store, source, selectors, counts, unavoidable)
    else:
        shown = evaluate_counts(source, counts)
    if shown.weaknesses:
        return shown
    if counts.errors_after and not shown.passed:
        expected = counts.after * counts.usual
        is_more = counts.errors_after >= _MIN_ERRORS and _is_significantly_more(
            counts.errors_after, expected
        )
        doubt = _UnexplainedError if is_more and not unavoidable else _InDoubtError
        raise doubt(f"no clear result: {_describe(source, counts)}")
    if source.unrouted and emptied:
        why = f"{source.name} doesn't count the requests that failed for that reason"
        raise _InDoubtError(f"the Service had no ready pod for a while, and {why}")
    if source.unrouted and (extra := store.count_extra(source.unrouted)):
        what = f"{source.name} failed {math.ceil(extra):,} more requests than usual"
        raise _InDoubtError(f"{what}, and doesn't say for which Service")
    _check_unanswered(store, source, selectors, counts, unavoidable)
    return shown


def _check_unanswered(
    store: _Store, source: Source, selectors: Sequence[str], counts: Counts, unavoidable: float
) -> None:
    """Raise _InDoubtError if more requests got no response than the kill must cost.

    They accuse nobody: a stream that is still open looks like a request that was given up on.
    """
    if source.started is None:
        return
    starts = replace(source, metric=source.started)
    before = store.count_total(starts, selectors, BEFORE, AFTER)
    usual = max(0.0, 1 - counts.before / before) if before else 0.0
    spans = {AFTER: max(0.0, before / BEFORE * unavoidable - counts.errors_after)}
    if unavoidable:  # callers that wait for a timeout send few requests
        spans[_TAIL] = 0.0
    for seconds, allowed in spans.items():
        started = store.count_total(starts, selectors, seconds, 0)
        unanswered = started - store.count_total(source, selectors, seconds, 0)
        excess = unanswered - allowed
        if excess >= _MIN_ERRORS and _is_significantly_more(excess, started * usual):
            raise _UnexplainedError(
                f"{source.name} counted no response to {unanswered:,.0f} requests,"
                " so callers may have timed out"
            )


def evaluate_counts(source: Source, counts: Counts) -> Shown:
    """Decide whether there were clearly more errors than the rate before the kill predicts."""
    usual = counts.usual
    expected = counts.after * usual
    summary = _describe(source, counts)
    if _is_clearly_more(counts.errors_after, expected):
        said = f"{source.who} got {summary}; {_describe_usual(counts)}"
        return Shown((Weakness(FAILS, said, _SUGGESTED_FIX),))
    if (
        counts.after < _MIN_REQUESTS
        or _is_significantly_more(counts.errors_after, expected)
        or usual > _MAX_USUAL_SHARE
    ):
        return Shown()
    return Shown(passed={FAILS: f"{source.who} got no more errors than before: {summary}"})


def _evaluate_costly(
    store: _Store, source: Source, selectors: Sequence[str], counts: Counts, unavoidable: float
) -> Shown:
    """Like :func:`evaluate_counts`, for a kill that must cost errors for some seconds."""
    if unavoidable > _MAX_UNAVOIDABLE:
        raise _InDoubtError("this kill must cost errors for too long to tell them from others")
    summary = _describe(source, counts)
    if _has_lasting_errors(store, source, selectors, counts, unavoidable):
        more = f"that is more than the {unavoidable:.0f} s of errors that this kill may cost"
        said = f"{source.who} got {summary}; {more}, and {_describe_usual(counts)}"
        return Shown((Weakness(KEEPS_FAILING, said, _FIX_FOR_LASTING_ERRORS),))
    if counts.after < _MIN_REQUESTS or counts.usual > _MAX_USUAL_SHARE:
        return Shown()
    seen = f"{source.who} got no more errors than this kill may cost: {summary}"
    return Shown(passed={KEEPS_FAILING: seen})


def _has_lasting_errors(
    store: _Store, source: Source, selectors: Sequence[str], counts: Counts, unavoidable: float
) -> bool:
    """Whether a Service that was sound until the kill failed for longer than it had to."""
    if not _is_clearly_more(counts.errors_after, counts.after * counts.usual):
        return False
    requests, errors = store.count_span(source, selectors, _JUST_BEFORE, AFTER)
    usual = max(counts.usual, errors / requests if requests else 0.0)
    if not _is_clearly_more(counts.errors_after, counts.after * usual):
        raise _InDoubtError("its requests had begun to fail before the kill")
    # Traffic that began or grew lately is more than the average of the ten minutes.
    rate_before = max(counts.before / BEFORE, requests / _JUST_BEFORE)
    excess = counts.errors_after - max(rate_before, counts.after / AFTER) * unavoidable
    has_many = _is_clearly_more(excess, counts.after * usual)
    # Callers that retry at once make many errors in a short time, and then miss few successes.
    successes = counts.after - counts.errors_after
    if has_many and successes < rate_before * (AFTER - unavoidable):
        return True
    if unavoidable + _COUNTING_DELAY <= AFTER - _TAIL:
        # Callers that wait for a timeout make few errors, however long they fail.
        requests, errors = store.count_span(source, selectors, _TAIL, 0)
        if _is_clearly_more(errors, requests * usual) and errors >= requests * _MIN_TAIL_SHARE:
            return True
    if has_many:
        raise _UnexplainedError(f"no clear result: {_describe(source, counts)}")
    return False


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
        return self._unavoidable <= _MAX_UNAVOIDABLE and bool(self._sources)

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
            store = _Store(self._client, self._server, self._late())
            selectors = selectors_for(source, namespace, service, ports)
            try:
                counts = store.count_requests(source, selectors)
                if _has_lasting_errors(store, source, selectors, counts, self._unavoidable):
                    self._check_onset(store, source, selectors, counts)
                    results.append(round(counts.errors_after))
                elif counts.after >= _MIN_REQUESTS and counts.usual <= _MAX_USUAL_SHARE:
                    _check_unanswered(store, source, selectors, counts, self._unavoidable)
                    results.append(0)
            except _InDoubtError:
                is_in_doubt = True
        # Each source sees other callers, so one can't clear what another leaves in doubt.
        return None if is_in_doubt and not any(results) else max(results, default=None)

    def _check_onset(
        self, store: _Store, source: Source, selectors: Sequence[str], counts: Counts
    ) -> None:
        """Raise _InDoubtError unless the errors began before the next kill."""
        if self._alone >= AFTER:
            return
        seconds = max(1.0, self._alone)
        requests, errors = store.count_span(source, selectors, seconds, AFTER - seconds)
        if not _is_clearly_more(errors, requests * counts.usual):
            raise _InDoubtError("its requests began to fail during a later kill")


def _is_clearly_more(errors: float, expected: float) -> bool:
    """Whether there are enough errors for a weakness, and three times as many as expected."""
    return errors >= _MIN_ERRORS and errors > 3 * expected + 3 * math.sqrt(expected)


def _describe_usual(counts: Counts) -> str:
    usual = counts.usual
    return f"{usual:.2%} of requests failed before" if usual else "there were none before"


def _is_significantly_more(count: float, expected: float) -> bool:
    """Whether a count exceeds the expected one by more than chance explains."""
    return count > expected + 3 * math.sqrt(expected)


def _describe(source: Source, counts: Counts) -> str:
    return (
        f"{counts.errors_after:,.0f} errors in {counts.after:,.0f} requests"
        f" in the {AFTER / 60:.0f} minutes after the kill, as {source.name} counts them"
    )


@dataclass(frozen=True)
class _Store:
    """A Prometheus, asked about a kill that was ``AFTER`` and ``late`` seconds ago."""

    client: Client
    server: Prometheus
    late: float

    def count_requests(self, source: Source, selectors: Sequence[str]) -> Counts:
        """The requests and errors that a source has counted in this cluster."""
        totals = [0.0, 0.0, 0.0, 0.0]
        # One at a time, so that no URL gets too long for a proxy.
        for labels in selectors:
            after, before = self._growth(self._requests(source, labels))
            if not after and not before:
                continue
            self._check_cluster(source, [*after, *before])
            errors_after, errors_before = self._growth(self._errors(source, labels))
            for index, series in enumerate((after, errors_after, before, errors_before)):
                totals[index] += _total(series)
        return Counts(*totals)

    def count_span(
        self, source: Source, selectors: Sequence[str], seconds: float, end: float
    ) -> tuple[float, float]:
        """The requests and errors of ``seconds``, until ``end`` seconds before ``AFTER`` ends."""
        requests = errors = 0.0
        for labels in selectors:
            requests += _total(self._during(self._requests(source, labels), seconds, end))
            errors += _total(self._during(self._errors(source, labels), seconds, end))
        return requests, errors

    def count_total(
        self, source: Source, selectors: Sequence[str], seconds: float, end: float
    ) -> float:
        """Like :meth:`count_span`, without the errors."""
        counters = (self._requests(source, labels) for labels in selectors)
        return sum(_total(self._during(counter, seconds, end)) for counter in counters)

    def has_series(self, source: Source) -> bool:
        """Whether the source counts any requests in this cluster."""
        series = f"{source.metric}{{{self.server.cluster_labels}}}"
        return bool(self._query(f"count({series} offset {self.late + 1:.0f}s)"))

    def _requests(self, source: Source, labels: str) -> list[str]:
        return [f"{source.metric}{{{labels},{self.server.cluster_labels}}}"]

    def _errors(self, source: Source, labels: str) -> list[str]:
        cluster = self.server.cluster_labels
        return [f"{source.metric}{{{labels},{error},{cluster}}}" for error in source.errors]

    def count_extra(self, counter: str) -> float:
        """How much more than usual a counter grew after the kill; 0 if chance explains it."""
        counters = [counter.replace("{cluster}", self.server.cluster_labels)]
        after, before = map(_total, self._growth(counters))
        expected = before * AFTER / BEFORE
        return after - expected if _is_significantly_more(after, expected) else 0.0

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
    if not math.isfinite(total):
        raise CallFailed("Prometheus returned a request count that is not a finite number")
    return total
