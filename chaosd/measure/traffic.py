"""Compare a Service's errors after a kill with those before, from real traffic.

Gateways and meshes count requests, and Prometheus stores the counts. Only these show what users
got.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from msgspec import Struct

from chaosd.calls import CallFailed
from chaosd.config.model import Prometheus
from chaosd.evidence.codes import FAILS
from chaosd.http import Client, Deadline
from chaosd.ledger.shown import Shown, Weakness
from chaosd.measure.traffic_sources import SOURCES, Source, selectors_for
from chaosd.probes.ask import query
from chaosd.probes.judge import Series, data_warning

__all__ = ["AFTER", "FAILS", "SOURCES", "Counts", "ask", "evaluate_counts"]

AFTER = 240.0
"""Seconds after a kill at which Prometheus is asked: by then it has scraped what came of it."""
_BEFORE = 600.0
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
    "Let pods finish their requests: end gracefully at SIGTERM, after a preStop sleep of 10 s."
)


class Counts(Struct, frozen=True):
    """Requests to a Service and the errors among them, after a kill and in the time before."""

    after: float = 0.0
    errors_after: float = 0.0
    before: float = 0.0
    errors_before: float = 0.0


class _InDoubtError(Exception):
    """The numbers that Prometheus gives may not be those of this Service; the message says why."""


def ask(
    client: Client,
    server: Prometheus,
    namespace: str,
    service: str,
    late: float = 0,
    *,
    ports: Sequence[str] = (),
    emptied: bool = False,
) -> Shown:
    """Evaluate the real traffic of the ``AFTER`` seconds that ended ``late`` seconds ago.

    ``ports`` are the names of the Service's ports, if known. ``emptied`` is true if the Service was
    seen without a ready endpoint. The result is empty if nothing counts its requests. Raises
    CallFailed.
    """
    store = _Store(client, server, late)
    results = []
    for source in SOURCES:
        selectors = selectors_for(source, namespace, service, ports)
        try:
            results.append(_ask_source(store, source, selectors, emptied=emptied))
        except _InDoubtError as doubt:
            results.append(Shown(unknown={FAILS: str(doubt)}))
    # Each source sees other callers, so the worst result counts.
    return max(results, key=_severity)


def _severity(shown: Shown) -> tuple[bool, ...]:
    return bool(shown.weaknesses), bool(shown.unknown), bool(shown.passed)


def _ask_source(store: _Store, source: Source, selectors: Sequence[str], *, emptied: bool) -> Shown:
    counts = store.count_requests(source, selectors)
    if counts == Counts():
        return Shown()
    shown = evaluate_counts(source, counts)
    if shown.weaknesses:
        return shown
    if counts.errors_after and not shown.passed:
        raise _InDoubtError(f"no clear result: {_describe(source, counts)}")
    if source.unrouted and emptied:
        why = f"{source.name} doesn't count the requests that failed for that reason"
        raise _InDoubtError(f"the Service had no ready pod for a while, and {why}")
    if source.unrouted and (extra := store.count_extra(source.unrouted)):
        what = f"{source.name} failed {math.ceil(extra):,} more requests than usual"
        raise _InDoubtError(f"{what}, and doesn't say for which Service")
    return shown


def evaluate_counts(source: Source, counts: Counts) -> Shown:
    """Decide whether there were clearly more errors than the rate before the kill predicts."""
    usual = counts.errors_before / counts.before if counts.before else 0.0
    expected = counts.after * usual
    summary = _describe(source, counts)
    if counts.errors_after >= _MIN_ERRORS and counts.errors_after > 3 * expected + 3 * math.sqrt(
        expected
    ):
        then = f"{usual:.2%} of requests failed before" if usual else "there were none before"
        return Shown((Weakness(FAILS, f"{source.who} got {summary}; {then}", _SUGGESTED_FIX),))
    if (
        counts.after < _MIN_REQUESTS
        or _is_significantly_more(counts.errors_after, expected)
        or usual > _MAX_USUAL_SHARE
    ):
        return Shown()
    return Shown(passed={FAILS: f"{source.who} got no more errors than before: {summary}"})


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
        cluster = self.server.cluster_labels
        totals = [0.0, 0.0, 0.0, 0.0]
        # One at a time, so that no URL gets too long for a proxy.
        for labels in selectors:
            after, before = self._growth([f"{source.metric}{{{labels},{cluster}}}"])
            if not after and not before:
                continue
            self._check_cluster(source, [*after, *before])
            errors = [f"{source.metric}{{{labels},{error},{cluster}}}" for error in source.errors]
            errors_after, errors_before = self._growth(errors)
            for index, series in enumerate((after, errors_after, before, errors_before)):
                totals[index] += _total(series)
        return Counts(*totals)

    def count_extra(self, counter: str) -> float:
        """How much more than usual a counter grew after the kill; 0 if chance explains it."""
        counters = [counter.replace("{cluster}", self.server.cluster_labels)]
        after, before = map(_total, self._growth(counters))
        expected = before * AFTER / _BEFORE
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
        steps = " or ".join(map(_step_growth, counters))

        def during(seconds: float, end: float) -> Sequence[Series]:
            # Older Prometheus knows no offset of 0 s.
            span = f"[{seconds:.0f}s:{_STEP}s] offset {end + self.late + 1:.0f}s"
            return self._query(f"sum_over_time(sum {_BY_CLUSTER} ({steps}){span})")

        return during(AFTER, 0), during(_BEFORE, AFTER)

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
