"""Upgrades from what releases really stored, and rollbacks to their real code."""

from __future__ import annotations

import json
import re
import subprocess
import sys
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import msgspec
import pytest
from msgspec.structs import replace as replace_fields

from chaosd.config.model import Action
from chaosd.evidence.assessment import assess, assess_intent
from chaosd.history.records import PIECES, Kill, Piece, read_piece
from chaosd.history.shorten import ever_shorter
from chaosd.history.store import NAMES
from chaosd.ledger.action_state import Thaw
from chaosd.ledger.ledger import VERSION, StepState, Verdict
from chaosd.ledger.rules import halt
from chaosd.ledger.store import decode
from chaosd.reasons import Code
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.scenarios import add
from tests.evidence.every_kill import KILLS
from tests.measure.aftermath import SELDOM
from tests.stored import stored
from tests.support import scenarios
from tests.support.releases import FIFTH, FIRST, FOURTH, LATEST, SECOND, SIXTH, THIRD, check_out
from tests.support.scenes import cuts, partial_drains
from tests.support.scenes.cluster_side import NAMESPACE, cordon
from tests.support.scenes.drains import drains, held, pods_on, taints
from tests.support.scenes.helper_side import HELPER, HELPERS, helpers, lost
from tests.support.scenes.scene import Scene, codes, configured, policy
from tests.support.scenes.troubles import STOP
from tests.support.scenes.witnesses import DB, scene_of

NODE = "general-1"


def with_unknown_stable_setup(lines):
    """A revision is an array, which can't leave out the hash that these releases lacked."""
    return [re.sub(r'("revision":\["[^"]*","[^"]*")\]', r'\1,""]', line) for line in lines]


def pool(cluster: Cluster) -> None:
    cordon(cluster)
    scenarios.node(cluster, NODE, zone="a", opt_in=True)
    scenarios.deployment(cluster, "shop", "web", 2)
    scenarios.settle(cluster)
    for name in ("general-2", "general-3"):
        scenarios.node(cluster, name, zone="a")


def upgraded(version: str, **step: Any) -> tuple[Scene, str]:
    """A new daemon right after a release began a drain, and the id of that drain. ``step`` changes
    the last step that the release wrote."""
    document = json.loads(stored(f"ledger-{version}-draining.json"))
    (drain,) = (intent for intent in document["intents"].values() if "undo" in intent)
    drain["steps"][-1] |= step
    draining = replace(drains(deadline=timedelta(minutes=30)), name="drain")
    start = datetime.fromisoformat(drain["reservedAt"]) + timedelta(seconds=2)
    scene = Scene(configured(draining), pool, start=start.replace(microsecond=0))
    scene.leader().stop()
    with scene.cluster.edit("nodes", "", NODE) as node:
        taint = {"key": "chaosd.io/drain", "value": drain["id"], "effect": "NoSchedule"}
        node["spec"]["taints"] = [taint]
        uid = node["metadata"]["uid"]
    scene.write(json.dumps(document).replace(drain["undo"]["uid"], uid))
    scene.process("new", without=["timetable"])
    return scene, drain["id"]


@pytest.mark.parametrize(
    "version", ["2", "3", "4", "4-61055ed7", "4-311aa7c9", "4-c37f83af", "4-d919e2ac"]
)
def test_a_drain_that_a_release_began_is_finished(version: str) -> None:
    scene, drain = upgraded(version)
    scene.run(20)
    assert (pods_on(scene, NODE), taints(scene, NODE)) == ([], [drain])
    scene.run(max(40, scene.ledger().intents[drain].hold))
    ledger = scene.ledger()
    assert taints(scene, NODE) == []
    assert ledger.outcomes[drain].verdict is Verdict.RECOVERED
    assert (ledger.version, ledger.halt) == (VERSION, None)


def test_a_partial_drain_that_a_release_began_stays_partial() -> None:
    text = stored("ledger-4-d919e2ac-partial.json")
    (drain,) = decode(text).intents.values()
    deploys = partial_drains.deploys
    scene, old = partial_drains.scene_of(deploys("web"), deploys("vetoed", 1, opt_in=False))
    old.stop()
    with scene.cluster.edit("nodes", "", "n1") as node:
        taint = {"key": "chaosd.io/drain", "value": drain.id, "effect": "NoSchedule"}
        node["spec"]["taints"] = [taint]
    scene.write(text)  # the same scene gives its objects the same uids
    scene.process("new", without=["timetable"])
    scene.run(120)
    assert (partial_drains.evicted(scene), taints(scene)) == (["web"], [])
    assert scene.ledger().outcomes[drain.id].verdict is Verdict.RECOVERED


def test_an_unknown_step_blocks_until_a_helper_would_be_too_late() -> None:
    scene, drain = upgraded("3", action="unplug", state="reserved", settledAt=None)
    scene.run(50)
    assert scene.ledger().intents[drain].unsettled
    assert scene.victims() == []
    scene.run(20)
    intent = scene.ledger().intents[drain]
    assert intent.steps[1].state is StepState.UNCLEAR


def upgraded_during_a_freeze(version: str) -> tuple[Scene, str]:
    """A new daemon while the helper pod of a release holds a freeze, and its id."""

    def fill(cluster: Cluster) -> None:
        scenarios.namespace(cluster, HELPERS)
        scenarios.deployment(cluster, "shop", "web", 3, opt_in=True)

    text, helper = stored(f"ledger-{version}-frozen.json"), stored(f"helper-{version}-frozen.json")
    (freeze,) = decode(text).intents.values()
    freezes = policy(action=Action.FREEZE, schedule=SELDOM, deadline=timedelta(minutes=5))
    freezes = replace(freezes, hold=timedelta(seconds=freeze.hold))
    scene = Scene(configured(freezes, helper=HELPER), fill, start=freeze.reserved_at)
    scene.leader().stop()
    pod = scene.cluster.all("pods")[0]
    (web,) = scene.cluster.all("deployments.apps")
    for then, now in {
        freeze.victim.name: pod["metadata"]["name"],
        freeze.victim.uid: pod["metadata"]["uid"],
        freeze.victim.node: pod["spec"]["nodeName"],
        freeze.victim.identity: pod["status"]["containerStatuses"][0]["containerID"],
        freeze.uids[freeze.workload]: web["metadata"]["uid"],
    }.items():
        text, helper = text.replace(then, now), helper.replace(then, now)
    scene.cluster.add("pods", json.loads(helper))
    scene.run(14)
    assert scene.cluster.freezer.frozen(scene.now())
    scene.write(text)
    scene.process("new", without=["timetable"])
    return scene, freeze.id


@pytest.mark.parametrize("version", ["4", "4-c37f83af", "4-d919e2ac"])
def test_a_freeze_that_a_release_began_is_held_to_its_end_and_judged(version: str) -> None:
    scene, freeze = upgraded_during_a_freeze(version)
    scene.run(15)
    assert scene.cluster.freezer.frozen(scene.now())
    scene.run(45)
    intent = scene.ledger().outcomes[freeze]
    assert (intent.verdict, intent.owes_thaw) == (Verdict.RECOVERED, False)
    assert intent.freeze
    assert intent.freeze.thaw is Thaw.HELD
    assert (helpers(scene), lost(scene)) == ([], [])


@pytest.mark.parametrize("version", ["4", "4-c37f83af", "4-d919e2ac"])
def test_a_halt_ends_a_freeze_that_a_release_began(version: str) -> None:
    scene, _ = upgraded_during_a_freeze(version)
    scene.run(5)
    scene.rewrite(lambda ledger: halt(ledger, STOP))
    scene.run(5)
    assert not scene.cluster.freezer.frozen(scene.now())
    assert lost(scene) == []


def test_the_history_of_a_release_opens_without_loss_and_is_added_to() -> None:
    kills, sums = (stored(f"history-1-657edd85-{name}.txt") for name in ("kills", "sums"))
    piece = read_piece(kills)
    assert [
        msgspec.json.encode(kill).decode() for kill in piece.kills()
    ] == with_unknown_stable_setup(piece.lines)

    def fill(cluster: Cluster) -> None:
        scenarios.deployment(cluster, "shop", "web", 3, opt_in=True)
        for name, text in {NAMES[piece.period % PIECES]: kills, NAMES[-1]: sums}.items():
            add(cluster, "configmaps", NAMESPACE, name, {"binaryData": {"history.zlib": text}})
        ledger = {"data": {"ledger.json": stored("ledger-4-halted.json")}}
        add(cluster, "configmaps", NAMESPACE, "chaosd-ledger", ledger)

    start = datetime(2026, 12, 26, 2, 1, tzinfo=UTC)
    scene = Scene(configured(policy(schedule=SELDOM)), fill, start=start)
    process = scene.leader()
    assert Code.HALTED in codes(process.attempt())
    scene.rewrite(lambda ledger: replace_fields(ledger, halt=None))
    scene.run(5)
    assert process.attempt().result == "killed"
    scene.run(30)
    scene.clock.advance(1200)
    scene.run(15)
    item = scene.cluster.get("configmaps", NAMESPACE, NAMES[piece.period % PIECES])
    assert item is not None
    *earlier, new = read_piece(item["binaryData"]["history.zlib"]).kills()
    assert earlier == list(piece.kills())
    assert [kill.action for kill in earlier] == ["evict", "evictSeveral", "freeze", "freeze"]
    assert earlier[0].shown.bystanders
    assert [hurt.workload for hurt in earlier[0].shown.bystanders.hurt] == ["shop/Deployment/api"]
    assert (new.workload, new.verdict) == ("shop/Deployment/web", "recovered")


@pytest.mark.parametrize(
    "name", ["61055ed7-loss", "61055ed7-cut", "311aa7c9-loss", "c37f83af-loss"]
)
def test_the_history_of_witnesses_and_cuts_opens_without_loss(name: str) -> None:
    piece = read_piece(stored(f"history-1-{name}.txt"))
    (kill,) = piece.kills()
    assert [msgspec.json.encode(kill).decode()] == with_unknown_stable_setup(piece.lines)


@pytest.mark.parametrize("release", [FOURTH, FIFTH, SIXTH, LATEST])
def test_a_loss_that_a_release_recorded_still_spares_its_workload(release) -> None:
    scene, old, _ = scene_of()
    old.stop()
    scene.clock.advance(1300)
    scene.write(stored(f"ledger-4-{release}-loss.json"))
    new = scene.process("new", without=["plan"])
    scene.run(20)
    assert Code.DATA_LOST in str(new.attempt().reasons)
    assert scene.victims() == []


def test_a_lag_that_a_release_measured_still_fails_its_kill():
    lagged, _ = decode(stored("ledger-4-311aa7c9-door.json")).all_intents()
    assessment = assess_intent(lagged)
    assert assessment.outcome == "failed"
    assert [weakness.code for _, weakness in assessment.weaknesses] == ["balancerLags"]


@pytest.mark.parametrize("release", [FOURTH, FIFTH])
def test_a_pod_that_a_release_saw_stay_broken_is_still_a_weakness(release) -> None:
    (cut,) = decode(stored(f"ledger-4-{release}-broken.json")).all_intents()
    assert [weakness.code for _, weakness in assess_intent(cut).weaknesses] == ["staysBroken"]


def result_of(assessment):
    return assessment.outcome, *(weakness.code for _, weakness in assessment.weaknesses)


CALLERS = [("failed", "callerStaysOnFrozenPod"), ("survived",), ("recovered",)]


@pytest.mark.parametrize(
    ("name", "results"),
    [
        ("callers", CALLERS),
        ("proxied", [("survived",)]),
        ("crashed", [("survived",)]),
        ("refuted", [("recovered", "frozenPodStaysInService")]),
    ],
)
def test_kills_with_callers_or_a_proxy_keep_the_results_of_their_release(name, results):
    intents = decode(stored(f"ledger-4-c37f83af-{name}.json")).all_intents()
    assert [result_of(assess_intent(intent)) for intent in intents] == results


def test_the_history_of_callers_opens_without_loss_and_keeps_its_results():
    piece = read_piece(stored("history-1-c37f83af-callers.txt"))
    lines = [msgspec.json.encode(kill).decode() for kill in piece.kills()]
    assert lines == with_unknown_stable_setup(piece.lines)
    assert [result_of(assess(kill)) for kill in piece.kills()] == CALLERS


@pytest.mark.parametrize(
    ("name", "result"),
    [
        ("moved", ("unmeasured",)),
        ("stuck", ("failed",)),
        ("full", ("failed",)),
        ("paused", ("survived",)),
        ("stalled", ("failed", "apiStalls")),
    ],
)
def test_drains_and_api_stalls_keep_the_results_of_their_release(name, result):
    (intent,) = decode(stored(f"ledger-4-d919e2ac-{name}.json")).all_intents()
    assert result_of(assess_intent(intent)) == result


@pytest.mark.parametrize("name", ["loss", "moved", "stalled"])
def test_the_history_of_drains_and_api_stalls_opens_without_loss_and_keeps_its_results(name):
    piece = read_piece(stored(f"history-1-d919e2ac-{name}.txt"))
    (kill,) = piece.kills()
    assert (msgspec.json.encode(kill).decode(),) == piece.lines
    (intent,) = decode(stored(f"ledger-4-d919e2ac-{name}.json")).all_intents()
    assert result_of(assess(kill)) == result_of(assess_intent(intent))


def test_an_application_that_a_release_saw_stop_before_its_proxy_keeps_that_weakness():
    (eviction,) = decode(stored("ledger-4-c37f83af-stranded.json")).all_intents()
    assert result_of(assess_intent(eviction))[1:] == ("stopsBeforeProxy",)


def test_shortening_keeps_the_errors_of_a_proxy_that_a_release_saw():
    (eviction,) = decode(stored("ledger-4-c37f83af-stranded.json")).all_intents()
    lines = Piece(0).plus([Kill.of(eviction)]).lines
    kills = [kill for shorter in ever_shorter(lines) for kill in Piece(0, tuple(shorter)).kills()]
    assert kills[-1].times is None
    assert {assess(kill).outcome for kill in kills} == {assess_intent(eviction).outcome}


def test_a_cut_that_a_release_began_is_held_to_its_end_and_judged() -> None:
    text, helper = stored("ledger-4-61055ed7-cut.json"), stored("helper-4-61055ed7-cut.json")
    (began,) = decode(text).intents.values()
    assert began.cut
    scene, old = cuts.scene_of()
    old.stop()
    pod = scene.cluster.all("pods")[0]
    (web,) = scene.cluster.all("deployments.apps")
    for then, now in {
        began.victim.name: pod["metadata"]["name"],
        began.victim.uid: pod["metadata"]["uid"],
        began.victim.node: pod["spec"]["nodeName"],
        began.cut.aim.container_id: pod["status"]["containerStatuses"][0]["containerID"],
        began.cut.aim.pod_ip: pod["status"]["podIP"],
        began.uids[began.workload]: web["metadata"]["uid"],
    }.items():
        text, helper = text.replace(then, now), helper.replace(then, now)
    scene.cluster.add("pods", json.loads(helper))
    scene.run(8)
    scene.write(text)
    scene.process("new", without=["timetable"])
    scene.run(22)
    assert cuts.is_cut(scene)
    scene.run(150)
    intent = scene.ledger().outcomes[began.id]
    assert intent.cut
    assert (intent.verdict, intent.cut.thaw) == (Verdict.RECOVERED, Thaw.HELD)
    assert (cuts.is_cut(scene), helpers(scene), lost(scene)) == (False, [], [])


# ---- rollbacks


def run_release(release: str, program: str, text: str, folder: Path) -> Any:
    """Run a program on the code of a release, with ``text`` as its input; the JSON it prints."""
    check_out(release, folder, "chaosd", "tests")
    ran = subprocess.run(
        [sys.executable, "-c", program],
        cwd=folder,
        input=text,
        capture_output=True,
        text=True,
        check=False,
    )
    assert ran.returncode == 0, ran.stderr
    return json.loads(ran.stdout)


DAEMON_OF_FORMAT_2 = """
import json, sys
from tests.engine.drains import begun, taints

text = sys.stdin.read()
(drain,) = json.loads(text)["intents"].values()
scene, process = begun()
with scene.cluster.edit("nodes", "", "n1") as node:
    taint = {"key": "chaosd.io/drain", "value": drain["id"], "effect": "NoSchedule"}
    node["spec"]["taints"] = [taint]
    text = text.replace(drain["undo"]["uid"], node["metadata"]["uid"])
scene.write(text)
scene.run(6 * 60)
ledger = scene.cluster.get("configmaps", "chaosd", "chaosd-ledger")
print(json.dumps({
    "attempt": process.attempt(policy="nodes").result,
    "victims": scene.victims(),
    "taints": taints(scene),
    "unchanged": ledger["data"]["ledger.json"] == text,
}))
"""

READER_OF_FORMAT_3 = """
import json, sys
from chaosd.core.ledger_text import LedgerDamaged, decode

try:
    decode(sys.stdin.read())
except LedgerDamaged as error:
    print(json.dumps(str(error)))
"""


def ledger_with_a_held_node() -> str:
    return held()[1].context.store.read().document.text


@pytest.mark.slow
def test_after_a_rollback_to_format_2_nothing_is_killed_and_nodes_return(tmp_path: Path) -> None:
    seen = run_release(SECOND, DAEMON_OF_FORMAT_2, ledger_with_a_held_node(), tmp_path)
    assert seen == {"attempt": "skipped", "victims": [], "taints": [], "unchanged": True}


@pytest.mark.slow
def test_the_release_of_format_3_recognizes_a_newer_ledger(tmp_path: Path) -> None:
    """So it neither uses nor repairs it."""
    refusal = run_release(FIRST, READER_OF_FORMAT_3, ledger_with_a_held_node(), tmp_path)
    assert "made by a newer chaosd" in refusal


DAEMON_THAT_DRAINS = """
import json, sys
try:
    from tests.support.scenes.drains import begun, taints
except ImportError:
    from tests.kill.drains import begun, taints

def take_over(text):
    (drain,) = json.loads(text)["intents"].values()
    scene, process = begun()
    process.stop()
    with scene.cluster.edit("nodes", "", "n1") as node:
        taint = {"key": "chaosd.io/drain", "value": drain["id"], "effect": "NoSchedule"}
        node["spec"]["taints"] = [taint]
        scene.write(text.replace(drain["undo"]["uid"], node["metadata"]["uid"]))
    scene.process("old", without=["timetable"])
    scene.run(25)
    return {"evicted": len(scene.victims()), "taints": len(taints(scene))}

print(json.dumps([take_over(text) for text in json.load(sys.stdin)]))
"""


@pytest.mark.slow
@pytest.mark.parametrize("release", [THIRD, FOURTH, FIFTH, SIXTH, LATEST])
def test_a_release_calls_a_partial_drain_off(release, tmp_path):
    """Its policy of the same name is a full drain, which it finishes if ``drill`` is missing."""
    scene, process = partial_drains.scene_of(partial_drains.deploys("web", stop_seconds=20))
    process.attempt(policy="nodes")
    tainted = process.context.store.read().document.text
    scene.run(3)
    assert scene.victims()
    evicting = process.context.store.read().document.text
    texts = json.dumps([tainted, evicting, tainted.replace('"drill"', '"unknown"')])
    *partial, unmarked = run_release(release, DAEMON_THAT_DRAINS, texts, tmp_path)
    assert partial == [{"evicted": 0, "taints": 0}] * 2
    assert unmarked == {"evicted": 3, "taints": 1}


READER_OF_FORMAT_4 = """
import json, sys
from chaosd.history.records import read_piece
from chaosd.ledger.store import decode

ledger, *pieces = json.load(sys.stdin)
kills = [kill for text in pieces for kill in read_piece(text).kills()]
print(json.dumps([record.workload for record in (*decode(ledger).all_intents(), *kills)]))
"""


@pytest.mark.slow
@pytest.mark.parametrize("release", [THIRD, FOURTH, FIFTH, SIXTH, LATEST])
def test_a_release_reads_the_ledger_and_history_of_a_witnessed_kill(
    release: str, tmp_path: Path
) -> None:
    scene, process, script = scene_of()
    process.attempt()
    script.lose(2, after=1)
    scene.run(30)
    scene.clock.advance(1200)
    scene.run(15)
    assert DB in scene.ledger().losses
    items = filter(
        None, (scene.cluster.get("configmaps", NAMESPACE, name) for name in NAMES[:PIECES])
    )
    pieces = [item["binaryData"]["history.zlib"] for item in items]
    text = json.dumps([process.context.store.read().document.text, *pieces])
    assert run_release(release, READER_OF_FORMAT_4, text, tmp_path) == [DB, DB]


READER_OF_RECORDS = """
import json, sys
import msgspec
from chaosd.history.records import Kill
from chaosd.ledger.ledger import Intent

intents, kills = msgspec.json.decode(sys.stdin.read(), type=tuple[list[Intent], list[Kill]])
print(json.dumps([record.workload for record in (*intents, *kills)]))
"""


@pytest.mark.slow
@pytest.mark.parametrize("release", [FOURTH, FIFTH, SIXTH, LATEST])
def test_a_release_reads_the_records_of_every_kind_of_kill(release, tmp_path):
    intents = list(KILLS.values())
    kills = list(filter(None, map(Kill.of, intents)))
    text = msgspec.json.encode([intents, kills]).decode()
    workloads = [record.workload for record in (*intents, *kills)]
    assert run_release(release, READER_OF_RECORDS, text, tmp_path) == workloads


STORED_ENUMS = """
import json
import msgspec
from chaosd.history.records import Kill, Sums
from chaosd.ledger.ledger import Ledger
from chaosd.text import OpenEnum

_, types = msgspec.json.schema_components([Ledger, Kill, Sums], schema_hook=lambda _: {})
for kind in OpenEnum.__subclasses__():
    types.pop(kind.__name__, None)
print(json.dumps({name: schema["enum"] for name, schema in types.items() if "enum" in schema}))
"""


@pytest.mark.slow
@pytest.mark.parametrize("release", [FOURTH, FIFTH, SIXTH, LATEST])
def test_no_closed_enum_has_a_value_that_a_release_takes_for_damage(release, tmp_path):
    known = run_release(release, STORED_ENUMS, "", tmp_path)
    today = json.loads(subprocess.check_output([sys.executable, "-c", STORED_ENUMS]))
    assert "Verdict" in known
    assert {name: today[name] for name in known} == known
