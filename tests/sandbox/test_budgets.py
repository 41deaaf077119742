"""The PodDisruptionBudget controller computes what the real one computes."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from chaosd.sandbox.objects import is_deleting, is_ready
from tests.sandbox.support import MERGE, PDBS, World, make_world, shop
from tests.support import scenarios


def budget_over(
    replicas: int,
    *,
    min_available: int | str | None = None,
    max_unavailable: int | str | None = None,
    unready: int = 0,
) -> World:
    world = make_world()
    scenarios.deployment(world.cluster, "shop", "web", replicas)
    scenarios.pdb(
        world.cluster,
        "shop",
        "web",
        min_available=min_available,
        max_unavailable=max_unavailable,
    )
    scenarios.settle(world.cluster)
    for pod in world.pods("web")[:unready]:
        scenarios.set_pod_ready(world.cluster, "shop", pod["metadata"]["name"], False)
    world.controllers.step()
    return world


@pytest.mark.parametrize("owner", ["DaemonSet", "Job"])
def test_a_controller_without_a_scale_allows_nothing(owner: str) -> None:
    """maxUnavailable over a DaemonSet can't be computed."""
    world = make_world()
    if owner == "DaemonSet":
        scenarios.daemon_set(world.cluster, "shop", "web")
    else:
        scenarios.job(world.cluster, "shop", "web")
    scenarios.pdb(world.cluster, "shop", "web", max_unavailable=1)
    scenarios.settle(world.cluster)
    world.controllers.step()
    assert world.budget()["disruptionsAllowed"] == 0
    assert world.evict(world.pod()["metadata"]["name"]).status == 429


@settings(max_examples=20)
@given(
    st.integers(1, 6),
    st.one_of(st.integers(0, 6), st.integers(0, 100).map(lambda share: f"{share}%")),
    st.lists(st.sampled_from(["evict", "wait"]), max_size=12),
)
def test_evictions_never_break_a_budget(
    replicas: int, minimum: int | str, actions: list[str]
) -> None:
    """However evictions and time interleave, desiredHealthy is never undercut by an eviction."""
    world = budget_over(replicas, min_available=minimum)
    for at, action in enumerate(actions):
        if action == "wait":
            world.pass_time(1.5)
            continue
        healthy = [pod for pod in world.pods("web") if is_ready(pod) and not is_deleting(pod)]
        if not healthy:
            continue
        victim = healthy[at % len(healthy)]["metadata"]["name"]
        if world.evict(victim).status == 201:
            assert len(healthy) - 1 >= world.budget()["desiredHealthy"]
        world.controllers.step()


@pytest.mark.parametrize("field", ["uid", "resourceVersion"])
def test_a_wrong_precondition_costs_the_budget_for_two_minutes(field: str) -> None:
    """Until the controller gives up on the pod nobody can be evicted."""
    world = shop()
    name = world.pod()["metadata"]["name"]
    assert world.evict(name, preconditions={field: "1"}).status == 409
    assert not is_deleting(world.pod())
    assert list(world.budget()["disruptedPods"]) == [name]
    world.pass_time(119)
    assert world.evict(name).status == 429
    world.pass_time(1)
    assert world.evict(name).status == 201


def test_a_budget_that_was_not_computed_yet() -> None:
    """A changed one refuses until the controller has seen it: Retry-After 10."""
    world = shop()
    world.ok("PATCH", f"{PDBS}/web", {"spec": {"minAvailable": 1}}, MERGE)
    response = world.evict(world.pod()["metadata"]["name"])
    assert (response.status, response.headers["Retry-After"]) == (429, "10")
    world.controllers.step()
    assert world.evict(world.pod()["metadata"]["name"]).status == 201


def test_an_evicted_pod_that_never_goes() -> None:
    """A pod on a dead node stays terminating, and counts as unavailable anyway."""
    world = shop()
    pod = world.pod()
    assert world.evict(pod["metadata"]["name"]).status == 201
    scenarios.set_node_ready(world.cluster, pod["spec"]["nodeName"], False)
    world.pass_time(600)
    stuck = [pod for pod in world.pods("web") if is_deleting(pod)]
    assert [item["metadata"]["uid"] for item in stuck] == [pod["metadata"]["uid"]]
