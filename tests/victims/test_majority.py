"""A StatefulSet keeps a majority of its pods, unless its owner allows an outage."""

from collections.abc import Callable
from datetime import timedelta

import pytest

from chaosd.config.model import Action, BudgetMode, Policy, Select
from chaosd.config.take import Take
from chaosd.k8s.owner_keys import ALLOW_OUTAGE
from chaosd.reasons import Code
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.pods import Timings
from tests.support import scenarios
from tests.support.consent import TO_LOST_DATA
from tests.support.scenes.cluster_side import cordon
from tests.support.scenes.drains import drains
from tests.support.scenes.helper_side import HELPER
from tests.support.scenes.process import Hook
from tests.support.scenes.scene import LEDGER, Scene, configured, only, policy
from tests.support.tables import named_rows

SLOW = Timings(schedule=(0, 0), start=(20, 20), stop=(2, 2))
TWO = policy(take=Take(2))
DRILL = policy(pdb=BudgetMode.EXERCISE)
DRAIN = drains()
OF_OPERATOR = Select(kinds=("Ensemble",), min_age=timedelta(0))
PAIR = "postgres:17"
"""A primary and its follower, which don't vote."""
REBOOT = drains(action=Action.REBOOT, pdb=BudgetMode.BYPASS)


def nats(
    replicas: int, allowed: int | None = None, on_n1: int = 0, image: str = "nats:2"
) -> Callable[[Cluster], None]:
    """A StatefulSet of whose pods a budget lets ``allowed`` go. The first ``on_n1`` run on n1."""

    def fill(cluster: Cluster) -> None:
        cordon(cluster)
        scenarios.node(cluster, "n1", opt_in=True)
        scenarios.stateful_set(
            cluster, "shop", "nats", on_n1, opt_in=True, annotations=TO_LOST_DATA, image=image
        )
        scenarios.settle(cluster)
        cordon(cluster, "n1")
        scenarios.node(cluster, "n2")
        with cluster.edit("statefulsets.apps", "shop", "nats") as item:
            item["spec"]["replicas"] = replicas
        scenarios.settle(cluster)
        cordon(cluster, "n1", on=False)
        if allowed is not None:
            scenarios.pdb(cluster, "shop", "nats", max_unavailable=allowed)

    return fill


def scene_of(taking: Policy, fill: Callable[[Cluster], None]) -> Scene:
    return Scene(configured(taking, helper=HELPER), fill, SLOW)


def annotate(scene: Scene, value: str) -> None:
    with scene.cluster.edit("statefulsets.apps", "shop", "nats") as item:
        item["metadata"].setdefault("annotations", {})[ALLOW_OUTAGE] = value


@named_rows(
    ("taking", "fill"),
    {
        "two of three": (TWO, nats(3)),
        "two within the budget": (TWO, nats(3, allowed=2)),
        "two with bypass": (policy(take=Take(2), pdb=BudgetMode.BYPASS), nats(3)),
        "half of four": (policy(take=Take(50, is_percent=True)), nats(4)),
        "budget drill": (DRILL, nats(3, allowed=2)),
        "drain": (DRAIN, nats(3, on_n1=2)),
        "drain within the budget": (DRAIN, nats(3, allowed=2, on_n1=2)),
        "drain with bypass": (drains(pdb=BudgetMode.BYPASS), nats(3, allowed=1, on_n1=2)),
    },
)
def test_the_majority_goes_only_with_consent(
    taking: Policy, fill: Callable[[Cluster], None]
) -> None:
    scene = scene_of(taking, fill)
    process = scene.leader()
    assert Code.OUTAGE_NOT_ALLOWED in str(process.attempt(policy=taking.name).reasons)
    assert scene.victims() == []
    annotate(scene, "true")
    scene.run(1)
    process.attempt(policy=taking.name)
    scene.run(5)
    assert len(scene.victims()) == 2


@pytest.mark.parametrize(
    ("taking", "fill", "taken"),
    [
        (TWO, nats(5), 2),
        (DRILL, nats(5, allowed=2), 2),
        (DRILL, nats(2, allowed=1, image=PAIR), 1),
        (policy(take=Take(50, is_percent=True)), nats(2, image=PAIR), 1),
        (DRAIN, nats(2, on_n1=1, image=PAIR), 1),
        (policy(), nats(2, image=PAIR), 1),
        (policy(), nats(3), 1),
        (DRAIN, nats(3, allowed=1, on_n1=2), 1),
    ],
)
def test_one_pod_at_a_time_or_a_minority_needs_no_consent(
    taking: Policy, fill: Callable[[Cluster], None], taken: int
) -> None:
    scene = scene_of(taking, fill)
    scene.leader().attempt(policy=taking.name)
    scene.run(5)
    assert len(scene.victims()) == taken


@pytest.mark.parametrize("taking", [policy(), policy(take=Take(1)), DRILL, DRAIN])
@pytest.mark.parametrize("image", ["zookeeper:3.9", "confluentinc/cp-kafka:8", "hashicorp/consul"])
def test_a_voting_store_of_two_loses_a_member_only_with_consent(taking: Policy, image: str) -> None:
    scene = scene_of(taking, nats(2, allowed=1, on_n1=1, image=image))
    process = scene.leader()
    assert "run a third member" in str(process.attempt(policy=taking.name).reasons)
    assert scene.victims() == []
    annotate(scene, "true")
    scene.run(1)
    process.attempt(policy=taking.name)
    scene.run(5)
    assert len(scene.victims()) == 1


@pytest.mark.parametrize("members", [2, 3])
@pytest.mark.parametrize("taking", [policy(select=OF_OPERATOR), DRAIN], ids=["evict", "drain"])
def test_an_operators_voting_store_keeps_its_majority(taking: Policy, members: int) -> None:
    def fill(cluster: Cluster) -> None:
        cordon(cluster)
        kind = scenarios.custom_kind(cluster, "Ensemble")
        owner = scenarios.custom(cluster, kind, "shop", "keeper")
        with cluster.edit(kind.id, "shop", "keeper") as item:
            item["spec"]["replicas"] = members
        claim = {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}
        options = {"image": "zookeeper:3.9", "pod_spec": claim, "pod_opt_in": True}
        for number in range(members):
            node = f"n{number + 1}"
            scenarios.node(cluster, node, opt_in=number == 0 or None)
            scenarios.pod(cluster, "shop", node, owner=(kind, owner), node_name=node, **options)

    scene = scene_of(taking, fill)
    reasons = str(scene.leader().attempt(policy=taking.name).reasons)
    scene.run(5)
    assert ("lose its majority" in reasons) is (members == 2)
    assert len(scene.victims()) == members - 2


@pytest.mark.parametrize("taking", [DRAIN, REBOOT])
def test_a_node_is_spared_if_another_member_is_down_already(taking: Policy) -> None:
    scene = scene_of(taking, nats(3, on_n1=1))
    scenarios.set_pod_ready(scene.cluster, "shop", "nats-2", False)
    scene.settle()
    assert Code.OUTAGE_NOT_ALLOWED in str(scene.leader().attempt(policy="nodes").reasons)


def test_attempts_and_policies_do_not_add_up_to_a_majority() -> None:
    twice = policy(count=2, deadline=timedelta(minutes=2))
    scene = Scene(configured(twice, policy("other")), nats(3), SLOW)
    process = scene.leader()
    process.attempt()
    process.attempt(policy="other")
    assert len(scene.victims()) == 1


@pytest.mark.parametrize(("taking", "fill"), [(TWO, nats(3)), (DRILL, nats(3, allowed=2))])
def test_consent_is_checked_again_before_each_pod(
    taking: Policy, fill: Callable[[Cluster], None]
) -> None:
    scene = scene_of(taking, fill)
    annotate(scene, "true")
    scene.leader(through=Hook("/eviction ", lambda: annotate(scene, "false"))).attempt()
    scene.run(5)
    assert len(scene.victims()) == 1
    assert ALLOW_OUTAGE in only(scene).detail


def test_a_pod_that_fails_after_the_draw_counts_against_the_majority() -> None:
    def two_others_fail() -> None:
        for name in ("nats-3", "nats-4"):
            scenarios.set_pod_ready(scene.cluster, "shop", name, False)

    scene = scene_of(TWO, nats(5))
    for name in ("nats-3", "nats-4"):  # so that neither is drawn
        with scene.cluster.edit("pods", "shop", name) as pod:
            pod["metadata"]["labels"]["chaosd.io/enabled"] = "false"
    hook = Hook(f"PATCH {LEDGER}", two_others_fail, on_request=None)
    process = scene.leader(through=hook)
    hook.arm(on_request=1)  # the reservation
    process.attempt()
    assert scene.victims() == []
    assert ALLOW_OUTAGE in only(scene).detail


def test_a_drain_waits_for_the_majority_if_its_budget_comes_to_allow_more() -> None:
    """A budget that workloads share allows more as soon as another of them has recovered."""
    scene = scene_of(DRAIN, nats(3, allowed=1, on_n1=2))
    scene.leader().attempt(policy="nodes")
    scene.run(3)
    with scene.cluster.edit("poddisruptionbudgets.policy", "shop", "nats") as budget:
        budget["spec"]["maxUnavailable"] = 2
    scene.run(15)
    assert scene.victims() == ["shop/nats-0"]
    scene.run(40)
    assert scene.victims() == ["shop/nats-0", "shop/nats-1"]


@pytest.mark.parametrize("taking", [DRAIN, REBOOT])
def test_a_member_that_fails_after_a_node_was_drawn_counts(taking: Policy) -> None:
    scene = scene_of(taking, nats(3, on_n1=1))
    hook = Hook(
        f"PATCH {LEDGER}",
        lambda: scenarios.set_pod_ready(scene.cluster, "shop", "nats-2", False),
        on_request=None,
    )
    process = scene.leader(through=hook)
    hook.arm(on_request=1)  # the reservation
    process.attempt(policy="nodes")
    scene.run(20)
    assert scene.victims() == []
    assert ALLOW_OUTAGE in only(scene).steps[-1].detail
