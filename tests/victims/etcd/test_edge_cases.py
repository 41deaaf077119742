"""Reloads during the kill of an etcd member, and members that don't look like etcd."""

import dataclasses

import pytest

from chaosd.config.model import Configuration, EtcdCluster, EtcdPods, Helper
from chaosd.k8s.selector import Selector
from chaosd.ledger.ledger import Result
from chaosd.reasons import Code
from chaosd.sandbox.cluster import Cluster
from tests.support import scenarios
from tests.support.consent import TO_LOST_DATA, consent
from tests.support.etcd import EtcdOfPods
from tests.support.scenes.etcd_scene import (
    CLAIM,
    HELPERS,
    POLICIES,
    Between,
    data,
    reload,
    scene_of,
)
from tests.support.scenes.process import Ended, Process
from tests.support.scenes.scene import Scene, codes, configured

HELPER = Helper(HELPERS, "chaosd:1")
OTHERS = EtcdCluster(name="main", pods=EtcdPods("shop", Selector.parse("app=kv"), scheme="http"))


@pytest.mark.parametrize("name", ["evict", "delete", "crash", "drain", "reboot"])
def test_a_name_that_was_given_to_another_cluster(name: str) -> None:
    """What was a member of the cluster that had the name a moment ago looks like etcd that nobody
    declares: it is no victim."""
    scene, process = scene_of(dataclasses.replace(POLICIES[name], dry_run=True))
    assert process.attempt().result == "dryRun"
    scene.run(5)
    consent(scene.cluster, "StatefulSet/etcd", TO_LOST_DATA)
    reload(scene, process, etcd=(OTHERS,), policies=(POLICIES[name],))
    members = {pod["spec"]["nodeName"] for pod in scene.cluster.all("pods", "shop")}
    ended = process.attempt()
    if ended.intent is not None:
        assert ended.intent.victim.name not in members
    else:
        assert Code.LOOKS_LIKE_ETCD in codes(ended)
    assert scene.victims() == []


@pytest.mark.parametrize("name", ["evict", "delete", "crash", "reboot", "etcd"])
def test_a_cluster_that_is_undeclared_before_the_kill(name: str) -> None:
    """Its member looks like etcd that nobody declares, and nobody can tell its quorum: not sent."""
    scene, process = scene_of(POLICIES[name])

    def undeclare() -> Configuration:
        reload(scene, process, etcd=())
        configuration = process.context.loaded.configuration
        assert configuration is not None
        return configuration

    between = Between(process, undeclare)
    ended = process.attempt()
    assert between.asked == 2
    assert ended.result == str(Result.REFUSED)
    assert scene.victims() == []


def unlike_etcd(cluster: Cluster) -> None:
    """Members in a StatefulSet that nothing tells to be etcd."""
    scenarios.stateful_set(
        cluster, "shop", "kv", 3, image="registry/kv:1", pod_spec=CLAIM, opt_in=True
    )


def hidden(name: str) -> tuple[Scene, Process, EtcdOfPods]:
    """Declared by their labels."""
    configuration = configured(POLICIES[name], etcd=(OTHERS,))
    scene = Scene(configuration, unlike_etcd)
    etcd = EtcdOfPods(scene.cluster, "shop", "kv", 3)
    scene.sandbox.etcd = etcd
    return scene, scene.leader(), etcd


@pytest.mark.parametrize("name", ["evict", "delete", "etcd"])
def test_members_that_do_not_look_like_etcd(name: str) -> None:
    """They are members by the declaration: they hold it, and while it misses one, nobody is
    killed."""
    scene, process, _ = hidden(name)
    ended: Ended = process.attempt()
    assert ended.intent is not None, ended.reasons
    assert "Etcd/main" in ended.intent.locks
    scene, process, etcd = hidden(name)
    etcd.members["kv-2"].up = False
    ended = process.attempt()
    assert Code.ETCD_UNHEALTHY in codes(ended)
    assert scene.victims() == []


@pytest.mark.parametrize("name", ["evict", "delete", "etcd"])
def test_a_member_unlike_etcd_when_another_is_lost_before_the_kill(name: str) -> None:
    """The guard is asked at the very moment, also about these."""
    scene, process, etcd = hidden(name)

    def lost() -> None:
        etcd.members["kv-2"].up = False

    between = Between(process, lost)
    ended = process.attempt()
    assert between.asked == 2
    assert ended.result == str(Result.REFUSED)
    assert scene.victims() == []


def test_a_silent_cluster_is_not_asked_for_each_candidate() -> None:
    """Where nobody answers, each question takes seconds: one no is enough for a whole attempt."""

    def many(cluster: Cluster) -> None:
        data(cluster)
        for number in range(20):
            scenarios.node(cluster, f"more-{number}", zone="zone-0", opt_in=True)

    silent = EtcdCluster(name="main", endpoints=("https://192.0.2.1:2379",))
    scene = Scene(configured(POLICIES["reboot"], etcd=(silent,), helper=HELPER), many)
    etcd = EtcdOfPods(scene.cluster, "shop", "etcd", 3)
    scene.sandbox.etcd = etcd
    process = scene.leader()
    assert Code.ETCD_UNREADABLE in codes(process.attempt())
    assert len(etcd.asked) == 1
    scene.run(30)
    assert Code.ETCD_UNREADABLE in codes(process.attempt())
    assert len(etcd.asked) == 2
