"""Balancers that go on using a pod after its eviction, and balancers that don't."""

import pytest

from tests.e2e.doors.outcomes import assert_accused, find_failures
from tests.e2e.doors.routes import Door
from tests.e2e.doors.stage import Stage

pytestmark = pytest.mark.full

LAG = 25
THROTTLE = 30
"""Some seconds of it pass before the eviction, which leaves about the same lag."""


def accuse_and_fix(stage: Stage, doors: list[Door]):
    stage.install()
    stage.wait_until_routed(*doors)
    outcomes = stage.evict(*doors)
    for outcome in outcomes:
        assert_accused(outcome, "balancerLags")
    stage.apply_patches({outcome.door: outcome.fixes["balancerLags"] for outcome in outcomes})
    yield from find_failures(*stage.evict(*doors))


@pytest.mark.parametrize("kind", ["Ingress", "HTTPRoute"])
def test_the_patch_covers_the_throttle_of_traefik(play, kind) -> None:
    doors = [Door("two", "traefik", kind), Door("ten", "traefik", kind, pods=10)]

    def scene(stage):
        stage.deploy(*doors, throttle=THROTTLE)
        yield from accuse_and_fix(stage, doors)

    play(scene)


def test_the_patch_covers_the_late_controller_of_haproxy(play) -> None:
    doors = [
        Door("two", lag=LAG),
        Door("ten", lag=LAG, pods=10),
        Door("balanced", kind="Service", lag=LAG),
    ]

    def scene(stage):
        stage.deploy(*doors)
        yield from accuse_and_fix(stage, doors)

    play(scene)


def test_the_patch_covers_haproxy_with_least_connections(play) -> None:
    # A pod whose requests fail at once has the fewest connections, so it gets them all.
    rules = ("retries 0", "timeout connect 50ms", "timeout server 1m")
    door = Door("least", lag=12, balance="leastconn", rules=rules)

    def scene(stage):
        stage.deploy(door)
        stage.install()
        stage.wait_until_routed(door)
        outcome = stage.evict_during_downloads(door)
        assert_accused(outcome, "balancerLags")
        # Ten requests a second, of which round robin would fail at most half.
        first, last, failed = max(outcome.result["failures"], key=lambda burst: burst[2])
        assert failed > 7 * (last - first) > 0, outcome.details
        stage.apply_patches({door: outcome.fixes["balancerLags"]})
        yield from find_failures(stage.evict_during_downloads(door))

    play(scene)


def test_a_balancer_with_only_health_checks_gets_no_second_patch(stage: Stage) -> None:
    rules = ("option httpchk GET /", "default-server check inter 2s fall 3")
    door = Door("checked", lag=float("inf"), rules=rules)
    stage.deploy(door)
    stage.install()
    stage.wait_until_routed(door)
    (first,) = stage.evict(door)
    assert_accused(first, "balancerLags")

    stage.apply_patches({door: first.fixes["balancerLags"]})
    # The third kill has the same sleep as the second, and must not start over.
    for _ in range(2):
        stage.wait_until_routed(door)
        (later,) = stage.evict(door)
        assert later.sleep > first.sleep
        assert_accused(later, "balancerOutlastsSleep")
        assert "spec:" not in later.fixes["balancerOutlastsSleep"]


def test_healthy_setups_pass(play) -> None:
    retries = ("timeout connect 300ms", "option redispatch 1", "retry-on all-retryable-errors")
    doors = [
        Door("ingress", "traefik", sleep=10),
        Door("route", "traefik", "HTTPRoute", sleep=10),
        Door("prompt", pods=10, sleep=10),
        Door("retrying", lag=LAG, rules=retries),
    ]

    def scene(stage):
        stage.deploy(*doors)
        stage.install()
        stage.wait_until_routed(*doors)
        yield from find_failures(*stage.evict(*doors))

    play(scene)
