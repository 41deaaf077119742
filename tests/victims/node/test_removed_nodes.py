"""A node that somebody removes is a note. Its workloads are judged all the same."""

import pytest
from msgspec.structs import replace

from chaosd.config.model import Action, NodeRules
from chaosd.evidence.assessment import assess
from chaosd.evidence.outcome import Outcome
from chaosd.evidence.wording.account import tell
from chaosd.ledger.ledger import Verdict
from chaosd.reasons import Code
from chaosd.sandbox.pods import REBOOT
from tests.support import scenarios
from tests.support.scenes.cluster_side import cordon
from tests.support.scenes.drains import HOLD, begun, drains, reboots
from tests.support.scenes.helper_side import HELPERS
from tests.support.scenes.machines import Machines
from tests.support.scenes.neighbors import (
    API,
    BOOKS,
    NODE,
    WEB,
    begin,
    drain_of,
    evict_by_others,
    keep_unready,
    measure,
    of_karpenter,
    outage,
    pod_names,
    remove_node,
    runs,
    scene_with,
)
from tests.support.scenes.partial_drains import on_n1
from tests.support.scenes.reboots import yard
from tests.support.scenes.results import CHECKS
from tests.support.scenes.scene import codes

DEADLINE = 240


def agent(cluster):
    scenarios.daemon_set(cluster, "shop", "agent")


def removed_in_the_hold(prepare=lambda _: None, seconds=10):
    scene, process = scene_with(drains(), runs(WEB), runs(API), runs(BOOKS), agent)
    prepare(scene)
    begin(scene, process)
    scene.run(10)
    remove_node(scene)
    scene.run(seconds)
    return scene, process


def test_a_healthy_fleet_survives_the_removal_of_its_drained_node():
    scene, _ = removed_in_the_hold()
    account = tell(measure(scene))
    assert (drain_of(scene).verdict, account.word) == (Verdict.RECOVERED, "survived")
    [note] = account.warnings
    assert note.endswith(
        "an autoscaler, removed the node n1 meanwhile. 1 DaemonSet pod went with it."
    )


def test_an_outage_counts_and_the_longest_comes_first():
    scene, _ = removed_in_the_hold()
    kill = measure(scene, {API: outage(7), WEB: outage(56)})
    account = tell(kill)
    assert account.word == "not survived"
    assert account.cost.startswith(f"{WEB}: 40 of 160 test requests failed, over 56")
    assert account.next_step.endswith(WEB)
    assert assess(kill).workloads[BOOKS].outcome is Outcome.SURVIVED


@pytest.mark.slow
def test_a_stuck_workload_still_stops_the_kills_beside_it():
    scene, process = removed_in_the_hold(lambda scene: keep_unready(scene, API), DEADLINE)
    account = tell(measure(scene))
    assert account.word == "not recovered"
    assert account.cost.startswith(f"{API} has not recovered: 0 of 2 pods Ready")
    assert codes(process.attempt(workload=WEB)) >= {Code.UNRECOVERED}
    assert process.attempt(workload=BOOKS).result == "killed"


@pytest.mark.slow
def test_a_pod_without_a_node_blames_no_workload_and_stops_everything():
    scene, process = scene_with(drains(), runs(WEB), runs(BOOKS, 1))
    begin(scene, process)
    cordon(scene.cluster, "n2", "n3")
    scene.run(10)
    remove_node(scene)
    scene.run(DEADLINE)
    kill = measure(scene, {WEB: outage(200)})
    account = tell(kill)
    assert (account.word, assess(kill).failed_workloads) == ("not recovered", [NODE])
    assert account.next_step.startswith("Next: add capacity")
    assert f"{WEB}: during the test, 40 of 160 test requests failed" in account.cost
    [reason] = process.attempt(workload=BOOKS).reasons
    assert reason.detail == f"{NODE} did not recover: chaosd forgive {NODE}"
    cordon(scene.cluster, "n2", on=False)
    scene.run(30)
    assert scene.ledger().intents == {}


def test_pods_that_go_with_the_node_in_mid_drain_are_named_and_judged():
    """A budget holds one pod back. It looks Ready until the garbage collector deletes it."""
    scene, process = scene_with(drains(), runs(WEB), runs(API, 1))
    [held_back] = pod_names(scene, API)
    scene.fault(do="status", status=429, path=f"/{held_back}/eviction$")
    cure = keep_unready(scene, API)
    begin(scene, process)
    scene.run(10)
    remove_node(scene)
    scene.run(20)
    assert drain_of(scene).verdict is None
    cure()
    scene.run(10)
    kill = measure(scene, {API: outage(20)})
    account = tell(kill)
    assert (account.word, kill.shortfall) == ("not survived", "")
    assert "Its only pod was on this node." in account.cost
    assert f"1 pod left the node without chaosd's eviction: shop/{held_back}." in account.warnings
    assert scene.ledger().last_kill(API, dry_run=False).whole_at


@pytest.mark.slow
def test_a_workload_that_another_controller_drains_first_must_recover_too():
    scene, process = scene_with(drains(), runs(WEB), runs(API))
    keep_unready(scene, API)
    begin(scene, process)
    evict_by_others(scene, API)
    scene.run(DEADLINE + 5)
    assert assess(measure(scene)).failed_workloads == [API]


@pytest.mark.parametrize("is_of_karpenter", [True, False])
def test_only_karpenter_may_leave_a_pool_smaller(is_of_karpenter):
    fills = [runs(WEB), *([of_karpenter] if is_of_karpenter else [])]
    cloud = Machines()
    scene, process = scene_with(drains(action=Action.TERMINATE), *fills, cloud=cloud)
    cloud.scene = scene
    begin(scene, process)
    scene.run(30)
    assert drain_of(scene).verdict is None
    remove_node(scene)
    scene.run(DEADLINE)
    account = tell(measure(scene))
    assert account.word == ("survived" if is_of_karpenter else "not recovered")
    assert (account.warnings, "pool had its full size" in account.cost) == ((), False)


@pytest.mark.slow
@pytest.mark.parametrize("is_of_karpenter", [True, False])
def test_a_node_that_is_removed_after_its_reboot_is_no_pass(is_of_karpenter):
    def fill(cluster):
        yard(cluster)
        with cluster.edit("nodes", "", "n1") as node:
            node["metadata"]["annotations"][REBOOT] = "1000"
        if is_of_karpenter:
            of_karpenter(cluster)

    scene, process = begun(fill, reboots())
    begin(scene, process)
    while not drain_of(scene).machine_struck:
        scene.run(1)
    remove_node(scene)
    scene.run(DEADLINE)
    account = tell(measure(scene))
    assert account.word == ("survived, with a caveat" if is_of_karpenter else "not recovered")
    assert "can't tell whether its machine came back" in account.cost


def test_a_node_that_is_removed_once_it_is_back_from_its_reboot_has_recovered():
    def fill(cluster):
        on_n1(runs(WEB, start_seconds=60))(cluster)
        scenarios.node(cluster, "n3", zone="a")
        scenarios.namespace(cluster, HELPERS)

    scene, process = begun(fill, reboots())
    begin(scene, process)
    while not drain_of(scene).node_pods.has_rebooted:
        scene.run(1)
    assert drain_of(scene).verdict is None
    remove_node(scene)
    scene.run(70)
    assert tell(measure(scene)).word == "survived"


@pytest.mark.parametrize(
    ("is_stuck", "word"), [(True, "not recovered"), (False, "survived, with a caveat")]
)
def test_a_node_that_others_empty_and_remove_first_is_awaited_but_no_pass(is_stuck, word):
    scene, process = scene_with(drains(), runs(WEB))
    if is_stuck:
        keep_unready(scene, WEB)
    begin(scene, process)
    evict_by_others(scene, WEB)
    remove_node(scene)
    scene.run(DEADLINE + 5)
    account = tell(measure(scene))
    assert account.word == word
    assert "chaosd had evicted none of its pods" in account.cost


def test_a_ready_time_in_the_far_future_fits_the_ledger():
    scene, process = scene_with(drains(), runs(WEB, start_seconds=5))

    def postdate(change):
        is_pod = change.resource == "pods" and change.new
        for condition in change.new["status"].get("conditions", ()) if is_pod else ():
            condition["lastTransitionTime"] = "2100-01-01T00:00:00Z"

    begin(scene, process)
    scene.cluster.subscribe(postdate)
    scene.run(HOLD + 10)
    assert measure(scene).fate_of(WEB).seconds < HOLD


def test_a_pod_whose_eviction_was_never_confirmed_is_named():
    scene, _ = removed_in_the_hold()
    kill = measure(scene)
    retried = kill.others[WEB][:1]
    kill = replace(kill, maybe={API: ("api-x",), WEB: retried})
    assert tell(kill).warnings[0] == "chaosd couldn't confirm its own eviction of shop/api-x."


def test_a_pod_that_waited_for_its_own_node_is_named():
    scene, process = scene_with(drains(), runs(API, 1))
    begin(scene, process)
    cordon(scene.cluster, "n2", "n3")
    scene.run(HOLD + 15)
    [pod] = pod_names(scene, API)
    returned, waited = tell(measure(scene)).warnings
    assert returned == f"1 pod came back to the same node: shop/{pod}."
    assert waited.startswith(
        f"The new pod shop/{pod} had to wait for a node. The scheduler said: 0/"
    )


def test_the_time_of_the_recovery_leaves_out_the_hold():
    scene, process = scene_with(drains(node=NodeRules()), runs(WEB, start_seconds=7), runs(API))
    begin(scene, process)
    scene.run(HOLD + 10)
    kill = measure(scene)
    assert kill.seconds >= HOLD
    assert tell(kill).cost.endswith("Both workloads were Ready again within 7 s.")
    assert tell(kill, API).cost.endswith("It was Ready again within 1 s.")


def test_a_pass_that_lost_connections_gets_advice():
    scene, _ = removed_in_the_hold()
    kill = measure(scene, {API: replace(CHECKS["survived"], failed=2, seconds=0.2)})
    assert tell(kill).next_step.startswith(f"Next: give {API} a preStop sleep if it has none")
    assert tell(kill, WEB).next_step.startswith("Found nothing to fix.")
