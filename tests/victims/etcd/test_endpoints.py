"""Members that are declared by endpoints: on nodes, in static pods, in named pods, or outside."""

from dataclasses import replace
from typing import Any

import pytest

from chaosd.config.model import NO_NODE, EtcdCluster
from chaosd.ledger.ledger import StepAction
from chaosd.victims.etcd.guard import Guarded
from chaosd.victims.etcd.health import with_open_intents
from chaosd.victims.etcd.placement import declared_pods
from chaosd.victims.target import Examined, Impact
from tests.support import scenarios
from tests.support.etcd import FakeEtcd, FakeMember
from tests.victims.etcd.asked import LOCK, MEMBER, MOVE, asked, examined, reserved, veto
from tests.victims.etcd.lab import HELPER, EtcdLab, pods_lab, stacked_lab, static_pod
from tests.victims.scopes import codes

REBOOT = Impact(machines=("node-a",))


def by_endpoints(*, static: bool) -> EtcdLab:
    lab = stacked_lab(static=static)
    return declare(lab)


def declare(lab: EtcdLab, **fields: Any) -> EtcdLab:
    endpoints = tuple(member.client for member in lab.etcd.members.values())
    return lab.wire(lab.etcd, EtcdCluster("main", endpoints, **fields))


def kill(lab: EtcdLab, member: str = "cp-1") -> Examined:
    return examined(lab, member, helper=HELPER)


def recheck(lab: EtcdLab, first: Examined, **policy: Any) -> set[str]:
    return codes(lab.target.recheck(lab.scope(HELPER, **policy), *reserved(lab, first)).reasons)


def add_static_pod(lab: EtcdLab, name: str, *flags: str) -> None:
    static_pod(lab.cluster, name, "cp-1", lab.etcd.members["cp-1"].client[8:-5])
    with lab.cluster.edit("pods", "kube-system", name) as pod:
        pod["spec"]["containers"][0]["command"] = ["etcd", *flags]


# ---- on nodes


def test_a_process_is_killed_by_its_peer_port() -> None:
    lab = by_endpoints(static=False)
    assert codes(examined(lab, "cp-1").reasons) == {"noHelper"}
    first = kill(lab)
    assert (first.reasons, first.first) == ((), StepAction.KILL_PROCESS)
    assert first.victim is not None
    assert (first.victim.name, first.victim.container) == ("cp-1", "etcd:2380")
    assert recheck(lab, first) == set()


@pytest.mark.parametrize("static", [True, False])
def test_the_guard_counts_the_member_also_right_before_the_kill(static: bool) -> None:
    lab = by_endpoints(static=static)
    first = kill(lab)
    impacts = (first.impact, lab.target.impact(*reserved(lab, first)))
    assert [asked(lab, impact) for impact in impacts] == [Guarded((), LOCK)] * 2
    lab.etcd.members["cp-2"].up = False
    assert all("etcdQuorum" in codes(asked(lab, impact).reasons) for impact in impacts)


@pytest.mark.parametrize("static", [True, False])
def test_changes_right_before_the_kill(static: bool) -> None:
    lab = by_endpoints(static=static)
    first = kill(lab)
    lab.etcd.led_by = "b1"
    assert recheck(lab, first, member="follower") == {"etcdRole"}
    veto(lab, "nodes", "", "cp-1")
    assert recheck(lab, first) == codes(kill(lab).reasons) == {"vetoed"}


def test_a_process_that_is_not_the_member_any_more() -> None:
    lab = by_endpoints(static=False)
    first = kill(lab)
    lab.etcd.members["cp-1"].peer = lab.etcd.members["cp-1"].client.replace("2379", "2390")
    assert recheck(lab, first) == {"etcdRole"}


def test_a_node_that_is_not_ready() -> None:
    lab = by_endpoints(static=False)
    scenarios.set_node_ready(lab.cluster, "cp-1", False)
    assert codes(kill(lab).reasons) == {"nodeNotReady"}


def test_peer_urls_count_before_an_endpoint_that_may_be_a_proxy() -> None:
    lab = by_endpoints(static=False)
    member = lab.etcd.members["cp-1"]
    member.peer = member.client.replace("2379", "2380")
    member.client = "https://node-a:32379"
    declare(lab)
    assert asked(lab, REBOOT) == Guarded()
    assert kill(lab).impact.machines == ("cp-1",)


@pytest.mark.parametrize("host", ["cp-1.corp.example", "192.0.2.1"])
def test_a_similar_name_protects_a_member_but_does_not_kill_it(host: str) -> None:
    lab = by_endpoints(static=False)
    lab.etcd.members["cp-1"].client = f"https://{host}:2379"
    declare(lab)
    assert asked(lab, Impact(machines=("cp-1",))) == Guarded((), LOCK)
    assert "name the members' nodes under nodes" in str(kill(lab).reasons)
    declare(lab, nodes=("cp-0", "cp-1", "cp-2"))
    assert kill(lab).first is StepAction.KILL_PROCESS


# ---- in pods


def test_a_static_pod_is_found_among_those_of_its_node() -> None:
    lab = by_endpoints(static=True)
    add_static_pod(lab, "events", "--listen-peer-urls=https://[::]:2382")
    first = kill(lab)
    assert (first.reasons, first.first) == ((), StepAction.CRASH)
    assert first.impact.crashed == ("kube-system/etcd-cp-1",)
    assert recheck(lab, first) == set()
    veto(lab, "pods", "kube-system", "etcd-cp-1")
    assert recheck(lab, first) == {"vetoed"}
    lab.etcd.led_by = "b1"
    assert codes(examined(lab, "cp-1", **MOVE).reasons) == {"vetoed"}


def test_two_pods_that_may_be_the_member() -> None:
    lab = by_endpoints(static=True)
    add_static_pod(lab, "other", "--config-file=/etc/etcd.yaml")
    assert "declare the cluster by pods" in str(kill(lab).reasons)


def test_an_ordinary_pod_in_its_nodes_network_is_not_killed_as_a_process() -> None:
    lab = by_endpoints(static=True)
    with lab.cluster.edit("pods", "kube-system", "etcd-cp-1") as pod:
        pod["metadata"]["annotations"] = {}
        del pod["metadata"]["ownerReferences"]
    assert "declare the cluster by pods" in str(kill(lab).reasons)


def test_only_static_pods_at_the_endpoints_count_as_declared() -> None:
    lab = by_endpoints(static=True)
    add_static_pod(lab, "events", "--listen-client-urls=https://0.0.0.0:4002")
    pods = [pod for page in lab.reads.pods_on("cp-1") for pod in page]
    assert declared_pods(lab.configuration(), pods) == {"kube-system/etcd-cp-1"}
    assert declared_pods(declare(lab, nodes=NO_NODE).configuration(), pods) == set()


def test_pods_that_are_declared_by_their_dns_names() -> None:
    lab = declare(pods_lab())
    first = examined(lab, "etcd-1")
    assert (first.reasons, first.impact.pods) == ((), ("data/etcd-1",))
    assert recheck(lab, first) == set()
    assert asked(lab, MEMBER) == Guarded((), LOCK)
    lab.etcd.members["etcd-2"].up = False
    assert "etcdQuorum" in codes(asked(lab, MEMBER).reasons)


# ---- at addresses that no node has


def outside(*hosts: str) -> EtcdLab:
    lab = pods_lab()
    members = [
        FakeMember(f"c{number}", f"m{number}", f"https://{host}:{2379 + number}")
        for number, host in enumerate(hosts or ("192.0.2.1", "192.0.2.2", "192.0.2.3"))
    ]
    lab.etcd = FakeEtcd({member.name: member for member in members})
    return declare(lab)


def test_a_node_may_reboot_while_the_cluster_can_lose_a_member() -> None:
    """The node may have the address of one, without reporting it."""
    lab = outside()
    assert asked(lab, REBOOT) == Guarded((), LOCK)
    assert "not be killed" in str(kill(lab, "m1").reasons)
    lab.etcd.members["m2"].up = False
    refusal = asked(lab, REBOOT).reasons
    assert "etcdQuorum" in codes(refusal)
    assert "nodes: none" in refusal[-1].detail
    assert asked(declare(lab, nodes=NO_NODE), REBOOT) == Guarded()


def test_no_node_is_terminated_until_the_declaration_says_where_members_run() -> None:
    [reason] = asked(outside(), Impact(machines=("node-a",), disks_lost=True)).reasons
    assert (reason.code, "nodes: none" in reason.detail) == ("etcdData", True)


def test_members_at_one_address_go_down_together() -> None:
    assert "etcdQuorum" in codes(
        asked(outside("192.0.2.1", "192.0.2.1", "192.0.2.3"), REBOOT).reasons
    )


def test_members_at_the_addresses_of_a_nodes_pods_go_down_with_it() -> None:
    lab = outside()
    pod = lab.cluster.all("pods", "shop")[0]
    with lab.cluster.edit("pods", "shop", pod["metadata"]["name"]) as item:
        item["status"] |= {"podIP": "192.0.2.1", "podIPs": [{"ip": "192.0.2.1"}]}
    assert "etcdQuorum" in codes(asked(lab, Impact(machines=(pod["spec"]["nodeName"],))).reasons)


# ---- in the status


def test_alarms_and_running_kills() -> None:
    lab = by_endpoints(static=False)
    intent, _ = reserved(lab, kill(lab))
    lab.etcd.members["cp-2"].alarms = ("NOSPACE",)
    health = lab.clusters.read_health(lab.declared[0], lab.clock.now())
    assert [member.alarms for member in health.members] == [(), (), ("NOSPACE",)]
    assert with_open_intents(health, [intent]).under_way == (
        "under way: kill by policy etcd, victim cp-1",
    )
    other = lab.clusters.read_health(replace(lab.declared[0], name="events"), lab.clock.now())
    assert with_open_intents(other, [intent]).under_way == ()
