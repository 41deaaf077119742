"""While an etcd member hangs, an attempt kills nothing, and its first reason names the member."""

from dataclasses import replace

import pytest

from chaosd.config.model import EtcdCluster, MemberRole
from chaosd.reasons import Code
from chaosd.refusals import describe_refusal, real_reasons
from tests.support.etcd import FakeEtcd, FakeMember
from tests.support.scenes import etcd_scene
from tests.support.scenes.cluster_side import cordon
from tests.support.scenes.control_plane import plane


@pytest.mark.parametrize("role", ["leader", "follower", "any"])
@pytest.mark.parametrize("leader", ["a0", "a1"])
def test_a_role_does_not_hide_the_member(role: MemberRole, leader: str) -> None:
    scene, process = etcd_scene.scene_of(replace(etcd_scene.POLICIES["etcd"], member=role))
    etcd_scene.etcd(scene).led_by = leader
    etcd_scene.etcd(scene).members["etcd-2"].silent = True
    (reason,) = real_reasons(process.attempt().reasons)
    assert reason.code is Code.ETCD_UNHEALTHY
    assert "etcd-2" in reason.detail


def test_no_api_server_is_crashed_although_all_pods_are_ready() -> None:
    scene = plane(nodes=3)
    members = {
        f"cp-{number}": FakeMember(f"a{number}", f"cp-{number}", f"http://192.0.2.{number}:2379")
        for number in range(3)
    }
    scene.sandbox.etcd = FakeEtcd(members)
    endpoints = tuple(member.client for member in members.values())
    process = scene.leader()
    etcd_scene.reload(scene, process, etcd=(EtcdCluster("main", endpoints, nodes=tuple(members)),))
    members["cp-2"].silent = True
    (reason,) = real_reasons(process.attempt().reasons)
    assert reason.code is Code.ETCD_UNHEALTHY
    assert "cp-2" in reason.detail
    members["cp-2"].silent = False
    assert process.attempt().intent is not None


def test_an_attempt_on_the_control_plane_names_the_node_in_its_way() -> None:
    scene = plane()
    cordon(scene.cluster, "cp-1")
    assert "node cp-1" in describe_refusal(scene.leader().attempt().reasons)[0]
