"""A pod on a node that may be about to be emptied doesn't count as the one that still serves."""

from dataclasses import replace

import pytest

from chaosd.config.model import Action, BudgetMode
from chaosd.config.take import Take
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.owner_keys import ALLOW_OUTAGE
from chaosd.reasons import Code
from chaosd.sandbox.access import Denial
from chaosd.sandbox.pods import Timings
from chaosd.victims.pod.target import PodTarget
from chaosd.victims.serving import OutageCheck, list_serving
from chaosd.victims.workloads import read_workload
from tests.support import scenarios
from tests.support.consent import TO_LOST_DATA, TO_LOST_JOBS
from tests.support.lab import Lab
from tests.support.scenes.cluster_side import DISRUPTED, add_taint, cordon
from tests.support.scenes.cuts import CUT, allow_cuts, is_cut
from tests.support.scenes.drains import drains
from tests.support.scenes.freezes import FREEZE, is_frozen
from tests.support.scenes.helper_side import HELPER, HELPERS, helpers, lost
from tests.support.scenes.partial_drains import drains_partly
from tests.support.scenes.process import Hook
from tests.support.scenes.scene import LEDGER, Scene, codes, configured, only, policy
from tests.support.scenes.witnesses import instances
from tests.support.tables import named_rows
from tests.victims.scopes import inside, scope

SLOW = Timings(schedule=(0, 0), start=(8, 8), stop=(2, 2))
DEPLOYMENT, STATEFUL_SET = "deployments.apps", "statefulsets.apps"
POD_POLICIES = {
    "evict": policy(),
    "delete": policy(pdb=BudgetMode.BYPASS),
    "crash": policy(action=Action.CRASH),
    "freeze": FREEZE,
    "cut": CUT,
    "take": policy(take=Take(1)),
}
POLICIES = {**POD_POLICIES, "partial drain": drains_partly()}
NAMED = f"runs on node n2, and doesn't tolerate its taint {DISRUPTED}:NoSchedule"


def scene_of(chosen, pods=(1, 1), kind=DEPLOYMENT, allowed=None, **options):
    """The workload web has so many ``pods`` on n1, n2 and so on. Only those on n1 can be drawn."""

    def fill(cluster):
        scenarios.namespace(cluster, HELPERS)
        make = scenarios.deployment if kind == DEPLOYMENT else scenarios.stateful_set
        make(
            cluster,
            "shop",
            "web",
            0,
            opt_in=True,
            annotations=TO_LOST_JOBS | TO_LOST_DATA,
            **options,
        )
        for number, count in enumerate(pods, 1):
            cordon(cluster)
            scenarios.node(cluster, f"n{number}", opt_in=number == 1)
            with cluster.edit(kind, "shop", "web") as item:
                item["spec"]["replicas"] += count
            scenarios.settle(cluster)
        cordon(cluster, on=False)
        scenarios.node(cluster, "spare")
        if chosen.action is Action.CUT:
            allow_cuts(cluster, "dns")
        if allowed:
            scenarios.pdb(cluster, "shop", "web", max_unavailable=allowed)

    return Scene(configured(chosen, helper=HELPER), fill, SLOW)


def attempt(scene, **options):
    (chosen,) = scene.configuration.policies
    process = scene.processes[0] if scene.processes else scene.leader(without=("plan",), **options)
    return process.attempt(policy=chosen.name)


def attempt_and_taint(scene, node="n2"):
    """Taint a node between the reservation and the last check."""
    hook = Hook(f"PATCH {LEDGER}", lambda: add_taint(scene.cluster, node), on_request=None)
    scene.leader(without=("plan",), through=hook)
    hook.arm(on_request=1)
    return attempt(scene)


def node_reads(requests):
    return [each.path.rpartition("/")[2] for each in requests if "/nodes/" in each.path]


@pytest.mark.parametrize("action", POLICIES)
def test_a_pod_is_not_drawn_while_the_other_is_on_a_tainted_node(action):
    scene = scene_of(POLICIES[action])
    add_taint(scene.cluster, "n2")
    assert NAMED in str([reason.text for reason in attempt(scene).reasons])
    assert scene.ledger().intents == {}
    with scene.cluster.edit("nodes", "", "n2") as node:
        del node["spec"]["taints"]
    scene.run(1)
    attempt(scene)
    assert only(scene).victim.node == "n1"


@pytest.mark.parametrize("action", POLICIES)
def test_nothing_is_sent_if_the_other_node_was_just_tainted(action):
    scene = scene_of(POLICIES[action])
    attempt_and_taint(scene)
    scene.run(20)
    assert f"{NAMED} [lastServingPod]" in only(scene).steps[-1].detail
    assert (lost(scene), helpers(scene)) == ([], [])


@pytest.mark.parametrize("action", ["freeze", "cut"])
def test_a_lasting_fault_ends_when_the_other_node_is_tainted(action):
    scene = scene_of(POLICIES[action])
    attempt(scene)
    scene.run(15)
    assert is_frozen(scene) or is_cut(scene)
    add_taint(scene.cluster, "n2")
    scene.run(4)
    assert (is_frozen(scene), is_cut(scene)) == (False, False)


def tolerates(**toleration):
    return {"pod_spec": {"tolerations": [{"operator": "Exists", **toleration}]}}


@named_rows(
    ("change", "options", "is_spared"),
    {
        "NoExecute": (lambda cluster: add_taint(cluster, "n2", effect="NoExecute"), {}, True),
        "cordon": (lambda cluster: cordon(cluster, "n2"), {}, True),
        "gone": (lambda cluster: cluster.remove("nodes", "", "n2"), {}, True),
        "another drain": (lambda cluster: add_taint(cluster, "n2", "chaosd.io/drain"), {}, True),
        "preference": (lambda c: add_taint(c, "n2", effect="PreferNoSchedule"), {}, False),
        "tolerated": (lambda cluster: add_taint(cluster, "n2"), tolerates(key=DISRUPTED), False),
        "another toleration": (lambda cluster: add_taint(cluster, "n2"), tolerates(key="x"), True),
        "the victim's node": (lambda cluster: add_taint(cluster, "n1"), {}, False),
    },
)
def test_only_a_blocking_taint_that_the_other_pod_does_not_tolerate_counts(
    change, options, is_spared
):
    scene = scene_of(policy(), **options)
    scene.leader(without=("plan",))
    change(scene.cluster)
    assert (Code.LAST_SERVING_POD in codes(attempt(scene))) is is_spared
    assert bool(scene.victims()) is not is_spared


def test_one_pod_on_an_untainted_node_is_enough():
    scene = scene_of(policy(), (1, 2, 1))
    add_taint(scene.cluster, "n2")
    attempt(scene)
    assert len(scene.victims()) == 1


def test_another_workload_is_drawn_instead():
    scene = scene_of(policy())
    add_taint(scene.cluster, "n2")
    scenarios.deployment(scene.cluster, "shop", "cart", 6, opt_in=True)
    scene.run(20)
    for _ in range(5):
        attempt(scene)
        scene.run(20)
    assert [name.partition("-")[0] for name in scene.victims()] == ["shop/cart"] * 5


def test_a_sibling_on_a_tainted_node_cannot_take_over():
    one_is_enough = replace(policy().select, names="^db$", min_replicas=1)
    scene = Scene(configured(policy(select=one_is_enough)), instances)
    pods = {pod["metadata"]["name"]: pod for pod in scene.cluster.all("pods", "shop")}
    add_taint(scene.cluster, pods["second-0"]["spec"]["nodeName"])
    assert "second-0 runs on node" in str(attempt(scene).reasons)
    assert scene.victims() == []


@pytest.mark.parametrize("is_tainted", [False, True])
def test_a_sibling_has_no_vote_in_the_majority(is_tainted):
    """Only a StatefulSet of one pod has siblings today, so this asks the rule itself."""
    lab = Lab()
    with lab.filled() as cluster:
        cordon(cluster)
        for number in range(4):
            scenarios.node(cluster, f"n{number}", pods=1)
        scenarios.stateful_set(cluster, "shop", "web", 3, opt_in=True)
        scenarios.stateful_set(cluster, "shop", "second", 1, opt_in=True)
    if is_tainted:
        add_taint(lab.cluster, lab.cluster.get("pods", "shop", "web-1")["spec"]["nodeName"])
    else:
        scenarios.set_pod_ready(lab.cluster, "shop", "web-1", False)
    web, second = (
        read_workload(lab.reads, WorkloadKey("shop", "StatefulSet", name))
        for name in ("web", "second")
    )
    victim = next(pod for pod in web.pods if pod.name == "web-0")
    assert len(list_serving(scope(lab), second)) == 1
    check = OutageCheck(lab.reads, scope(lab))
    (reason,) = check.one_pod_reasons(web, [second], victim.uid, 3)
    assert reason.code is Code.OUTAGE_NOT_ALLOWED
    assert "would keep 1 of 3 pods" in reason.detail


def test_in_namespaced_mode_no_node_is_read():
    scene = scene_of(policy())
    scene.file.write(replace(scene.configuration, namespaces=("shop",)), "namespaced")
    for name in ("n1", "n2"):
        add_taint(scene.cluster, name)
    attempt(scene)
    assert (len(scene.victims()), node_reads(scene.asked())) == (1, [])


def test_a_node_that_may_not_be_read_stops_the_eviction():
    """It may hold a veto."""
    scene = scene_of(policy())

    def deny():
        scene.sandbox.api.access.deny(Denial("get", "", "nodes"))

    hook = Hook(f"PATCH {LEDGER}", deny, on_request=None)
    scene.leader(through=hook)
    hook.arm(on_request=1)
    attempt(scene)
    assert scene.victims() == []
    assert Code.UNREADABLE in only(scene).steps[-1].detail


TWO = policy(take=Take(2))
SEVERAL = {"take": (TWO, None), "budget drill": (policy(pdb=BudgetMode.EXERCISE), 2)}


@named_rows(("chosen", "allowed"), SEVERAL)
def test_several_pods_go_only_if_one_that_counts_remains(chosen, allowed):
    scene = scene_of(chosen, (2, 1), allowed=allowed)
    add_taint(scene.cluster, "n2")
    assert Code.LAST_SERVING_POD in codes(attempt(scene))
    assert scene.ledger().intents == {}


@named_rows(("chosen", "allowed"), SEVERAL)
def test_each_of_several_pods_is_checked_again(chosen, allowed):
    scene = scene_of(chosen, (2, 1), allowed=allowed)
    attempt(scene, through=Hook("/eviction ", lambda: add_taint(scene.cluster, "n2")))
    scene.run(5)
    assert len(scene.victims()) == 1
    assert NAMED in only(scene).detail


def test_the_owners_consent_to_an_outage_covers_a_tainted_node():
    scene = scene_of(replace(TWO, pdb=BudgetMode.BYPASS), (2, 1))
    with scene.cluster.edit(DEPLOYMENT, "shop", "web") as item:
        item["metadata"].setdefault("annotations", {})[ALLOW_OUTAGE] = "true"
    add_taint(scene.cluster, "n2")
    scene.settle()
    attempt(scene)
    scene.run(5)
    assert len(scene.victims()) == 2


REBOOT = drains(action=Action.REBOOT, pdb=BudgetMode.BYPASS)
AGAINST_MAJORITY = {"evict": policy(), "drain": drains(), "reboot": REBOOT}


@pytest.mark.parametrize("action", AGAINST_MAJORITY)
def test_a_member_on_a_tainted_node_is_no_part_of_the_majority(action):
    scene = scene_of(AGAINST_MAJORITY[action], (1, 1, 1), STATEFUL_SET)
    add_taint(scene.cluster, "n2", "maintenance")
    assert (
        "web-1 runs on node n2, and doesn't tolerate its taint maintenance:NoSchedule."
        " Without it, StatefulSet web would keep 1 of 3 pods"
    ) in " ".join(reason.text for reason in attempt(scene).reasons)
    assert scene.ledger().intents == {}


def test_a_drain_waits_for_the_majority_while_another_node_is_tainted():
    scene = scene_of(drains(), (1, 1, 1), STATEFUL_SET)
    attempt_and_taint(scene)
    scene.run(20)
    assert scene.victims() == []
    with scene.cluster.edit("nodes", "", "n2") as node:
        del node["spec"]["taints"]
    scene.run(40)
    assert scene.victims() == ["shop/web-0"]


def test_a_drain_counts_a_victim_on_a_tainted_node_and_waits_for_the_majority():
    scene = scene_of(drains(), (1, 1, 1), STATEFUL_SET)
    attempt_and_taint(scene, "n1")
    scenarios.set_pod_ready(scene.cluster, "shop", "web-2", False)
    scene.run(20)
    assert scene.victims() == []
    assert "lose its majority" in only(scene).steps[-1].detail


def test_a_drain_ignores_its_own_taint():
    scene = scene_of(drains(), (2, 1), STATEFUL_SET, allowed=1)
    attempt(scene)
    scene.run(60)
    assert scene.victims() == ["shop/web-0", "shop/web-1"]


def large_lab(kind, tainted):
    """Forty pods, each on a node of its own. The first ``tainted`` nodes have a taint."""
    lab = Lab()
    with lab.filled() as cluster:
        cordon(cluster)
        for number in range(40):
            scenarios.node(cluster, f"n{number:02}", pods=1)
        kind(cluster, "shop", "web", 40, opt_in=True)
    for number in range(tainted):
        add_taint(lab.cluster, f"n{number:02}")
    return lab


@named_rows(
    ("kind", "tainted", "reads", "expected"),
    {
        "healthy": (scenarios.deployment, 0, 1, []),
        "a few tainted": (scenarios.deployment, 3, 4, []),
        "most tainted": (scenarios.deployment, 39, 10, [Code.LAST_SERVING_POD]),
        "a large majority": (scenarios.stateful_set, 3, 4, []),
    },
)
def test_few_nodes_are_read_for_a_large_workload(kind, tainted, reads, expected):
    lab = large_lab(kind, tainted)
    victim = lab.cluster.pods_on("n39")[0]["metadata"]["name"]
    key = f"shop/{'Deployment' if kind is scenarios.deployment else 'StatefulSet'}/web"
    lab.asked()
    examined = PodTarget(lab.reads).examine(scope(lab), inside(key, victim))
    assert [reason.code for reason in examined.reasons] == expected
    of_others = [each for each in lab.asked() if "/nodes/" in each and not each.endswith("n39")]
    assert len(of_others) == reads
