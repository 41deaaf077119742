"""Taints that the ledger doesn't know: the leader removes its own, and shows the others."""

import json
from collections.abc import Callable
from datetime import timedelta
from typing import Any

import pytest
from msgspec.structs import replace

from chaosd.api_client.cluster import ClusterClient
from chaosd.config.model import Action, Configuration
from chaosd.interfaces import Loaded
from chaosd.k8s.drain_mark import DRAIN_MARK
from chaosd.kill.stray_taints import StrayWatch, find_strays, remove_stray
from chaosd.ledger.ledger import Ledger
from chaosd.ledger.store import encode
from chaosd.outputs.status import Phase
from chaosd.victims.node.mark import drain_mark
from tests.support.scenes import partial_drains
from tests.support.scenes import troubles as on
from tests.support.scenes.cluster_side import NAMESPACE, connection
from tests.support.scenes.drains import begun, drains, held, reboots, taints, with_helpers
from tests.support.scenes.process import Hook, Process
from tests.support.scenes.scene import Scene, configured, only
from tests.support.tables import named_rows


def reads(scene: Scene) -> ClusterClient:
    return ClusterClient(connection(scene.sandbox, scene.clock).api)


def stray(scene: Scene, node: str, value: str) -> None:
    """A taint that a chaosd of another ledger left."""
    with scene.cluster.edit("nodes", "", node) as item:
        taint = {"key": "chaosd.io/drain", "value": value, "effect": "NoSchedule"}
        other = {"key": "team", "value": "a", "effect": "NoSchedule"}
        item["spec"]["taints"] = [*item["spec"].get("taints", ()), other, taint]


def test_strays_are_seen_by_the_daemon() -> None:
    """They count as held nodes, so that the page, the metrics and their alert show them; not the
    node of a drain under way, and no more once the taint is gone."""
    scene, process = held()
    stray(scene, "n2", "lost")
    watch = StrayWatch(process.context, reads(scene), NAMESPACE)
    watch.step()
    process.step("observe")
    _, lost = process.tape.last_status.nodes_held
    assert (lost.policy, lost.since) == ("", scene.now())
    (result,) = process.context.preflight.strays
    assert (result.node, f"chaosd undo {result.node}") == ("n2", "chaosd undo n2")
    remove_stray(reads(scene), "n2", "lost")
    scene.run(31)
    watch.step()
    assert process.context.preflight.strays == ()


@pytest.mark.parametrize(("configuration", "looks"), [(configured(), 1), (configured(drains()), 3)])
def test_nodes_are_read_again_only_where_chaosd_taints_any(
    configuration: Configuration, looks: int
) -> None:
    """All nodes of a large cluster are over 100 MiB."""
    scene = Scene(configuration)
    watch = StrayWatch(scene.leader(without=("plan",)).context, reads(scene), NAMESPACE)
    for _ in range(3):
        watch.step()
        scene.run(31)
    assert [request.path for request in scene.asked()].count("/api/v1/nodes") == looks


def test_a_stray_that_is_gone_meanwhile_is_fine() -> None:
    """Somebody else removed it, or the node."""
    scene, _ = begun()
    stray(scene, "n2", "lost")
    (result,) = find_strays(reads(scene), scene.store(), NAMESPACE, scene.now())
    assert remove_stray(reads(scene), result.node, result.value) is None
    assert remove_stray(reads(scene), result.node, result.value) is None


def test_a_node_that_changes_meanwhile_is_read_again() -> None:
    """Somebody labels it between the check and the removal."""
    scene, _ = begun()
    stray(scene, "n2", "lost")

    def label() -> None:
        with scene.cluster.edit("nodes", "", "n2") as item:
            item["metadata"]["labels"]["touched"] = "yes"

    hook = Hook("PATCH /api/v1/nodes/n2", label)
    nodes = ClusterClient(connection(scene.sandbox, scene.clock, hook).api)
    assert remove_stray(nodes, "n2", "lost") is None
    assert (taints(scene, "n2"), hook.left) == ([], 0)


def mark_of(scene: Scene, node: str = "n1") -> Any:
    item = scene.cluster.get("nodes", "", node)
    assert item is not None
    return json.loads(item["metadata"].get("annotations", {}).get(DRAIN_MARK, "null"))


def mark(scene: Scene, node: str, text: str | None = None, **fields: str) -> None:
    text = json.dumps({"namespace": NAMESPACE, "intent": "lost"} | fields) if text is None else text
    with scene.cluster.edit("nodes", "", node) as item:
        item["metadata"].setdefault("annotations", {})[DRAIN_MARK] = text


def successor(scene: Scene) -> Process:
    process = scene.process("b")
    process.add_preflight()
    return process


def node_lists(scene: Scene) -> int:
    return [request.path for request in scene.asked()].count("/api/v1/nodes")


def test_a_drain_marks_its_node_for_as_long_as_the_taint_lasts() -> None:
    scene, _ = held()
    assert mark_of(scene) == {"namespace": NAMESPACE, "intent": only(scene).id}
    assert scene.writes().count("patch /api/v1/nodes/n1") == 1
    scene.run(40)
    assert (taints(scene), mark_of(scene)) == ([], None)


def test_the_mark_goes_although_a_person_has_removed_the_taint() -> None:
    scene, _ = held()
    with scene.cluster.edit("nodes", "", "n1") as item:
        del item["spec"]["taints"]
    scene.run(5)
    assert mark_of(scene) is None


def test_a_dry_run_marks_nothing() -> None:
    scene, process = begun(configuration=configured(drains(dry_run=True)))
    assert process.attempt(policy="nodes").result == "dryRun"
    process.add_preflight()
    scene.run(40)
    assert [write for write in scene.writes() if "/nodes" in write] == []


LOSSES: dict[str, Callable[[Scene, Process], None]] = {
    "deleted": on.ledger_deleted,
    "emptied": lambda scene, _: scene.write(""),
    "damaged": on.ledger_damaged,
    "replaced by an older copy": lambda scene, _: scene.write(encode(Ledger(revision=1))),
}


@pytest.mark.parametrize("is_restarted", [False, True], ids=["running", "restarted"])
@pytest.mark.parametrize("loss", LOSSES)
def test_a_node_is_returned_although_its_ledger_is_lost(loss: str, is_restarted: bool) -> None:
    scene, process = held()
    process.add_preflight()
    scene.run(1)
    if is_restarted:
        process.stop()
        successor(scene)
    LOSSES[loss](scene, process)
    scene.run(15)
    assert (taints(scene), mark_of(scene)) == ([], None)
    assert scene.processes[-1].context.preflight.strays == ()


def test_the_node_of_a_partial_drain_is_returned_without_its_ledger() -> None:
    scene, process = partial_drains.scene_of(partial_drains.deploys("web"))
    process.attempt(policy="nodes")
    process.stop()
    on.ledger_deleted(scene, process)
    assert taints(scene) != []
    successor(scene)
    scene.run(15)
    assert taints(scene) == []


@named_rows(
    ("loaded",),
    {
        "a dry run": (Loaded(configured(drains(dry_run=True), dry_run=True)),),
        "a halt": (Loaded(configured(drains(), halted=True)),),
        "no policy for nodes": (Loaded(configured()),),
        "an invalid file": (Loaded(None, ("it is spoiled",)),),
    },
)
def test_no_configuration_keeps_the_node_out_of_service(loaded: Loaded) -> None:
    scene, process = held()
    process.stop()
    on.ledger_deleted(scene, process)
    scene.file.loaded = loaded
    successor(scene)
    scene.run(15)
    assert taints(scene) == []


def test_a_lost_ledger_leads_to_one_scan_where_none_was_due() -> None:
    scene, process = begun(configuration=configured(), without=("plan",))
    process.add_preflight()
    scene.run(5)
    stray(scene, "n2", "lost")
    mark(scene, "n2")
    scene.asked()
    scene.run(40)
    assert (taints(scene, "n2"), node_lists(scene)) == (["lost"], 0)
    on.ledger_deleted(scene, process)
    scene.run(15)
    assert (taints(scene, "n2"), node_lists(scene)) == ([], 1)


@named_rows(
    ("text", "fields"),
    {
        "another installation's": (None, {"namespace": "other"}),
        "of an earlier drain": (None, {"intent": "earlier"}),
        "empty": ("", {}),
        "no JSON": (NAMESPACE, {}),
        "nested": ("[" * 1000, {}),
        "too long": (None, {"padding": "x" * 2000}),
        "a time without a zone": (None, {"keepUntil": "2020-01-01T00:00:00"}),
        "a time that overflows": (None, {"keepUntil": "0001-01-01T00:00:00+14:00"}),
    },
)
def test_a_taint_stays_unless_its_mark_is_ours(text: str | None, fields: dict[str, str]) -> None:
    scene, process = begun()
    process.add_preflight()
    stray(scene, "n2", "lost")
    mark(scene, "n2", text, **fields)
    on.ledger_deleted(scene, process)
    scene.run(40)
    (shown,) = process.tape.last_status.nodes_held
    assert (taints(scene, "n2"), shown.phase) == (["lost"], Phase.STRAY)
    assert ("namespace other" in shown.seen) == ("namespace" in fields)


def test_the_taint_of_a_drain_that_0_4_0_began_stays_a_stray() -> None:
    scene, process = held()
    with scene.cluster.edit("nodes", "", "n1") as item:
        del item["metadata"]["annotations"][DRAIN_MARK]
    process.add_preflight()
    on.ledger_deleted(scene, process)
    scene.run(6 * 60)
    assert [shown.phase for shown in process.tape.last_status.nodes_held] == [Phase.STRAY]


def test_a_standby_removes_nothing() -> None:
    scene, _ = begun()
    standby = successor(scene)
    stray(scene, "n2", "lost")
    mark(scene, "n2")
    scene.run(40)
    assert [found.is_ours for found in standby.context.preflight.strays] == [True]
    assert taints(scene, "n2") == ["lost"]


def test_the_drain_of_a_newer_chaosd_is_not_taken_for_lost() -> None:
    scene, process = held()
    on.ledger_newer(scene, process)
    process.add_preflight()
    process.step("preflight")
    scene.run(40)
    assert taints(scene) != []


def test_a_removal_that_fails_is_reported_and_repeated_without_haste() -> None:
    scene, process = held()
    process.add_preflight()
    scene.asked()
    scene.fault(do="status", status=500, verbs=("patch",), path="/nodes/n1$")
    on.ledger_deleted(scene, process)
    scene.run(50)
    assert [request.verb for request in scene.asked() if "/n1" in request.path].count("patch") == 2
    assert any(why.startswith("put back intent") for why in process.tape.failures)
    assert [shown.phase for shown in process.tape.last_status.nodes_held] == [Phase.PUTTING_BACK]
    scene.sandbox.api.faults.clear()
    scene.run(35)
    assert taints(scene) == []


def test_a_node_stays_tainted_until_no_reboot_can_land() -> None:
    scene, process = begun(with_helpers, reboots())
    process.attempt(policy="nodes")
    deadline = only(scene).recover_by
    process.stop()
    on.ledger_deleted(scene, process)
    leader = successor(scene)
    scene.run((deadline - scene.now()).total_seconds() + 110)
    (shown,) = leader.tape.last_status.nodes_held
    assert (shown.phase, (shown.until - deadline).total_seconds()) == (Phase.HELD, 120)
    assert taints(scene) != []
    scene.run(15)
    assert taints(scene) == []


def test_a_termination_is_awaited_for_as_long_as_the_cloud_may_accept_it() -> None:
    scene, _ = held()
    intent = replace(only(scene), action=Action.TERMINATE)
    until = drain_mark(intent, NAMESPACE, timedelta(minutes=20)).keep_until
    assert until == intent.recover_by + timedelta(minutes=21, seconds=10)


def test_a_ledger_that_is_restored_after_the_scan_gets_its_node_back() -> None:
    scene, process = held()
    whole = scene.ledger()
    mark(
        scene,
        "n1",
        intent=only(scene).id,
        keepUntil=(scene.now() + timedelta(seconds=2)).isoformat(),
    )
    scene.rewrite(lambda ledger: replace(ledger, intents={}))
    watch = StrayWatch(process.context, reads(scene), NAMESPACE)
    watch.step()
    assert process.context.preflight.strays != ()
    scene.rewrite(lambda _: whole)
    scene.run(3)
    watch.step()
    assert (taints(scene), process.context.preflight.strays) == ([only(scene).id], ())
