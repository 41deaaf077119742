"""No pod of a workload is taken unless its witness answers, makes progress and is safe."""

from datetime import timedelta
from functools import partial

import pytest

from chaosd.config.model import Action, BudgetMode, LeaderKeys, Policy, Select
from chaosd.config.take import Take
from chaosd.daemon.explain import explain
from chaosd.k8s.owner_keys import ALLOW_DATA_LOSS, WITNESS, WITNESS_FOR
from chaosd.k8s.selector import Selector
from chaosd.ledger.ledger import Result
from chaosd.reasons import Code
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.scenarios import witness
from tests.support import scenarios
from tests.support.scenes import etcd_scene
from tests.support.scenes.cluster_side import cordon
from tests.support.scenes.freezes import is_frozen
from tests.support.scenes.machines import Machines
from tests.support.scenes.process import Hook
from tests.support.scenes.scene import Scene, codes, only
from tests.support.scenes.witnesses import DB, SETS, annotate, database, kills, scene_of, takes_node
from tests.support.tables import named_rows

POLICIES = {
    "evict": kills(),
    "dry run": kills(dry_run=True),
    "without the Service check": kills(shutdown_probe=False),
    "crash": kills(Action.CRASH),
    "freeze": kills(Action.FREEZE),
    "take": kills(take=Take(2)),
    "drill": kills(pdb=BudgetMode.EXERCISE),
    "drain": takes_node(),
    "reboot": takes_node(Action.REBOOT),
    "undrained reboot": takes_node(Action.REBOOT, drained=False),
    "terminate": takes_node(Action.TERMINATE),
    "undrained terminate": takes_node(Action.TERMINATE, drained=False),
}
ABRUPT = {"crash", "freeze", "undrained reboot", "undrained terminate"}
ANY = Select(min_age=timedelta(0))


def with_budget(cluster: Cluster) -> None:
    database(cluster)
    scenarios.pdb(cluster, "shop", "db", max_unavailable=2)
    scenarios.settle(cluster)


def prepared(policy: Policy):
    cloud = Machines()
    scene, process, script = scene_of(policy, fill=with_budget, cloud=cloud)
    cloud.scene = scene
    return scene, partial(process.attempt, policy=policy.name), script


def witness_pod(scene: Scene) -> str:
    return next(name for _, name in scene.cluster.keys("pods", "shop") if "witness" in name)


@pytest.mark.parametrize("kind", POLICIES)
def test_every_kind_of_kill_waits_until_it_is_safe(kind: str) -> None:
    scene, attempt, script = prepared(POLICIES[kind])
    script.safe = False
    assert Code.WITNESS_UNSAFE in codes(attempt())
    assert not list(scene.ledger().all_intents())
    script.safe = True
    assert attempt().result != "skipped"


@pytest.mark.parametrize("kind", POLICIES)
def test_only_a_sudden_loss_of_an_asynchronous_store_needs_consent(kind: str) -> None:
    scene, attempt, script = prepared(POLICIES[kind])
    script.synchronous = False
    if kind in ABRUPT:
        assert Code.DATA_LOSS_NOT_ALLOWED in codes(attempt())
        annotate(scene, ALLOW_DATA_LOSS, "true")
    assert attempt().result != "skipped"
    scene.run(30)
    assert only(scene).result in (Result.KILLED, Result.DRY_RUN, None)
    assert not any(step.was_not_sent for step in only(scene).steps)


@pytest.mark.parametrize(("member", "is_refused"), [("leader", True), ("follower", False)])
def test_a_follower_needs_no_consent(member: str, is_refused: bool) -> None:
    leader = LeaderKeys(labels=Selector.parse("role=primary"))
    scene, process, script = scene_of(kills(Action.CRASH, member=member, leader=leader))
    with scene.cluster.edit("pods", "shop", "db-1") as pod:
        pod["metadata"]["labels"]["role"] = "primary"
    script.synchronous = False
    ended = process.attempt()
    assert (Code.DATA_LOSS_NOT_ALLOWED in codes(ended)) == (ended.result == "skipped") == is_refused


@pytest.mark.parametrize(
    ("trouble", "code"),
    [
        (lambda script: setattr(script, "is_silent", True), Code.WITNESS_UNREACHABLE),
        (lambda script: setattr(script, "garbage", "<html>"), Code.WITNESS_GARBLED),
        (lambda script: setattr(script, "safe", False), Code.WITNESS_UNSAFE),
        (lambda script: script.fail(600), Code.WITNESS_STALLED),
    ],
)
def test_attempt_and_explain_give_the_same_reason(trouble, code: Code) -> None:
    scene, process, script = scene_of()
    trouble(script)
    assert codes(process.attempt()) == {Code.NO_CANDIDATE, code}
    connection = process.connection.for_one_question()
    explained = explain(DB, connection, scene.configuration, scene.ledger(), {"web": ()}, {})
    assert [reason.code for reason in explained.policies[0].workloads[0].reasons] == [code]


def test_a_command_outside_the_pod_does_not_blame_a_witness_out_of_its_reach() -> None:
    scene, process, _ = scene_of()
    scene.cluster.witnesses.clear()
    assert Code.WITNESS_UNREACHABLE in codes(process.attempt())
    connection = process.connection.for_command(scene.configuration)
    explained = explain(DB, connection, scene.configuration, scene.ledger(), {"web": ()}, {})
    assert explained.policies[0].workloads[0].is_undecided


def test_the_witness_of_an_etcd_cluster_guards_its_members() -> None:
    scene, process = etcd_scene.scene_of(etcd_scene.POLICIES["etcd"])
    script = witness(scene.cluster, SETS, "shop", "etcd")
    scene.settle()
    script.safe = False
    assert Code.WITNESS_UNSAFE in codes(process.attempt())
    script.safe = True
    assert process.attempt().result == "killed"
    script.lose(1, after=0.5)
    scene.run(10)
    assert [*scene.ledger().losses] == ["shop/StatefulSet/etcd"]


def test_a_daemon_set_goes_down_suddenly_also_after_a_drain() -> None:
    def with_cache(cluster: Cluster) -> None:
        database(cluster)
        scenarios.daemon_set(cluster, "shop", "cache")
        cordon(cluster, "n1")
        witness(cluster, "daemonsets.apps", "shop", "cache").synchronous = False
        scenarios.settle(cluster)
        cordon(cluster, "n1", on=False)

    scene, process, _ = scene_of(takes_node(Action.REBOOT), fill=with_cache)
    script = scene.cluster.witnesses["shop/DaemonSet/cache"]
    assert Code.DATA_LOSS_NOT_ALLOWED in codes(process.attempt(policy="nodes"))
    script.synchronous = True
    assert process.attempt(policy="nodes").result == "begun"
    script.safe = False
    scene.run(20)
    assert "reboot refused" in only(scene).shortfall
    assert "witnessUnsafe" in only(scene).shortfall


def _two_pods(scene: Scene) -> None:
    with scene.cluster.edit("deployments.apps", "shop", "db-witness") as item:
        item["spec"]["replicas"] = 2
    scene.run(20)


def _edit_pod(part: str, fields: dict[str, object], scene: Scene) -> None:
    with scene.cluster.edit("pods", "shop", witness_pod(scene)) as pod:
        pod[part].update(fields)


def _own_pod(scene: Scene) -> None:
    with scene.cluster.edit("pods", "shop", "db-0") as pod:
        pod["metadata"]["annotations"] = {WITNESS_FOR: "StatefulSet/db"}
        pod["metadata"]["labels"]["one"] = "yes"
    with scene.cluster.edit("services", "shop", "db-witness") as service:
        service["spec"]["selector"] = {"one": "yes"}


@named_rows(
    ("change", "why"),
    {
        "two pods": (_two_pods, "selects 2 Ready pods"),
        "pod of the workload": (_own_pod, "one of the workload's own"),
        "host network": (partial(_edit_pod, "spec", {"hostNetwork": True}), "host's network"),
        "no annotation": (
            partial(_edit_pod, "metadata", {"annotations": {}}),
            "doesn't have the annotation",
        ),
        "not an IP address": (
            partial(_edit_pod, "status", {"podIP": "localhost/x"}),
            "no usable address",
        ),
        "link-local address": (
            partial(_edit_pod, "status", {"podIP": "fe80::1"}),
            "no usable address",
        ),
        "missing Service": (
            partial(annotate, name=WITNESS, value="other:http"),
            "there is no Service other",
        ),
        "missing port": (partial(annotate, name=WITNESS, value="db-witness:1"), "has no port 1"),
        "huge annotation": (
            partial(annotate, name=WITNESS, value="../x" * 9000),
            "write SERVICE:PORT",
        ),
    },
)
def test_a_pod_that_may_not_be_the_witness_is_never_asked(change, why: str) -> None:
    scene, process, _ = scene_of()
    change(scene)
    reason = process.attempt().reasons[1]
    assert (reason.code, why in reason.detail) == (Code.WITNESS_MISSING, True)
    assert len(reason.detail) < 300
    assert not process.network.asked


def test_a_service_may_name_the_port_of_the_pod() -> None:
    scene, process, _ = scene_of()
    with scene.cluster.edit("services", "shop", "db-witness") as service:
        service["spec"]["ports"] = [{"port": 80, "targetPort": "http", "protocol": "TCP"}]
    annotate(scene, WITNESS, "db-witness:80")
    assert process.attempt().result == "killed"


def test_without_the_permission_for_services_the_workload_is_spared() -> None:
    scene, process, _ = scene_of()
    scene.fault(do="status", status=403, path="/services")
    assert Code.WITNESS_UNREACHABLE in codes(process.attempt())


def test_a_safe_witness_allows_nothing() -> None:
    scene, process, _ = scene_of()
    scenarios.set_pod_ready(scene.cluster, "shop", "db-1", False)
    assert process.attempt().result == "skipped"
    assert not process.network.asked


@pytest.mark.parametrize("is_agreed", [True, False])
def test_a_witness_is_spared_only_if_its_workload_agrees(is_agreed: bool) -> None:
    policy = kills(select=Select(min_age=timedelta(0), min_replicas=1, names="witness"))
    scene, process, _ = scene_of(policy)
    with scene.cluster.edit("namespaces", "", "shop") as namespace:
        namespace["metadata"]["labels"] = {"chaosd.io/enabled": "true"}
    if not is_agreed:
        annotate(scene, WITNESS, None)
    ended = process.attempt()
    assert (Code.WITNESS_POD in codes(ended)) == (ended.result == "skipped") == is_agreed


def test_slow_witnesses_leave_time_for_another_tenant() -> None:
    def crowd(cluster: Cluster) -> None:
        database(cluster)
        for number in range(40):
            scenarios.stateful_set(cluster, "noisy", f"db{number}", 2, opt_in=True)
            witness(cluster, SETS, "noisy", f"db{number}").is_silent = True
        scenarios.settle(cluster)

    scene, process, _ = scene_of(kills(select=ANY), fill=crowd)
    assert process.attempt().result == "killed"
    assert only(scene).workload == DB
    assert sum(count for name, count in process.network.asked.items() if name != DB) == 5


def test_a_witness_that_is_added_after_the_choice_stops_the_kill() -> None:
    hook = Hook("PATCH /api/v1/namespaces/chaosd/configmaps/chaosd-ledger", lambda: None, None)
    scene, process, _ = scene_of(through=hook)
    annotate(scene, WITNESS, None)
    with scene.cluster.edit("deployments.apps", "shop", "db-witness") as deployment:
        deployment["spec"]["replicas"] = 0  # its pod alone would spare db
    scene.run(10)
    hook.do = partial(annotate, scene, WITNESS, "db-witness:http")
    hook.arm(on_request=1)
    assert process.attempt().result == "refused"
    assert "was not asked" in only(scene).detail


@pytest.mark.parametrize("kind", ["crash", "freeze", "undrained reboot"])
@pytest.mark.parametrize(
    ("trouble", "why"),
    [
        (lambda script: setattr(script, "safe", False), "witnessUnsafe"),
        (lambda script: setattr(script, "synchronous", False), "no longer says"),
        (lambda script: script.lose(1), "just found lost writes"),
    ],
)
def test_a_pending_helper_is_called_off(kind: str, trouble, why: str) -> None:
    scene, attempt, script = prepared(POLICIES[kind])
    assert attempt().result == "unknown"
    scene.run(1)
    trouble(script)
    scene.run(12)
    assert not is_frozen(scene)
    scene.run(80)
    intent = only(scene)
    assert intent.result is not Result.KILLED
    assert why in intent.detail + (intent.freeze.detail if intent.freeze else "")
    assert not scene.ledger().losses


def test_a_pending_helper_is_called_off_when_the_consent_is_withdrawn() -> None:
    scene, attempt, script = prepared(POLICIES["crash"])
    script.synchronous = False
    annotate(scene, ALLOW_DATA_LOSS, "true")
    attempt()
    annotate(scene, ALLOW_DATA_LOSS, None)
    scene.run(90)
    assert only(scene).result is Result.REFUSED
    assert "dataLossNotAllowed" in only(scene).detail


@pytest.mark.parametrize(
    ("metric", "before", "after"), [("synchronous", None, False), ("safe", True, None)]
)
def test_a_metric_that_comes_or_goes_calls_a_helper_off(metric: str, before, after) -> None:
    scene, process, script = scene_of(kills(Action.CRASH))
    setattr(script, metric, before)
    assert process.attempt().result == "unknown"
    setattr(script, metric, after)
    scene.run(90)
    assert only(scene).result is Result.REFUSED


def test_a_take_whose_first_pod_was_not_safe_takes_no_other() -> None:
    hook = Hook("PATCH /api/v1/namespaces/chaosd/configmaps/chaosd-ledger", lambda: None, None)
    scene, process, script = scene_of(kills(take=Take(2)), through=hook)

    def lag() -> None:
        script.safe = False
        process.network.pause(3)

    hook.do = lag
    hook.arm(on_request=1)
    process.attempt()
    scene.run(30)
    assert not scene.victims()
