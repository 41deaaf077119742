"""Which pods a drain evicts, and every reason in a node's pods not to begin it."""

from collections.abc import Iterable
from random import Random

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec import structs

from chaosd.config.model import Action, NodeRules, OptIn
from chaosd.k8s.meta import Owner, WorkloadKey
from chaosd.k8s.pods import Phase, Pod
from chaosd.reasons import Code, Reasons
from chaosd.victims.node.blockers import Surroundings, is_left_by_drain, pods_reasons
from chaosd.victims.opt_in import OptInState
from tests.support.tables import named_rows
from tests.victims.node_subjects import ACTIONS, DAEMON, FINISHED, HARDER, MIRROR, PODS, USUAL
from tests.victims.subjects import OWN, codes, container, pod, texts

WEB = WorkloadKey("shop", "Deployment", "web")
CHAOSD = WorkloadKey("chaosd", "Deployment", "chaosd")
NOTHING = Surroundings()
VETO = {"chaosd.io/enabled": "False"}
DO_NOT = {"karpenter.sh/do-not-disrupt": "true"}
UNSAFE = {"cluster-autoscaler.kubernetes.io/safe-to-evict": "false"}


def judged(
    pods: Iterable[Pod],
    said: Surroundings = NOTHING,
    action: Action = Action.DRAIN,
    rules: NodeRules = USUAL,
    of: WorkloadKey | None = WEB,
) -> Reasons:
    owned = [(pod, of) for pod in pods]
    with_files = (pod for pod, _ in owned if any(it.empty_dir == {} for it in pod.spec.volumes))
    said = structs.replace(said, with_own_data=frozenset(pod.uid for pod in with_files))
    return pods_reasons(owned, said, action, rules)


@named_rows(
    ("changes", "left"),
    {
        "ordinary": ({}, False),
        "DaemonSet": (DAEMON, True),
        "DaemonSet of another group": (
            {"owner": Owner("DaemonSet", "agent", "d-1", "apps.example.com/v1")},
            True,
        ),
        "StatefulSet": ({"owner": Owner("StatefulSet", "db", "s-1", "apps/v1")}, False),
        "no owner": ({"owner": None}, False),
        "mirror": (MIRROR, True),
        "finished": (FINISHED, True),
        "failed": ({"phase": Phase.FAILED}, True),
        "pending": ({"phase": Phase.PENDING}, False),
        "unknown phase": ({"phase": Phase.UNKNOWN}, False),
        "terminating": ({"deleting": True}, False),
        "helper": ({"owner": None, "labels": {"chaosd.io/helper": "crash"}}, True),
    },
)
def test_the_pods_that_a_drain_skips(changes: dict[str, object], left: bool) -> None:
    """What would come back at once, is not really there, or has ended."""
    assert is_left_by_drain(pod(**changes)) is left


@pytest.mark.parametrize("action", ACTIONS)
def test_pods_that_are_fine_have_no_reasons(action: Action) -> None:
    """Pods with a controller and nothing kept on the node may go, and so may an empty node."""
    pods = [pod(1), pod(2, claims=("data",)), pod(3, **DAEMON), pod(4, **FINISHED)]
    assert judged(pods, action=action) == ()
    assert judged([], action=action) == ()


@named_rows(
    ("changes", "expected"),
    {
        "veto": ({"labels": VETO}, ["vetoed: the pod says chaosd.io/enabled=False: shop/web-1"]),
        "do-not-disrupt": (
            {"annotations": DO_NOT},
            ["doNotDisrupt: the pod says karpenter.sh/do-not-disrupt: true: shop/web-1"],
        ),
        "do-not-disrupt duration": (
            {"annotations": {"karpenter.sh/do-not-disrupt": "30m"}},
            ["doNotDisrupt: the pod says karpenter.sh/do-not-disrupt: 30m: shop/web-1"],
        ),
        "do-not-disrupt false": ({"annotations": {"karpenter.sh/do-not-disrupt": "false"}}, []),
        "unsafe to evict": (
            {"annotations": UNSAFE},
            [
                (
                    "doNotDisrupt: the pod says cluster-autoscaler.kubernetes.io/safe-to-evict:"
                    " false: shop/web-1"
                )
            ],
        ),
        "safe to evict": (
            {"annotations": {"cluster-autoscaler.kubernetes.io/safe-to-evict": "true"}},
            [],
        ),
        "no controller": ({"owner": None}, ["noController: nothing would bring back: shop/web-1"]),
        "hostPath": (
            {"host_paths": ("logs",)},
            ["localStorage: data on the node itself (a writable hostPath): shop/web-1"],
        ),
        "emptyDir": (
            {"empty_dirs": ("cache",)},
            ["localStorage: data in an emptyDir, spared unless node.emptyDir is true: shop/web-1"],
        ),
        "looks like etcd": (
            {"labels": {"app": "etcd"}},
            ["looksLikeEtcd: what looks like etcd runs here (label app=etcd): shop/web-1"],
        ),
        "chaosd itself": (
            {"namespace": "chaosd", "name": "chaosd-0"},
            ["ownPod: chaosd itself runs here: chaosd/chaosd-0"],
        ),
    },
)
@pytest.mark.parametrize("action", ACTIONS)
def test_reasons_from_a_pod(
    changes: dict[str, object], expected: list[str], action: Action
) -> None:
    """Whatever in one pod speaks against an action is told in words that say what."""
    assert texts(judged([pod(**changes)], Surroundings(own=OWN), action)) == expected


@pytest.mark.parametrize("changes", [DAEMON, FINISHED])
def test_skipped_pods_do_not_block_a_drain(changes: dict[str, object]) -> None:
    """Its vetoes, volumes and wishes are about being moved, and it isn't."""
    loud = pod(
        **{
            **changes,
            "labels": VETO,
            "annotations": {**DO_NOT, **UNSAFE},
            "host_paths": ("logs",),
            "empty_dirs": ("cache",),
        }
    )
    surroundings = Surroundings(
        workloads={WEB: OptInState(VETO)}, namespaces={"shop": OptInState(VETO)}
    )
    assert judged([loud], surroundings) == ()


@pytest.mark.parametrize("action", HARDER)
def test_a_pod_that_goes_down_with_its_node_may_veto(action: Action) -> None:
    """A DaemonSet's pod is spared by a drain but not by a reboot; a finished one has ended."""
    loud: dict[str, object] = {"labels": VETO, "annotations": DO_NOT, "host_paths": ("logs",)}
    assert codes(judged([pod(**{**DAEMON, **loud})], action=action)) == [
        Code.DO_NOT_DISRUPT,
        Code.VETOED,
    ]
    assert judged([pod(**{**FINISHED, **loud})], action=action) == ()


@pytest.mark.parametrize("action", ACTIONS)
@pytest.mark.parametrize("changes", [{}, DAEMON, MIRROR, FINISHED])
def test_etcd_and_chaosd_pods_always_protect_their_node(
    changes: dict[str, object], action: Action
) -> None:
    """A static pod of etcd is a member too."""
    etcd = pod(containers=(container("registry.k8s.io/etcd:3.6.8-0"),), **changes)
    own = pod(**{**changes, "namespace": "chaosd", "name": "chaosd-0"})
    assert codes(judged([pod(2), etcd], action=action)) == [Code.LOOKS_LIKE_ETCD]
    assert codes(judged([pod(2), own], Surroundings(own=OWN), action)) == [Code.OWN_POD]


def test_all_pods_of_chaosd_are_its_own() -> None:
    """The replica that waits too, but not what is left of one that failed long ago."""
    labels = {"app.kubernetes.io/name": "chaosd"}
    assert codes(judged([pod(labels=labels)])) == [Code.OWN_POD]
    assert judged([pod(labels=labels, phase=Phase.FAILED)]) == ()


@named_rows(
    ("said", "expected"),
    {
        "no label": (Surroundings(namespaces={"shop": OptInState({})}), []),
        "namespace opts in": (
            Surroundings(namespaces={"shop": OptInState({"chaosd.io/enabled": "true"})}),
            [],
        ),
        "another namespace vetoes": (Surroundings(namespaces={"other": OptInState(VETO)}), []),
        "namespace vetoes": (
            Surroundings(namespaces={"shop": OptInState(VETO)}),
            ["vetoed: namespace shop says chaosd.io/enabled=False: shop/web-1"],
        ),
        "workload vetoes": (
            Surroundings(workloads={WEB: OptInState(VETO)}),
            ["vetoed: shop/Deployment/web says chaosd.io/enabled=False: shop/web-1"],
        ),
        "another workload vetoes": (Surroundings(workloads={CHAOSD: OptInState(VETO)}), []),
        "default veto, custom opt-in": (
            Surroundings(opt_in=OptIn("tier", "web"), namespaces={"shop": OptInState(VETO)}),
            ["vetoed: namespace shop says chaosd.io/enabled=False: shop/web-1"],
        ),
        "custom veto": (
            Surroundings(
                opt_in=OptIn("tier", "web"), namespaces={"shop": OptInState({"tier": "false"})}
            ),
            ["vetoed: namespace shop says tier=false: shop/web-1"],
        ),
    },
)
def test_vetoes_around_a_pod(said: Surroundings, expected: list[str]) -> None:
    """Its workload and its namespace speak for it, by the label that is configured."""
    assert texts(judged([pod()], said)) == expected


@pytest.mark.parametrize(
    ("changes", "rules", "expected"),
    [
        ({"empty_dirs": ("cache",)}, NodeRules(empty_dir=True), 0),
        ({"host_paths": ("logs",)}, NodeRules(empty_dir=True), 1),
        ({"claims": ("data", "other")}, USUAL, 1),
        ({"claims": ("other",)}, USUAL, 0),
        ({"namespace": "elsewhere", "claims": ("data",)}, USUAL, 0),
    ],
)
def test_local_storage(changes: dict[str, object], rules: NodeRules, expected: int) -> None:
    """Claims are asked by namespace and name; only emptyDir volumes can be given up."""
    surroundings = Surroundings(local_claims=frozenset({"shop/data"}))
    assert (
        codes(judged([pod(**changes)], surroundings, rules=rules))
        == [Code.LOCAL_STORAGE] * expected
    )


def test_each_code_comes_once_with_some_of_its_pods() -> None:
    """What most pods have comes first, and long lists are cut."""
    pods = [pod(number, host_paths=("logs",)) for number in range(9, 0, -1)]
    pods += [pod(7, uid="other", empty_dirs=("tmp",)), pod(8, owner=None), pod(9, labels=VETO)]
    assert texts(judged(pods)) == [
        "vetoed: the pod says chaosd.io/enabled=False: shop/web-9",
        "noController: nothing would bring back: shop/web-8",
        (
            "localStorage: data on the node itself (a writable hostPath): shop/web-1, shop/web-2,"
            " shop/web-3, shop/web-4, shop/web-5 and 4 more; data in an emptyDir, spared unless"
            " node.emptyDir is true: shop/web-7"
        ),
    ]


def test_many_details_are_cut_too() -> None:
    """Beyond the first few details only the pods are named."""
    pods = [
        pod(number, annotations={"karpenter.sh/do-not-disrupt": f"{number}h"})
        for number in (1, 2, 3, 4, 5)
    ]
    says = "the pod says karpenter.sh/do-not-disrupt"
    assert texts(judged(pods)) == [
        (
            f"doNotDisrupt: {says}: 1h: shop/web-1; {says}: 2h: shop/web-2; {says}: 3h: shop/web-3;"
            " and more of shop/web-4, shop/web-5"
        )
    ]


@given(st.lists(PODS, max_size=6), st.sampled_from(ACTIONS), st.randoms(use_true_random=False))
def test_the_order_of_pods_does_not_matter(pods: list[Pod], action: Action, order: Random) -> None:
    """The same pods in any order give the same reasons, each code once."""
    surroundings = Surroundings(
        own=OWN, namespaces={"other": OptInState(VETO)}, local_claims=frozenset({"shop/data"})
    )
    shuffled = sorted(pods, key=lambda _: order.random())
    result = judged(pods, surroundings, action)
    assert result == judged(shuffled, surroundings, action)
    assert len(result) == len(codes(result))


@pytest.mark.parametrize(
    ("phase", "expected"), [(Phase.RUNNING, [Code.LOOKS_LIKE_ETCD]), (Phase.SUCCEEDED, [])]
)
def test_the_restore_drill_holds_its_node_only_while_it_runs(
    phase: Phase, expected: list[Code]
) -> None:
    labels = {"app.kubernetes.io/name": "chaosd-restore-drill"}
    drill = pod(containers=(container("registry.k8s.io/etcd:3.6.8-0"),), labels=labels, phase=phase)
    assert codes(judged([pod(2), drill])) == expected
