"""A day's plan of mean-time slots.

The floor is the minimum work of any plan: one seeded ``random.Random`` for each workload.
"""

import random
from collections.abc import Iterator
from datetime import UTC, date, datetime, timedelta
from functools import partial

from chaosd.config.model import Action, Policy, TargetKind
from chaosd.schedule import times
from chaosd.schedule.times import MeanTime, Rate, slots
from chaosd.schedule.windows import Dates, Weekly, Windows
from tools.benchmarks.figures import Figure
from tools.benchmarks.lab import Lab
from tools.benchmarks.timing import fastest

DAY = timedelta(days=1)
HOUR = timedelta(hours=1)
MONDAY = datetime(2026, 11, 23, tzinfo=UTC)
FREEZE = Dates(date(2026, 12, 18), date(2027, 1, 4))
OFFICE = Weekly(frozenset(range(5)), 9 * 3_600, 17 * 3_600)
CASES = {
    "Mon-Fri 09:00-17:00, mean 5d": (Windows("Europe/Berlin", ((OFFICE,),), (FREEZE,)), 5 * DAY),
    "always, mean 5d": (Windows("UTC"), 5 * DAY),
    "always, mean 1d": (Windows("UTC"), DAY),
}
FLOOR = "seeding alone"
GOAL = 1.0
"""CPU seconds of the largest size."""


def measure(lab: Lab) -> Iterator[Figure]:
    """Each case at each size."""
    scale = lab.scale
    for workloads in scale.workloads:
        plans = {name: partial(plan_a_day, workloads, *case) for name, case in CASES.items()}
        jobs = {FLOOR: partial(seed_only, workloads), **plans}
        seconds = fastest(jobs, scale.repeat)
        yield Figure(f"{workloads:,} workloads, {FLOOR}", seconds[FLOOR], "CPU s")
        goal = GOAL if workloads == max(scale.workloads) else None
        for name, plan in plans.items():
            label = f"{workloads:,} workloads, {name}: {plan():,} slots"
            yield Figure(
                label, seconds[name], "CPU s", seconds[FLOOR], FLOOR, goal, is_paired=bool(goal)
            )


def plan_a_day(workloads: int, windows: Windows, mean: timedelta) -> int:
    """Plan one day for this many workloads, and count the slots."""
    policy = Policy(
        name="web",
        target=TargetKind.POD,
        action=Action.EVICT,
        schedule=MeanTime(mean, 12 * HOUR),
        windows=windows,
    )
    rates = (
        Rate(f"team-{number % 50}/Deployment/service-{number}", mean, 12 * HOUR)
        for number in range(workloads)
    )
    planned = slots(policy, "5f6c1a3e-0d7b-4f0a-9b59-1f2f0f3f7c11", rates, MONDAY, MONDAY + DAY)
    return sum(1 for _ in planned)


def seed_only(workloads: int) -> int:
    """Only seed a generator for each workload: the floor."""
    return sum(random.Random(times.number("seed", str(n))).random() < 1 for n in range(workloads))
