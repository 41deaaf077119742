"""A service that fails now and then gets a verdict, and isn't blamed for that."""

from __future__ import annotations

from collections import Counter

import pytest
from msgspec.structs import replace

from tests.properties.cases import Burst, Case, Noise, Pod, name_honestly
from tests.properties.product import run
from tests.support.tables import named_rows

POD = Pod(check_path="/orders")
NOISES = {"2% errors": {"errors": 0.02}, "a slow tail": {"hangs": 0.03}}
DEFECTS = ({"at_service": Burst(2, 1.5, 503)}, {"warm_up": 5}, {"lingers": 8})


def noisy(seed: int, action: str = "evict", **shares: float) -> Case:
    sleep = (5, 10, 20)[seed % 3]
    return Case(action, POD, name_honestly(POD), app_sleep=sleep, noise=Noise(seed, **shares))


@named_rows("shares", NOISES)
def test_noise_fails_no_healthy_service_and_hides_no_broken_one(shares: dict[str, float]) -> None:
    healthy = run(noisy(1, **shares))
    assert healthy.word == "survived"
    assert "some also fail without a kill" in healthy.cost
    assert {run(replace(noisy(3, **shares), **defect)).word for defect in DEFECTS} == {
        "not survived"
    }


@pytest.mark.slow
@named_rows("shares", NOISES)
def test_nine_in_ten_kills_of_a_healthy_service_pass(shares: dict[str, float]) -> None:
    words = Counter(run(noisy(seed, **shares)).word for seed in range(40))
    assert words["survived"] >= 36
    assert not words["not survived"]


@pytest.mark.parametrize("errors", [0.1, 0.5])
def test_noise_that_could_hide_the_limit_is_not_measured(errors: float) -> None:
    assert run(noisy(1, errors=errors)).word == "not measured"


def test_a_crash_may_cost_what_it_costs_without_noise() -> None:
    case = noisy(3, "crash", errors=0.02)
    assert run(case).word == "survived"
    assert run(replace(case, at_service=Burst(0.2, 5, 503))).word == "not survived"
