"""The retention benchmark tells a history that fills from memory that never levels off."""

from tests.support.tables import named_rows
from tools.benchmarks.bench_endurance import Reading
from tools.benchmarks.bench_retention import judge_level


@named_rows(
    ("memory_on", "is_level"),
    {
        "grows until the history is full": (lambda day: 80 + min(day, 105) / 10, True),
        "drops with each old period": (lambda day: 90 + day % 15 / 10, True),
        "keeps 1 KiB of each kill": (lambda day: 80 + day * 30 / 1024, False),
    },
)
def test_only_growth_after_the_history_is_full_misses_the_goal(memory_on, is_level):
    readings = [Reading(225 * step, memory_on(7.5 * step), 20, 20) for step in range(1, 43)]
    filling, full = judge_level(readings)
    assert filling.met is None
    assert full.met is is_level
