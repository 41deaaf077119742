"""Neither a tenant's long texts nor old entries fill the ledger, or stop kills and halts."""

import random
from datetime import timedelta

import pytest
from msgspec.structs import replace

from chaosd.config.model import Action
from chaosd.k8s.owner_keys import MEAN_TIME, MIN_GAP
from chaosd.ledger import rules
from chaosd.ledger.ledger import Halt, LastKill, Ledger, Verdict, workload_hash
from chaosd.ledger.shown import Bystanders, Hurt, Shown
from chaosd.ledger.store import MAX_BYTES, encode
from chaosd.reasons import Code
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.scenarios import add
from chaosd.schedule.times import MeanTime
from tests.history.kills import over
from tests.measure.aftermath import SELDOM
from tests.support import scenarios
from tests.support.consent import consent
from tests.support.scenes import drains
from tests.support.scenes.helper_side import HELPER, HELPERS
from tests.support.scenes.scene import Scene, codes, configured, only, policy

WEB = "shop/Deployment/web"
OTHER = "other/Deployment/web"


def two_tenants(cluster: Cluster) -> None:
    scenarios.namespace(cluster, HELPERS)
    for namespace in ("shop", "other"):
        scenarios.deployment(cluster, namespace, "web", 2, opt_in=True)


def pods_of_shop(scene: Scene) -> list[str]:
    pods = [pod["metadata"] for pod in scene.cluster.all("pods")]
    return [pod["name"] for pod in pods if pod["namespace"] == "shop"]


def size(scene: Scene) -> int:
    return scene.store().read().size


def can_halt(scene: Scene) -> bool:
    stop = Halt("on-call", "why " * 500, scene.now())
    scene.store().change(lambda ledger: rules.halt(ledger, stop))
    return scene.ledger().halt == stop


def test_thousands_of_finalizers_are_not_copied_to_the_ledger() -> None:
    scene = Scene(configured(policy(schedule=SELDOM)), two_tenants)
    process = scene.leader()
    for name in pods_of_shop(scene):
        with scene.cluster.edit("pods", "shop", name) as pod:
            pod["metadata"]["finalizers"] = [f"example.com/{n:060}" for n in range(6900)]
    assert process.attempt(workload=WEB).result == "killed"
    scene.run(70)
    assert only(scene).verdict is Verdict.NOT_RECOVERED
    assert "is kept by its finalizer example.com/" in only(scene).cause
    assert size(scene) < 10_000
    assert process.attempt(workload=OTHER).result == "killed"
    assert can_halt(scene)


def test_a_container_with_a_forged_id_is_not_crashed() -> None:
    crashes = policy(schedule=SELDOM, action=Action.CRASH)
    scene = Scene(configured(crashes, helper=HELPER), two_tenants)
    for name in (WEB, OTHER):
        consent(scene.cluster, name)
    process = scene.leader()
    for name in pods_of_shop(scene):
        with scene.cluster.edit("pods", "shop", name) as pod:
            pod["status"]["containerStatuses"][0]["containerID"] = "containerd://" + "a" * 400_000
    assert process.attempt(workload=WEB).result == "skipped"
    process.attempt()
    assert only(scene).workload == OTHER


def test_a_ledger_that_an_earlier_release_filled_heals() -> None:
    scene = Scene(configured(policy(schedule=SELDOM)), two_tenants)
    scene.leader().stop()
    name = random.Random(1).randbytes(465_000).hex()
    shown = Shown(bystanders=Bystanders(1, (Hurt(f"shop/Thing/{name}", 1),)))
    kill = replace(over(scene.now() - timedelta(minutes=5)), shown=shown)
    scene.rewrite(lambda ledger: replace(ledger, outcomes={kill.id: kill}))
    assert size(scene) > MAX_BYTES
    process = scene.leader(name="b")
    assert size(scene) < 10_000
    assert kill.id in scene.ledger().outcomes
    assert process.attempt().result == "killed"


def test_a_drain_does_not_start_if_it_would_leave_no_space_for_a_halt() -> None:
    def fill(cluster: Cluster) -> None:
        drains.shop(cluster)
        scenarios.namespace(cluster, "n" * 63)
        for number in range(100):
            owner = {"apiVersion": f"{'g' * 253}/v1", "kind": "Job", "uid": f"u{number}"}
            spec = {"nodeName": "n1", "containers": [{"name": "main", "image": "main"}]}
            add(cluster, "pods", "n" * 63, f"pod-{number}", {"spec": spec})
            with cluster.edit("pods", "n" * 63, f"pod-{number}") as pod:
                owner |= {"name": f"{number:0253}", "controller": True}
                pod["metadata"]["ownerReferences"] = [owner]

    def nearly_full(ledger: Ledger) -> Ledger:
        kill = LastKill(int(scene.now().timestamp()), 60)
        count = (MAX_BYTES - len(encode(ledger))) // len('"0123456789ab":[1772618400,60],')
        return replace(ledger, last_kills={f"{n:012x}": kill for n in range(count)})

    scene, process = drains.begun(fill)
    scene.rewrite(nearly_full)
    ended = process.attempt(policy="nodes")
    assert codes(ended) == {Code.NO_CANDIDATE, Code.LEDGER_FULL}
    assert (drains.taints(scene), can_halt(scene)) == ([], True)


@pytest.mark.slow
def test_a_ledger_full_of_old_last_kills_heals_and_keeps_a_long_gap() -> None:
    def fill(cluster: Cluster) -> None:
        two_tenants(cluster)
        with cluster.edit("deployments.apps", "shop", "web") as web:
            web["metadata"]["annotations"] = {MIN_GAP: "300d", MEAN_TIME: "1000d"}

    rarely = policy(schedule=MeanTime(timedelta(days=75), timedelta(days=1)))
    scene = Scene(configured(rarely), fill)
    scene.leader().stop()
    at = int((scene.now() - timedelta(days=200)).timestamp())
    last_kills = {f"{number:012x}": LastKill(at + number, 60) for number in range(1, 31_000)}
    last_kills[workload_hash(WEB)] = LastKill(at, 60)
    scene.rewrite(lambda ledger: replace(ledger, last_kills=last_kills))
    assert size(scene) > MAX_BYTES
    process = scene.leader(name="b")
    scene.run(10)
    assert process.attempt(workload=WEB).reasons[0].detail == f"{WEB} was skipped [minGap 1]"
    assert process.attempt(workload=OTHER).result == "killed"
