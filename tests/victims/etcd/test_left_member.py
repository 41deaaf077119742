"""A pod that was removed from etcd's membership, as a chart's preStop hook may do."""

import pytest

from chaosd.reasons import Code
from chaosd.victims.etcd.health import Place, read_health
from tests.support.etcd import AT, reply
from tests.support.scenes.etcd_scene import POLICIES, etcd, scene_of


@pytest.mark.parametrize("policy", ["etcd", "evict"])
@pytest.mark.parametrize("is_running", [False, True])
def test_the_attempt_is_skipped_and_names_the_pod(policy, is_running):
    scene, process = scene_of(POLICIES[policy])
    for member in etcd(scene).members.values():
        member.lists = ("etcd-0", "etcd-1")
    etcd(scene).members["etcd-2"].up = is_running
    ended = process.attempt()
    assert (ended.result, scene.victims()) == ("skipped", [])
    text = " ".join(reason.detail for reason in ended.reasons)
    assert "the pod shop/etcd-2 isn't a member" in text
    assert "declare" not in text


def describe(*answers):
    """The reason about the pods etcd-N, for the numbers and answers that are given."""
    places = [(Place(f"http://10.0.0.{n}:2379", f"db/etcd-{n}"), answer) for n, answer in answers]
    reasons = read_health("main", AT, places).against
    (detail,) = (reason.detail for reason in reasons if reason.code is Code.ETCD_UNREADABLE)
    return detail.removeprefix("etcd main: ")


def test_several_pods_that_left_are_named():
    text = describe(*enumerate((*map(reply, "abc"), "refused", reply("8"))))
    assert text.startswith("the pods db/etcd-3, db/etcd-4 aren't members")


def test_a_member_that_is_only_down_is_not_said_to_have_left():
    text = describe(*enumerate((reply("a"), reply("b"), "refused", "refused")))
    assert text.startswith("not all of db/etcd-2, db/etcd-3 are members")


def test_a_pod_that_answers_at_another_address_has_not_left():
    text = describe(*enumerate(map(reply, "abc")), (2, "refused"))
    assert text.endswith("declare each with its own address")
