"""Counts which workloads with a page pass among flapping Services, by two rules.

One is chaosd's: any other Service's unexplained errors withhold the pass. The *lenient* one isn't
built: after an earlier eviction, only a Service with errors in both would withhold it.
``python -m tests.measure.flapping_passes SEEDS`` prints the figures of
docs/maintainers/measurements.md.
"""

import math
import sys
from bisect import insort
from collections import Counter
from collections.abc import Sequence
from random import Random

from msgspec.structs import replace

from chaosd.evidence.assessment import assess
from chaosd.evidence.outcome import Outcome
from chaosd.history.records import Kill
from chaosd.ledger.shown import Method, ServiceCheck
from chaosd.ledger.traffic import Counted, OtherServices
from chaosd.measure.service.kept_serving import KillTimes, Observed, check_service
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.service.traffic_choice import Request, Route
from chaosd.measure.shutdown.stop_and_start import EndpointSnapshot, Sample
from tests.measure.flapping import HOUR, RATE, flap, judge

HEALTHY, SEEN, UNSEEN = "healthy", "harms its page too", "harms only its caller"
_VICTIMS = (*[HEALTHY] * 4, *[SEEN] * 3, UNSEEN)
_KILLS = {HEALTHY: 2, SEEN: 3, UNSEEN: 3}
"""How many evictions count. Callers' errors fail a backend in the third at the earliest."""
_ROUTE = Route(Method.PATH, request=Request("/items", "web", strict=True))
_TRIES = [Sample(tenth / 10, status=200) for tenth in range(-30, 450)]
_SNAPSHOTS = [EndpointSnapshot(half / 2, serving_pods=2) for half in range(-6, 90)]


def request_page(random: Random, seconds: float, pods: int) -> ServiceCheck:
    """Judge chaosd's own ten requests a second, while one pod fails for so many ``seconds``."""
    tries = [
        Sample(tried.at, "status 503", status=503)
        if 0 < tried.at < seconds and random.randrange(pods) == 0
        else tried
        for tried in _TRIES
    ]
    observed = Observed([KillTimes(0, 0.1)], tries, snapshots=_SNAPSHOTS, recovered_at=10)
    return check_service(Serving("web", 8080, "main"), _ROUTE, observed, pods)


def with_lenient_rule(kill: Kill, earlier: Sequence[Kill]) -> Kill:
    """Drop the errors of the Services that had none in the last of the ``earlier`` evictions."""
    others = kill.shown.traffic[kill.workload].others
    if not (earlier and others) or others.failing > len(kill.affected):
        return kill
    if not set(kill.affected).isdisjoint(earlier[-1].affected):
        return kill
    traffic = {kill.workload: Counted(others=OtherServices())}
    return replace(kill, shown=replace(kill.shown, traffic=traffic))


def simulate_passes(seed: int, services: int, gap: float | None) -> Counter[tuple[str, str]]:
    """Count the victims of each sort, and those that pass by each rule before they fail.

    Kills are ``gap`` seconds apart. With None, each comes at a random time of its hour.
    """
    random = Random(seed)
    turns = [
        (number, sort)
        for turn in range(max(_KILLS.values()))
        for number, sort in enumerate(_VICTIMS)
        if turn < _KILLS[sort]
    ]
    end = (gap or HOUR) * len(turns)
    bursts = {f"shop/Deployment/s{number}": flap(random, end) for number in range(services)}
    faults = [(2 * 10 ** random.random(), random.randint(2, 4)) for _ in _VICTIMS]
    known: list[Kill] = []
    results: dict[tuple[int, str], Outcome] = {}
    for slot, (number, sort) in enumerate(turns):
        if (number, "chaosd") in results:
            continue
        at = slot * gap if gap else slot * HOUR + random.uniform(0, HOUR - 300)
        victim, (usual_seconds, pods) = f"shop/Deployment/victim{number}", faults[number]
        seconds = 0 if sort == HEALTHY else min(30, usual_seconds * random.lognormvariate(0, 0.5))
        if errors := random.binomialvariate(math.ceil(seconds * RATE), 1 / pods):
            insort(bursts[f"shop/Deployment/s{number}"], (at + 10, errors))
        check = request_page(random, seconds if sort == SEEN else 0, pods)
        kill = judge(bursts, at, victim, known, check=check)
        lenient = with_lenient_rule(kill, [each for each in known if each.workload == victim])
        known.append(kill)
        for rule, record in (("chaosd", kill), ("lenient", lenient)):
            if (outcome := assess(record).outcome) in (Outcome.SURVIVED, Outcome.FAILED):
                results.setdefault((number, rule), outcome)
    totals = Counter((sort, "all") for sort in _VICTIMS)
    for (number, rule), outcome in results.items():
        totals[_VICTIMS[number], f"{outcome} by {rule}"] += 1
    return totals


if __name__ == "__main__":
    seeds = range(3000, 3000 + int(sys.argv[1]))
    for services in (30, 200):
        for schedule, gap in (("at random", None), ("every 150 s", 150), ("on the hour", HOUR)):
            runs = (simulate_passes(seed, services, gap) for seed in seeds)
            totals = sum(runs, Counter[tuple[str, str]]())
            sys.stdout.write(f"{services} Services, {schedule}\n")
            for (sort, result), count in sorted(totals.items()):
                sys.stdout.write(f"  {sort}, {result}: {count}\n")
