"""What the real samplers measure spares a workload in trouble, and no ordinary one."""

from typing import Any

import pytest
from msgspec.structs import replace

from tests.properties.cases import Burst, Case, Noise, Pod, name_honestly
from tests.properties.product import run, take_baseline
from tests.support.tables import named_rows

POD = Pod(check_path="/orders")
BEHIND_PROXY = replace(POD, parts=("app", "proxy"), proxy="nginx", proxy_probe="request")
IN_MESH = replace(POD, mesh="istio-proxy")


def case_of(action: str = "evict", pod: Pod = POD, **fields: Any) -> Case:
    return Case(action, pod, name_honestly(pod), **fields)


@named_rows(
    "fields",
    {
        "refused connections": {"at_service": Burst(0.1, 2, "refused")},
        "resets": {"at_service": Burst(0.1, 3, "reset")},
        "timeouts after its address is gone": {"at_service": Burst(1, 4, "timeout")},
        "only a health check": {"pod": Pod(), "at_service": Burst(0.1, 2, "refused")},
        "a cold start": {"warm_up": 12},
        "a cold start too": {"warm_up": 12, "at_service": Burst(0.1, 2, "refused")},
        "2% errors too": {"noise": Noise(1, 0.02), "at_service": Burst(0.1, 2, "refused")},
        "a proxy that outlives it": {"pod": BEHIND_PROXY, "proxy_sleep": 8},
        "a mesh": {"pod": IN_MESH, "at_service": Burst(0.1, 2, 503)},
        "a load balancer": {"at_door": Burst(0.5, 12)},
    },
)
def test_a_service_without_a_sleep_is_evicted_again(fields: dict[str, Any]) -> None:
    result = run(case_of(app_sleep=0, **fields))
    assert (result.word, result.is_spared) == ("not survived", False)


@named_rows(
    ("sleep", "errors"),
    {
        "briefly, despite its sleep": (8, Burst(3, 2, 503)),
        "for longer than a missing sleep explains": (0, Burst(0.1, 15, 503)),
    },
)
def test_one_whose_other_pods_fail_is_spared(sleep: int, errors: Burst) -> None:
    result = run(case_of(app_sleep=sleep, at_service=errors))
    assert (result.word, result.is_spared) == ("not survived", True)


@pytest.mark.parametrize("action", ["evict", "crash", "freeze"])
@named_rows(
    "fields",
    {
        "only 503": {"at_service": Burst(-60, 60, 503)},
        "since a moment ago": {"at_service": Burst(-12, 60, 500)},
        "four in five": {"noise": Noise(1, 0.8)},
        "its proxy's 502": {"pod": BEHIND_PROXY, "at_service": Burst(-60, 60, 502)},
        "in a mesh": {"pod": IN_MESH, "noise": Noise(1, 1.0)},
    },
)
def test_a_page_that_mostly_fails_calls_the_kill_off(action: str, fields: dict[str, Any]) -> None:
    assert "requests, with status 50" in (take_baseline(case_of(action, **fields)) or "")


@named_rows(
    "fields",
    {
        **{f"2% errors, seed {seed}": {"noise": Noise(seed, 0.02)} for seed in range(4)},
        "15% errors": {"noise": Noise(1, 0.15)},
        "its first answers fail": {"at_service": Burst(-60, 45.5, 503)},
        "refused": {"at_service": Burst(-60, 60, "refused")},
        "no route": {"at_service": Burst(-60, 60, "timeout")},
        "a wrong path": {"at_service": Burst(-60, 60, 404)},
        "no named page": {"pod": Pod(), "at_service": Burst(-60, 60, 503)},
    },
)
def test_nothing_less_does(fields: dict[str, Any]) -> None:
    assert take_baseline(case_of(**fields)) is None
