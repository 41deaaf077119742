"""A reboot keeps etcd's quorum where etcd runs in no pod, as on Talos and k3s."""

from collections.abc import Mapping

import pytest

from chaosd.config.model import Action, BudgetMode, NodeRules
from chaosd.ledger.ledger import Verdict
from chaosd.reasons import Code
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.objects import set_condition
from chaosd.sandbox.pods import REBOOT as REBOOT_SECONDS
from chaosd.victims.timing import not_after
from tests.support import scenarios
from tests.support.scenes.drains import drains
from tests.support.scenes.helper_side import HELPER, HELPERS, helpers
from tests.support.scenes.process import Hook
from tests.support.scenes.scene import LEDGER, Scene, codes, configured, only

TALOS = {"node-role.kubernetes.io/control-plane": ""}
API = {"node-role.kubernetes.io/control-plane": "true", "node-role.kubernetes.io/master": "true"}
ETCD = {"node-role.kubernetes.io/etcd": "true"}
K3S = API | ETCD
RKE_API = {"node-role.kubernetes.io/controlplane": "true"}
ALLOWED = NodeRules(control_plane=True, max_unavailable=9, min_nodes=0, pool="pool")


def servers(
    *roles: Mapping[str, str],
    action: Action = Action.REBOOT,
    rules: NodeRules = ALLOWED,
    pdb: BudgetMode = BudgetMode.RESPECT,
) -> Scene:
    """Nodes s0, s1 and so on, each in a pool of its own. Only s0 has opted in."""

    def fill(cluster: Cluster) -> None:
        scenarios.namespace(cluster, HELPERS)
        for number, labels in enumerate(roles):
            name = f"s{number}"
            opt_in = True if number == 0 else None
            scenarios.node(cluster, name, labels={**labels, "pool": name}, opt_in=opt_in)

    return Scene(configured(drains(action=action, node=rules, pdb=pdb), helper=HELPER), fill)


def refusal(scene: Scene) -> str:
    ended = scene.leader().attempt(policy="nodes")
    assert list(scene.ledger().all_intents()) == []
    return str(ended.reasons)


@pytest.mark.parametrize(
    "roles",
    [
        (TALOS, TALOS, TALOS),
        (K3S, K3S, K3S),
        (ETCD, ETCD, ETCD, API),
        (API, API, ETCD),
    ],
)
def test_a_server_is_rebooted_while_all_others_are_healthy(roles: tuple[dict[str, str]]) -> None:
    scene = servers(*roles)
    scene.leader().attempt(policy="nodes")
    scene.run(120)
    assert (only(scene).machine_struck, only(scene).verdict) == (True, Verdict.RECOVERED)


@pytest.mark.parametrize("roles", [(TALOS,) * 3, (K3S,) * 5, (ETCD, ETCD, ETCD, API, API)])
def test_no_server_is_rebooted_while_another_is_down(roles: tuple[dict[str, str]]) -> None:
    scene = servers(*roles)
    scenarios.set_node_ready(scene.cluster, "s2", False)
    assert Code.CONTROL_PLANE in refusal(scene)


def test_a_ready_server_whose_member_does_not_vote_counts_as_down() -> None:
    scene = servers(K3S, K3S, K3S)
    with scene.cluster.edit("nodes", "", "s2") as node:
        set_condition(node, "EtcdIsVoter", "False", scene.now())
    assert Code.CONTROL_PLANE in refusal(scene)


@pytest.mark.parametrize(
    "roles",
    [
        (TALOS, TALOS),
        (ETCD, API, API),
        (K3S, ETCD, API, API),
        (API, ETCD, ETCD, ETCD),
        (RKE_API, ETCD, ETCD, ETCD),
    ],
)
def test_a_majority_of_etcd_and_an_api_server_must_remain(roles: tuple[dict[str, str]]) -> None:
    assert Code.CONTROL_PLANE in refusal(servers(*roles))


@pytest.mark.parametrize(
    ("action", "rules"), [(Action.TERMINATE, ALLOWED), (Action.REBOOT, NodeRules())]
)
def test_a_node_with_only_the_role_etcd_is_no_worker(action: Action, rules: NodeRules) -> None:
    scene = servers(ETCD, ETCD, ETCD, API, action=action, rules=rules)
    assert Code.CONTROL_PLANE in refusal(scene)


def test_a_drain_stops_no_member_and_needs_no_majority() -> None:
    scene = servers(TALOS, TALOS, action=Action.DRAIN)
    scene.leader().attempt(policy="nodes")
    scene.run(60)
    assert only(scene).verdict is Verdict.RECOVERED


def test_a_server_that_chaosd_has_just_rebooted_counts_as_down() -> None:
    """Without a drain it has no taint, and it stays Ready until its kubelet is missed."""
    scene = servers(TALOS, TALOS, TALOS, pdb=BudgetMode.BYPASS)
    with scene.cluster.edit("nodes", "", "s0") as node:
        node["metadata"].setdefault("annotations", {})[REBOOT_SECONDS] = "60"
    process = scene.leader()
    process.attempt(policy="nodes")
    scene.run(45)
    assert only(scene).machine_struck
    scenarios.set_node_ready(scene.cluster, "s0", True)
    with scene.cluster.edit("nodes", "", "s1") as node:
        node["metadata"]["labels"]["chaosd.io/enabled"] = "true"
    ended = process.attempt(policy="nodes")
    assert (codes(ended), only(scene).victim.name) == ({Code.NO_CANDIDATE}, "s0")
    assert Code.CONTROL_PLANE in str(ended.reasons)


def test_the_others_are_checked_again_right_before_the_reboot() -> None:
    def another_fails() -> None:
        scenarios.set_node_ready(scene.cluster, "s2", False)

    scene = servers(TALOS, TALOS, TALOS, pdb=BudgetMode.BYPASS)
    hook = Hook(f"PATCH {LEDGER}", another_fails, on_request=None)
    process = scene.leader(through=hook)
    hook.arm(on_request=1)  # the reservation
    process.attempt(policy="nodes")
    intent = only(scene)
    assert (intent.steps[0].was_not_sent, helpers(scene)) == (True, [])
    assert "s2" in intent.detail


def test_a_helper_that_starts_late_may_not_reboot_a_server() -> None:
    """The check of the other servers would be too old by then."""
    scene = servers(TALOS, TALOS, TALOS, pdb=BudgetMode.BYPASS)
    scene.leader().attempt(policy="nodes")
    intent = only(scene)
    assert not_after(intent, intent.steps[0]) == intent.steps[0].strike_by
