"""Upgrades from what releases really stored."""

import json
import re
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from typing import Any

import msgspec
import pytest
from msgspec.structs import replace as replace_fields

from chaosd.config.model import Action
from chaosd.evidence.assessment import assess, assess_intent
from chaosd.history.records import PIECES, Kill, Piece, encode_sums, read_piece, read_sums, unpack
from chaosd.history.shorten import ever_shorter
from chaosd.history.store import NAMES
from chaosd.ledger.action_state import Thaw
from chaosd.ledger.ledger import VERSION, StepState, Verdict
from chaosd.ledger.rules import halt
from chaosd.ledger.store import decode
from chaosd.reasons import Code
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.scenarios import add
from tests.measure.aftermath import SELDOM
from tests.stored import names, stored
from tests.support import scenarios
from tests.support.scenes import cuts, partial_drains
from tests.support.scenes.cluster_side import NAMESPACE, cordon
from tests.support.scenes.drains import drains, pods_on, taints
from tests.support.scenes.helper_side import HELPER, HELPERS, helpers, lost
from tests.support.scenes.scene import Scene, codes, configured, policy
from tests.support.scenes.troubles import STOP
from tests.support.scenes.witnesses import scene_of

NODE = "general-1"


def with_unknown_hashes(lines):
    """A revision is an array, which can't leave out the hashes that these releases lacked."""

    def pad(match):
        return f"{match[1]}{',""' * (3 - match[1].count(','))}]"

    return [re.sub(r'("revision":\[[^]]*)\]', pad, line) for line in lines]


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
    "version",
    [
        name.removeprefix("ledger-").removesuffix("-draining.json")
        for name in names("ledger-*-draining.json")
    ],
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


@pytest.mark.parametrize(
    ("release", "effect"),
    [
        ("d919e2ac", "NoSchedule"),
        ("c90c51eb", "PreferNoSchedule"),
        ("bf5ddc24", "PreferNoSchedule"),
        ("c0165ff3", "PreferNoSchedule"),
    ],
)
def test_a_partial_drain_that_a_release_began_stays_partial(release: str, effect: str) -> None:
    text = stored(f"ledger-4-{release}-partial.json")
    (drain,) = decode(text).intents.values()
    deploys = partial_drains.deploys
    scene, old = partial_drains.scene_of(deploys("web"), deploys("vetoed", 1, opt_in=False))
    old.stop()
    with scene.cluster.edit("nodes", "", "n1") as node:
        taint = {"key": "chaosd.io/drain", "value": drain.id, "effect": effect}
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


@pytest.mark.parametrize(
    "version", ["4", "4-c37f83af", "4-d919e2ac", "4-c90c51eb", "4-bf5ddc24", "4-c0165ff3"]
)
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


@pytest.mark.parametrize(
    "version", ["4", "4-c37f83af", "4-d919e2ac", "4-c90c51eb", "4-bf5ddc24", "4-c0165ff3"]
)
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
    assert [msgspec.json.encode(kill).decode() for kill in piece.kills()] == with_unknown_hashes(
        piece.lines
    )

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
    assert [msgspec.json.encode(kill).decode()] == with_unknown_hashes(piece.lines)


@pytest.mark.parametrize(
    "release", ["61055ed7", "311aa7c9", "c37f83af", "d919e2ac", "c90c51eb", "bf5ddc24", "c0165ff3"]
)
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


@pytest.mark.parametrize("release", ["61055ed7", "311aa7c9", "c90c51eb"])
def test_a_pod_that_a_release_saw_stay_broken_is_still_a_weakness(release) -> None:
    (cut,) = decode(stored(f"ledger-4-{release}-broken.json")).all_intents()
    assert [weakness.code for _, weakness in assess_intent(cut).weaknesses] == ["staysBroken"]


def result_of(assessment):
    return assessment.outcome, *(weakness.code for _, weakness in assessment.weaknesses)


CALLERS = [("failed", "callerStaysOnFrozenPod"), ("recovered",), ("recovered",)]


@pytest.mark.parametrize(
    ("name", "results"),
    [
        ("callers", CALLERS),
        ("proxied", [("recovered",)]),
        ("crashed", [("recovered",)]),
        ("refuted", [("recovered", "frozenPodStaysInService")]),
    ],
)
def test_kills_with_callers_or_a_proxy_have_no_pass_by_a_health_check(name, results):
    intents = decode(stored(f"ledger-4-c37f83af-{name}.json")).all_intents()
    assert [result_of(assess_intent(intent)) for intent in intents] == results


def test_the_history_of_callers_opens_without_loss_and_keeps_its_results():
    piece = read_piece(stored("history-1-c37f83af-callers.txt"))
    lines = [msgspec.json.encode(kill).decode() for kill in piece.kills()]
    added = ',"protocol":"grpc","isFixPresumed":true'
    assert added in lines[0]
    assert [line.replace(added, "") for line in lines] == with_unknown_hashes(piece.lines)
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
    assert [msgspec.json.encode(kill).decode()] == with_unknown_hashes(piece.lines)
    (intent,) = decode(stored(f"ledger-4-d919e2ac-{name}.json")).all_intents()
    assert result_of(assess(kill)) == result_of(assess_intent(intent))


@pytest.mark.parametrize(
    ("name", "result", "workloads"),
    [
        ("loss", ("failed", "losesData"), {"db": "failed"}),
        ("moved", ("survived",), {"n1": "recovered", "web": "survived"}),
        ("healed", ("failed",), {"api": "failed", "web": "survived", "books": "survived"}),
        ("removed", ("survived",), {"api": "survived", "web": "survived", "books": "survived"}),
        ("errors", ("unmeasured", "failsRequests"), {"brief": "unmeasured"}),
        ("doubted", ("unmeasured",), {"brief": "unmeasured", "sick": "survived"}),
        (
            "dead",
            ("failed", "allPodsOnNode", "hangsOnDeadPods"),
            {"both": "failed", "spread": "survived", "stuck": "failed"},
        ),
        ("hangs", ("survived", "hangsWhileReady"), {"web": "survived"}),
        ("broken", ("failed", "staysBroken"), {"web": "failed"}),
        ("unused", ("unmeasured",), {"web": "unmeasured"}),
    ],
)
def test_kills_of_0_4_0_keep_their_results_in_the_ledger_and_the_history(name, result, workloads):
    (intent,) = decode(stored(f"ledger-4-c90c51eb-{name}.json")).all_intents()
    (kill,) = read_piece(stored(f"history-1-c90c51eb-{name}.txt")).kills()
    for assessment in (assess_intent(intent), assess(kill)):
        assert result_of(assessment) == result
        by_name = {key.rpartition("/")[2]: it.outcome for key, it in assessment.workloads.items()}
        assert by_name.items() >= workloads.items()


@pytest.mark.parametrize(
    "name", [name for name in names("history-1-c90c51eb-*") if "sums" not in name]
)
def test_the_history_of_0_4_0_opens_without_loss(name):
    piece = read_piece(stored(name))
    (kill,) = piece.kills()
    assert [msgspec.json.encode(kill).decode()] == with_unknown_hashes(piece.lines)


@pytest.mark.parametrize("name", ["loss", "kinds"])
@pytest.mark.parametrize("release", ["bf5ddc24", "c0165ff3"])
def test_the_history_of_every_kind_of_kill_opens_without_loss(release, name):
    piece = read_piece(stored(f"history-1-{release}-{name}.txt"))
    lines = [msgspec.json.encode(kill).decode() for kill in piece.kills()]
    added = ',"together":104'  # a scripted kill lacks it
    assert [line.replace(added, "") for line in lines] == with_unknown_hashes(piece.lines)


@pytest.mark.parametrize("release", ["bf5ddc24", "c0165ff3"])
def test_kills_of_every_kind_keep_their_results_in_the_ledger_and_the_history(release):
    results = json.loads(stored(f"results-{release}-kinds.json"))
    intents = decode(stored(f"ledger-4-{release}-kinds.json")).outcomes
    kills = read_piece(stored(f"history-1-{release}-kinds.txt")).kills()
    assert {kill.id: " ".join(result_of(assess(kill))) for kill in kills} == results
    assert {key: " ".join(result_of(assess_intent(intents[key]))) for key in results} == results


@pytest.mark.parametrize("release", ["c90c51eb", "bf5ddc24", "c0165ff3"])
def test_the_sums_of_a_release_open_without_loss(release):
    text = stored(f"history-1-{release}-sums.txt")
    assert unpack(encode_sums(read_sums(text))) == unpack(text)


def test_a_drain_of_0_4_0_still_waits_only_for_its_stuck_workload():
    (drain,) = decode(stored("ledger-4-c90c51eb-stuck.json")).intents.values()
    assert drain.awaited == ("shop/Deployment/api",)
    assert "shop/Deployment/web" in set(drain.struck).difference(drain.keys)


def test_an_application_that_a_release_saw_stop_before_its_proxy_keeps_that_weakness():
    (eviction,) = decode(stored("ledger-4-c37f83af-stranded.json")).all_intents()
    assert result_of(assess_intent(eviction))[1:] == ("stopsBeforeProxy",)


def test_shortening_keeps_the_errors_of_a_proxy_that_a_release_saw():
    (eviction,) = decode(stored("ledger-4-c37f83af-stranded.json")).all_intents()
    lines = Piece(0).plus([Kill.of(eviction)]).lines
    kills = [kill for shorter in ever_shorter(lines) for kill in Piece(0, tuple(shorter)).kills()]
    assert kills[-1].times is None
    assert {assess(kill).outcome for kill in kills} == {assess_intent(eviction).outcome}


@pytest.mark.parametrize("release", ["61055ed7", "c90c51eb", "bf5ddc24", "c0165ff3"])
def test_a_cut_that_a_release_began_is_held_to_its_end_and_judged(release: str) -> None:
    text, helper = stored(f"ledger-4-{release}-cut.json"), stored(f"helper-4-{release}-cut.json")
    (began,) = decode(text).intents.values()
    assert began.cut
    container_id = began.cut.aim.container_id or began.victim.identity
    scene, old = cuts.scene_of()
    old.stop()
    pod = scene.cluster.all("pods")[0]
    (web,) = scene.cluster.all("deployments.apps")
    for then, now in {
        began.victim.name: pod["metadata"]["name"],
        began.victim.uid: pod["metadata"]["uid"],
        began.victim.node: pod["spec"]["nodeName"],
        container_id: pod["status"]["containerStatuses"][0]["containerID"],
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
