"""No generated kill breaks a property, and enough of them pass for that to mean something."""

import os
from collections import Counter

import pytest
from msgspec.structs import replace

from tests.properties.cases import Burst, Case, Name, Pod, name_honestly
from tests.properties.oracle import find_harm
from tests.properties.product import run
from tests.properties.properties import Trial, find_violations, run_trials

QUICK = range(8)
ONCE_FAILED = (167, 168, 203, 207, 368, 793, 1121, 1410, 1425, 1642, 1967)
"""Seeds with rare cases that once passed wrongly. A change to the generator gives them others."""
BATCH = 50
FIRST = int(os.environ.get("PROPERTY_SEED", len(QUICK)))


def check_seed(seed: int) -> list[Trial]:
    trials = [*run_trials(seed)]
    for trial in trials:
        violations, result = [*find_violations(trial)], trial.result
        assert not violations, (
            f"PROPERTY_SEED={seed}: {'; '.join(violations)}\n"
            f"{result.word.upper()}: {result.cost}\n{result.world.case}"
        )
    return trials


@pytest.mark.parametrize("seed", QUICK)
def test_the_properties_hold(seed: int) -> None:
    check_seed(seed)


@pytest.mark.slow
@pytest.mark.parametrize("seed", ONCE_FAILED)
def test_the_properties_hold_for_rare_cases(seed: int) -> None:
    check_seed(seed)


def test_the_quick_seeds_have_passes_that_harm_could_end() -> None:
    results = [next(run_trials(seed)).result for seed in QUICK]
    assert sum(result.has_withstood for result in results) >= len(QUICK) / 3


def test_a_first_container_with_a_sidecars_name_may_be_the_application() -> None:
    pod = Pod(("app", "proxy"), proxy="nginx", proxy_probe="own")
    case = Case("evict", pod, name_honestly(pod) | {"app": Name("metrics", "shop", "app")})
    assert run(case).claim == "withstood"
    assert run(replace(case, app_sleep=0)).claim == "recovered"


def test_a_server_with_only_a_tcp_probe_may_be_the_application() -> None:
    pod = Pod(("proxy", "app"), probe="tcp", proxy="nginx", proxy_probe="own")
    case = Case("crash", pod, name_honestly(pod) | {"proxy": Name("gate", "gate", "http")})
    assert run(case).claim == "recovered"


@pytest.mark.parametrize("parts", [("app",), ("app", "helper")])
def test_errors_on_a_kept_connection_fail_a_pod_without_a_proxy(parts: tuple[str, ...]) -> None:
    pod = Pod(parts, check_path="/orders")
    case = Case("evict", pod, name_honestly(pod))
    assert run(case).word == "survived"
    assert run(replace(case, lingers=5)).word == "not survived"


def test_a_grpc_channel_stays_on_the_proxy_of_a_crashed_application() -> None:
    pod = Pod(("app", "proxy"), "grpc", proxy="envoy", proxy_probe="tcp")
    case = Case("crash", pod, name_honestly(pod))
    assert run(case).claim == "withstood"
    slow = run(replace(case, restart=8))
    assert slow.claim == "recovered"
    assert "gRPC status 14" in slow.cost


@pytest.mark.parametrize(("mesh", "word"), [("ambient", "recovered"), ("istio-proxy", "withstood")])
def test_frozen_grpc_needs_its_sockets_unless_a_mesh_balances_calls(mesh: str, word: str) -> None:
    pod = Pod(protocol="grpc", mesh=mesh)
    assert run(Case("freeze", pod, name_honestly(pod)), are_sockets_lost=True).claim == word


def test_an_unknown_proxys_grpc_errors_are_no_successes() -> None:
    pod = Pod(protocol="grpc")
    case = Case("evict", pod, name_honestly(pod), at_service=Burst(2, 3))
    result = run(case)
    assert result.word == "not measured"
    assert "gRPC status 14" in result.cost


@pytest.mark.slow
@pytest.mark.parametrize("first", range(FIRST, FIRST + 3 * BATCH, BATCH))
def test_the_properties_hold_for_many_seeds_and_not_for_want_of_passes(first: int) -> None:
    by_seed = [check_seed(seed) for seed in range(first, first + BATCH)]
    drawn = (trials[0].result for trials in by_seed)
    passes = Counter(result.world.case.action for result in drawn if result.has_withstood)
    assert passes.keys() == {"evict", "crash", "freeze"}
    assert passes.total() >= BATCH / 3
    views_that_ended_a_pass = {
        view
        for trials in by_seed
        for result, milder in trials
        if milder and milder.has_withstood
        for view in find_harm(result.world, result.calls)
    }
    assert len(views_that_ended_a_pass) >= 4
