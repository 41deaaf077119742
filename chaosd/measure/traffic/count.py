"""Reduces the growth of a Service's request counters to the few figures that a kill's record keeps.

Gateways and meshes, the *sources*, count requests, and Prometheus stores the counts. Only these
show what real users got. The input is a ``Timeline``: by how much a source's counters of requests
and errors grew in each *step* of 5 seconds. Step 1 is the first to end after the kill.

The output is ``SourceCounts``: the requests and errors after the kill, and those of the *baseline*,
up to ten undisturbed minutes before it. Nothing is judged here.
:mod:`chaosd.evidence.traffic_rule` says what the figures mean.
"""

import math
from bisect import bisect_left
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
from chaosd.measure.traffic.prometheus import (
    STEP,
    InDoubtError,
    RequestCounter,
    Sharing,
    Steps,
    Store,
    Timeline,
)

MAX_LOOKBACK_SECONDS = 3 * BEFORE
"""How far a baseline reaches back, if earlier kills took up the time since."""


class Window(Struct, frozen=True):
    """Says which requests belong to a kill. Times are seconds since the kill."""

    settled_seconds: float | None = None
    """When the old pod was gone and the new one Ready. None if the kill must cost errors, as a
    crash does: such a kill is always counted for ``AFTER`` seconds."""
    earlier_kills: Sequence[tuple[float, float]] = ()
    """The start and end of the workload's earlier kills, which the baseline leaves out."""

    def end_seconds(self, counters: Iterable[RequestCounter]) -> float:
        """Return by when Prometheus has scraped the last request that belongs to the kill."""
        if self.settled_seconds is None:
            return AFTER
        scrape_seconds = max((counter.scrape_seconds for counter in counters), default=0)
        # A request that hangs is only counted at the gateway's timeout, up to LATE seconds later.
        return math.ceil((self.settled_seconds + LATE + scrape_seconds) / STEP + 1) * STEP


def count_service(
    store: Store, counters: Sequence[RequestCounter], window: Window
) -> tuple[SourceCounts, ...]:
    """Return the figures of each source that saw requests to a Service, or why it has none.

    ``store`` must show Prometheus as it was at the window's end. Raises CallFailed.
    """
    seconds_after = window.end_seconds(counters)
    lookback = MAX_LOOKBACK_SECONDS if window.earlier_kills else BEFORE
    results = []
    for counter in counters:
        # The baseline will drop the first scrape, so that is read in addition.
        seconds_before = lookback + counter.scrape_seconds + STEP
        try:
            timeline = store.read(counter, seconds_before, seconds_after)
        except InDoubtError as doubt:
            results.append(SourceCounts(counter.source.name, why=str(doubt)))
            continue
        counts = summarize(timeline, counter, window, seconds_after)
        # After a gap, no requests doesn't mean that the Service is idle.
        if counts.before.total or counts.after.total or counts.has_gap:
            results.append(counts)
    return tuple(results)


def summarize(
    timeline: Timeline, counter: RequestCounter, window: Window, seconds: float
) -> SourceCounts:
    """Add up one source's timeline for the baseline, and for the ``seconds`` after the kill."""
    source = counter.source
    baseline = _choose_baseline(timeline, counter.scrape_seconds, window)
    after = steps_between(0, seconds)
    tail = steps_between(seconds - TAIL, seconds)
    started = None
    if timeline.started is not None:
        started = Growth(*(_add_up(timeline.started, steps) for steps in (baseline, after, tail)))
    counts = SourceCounts(
        source.name,
        count_steps(timeline, baseline),
        count_steps(timeline, after),
        baseline=len(baseline) * STEP,
        seconds=seconds,
        started=started,
        has_gap=timeline.has_gap,
        is_unscraped=timeline.is_unscraped,
        has_retries=source.is_fallback,
        lacks_unrouted=source.lacks_unrouted,
        may_be_shared=counter.sharing is Sharing.UNKNOWN,
        who=source.who,
    )
    # Of a kill that must cost errors, the rule asks whether requests were failing already, and
    # whether they still failed at the end.
    if window.settled_seconds is None:
        just_before = count_steps(timeline, steps_between(-JUST_BEFORE, 0))
        return replace(counts, just_before=just_before, tail=count_steps(timeline, tail))
    # Any other kill should cost none, so its errors are compared with the baseline's worst burst.
    # That is also done for a shorter time, `soon`, which has less noise.
    soon = steps_between(0, seconds - (LATE - SOON))
    excess_before = _list_excess(timeline, baseline, counts.before.share)
    excess_after = _list_excess(timeline, after, counts.before.share)
    return replace(
        counts,
        soon=count_steps(timeline, soon),
        bursts=(_worst_burst(excess_before, len(soon)), _worst_burst(excess_before, len(after))),
        failing=_time_errors(excess_after, counter.scrape_seconds),
    )


def steps_between(start: float, end: float) -> range:
    """Return the numbers of the steps between two times, which are seconds since the kill."""
    return range(math.floor(start / STEP) + 1, math.ceil(end / STEP) + 1)


def count_steps(timeline: Timeline, steps: Sequence[int]) -> Requests:
    """Add up the requests and the errors of some steps."""
    return Requests(_add_up(timeline.requests, steps), _add_up(timeline.errors, steps))


def _add_up(growth: Steps, steps: Iterable[int]) -> float:
    return sum(growth.get(step, 0.0) for step in steps)


def _choose_baseline(timeline: Timeline, scrape_seconds: int, window: Window) -> list[int]:
    """Return the last steps before the kill that no earlier kill can have spoiled."""
    steps_per_scrape = scrape_seconds // STEP
    # A gateway's first sample has all that it counted before Prometheus began to scrape it.
    first_step = min(timeline.requests, default=1) + steps_per_scrape
    spoiled: set[int] = set()
    for began, ended in window.earlier_kills:
        spoiled.update(steps_between(began, ended + LATE + scrape_seconds))
    steps = [step for step in range(first_step, 1) if step not in spoiled]
    steps = steps[-round(BEFORE / STEP) :]
    # A counter only grows at a scrape. Keep whole scrape intervals, or the rate would be wrong.
    return steps[len(steps) % steps_per_scrape :]


def _list_excess(timeline: Timeline, steps: Iterable[int], usual_share: float) -> list[float]:
    """Return for each step how many more errors it had than the usual share of its requests."""
    requests, errors = timeline.requests, timeline.errors
    return [errors.get(step, 0.0) - usual_share * requests.get(step, 0.0) for step in steps]


def _worst_burst(excess: Sequence[float], length: int) -> float:
    """Return the most excess errors in ``length`` steps in a row, and at least 0."""
    sums = (sum(excess[start : start + length]) for start in range(len(excess)))
    return round(max((0.0, *sums)), 1)


def _time_errors(excess: Sequence[float], scrape_seconds: int) -> tuple[int, int] | None:
    """Return between which seconds after the kill most excess errors came; None without any.

    "Most" leaves out the first and the last tenth of them.
    """
    totals = list(accumulate(max(0.0, errors) for errors in excess))
    if not totals or not totals[-1]:
        return None
    first_step = bisect_left(totals, 0.1 * totals[-1]) + 1
    last_step = bisect_left(totals, 0.9 * totals[-1]) + 1
    # A step may end up to one step early, and a scrape has what came since the one before.
    return max(0, (first_step - 2) * STEP - scrape_seconds), last_step * STEP
