"""Filtering and drawing: one decision over many candidates that are already in memory.

The floor is the minimum work of any draw: one SHA-256 and one comparison for each candidate.
"""

import gc
from collections.abc import Callable, Iterable, Iterator, Sequence
from datetime import UTC, datetime, timedelta
from functools import partial

from chaosd.config.model import Action, Configuration, Limits, Policy, Select, TargetKind
from chaosd.k8s.meta import ObjectMeta
from chaosd.k8s.selector import Selector
from chaosd.k8s.workloads import (
    WORKLOADS,
    PodTemplate,
    TemplateMeta,
    Workload,
    WorkloadSpec,
    WorkloadStatus,
)
from chaosd.schedule.times import Every
from chaosd.schedule.windows import Windows
from chaosd.victims.draw import lowest, rank
from chaosd.victims.eligibility import Filter
from chaosd.victims.opt_in import OptInState
from chaosd.victims.target import Candidate, Scope
from tools.benchmarks.figures import Figure
from tools.benchmarks.lab import Lab
from tools.benchmarks.timing import fastest

NOW = datetime(2026, 11, 23, 10, tzinfo=UTC)
SEED, ACTION = "5f6c1a3e-0d7b-4f0a-9b59-1f2f0f3f7c11", "web/*/2026-11-23T10:00:00Z#0"
FLOOR = "one hash each"
GOAL = 1.5
"""CPU seconds of the largest size."""
GROWTH = 1.5
"""Goal: cost per candidate at the largest size, relative to the smallest. It should be linear."""
SELECTS = {
    "default selection": Select(),
    "globs, labels and names": Select(
        namespaces=("team-*", "shop"),
        labels=Selector.parse("tier in (backend,frontend),!canary"),
        names="^service-",
    ),
}

CASES = [
    (f"{select}, {share}", select, eligible)
    for select in SELECTS
    for share, eligible in (("all eligible", True), ("one in two eligible", False))
]


def measure(lab: Lab) -> Iterator[Figure]:
    """Each case at each size, and how much more a candidate costs at the largest."""
    sizes = lab.scale.candidates
    seconds = _seconds(sizes, lab.scale.repeat)
    for size, timings in seconds.items():
        yield Figure(f"{size:,} candidates, {FLOOR}", timings[FLOOR], "CPU s")
        for name, *_ in CASES:
            goal = GOAL if size == max(sizes) else None
            label = f"{size:,} candidates, {name}"
            yield Figure(
                label, timings[name], "CPU s", timings[FLOOR], FLOOR, goal, is_paired=bool(goal)
            )
    small = min(sizes)
    large = max(sizes)
    for name, *_ in CASES:
        before, after = (seconds[size][name] / size * 1e6 for size in (small, large))
        label = f"one candidate of {large:,}, {name}"
        yield Figure(
            label, after, "µs", before, f"one of {small:,}", ratio_at_most=GROWTH, is_paired=True
        )


def _seconds(sizes: Sequence[int], rounds: int) -> dict[int, dict[str, float]]:
    """Time each case at each size. The sizes take turns too, since they are compared."""
    jobs = {(size, name): job for size in sizes for name, job in _make_jobs(size).items()}
    gc.freeze()  # pages come and go in a daemon: the collector does not walk them all
    try:
        seconds = fastest(jobs, rounds)
    finally:
        gc.unfreeze()
    return {size: {name: seconds[at, name] for at, name in jobs if at == size} for size in sizes}


def _make_jobs(size: int) -> dict[str, Callable[[], int]]:
    keys = [f"team-{number % 50}/Deployment/service-{number}" for number in range(size)]
    workloads = {
        eligible: [workload(number, eligible=eligible or number % 4 > 1) for number in range(size)]
        for eligible in (True, False)
    }
    jobs = {
        name: partial(sift_and_draw, workloads[eligible], SELECTS[select])
        for name, select, eligible in CASES
    }
    return {FLOOR: partial(hash_only, keys), **jobs}


def workload(number: int, *, eligible: bool) -> Workload:
    """Build a Deployment with three replicas. An ineligible one lacks the opt-in or a replica."""
    labels = {"app": f"service-{number}", "tier": "backend", "chaosd.io/enabled": "true"}
    if not eligible and number % 2:
        del labels["chaosd.io/enabled"]
    ready = 3 if eligible or number % 2 else 2
    meta = ObjectMeta(
        name=f"service-{number}",
        creation_timestamp=NOW - timedelta(days=1 + number % 300),
        namespace=f"team-{number % 50}",
        uid=f"00000000-0000-4000-8000-{number:012}",
        generation=3,
        labels=labels,
        annotations={"deployment.kubernetes.io/revision": "3"},
    )
    template = PodTemplate(TemplateMeta({"app": f"service-{number}", "tier": "backend"}))
    status = WorkloadStatus(3, 3, ready_replicas=ready, updated_replicas=3, available_replicas=3)
    return WORKLOADS["Deployment"](meta, WorkloadSpec(template=template, replicas=3), status)


def make_filter(select: Select) -> Filter:
    """The rules of one policy with this selection."""
    policy = Policy(
        name="web",
        target=TargetKind.POD,
        action=Action.EVICT,
        schedule=Every(timedelta(hours=1)),
        select=select,
        windows=Windows("UTC"),
        limits=Limits(),
    )
    configuration = Configuration(windows=Windows("UTC"), policies=(policy,))
    return Filter(Scope(configuration, policy, NOW))


def sift_and_draw(workloads: Iterable[Workload], select: Select) -> int:
    """One decision: judge every workload, draw from those without reasons, and count the draw."""
    rules = make_filter(select)
    namespace = OptInState({"team": "x"})

    def candidates() -> Iterator[Candidate]:
        for deployment in workloads:
            reasons = rules.reasons(deployment, namespace)
            if not reasons:
                yield Candidate(str(deployment.key), deployment.key, reasons)

    return len(lowest(candidates(), SEED, ACTION))


def hash_only(keys: Sequence[str]) -> int:
    """The lowest rank, and nothing else."""
    return min(rank(SEED, ACTION, key) for key in keys)
