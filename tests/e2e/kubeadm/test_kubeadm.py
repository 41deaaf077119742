"""Kills on kubeadm's control plane, beside an independent client of the Kubernetes API.

The tests share one installation, and run in this order. The last leaves etcd slow to elect.
"""

import json
import sys
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import pytest
import yaml

from tests.e2e.cluster import PATIENCE, Cluster, nodes_of
from tests.e2e.kubeadm.nodes import ROLE, ControlNodes
from tests.e2e.kubeadm.steps import Steps
from tests.e2e.kubeadm.writer import BALANCER, writing
from tests.e2e.manifests import Json, Workload, first_pod_on
from tests.e2e.outside import run_outside
from tests.e2e.release import NEVER, Release
from tests.support.waiting import until

pytestmark = pytest.mark.full

PROGRAM = str(Path(sys.executable).with_name("chaosd"))
API_SERVER = "kube-apiserver"
MANAGER = "kube-controller-manager"
LIMIT = 10
"""The seconds of a stall that fail a kill."""
AGREEMENT = 4
"""Seconds. The writer pauses, and waits for a lost write, at both ends of a stall."""
ELECTION_TIMEOUT = 30


@pytest.fixture(scope="module")
def nodes(cluster: Cluster) -> ControlNodes:
    return ControlNodes(cluster)


@pytest.fixture(scope="module")
def steps(cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> Steps:
    return Steps(cluster, tmp_path_factory.mktemp("checkout"))


@pytest.fixture(scope="module")
def chaosd(cluster: Cluster, nodes: ControlNodes, steps: Steps) -> Iterator[Release]:
    """The installation of the page."""
    release = Release(cluster, "e2e-kubeadm", steps.folder)
    release.namespace, release.helpers = "chaosd", "chaosd-helper"
    try:
        steps.install(nodes)
        yield release
    finally:
        print(release.log(tail=300))
        steps.run(steps.uninstall)


@pytest.fixture(scope="module")
def extended(cluster: Cluster, chaosd: Release, steps: Steps) -> Release:
    """The same, with policies for the control plane and a drain."""
    page = yaml.safe_load(steps.configuration)
    crash = {"target": "controlPlane", "action": "crash", "select": {"minAge": "0s"}}
    crashes = (
        {"name": name, "components": [name], "schedule": NEVER, "cooldown": "0s", **crash}
        for name in (API_SERVER, MANAGER)
    )
    drain = chaosd.policy("drain", hold="1s")
    cluster.kubectl("label", "--overwrite", "node", "--selector", ROLE, "chaosd.io/enabled=true")
    # The affinity also restarts the pod, which then has the new file at once.
    chaosd.upgrade(
        chaosd.live(*page["policies"], *crashes, drain, etcd=page["etcd"]),
        f"--set-json=affinity={json.dumps(cluster.steady_affinity)}",
    )
    chaosd.wait_for_rollout()
    return chaosd


def ask_outside(chaosd: Release, *arguments: str) -> Json:
    """Run a command through the balancer: `kubectl exec` would end with its API server."""
    return json.loads(run_outside(chaosd, *arguments, "--output=json")[1] or "{}")


def kill(chaosd: Release, policy: str) -> Json:
    """Attempt until the cluster has got over the test before, and return the verdict."""

    def attempt() -> Json | None:
        answer = ask_outside(chaosd, "attempt", policy, "--verdict")
        return None if answer["result"] == "skipped" else answer["verdict"]

    return until(attempt, f"a kill by {policy}", PATIENCE)


def read_stalls(chaosd: Release, gaps: dict[str, float]) -> dict[str, float]:
    """The stalls that counted for the last kill, by node. They must agree with the writer's."""
    servers = chaosd.kills()[0]["shown"]["kubernetesApi"]["servers"]
    print(servers)
    assert {server["node"] for server in servers} == gaps.keys() - {BALANCER}
    counted = (server for server in servers if not server.get("isExcused"))
    stalls = {server["node"]: server.get("stall", 0.0) for server in counted}
    assert stalls == pytest.approx({node: gaps[node] for node in stalls}, abs=AGREEMENT)
    return stalls


def restarted(nodes: ControlNodes, component: str, before: dict[str, int]) -> list[str]:
    return [node for node, count in nodes.restarts(component).items() if count > before[node]]


def test_a_laptop_names_the_command_that_sees_the_members(chaosd: Release, steps: Steps) -> None:
    assert "3 of 3 voters healthy" in steps.run(steps.explain)
    outside = chaosd.cluster.run(PROGRAM, "explain", "Etcd/main")
    assert "Etcd/main: not checked from here" in outside.stdout
    assert steps.explain in outside.stderr


def test_the_platform_is_recognized(chaosd: Release) -> None:
    assert chaosd.ask("check", "--cluster")["platform"]["name"] == "kubeadm"


def test_moving_the_leader_is_survived(chaosd: Release, nodes: ControlNodes, steps: Steps) -> None:
    leader, before = nodes.leader(), nodes.restarts("etcd")
    with writing(nodes) as gaps:
        result = steps.run(steps.move_leader)
    assert result.startswith("SURVIVED")
    assert nodes.leader() != leader
    assert restarted(nodes, "etcd", before) == []
    assert sorted(read_stalls(chaosd, gaps)) == nodes.names
    assert max(gaps.values()) < LIMIT


@pytest.mark.parametrize("role", ["follower", "leader"])
def test_a_kill_of_a_member_is_survived(
    chaosd: Release, nodes: ControlNodes, steps: Steps, role: str
) -> None:
    leader, before = nodes.leader(), nodes.restarts("etcd")
    with writing(nodes) as gaps:
        result = steps.run(steps.kill_leader if role == "leader" else steps.kill_follower)
    (victim,) = restarted(nodes, "etcd", before)
    others = set(nodes.names) - {victim}
    assert (victim == leader) == (role == "leader")
    assert result.startswith("SURVIVED")
    assert f"{role} etcd-{victim}" in result
    assert read_stalls(chaosd, gaps).keys() == others
    assert all(gaps[node] < LIMIT for node in others)


def test_a_crash_of_an_api_server_is_only_recovered(extended: Release, nodes: ControlNodes) -> None:
    before = nodes.restarts(API_SERVER)
    with writing(nodes) as gaps:
        verdict = kill(extended, API_SERVER)
    (victim,) = restarted(nodes, API_SERVER, before)
    assert verdict["summary"].startswith("RECOVERED")
    assert read_stalls(extended, gaps).keys() == set(nodes.names) - {victim}
    assert all(gap < LIMIT for name, gap in gaps.items() if name != victim)


def test_the_leading_controller_manager_is_replaced(extended: Release, nodes: ControlNodes) -> None:
    def read_holder() -> str:
        lease = f"/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/{MANAGER}"
        return extended.cluster.get(lease)["spec"]["holderIdentity"]

    before, holder = nodes.restarts(MANAGER), read_holder()
    with writing(nodes) as gaps:
        verdict = kill(extended, MANAGER)
    victim, successor = holder.partition("_")[0], read_holder()
    assert restarted(nodes, MANAGER, before) == [victim]
    assert successor != holder
    # Its container restarts before the Lease expires, so it may win again. That tests no failover.
    leads_again = successor.partition("_")[0] == victim
    assert verdict["summary"].startswith("RECOVERED" if leads_again else "SURVIVED")
    assert verdict["failoverSeconds"] > 0
    assert max(gaps.values()) < LIMIT


def test_a_drain_of_a_worker_is_survived(
    cluster: Cluster, extended: Release, spare_node: str
) -> None:
    web = Workload("web", pre_stop=5, check_path="/")
    cluster.kubectl("create", "namespace", extended.shop)
    cluster.deploy(extended.shop, web, first_pod_on(spare_node, web))
    assert spare_node in nodes_of(cluster, extended.shop)
    verdict = kill(extended, "drain")
    assert verdict["summary"].startswith("SURVIVED")
    assert spare_node not in nodes_of(cluster, extended.shop)
    cluster.kubectl("delete", "namespace", extended.shop, "--wait=false")


def test_a_hung_member_stops_all_kills_and_is_named(extended: Release, nodes: ControlNodes) -> None:
    member = nodes.followers()[0]
    kills = len(extended.kills())
    before = nodes.restarts("etcd")

    def names_member(policy: str) -> bool:
        """The command or the daemon may first lose a request at the member's API server."""
        done = extended.cluster.run(PROGRAM, "attempt", policy, check=False)
        print(done.stderr)
        assert done.returncode != 0, done.stdout
        reason = done.stderr.partition("skipped, so nothing was killed: ")[2].partition("\n")[0]
        return f"not {member} " in reason and reason.endswith("[etcdUnhealthy]")

    with nodes.hanging(member):
        for policy in (API_SERVER, MANAGER, "move-leader", "kill-follower", "kill-leader"):
            until(partial(names_member, policy), f"{policy} to name {member}", 90)
    assert restarted(nodes, "etcd", before) == []
    assert len(extended.kills()) == kills


@pytest.mark.parametrize("replicas", [1, 2])
def test_a_slow_election_is_not_survived(
    extended: Release, nodes: ControlNodes, replicas: int
) -> None:
    """The followers vote for nobody until their timeout, not even for the restarted leader."""
    extended.upgrade(None, f"--set=replicaCount={replicas}")
    extended.wait_for_rollout()
    followers = nodes.followers()
    for node in followers:
        nodes.set_election_timeout(node, ELECTION_TIMEOUT)
    with writing(nodes) as gaps:
        verdict = kill(extended, "kill-leader")
    assert min(gaps.values()) > ELECTION_TIMEOUT - AGREEMENT
    assert verdict["summary"].startswith("NOT SURVIVED")
    assert "apiStalls" in verdict["weaknesses"]
    assert sorted(read_stalls(extended, gaps)) == followers
    extended.run("forgive", "Etcd/main")
