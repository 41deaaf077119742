"""Halting, upgrading, and many commands at once."""

import select
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest

from tests.e2e.cluster import Cluster, restarts
from tests.e2e.manifests import Workload, python
from tests.e2e.release import Release
from tests.support.waiting import until

WEB = Workload("web")


def assert_is_halted(chaosd: Release) -> None:
    answer = chaosd.ask("attempt", "evict", check=False)
    assert answer["intent"] is None
    assert "halted" in [reason["code"] for reason in answer["reasons"]]


def test_either_halt_stops_kills_until_resume(cluster: Cluster, chaosd: Release) -> None:
    chaosd.install(chaosd.live(chaosd.policy("evict")))
    pods = cluster.deploy(chaosd.shop, WEB)

    assert chaosd.ask("halt")["acknowledged"]
    assert_is_halted(chaosd)
    chaosd.run("resume")
    chaosd.kubectl("annotate", "configmap", "chaosd-ledger", "chaosd.io/halt=incident 4711")
    assert_is_halted(chaosd)
    assert cluster.pod_uids(chaosd.shop, WEB) == pods

    chaosd.run("resume")
    assert chaosd.ask("attempt", "evict")["result"] == "killed"
    assert len(pods - cluster.pod_uids(chaosd.shop, WEB)) == 1


def test_a_rolling_upgrade_of_two_replicas_keeps_the_open_kill_and_the_limits(
    cluster: Cluster, chaosd: Release
) -> None:
    # Its next pod becomes Ready only when the test says so.
    gated = Workload("gated", python())
    manifests = gated.manifests(cluster.workload_image, cluster.steady_affinity)
    manifests[0]["spec"]["template"]["spec"]["readinessGates"] = [{"conditionType": "e2e/open"}]
    cluster.apply(chaosd.shop, manifests)
    policy = chaosd.policy("evict", deadline="10m")
    chaosd.install(chaosd.live(policy, limits={"perHour": 1}), "--set=replicaCount=2")
    open_gates(cluster, chaosd.shop, gated)
    first_leader = chaosd.leader()
    intent = chaosd.ask("attempt", "evict")["intent"]

    chaosd.upgrade(None, "--set-string=podAnnotations.release=2")
    chaosd.wait_for_rollout()
    assert chaosd.leader() != first_leader
    open_gates(cluster, chaosd.shop, gated)

    assert chaosd.wait_for_verdict(intent)["verdict"] == "recovered"
    refused = chaosd.ask("attempt", "evict", check=False)
    assert "limitPerHour" in [reason["code"] for reason in refused["reasons"]]
    assert [kill["id"] for kill in chaosd.kills()] == [intent]
    assert [restarts(pod) for pod in chaosd.pods()] == [0, 0]


def open_gates(cluster: Cluster, namespace: str, workload: Workload) -> None:
    patch = '{"status": {"conditions": [{"type": "e2e/open", "status": "True"}]}}'
    for pod in cluster.pods(namespace, f"app={workload.name}"):
        if "deletionTimestamp" not in pod["metadata"]:
            name = pod["metadata"]["name"]
            cluster.kubectl(
                "-n", namespace, "patch", "pod", name, "--subresource=status", "-p", patch
            )
    cluster.pod_uids(namespace, workload)


@pytest.mark.parametrize(
    "flags",
    [
        pytest.param((), id="default-limit", marks=pytest.mark.full),
        pytest.param(("--set=resources.limits.memory=256Mi",), id="256Mi"),
    ],
)
def test_the_daemon_outlives_ten_commands_at_once(chaosd: Release, flags: tuple[str, ...]) -> None:
    chaosd.install(None, *flags)
    reading = ["status"] * 6 + ["explain", "history", "report", "status"]
    with ThreadPoolExecutor(10) as pool:
        for commands in (reading, ["halt"] * 10):
            list(pool.map(chaosd.run, commands))
    assert [restarts(pod) for pod in chaosd.pods()] == [0]


def test_halt_does_not_wait_behind_commands_that_hang(cluster: Cluster, chaosd: Release) -> None:
    chaosd.install(None, "--set=resources.limits.memory=256Mi")
    in_pod = ["kubectl", "-n", chaosd.namespace, "exec", "-i", "deployment/chaosd", "--"]
    # Each reads its input until that ends. One runs, and nine wait behind it.
    command = [*in_pod, "chaosd", "risks", "--file", "-"]
    pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
    with ExitStack() as stack:
        hanging = [
            stack.enter_context(subprocess.Popen(command, env=cluster.environ, text=True, **pipes))
            for _ in range(10)
        ]
        for process in hanging:
            stack.callback(process.stdin.close)
        wait_until_all_but_one_wait(hanging)

        halt = chaosd.run("halt")
        assert "halted everything" in halt.stdout
        assert "waiting for other commands" not in halt.stderr
        assert [process.poll() for process in hanging] == [None] * 10
    assert [restarts(pod) for pod in chaosd.pods()] == [0]


def wait_until_all_but_one_wait(processes: list[subprocess.Popen[str]]) -> None:
    streams = [process.stderr for process in processes]
    until(lambda: len(select.select(streams, [], [], 0)[0]) >= len(streams) - 1, "nine that wait")


@pytest.mark.full
def test_no_module_of_the_image_has_to_be_compiled(chaosd: Release) -> None:
    chaosd.install()
    code = (
        "import os, sys, chaosd.cli.main, chaosd.cli.halt, chaosd.daemon.process\n"
        "import chaosd.daemon.instruments, chaosd.daemon.web_routes\n"
        "cached = [getattr(m.__spec__, 'cached', None) for m in sys.modules.values()"
        " if getattr(m, '__spec__', None)]\n"
        "print(sum(map(bool, cached)), *(c for c in cached if c and not os.path.exists(c)))"
    )
    count, *missing = chaosd.kubectl(
        "exec", "deployment/chaosd", "--", "python", "-c", code
    ).split()
    assert int(count) > 100
    assert missing == []
