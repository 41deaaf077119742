"""A policy can spare a workload from a kind of failure that it didn't survive."""

from datetime import timedelta
from typing import Any

import pytest

from chaosd.config.model import Action
from chaosd.daemon.explain import explain
from chaosd.ledger.rules import note_forgiven
from chaosd.ledger.shown import Method, Served, ServiceCheck, Shown
from chaosd.ledger.worker import Worker
from chaosd.reasons import Code
from chaosd.schedule.times import Every
from tests.support.consent import consent
from tests.support.scenes import drains
from tests.support.scenes import troubles as on
from tests.support.scenes.cluster_side import connection
from tests.support.scenes.process import Process
from tests.support.scenes.scene import Scene, codes, configured, only, policy

SELDOM = Every(timedelta(days=300))
FAILED = ServiceCheck(Served.NO, "web", Method.CONNECTIONS, 240, 198, 20)
CUT_OFF = ServiceCheck(Served.NO_SERVICE, worker=Worker("Celery", 137))


def killed_once(check: ServiceCheck = FAILED, **keys: Any) -> tuple[Scene, Process]:
    """web has recovered from an eviction, during which its callers met that."""
    evicts = policy(schedule=SELDOM, **keys)
    scene = Scene(configured(evicts), on.web(3, opt_in=True))
    process = scene.leader()
    assert process.attempt().result == "killed"
    scene.run(10)
    process.context.showed(only(scene).id, Shown(checks={on.WEB: check}))
    return scene, process


def test_a_failed_workload_is_not_killed_again_and_explain_says_why() -> None:
    scene, process = killed_once()
    assert process.attempt().reasons[0].detail.endswith(" [notSurvived 1]")
    connected = connection(scene.sandbox, scene.clock)
    explained = explain(on.WEB, connected, scene.configuration, scene.ledger(), {"web": ()}, {})
    (reason,) = explained.policies[0].workloads[0].reasons
    assert reason.code is Code.NOT_SURVIVED
    assert "198 of 240" in reason.detail
    assert reason.detail.endswith(f"hooks or resources, also run chaosd forgive {on.WEB}")


@pytest.mark.parametrize(
    ("check", "keys"),
    [(FAILED, {"spare_failed": False}), (ServiceCheck(), {}), (ServiceCheck(Served.YES), {})],
    ids=["turned off", "not measured", "survived"],
)
def test_others_are_killed_again(check: ServiceCheck, keys: dict[str, Any]) -> None:
    _, process = killed_once(check, **keys)
    assert process.attempt().result == "killed"


@pytest.mark.parametrize("check", [FAILED, CUT_OFF])
def test_another_kind_of_failure_is_still_tried(check: ServiceCheck) -> None:
    scene, process = killed_once(check)
    consent(scene.cluster, "Deployment/web")
    crashes = policy(schedule=SELDOM, action=Action.CRASH, dry_run=True)
    scene.file.write(configured(crashes), "second")
    process.step("reload")
    assert process.attempt().result == "dryRun"


@pytest.mark.parametrize(
    ("change", "result"),
    [
        ({"image": "newer"}, "skipped"),
        ({"lifecycle": {"preStop": {"sleep": {"seconds": 5}}}}, "killed"),
    ],
)
def test_a_workload_is_tried_again_after_a_relevant_change(
    change: dict[str, Any], result: str
) -> None:
    scene, process = killed_once()
    with scene.cluster.edit("deployments.apps", "shop", "web") as deployment:
        deployment["spec"]["template"]["spec"]["containers"][0].update(change)
    scene.run(60)
    assert process.attempt().result == result


@pytest.mark.parametrize("check", [FAILED, CUT_OFF])
def test_it_is_tried_again_once_it_is_forgiven(check: ServiceCheck) -> None:
    scene, process = killed_once(check)
    scene.store().change(lambda ledger: note_forgiven(ledger, on.WEB, scene.now()))
    assert process.attempt().result == "killed"


@pytest.mark.parametrize(("days", "result"), [(30, "skipped"), (91, "killed")])
@pytest.mark.parametrize("check", [FAILED, CUT_OFF])
def test_the_history_remembers_it_for_90_days(check: ServiceCheck, days: int, result: str) -> None:
    scene, process = killed_once(check)
    scene.run(700)
    process.stop()
    scene.clock.advance(timedelta(days=days))
    later = scene.leader(name="b")
    scene.run(20)
    assert list(scene.ledger().all_intents()) == []
    assert later.attempt().result == result


def test_nothing_is_killed_while_the_history_cannot_be_read() -> None:
    scene = Scene(configured(policy(spare_failed=True)), on.web(3, opt_in=True))
    process = scene.leader()
    scene.fault(do="status", status=500, path="/configmaps/chaosd-history-")
    assert codes(process.attempt()) == {Code.UNREADABLE}


@pytest.mark.parametrize("keys", [{}, {"draw": "evidence"}])
def test_a_worker_that_was_cut_off_is_spared_until_a_release(keys: dict[str, Any]) -> None:
    scene, process = killed_once(CUT_OFF, **keys)
    assert process.attempt().reasons[0].detail.endswith(" [uncleanExit 1]")
    with scene.cluster.edit("deployments.apps", "shop", "web") as deployment:
        deployment["spec"]["template"]["spec"]["containers"][0]["image"] = "newer"
    scene.run(60)
    assert process.attempt().result == "killed"


@pytest.mark.parametrize(("replicas", "is_spared"), [(3, True), (2, False)], ids=["", "outage"])
def test_a_node_is_spared_for_a_workload_that_did_not_survive_a_drain(
    replicas: int, is_spared: bool
) -> None:
    """Two pods are on the drained node. If they are all, the policy has agreed to the outage."""
    scene, process = drains.begun(configuration=configured(drains.drains(schedule=SELDOM)))
    with scene.cluster.edit("deployments.apps", "shop", "web") as deployment:
        deployment["spec"]["replicas"] = replicas
    scene.run(60)
    process.attempt(policy="nodes")
    scene.run(60)
    process.context.showed(only(scene).id, Shown(checks={on.WEB: FAILED}))
    (pod, *_) = (pod for pod in scene.cluster.all("pods") if "web" in pod["metadata"]["name"])
    for name, opted_in in (("n1", "false"), (pod["spec"]["nodeName"], "true")):
        with scene.cluster.edit("nodes", "", name) as node:
            node["metadata"]["labels"]["chaosd.io/enabled"] = opted_in
    assert (Code.NOT_SURVIVED in codes(process.attempt(policy="nodes"))) is is_spared


def test_explain_names_the_failure_that_a_drain_would_repeat() -> None:
    chosen = configured(policy(schedule=SELDOM), drains.drains(schedule=SELDOM, spare_failed=False))
    scene, process = drains.begun(configuration=chosen)
    with scene.cluster.edit("deployments.apps", "shop", "web") as deployment:
        deployment["metadata"].setdefault("labels", {})["chaosd.io/enabled"] = "true"
    scene.run(5)
    process.attempt()
    scene.run(60)
    process.context.showed(only(scene).id, Shown(checks={on.WEB: FAILED}))
    explained = explain("Node/n1", process.connection, chosen, scene.ledger(), {"nodes": ()}, {})
    (node,) = explained.policies[0].workloads
    assert node.eligible
    assert [row.workload for row in node.fates if "did not survive" in row.fate] == [on.WEB]
