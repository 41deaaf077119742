"""Which pods a partial drain moves, and what it says about the others."""

from datetime import timedelta

import pytest

from chaosd.config.model import EtcdCluster, EtcdPods, Select
from chaosd.daemon.explain import explain
from chaosd.evidence.assessment import assess_intent
from chaosd.evidence.wording.account import tell_intent
from chaosd.k8s.selector import from_label_selector
from chaosd.ledger.ledger import Verdict
from chaosd.ledger.shown import Served, ServiceCheck, Shown
from chaosd.ledger.worker import Worker
from chaosd.outputs.pages.page import text
from chaosd.reasons import Code
from chaosd.sandbox.scenarios import add, witness
from tests.support import scenarios
from tests.support.scenes import cloudnative_pg
from tests.support.scenes.cluster_side import connection, cordon
from tests.support.scenes.drains import taints
from tests.support.scenes.partial_drains import deploys, drains_partly, evicted, on_n1, scene_of
from tests.support.scenes.scene import Scene, codes, configured, only, policy
from tests.support.scenes.silent_meter import SilentMeter

WEB, CART = "shop/Deployment/web", "shop/Deployment/cart"
HOST = "kubernetes.io/hostname"
HOST_PATH = {"volumes": [{"name": "v", "hostPath": {"path": "/var/x"}}]}
MOUNT = {"name": "v", "mountPath": "/x"}
OF_CART = {"labelSelector": {"matchLabels": {"app": "cart"}}}
SPREAD = {**OF_CART, "topologyKey": HOST, "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}


def explanation_of(scene, target="Node/n1"):
    link = connection(scene.sandbox, scene.clock)
    against = {each.name: () for each in scene.configuration.policies}
    return explain(target, link, scene.configuration, scene.ledger(), against, {})


def explained(scene):
    return explanation_of(scene).policies[0].workloads[0]


def why_cart_stays(scene):
    staying = explained(scene).partial_drain.staying
    return {reason.code for pod in staying if "/cart" in pod for reason in staying[pod]}


def drain(scene, process):
    before = evicted(scene)
    assert process.attempt(policy="nodes").result == "begun"
    scene.run(6)
    after = evicted(scene)
    for name in before:
        after.remove(name)
    return after


def protected(cluster):
    deploys("cart")(cluster)
    scenarios.pdb(cluster, "shop", "cart", max_unavailable=0)


def with_local_claim(cluster):
    claim = {"name": "v", "persistentVolumeClaim": {"claimName": "data"}}
    deploys("cart", pod_spec={"volumes": [claim]})(cluster)
    spec = {"local": {"path": "/x"}, "claimRef": {"namespace": "shop", "name": "data"}}
    add(cluster, "persistentvolumes", "", "data", {"spec": spec})


def cart(**options):
    return deploys("cart", **options)


STAYING = {
    "no opt-in": (cart(opt_in=None), Code.NOT_OPTED_IN),
    "veto": (cart(pod_opt_in=False), Code.VETOED),
    "list": (cart(pod_annotations={"chaosd.io/actions": "crash"}), Code.ACTION_NOT_ACCEPTED),
    "single": (cart(replicas=1), Code.TOO_FEW_REPLICAS),
    "unready": (cart(never_ready=True), Code.NOT_ALL_READY),
    "budget": (protected, Code.DISRUPTION_BUDGET),
    "claim": (with_local_claim, Code.LOCAL_STORAGE),
    "hostPath": (cart(pod_spec=HOST_PATH, container={"volumeMounts": [MOUNT]}), Code.LOCAL_STORAGE),
    "pinned": (cart(pod_spec={"nodeSelector": {HOST: "n1"}}), Code.NO_CAPACITY),
    "tolerant": (
        cart(pod_spec={"tolerations": [{"key": "chaosd.io/drain", "operator": "Exists"}]}),
        Code.PARTIAL_DRAIN,
    ),
    "etcd": (cart(image="etcd:3.6"), Code.LOOKS_LIKE_ETCD),
    "chaosd": (cart(pod_labels={"app.kubernetes.io/name": "chaosd"}), Code.OWN_POD),
    "witness": (
        cart(pod_annotations={"chaosd.io/witness-for": "StatefulSet/db"}),
        Code.WITNESS_POD,
    ),
    "job": (
        lambda cluster: scenarios.job(
            cluster, "shop", "cart", parallelism=2, completions=2, opt_in=True
        ),
        Code.KIND_NOT_SELECTED,
    ),
    "bare": (
        lambda cluster: scenarios.pod(cluster, "shop", "cart", pod_opt_in=True),
        Code.KIND_NOT_SELECTED,
    ),
}


@pytest.mark.parametrize("case", STAYING)
def test_an_obstacle_leaves_its_pod_and_does_not_spare_the_node(case):
    fill, code = STAYING[case]
    scene, process = scene_of(deploys("web"), fill)
    assert code in why_cart_stays(scene)
    assert drain(scene, process) == ["web"]


def test_an_empty_dir_and_a_read_only_host_path_are_no_obstacles():
    scene, process = scene_of(
        deploys("web", pod_spec={"volumes": [{"name": "tmp", "emptyDir": {}}]}),
        cart(pod_spec=HOST_PATH, container={"volumeMounts": [{**MOUNT, "readOnly": True}]}),
    )
    assert drain(scene, process) == ["cart", "web"]


def test_a_member_of_a_declared_etcd_stays():
    etcd = EtcdCluster(
        name="main",
        pods=EtcdPods("shop", from_label_selector(OF_CART["labelSelector"]), scheme="http"),
    )
    scene = Scene(configured(drains_partly(), etcd=(etcd,)), on_n1(cart(replicas=3)))
    assert "member of an etcd cluster" in str(scene.leader().attempt(policy="nodes").reasons)


def test_an_owner_that_cannot_be_read_does_not_spare_the_node():
    def owned(cluster):
        kind = scenarios.custom_kind(cluster)
        scenarios.pod(
            cluster, "shop", "cart", owner=(kind, scenarios.custom(cluster, kind, "shop", "cart"))
        )

    for status in (403, 503):
        scene, process = scene_of(deploys("web"), owned)
        scene.fault(do="status", status=status, path="example.com")
        assert drain(scene, process) == ["web"]


def test_pods_share_a_budget():
    def budget(cluster):
        scenarios.pdb(cluster, "shop", "all", match={"team": "a"}, min_available=3)

    team = {"pod_labels": {"team": "a"}}
    scene, _ = scene_of(deploys("api", **team), cart(**team), budget)
    assert why_cart_stays(scene) == {Code.DISRUPTION_BUDGET}


def test_pods_share_the_room_on_other_nodes():
    scene, process = scene_of(deploys("api"), cart())
    with scene.cluster.edit("nodes", "", "n2") as node:
        node["status"]["allocatable"]["pods"] = "1"
    assert why_cart_stays(scene) == {Code.NO_CAPACITY}
    assert drain(scene, process) == ["api"]


APART = {"requiredDuringSchedulingIgnoredDuringExecution": [{**OF_CART, "topologyKey": HOST}]}


@pytest.mark.parametrize(
    ("spec", "moves"),
    [
        ({"affinity": {"podAntiAffinity": APART}}, False),
        ({"topologySpreadConstraints": [SPREAD]}, False),
        ({"topologySpreadConstraints": [{**SPREAD, "maxSkew": 2}]}, True),
        ({"topologySpreadConstraints": [{**SPREAD, "nodeTaintsPolicy": "Honor"}]}, True),
        ({"topologySpreadConstraints": [{**SPREAD, "whenUnsatisfiable": "ScheduleAnyway"}]}, True),
    ],
)
def test_a_pod_stays_if_its_sibling_keeps_it_off_the_other_node(spec, moves):
    def fill(cluster):
        zone = {"nodeSelector": {"topology.kubernetes.io/zone": "a"}}
        on_n1(cart(replicas=1, pod_spec=spec | zone))(cluster)
        with cluster.edit("deployments.apps", "shop", "cart") as item:
            item["spec"]["replicas"] = 2

    scene = Scene(configured(drains_partly()), fill)
    scene.leader()
    assert {pod["spec"]["nodeName"] for pod in scene.cluster.all("pods")} == {"n1", "n2"}
    assert why_cart_stays(scene) == (set() if moves else {Code.NO_CAPACITY})


def after_an_eviction_of_cart(start_seconds=0, **fields):
    evicts = policy(select=Select(min_age=timedelta(0), names="cart"))
    scene, process = scene_of(
        deploys("web"), cart(start_seconds=start_seconds), policies=(evicts,), **fields
    )
    scene.run(start_seconds + 1)
    assert process.attempt().result == "killed"
    scene.settle()
    return scene, process


def test_a_lock_leaves_its_pod():
    scene, process = after_an_eviction_of_cart()
    assert why_cart_stays(scene) == {Code.LOCKED}
    assert drain(scene, process) == ["web"]


def test_a_cooldown_leaves_its_pod():
    scene, process = after_an_eviction_of_cart(cooldown=timedelta(hours=1))
    scene.run(20)
    assert why_cart_stays(scene) == {Code.COOLDOWN}
    assert drain(scene, process) == ["web"]


def test_a_worker_that_was_cut_off_stays_even_after_a_release():
    scene, process = after_an_eviction_of_cart(1, spare_failed=True)
    scene.run(20)
    check = ServiceCheck(Served.NO_SERVICE, worker=Worker("Celery", 137))
    process.context.showed(only(scene).id, Shown(checks={CART: check}))
    assert why_cart_stays(scene) == {Code.UNCLEAN_EXIT}
    with scene.cluster.edit("deployments.apps", "shop", "cart") as deployment:
        deployment["spec"]["template"]["spec"]["containers"][0]["image"] = "newer"
    scene.run(60)
    assert why_cart_stays(scene) == {Code.UNCLEAN_EXIT}
    assert drain(scene, process) == ["web"]


def test_a_failed_eviction_leaves_its_pod():
    scene, process = after_an_eviction_of_cart(70, spare_failed=True)
    scene.run(110)
    assert only(scene).verdict is Verdict.NOT_RECOVERED
    assert why_cart_stays(scene) == {Code.NOT_SURVIVED}
    assert drain(scene, process) == ["web"]


@pytest.mark.parametrize("is_safe", [True, False])
def test_a_witness_decides_only_about_its_own_workload(is_safe):
    scene, process = scene_of(
        deploys("web"), cart(), lambda cluster: witness(cluster, "deployments.apps", "shop", "cart")
    )
    scene.cluster.witnesses[CART].safe = is_safe
    scene.run(2)
    assert drain(scene, process) == (["cart", "web"] if is_safe else ["web"])
    assert (CART in only(scene).witnesses) is is_safe


def test_the_rules_about_the_node_still_apply():
    scene, process = scene_of(deploys("web"))
    cordon(scene.cluster, "n2")
    cordon(scene.cluster, "node-0", on=False)
    assert Code.LAST_OF_ZONE in codes(process.attempt(policy="nodes", workload="Node/n1"))


def test_a_primary_spares_the_node():
    _, process = cloudnative_pg.scene_of(drains_partly())
    assert Code.NEEDS_SWITCHOVER in codes(process.attempt(policy="nodes"))


@pytest.mark.parametrize(
    ("fill", "step"),
    [
        (
            cart(opt_in=None),
            "For 2 pods here, run: kubectl label namespace shop chaosd.io/enabled=true",
        ),
        (cart(replicas=1), "minReplicas is 2). To see all reasons, run: chaosd explain Node/n1"),
        (cart(replicas=0), "has no pod that a drain would evict"),
    ],
)
def test_a_node_with_nothing_to_move_is_skipped_with_the_next_step(fill, step):
    scene, process = scene_of(fill)
    reason = process.attempt(policy="nodes").reasons[-1]
    assert reason.code is Code.NOTHING_TO_MOVE
    assert reason.detail.endswith(step)
    assert taints(scene) == []


MIXED = (deploys("web", 3), deploys("mail", 1), protected)
FULL_DRAIN = (
    "A full drain would leave shop/Deployment/mail and shop/Deployment/web without a Ready pod.",
    "The disruption budget of shop/Deployment/cart would block a full drain.",
)


def test_only_what_moved_gets_a_result_and_a_cooldown():
    scene, process = scene_of(*MIXED)
    summary = explained(scene).partial_drain.summary
    assert summary == ("A partial drain would move 1 of 6 pods.", *FULL_DRAIN)
    assert drain(scene, process) == ["web"]
    scene.run(50)
    intent, ledger = only(scene), scene.ledger()
    assert (intent.verdict, intent.shortfall, taints(scene)) == (Verdict.RECOVERED, "", [])
    assert [*assess_intent(intent).workloads] == ["Node/n1", WEB]
    assert len(ledger.last_kills) == 2
    assert ledger.last_kill(WEB, dry_run=False)
    account = tell_intent(intent)
    assert account.title == "Node/n1, partial drain: moved 1 of 6 pods"
    assert account.warnings == FULL_DRAIN
    to_owner = tell_intent(intent, WEB)
    assert (to_owner.title, to_owner.warnings) == (f"{WEB}, partial drain of n1", ())
    assert "in a partial drain of node n1" in scene.events("ChaosKilled")[0]["message"]


def test_explain_lists_pods_only_for_a_named_node():
    scene, _ = scene_of(*MIXED)
    named, everything = (
        text(
            "explain.txt",
            scene.now(),
            "UTC",
            {"explanation": explanation_of(scene, target), "etcd": ()},
        )
        for target in ("Node/n1", "")
    )
    assert (named.count(" one pod is evicted"), named.count(" stays: ")) == (1, 2)
    assert "A partial drain would move 1 of 6 pods." in everything
    assert " stays: " not in everything


def test_a_dry_run_says_what_would_move():
    scene, process = scene_of(*MIXED, dry_run=True)
    process.attempt(policy="nodes")
    scene.run(6)
    assert (evicted(scene), taints(scene)) == ([], [])
    assert tell_intent(only(scene)).cost.endswith(
        " ".join(("It would have moved 1 of 6 pods.", *FULL_DRAIN))
    )


SHARED_CLAIM = {"volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "uploads"}}]}


@pytest.mark.parametrize(("replicas", "moved"), [(2, ["web"]), (3, ["cart", "web"])])
def test_a_pod_that_shares_a_claim_moves_only_if_another_node_has_mounted_it(replicas, moved):
    def fill(cluster):
        on_n1(deploys("web"), cart(pod_spec=SHARED_CLAIM))(cluster)
        with cluster.edit("deployments.apps", "shop", "cart") as item:
            item["spec"]["replicas"] = replicas

    scene = Scene(configured(drains_partly()), fill)
    assert drain(scene, scene.leader(without=("plan",))) == moved


def test_no_more_pods_move_than_are_measured():
    scene, process = scene_of(*(deploys(f"app{number}") for number in range(22)))
    measured = set()

    class NotesSubjects(SilentMeter):
        def begin(self, plan, seconds):
            measured.update(str(subject.workload) for subject in plan.subjects)

    process.context.instruments.kill_meter = NotesSubjects()
    process.attempt(policy="nodes")
    assert (set(only(scene).chosen), len(measured)) == (measured, 20)
