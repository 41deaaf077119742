"""Users change a node and its pods in the middle of a drain."""

from typing import Any

import pytest

from chaosd.ledger.ledger import Result, Verdict
from chaosd.sandbox.cluster import Cluster
from tests.support import scenarios
from tests.support.scenes.cluster_side import cordon
from tests.support.scenes.drains import HOLD, begun, held, taints
from tests.support.scenes.scene import Scene, only


def many(cluster: Cluster, replicas: int = 30, **options: Any) -> None:
    """n1 opted in and runs many pods of web; n2 to n4 have capacity for all of them."""
    cordon(cluster)
    scenarios.node(cluster, "n1", zone="a", opt_in=True)
    scenarios.deployment(cluster, "shop", "web", replicas, **options)
    scenarios.settle(cluster)
    for name in ("n2", "n3", "n4"):
        scenarios.node(cluster, name, zone="a")


def sixty(cluster: Cluster) -> None:
    many(cluster, 60)


def test_drain_ignores_a_recreated_node() -> None:
    """What comes under its name is not touched."""
    scene, _ = held()
    scene.cluster.remove("nodes", "", "n1")
    scenarios.node(scene.cluster, "n1", zone="a", opt_in=True)
    scene.run(HOLD + 10)
    assert only(scene).verdict is Verdict.RECOVERED
    assert only(scene).node_pods.is_node_gone
    assert taints(scene) == []


# ------------------------------------------------------------------ taints


def test_a_taint_that_a_person_removed_ends_the_drain() -> None:
    """Somebody wanted the node back: no further pod is evicted."""
    scene, process = begun()
    process.attempt(policy="nodes")
    with scene.cluster.edit("nodes", "", "n1") as item:
        item["spec"]["taints"] = []
    scene.run(10)
    assert scene.victims() == []
    assert only(scene).result is Result.REFUSED


def test_a_taint_removed_during_evictions_ends_them_at_once() -> None:
    """Pods that come back to the node are not evicted again."""
    scene, process = begun(sixty)
    process.attempt(policy="nodes")

    def untaint() -> None:
        with scene.cluster.edit("nodes", "", "n1") as item:
            item["spec"]["taints"] = []
        cordon(scene.cluster, "n2", "n3", "n4")

    scene.at(scene.seconds() + 1.5, untaint)
    scene.run(2)
    struck = len(scene.victims())
    scene.run(30)
    assert len(scene.victims()) <= struck + 10
    assert "removed the taint" in only(scene).detail


def test_foreign_cordons_and_taints_are_left_alone() -> None:
    """Only our own taint goes."""
    scene, _ = held()
    with scene.cluster.edit("nodes", "", "n1") as item:
        item["spec"]["unschedulable"] = True
        item["spec"]["taints"].append({"key": "mine", "value": "x", "effect": "NoSchedule"})
    scene.run(HOLD + 10)
    after = scene.cluster.get("nodes", "", "n1")
    assert after is not None
    assert [taint["key"] for taint in after["spec"]["taints"]] == ["mine"]
    assert after["spec"]["unschedulable"] is True
    assert "somebody cordoned it: kubectl uncordon n1" in str(only(scene).undo)


def test_pods_that_tolerate_the_taint_are_not_evicted_again_and_again() -> None:
    """They come back to the node, as after kubectl drain, which leaves them there then."""
    scene, process = begun(
        lambda cluster: many(cluster, 2, pod_spec={"tolerations": [{"operator": "Exists"}]})
    )
    process.attempt(policy="nodes")
    cordon(scene.cluster, "n2", "n3", "n4")
    scene.run(60)
    assert len(scene.victims()) <= 4
    assert taints(scene) == []


# ------------------------------------------------------------------ vetoes


def veto_pods(scene: Scene) -> None:
    for pod in list(scene.cluster.all("pods")):
        if pod["spec"].get("nodeName") == "n1":
            with scene.cluster.edit("pods", "shop", pod["metadata"]["name"]) as item:
                item["metadata"]["labels"]["chaosd.io/enabled"] = "false"


def keep_pods(scene: Scene) -> None:
    """Their owner asks all who move pods to leave them where they are."""
    for pod in list(scene.cluster.all("pods")):
        if pod["spec"].get("nodeName") == "n1":
            with scene.cluster.edit("pods", "shop", pod["metadata"]["name"]) as item:
                item["metadata"]["annotations"] = {"karpenter.sh/do-not-disrupt": "true"}


def veto_node(scene: Scene) -> None:
    with scene.cluster.edit("nodes", "", "n1") as item:
        item["metadata"]["labels"]["chaosd.io/enabled"] = "false"


def opt_out(scene: Scene) -> None:
    with scene.cluster.edit("nodes", "", "n1") as item:
        del item["metadata"]["labels"]["chaosd.io/enabled"]


@pytest.mark.parametrize(
    ("veto", "said"),
    [
        (veto_pods, "chaosd.io/enabled"),
        (keep_pods, "karpenter.sh/do-not-disrupt"),
        (veto_node, "chaosd.io/enabled"),
        (opt_out, "chaosd.io/enabled"),
    ],
)
def test_a_veto_during_a_drain_stops_further_evictions(veto: Any, said: str) -> None:
    """A veto during a drain stops further evictions."""
    scene, process = begun(sixty)
    process.attempt(policy="nodes")
    scene.at(scene.seconds() + 1.5, lambda: veto(scene))
    scene.run(2)
    struck = len(scene.victims())
    scene.run(20)
    assert len(scene.victims()) == struck
    assert only(scene).result is Result.KILLED
    assert said in only(scene).detail
    assert taints(scene) == []


def with_nightly(cluster: Cluster) -> None:
    """Beside many others, n1 runs the three pods of a CronJob's Job, which are the last to go."""
    many(cluster, 40)
    cordon(cluster, "n2", "n3", "n4")
    nightly = scenarios.cron_job(cluster, "shop", "zip")
    scenarios.job(cluster, "shop", "zip-1", parallelism=3, completions=3, cron_job=nightly)
    scenarios.settle(cluster)
    cordon(cluster, "n2", "n3", "n4", on=False)


def veto_job(job: dict[str, Any]) -> None:
    job["metadata"].setdefault("labels", {})["chaosd.io/enabled"] = "false"


def last_chance(job: dict[str, Any]) -> None:
    """One more failure ends it for good, as after others of its pods have failed."""
    job["spec"]["backoffLimit"] = 0


@pytest.mark.parametrize(
    ("happens", "said"), [(veto_job, "chaosd.io/enabled"), (last_chance, "jobWouldFail")]
)
def test_a_job_is_checked_again_until_its_pods_are_evicted(happens: Any, said: str) -> None:
    """It may have been fine when the drain began."""
    scene, process = begun(with_nightly)
    process.attempt(policy="nodes")

    def later() -> None:
        with scene.cluster.edit("jobs.batch", "shop", "zip-1") as job:
            happens(job)

    scene.at(scene.seconds() + 1.5, later)
    scene.run(30)
    assert scene.victims()
    assert not [victim for victim in scene.victims() if "zip" in victim]
    assert said in only(scene).detail
