"""A partial drain beside a descheduler and Karpenter: its taint, and the pods that it leaves."""

from datetime import timedelta

import pytest

from chaosd.daemon.explain_partial import explain_partial_drain
from chaosd.evidence.assessment import Caveat, assess
from chaosd.evidence.selection.past_kills import summarize_kill
from chaosd.evidence.wording.account import tell
from chaosd.evidence.wording.history_answer import judge_kills
from chaosd.history.answer import KnownKills, Question, answer
from chaosd.k8s.meta import WorkloadKey
from chaosd.ledger.failure_kind import FailureKind
from chaosd.reasons import Code
from chaosd.victims.target import Candidate, Scope
from tests.support import scenarios
from tests.support.scenes.cluster_side import cordon
from tests.support.scenes.drains import HOLD, drains, taints
from tests.support.scenes.neighbors import (
    API,
    MAIL,
    NODE,
    WEB,
    begin,
    drain_of,
    evict_by_others,
    measure,
    of_karpenter,
    pod_names,
    remove_node,
    runs,
    scene_with,
)
from tests.support.scenes.partial_drains import drains_partly
from tests.support.scenes.scene import codes

NO_HOLD = drains_partly(hold=timedelta(0))
vetoed_mail = runs(MAIL, 1, opt_in=False)
plain_mail = runs(MAIL, 1, opt_in=None)


@pytest.mark.parametrize(
    ("policy", "effect"), [(drains_partly(), "PreferNoSchedule"), (drains(), "NoSchedule")]
)
def test_only_a_full_drain_has_a_taint_that_a_descheduler_enforces(policy, effect):
    scene, process = scene_with(policy, runs(WEB))
    begin(scene, process)
    [taint] = scene.cluster.get("nodes", "", "n1")["spec"]["taints"]
    assert taint["effect"] == effect


def test_a_pod_that_is_ready_elsewhere_has_moved():
    scene, process = scene_with(NO_HOLD, runs(WEB), runs(API))
    begin(scene, process)
    scene.run(10)
    kill = measure(scene)
    assert tell(kill).headline == "SURVIVED  Node/n1, partial drain: moved 2 of 4 pods"
    assert assess(kill).workloads[WEB].kind is FailureKind.DRAIN


def test_a_pod_that_came_back_counts_as_an_eviction():
    scene, process = scene_with(NO_HOLD, runs(WEB))
    old = pod_names(scene, WEB)
    scene.cluster.subscribe(
        lambda change: change.resource == "pods" and cordon(scene.cluster, "n2", "n3")
    )
    begin(scene, process)
    scene.run(10)
    kill = measure(scene)
    [new] = set(pod_names(scene, WEB)) - set(old)
    account = tell(kill)
    assert account.title == "Node/n1, partial drain: evicted 1 of 2 pods, and none of them moved"
    assert account.warnings[0] == (
        f"1 pod came back to the same node: shop/{new}. That counts as an eviction, not as a drain."
    )
    kinds = {past.workload: past.kind for past in summarize_kill(kill)}
    assert kinds[WEB] is assess(kill).workloads[WEB].kind is FailureKind.EVICT


@pytest.mark.parametrize("is_placed", [True, False])
def test_the_taint_stays_for_up_to_a_minute_until_the_new_pods_have_nodes(is_placed):
    scene, process = scene_with(NO_HOLD, runs(WEB))
    is_full = [True]
    scene.cluster.subscribe(
        lambda change: change.resource == "pods" and is_full and cordon(scene.cluster)
    )
    begin(scene, process)
    scene.run(30)
    assert drain_of(scene).seen == f"waiting until the new pods of {WEB} have nodes"
    if is_placed:
        is_full.clear()
        cordon(scene.cluster, "n2", on=False)
    scene.run(10)
    assert bool(taints(scene)) is not is_placed
    scene.run(30)
    assert taints(scene) == []


def test_a_pod_that_tolerates_the_preference_stays():
    tolerant = {"tolerations": [{"operator": "Exists", "effect": "PreferNoSchedule"}]}
    _, process = scene_with(NO_HOLD, runs(WEB, pod_spec=tolerant))
    reason = process.attempt(policy="nodes", workload=NODE).reasons[-1]
    assert "it tolerates chaosd's taint" in reason.detail


def test_a_workload_whose_other_pod_has_moved_is_not_said_to_have_been_down():
    scene, process = scene_with(drains_partly(), runs(WEB))
    begin(scene, process)
    scene.run(20)
    evict_by_others(scene, WEB)
    scene.run(HOLD + 60)
    kill = measure(scene)
    assert (WEB in kill.shown.partial_drain.taken_down.names, WEB in kill.left) == (True, True)
    assert "may have been down" not in str(tell(kill))


@pytest.mark.parametrize("with_node", [True, False])
def test_pods_that_others_take_are_named_and_spoil_only_the_nodes_pass(with_node):
    scene, process = scene_with(drains_partly(), runs(WEB), plain_mail)
    begin(scene, process)
    scene.run(10)
    [lost] = evict_by_others(scene, MAIL)
    if with_node:
        remove_node(scene)
    scene.run(HOLD + 60)
    kill = measure(scene)
    account = tell(kill)
    assert account.word == "survived, with a caveat"
    assert account.next_step.startswith("Neither a pass nor a failure. Next: find out what removed")
    assert "left the node without chaosd's eviction" in account.warnings[0]
    assert f"tools/{lost}" in account.warnings[0]
    assert "had no Ready pod on another node, and may have been down" in account.warnings[2]
    assert (MAIL in account.warnings[2], "A full drain" in str(account)) == (True, False)
    assert assess(kill).caveats == {Caveat.PODS_LEFT}
    assert tell(kill, WEB).word == "survived"
    assert not next(past for past in summarize_kill(kill) if past.workload == WEB).has_caveat
    assert MAIL not in kill.workloads
    assert scene.ledger().last_kill(MAIL, dry_run=False) is None


@pytest.mark.parametrize("target", ["workload", "pod", "namespace"])
def test_the_history_says_that_a_workload_lost_a_pod_during_the_drain(target):
    scene, process = scene_with(drains_partly(), runs(WEB), vetoed_mail)
    begin(scene, process)
    scene.run(10)
    [lost] = evict_by_others(scene, MAIL)
    scene.run(HOLD)
    kill, now = measure(scene), scene.now()
    place = {"workload": MAIL, "pod": f"tools/{lost}", "namespace": "tools"}[target]
    known = KnownKills({kill.id: kill}, (), None, begins=kill.at - timedelta(days=1))
    result = answer(Question.read(place, "", "1h", now, "UTC"), known, now)
    assert (result.count, result.by_chaosd) == (1, None)
    assert result.unsure == ("the pods that it lost during 1 drain were not evicted by chaosd",)
    account = judge_kills(result, scene.ledger(), now).kills[0].account
    assert f"tools/{lost}" in account.warnings[0]
    if target == "workload":
        assert account.headline == f"INCONCLUSIVE  {MAIL}, partial drain of n1"
        assert account.cost.startswith("It lost a pod during this drain")


@pytest.mark.parametrize("seconds_until_deleted", [0, 5])
def test_a_job_that_runs_to_its_end_has_not_left(seconds_until_deleted):
    def job(cluster):
        scenarios.job(cluster, "shop", "zip")

    scene, process = scene_with(drains_partly(), runs(WEB), job)
    begin(scene, process)
    scene.run(5)
    [name] = pod_names(scene, "shop/Job/zip")
    with scene.cluster.edit("pods", "shop", name) as pod:
        pod["status"]["phase"] = "Succeeded"
    scene.run(seconds_until_deleted)
    scene.cluster.remove("pods", "shop", name)
    scene.run(HOLD)
    account = tell(measure(scene))
    assert account.word == "survived"
    assert any(name in line for line in account.warnings) is (seconds_until_deleted == 0)


@pytest.mark.parametrize("is_of_karpenter", [True, False])
def test_a_veto_spares_only_a_node_of_karpenter(is_of_karpenter):
    fills = [runs(WEB), vetoed_mail, *([of_karpenter] if is_of_karpenter else [])]
    _, process = scene_with(drains_partly(), *fills)
    ended = process.attempt(policy="nodes", workload=NODE)
    assert (Code.VETOED in codes(ended), ended.result == "skipped") == (is_of_karpenter,) * 2
    assert ("Karpenter may evict all other pods" in str(ended.reasons)) is is_of_karpenter


def test_a_veto_after_the_taint_ends_the_drain_of_a_node_of_karpenter():
    scene, process = scene_with(drains_partly(), runs(WEB), plain_mail, of_karpenter)
    begin(scene, process)
    with scene.cluster.edit("namespaces", "", "tools") as namespace:
        namespace["metadata"]["labels"]["chaosd.io/enabled"] = "false"
    scene.run(10)
    assert (scene.victims(), taints(scene)) == ([], [])


@pytest.mark.parametrize("is_of_karpenter", [True, False])
def test_explain_warns_that_karpenter_may_move_the_rest(is_of_karpenter):
    fills = [runs(WEB), plain_mail, *([of_karpenter] if is_of_karpenter else [])]
    scene, process = scene_with(drains_partly(), *fills)
    policy = scene.configuration.policy("nodes")
    examined = process.context.targets[policy.target].examine(
        Scope(scene.configuration, policy, scene.now()), Candidate(NODE, WorkloadKey.parse(NODE))
    )
    summary = explain_partial_drain(examined, is_named=True).summary
    assert any("Karpenter" in line for line in summary) is is_of_karpenter
