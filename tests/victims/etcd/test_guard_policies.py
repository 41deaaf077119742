"""The etcd guard applies to every policy that would kill a member of a declared cluster."""

import dataclasses
from collections.abc import Callable
from typing import Any

import pytest

from chaosd.config.model import Action, BudgetMode, EtcdPods
from chaosd.config.take import Take
from chaosd.k8s.selector import Selector
from chaosd.kill.attempt import SKIPPED
from chaosd.ledger.ledger import Result, Verdict
from chaosd.reasons import Code
from chaosd.sandbox.cluster import Cluster
from tests.support import scenarios
from tests.support.consent import TO_LOST_DATA
from tests.support.etcd import EtcdOfPods
from tests.support.scenes.etcd_scene import (
    CLAIM,
    MAIN,
    POLICIES,
    SELECT,
    Between,
    data,
    etcd,
    node_policy,
    scene_of,
)
from tests.support.scenes.machines import Machines
from tests.support.scenes.process import Ended, Hook
from tests.support.scenes.scene import LEDGER, Scene, changed, codes, configured, policy


@pytest.mark.parametrize("name", list(POLICIES))
def test_a_healthy_cluster_may_lose_a_member(name: str) -> None:
    """The kill is made, and holds the cluster until all of its voters are healthy."""
    scene, process = scene_of(POLICIES[name])
    ended = process.attempt()
    assert ended.intent is not None, ended.reasons
    (intent,) = scene.ledger().intents.values()
    if name != "drain":  # a node that is drained may have no member
        assert "Etcd/main" in intent.locks
    member = etcd(scene).members["etcd-2"]
    scene.run(8)
    member.up = False
    scene.run(20)
    held = scene.ledger().intents.get(intent.id)
    if held is not None and "Etcd/main" in held.locks and held.result is Result.KILLED:
        assert "2 of 3 voters healthy, not etcd-2" in held.seen
    member.up = True
    scene.run(60)
    result = scene.ledger().find(intent.id)
    assert result is not None
    assert (result.result, result.verdict) == (Result.KILLED, Verdict.RECOVERED), result.detail
    assert etcd(scene).quorate()


def down(scene: Scene) -> None:
    etcd(scene).members["etcd-0"].up = False


def alarm(scene: Scene) -> None:
    etcd(scene).members["etcd-0"].alarms = ("NOSPACE",)


@pytest.mark.parametrize(("ill", "code"), [(down, Code.ETCD_UNHEALTHY), (alarm, Code.ETCD_ALARM)])
@pytest.mark.parametrize("name", list(POLICIES))
def test_an_unhealthy_cluster_loses_no_member(
    name: str, ill: Callable[[Scene], None], code: Code
) -> None:
    """Nothing is killed, and the reason says what is wrong with the cluster."""
    scene, process = scene_of(POLICIES[name])
    ill(scene)
    ended = process.attempt()
    members = {pod["spec"]["nodeName"] for pod in scene.cluster.all("pods", "shop")}
    if ended.intent is not None:
        assert ended.intent.victim.kind == "Node"
        assert ended.intent.victim.name not in members
        return
    assert ended.result == SKIPPED
    assert code in codes(ended)
    assert scene.victims() == []


@pytest.mark.parametrize("name", ["evict", "delete", "crash", "drain", "reboot"])
def test_an_undeclared_member_is_never_a_victim(name: str) -> None:
    """It looks like etcd, and nobody says whose it is."""
    scene, process = scene_of(POLICIES[name], declared=False, annotations=TO_LOST_DATA)
    ended = process.attempt()
    if ended.intent is None:
        assert Code.LOOKS_LIKE_ETCD in codes(ended)
    assert not any(name.startswith("shop/etcd") for name in scene.victims())


def test_one_intent_for_one_cluster() -> None:
    """While a member is away, by a pod policy, the policy for etcd kills none, and says why."""
    item, other = policy("pods", select=SELECT), POLICIES["etcd"]
    configuration = configured(item, other, etcd=(MAIN,))
    scene = Scene(configuration, data)
    scene.sandbox.etcd = EtcdOfPods(scene.cluster, "shop", "etcd", 3)
    process = scene.leader()
    first = process.attempt(policy="pods")
    assert first.intent is not None
    scene.settle()
    second: Ended = process.attempt(policy="web")
    assert second.intent is None
    assert Code.LOCKED in codes(second) or "locked" in str(second.reasons)


def test_a_member_that_stays_down_blocks_all_kills_whichever_policy_killed_it() -> None:
    """Any other workload that doesn't recover only blocks its own namespace."""
    scene, process = scene_of(POLICIES["evict"])
    assert process.attempt().intent is not None
    etcd(scene).members["etcd-2"].up = False
    scenarios.stateful_set(scene.cluster, "billing", "queue", 3, opt_in=True)
    scene.run(POLICIES["evict"].deadline.total_seconds() + 30)
    (intent,) = scene.ledger().intents.values()
    assert intent.verdict is Verdict.NOT_RECOVERED
    ended = process.attempt()
    assert ended.intent is None
    assert "chaosd forgive shop/StatefulSet/etcd" in str(ended.reasons)


def test_a_member_lost_between_reservation_and_kill() -> None:
    """The guard is asked once more at the very moment: nothing is sent."""
    scene, process = scene_of(POLICIES["evict"])
    between = Between(process, lambda: down(scene))
    ended = process.attempt()
    assert between.asked == 2
    assert ended.result == str(Result.REFUSED)
    assert scene.victims() == []
    (intent,) = [*scene.ledger().all_intents()]
    assert "voters healthy" in intent.steps[0].detail


@pytest.mark.parametrize("pdb", [BudgetMode.RESPECT, BudgetMode.BYPASS])
def test_a_machine_with_a_member_is_never_terminated(pdb: BudgetMode) -> None:
    """Its data directory would be gone while it still counts; where none is, a machine may end."""
    item = node_policy(Action.TERMINATE, pdb=pdb)
    configuration = configured(item, etcd=(MAIN,))
    scene = Scene(configuration, data)
    scene.sandbox.etcd = EtcdOfPods(scene.cluster, "shop", "etcd", 3)
    cloud = Machines(scene=scene)
    process = scene.leader(cloud=cloud)
    ended = process.attempt()
    assert ended.intent is None
    assert Code.ETCD_DATA in codes(ended)
    scenarios.node(scene.cluster, "empty", opt_in=True)
    scenarios.settle(scene.cluster)
    assert {process.attempt(workload="Node/empty").result} <= {"unknown", "killed", "begun"}
    assert not cloud.ended or set(cloud.ended) == {"sandbox:///zone-a/empty"}


def test_members_that_are_declared_elsewhere_by_now() -> None:
    """The file changes right before the kill: what looks like etcd is no declared member then."""
    scene = Scene(configured(POLICIES["delete"], etcd=(MAIN,)), data)
    scene.sandbox.etcd = EtcdOfPods(scene.cluster, "shop", "etcd", 3)
    moved = EtcdPods("elsewhere", Selector.parse("app=etcd"))
    other = changed(scene.configuration, etcd=(dataclasses.replace(MAIN, pods=moved),))
    hook = Hook(f"PATCH {LEDGER}", lambda: scene.file.write(other, "second"), on_request=None)
    process = scene.leader(through=hook)
    hook.arm(on_request=1)
    assert process.attempt().result == str(Result.REFUSED)
    assert scene.victims() == []


def test_several_members_are_not_taken_although_the_quorum_would_hold() -> None:
    """The guard would refuse the second one, so the first must not go either."""
    configuration = configured(policy(select=SELECT, take=Take(2)), etcd=(MAIN,))

    def five(cluster: Cluster) -> None:
        options: dict[str, Any] = {"image": "etcd:3.6", "pod_spec": CLAIM, "opt_in": True}
        scenarios.stateful_set(cluster, "shop", "etcd", 5, **options)

    scene = Scene(configuration, five)
    scene.sandbox.etcd = EtcdOfPods(scene.cluster, "shop", "etcd", 5)
    ended = scene.leader().attempt()
    assert (scene.victims(), codes(ended)) == ([], {Code.NO_CANDIDATE, Code.ETCD_QUORUM})
