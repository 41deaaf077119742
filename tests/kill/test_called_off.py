"""What would have prevented a kill also stops a helper that has yet to start, and ends a freeze."""

from collections.abc import Callable
from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from chaosd.calls import Unanswered
from chaosd.config.model import (
    Action,
    BudgetMode,
    EtcdCluster,
    EtcdPods,
    Policy,
    Select,
    TargetKind,
)
from chaosd.k8s.selector import Selector
from chaosd.kill.halt import Halting
from chaosd.ledger.action_state import Thaw
from chaosd.ledger.ledger import Result, StepAction
from chaosd.sandbox import elections
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.freeze_helpers import exit_helper, kill_helper
from chaosd.sandbox.pods import NEVER_READY, START
from tests.support import scenarios
from tests.support.consent import TO_LOST_JOBS
from tests.support.etcd import EtcdOfPods, FakeEtcd, FakeMember
from tests.support.sandbox import Denial
from tests.support.scenes import troubles as on
from tests.support.scenes.control_plane import SYSTEM, label, plane, restarts
from tests.support.scenes.drains import begun, reboots, taints, with_helpers
from tests.support.scenes.helper_side import HELPER, HELPERS, helpers, lost
from tests.support.scenes.process import Process
from tests.support.scenes.scene import Scene, configured, only, policy

WEB = Select(min_age=timedelta(0), min_replicas=1, names="^web$")
CRASH = policy(action=Action.CRASH, select=WEB)
FREEZE = policy(
    action=Action.FREEZE, hold=timedelta(seconds=60), deadline=timedelta(minutes=5), select=WEB
)
HTTP = {"readinessProbe": {"httpGet": {"port": 80}, "periodSeconds": 2, "failureThreshold": 2}}
type Change = Callable[[Scene], None]


def shop(chosen: Policy, replicas: int = 3, needed: int = 2, **options: Any) -> Scene:
    def fill(cluster: Cluster) -> None:
        scenarios.namespace(cluster, HELPERS)
        scenarios.deployment(
            cluster, "shop", "web", replicas, opt_in=True, annotations=TO_LOST_JOBS, **options
        )
        scenarios.pdb(cluster, "shop", "web", min_available=needed)

    return Scene(configured(chosen, helper=HELPER), fill)


def delay_helper(scene: Scene, seconds: int = 20) -> None:
    """Its image has to be pulled first."""
    (name,) = helpers(scene)
    with scene.cluster.edit("pods", HELPERS, name) as pod:
        pod["metadata"].setdefault("annotations", {})[START] = str(seconds)


def pending(scene: Scene, seconds: int = 20) -> Process:
    process = scene.leader()
    process.attempt(policy=scene.configuration.policies[0].name)
    delay_helper(scene, seconds)
    scene.run(2)
    assert only(scene).unsettled
    return process


def frozen(scene: Scene) -> Process:
    process = scene.leader()
    process.attempt()
    scene.run(10)
    assert is_frozen(scene)
    return process


def is_frozen(scene: Scene) -> bool:
    scene.settle()
    return bool(scene.cluster.freezer.frozen(scene.now()))


def was_hit(scene: Scene) -> bool:
    statuses = (pod["status"]["containerStatuses"] for pod in scene.cluster.all("pods", "shop"))
    return bool(scene.cluster.freezer.log) or any(each[0]["restartCount"] for each in statuses)


def pod_opts_out(scene: Scene) -> None:
    label(scene.cluster, "pods", "shop", only(scene).victim.name, "false")


def workload_opts_out(scene: Scene) -> None:
    label(scene.cluster, "deployments.apps", "shop", "web", "false")


def opt_in_is_removed(scene: Scene) -> None:
    label(scene.cluster, "deployments.apps", "shop", "web", None)


def namespace_opts_out(scene: Scene) -> None:
    label(scene.cluster, "namespaces", "", "shop", "false")


def node_opts_out(scene: Scene) -> None:
    label(scene.cluster, "nodes", "", only(scene).victim.node, "false")


def another_pod_fails(scene: Scene) -> None:
    names = {pod["metadata"]["name"] for pod in scene.cluster.all("pods", "shop")}
    with scene.cluster.edit("pods", "shop", min(names - {only(scene).victim.name})) as pod:
        pod["metadata"].setdefault("annotations", {})[NEVER_READY] = "true"


def workload_is_unreadable(scene: Scene) -> None:
    scene.sandbox.api.access.deny(Denial("get", "apps", "deployments"))


VETOES = [
    (pod_opts_out, "vetoed"),
    (workload_opts_out, "vetoed"),
    (opt_in_is_removed, "notOptedIn"),
    (namespace_opts_out, "vetoed"),
    (node_opts_out, "vetoed"),
    (another_pod_fails, "disruptionBudget"),
]


@pytest.mark.parametrize(("veto", "code"), [*VETOES, (workload_is_unreadable, "unreadable")])
def test_a_veto_stops_a_crash_that_has_yet_to_start(veto: Change, code: str) -> None:
    scene = shop(CRASH)
    pending(scene)
    veto(scene)
    scene.run(65)
    assert (was_hit(scene), helpers(scene), only(scene).result) == (False, [], Result.REFUSED)
    assert code in only(scene).detail


@pytest.mark.parametrize(("veto", "code"), [VETOES[1], VETOES[-1]])
def test_a_veto_stops_a_freeze_that_has_yet_to_start(veto: Change, code: str) -> None:
    scene = shop(FREEZE)
    pending(scene)
    veto(scene)
    scene.run(65)
    freeze = only(scene).freeze
    assert (was_hit(scene), helpers(scene), only(scene).owes_thaw) == (False, [], False)
    assert freeze
    assert code in freeze.detail


@pytest.mark.parametrize("chosen", [CRASH, FREEZE], ids=["crash", "freeze"])
def test_a_veto_that_comes_and_goes_holds_up_other_kills_once_per_cooldown(chosen: Policy) -> None:
    scene = shop(replace(chosen, cooldown=timedelta(hours=1)))
    process = pending(scene)
    workload_opts_out(scene)
    scene.run(3)
    label(scene.cluster, "deployments.apps", "shop", "web", "true")
    scene.run(90)
    process.attempt(policy="web")
    assert (helpers(scene), was_hit(scene), only(scene).unsettled) == ([], False, None)


def test_a_crash_stays_called_off_when_the_veto_and_the_leader_are_gone() -> None:
    scene = shop(CRASH)
    process = pending(scene, 35)
    scene.fault(do="status", status=500, path=f"/namespaces/{HELPERS}/pods/", count=2)
    pod_opts_out(scene)
    process.step("observe")
    process.die()
    label(scene.cluster, "pods", "shop", only(scene).victim.name, None)
    scene.process("b")
    scene.run(65)
    assert (was_hit(scene), only(scene).result) == (False, Result.REFUSED)


@pytest.mark.parametrize("trouble", [on.halted, on.annotated, on.paused, on.policy_gone])
def test_a_halt_stops_a_crash_that_has_yet_to_start(trouble: Callable[..., None]) -> None:
    scene = shop(CRASH)
    trouble(scene, pending(scene))
    scene.run(65)
    assert (was_hit(scene), only(scene).result) == (False, Result.REFUSED)


def test_the_halt_command_stops_it_without_a_leader() -> None:
    scene = shop(CRASH)
    pending(scene, 5).die()
    halting = Halting(scene.store(), scene.clock, Process(scene, "ann").context.targets, on.STOP)
    while halting.step():
        assert scene.seconds() < 70
        scene.run(1)
    assert (was_hit(scene), only(scene).result) == (False, Result.REFUSED)


def test_a_halt_right_after_a_helper_is_created_confirms_within_its_timeout() -> None:
    scene = shop(CRASH)
    scene.leader().attempt()
    delay_helper(scene)
    halting = Halting(scene.store(), scene.clock, Process(scene, "ann").context.targets, on.STOP)
    while halting.step():
        assert scene.seconds() < 58  # the default timeout is 60
        scene.run(2)
    assert not was_hit(scene)


@pytest.mark.parametrize("chosen", [CRASH, FREEZE], ids=["crash", "freeze"])
def test_a_slow_helper_acts_if_nothing_objects(chosen: Policy) -> None:
    scene = shop(chosen)
    pending(scene)
    scene.run(25)
    assert (was_hit(scene), only(scene).result) == (True, Result.KILLED)


@pytest.mark.parametrize("mode", [BudgetMode.RESPECT, BudgetMode.BYPASS])
def test_a_veto_stops_a_reboot_that_has_yet_to_start(mode: BudgetMode) -> None:
    scene, process = begun(with_helpers, reboots(pdb=mode))
    before = scene.cluster.get("nodes", "", "n1")
    process.attempt(policy="nodes")
    while not helpers(scene):
        scene.clock.advance(1)
        scene.settle()
        process.step("lead", "observe")
    delay_helper(scene)
    scene.run(2)
    node_opts_out(scene)
    scene.run(70)
    after = scene.cluster.get("nodes", "", "n1")
    assert before
    assert after
    assert after["status"]["nodeInfo"]["bootID"] == before["status"]["nodeInfo"]["bootID"]
    assert (taints(scene), "vetoed" in only(scene).steps[-1].detail) == ([], True)


def test_a_veto_stops_a_crash_of_the_control_plane() -> None:
    scene = plane()
    pending(scene, 7)
    label(scene.cluster, "namespaces", "", SYSTEM, "false")
    scene.run(35)
    assert (restarts(scene), only(scene).result) == ({}, Result.REFUSED)


def test_a_component_that_failed_before_its_crash_is_not_blamed() -> None:
    scene = plane()
    pending(scene, 7)
    scenarios.set_pod_ready(scene.cluster, SYSTEM, only(scene).victim.name, False)
    scene.run(35)
    assert (restarts(scene), only(scene).result) == ({}, Result.UNCLEAR)


def pending_process_kill() -> tuple[Scene, FakeEtcd]:
    members = [FakeMember(f"a{n}", f"node-{n}", f"https://node-{n}:2379") for n in range(3)]
    cluster = EtcdCluster("main", tuple(member.client for member in members))
    kill = policy(target=TargetKind.ETCD, action=Action.KILL, clusters=("main",))
    configuration = configured(kill, etcd=(cluster,), helper=HELPER)
    scene = Scene(configuration)
    scenarios.namespace(scene.cluster, HELPERS)
    etcd = scene.sandbox.etcd = FakeEtcd({member.name: member for member in members})
    pending(scene, 8)
    assert only(scene).steps[0].action is StepAction.KILL_PROCESS
    return scene, etcd


@pytest.mark.parametrize("is_veto", [True, False], ids=["veto", "another member fails"])
def test_the_kill_of_an_etcd_process_is_called_off(is_veto: bool) -> None:
    scene, etcd = pending_process_kill()
    if is_veto:
        node_opts_out(scene)
    else:
        etcd.members[min(etcd.members.keys() - {only(scene).victim.node})].up = False
    scene.run(3)
    assert helpers(scene) == []
    scene.run(30)
    assert "its helper was stopped" in only(scene).detail


def test_the_report_of_a_helper_that_has_killed_etcd_is_awaited() -> None:
    """The member is down a moment before the kubelet reports that the helper has run."""
    scene, etcd = pending_process_kill()
    etcd.members[only(scene).victim.node].up = False
    scene.run(3)
    with scene.cluster.edit("pods", HELPERS, helpers(scene)[0]) as pod:
        pod["status"]["containerStatuses"][0] |= {"state": {"running": {}}, "containerID": "x://1"}
    exit_helper(scene.cluster, scene.cluster.all("pods", HELPERS)[0], 0, "killed process 7")
    scene.run(2)
    assert only(scene).result is Result.KILLED


@pytest.mark.parametrize("container", [{}, HTTP], ids=["stays Ready", "not Ready"])
@pytest.mark.parametrize(("veto", "code"), VETOES)
def test_a_veto_ends_a_freeze(veto: Change, code: str, container: dict[str, Any]) -> None:
    scene = shop(FREEZE, container=container)
    frozen(scene)
    veto(scene)
    scene.run(4)
    assert not is_frozen(scene)
    scene.run(5)
    freeze = only(scene).freeze
    assert freeze
    assert (freeze.thaw, code in freeze.detail, lost(scene)) == (Thaw.EARLY, True, [])


def thaw_after_hold(scene: Scene) -> Thaw | None:
    scene.run(60)
    freeze = only(scene).freeze
    return freeze.thaw if freeze else None


@pytest.mark.parametrize(("replicas", "needed"), [(3, 2), (1, 0)])
def test_a_freeze_may_use_up_its_own_budget(replicas: int, needed: int) -> None:
    scene = shop(FREEZE, replicas, needed, container=HTTP)
    frozen(scene)
    (budget,) = scene.cluster.all("poddisruptionbudgets.policy")
    assert budget["status"]["disruptionsAllowed"] == 0
    assert thaw_after_hold(scene) is Thaw.HELD


def test_a_frozen_leader_may_lose_its_role() -> None:
    election = {elections.LEASE: "lock", elections.FAILOVER: "15"}
    scene = shop(replace(FREEZE, member="leader"), pod_annotations=election)
    scene.run(5)
    frozen(scene)
    scene.run(20)
    victim = scene.cluster.get("pods", "shop", only(scene).victim.name)
    assert victim
    assert not elections.is_leader(scene.cluster, victim)
    assert thaw_after_hold(scene) is Thaw.HELD


def etcd_shop() -> Scene:
    def fill(cluster: Cluster) -> None:
        scenarios.namespace(cluster, HELPERS)
        scenarios.stateful_set(cluster, "shop", "web", 3, opt_in=True, image="etcd:3.6")

    declared = EtcdCluster("main", pods=EtcdPods("shop", Selector.parse("app=web"), scheme="http"))
    chosen = replace(FREEZE, select=replace(WEB, kinds=("StatefulSet",)))
    return Scene(configured(chosen, etcd=(declared,), helper=HELPER), fill)


def test_the_silence_of_an_etcd_member_that_was_just_frozen_ends_no_freeze() -> None:
    """The helper reports the freeze only while chaosd waits for the member's answer."""
    scene = etcd_shop()
    hanging: list[str] = []

    class Hanging(EtcdOfPods):
        def _reach(self, endpoint: str) -> FakeMember:
            member = super()._reach(endpoint)
            if member.name in hanging:
                scene.clock.advance(2)
                scene.settle()
                raise Unanswered("no answer in time")
            return member

    scene.sandbox.etcd = Hanging(scene.cluster, "shop", "web", 3)
    pending(scene, 8)
    hanging.append(only(scene).victim.name)
    scene.run(15)
    assert is_frozen(scene)


def test_a_frozen_etcd_member_is_thawed_when_a_second_one_fails() -> None:
    scene = etcd_shop()
    etcd = scene.sandbox.etcd = EtcdOfPods(scene.cluster, "shop", "web", 3)
    frozen(scene)
    etcd.members[only(scene).victim.name].up = False
    scene.run(15)
    assert is_frozen(scene)
    etcd.members[min(etcd.members.keys() - {only(scene).victim.name})].up = False
    scene.run(10)
    assert not is_frozen(scene)


def test_a_bypassed_budget_does_not_end_a_freeze() -> None:
    scene = shop(replace(FREEZE, pdb=BudgetMode.BYPASS))
    frozen(scene)
    another_pod_fails(scene)
    assert thaw_after_hold(scene) is Thaw.HELD


def test_a_team_window_that_was_long_enough_does_not_end_a_freeze() -> None:
    scene = shop(replace(FREEZE, deadline=timedelta(seconds=290)))
    with scene.cluster.edit("namespaces", "", "shop") as item:
        item["metadata"]["annotations"] = {"chaosd.io/windows": "Wed 09:00-10:05"}
    frozen(scene)
    assert thaw_after_hold(scene) is Thaw.HELD


def test_one_failed_read_does_not_end_a_freeze() -> None:
    scene = shop(FREEZE)
    frozen(scene)
    workload_is_unreadable(scene)
    scene.run(3)
    scene.sandbox.api.access.allow_all()
    assert thaw_after_hold(scene) is Thaw.HELD


def test_vetoes_that_cannot_be_read_end_a_freeze_but_not_in_an_eviction() -> None:
    """The helper resumes the processes when it is deleted, but nothing can confirm that."""
    scene = shop(FREEZE)
    process = frozen(scene)
    workload_is_unreadable(scene)
    scene.sandbox.api.access.deny(Denial("create", "", "pods", HELPERS))
    while is_frozen(scene):
        assert scene.seconds() < 30
        scene.clock.advance(1)
        process.step("lead", "observe")
    scene.settle()
    scene.sandbox.api.access.allow_all()
    scene.sandbox.api.access.deny(Denial("create", "", "pods", HELPERS))
    scene.run(130)
    assert (only(scene).owes_thaw, lost(scene)) == (True, [])


def test_a_killed_helper_is_followed_by_a_thaw_although_vetoes_cannot_be_read() -> None:
    scene = shop(FREEZE)
    frozen(scene)
    workload_is_unreadable(scene)
    kill_helper(scene.cluster, HELPERS, helpers(scene)[0])
    scene.run(4)
    assert not is_frozen(scene)


@pytest.mark.parametrize("veto", [workload_opts_out, another_pod_fails])
def test_a_veto_ends_a_freeze_that_cannot_be_recorded(veto: Change) -> None:
    scene = shop(FREEZE)
    pending(scene, 8)
    scene.fault(do="status", status=500, verbs=("update", "patch"), path="configmaps/chaosd-ledger")
    scene.run(15)
    assert is_frozen(scene)
    veto(scene)
    scene.run(4)
    assert not is_frozen(scene)


@pytest.mark.parametrize("chosen", [CRASH, FREEZE], ids=["crash", "freeze"])
def test_scaling_stops_a_helper_that_has_yet_to_start(chosen):
    scene = shop(chosen)
    pending(scene)
    on.scale_up(scene)
    scene.run(60)
    assert not was_hit(scene)
    assert helpers(scene) == []


def test_a_freeze_goes_on_if_it_makes_an_autoscaler_add_a_pod():
    scene = shop(FREEZE)
    frozen(scene)
    on.scale_up(scene)
    scene.run(10)
    assert is_frozen(scene)
