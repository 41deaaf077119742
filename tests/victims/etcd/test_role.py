"""The role of an etcd member is checked again right before the kill."""

import dataclasses
from collections.abc import Callable
from typing import Any

import pytest

from chaosd.config.model import Action, EtcdCluster, Policy
from chaosd.ledger.ledger import Intent, Result
from chaosd.reasons import Code
from tests.support.etcd import EtcdOfPods
from tests.support.scenes.etcd_scene import MAIN, POLICIES, Between, data, etcd, reload, scene_of
from tests.support.scenes.process import Ended, Hook
from tests.support.scenes.scene import LEDGER, Scene, configured

type Meanwhile = Callable[[Scene], None]


def victim(scene: Scene) -> str:
    """The id of the member whose kill is reserved."""
    (intent,) = scene.ledger().intents.values()
    return etcd(scene).members[intent.victim.name].id


def lead_comes(scene: Scene) -> None:
    etcd(scene).led_by = victim(scene)


def lead_goes(scene: Scene) -> None:
    ids = [member.id for member in etcd(scene).voters()]
    etcd(scene).led_by = next(item for item in ids if item != victim(scene))


def nothing(_scene: Scene) -> None:
    """All stays as it was."""


def attempt(meanwhile: Meanwhile, **fields: Any) -> tuple[Scene, Intent, Ended]:
    """One attempt, with something that happens between the reservation and the kill."""
    scene, process = scene_of(dataclasses.replace(POLICIES["etcd"], **fields))
    between = Between(process, lambda: meanwhile(scene))
    ended = process.attempt()
    assert between.asked == 2
    (intent,) = scene.ledger().all_intents()
    return scene, intent, ended


FOLLOWER = {"member": "follower"}
LEADER = {"member": "leader"}
MOVE = {"action": Action.MOVE_LEADER}


@pytest.mark.parametrize(
    ("fields", "meanwhile", "detail"),
    [
        (FOLLOWER, lead_comes, "only followers are chosen"),
        (LEADER, lead_goes, "only the leader is chosen"),
        (MOVE, lead_goes, "only the leader is chosen"),
    ],
)
def test_a_role_that_no_longer_fits(
    fields: dict[str, Any], meanwhile: Meanwhile, detail: str
) -> None:
    """Nothing is sent, and the intent ends with the reason, as of any refusal at that moment."""
    scene, intent, ended = attempt(meanwhile, **fields)
    assert (ended.result, intent.result) == (str(Result.REFUSED), Result.REFUSED)
    assert intent.steps[0].was_not_sent
    assert intent.steps[0].detail.endswith(f"[{Code.ETCD_ROLE}]")
    assert detail in intent.steps[0].detail
    assert (scene.victims(), etcd(scene).moves) == ([], [])


@pytest.mark.parametrize(
    ("fields", "meanwhile"),
    [
        (FOLLOWER, nothing),
        (LEADER, nothing),
        (MOVE, nothing),
        ({}, lead_comes),
        ({}, lead_goes),
    ],
)
def test_a_role_that_still_fits(fields: dict[str, Any], meanwhile: Meanwhile) -> None:
    """The kill is made, also when the lead moves and the policy does not mind."""
    scene, intent, ended = attempt(meanwhile, **fields)
    assert ended.intent is not None
    assert intent.result is Result.KILLED, intent.steps[0].detail
    assert len(scene.victims()) + len(etcd(scene).moves) == 1


ONLY_FOLLOWERS = dataclasses.replace(POLICIES["etcd"], member="follower")


@pytest.mark.parametrize(
    ("policies", "detail"),
    [
        (
            (dataclasses.replace(ONLY_FOLLOWERS, member="leader"),),
            "only the leader is chosen",
        ),
        ((POLICIES["evict"],), "policy web says pod: evict now, not etcd: kill"),
        ((), "policy web is not configured any more"),
        ((dataclasses.replace(ONLY_FOLLOWERS, member="any"),), ""),
    ],
)
def test_a_policy_that_changes(policies: tuple[Policy, ...], detail: str) -> None:
    """What it asks for right before the kill counts; without it, nobody knows."""
    scene = Scene(configured(ONLY_FOLLOWERS, etcd=(MAIN,)), data)
    scene.sandbox.etcd = EtcdOfPods(scene.cluster, "shop", "etcd", 3)
    hook = Hook(
        f"PATCH {LEDGER}", lambda: reload(scene, process, policies=policies), on_request=None
    )
    process = scene.leader(through=hook)
    hook.arm(on_request=1)
    ended = process.attempt()
    (intent,) = scene.ledger().all_intents()
    assert ended.result == str(Result.REFUSED if detail else Result.KILLED)
    assert detail in intent.steps[0].detail
    assert len(scene.victims()) == (0 if detail else 1)


def test_a_cluster_that_opted_out() -> None:
    """A policy that names another cluster by the time of the kill takes no member of this one."""
    other = EtcdCluster(name="other", endpoints=("http://192.0.2.9:2379",))
    policy = dataclasses.replace(POLICIES["etcd"], clusters=("main",))
    scene = Scene(configured(policy, etcd=(MAIN, other)), data)
    scene.sandbox.etcd = EtcdOfPods(scene.cluster, "shop", "etcd", 3)
    changed = dataclasses.replace(policy, clusters=("other",))
    hook = Hook(
        f"PATCH {LEDGER}",
        lambda: reload(scene, process, policies=(changed,), etcd=(MAIN, other)),
        on_request=None,
    )
    process = scene.leader(through=hook)
    hook.arm(on_request=1)
    ended = process.attempt()
    (intent,) = scene.ledger().all_intents()
    assert ended.result == str(Result.REFUSED)
    assert "does not name Etcd/main any more" in intent.steps[0].detail
    assert scene.victims() == []
