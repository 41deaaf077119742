"""What a kill is blamed for, and what is known of it months later."""

import re
from collections.abc import Callable
from datetime import timedelta

import pytest

from chaosd.evidence.wording.history_text import describe_answer
from chaosd.history.answer import Question, look_up
from chaosd.history.records import Kill
from chaosd.history.store import NAMES
from chaosd.ledger.ledger import Verdict
from chaosd.outputs.status import KillView, current_status
from tests.support.accounts import in_history
from tests.support.scenes import troubles as on
from tests.support.scenes.cluster_side import NAMESPACE, cordon
from tests.support.scenes.node_outcomes import after, budget_refuses_one_pod
from tests.support.scenes.process import Process
from tests.support.scenes.recoveries import DEADLINE, resize, struck
from tests.support.scenes.scene import Scene, only


def release(scene: Scene) -> None:
    """Somebody ships another version."""
    with scene.cluster.edit("deployments.apps", "shop", "web") as item:
        item["spec"]["template"]["metadata"]["annotations"] = {"release": "bad"}
        item["metadata"]["generation"] += 1


def lose_a_node(scene: Scene) -> None:
    """One that runs a pod of the same workload."""
    pods = [pod for pod in scene.cluster.all("pods") if "deletionTimestamp" not in pod["metadata"]]
    name = next(pod["spec"]["nodeName"] for pod in pods if pod["spec"].get("nodeName"))
    cordon(scene.cluster)
    with scene.cluster.edit("nodes", "", name) as item:
        item["status"]["conditions"] = [{"type": "Ready", "status": "Unknown"}]
    for pod in pods:
        if pod["spec"].get("nodeName") == name:
            with scene.cluster.edit("pods", "shop", pod["metadata"]["name"]) as item:
                item["status"]["conditions"] = [{"type": "Ready", "status": "False"}]


@pytest.mark.parametrize(
    ("happens", "why"),
    [
        (release, "its spec was changed after the kill, as by a rollout"),
        (lambda scene: resize(scene, 5), "it was scaled from 3 to 5 pods"),
        (lose_a_node, "which is not Ready"),
    ],
    ids=["release", "scaling", "node"],
)
def test_unrelated_trouble_after_a_kill_is_not_blamed_on_it(
    happens: Callable[[Scene], None], why: str
) -> None:
    """A bad release ships a second later: nobody can tell, and nothing stops for it."""
    scene = struck(on.web(3, opt_in=True), start=1000)
    scene.run(1)
    happens(scene)
    scene.run(DEADLINE + 3)
    intent = only(scene)
    assert (intent.verdict, intent.closed_at is None) == (Verdict.INCONCLUSIVE, False)
    assert why in intent.seen
    (event,) = scene.events("ChaosInconclusive")
    assert event["type"] == "Normal"
    assert event["message"].startswith("Deployment web has no clear result after pod shop/web-")
    assert current_status(scene.processes[0].context).unrecovered == ()


def told(process: Process, target: str, since: str = "") -> list[str]:
    """What ``chaosd history TARGET --since SINCE`` says."""
    now, store = process.context.clock.now(), process.context.store
    question = Question.read(target, "", since, now, "UTC")
    result = look_up(question, process.context.history, store.read().ledger, now, "UTC")
    return list(describe_answer(result, now, "UTC"))


@pytest.mark.slow
def test_kills_can_be_looked_up_months_later() -> None:
    """The ledger has long forgotten it; a process that has just begun answers as well."""
    scene = struck(on.shop, workload=on.WEB)
    del scene.processes[0].wakes["plan"]  # so that it stays the only kill
    scene.run(1200)
    for _ in range(60):
        scene.clock.advance(86_400)
        scene.run(15)
    assert not list(scene.ledger().all_intents())
    process = scene.process("b")
    (line,) = told(process, "shop")
    assert line.startswith("chaosd hit shop 1 time since 2026-03-0")
    (line,) = told(process, "shop", "240h")
    assert line.startswith("chaosd touched nothing in shop since 2026-04-2")
    assert line.endswith("the nearest kill was shop/web at 2026-03-04 10:00")


@pytest.mark.slow
@pytest.mark.parametrize("fault", [{"do": "status", "status": 403}, {"do": "lost"}])
def test_kills_wait_for_a_failing_history_and_none_is_lost(fault) -> None:
    scene = struck(on.shop, workload=on.WEB)
    scene.fault(**fault, path=f"/configmaps/{NAMES[0].removesuffix('0')}", count=10**6)
    scene.run(1200)
    scene.clock.advance(timedelta(hours=30).total_seconds())
    scene.run(1200)
    process = scene.processes[0]
    assert process.tape.failures
    assert process.attempt(scene.now()).result == "skipped"
    scene.sandbox.api.faults.clear()
    scene.run(1200)
    assert len([*process.context.history.kills(pytest.fail)]) == 1
    assert process.attempt(scene.now()).result == "killed"


@pytest.mark.slow
def test_a_deleted_history_does_not_stop_kills() -> None:
    """Kills go on, and what is missing is said."""
    scene = struck(on.shop, workload=on.WEB)
    scene.run(1200)
    scene.clock.advance(timedelta(hours=30).total_seconds())
    scene.run(1200)
    process = scene.processes[0]
    assert not process.tape.failures
    for name in NAMES:
        if scene.cluster.get("configmaps", NAMESPACE, name):
            scene.cluster.remove("configmaps", NAMESPACE, name)
    assert process.attempt(scene.now()).result == "killed"
    lines = told(scene.process("b"), "shop/Deployment/api", "48h")
    assert any("missing" in line or "begins" in line for line in lines)


def test_history_and_status_say_that_a_reboot_did_not_follow() -> None:
    intent = only(after(budget_refuses_one_pod))
    kill, view = Kill.of(intent), KillView.of(intent)
    assert kill is not None
    assert re.fullmatch(
        f"NOT MEASURED {kill.workload}, drain .* Reboot refused: .* its pods here .*",
        in_history(kill),
    )
    assert (view.action, view.detail.partition(":")[0]) == ("drain", "reboot refused")
