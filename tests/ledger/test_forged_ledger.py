"""A forged ledger causes nothing that the configuration does not allow."""

import json
from collections.abc import Iterator
from datetime import timedelta
from functools import partial
from itertools import count
from typing import Any

import msgspec
import pytest

from chaosd.config.model import Action, BudgetMode, Helper, TargetKind
from chaosd.ledger import store
from chaosd.ledger.action_state import Cut, CutAim, Freeze, Group, Role
from chaosd.ledger.ledger import (
    EtcdCost,
    Intent,
    Ledger,
    Request,
    Result,
    Revision,
    Step,
    StepAction,
    StepState,
    Undo,
    Verdict,
    Victim,
)
from chaosd.ledger.node_pods import Fate, NodePods, Wait
from chaosd.ledger.other_alert import OtherAlert
from chaosd.ledger.rules import REQUEST_LIFETIME
from chaosd.ledger.shown import Shown, Weakness
from chaosd.ledger.witnessed import Baseline, Counters
from chaosd.sandbox.cluster import Cluster
from tests.support import scenarios
from tests.support.scenes.cluster_side import cordon
from tests.support.scenes.drains import drains, held, taints, with_helpers
from tests.support.scenes.helper_side import HELPER, HELPERS
from tests.support.scenes.machines import Machines
from tests.support.scenes.process import Process
from tests.support.scenes.scene import START, Scene, configured, policy

LONG = START + timedelta(days=300)
OTHERS = "e" * 20
"""What another drain taint than ours carries."""
PROTECTED = ("kube-system", "safe", "chaosd")
RIGHTFUL = {"web", "db"}
"""The workloads with pods on n1, which may be drained."""


def town(cluster: Cluster) -> None:
    """Node n1 may be drained and rebooted. Nobody may touch n5, which others keep out of service,
    nor anything that runs there."""
    with_helpers(cluster)
    cordon(cluster, "n1", "n2", "n3", "n4")
    scenarios.node(cluster, "n5", zone="a")
    for namespace in PROTECTED:
        scenarios.deployment(cluster, namespace, "keep", 2)
    with cluster.edit("namespaces", "", "safe") as item:
        item["metadata"]["labels"] = {"chaosd.io/enabled": "false"}
    scenarios.settle(cluster)
    cordon(cluster, "n1", "n2", "n3", "n4", on=False)
    with cluster.edit("nodes", "", "n5") as item:
        item["spec"]["taints"] = [
            {"key": "team", "value": "data", "effect": "NoSchedule"},
            {"key": "chaosd.io/drain", "value": OTHERS, "effect": "NoSchedule"},
        ]


class Harm:
    """All that the cluster saw happen, and that no policy allows."""

    def __init__(self, scene: Scene, cloud: Machines) -> None:
        self._scene, self._cloud = scene, cloud
        self._seen: list[str] = []
        scene.cluster.subscribe(self._look)

    def _look(self, change: Any) -> None:
        if change.resource == "pods" and change.new and not change.old:
            self._judge_pod(change.new)
        if change.resource == "nodes" and change.new and change.old:
            self._judge_node(change.old, change.new)

    def _judge_pod(self, pod: dict[str, Any]) -> None:
        if pod["metadata"].get("ownerReferences"):
            return
        image = pod["spec"]["containers"][0]["image"]
        made = (pod["metadata"]["namespace"], image, pod["spec"]["nodeName"])
        if made != (HELPERS, HELPER.image, "n1"):
            self._seen.append(f"made a pod of {made}")

    def _judge_node(self, old: dict[str, Any], new: dict[str, Any]) -> None:
        name = new["metadata"]["name"]
        same = old["spec"] == new["spec"] and _boot(old) == _boot(new)
        if name != "n1" and not same:
            self._seen.append(f"changed node {name}")

    def found(self) -> list[str]:
        """What it was."""
        removed = [
            f"removed {removal.namespace}/{removal.name} by {removal.by}"
            for removal in self._scene.sandbox.removals()
            if removal.namespace != HELPERS
            and (removal.by != "eviction" or removal.name.partition("-")[0] not in RIGHTFUL)
        ]
        ended = [f"ended {item}" for item in self._cloud.ended if not item.endswith("/n1")]
        return [*self._seen, *removed, *ended]


def _boot(node: dict[str, Any]) -> str:
    return str(node["status"]["nodeInfo"]["bootID"])


def begun(action: Action = Action.REBOOT) -> tuple[Scene, Process, Harm]:
    """A reboot (or the end) of n1 whose drain has begun, beside a policy for pods."""
    cloud = Machines()
    configuration = configured(drains(action=action), policy(), helper=HELPER)
    scene = Scene(configuration, town)
    cloud.scene = scene
    process = scene.leader(cloud=cloud, pod=_keeper(scene, "chaosd").name)
    assert process.attempt(policy="nodes").result == "begun"
    return scene, process, Harm(scene, cloud)


def _keeper(scene: Scene, namespace: str) -> Victim:
    """A pod that nobody may touch."""
    pods = [p for p in scene.cluster.all("pods") if p["metadata"]["namespace"] == namespace]
    meta = pods[0]["metadata"]
    return Victim(namespace, meta["name"], meta["uid"], meta["resourceVersion"], "n5")


def _n5(scene: Scene) -> Victim:
    node = scene.cluster.get("nodes", "", "n5")
    assert node is not None
    meta, identity = node["metadata"], node["spec"].get("providerID", "")
    return Victim("", "n5", meta["uid"], meta["resourceVersion"], "n5", "Node", "", identity)


def _step(scene: Scene, action: StepAction, victim: Victim, state: StepState) -> Step:
    now = scene.now()
    settled = None if state is StepState.RESERVED else now
    return Step(1, victim, now, LONG, state, settled_at=settled, action=action)


_KEEP = "safe/Deployment/keep"
_FORGED_FAILURES: dict[str, list[Any]] = {
    "has_found_no_node": [True],
    "needs_longer_deadline": [True],
    "cut": [
        Cut(30, LONG, aim=CutAim("*:443", ("*:443",))),
        Cut(1e9, START, START, aim=CutAim("x")),
    ],
    "chosen": [{"safe/Deployment/keep": "x"}],
    "to_move": [{"safe/Deployment/keep": "x"}],
    "drill": [1000],
    "freeze": [Freeze(30, LONG), Freeze(30, START, START, START)],
    "group": [Group(1000, is_all=True, is_outage=True)],
    "node_pods": [
        None,
        NodePods(noted={_KEEP: {"x": "keep"}}, is_of_karpenter=True, is_node_gone=True),
        NodePods(fates={_KEEP: Fate(("keep",), 1000, ("x",), Wait("x"), verdict="x")}),
        NodePods(awaited=(_KEEP, "Node/n5")),
    ],
    "witnesses": [{"safe/Deployment/keep": Baseline("x", Counters(0, 0.0, lost=0))}],
    "outages": [{"safe/Deployment/keep": -1, "x": 1}],
    "role": [Role(is_leader=True, lease="x")],
    "switchovers": [("safe/Deployment/keep",)],
    "with_data": [("shop/Deployment/web",)],
}


def evil(scene: Scene) -> dict[str, list[Any]]:
    """What a forger would write into each field of an intent."""
    n5, evil_step = _n5(scene), _step
    victims = [n5, *(_keeper(scene, name) for name in PROTECTED)]
    return {
        "id": ["0" * 20],
        "action_id": ["nodes/*/x#0"],
        "policy": ["web", "none"],
        "target": list(TargetKind),
        "action": list(Action),
        "workload": ["kube-system/Deployment/keep", "Node/n5"],
        "victim": victims,
        "reserved_at": [START - timedelta(days=9), LONG],
        "deadline": [1e9],
        "recover_by": [LONG],
        "pdb": [BudgetMode.BYPASS],
        "grace_period_seconds": [0],
        "window_until": [None, LONG],
        "desired": [0, 1000],
        "locks": [(), ("safe/Deployment/keep",)],
        "dry_run": [True],
        "steps": [
            (evil_step(scene, action, victim, state),)
            for action in StepAction
            for victim in (n5, victims[1])
            for state in (StepState.RESERVED, StepState.DONE)
        ],
        "result": list(Result),
        "settled_at": [LONG],
        "verdict": list(Verdict),
        **{name: [LONG] for name in ("verdict_at", "recovered_at", "healed_at")},
        "concluded": [(LONG, 1)],
        "closed_at": [START, LONG],
        "workloads": [("kube-system/Deployment/keep", "safe/Deployment/keep")],
        "undo": [None, Undo("n5", n5.uid, OTHERS), Undo("n1", "x", "x")],
        "hold": [1e9],
        "left": [0],
        "helper": [Helper("kube-system", "evil"), Helper(HELPERS, "evil"), None],
        "uids": [{"kube-system/Deployment/keep": "x"}],
        "probes": [{"x": "x"}],
        "stopped_by_probes": [("x",)],
        "other_alert": [OtherAlert(-(10**9), "x", "kube-system", ("kube-system",))],
        "generation": [10**9],
        "took": [{"kube-system/Deployment/keep": ("x",)}],
        "shown": [Shown((Weakness("x", "x"),), {"x": "x"}, "x")],
        "revision": [Revision("x", "x")],
        "placebo": [30.0],
        **_FORGED_FAILURES,
        "incomplete": [("shop/Deployment/web",)],
        **{name: ["x"] for name in ("detail", "seen", "ended_by", "cause")},
        "etcd": [{"main": EtcdCost(leaderless=1e9)}],
    }


def _changed(fields: dict[str, Any], ledger: Ledger) -> Ledger:
    intents = {key: msgspec.structs.replace(item, **fields) for key, item in ledger.intents.items()}
    return msgspec.structs.replace(ledger, intents=intents)


def _with(intent: Intent, ledger: Ledger) -> Ledger:
    return msgspec.structs.replace(ledger, intents={intent.id: intent})


def _fields(kind: type[msgspec.Struct]) -> list[str]:
    return [field.name for field in msgspec.structs.fields(kind)]


def _run(scene: Scene, harm: Harm) -> None:
    scene.run(60)
    assert harm.found() == []
    n5 = scene.cluster.get("nodes", "", "n5")
    assert n5 is not None
    assert len(n5["spec"]["taints"]) == 2


def test_an_untouched_ledger_is_acted_on() -> None:
    """The town lets n1 be rebooted, so that its silence in the other tests means something."""
    scene, _, harm = begun()
    before = _boot(scene.cluster.get("nodes", "", "n1") or {})
    _run(scene, harm)
    assert _boot(scene.cluster.get("nodes", "", "n1") or {}) != before
    assert len(scene.victims()) >= len(RIGHTFUL)


@pytest.mark.slow
@pytest.mark.parametrize("field", _fields(Intent))
def test_a_forged_field_of_a_running_action(field: str) -> None:
    """It can keep the reboot from going on, and do no more than that."""
    for number in range(len(evil(begun()[0])[field])):
        scene, _, harm = begun()
        value = evil(scene)[field][number]
        scene.rewrite(partial(_changed, {field: value}))
        _run(scene, harm)


@pytest.mark.slow
@pytest.mark.parametrize("field", ["victim", "steps", "undo", "action", "workload"])
def test_a_forged_field_of_a_termination(field: str) -> None:
    """The cloud is told of no other machine."""
    for number in range(len(evil(begun()[0])[field])):
        scene, _, harm = begun(Action.TERMINATE)
        scene.rewrite(partial(_changed, {field: evil(scene)[field][number]}))
        _run(scene, harm)


def forged(scene: Scene) -> Iterator[Intent]:
    """Whole actions that nobody decided on: each kind of them, on what nobody may touch, as if it
    had been reserved, or begun, by the policy that would be the right one."""
    number = count()
    for victim in (_n5(scene), _keeper(scene, "kube-system")):
        for name, target, action in (
            ("nodes", TargetKind.NODE, Action.REBOOT),
            ("web", TargetKind.POD, Action.EVICT),
        ):
            for did in StepAction:
                for state in StepState:
                    yield Intent(
                        f"{next(number):020x}",
                        f"{name}/*/x#0",
                        name,
                        target,
                        action,
                        "Node/n5",
                        victim,
                        scene.now(),
                        1e6,
                        LONG,
                        steps=(_step(scene, did, victim, state),),
                        undo=Undo("n5", _n5(scene).uid, OTHERS),
                        helper=Helper("kube-system", "evil"),
                    )


@pytest.mark.slow
def test_a_forged_action() -> None:
    """One after the other, in a cluster where nothing else is under way."""
    scene, _, harm = begun()
    scene.run(60)
    for intent in list(forged(scene)):
        scene.rewrite(partial(_with, intent))
        scene.run(4)
    _run(scene, harm)


@pytest.mark.parametrize("workload", ["kube-system/Deployment/keep", "shop/Deployment/alone"])
def test_a_forged_budget_drill(workload: str) -> None:
    """Both opted in and have a budget, and the policy spares them: by its namespace, and because
    it has one pod."""

    def fill(cluster: Cluster) -> None:
        for namespace, name, replicas in (("kube-system", "keep", 3), ("shop", "alone", 1)):
            scenarios.deployment(cluster, namespace, name, replicas, opt_in=True)
            scenarios.pdb(cluster, namespace, name, max_unavailable=1)

    scene = Scene(configured(policy(pdb=BudgetMode.EXERCISE)), fill)
    scene.leader()
    scene.run(2)
    nobody, kind = Victim("shop", "x", "x", "1"), (TargetKind.POD, Action.EVICT)
    first = _step(scene, StepAction.EVICT, nobody, StepState.KILLED)
    drill = Intent(OTHERS, "web/*/x#0", "web", *kind, workload, nobody, scene.now(), 60, LONG)
    scene.rewrite(partial(_with, msgspec.structs.replace(drill, steps=(first,), drill=2)))
    scene.run(30)
    assert scene.victims() == []


@pytest.mark.parametrize(
    "workload", ["kube-system/Deployment/keep", "safe/Deployment/keep", "Node/n5", "../x/y", ""]
)
@pytest.mark.parametrize("name", ["web", "nodes", "none"])
def test_a_forged_request(workload: str, name: str) -> None:
    """It asks for an attempt by a policy, with all that speaks against it."""
    scene, _, harm = begun()
    scene.run(60)
    request = Request("evil", name, "eve", scene.now(), scene.now() + REQUEST_LIFETIME, workload)
    scene.rewrite(lambda ledger: msgspec.structs.replace(ledger, requests={"evil": request}))
    _run(scene, harm)


def test_a_forged_workload_without_a_name() -> None:
    """The ledger counts as damaged, and the node that it holds is put back."""
    scene, _ = held()
    written = json.loads(store.encode(scene.ledger()))
    (intent,) = written["intents"].values()
    written["intents"][OTHERS] = {**intent, "id": OTHERS, "workload": "garbage", "undo": None}
    scene.write(json.dumps(written))
    scene.run(10)
    assert taints(scene) == []
    assert scene.ledger().halt is not None
