"""Reduce the growth of a Service's counters to the few figures that a kill's record keeps.

Gateways and meshes count requests, and Prometheus stores the counts. Only these show what users
got. :mod:`chaosd.evidence.traffic_rule` says what the figures mean.
"""

import math
from collections.abc import Iterable, Sequence
from itertools import accumulate

from msgspec import Struct
from msgspec.structs import replace

from chaosd.ledger.traffic import (
    AFTER,
    BEFORE,
    JUST_BEFORE,
    LATE,
    SOON,
    TAIL,
    Growth,
    Requests,
    SourceCounts,
)
from chaosd.measure.traffic.store import (
    STEP,
    InDoubtError,
    RequestCounter,
    Sharing,
    Steps,
    Store,
    Timeline,
)

MAX_LOOKBACK = 3 * BEFORE
"""For how many seconds a baseline reaches back, if earlier kills took up the time since."""
_BULK = (0.1, 0.9)
"""The shares of the errors that have been counted when most of them begin, and end."""


class Window(Struct, frozen=True):
    """Which requests belong to a kill. Times are seconds since it.

    ``settled``: when the old pod was gone and the new one Ready; None if the kill must cost errors.
    ``earlier`` has the start and end of the workload's earlier kills.
    """

    settled: float | None = None
    earlier: Sequence[tuple[float, float]] = ()

    def seconds(self, counters: Iterable[RequestCounter]) -> float:
        """When the last of those requests have been scraped."""
        if self.settled is None:
            return AFTER
        scrape = max((counter.scrape for counter in counters), default=0)
        return math.ceil((self.settled + LATE + scrape) / STEP + 1) * STEP


def count_service(
    store: Store, counters: Sequence[RequestCounter], window: Window
) -> tuple[SourceCounts, ...]:
    """Count a Service's traffic in a ``store`` as of the window's end. Raises CallFailed."""
    seconds = window.seconds(counters)
    results = []
    for counter in counters:
        before = (MAX_LOOKBACK if window.earlier else BEFORE) + counter.scrape + STEP
        try:
            counts = summarize(store.read(counter, before, seconds), counter, window, seconds)
            results += [counts] if counts.before.total or counts.after.total else []
        except InDoubtError as doubt:
            results.append(SourceCounts(counter.source.name, why=str(doubt)))
    return tuple(results)


def summarize(
    timeline: Timeline, counter: RequestCounter, window: Window, seconds: float
) -> SourceCounts:
    """Give the figures of the baseline, and of the ``seconds`` after the kill."""
    source = counter.source
    baseline, after = _choose_baseline(timeline, counter.scrape, window), steps_of(0, seconds)
    tail = steps_of(seconds - TAIL, seconds)
    started = timeline.started
    counts = SourceCounts(
        source.name,
        count_steps(timeline, baseline),
        count_steps(timeline, after),
        baseline=len(baseline) * STEP,
        seconds=seconds,
        started=None
        if started is None
        else Growth(*(_add_up(started, steps) for steps in (baseline, after, tail))),
        has_gap=timeline.has_gap,
        has_retries=source.is_fallback,
        lacks_unrouted=source.lacks_unrouted,
        may_be_shared=counter.sharing is Sharing.UNKNOWN,
        who=source.who,
        why=timeline.why,
    )
    if window.settled is None:
        just_before = count_steps(timeline, steps_of(-JUST_BEFORE, 0))
        return replace(counts, just_before=just_before, tail=count_steps(timeline, tail))
    soon, usual = steps_of(0, seconds - (LATE - SOON)), counts.before.share
    calm, excess = (_list_excess(timeline, steps, usual) for steps in (baseline, after))
    return replace(
        counts,
        soon=count_steps(timeline, soon),
        bursts=(_find_worst_burst(calm, len(soon)), _find_worst_burst(calm, len(after))),
        failing=_time_errors(excess, counter.scrape),
    )


def steps_of(start: float, end: float) -> range:
    """The steps between two times, in seconds since the kill."""
    return range(math.floor(start / STEP) + 1, math.ceil(end / STEP) + 1)


def count_steps(timeline: Timeline, steps: Sequence[int]) -> Requests:
    """The requests and errors of these steps."""
    return Requests(_add_up(timeline.requests, steps), _add_up(timeline.errors, steps))


def _add_up(growth: Steps, steps: Iterable[int]) -> float:
    return sum(growth.get(step, 0.0) for step in steps)


def _choose_baseline(timeline: Timeline, scrape: int, window: Window) -> list[int]:
    """The last steps before the kill that no earlier kill can have spoiled."""
    per_scrape = scrape // STEP
    # A gateway's first sample has all that it counted before Prometheus began to scrape it.
    first = min(timeline.requests, default=1) + per_scrape
    spoiled = {step for at, end in window.earlier for step in steps_of(at, end + LATE + scrape)}
    steps = [step for step in range(first, 1) if step not in spoiled][-round(BEFORE / STEP) :]
    return steps[len(steps) % per_scrape :]  # whole scrapes, or the rate would be wrong


def _list_excess(timeline: Timeline, steps: Iterable[int], usual: float) -> list[float]:
    """For each step, its errors beyond the ``usual`` share."""
    requests, errors = timeline.requests, timeline.errors
    return [errors.get(step, 0.0) - usual * requests.get(step, 0.0) for step in steps]


def _find_worst_burst(excess: Sequence[float], length: int) -> float:
    """The most excess errors in ``length`` steps in a row."""
    sums = (sum(excess[start : start + length]) for start in range(len(excess)))
    return round(max((0.0, *sums)), 1)


def _time_errors(excess: Sequence[float], scrape: int) -> tuple[int, int] | None:
    """Between which seconds after the kill most excess errors must have come; None without any."""
    so_far = [*accumulate(max(0.0, errors) for errors in excess)]
    if not (so_far and so_far[-1]):
        return None
    first, last = (
        next(step for step, errors in enumerate(so_far, 1) if errors >= share * so_far[-1])
        for share in _BULK
    )
    # A step may end up to one step early, and a scrape has what came since the one before.
    return max(0, (first - 2) * STEP - scrape), last * STEP
