"""Pods that end at once: after a hook that didn't wait, or in the middle of their work."""

import msgspec
import pytest
import yaml

from chaosd.evidence.weakness_table import DROPS_CONNECTIONS, DROPS_WORK
from chaosd.k8s.pods import ContainerStatus
from chaosd.ledger.shown import Served, Shown
from chaosd.measure.service.containers import Patchable, ServingPod
from chaosd.measure.service.kept_serving import KillTimes
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.shutdown.failed_hooks import with_failed_sleeps
from chaosd.measure.shutdown.pod_exit import PodExit
from chaosd.measure.shutdown.pod_exit_samples import EndSamples
from chaosd.measure.shutdown.sleep_fix import suggest_pod_sleep
from chaosd.measure.shutdown.worker_exit import find_worker_exit, with_worker_exit
from chaosd.sandbox.pods import ON_SIGTERM
from chaosd.sandbox.writes import DeleteOptions, delete_pod
from tests.measure.kills import PROBED, Kills, web
from tests.measure.pods import pod
from tests.support import scenarios
from tests.support.tables import named_rows


def runs(*command):
    return {"lifecycle": {"preStop": {"exec": {"command": list(command)}}}}


@named_rows(
    ("container", "ended", "closed", "failed"),
    {
        "it ended early": (runs("sleep", "10"), 2, None, {"main": 10}),
        "it closed its port early": (runs("sh", "-c", "sleep 10"), 20, "main", {"main": 10}),
        "it slept": (runs("sleep", "10"), 11, None, {}),
        "nothing was seen": (runs("sleep", "10"), None, None, {}),
        "the grace period ended it": (runs("sleep", "600"), 32, None, {}),
        "it does more than sleep": (runs("sh", "-c", "sleep 10; drain"), 2, "main", {}),
        "the action": ({"lifecycle": {"preStop": {"sleep": {"seconds": 10}}}}, 2, "main", {}),
    },
)
def test_a_sleep_command_has_failed_only_if_that_was_seen(container, ended, closed, failed):
    patchable = with_failed_sleeps(Patchable(), pod(**container), ended, lambda _: closed)
    assert patchable.failed_sleeps == failed


def test_without_the_sleep_action_the_image_needs_the_command():
    victim = pod(**runs("sleep", "10"))
    patchable = with_failed_sleeps(Patchable(has_sleep_action=False), victim, 2)
    remedy = suggest_pod_sleep(victim, victim.own_containers[0], Serving(), patchable)
    assert remedy.startswith("Add the command of its preStop hook to the image of container main.")


@pytest.mark.realtime
def test_a_hook_that_did_not_wait_is_replaced(tmp_path):
    kills = Kills(tmp_path, web(2, PROBED | runs("sleep", "20s")))  # the sandbox lacks the suffix
    with kills.site, kills.daemon:
        weaknesses = (weakness for _ in range(5) for weakness in kills.next().weaknesses)
        weakness = next(each for each in weaknesses if each.code == DROPS_CONNECTIONS)
    assert "Its preStop hook didn't wait for 20 s" in weakness.said
    (container,) = yaml.safe_load(weakness.remedy)["spec"]["template"]["spec"]["containers"]
    assert container["lifecycle"] == {"preStop": {"exec": None, "sleep": {"seconds": 20}}}


def exited(code, ran, ended):
    status = {"name": "main", "state": {"terminated": {"exitCode": code}}}
    return PodExit(ran, ended, (msgspec.convert(status, ContainerStatus),))


@named_rows(
    ("container", "ending", "hint", "is_cleared"),
    {
        "at once": ({}, exited(143, 0, 2), "SIGTERM ended container main at once", False),
        "after a sleep": (
            runs("sleep", "10"),
            exited(143, 10, 12),
            "SIGTERM ended container main at once",
            False,
        ),
        "seen late": ({}, exited(143, 0, 20), "SIGTERM ended container main", False),
        "it took its time": ({}, exited(143, 12, 13), "", True),
        "a clean exit": ({}, exited(0, 0, 2), "", True),
    },
)
def test_code_143_of_an_unknown_worker_is_at_most_a_hint(container, ending, hint, is_cleared):
    worker = pod(**container)
    shown = with_worker_exit(Shown(), worker, 30, ending, find_worker_exit(worker, "main", ending))
    assert shown.unknown.get(DROPS_WORK, "").partition(" (")[0] == hint
    assert (DROPS_WORK in shown.passed, shown.weaknesses) == (is_cleared, ())


def workers(cluster):
    scenarios.deployment(cluster, "shop", "web", 2, opt_in=True)
    with cluster.edit("deployments.apps", "shop", "web") as item:
        item["spec"]["template"]["metadata"]["annotations"] = {ON_SIGTERM: "die"}


@pytest.mark.realtime
def test_an_old_worker_that_is_gone_before_the_first_read_has_an_exit_code(tmp_path):
    kills = Kills(tmp_path, workers)
    cluster, api = kills.site.cluster, kills.daemon.connection.api
    with kills.site, kills.daemon:
        pods = cluster.all("pods", "shop")
        oldest = min(pods, key=lambda each: int(each["metadata"]["resourceVersion"]))
        samples = EndSamples(api, msgspec.convert(oldest, ServingPod), worker="main")
        now = api.clock.boot()
        with cluster.lock:
            delete_pod(cluster, oldest, DeleteOptions())
        kills.site.until(lambda: not cluster.get("pods", "shop", oldest["metadata"]["name"]))
        samples.read(KillTimes(now, now), 30)
    assert "(exit code 143)" in samples.evaluate(30).unknown[DROPS_WORK]


@pytest.mark.realtime
def test_an_eviction_reads_the_exit_code_of_a_worker(tmp_path):
    shown = Kills(tmp_path, workers).first(lambda check: check.served is Served.NO_SERVICE)
    assert "(exit code 143)" in shown.unknown[DROPS_WORK]
    assert shown.unknown[DROPS_WORK].endswith("after a clean shutdown")
