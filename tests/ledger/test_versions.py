"""Two versions of chaosd on one ledger, as during a rolling upgrade and after a rollback."""

import json

import msgspec

from chaosd.kill.lead import read_spec
from chaosd.ledger.ledger import VERSION, Verdict
from tests.support.scenes import troubles as on
from tests.support.scenes.cluster_side import NAMESPACE
from tests.support.scenes.drains import held, taints
from tests.support.scenes.scene import Scene


def test_an_older_chaosd_goes_on_with_a_newer_ledger() -> None:
    """It watches what the newer one has killed, and kills, whatever it doesn't know there."""
    scene = Scene(fill=on.shop)
    process = scene.leader()
    process.attempt()
    item = scene.cluster.get("configmaps", NAMESPACE, "chaosd-ledger")
    assert item is not None
    raw = json.loads(item["data"]["ledger.json"]) | {"weather": "fine"}
    (intent,) = raw["intents"].values()
    intent["mood"] = "good"
    scene.write(json.dumps(raw))
    scene.run(20)
    scene.clock.advance(1)
    assert process.attempt().result == "killed"
    assert scene.ledger().outcomes[intent["id"]].verdict is Verdict.RECOVERED


def test_a_newer_chaosd_goes_on_with_an_older_ledger() -> None:
    """What it writes tells the older one to step aside."""
    scene = Scene(fill=on.shop)
    process = scene.leader()
    scene.rewrite(lambda ledger: msgspec.structs.replace(ledger, version=1))
    process.step("observe")
    assert process.attempt().result == "killed"
    assert scene.ledger().version == VERSION


def test_an_older_chaosd_steps_aside_and_puts_nodes_back_when_their_time_is_up() -> None:
    """It can't use the ledger: it gives the lease back and takes it no more, so that the newer one
    leads at once. If none is there, as after a rollback, no node stays out of service."""
    scene, process = held()
    scene.rewrite(lambda ledger: msgspec.structs.replace(ledger, version=VERSION + 1))
    scene.run(20)
    assert not process.context.leading
    lease = process.context.lease.read()
    assert lease is not None
    assert read_spec(lease.text).holder_identity == ""
    assert taints(scene) != []
    scene.run(5 * 60)
    assert taints(scene) == []
    assert process.context.lease.read() == lease


def test_an_older_chaosd_says_why_it_cannot_put_a_node_back() -> None:
    """Nobody else looks after the node, and the ledger can't tell of it."""
    scene, process = held()
    scene.rewrite(lambda ledger: msgspec.structs.replace(ledger, version=VERSION + 1))
    scene.fault(do="status", status=403, verbs=("patch",), path="/nodes/")
    scene.run(6 * 60)
    assert any(why.startswith("put back intent") for why in process.tape.failures)


def test_a_damaged_ledger_is_replaced_and_its_nodes_come_back() -> None:
    """Somebody edited it, and cut off its end. Limits are forgotten with it, so nothing is killed
    until a person has looked."""
    scene, process = held()
    text = process.context.store.read().document.text
    scene.write(text[:-40])
    assert taints(scene) != []
    scene.run(30)
    assert taints(scene) == []
    assert process.context.leading
    halt = scene.ledger().halt
    assert halt is not None
    copy = scene.cluster.get("configmaps", NAMESPACE, halt.why.rpartition(" ")[2])
    assert copy is not None
    assert copy["data"]["ledger.json"] == text[:-40]
