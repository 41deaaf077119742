"""The ledger store always returns the current ledger."""

from msgspec.structs import replace

from chaosd.ledger.ledger import LastKill, workload_hash
from tests.support.scenes.scene import Scene


def test_a_ledger_that_did_not_change_is_not_decoded_again() -> None:
    """Idle daemons read it every few seconds; an annotation changes the object, not the text."""
    scene = Scene()
    store = scene.leader().context.store
    before = store.read()
    with scene.cluster.edit("configmaps", "chaosd", "chaosd-ledger") as item:
        item["metadata"]["annotations"] = {"chaosd.io/halt": "now"}
    after = store.read()
    assert after.ledger is before.ledger
    assert (before.annotation_halt, after.annotation_halt) == (None, "now")
    assert after.document.version != before.document.version


def test_a_failed_read_does_not_restart_the_age_of_a_halt_by_annotation() -> None:
    scene = Scene()
    context = scene.leader().context
    with scene.cluster.edit("configmaps", "chaosd", "chaosd-ledger") as item:
        item["metadata"]["annotations"] = {"chaosd.io/halt": "now"}
    scene.run(10)
    since = context.observer.halts_seen["annotation", "now"]
    scene.fault(do="status", status=403, verbs=("get",), path="chaosd-ledger", count=3)
    scene.run(30)
    assert context.observer.halts_seen == {("annotation", "now"): since}


def test_a_full_ledger_is_logged_once_and_so_is_its_end() -> None:
    scene = Scene()
    process = scene.leader()
    kills = {workload_hash(str(n)): LastKill(1_700_000_000, 60) for n in range(32_000)}
    scene.rewrite(lambda ledger: replace(ledger, last_kills=kills))
    process.step("observe", "observe")
    scene.rewrite(lambda ledger: replace(ledger, last_kills={}))
    process.step("observe", "observe")
    lines = [line.partition(" {")[0] for line in process.tape.lines if "full" in line]
    assert lines == ["the ledger is full: no kills", "the ledger is no longer full"]
