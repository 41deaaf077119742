"""Services that flap by themselves get nobody blamed, and hide no backend for long."""

import pytest

from tests.measure.flapping import SCHEDULES, count_kills_until_blamed, simulate

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("schedule", SCHEDULES)
def test_flapping_blames_neither_a_victim_nor_a_caller(schedule: str) -> None:
    """These seeds have jobs whose errors vary widely in size, incidents, and sheer bad luck."""
    for seed in (10, 13, 16, 36, 49, 2138, 2182):
        totals = simulate(seed, SCHEDULES[schedule])
        assert (totals["blamed"], totals["callers_blamed"]) == (0, 0)


def test_most_backends_fail_soon_although_their_callers_flap_too() -> None:
    kills = [count_kills_until_blamed(seed, 1800) for seed in range(20)]
    assert 1 not in kills
    assert sum(count is not None for count in kills) >= 15
