"""A service that fails now and then gets a verdict, and isn't blamed for that."""

from collections import Counter
from typing import Any

import pytest
from msgspec.structs import replace

from tests.properties.cases import Burst, Case, Noise, Pod, Stops, name_honestly
from tests.properties.product import run
from tests.support.tables import named_rows

POD = Pod(check_path="/orders")
BEHIND_PROXY = replace(POD, parts=("app", "proxy"), proxy="nginx", proxy_probe="request")
NOISES = {"2% errors": {"errors": 0.02}, "a slow tail": {"hangs": 0.03}}
DEFECTS = ({"at_service": Burst(2, 1.5, 503)}, {"warm_up": 5}, {"lingers": 8})


def noisy(seed: int, action: str = "evict", pod: Pod = POD, **shares: Any) -> Case:
    sleep = (5, 10, 20)[seed % 3]
    case = Case(action, pod, name_honestly(pod), app_sleep=sleep, proxy_sleep=sleep)
    return replace(case, noise=Noise(seed, **shares))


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


@pytest.mark.parametrize("seed", [1, 2])
@pytest.mark.parametrize("action", ["evict", "crash"])
@named_rows("shares", NOISES)
def test_noise_on_a_proxys_kept_connection_costs_no_pass(
    shares: dict[str, float], action: str, seed: int
) -> None:
    assert run(noisy(seed, action, BEHIND_PROXY, **shares)).word == "survived"


@pytest.mark.parametrize(("restart", "word"), [(1.2, "survived"), (8, "recovered")])
def test_a_hang_before_a_crash_hides_no_proxy_that_keeps_its_clients(
    restart: float, word: str
) -> None:
    result = run(replace(noisy(1, "crash", BEHIND_PROXY, on_kept="hangs"), restart=restart))
    assert result.word == word
    assert "On a connection that chaosd kept open" in result.cost


def test_a_slow_tail_hides_no_application_that_stops_before_its_proxy() -> None:
    case = noisy(2, pod=BEHIND_PROXY, hangs=0.03)
    assert run(replace(case, proxy_sleep=case.app_sleep + 8)).word == "not survived"


@named_rows(
    ("noise", "stops"),
    {
        "a hang": ({"hangs": 0.03, "at_new_pod": "hangs"}, None),
        "an error that is seen late": ({"errors": 0.02, "at_new_pod": 500}, Stops(0.01, 1.1)),
        "the only error": ({"at_new_pod": 500}, Stops(0.01, 1.1)),
    },
)
def test_noise_at_the_first_request_to_a_new_pod_is_no_early_readiness(
    noise: dict[str, Any], stops: Stops | None
) -> None:
    result = run(replace(noisy(1, **noise), stops=stops))
    assert result.word == ("not measured" if stops else "survived")
    assert "Fix:" not in result.next_step


STARVED = {
    "short of CPU": Stops(0.01, 0.3),
    "stopped for a second": Stops(3.0, 1.2),
    "stopped for as long as a timeout": Stops(0.45, 2.0),
    "stopped for seconds": Stops(4.0, 6.0),
}


@pytest.mark.slow
@pytest.mark.parametrize("pod", [POD, BEHIND_PROXY], ids=["direct", "behind a proxy"])
@named_rows("stops", STARVED)
def test_a_starved_chaosd_blames_no_noisy_service(stops: Stops, pod: Pod) -> None:
    for seed, shares in enumerate([*NOISES.values()] * 2):
        result = run(replace(noisy(seed, pod=pod, **shares), stops=stops))
        assert result.word in ("survived", "not measured")
        assert "Fix:" not in result.next_step
