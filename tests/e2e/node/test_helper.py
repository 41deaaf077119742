"""The helper pod on a node with a kernel of its own. That kernel is the judge."""

import os
import socket
from dataclasses import replace
from pathlib import Path

import httpx
import pytest

from tests.e2e.cluster import PATIENCE, Cluster, is_ready, restarts
from tests.e2e.manifests import HOSTNAME, Json, Workload, first_pod_on, on_nodes
from tests.e2e.node.guest import Guest
from tests.e2e.release import Release
from tests.support.waiting import until

pytestmark = [
    pytest.mark.full,
    pytest.mark.skipif(not os.environ.get("E2E_VM"), reason="it would reboot a real machine"),
]

WEB = Workload("web", grace=5)
_PROXY = "location /db { proxy_pass http://db/; proxy_connect_timeout 1s; }"
_WITH_PROXY = f"sed '/listen/a {_PROXY}' nginx.conf >/tmp/conf; exec nginx -c /tmp/conf"


@pytest.fixture
def guest(cluster: Cluster, spare_node: str) -> Guest:
    guest = Guest(cluster.node(spare_node))
    assert guest.boot_id() != Path("/proc/sys/kernel/random/boot_id").read_text().strip()
    return guest


def install(chaosd: Release, guest: Guest, action: str, **keys: object) -> None:
    """The Service check is off unless a test asks for it: it can saturate an emulated node."""
    policy = chaosd.policy(action, **{"shutdownProbe": False, "deadline": "10m", **keys})
    if policy["target"] == "pod":
        policy["select"]["nodes"] = f"{HOSTNAME}={guest.name}"
    chaosd.install(chaosd.live(policy))


def pod_on(chaosd: Release, guest: Guest, workload: Workload = WEB) -> Json:
    pods = chaosd.cluster.ready_pods(chaosd.shop, f"app={workload.name}", workload.replicas)
    (pod,) = (pod for pod in pods if pod["spec"]["nodeName"] == guest.name)
    return pod


def deploy(chaosd: Release, guest: Guest, workload: Workload = WEB) -> Json:
    chaosd.cluster.deploy(chaosd.shop, workload, first_pod_on(guest.name, workload))
    return pod_on(chaosd, guest, workload)


def test_a_crash_ends_one_confined_container(guest: Guest, chaosd: Release) -> None:
    install(chaosd, guest, "crash")
    victim = deploy(chaosd, guest)
    other = Workload("other", replicas=1, grace=5)
    chaosd.cluster.deploy(chaosd.shop, other, on_nodes(guest.name), opt_in=False)
    neighbour = pod_on(chaosd, guest, other)
    before, spared = guest.servers(victim), guest.servers(neighbour)
    print(chaosd.cluster.node(guest.name)["status"]["nodeInfo"])
    assert guest.run("stat -fc %T /sys/fs/cgroup; cat /proc/1/comm").split() == [
        "cgroup2fs",
        "systemd",
    ]
    assert guest.run(f"cat /proc/{min(before)}/attr/current").endswith("(enforce)")
    assert guest.run(f"grep Seccomp: /proc/{min(before)}/status").endswith("2")

    kill = chaosd.wait_for_verdict(chaosd.ask("attempt", "crash")["intent"])

    assert kill["verdict"] == "recovered"
    after = guest.servers(victim)
    assert len(after) == len(before) == len(spared)
    assert after.keys().isdisjoint(before)
    assert guest.servers(neighbour).keys() == spared.keys()
    (status,) = pod_on(chaosd, guest)["status"]["containerStatuses"]
    assert (status["restartCount"], status["lastState"]["terminated"]["exitCode"]) == (1, 137)


def test_a_halt_confirms_only_once_the_frozen_processes_run(guest: Guest, chaosd: Release) -> None:
    install(chaosd, guest, "freeze", hold="3m")
    victim = deploy(chaosd, guest)
    pids = guest.servers(victim).keys()
    assert pids

    chaosd.run("attempt", "freeze")
    assert guest.servers(victim) == dict.fromkeys(pids, "T")
    chaosd.run("halt", "--reason", "a test")

    thawed = guest.servers(victim)
    assert thawed.keys() == pids
    assert "T" not in thawed.values()
    assert restarts(pod_on(chaosd, guest)) == 0


def test_a_freeze_reads_the_sockets_of_a_confined_pod(guest: Guest, chaosd: Release) -> None:
    install(chaosd, guest, "freeze", hold="1m", shutdownProbe=True)
    victim = deploy(chaosd, guest)
    assert guest.run(f"cat /proc/{min(guest.servers(victim))}/attr/current").endswith("(enforce)")
    request = b"HEAD / HTTP/1.1\r\nHost: web\r\nConnection: keep-alive\r\n\r\n"

    with socket.create_connection((victim["status"]["podIP"], 8080), PATIENCE) as connection:
        connection.sendall(request)
        assert connection.recv(999).startswith(b"HTTP/1.1 200")
        intent = chaosd.ask("attempt", "freeze")["intent"]
        connection.sendall(request)
        callers = chaosd.wait_for_verdict(intent)["shown"]["callers"]

    print(callers)
    assert [(each["port"], each["conduct"]) for each in callers["seen"]] == [(8080, "waited")]


def test_a_cut_drops_only_the_calls_to_its_dependency(guest: Guest, chaosd: Release) -> None:
    install(chaosd, guest, "cut", hold="1m", shutdownProbe=True)
    cluster = chaosd.cluster
    cluster.deploy(chaosd.shop, Workload("db", replicas=1), opt_in=False)
    victim = deploy(
        chaosd, guest, replace(WEB, command=("sh", "-c", _WITH_PROXY), check_path="/db")
    )
    cluster.kubectl("-n", chaosd.shop, "annotate", "deployment/web", "chaosd.io/cut=db:80")
    pid = min(guest.servers(victim))

    def statuses() -> list[int]:
        urls = (f"http://{victim['status']['podIP']}:8080{path}" for path in ("/", "/db"))
        return [httpx.get(url, timeout=20, trust_env=False).status_code for url in urls]

    until(lambda: statuses() == [200, 200], statuses, PATIENCE)
    assert not guest.firewall(pid)

    intent = chaosd.ask("attempt", "cut")["intent"]
    assert statuses() == [200, 504]
    assert "drop" in guest.firewall(pid)
    kill = chaosd.wait_for_verdict(intent)

    assert kill["verdict"] == "recovered"
    assert kill["shown"]["cut"]["packets"] > 0
    assert statuses() == [200, 200]
    assert not guest.firewall(pid)
    print(chaosd.run("history").stdout)


@pytest.mark.parametrize("pdb", ["respect", "bypass"])
def test_a_reboot_happens_once_and_the_node_returns(
    pdb: str, guest: Guest, chaosd: Release
) -> None:
    install(chaosd, guest, "reboot", pdb=pdb)
    cluster = chaosd.cluster
    victim = deploy(chaosd, guest)
    if pdb == "bypass":
        cluster.wait_until_pods_are_old(guest.name)
    first_boot = guest.boot_id()

    intent = chaosd.ask("attempt", "reboot")["intent"]

    def new_boot() -> str | None:
        reported = cluster.node(guest.name)["status"]["nodeInfo"]["bootID"]
        return None if reported == first_boot else reported

    second_boot = until(new_boot, "the reboot", 2 * PATIENCE)
    kill = chaosd.wait_for_verdict(intent)
    print(chaosd.run("history").stdout)

    assert (kill["action"], kill["verdict"]) == ("reboot", "recovered")
    assert is_ready(cluster.node(guest.name))
    assert not cluster.is_drained(guest.name)
    # Without a drain, the pod stays on the node, and must be running again by the verdict.
    assert bool(guest.servers(victim)) == (pdb == "bypass")
    assert (victim["metadata"]["uid"] in cluster.pod_uids(chaosd.shop, WEB)) == (pdb == "bypass")
    until(lambda: not cluster.pods(chaosd.helpers, ""), "the helper to go", PATIENCE)
    assert guest.boot_id() == second_boot


def test_a_reboot_without_a_drain_gets_a_result(guest: Guest, chaosd: Release) -> None:
    install(chaosd, guest, "reboot", pdb="bypass", shutdownProbe=True)
    web = replace(WEB, check_path="/")
    deploy(chaosd, guest, web)
    chaosd.cluster.wait_until_pods_are_old(guest.name)

    print(chaosd.run("attempt", "reboot", "--verdict", check=False).stdout)

    (kill,) = chaosd.kills()
    check = kill["shown"]["checks"][web.key(chaosd.shop)]
    print(check)
    # The emulated node is slow even before its death, and chaosd must then say so.
    assert check.get("served") == "yes" or (check["why"] and "served" not in check)
    assert (kill["shown"]["withoutDrain"], check["dead"]["pods"]) == (True, 1)
