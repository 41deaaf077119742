"""What happens to the pod decides whether a kill repeats a known failure, and not the action.

The policies are read from YAML, so they have the defaults that users get.
"""

from datetime import timedelta
from itertools import permutations, product
from typing import Any

import pytest
from msgspec.structs import replace

from chaosd.config.model import Action
from chaosd.history.records import Kill
from chaosd.ledger.ledger import Revision, workload_hash
from chaosd.ledger.node_pods import Fate, NodePods
from chaosd.ledger.shown import Bystanders, Hurt, Served, ServiceCheck, Shown
from chaosd.ledger.worker import Worker
from chaosd.reasons import Code
from tests.evidence.kills import DOWN, KEPT, NOW, WEB, checked, kill
from tests.evidence.stuck import LETS_GO, SENDS, froze
from tests.review.policies import (
    ABRUPT,
    EVICTING,
    FULL_DRAINS,
    NODE,
    OF_SEVERAL,
    find_codes,
    list_spared,
    on_node,
)


def with_falls(action: str, workload: str = WEB, **shown: Any) -> list[Kill]:
    """Two kills, in each of which till fell after a calm day."""
    fell = Bystanders(1, (Hurt("shop/Deployment/till", restarts=1, calm=86_400),), seconds=60)
    seen = Shown(checks={WEB: KEPT}, bystanders=fell, **shown)
    return [kill(days, workload=workload, action=action, shown=seen) for days in (2, 1)]


EVICTIONS = [checked(1, DOWN), *map(on_node, (Action.DRAIN, Action.REBOOT, Action.TERMINATE))]
ABRUPT_STOPS = [
    checked(1, DOWN, action=Action.CRASH),
    on_node(Action.REBOOT, without_drain=True),
    on_node(Action.TERMINATE, without_drain=True),
]


@pytest.mark.parametrize(
    ("failed", "alike"), [*product(EVICTIONS, [EVICTING]), *product(ABRUPT_STOPS, [ABRUPT])]
)
def test_actions_that_do_the_same_to_a_pod_get_the_same_answer(failed, alike):
    # Intended: reboots are one kind of failure, with or without a drain. So are terminations.
    same_kind = {"reboot": {"reboot", "reset"}, "terminate": {"terminate", "power off"}}
    expected = alike | same_kind.get(failed.action, set())
    assert list_spared([failed], "spareFailed: true") == expected
    assert list_spared([failed]) == expected
    assert not list_spared([failed], "spareFailed: false")
    assert not list_spared([failed], revision=Revision("4", "bbbb"))
    assert not list_spared([failed], forgiven={workload_hash(WEB): int(NOW.timestamp())})


@pytest.mark.parametrize(
    ("action", "spared"),
    [
        ("evict", EVICTING),
        ("crash", ABRUPT),
        ("freeze", {"freeze"}),
        # Intended: these say nothing about the loss of any one pod.
        ("evictLeader", EVICTING - {"follower"}),
        ("evictSeveral", OF_SEVERAL),
        ("evictAll", {"take all"}),
    ],
)
def test_neither_a_missed_deadline_nor_a_fall_is_repeated_by_default(action, spared):
    # A workload that didn't start again from nothing may lose all its pods in those kills too.
    stayed_down = OF_SEVERAL if action == "evictAll" else spared
    assert list_spared([kill(1, None, action=action, policy="other")]) == stayed_down
    falls = [replace(each, policy="other") for each in with_falls(action)]
    assert list_spared(falls) == list_spared(falls, "spareFailed: false") == spared
    assert not list_spared(falls[1:])


@pytest.mark.parametrize(
    "pair",
    [
        (on_node(Action.REBOOT, without_drain=True), on_node(Action.REBOOT)),
        (on_node(Action.DRAIN), on_node(Action.DRAIN, pods=2)),
        (kill(1, None), checked(1, DOWN)),
    ],
)
def test_a_later_failure_hides_no_earlier_one(pair):
    for first, second in permutations(pair):
        earlier = replace(first, id="earlier", at=first.at - timedelta(days=2))
        assert list_spared([earlier, second]) == list_spared([first]) | list_spared([second])


def test_a_drain_of_several_pods_says_nothing_about_the_eviction_of_one():
    spared = list_spared([on_node(Action.DRAIN, pods=2)], "spareFailed: true")
    assert spared == {*OF_SEVERAL, "partial drain"}  # drains are one kind of failure


@pytest.mark.parametrize("has_found_no_node", [False, True])
def test_a_deadline_that_was_missed_in_a_drain(has_found_no_node):
    fate = Fate(verdict="notRecovered", has_found_no_node=has_found_no_node)
    fates = NodePods(fates={WEB: fate})
    failed = replace(on_node(Action.DRAIN), verdict="notRecovered", seconds=None, node_pods=fates)
    # Intended: a policy for pods leaves the node open, so the new pod has room there.
    spared = {*FULL_DRAINS, "partial drain"} if has_found_no_node else EVICTING
    assert list_spared([failed]) == spared


def test_a_node_that_another_workload_falls_with_is_spared_from_the_same_harm():
    drained = list_spared(with_falls("reboot", NODE), workload=NODE)
    assert drained >= FULL_DRAINS
    assert "power off" not in drained
    dead = list_spared(with_falls("reboot", NODE, without_drain=True), workload=NODE)
    assert "power off" in dead
    assert "drain" not in dead


def test_a_node_that_did_not_come_back_may_still_be_drained():
    failed = kill(1, None, NODE, action=Action.REBOOT, planned=Action.REBOOT)
    assert list_spared([failed], workload=NODE) == {"reboot", "reset"}


def test_a_worker_that_was_cut_off_is_spared_from_every_eviction():
    exited = [checked(1, ServiceCheck(Served.NO_SERVICE, worker=Worker("Celery", 137)))]
    assert list_spared(exited) == EVICTING
    assert not list_spared(exited, "spareFailed: false")


@pytest.mark.parametrize("keys", ["", "spareFailed: false"])
@pytest.mark.parametrize("has_opted_in", [True, False])
def test_a_caller_that_hung_once_is_not_hung_again(keys, has_opted_in):
    stayed, let_go = (
        replace(each, has_opted_in=has_opted_in, release="") for each in (SENDS, LETS_GO)
    )
    assert find_codes("freeze", [froze(1, stayed)], keys) == {Code.STUCK_CALLER}
    assert list_spared([froze(1, stayed)], keys) == {"freeze"}
    assert not list_spared([froze(1, let_go)], keys)


@pytest.mark.parametrize("keys", ["", "spareFailed: false"])
def test_a_hung_caller_without_a_name_spares_the_backend_too(keys):
    unknown = replace(SENDS, workload=None, has_opted_in=False)
    assert list_spared([froze(1, unknown)], keys) == {"freeze"}
