"""Generates Services that flap by themselves, and judges evictions among them by the pure rules.

``python -m tests.measure.flapping SEEDS`` prints the figures of docs/maintainers/measurements.md.
"""

import math
import sys
from bisect import bisect_left
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from datetime import timedelta
from random import Random

from msgspec.structs import replace

from chaosd.evidence.cascades import Cascades, count_repeats
from chaosd.evidence.traffic_rule import has_extra_errors
from chaosd.history.records import Kill
from chaosd.ledger.shown import MAX_HURT, Bystanders, Hurt, Method, Served, ServiceCheck, Shown
from chaosd.ledger.traffic import Counted, OtherServices
from chaosd.measure.traffic.calm import LOOKBACK_SECONDS, MINUTE, judge_past, weigh_fall
from chaosd.measure.traffic.count import MAX_LOOKBACK_SECONDS, Window, summarize
from chaosd.measure.traffic.prometheus import STEP, RequestCounter, Timeline
from chaosd.measure.traffic.sources import SOURCES
from tests.evidence import kills as records

HOUR, DAY = 3600, 86_400
COUNTER = RequestCounter(SOURCES[0], (), scrape_seconds=15)
SCHEDULES = {
    "every 150 s": 150,
    "every 30 min": 1800,
    "hourly": HOUR,
    "daily": DAY,
    "weekly": 7 * DAY,
}
RATE = 4
"""The requests a second of each Service."""
_PAGE = ServiceCheck(Served.YES, "web", Method.PATH, tries=200)
_TEMPLATE = records.kill(0)

type Bursts = Sequence[tuple[float, int]]
"""When a Service had errors, and how many. They are in order."""


def flap(random: Random, end: float) -> list[tuple[float, int]]:
    """Return the errors of one Service: at random, in incidents, or from a job on a schedule."""

    def at_random(start: float, end: float, mean_gap: float) -> Iterator[float]:
        while (start := start + random.expovariate(1 / mean_gap)) < end:
            yield start

    start, dice = -2 * DAY, random.random()
    # From ten minutes to a week, so that some have the rate that fools the rule most easily.
    mean_gap = math.exp(random.uniform(math.log(600), math.log(7 * DAY)))
    times = [*at_random(start, end, mean_gap)]
    if dice < 0.3:
        for began in at_random(start, end, 3 * DAY):
            times += at_random(began, began + random.uniform(300, HOUR), random.uniform(60, 900))
    elif dice < 0.4:
        period = random.choice((HOUR, DAY, 7 * DAY))
        times += range(10 - 7 * DAY, round(end), period)
    return sorted((at, 1 + round(random.lognormvariate(2.5, 0.8))) for at in times)


def read(bursts: Bursts, at: float, before: float, after: float, step: int) -> Timeline:
    """Return what Prometheus would have of a Service around the kill ``at`` that time."""
    scrape = max(step, COUNTER.scrape_seconds)
    scrapes = range(-math.floor(before / scrape), math.floor(after / scrape) + 1)
    requests = {number * scrape // step: float(RATE * scrape) for number in scrapes}
    errors: Counter[int] = Counter()
    for time, count in between(bursts, at - before, at + after):
        errors[math.ceil((time - at) / scrape) * scrape // step] += count
    return Timeline(requests, errors)


def between(bursts: Bursts, start: float, end: float) -> Bursts:
    return bursts[bisect_left(bursts, (start, 0)) : bisect_left(bursts, (end, 0))]


def judge(
    services: Mapping[str, Bursts],
    at: float,
    victim: str,
    known: Sequence[Kill],
    recovery: float = 10,
    check: ServiceCheck = _PAGE,
) -> Kill:
    """Return the record of an eviction, after the ``known`` ones. ``recovery`` is in seconds."""
    kill = replace(
        _TEMPLATE, at=_TEMPLATE.at + timedelta(seconds=at), workload=victim, shown=Shown()
    )
    starts = ((each.at - kill.at).total_seconds() for each in known)
    spans = [(start, start + 10) for start in starts if start > -25 * HOUR]  # as in the ledger
    window = Window(recovery, spans)
    seconds = window.end_seconds([COUNTER])
    falls: list[Hurt] = []
    for name, bursts in services.items():
        if not between(bursts, at, at + seconds):
            continue
        counts = summarize(
            read(bursts, at, MAX_LOOKBACK_SECONDS, seconds, STEP), COUNTER, window, seconds
        )
        if has_extra_errors(counts):
            past = judge_past(read(bursts, at, LOOKBACK_SECONDS, seconds, MINUTE), counts, spans)
            if not past.is_scheduled:
                fall = Hurt(name, errors=round(counts.after.errors))
                falls.append(weigh_fall(fall, counts, past, kill, known))
    others = OtherServices(len(falls))
    bystanders = Bystanders(
        1, tuple(falls[:MAX_HURT]), counted=len(services), counted_seconds=round(seconds)
    )
    shown = Shown(
        checks={victim: check}, bystanders=bystanders, traffic={victim: Counted(others=others)}
    )
    kill = replace(kill, shown=shown)
    earlier = [each for each in reversed(known) if each.workload == victim][:20] if falls else []
    others = replace(others, repeats=count_repeats(kill, earlier))
    return replace(kill, shown=replace(shown, traffic={victim: Counted(others=others)}))


def simulate(seed: int, gap: float, kills: int = 40, services: int = 30) -> Counter[str]:
    """Evict three healthy victims in turn, and count the false results."""
    random = Random(seed)
    # A week of flapping between two kills changes nothing, and takes time.
    kills = min(kills, max(9, round(30 * DAY / gap)))
    bursts = {f"shop/Deployment/s{number}": flap(random, gap * kills) for number in range(services)}
    known: list[Kill] = []
    cascades = Cascades()
    totals: Counter[str] = Counter()
    for number in range(kills):
        victim = f"shop/Deployment/victim{number % 3}"
        kill = judge(bursts, number * gap, victim, known)
        known.append(kill)
        cascades.note(kill)
        others = kill.shown.traffic[victim].others or OtherServices()
        totals.update(kills=1, withheld=others.failing > 0, blamed=others.repeats > 0)
        totals.update(callers_blamed=bool(others.failing and cascades.weaknesses()))
    return totals


def count_kills_until_blamed(seed: int, gap: float, *, has_twin: bool = False) -> int | None:
    """Return in which of five evictions a backend fails whose caller also flaps by itself.

    With ``has_twin``, there is a fourth victim, whose evictions hurt that caller too.
    """
    random = Random(seed)
    victims = 4 if has_twin else 3
    kills = 5 * victims
    harm = [(number * gap + 10, 24) for number in range(kills) if number % victims in (1, 3)]
    bursts = {f"shop/Deployment/s{number}": flap(random, gap * kills) for number in range(30)}
    bursts["shop/Deployment/s0"] = sorted((*bursts["shop/Deployment/s0"], *harm))
    known: list[Kill] = []
    for number in range(kills):
        victim = f"shop/Deployment/victim{number % victims}"
        known.append(judge(bursts, number * gap, victim, known))
        others = known[-1].shown.traffic[victim].others
        if others and others.repeats and number % victims == 1:
            return number // victims + 1
    return None


if __name__ == "__main__":
    seeds = range(3000, 3000 + int(sys.argv[1]))  # the rule was developed with lower ones
    for schedule, seconds in SCHEDULES.items():
        healthy = sum((simulate(seed, seconds) for seed in seeds), Counter[str]())
        harmful = Counter(count_kills_until_blamed(seed, seconds) for seed in seeds[:100])
        twins = Counter(count_kills_until_blamed(it, seconds, has_twin=True) for it in seeds[:100])
        sys.stdout.write(f"{schedule}: healthy {dict(healthy)}; harmful, by kill {dict(harmful)};")
        sys.stdout.write(f" beside another harmful one {dict(twins)}\n")
