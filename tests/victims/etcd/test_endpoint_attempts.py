"""Attempts where etcd is declared by endpoints, and a kill that an earlier release left open."""

import json
from datetime import datetime, timedelta

import pytest

from chaosd.config.model import Action, BudgetMode, EtcdCluster, NodeRules, Policy, TargetKind
from chaosd.k8s.pods import INTENT_LABEL
from chaosd.ledger.ledger import Result, StepAction, Verdict
from chaosd.sandbox.cluster import Cluster
from chaosd.victims.helper import helper_name
from tests.stored import stored
from tests.support import scenarios
from tests.support.etcd import FakeEtcd, FakeMember
from tests.support.platforms import turn_into
from tests.support.scenes.scene import START, Scene, configured, only, policy
from tests.victims.etcd.lab import HELPER, static_pod

NODES = ("node-0", "node-1", "node-2")
KILL = policy(target=TargetKind.ETCD, action=Action.KILL, clusters=("main",))
REBOOT = policy(
    target=TargetKind.NODE,
    action=Action.REBOOT,
    pdb=BudgetMode.BYPASS,
    node=NodeRules(last_of_zone=True),
    hold=timedelta(0),
)


def opt_in_nodes(cluster: Cluster) -> None:
    scenarios.namespace(cluster, HELPER.namespace)
    for name in NODES:
        with cluster.edit("nodes", "", name) as node:
            node["metadata"]["labels"]["chaosd.io/enabled"] = "true"


def add_static_pods(cluster: Cluster) -> None:
    opt_in_nodes(cluster)
    for number, name in enumerate(NODES):
        static_pod(cluster, f"etcd-{name}", name, f"192.0.2.{number}")


def scene_of(
    policy_: Policy,
    hosts: tuple[str, ...] = NODES,
    *,
    static: bool = False,
    start: datetime = START,
) -> Scene:
    members = [FakeMember(f"a{n}", f"m{n}", f"https://{host}:2379") for n, host in enumerate(hosts)]
    cluster = EtcdCluster("main", tuple(member.client for member in members))
    configuration = configured(policy_, etcd=(cluster,), helper=HELPER)
    scene = Scene(configuration, add_static_pods if static else opt_in_nodes, start=start)
    scene.sandbox.etcd = FakeEtcd({member.name: member for member in members})
    return scene


@pytest.mark.parametrize(
    ("scene_policy", "hosts", "static", "action"),
    [
        (KILL, NODES, True, StepAction.CRASH),
        (REBOOT, NODES, True, StepAction.REBOOT),
        (REBOOT, ("192.0.2.1", "192.0.2.2", "192.0.2.3"), False, StepAction.REBOOT),
    ],
    ids=["static pod", "node with a static pod", "node beside etcd on other machines"],
)
def test_it_is_killed_under_the_clusters_lock_and_recovers(
    scene_policy: Policy, hosts: tuple[str, ...], static: bool, action: StepAction
) -> None:
    scene = scene_of(scene_policy, hosts, static=static)
    ended = scene.leader(without=["plan"]).attempt()
    assert ended.intent is not None, ended
    assert "Etcd/main" in ended.intent.locks
    scene.run(60)
    intent = only(scene)
    assert intent.steps[-1].action is action
    assert (intent.result, intent.verdict) == (Result.KILLED, Verdict.RECOVERED)


@pytest.mark.parametrize(("reported", "result"), [(True, Result.KILLED), (False, Result.UNCLEAR)])
def test_a_process_kill_of_format_3_settles(reported: bool, result: Result) -> None:
    """A drain that the release wrote is turned into the kill of a process on the same node."""
    document = json.loads(stored("ledger-3-draining.json"))
    (old,) = (intent for intent in document["intents"].values() if "undo" in intent)
    start = datetime.fromisoformat(old["reservedAt"]).replace(microsecond=0) + timedelta(seconds=2)
    scene = scene_of(KILL, start=start)
    scene.leader().stop()
    node = scene.cluster.get("nodes", "", "node-1") or {}
    victim = old["victim"] | {"name": "node-1", "node": "node-1", "uid": node["metadata"]["uid"]}
    victim |= {"container": "etcd:2380", "identity": node["status"]["nodeInfo"]["bootID"]}
    step = old["steps"][0] | {"victim": victim, "action": "killProcess", "state": "reserved"}
    old |= {"policy": KILL.name, "target": "etcd", "action": "kill", "workload": "Etcd/main"}
    old |= {"victim": victim, "locks": ["Etcd/main"], "steps": [step | {"settledAt": None}]}
    old |= {"helper": {"namespace": HELPER.namespace, "image": "chaosd:0.1.0"}}
    for key in ("undo", "hold", "left", "workloads"):
        del old[key]
    scene.write(json.dumps(document | {"intents": {old["id"]: old}, "outcomes": {}}))
    if reported:
        name = helper_name(old["id"])
        scenarios.pod(scene.cluster, HELPER.namespace, name, pod_labels={INTENT_LABEL: old["id"]})
        scene.settle()
        with scene.cluster.edit("pods", HELPER.namespace, name) as pod:
            pod["status"]["phase"] = "Succeeded"
            pod["status"]["containerStatuses"][0]["state"] = {"terminated": {"exitCode": 0}}
    scene.process("new", without=["timetable", "plan"])
    scene.run(60)
    assert only(scene).result is result
    assert scene.ledger().intents == {}


def test_no_helper_is_sent_for_the_etcd_inside_k3s() -> None:
    scene = scene_of(KILL)
    turn_into(scene.cluster, "k3s")
    for name in NODES:
        with scene.cluster.edit("nodes", "", name) as node:
            node["metadata"]["labels"]["node-role.kubernetes.io/etcd"] = "true"
    ended = scene.leader(without=["plan"]).attempt()
    assert ended.intent is None
    assert "inside its own process" in str(ended.reasons)
