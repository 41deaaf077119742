"""A victim with which another workload falls is spared, under every policy."""

from datetime import timedelta
from typing import Any

import pytest
from msgspec.structs import replace

from chaosd.api_client.cluster import ClusterClient
from chaosd.config.model import Action, Policy, TargetKind
from chaosd.daemon.explain import explain
from chaosd.kill.survey import survey
from chaosd.ledger.rules import note_forgiven
from chaosd.ledger.shown import Bystanders, Hurt, Shown
from chaosd.ledger.traffic import Counted, OtherServices
from chaosd.measure.aftermath.bystanders import with_owners
from chaosd.reasons import Code
from chaosd.sandbox.cluster import Cluster
from chaosd.schedule.times import Every
from chaosd.victims.target import Scope
from tests.support import scenarios
from tests.support.consent import consent
from tests.support.scenes import drains
from tests.support.scenes import troubles as on
from tests.support.scenes.cluster_side import connection
from tests.support.scenes.scene import Scene, codes, configured, policy

SELDOM = Every(timedelta(days=300))
TILL = "shop/Deployment/till"
FELL = Hurt(TILL, restarts=1, calm=86_400)
FLAPPED = replace(FELL, calm=90)
NEW_SETUP = {"lifecycle": {"preStop": {"sleep": {"seconds": 5}}}}


def fill(cluster: Cluster) -> None:
    on.web(3, opt_in=True)(cluster)
    scenarios.deployment(cluster, "shop", "till", 2)


class Shop:
    """web has opted in, and till hasn't. The policy keeps its defaults."""

    def __init__(self, *falls: Hurt | None, kills: Policy | None = None) -> None:
        self.policy = kills or policy(schedule=SELDOM)
        self.scene = Scene(configured(self.policy), fill)
        self.process = self.scene.leader()
        self.connection = connection(self.scene.sandbox, self.scene.clock)
        for fall in falls:
            self.kill(fall)

    def kill(self, fall: Hurt | None) -> None:
        ended = self.process.attempt(policy=self.policy.name)
        assert ended.intent, ended.reasons
        self.scene.run(90)
        seen = Bystanders(watched=1, hurt=(fall,) if fall else (), seconds=60)
        named = with_owners(ClusterClient(self.connection.api), seen)
        self.process.context.showed(ended.intent.id, Shown(bystanders=named))

    def change(self, name: str, container: dict[str, Any]) -> None:
        with self.scene.cluster.edit("deployments.apps", "shop", name) as deployment:
            deployment["spec"]["template"]["spec"]["containers"][0].update(container)
        self.scene.run(60)

    def is_spared(self) -> bool:
        ended = self.process.attempt(policy=self.policy.name)
        assert ended.intent or ended.reasons[0].detail.endswith("hurtsOthers 1]"), ended.reasons
        return ended.intent is None


def test_the_daemon_explain_and_the_forecast_agree() -> None:
    shop = Shop(FELL, FELL)
    scene, connected = shop.scene, shop.connection
    assert shop.is_spared()
    explained = explain(on.WEB, connected, scene.configuration, scene.ledger(), {"web": ()}, {})
    (reason,) = explained.policies[0].workloads[0].reasons
    assert reason.code is Code.HURTS_OTHERS
    assert reason.detail.startswith(f"{TILL} restarted during 2 of 2 evictions in {on.WEB}")
    assert reason.detail.endswith(f"Fix {TILL}, or run chaosd forgive {on.WEB}")
    pods = connected.targets[TargetKind.POD]
    read = connected.previews().read
    surveyed = survey(Scope(scene.configuration, shop.policy, scene.now()), pods, read)
    assert (surveyed.selected, surveyed.counts["hurtsOthers"]) == (0, 1)


def test_explain_asks_for_a_page_and_not_for_a_fix_of_a_caller_that_only_had_errors() -> None:
    shop = Shop()
    fall = Hurt(TILL, calm=86_400, errors=42, is_specific=True)
    counts = Shown(
        bystanders=Bystanders(1, (fall,), counted=6, counted_seconds=100),
        traffic={on.WEB: Counted(pods=3, others=OtherServices(1, 42))},
    )
    for _ in range(3):
        intent = shop.process.attempt().intent
        assert intent
        shop.scene.run(90)
        shop.process.context.showed(intent.id, counts)
    scene = shop.scene
    explained = explain(
        on.WEB, shop.connection, scene.configuration, scene.ledger(), {"web": ()}, {}
    )
    (reason,) = explained.policies[0].workloads[0].reasons
    assert (reason.code, "Fix" in reason.detail) == (Code.HURTS_OTHERS, False)
    assert f"chaosd forgive {on.WEB}. Next: name a page that its callers" in reason.detail


@pytest.mark.parametrize(
    "falls", [(FELL,), (FLAPPED,) * 3, (None,) * 3], ids=["once", "it flaps", "nobody fell"]
)
def test_chance_spares_nobody(falls: tuple[Hurt | None, ...]) -> None:
    assert not Shop(*falls).is_spared()


@pytest.mark.parametrize("name", ["web", "till"])
def test_after_a_new_setup_of_either_only_new_falls_count(name: str) -> None:
    shop = Shop(FELL, FELL)
    shop.change(name, NEW_SETUP)
    shop.kill(FELL)
    shop.kill(FELL)
    assert shop.is_spared()


@pytest.mark.parametrize("name", ["web", "till"])
def test_of_many_releases_only_one_gets_a_retest(name: str) -> None:
    shop = Shop(FELL, FELL)
    shop.change(name, {"image": "second"})
    shop.kill(FELL)
    shop.change(name, {"image": "third"})
    assert shop.is_spared()


def test_a_rollback_of_the_victim_brings_its_falls_back() -> None:
    shop = Shop(FELL, FELL)
    shop.change("web", NEW_SETUP)
    shop.kill(None)
    with shop.scene.cluster.edit("deployments.apps", "shop", "web") as deployment:
        del deployment["spec"]["template"]["spec"]["containers"][0]["lifecycle"]
    shop.scene.run(60)
    assert shop.is_spared()


def test_a_rollback_of_a_release_brings_them_back_too() -> None:
    shop = Shop()
    shop.change("web", {"image": "first"})
    shop.kill(FELL)
    shop.kill(FELL)
    shop.change("web", {"image": "fixed"})
    shop.kill(None)
    shop.change("web", {"image": "first"})
    assert shop.is_spared()


def test_a_harmless_retest_ends_the_sparing() -> None:
    shop = Shop(FELL, FELL)
    shop.change("till", {"image": "fixed"})
    shop.kill(None)
    assert not shop.is_spared()


@pytest.mark.parametrize("workload", [on.WEB, TILL])
def test_after_forgiving_either_only_new_falls_count(workload: str) -> None:
    shop = Shop(FELL, FELL)
    shop.scene.store().change(lambda ledger: note_forgiven(ledger, workload, shop.scene.now()))
    shop.kill(FELL)
    shop.kill(FELL)
    assert shop.is_spared()


def test_a_deleted_workload_spares_nobody() -> None:
    shop = Shop(FELL, FELL)
    shop.scene.cluster.remove("deployments.apps", "shop", "till")
    assert not shop.is_spared()


def test_a_workload_that_cannot_be_read_still_spares() -> None:
    shop = Shop(FELL, FELL)
    shop.scene.fault(do="status", status=403, path="/deployments/till", count=99)
    assert shop.is_spared()


def test_another_kind_of_failure_is_still_tried() -> None:
    shop = Shop(FELL, FELL)
    consent(shop.scene.cluster, "Deployment/web")
    crashes = policy(schedule=SELDOM, action=Action.CRASH, dry_run=True)
    shop.scene.file.write(configured(crashes), "second")
    shop.process.step("reload")
    assert shop.process.attempt().result == "dryRun"


@pytest.mark.parametrize(("days", "is_spared"), [(30, True), (91, False)])
def test_the_history_remembers_the_falls_for_90_days(days: int, is_spared: bool) -> None:
    shop = Shop(FELL, FELL)
    shop.scene.run(700)
    shop.process.stop()
    shop.scene.clock.advance(timedelta(days=days))
    shop.process = shop.scene.leader(name="b")
    shop.scene.run(20)
    assert list(shop.scene.ledger().all_intents()) == []
    assert shop.is_spared() is is_spared


def test_a_drain_does_not_evict_what_a_policy_for_pods_may_not() -> None:
    shop = Shop(FELL, FELL)
    scene = shop.scene
    for name in ("n1", "n2", "n3"):
        scenarios.node(scene.cluster, name, zone="a")
    (pod, *_) = (pod for pod in scene.cluster.all("pods") if "web" in pod["metadata"]["name"])
    node = pod["spec"]["nodeName"]
    with scene.cluster.edit("nodes", "", node) as edited:
        labels = {"topology.kubernetes.io/zone": "a", "chaosd.io/enabled": "true"}
        edited["metadata"]["labels"].update(labels)
    configuration = configured(drains.drains(schedule=SELDOM))
    scene.file.write(configuration, "second")
    shop.process.step("reload")
    assert Code.HURTS_OTHERS in codes(shop.process.attempt(policy="nodes"))
    explained = explain(
        f"Node/{node}", shop.connection, configuration, scene.ledger(), {"nodes": ()}, {}
    )
    assert explained.policies[0].counts == {"hurtsOthers": 1}
    scene.store().change(lambda ledger: note_forgiven(ledger, TILL, scene.now()))
    assert shop.process.attempt(policy="nodes").intent


def test_of_nodes_only_those_that_it_fell_with_are_spared() -> None:
    shop = Shop(kills=drains.drains(schedule=SELDOM))
    for name in ("n1", "n2", "n3"):
        scenarios.node(shop.scene.cluster, name, zone="a")

    def opt_in_only(node_name: str) -> None:
        for node in shop.scene.cluster.all("nodes"):
            name = node["metadata"]["name"]
            with shop.scene.cluster.edit("nodes", "", name) as edited:
                labels = edited["metadata"]["labels"]
                labels["topology.kubernetes.io/zone"] = "a"
                labels["chaosd.io/enabled"] = str(name == node_name).lower()

    for name in ("node-0", "node-1"):
        opt_in_only(name)
        shop.kill(FELL)
    for name in ("node-0", "node-1"):
        opt_in_only(name)
        ended = shop.process.attempt(policy="nodes")
        assert ended.intent is None
        assert Code.HURTS_OTHERS in codes(ended) or "hurtsOthers" in ended.reasons[0].detail
    opt_in_only("node-2")
    assert shop.process.attempt(policy="nodes").intent
