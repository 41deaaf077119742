"""What holds for every kind of victim that a plug-in adds.

It is shown with the example of docs/victims.md. ``VICTIMS=outage:Outage`` runs the same tests
on another class whose workloads are changed and changed back.
"""

import dataclasses
import importlib
import os
import sys
from collections.abc import Callable
from datetime import timedelta
from functools import partial
from pathlib import Path
from types import ModuleType
from typing import Any

import pytest
from msgspec.structs import replace

from chaosd.api_client.cluster import ClusterClient
from chaosd.api_client.documents import history_documents
from chaosd.config.model import Action, Configuration, Select, TargetKind
from chaosd.daemon.explain import Explainer, Explanation, explain
from chaosd.history.records import Piece
from chaosd.k8s.selector import Selector
from chaosd.kill.halt import put_back
from chaosd.ledger.ledger import Ledger, Verdict
from chaosd.loading.kinds import guard_plugin
from chaosd.outputs.pages.page import text
from chaosd.reasons import Code
from chaosd.sandbox.cluster import Cluster
from chaosd.victims.changes import ChangedWorkloads
from tests.evidence import kills
from tests.support import scenarios
from tests.support.scenes import troubles as on
from tests.support.scenes.cluster_side import NAMESPACE, connection
from tests.support.scenes.etcd_scene import MAIN, data
from tests.support.scenes.process import Process
from tests.support.scenes.scene import Scene, codes, configured, only, policy
from tests.victims.example_plugin import checked, shown

NAME = TargetKind("tests.example.com/workload")
type Fill = Callable[[Cluster], None]


def brought() -> type[ChangedWorkloads]:
    """The class that is tested."""
    module, _, name = os.environ.get("VICTIMS", "").partition(":")
    if module:
        result: type[ChangedWorkloads] = getattr(importlib.import_module(module), name)
        return result
    example = ModuleType("outage")
    sys.modules["outage"] = example  # dataclasses look there
    exec(shown("python"), example.__dict__)
    kind: type[ChangedWorkloads] = example.Outage
    return kind


KIND = brought()


def struck(**fields: Any) -> Configuration:
    """A configuration whose only policy kills victims of that kind, for five minutes."""
    usual: dict[str, Any] = {
        "target": NAME,
        "action": Action(KIND.actions[0]),
        "options": KIND.options and KIND.options(),
        "hold": timedelta(minutes=5),
        "deadline": timedelta(minutes=15),
    }
    return configured(policy(**{**usual, **fields}))


def installed(process: Process, kind: type[ChangedWorkloads] = KIND) -> Process:
    """The process, with the package that brings the kind."""
    targets: Any = process.context.targets
    targets[NAME] = guard_plugin(kind(ClusterClient(process.connection.api), ""))
    return process


def spec(scene: Scene) -> Any:
    """What shop/web wants to be."""
    answer = scene.cluster.get("deployments.apps", "shop", "web")
    assert answer is not None
    return answer["spec"]


@pytest.mark.parametrize("action", [KIND.actions[0], "cut"])  # which a later release built in
def test_a_workload_is_killed_and_put_back(action: str) -> None:
    """It is held for as long as the policy says, and then as it was; recovered is what serves."""
    scene = Scene(struck(action=Action(action)), fill=on.web(3, opt_in=True))
    before = spec(scene)
    ended = installed(scene.leader()).attempt()
    assert (ended.result, codes(ended)) == ("killed", set())
    scene.run(290)
    assert spec(scene) != before
    assert not only(scene).verdict
    scene.run(60)
    assert spec(scene) == before
    assert (only(scene).verdict, only(scene).fault) == (Verdict.RECOVERED, None)


def covered(cluster: Cluster) -> None:
    """A budget lets one pod go, not all."""
    on.web(3, opt_in=True)(cluster)
    scenarios.pdb(cluster, "shop", "web", min_available=2)


@pytest.mark.parametrize(
    ("fill", "code"),
    [
        (on.web(3), Code.NO_CANDIDATE),
        (on.web(3, opt_in=False), Code.NO_CANDIDATE),
        (covered, Code.DISRUPTION_BUDGET),
        (on.web(3, opt_in=True, image="etcd:3.6"), Code.LOOKS_LIKE_ETCD),
    ],
)
def test_a_protected_workload_is_not_killed(fill: Fill, code: Code) -> None:
    """What protects pods protects the workload that would lose all of them."""
    scene = Scene(struck(), fill=fill)
    before = spec(scene)
    assert code in codes(installed(scene.leader()).attempt())
    assert spec(scene) == before


def label_a_node(scene: Scene, labels: dict[str, str]) -> None:
    """Label the node of one pod of shop/web."""
    name = scene.cluster.all("pods", "shop")[0]["spec"]["nodeName"]
    with scene.cluster.edit("nodes", "", name) as node:
        node["metadata"]["labels"].update(labels)


@pytest.mark.parametrize(
    ("labels", "code"),
    [({"chaosd.io/enabled": "false"}, Code.VETOED), ({"pool": "db"}, Code.NODE_NOT_SELECTED)],
)
def test_the_node_of_one_pod_spares_the_workload(labels: dict[str, str], code: Code) -> None:
    """That pod would go with the others."""
    select = Select(min_age=timedelta(0), nodes=Selector.parse("pool!=db"))
    scene = Scene(struck(select=select), fill=on.web(3, opt_in=True))
    label_a_node(scene, labels)
    before = spec(scene)
    assert code in codes(installed(scene.leader()).attempt())
    assert spec(scene) == before


@pytest.mark.parametrize("vetoes", ["node", "workload"])
def test_a_veto_at_the_last_moment(vetoes: str) -> None:
    """It comes just before the workload is read for the patch."""
    scene = Scene(struck(), fill=on.web(3, opt_in=True))

    class Late:
        def __init__(self, transport: Any) -> None:
            self.transport = transport

        def send(self, method: str, path: str, *args: Any) -> Any:
            if "/deployments/web" in path and scene.ledger().intents:
                if vetoes == "node":
                    label_a_node(scene, {"chaosd.io/enabled": "false"})
                else:
                    with scene.cluster.edit("deployments.apps", "shop", "web") as item:
                        item["metadata"]["labels"]["chaosd.io/enabled"] = "false"
            return self.transport.send(method, path, *args)

    before = spec(scene)
    assert installed(scene.leader(through=Late)).attempt().result == "refused"
    assert spec(scene) == before


def test_the_guard_of_etcd_is_asked() -> None:
    """A declared cluster would lose its quorum."""
    select = Select(min_age=timedelta(0), kinds=("StatefulSet",))
    configuration = dataclasses.replace(struck(select=select), etcd=(MAIN,))
    scene = Scene(configuration, fill=data)
    ended = installed(scene.leader()).attempt()
    assert any(code.startswith("etcd") for code in codes(ended))


@pytest.mark.parametrize("trouble", [on.halted, on.paused])
def test_it_is_put_back_at_once_when_it_is_called_off(trouble: Callable[..., object]) -> None:
    """A halt doesn't wait for the end of the hold."""
    scene = Scene(struck(), fill=on.web(3, opt_in=True))
    before, process = spec(scene), installed(scene.leader())
    process.attempt()
    trouble(scene, process)
    scene.run(10)
    assert spec(scene) == before


@pytest.mark.parametrize("when", ["before", "after"])
def test_a_lost_answer(when: str) -> None:
    """It is known what happened, and it happened once at most."""
    scene = Scene(struck(), fill=on.web(3, opt_in=True))
    before, process = spec(scene), installed(scene.leader())
    scene.fault(do="lost", when=when, verbs=("patch",), path="/deployments/web$", count=1)
    ended = process.attempt()
    assert (ended.result, spec(scene) == before) == (
        ("failed", True) if when == "before" else ("killed", False)
    )
    scene.run(400)
    workload = scene.cluster.get("deployments.apps", "shop", "web") or {}
    revision = {"deployment.kubernetes.io/revision": "1"}  # the controller's own
    assert (spec(scene), workload["metadata"]["annotations"]) == (before, revision)


def test_a_kill_under_way_is_fenced_before_it_is_undone() -> None:
    """Whoever undoes it without a leader waits until no late change can come."""
    scene = Scene(struck(), fill=on.web(3, opt_in=True))
    process = installed(scene.leader())
    scene.fault(do="lost", when="before", verbs=("patch",), path="/deployments/web$")
    process.attempt()
    process.die()
    scene.sandbox.api.faults.clear()
    targets, intents = process.context.targets, [only(scene).id]
    undo = partial(put_back, scene.store(), scene.clock, targets, "ann", intents)
    undo()
    scene.clock.advance(timedelta(seconds=10))
    assert [why.rpartition(" may ")[2] for why in undo().values()] == ["still be pending"]
    scene.clock.advance(timedelta(seconds=30))
    assert (undo(), only(scene).unsettled) == ({}, None)


class Twice:
    """A gateway that sends changes of Deployments twice, and passes on the second answer."""

    def __init__(self, transport: Any) -> None:
        self.transport = transport

    def send(self, method: str, path: str, *args: Any) -> Any:
        if (method, path.rpartition("/")[2]) == ("PATCH", "web"):
            self.transport.send(method, path, *args)
        return self.transport.send(method, path, *args)


def test_a_change_that_was_sent_twice() -> None:
    """The second one is refused, and yet it happened."""
    scene = Scene(struck(), fill=on.web(3, opt_in=True))
    before = spec(scene)
    assert installed(scene.leader(through=Twice)).attempt().result == "killed"
    assert spec(scene) != before


def test_the_next_leader_puts_it_back() -> None:
    """All that is needed for that is in the cluster."""
    scene = Scene(struck(), fill=on.web(3, opt_in=True))
    before, process = spec(scene), installed(scene.leader())
    process.attempt()
    process.die()
    installed(scene.process("b"))
    scene.run(400)
    assert spec(scene) == before
    assert only(scene).verdict is Verdict.RECOVERED


def test_a_dry_run_touches_nothing() -> None:
    """It only says what it would have done."""
    scene = Scene(struck(dry_run=True), fill=on.web(3, opt_in=True))
    before, process = spec(scene), installed(scene.leader())
    scene.writes()
    assert process.attempt().result == "dryRun"
    scene.run(60)
    assert not any("/deployments/" in write for write in scene.writes())
    assert spec(scene) == before


def test_concurrent_changes_are_kept() -> None:
    """Whoever scales it up doesn't wait for chaosd."""
    scene = Scene(struck(), fill=on.web(3, opt_in=True))
    installed(scene.leader()).attempt()
    with scene.cluster.edit("deployments.apps", "shop", "web") as item:
        item["spec"]["replicas"] = 5
    scene.run(400)
    assert spec(scene)["replicas"] == 5


@pytest.mark.parametrize("mark", ["x" * 100_000, '{"before":{"a":' + "[" * 100_000], ids=len)
def test_an_owner_who_edits_the_mark_blocks_only_that_workload(mark: str) -> None:
    """The action ends, and the workload is spared while it has the annotation."""
    scene = Scene(struck(cooldown=timedelta(0)), fill=on.web(3, opt_in=True))
    process = installed(scene.leader())
    process.attempt()
    with scene.cluster.edit("deployments.apps", "shop", "web") as item:
        item["metadata"]["annotations"]["chaosd.io/struck"] = mark
        item["spec"]["replicas"] = 3
    scene.run(400)
    assert only(scene).verdict
    assert not process.tape.failures
    (reason,) = (reason for reason in process.attempt().reasons if reason.code is Code.LOCKED)
    assert len(reason.detail) < 300


def edit_mark(scene: Scene, old: str, new: str) -> None:
    """Change the number of replicas that the mark has saved."""
    with scene.cluster.edit("deployments.apps", "shop", "web") as item:
        annotations = item["metadata"]["annotations"]
        mark = annotations["chaosd.io/struck"]
        assert f'"replicas":{old}' in mark
        annotations["chaosd.io/struck"] = mark.replace(f'"replicas":{old}', f'"replicas":{new}')


def test_a_field_that_the_owner_adds_to_the_mark_is_not_written() -> None:
    scene = Scene(struck(), fill=on.web(3, opt_in=True))
    installed(scene.leader()).attempt()
    edit_mark(scene, "3", '3,"paused":true')
    edit_mark(scene, "0", '0,"paused":null')
    scene.run(400)
    assert (spec(scene)["replicas"], spec(scene).get("paused")) == (3, None)


def test_a_deeply_nested_value_in_the_mark_ends_the_action() -> None:
    """Python can decode it, and chaosd would send it back for ever."""
    scene = Scene(struck(), fill=on.web(3, opt_in=True))
    process = installed(scene.leader())
    process.attempt()
    edit_mark(scene, "3", "[" * 9_000 + "]" * 9_000)
    scene.run(400)
    assert only(scene).verdict
    assert not process.tape.failures


def test_a_refused_change_back_gets_a_result_and_is_tried_again() -> None:
    """A webhook may refuse it for a while, so chaosd must not give up."""
    scene = Scene(struck(), fill=on.web(3, opt_in=True))
    process = installed(scene.leader())
    process.attempt()
    edit_mark(scene, "3", '"many"')
    scene.run(1_000)
    assert (only(scene).verdict, only(scene).owes_undo) == (Verdict.NOT_RECOVERED, True)
    assert not process.tape.failures
    edit_mark(scene, '"many"', "3")
    scene.run(120)
    assert (spec(scene)["replicas"], only(scene).owes_undo) == (3, False)


def test_without_the_package_nothing_is_killed() -> None:
    """Nobody can tell what became of an open action, and the reason names what is missing."""
    scene = Scene(struck(), fill=on.web(3, opt_in=True))
    installed(scene.leader()).attempt()
    scene.processes[0].die()
    other = scene.process("b")
    scene.run(30)
    scene.file.write(configured(), "pods")
    other.step("reload")
    (reason,) = (reason for reason in other.attempt().reasons if reason.code is Code.NOT_INSTALLED)
    assert f"no installed package provides {NAME}" in reason.detail


@pytest.mark.realtime
def test_the_documented_configuration_is_valid(tmp_path: Path) -> None:
    """Its own keys are checked like all others."""
    text = shown("yaml", "policies:")
    assert "is valid" in checked(tmp_path, text)
    wrong = text.replace("left: 0", "lest: 0").replace("hold: 3m", "hold: 3m\n    member: any")
    assert "policies[0].options.lest: unknown key 'lest': write left" in checked(tmp_path, wrong)
    other = text.replace("stop", "halt")
    assert "policies[0].action: halt doesn't work" in checked(tmp_path, other)


def test_its_permissions_are_asked_for() -> None:
    """The chart doesn't grant what other packages need."""
    scene = Scene(struck(), fill=on.web(3, opt_in=True))
    known = connection(scene.sandbox, scene.clock)
    targets: Any = known.targets
    targets[NAME] = KIND(ClusterClient(known.api), "")
    result = known.needs(struck())
    assert any("patch" in need.verbs for need in result if need.resource == "deployments.apps")


def test_explain_names_the_failure_of_another_workload_that_it_would_hit() -> None:
    other = "shop/Deployment/till"

    class Wider(KIND):  # type: ignore[misc,valid-type]
        def examine(self, scope: Any, candidate: Any) -> Any:
            examined = super().examine(scope, candidate)
            return replace(examined, impact=replace(examined.impact, workloads=(on.WEB, other)))

    configuration = struck(action=Action.EVICT, spare_failed=True)
    scene = Scene(configuration, fill=on.web(3, opt_in=True))
    connected = connection(scene.sandbox, scene.clock)
    targets: Any = connected.targets
    targets[NAME] = guard_plugin(Wider(ClusterClient(connected.api), ""))
    failed = replace(kills.checked(2, kills.DOWN), at=scene.now() - timedelta(days=2))
    line = Piece(0).plus([failed]).lines[0].replace(on.WEB, other)
    history_documents(connected.api, NAMESPACE)[0].create(Piece(0, (line,)).encode(), {})
    answer = explain(on.WEB, connected, configuration, Ledger(), {"web": ()}, {})
    assert [it.code for it in answer.policies[0].workloads[0].reasons] == [Code.NOT_SURVIVED]


def test_it_is_explained() -> None:
    """As all others: what may be killed, and why not."""
    scene = Scene(struck(), fill=on.web(3, opt_in=True))
    process = installed(scene.leader())
    targets, ledger = process.context.targets, scene.ledger()
    explainer = Explainer(struck(), targets, (), ledger, {"web": ()}, scene.clock)
    result = Explanation(None, tuple(explainer.everything()))
    output = text("explain.txt", scene.now(), "UTC", {"explanation": result, "etcd": ()})
    assert "1 workload checked: 1 is eligible" in output
    assert "shop/Deployment/web" in output


class Broken(KIND):  # type: ignore[misc, valid-type]
    """Its author made an error."""

    def change(self, workload: Any, policy: Any) -> Any:
        return workload["nothing"]

    def rights(self, policy: Any) -> Any:
        return policy.nothing


def test_an_error_in_a_package_stops_nothing_else() -> None:
    """It is a reason, like an API server that doesn't answer."""
    scene = Scene(struck(), fill=on.web(3, opt_in=True))
    ended = installed(scene.leader(), Broken).attempt()
    assert ended.result == "skipped"
    assert "plug-in error in Broken.examine: KeyError: 'nothing'" in str(ended.reasons)


class Forgetful(KIND):  # type: ignore[misc, valid-type]
    """Its author forgot to return something."""

    def recovered(self, intent: Any, now: Any) -> Any:
        pass


def test_a_method_that_returns_none() -> None:
    """It is told, and everything else that is under way is followed anyway."""
    scene = Scene(struck(), fill=on.web(3, opt_in=True))
    process = installed(scene.leader(), Forgetful)
    process.attempt()
    scene.run(400)
    assert any(
        "plug-in error in Forgetful.recovered" in failure for failure in process.tape.failures
    )


def test_a_class_that_cannot_be_instantiated(tmp_path: Path) -> None:
    """It counts as one that isn't installed."""
    about = tmp_path / "broken-1.0.dist-info"
    about.mkdir()
    (about / "METADATA").write_text("Metadata-Version: 2.1\nName: broken\nVersion: 1.0\n")
    (about / "entry_points.txt").write_text("[chaosd.victims]\nexample.com/broken = builtins:int\n")
    sys.path.append(str(tmp_path))
    try:
        assert Scene().leader().context.targets[TargetKind("example.com/broken")].absent
    finally:
        sys.path.remove(str(tmp_path))


def test_an_error_in_its_permissions_does_not_stop_the_daemon_from_starting() -> None:
    """All others are asked for."""
    scene = Scene(struck(), fill=on.web(3, opt_in=True))
    known = connection(scene.sandbox, scene.clock)
    targets: Any = known.targets
    targets[NAME] = guard_plugin(Broken(ClusterClient(known.api), ""))
    assert "leases.coordination.k8s.io" in {need.resource for need in known.needs(struck())}


@pytest.mark.parametrize("annotations", [{}, {"chaosd.io/witness": "db-witness"}])
def test_it_does_not_erase_a_store_without_a_claim(annotations) -> None:
    def fill(cluster: Cluster) -> None:
        redis = {"image": "redis:8"}
        scenarios.stateful_set(cluster, "shop", "db", 3, opt_in=True, container=redis)
        with cluster.edit("statefulsets.apps", "shop", "db") as item:
            item["metadata"].setdefault("annotations", {}).update(annotations)
        scenarios.settle(cluster)

    scene = Scene(struck(), fill=fill)
    before = [pod["metadata"]["uid"] for pod in scene.cluster.all("pods")]
    ending = installed(scene.leader()).attempt()
    scene.run(60)
    assert "allow-data-loss" in str(ending.reasons)
    assert "witness" not in str(ending.reasons)
    assert [pod["metadata"]["uid"] for pod in scene.cluster.all("pods")] == before


def test_only_what_a_plugin_lists_is_drawn() -> None:
    """It may list fewer workloads than the class that it inherits from."""

    def candidates(self: ChangedWorkloads, scope: Any, named: Any) -> Any:
        return KIND.candidates(self, scope, named) if named else ()

    choosy = type("Choosy", (KIND,), {"candidates": candidates})
    scene = Scene(struck(), fill=on.web(3, opt_in=True))
    assert installed(scene.leader(), choosy).attempt().result == "skipped"
