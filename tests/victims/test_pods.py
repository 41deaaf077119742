"""Which pods may be the victim, and every reason why others may not."""

import pytest

from chaosd.config.model import Select
from chaosd.k8s.meta import Owner
from chaosd.k8s.nodes import Node
from chaosd.k8s.pods import Phase, Pod
from chaosd.k8s.selector import Selector
from chaosd.k8s.workloads import Workload
from chaosd.reasons import Code, Reasons
from chaosd.victims.eligibility import Filter, unhealthy_reasons
from chaosd.victims.opt_in import UNMARKED, OptInState
from chaosd.victims.pod.drawn import DrawnWorkload
from chaosd.victims.serving import OutageCheck
from tests.support.tables import named_rows
from tests.victims.node_subjects import DRAINED
from tests.victims.subjects import (
    APP,
    OPTED_IN,
    ago,
    bare_pod,
    codes,
    container,
    node,
    pod,
    sift,
    texts,
    workload,
)

BARE = Select(kinds=("Pod",), min_replicas=1)


def drawn(by: Filter, of: Workload, namespace: OptInState | None = UNMARKED) -> DrawnWorkload:
    """A workload without any pods."""
    check = OutageCheck(None, by.scope)
    return DrawnWorkload(of, (), namespace=namespace, rules=by, outage_check=check)


def judged(
    victim: Pod,
    *,
    by: Filter | None = None,
    of: Workload | None = None,
    on: Node | None = None,
) -> Reasons:
    family = drawn(by or sift(), of or workload())
    return (*family.reasons(victim), *family.node_reasons(victim, on or node()))


def test_a_pod_that_is_fine_has_no_reasons() -> None:
    """Running, Ready, old enough, on a Ready node, owned by what opted in."""
    assert judged(pod()) == ()


@named_rows(
    ("changes", "expected"),
    {
        "not Ready": ({"ready": False}, ["notReady: its Ready condition is not True"]),
        "pending": ({"phase": Phase.PENDING, "ready": False}, ["notReady: its phase is Pending"]),
        "unknown phase": ({"phase": "Unknown"}, ["notReady: its phase is Unknown"]),
        "succeeded": (
            {"phase": Phase.SUCCEEDED, "ready": False},
            ["finished: its phase is Succeeded"],
        ),
        "failed": ({"phase": Phase.FAILED, "ready": False}, ["finished: its phase is Failed"]),
        "terminating": ({"deleting": True}, ["terminating: it is terminating"]),
        "too young": ({"created": ago(minutes=3)}, ["tooYoung: 3m old, minAge is 10m"]),
        "critical priority": (
            {"priority_class": "system-node-critical"},
            ["criticalPriority: its priority class is system-node-critical"],
        ),
        "no controller": ({"owner": None}, ["noController: nothing would recreate it"]),
        "prefer-no-eviction": (
            {"annotations": {"descheduler.alpha.kubernetes.io/prefer-no-eviction": ""}},
            ["doNotDisrupt: the pod says descheduler.alpha.kubernetes.io/prefer-no-eviction: ''"],
        ),
        "do-not-disrupt": (
            {"annotations": {"karpenter.sh/do-not-disrupt": "true"}},
            ["doNotDisrupt: the pod says karpenter.sh/do-not-disrupt: true"],
        ),
        "mirror annotation": (
            {"annotations": {"kubernetes.io/config.mirror": "0f"}},
            ["mirrorPod: a static pod: its kubelet runs it, whatever the API says"],
        ),
        "owned by a node": (
            {"owner": Owner("Node", "n1", "n-1")},
            ["mirrorPod: a static pod: its kubelet runs it, whatever the API says"],
        ),
        "chaosd itself": (
            {"namespace": "chaosd", "name": "chaosd-0"},
            ["ownPod: it is chaosd itself"],
        ),
        "helper": ({"labels": {"chaosd.io/helper": "crash"}}, ["ownPod: a helper pod of chaosd"]),
        "neighbor of chaosd": ({"namespace": "chaosd", "name": "web-0"}, []),
        "named like chaosd": ({"namespace": "shop", "name": "chaosd-0"}, []),
        "veto": (
            {"labels": {**APP, "chaosd.io/enabled": "false"}},
            ["vetoed: the pod says chaosd.io/enabled=false"],
        ),
        "looks like etcd": (
            {"labels": {"component": "etcd"}},
            ["looksLikeEtcd: label component=etcd"],
        ),
    },
)
def test_a_pods_own_reasons(changes: dict[str, object], expected: list[str]) -> None:
    """Whatever is wrong with a pod is told in words that say what."""
    assert texts(judged(pod(**changes))) == expected


def test_only_the_pods_that_opted_in_by_themselves_are_eligible() -> None:
    """A sibling's label opens the workload to the draw, not the other pods."""
    silent = workload(labels=APP)
    assert judged(pod(labels={**APP, **OPTED_IN}), of=silent) == ()
    assert codes(judged(pod(), of=silent)) == [Code.NOT_OPTED_IN]


@pytest.mark.parametrize(
    ("own", "expected"),
    [({}, []), ({"tier": "front"}, []), ({"tier": "test"}, [Code.LABELS_NOT_SELECTED])],
)
def test_a_pods_own_label_can_take_it_out_of_the_selection(
    own: dict[str, str], expected: list[Code]
) -> None:
    """The pod's labels lie on top of those of its workload and template."""
    of = workload(template_labels={**APP, "tier": "front"})
    by = sift(Select(labels=Selector.parse("tier=front")))
    assert codes(judged(pod(labels={**APP, **own}), by=by, of=of)) == expected


@pytest.mark.parametrize(
    ("nodes", "changes", "expected"),
    [
        ("", {}, []),
        ("pool=spot", {}, []),
        (
            "",
            {"taints": DRAINED},
            [
                "locked: chaosd drains or holds node n1, so no new pod could take its place",
            ],
        ),
        (
            "pool=big",
            {},
            ["nodeNotSelected: node n1: pool=big does not hold: pool=spot"],
        ),
        ("", {"ready": False}, ["nodeNotReady: node n1 is not Ready"]),
        ("", {"deleting": True}, ["nodeNotReady: node n1 is being deleted"]),
    ],
)
def test_nodes(nodes: str, changes: dict[str, object], expected: list[str]) -> None:
    """The pod's node is Ready, stays, and is selected."""
    by = sift(Select(nodes=Selector.parse(nodes)))
    assert texts(judged(pod(), by=by, on=node(**changes))) == expected


@pytest.mark.parametrize(
    ("namespaces", "nodes", "name", "expected"),
    [
        (None, "", "n1", ["nodeNotReady: node n1 can't be found"]),
        (None, "", "", ["nodeNotReady: it is on no node"]),
        (("shop",), "", "n1", []),
        (None, "pool=spot", "n1", ["nodeNotReady: node n1 can't be found"]),
    ],
)
def test_a_node_that_is_not_known(
    namespaces: tuple[str, ...] | None, nodes: str, name: str, expected: list[str]
) -> None:
    """Only where nodes can't be read at all is the pod's readiness enough."""
    by = sift(Select(nodes=Selector.parse(nodes)), namespaces=namespaces)
    assert texts(drawn(by, workload()).node_reasons(pod(node=name), None)) == expected


def test_bare_pods_only_where_the_policy_names_them() -> None:
    """Nothing brings a bare pod back, so that it has to be meant."""
    bare = bare_pod()
    single = pod(owner=None)
    assert judged(single, by=sift(BARE), of=bare) == ()
    assert sift(BARE).reasons(bare, UNMARKED) == ()
    assert codes(judged(single, of=bare)) == [Code.NO_CONTROLLER]
    # Its workload let it go since it was drawn.
    assert codes(judged(single, by=sift(BARE), of=workload())) == [Code.NO_CONTROLLER]


def test_every_sign_of_etcd_is_reported() -> None:
    """Somebody who meets this reason sees at once what to look at."""
    item = container("quay.io/coreos/etcd:v3.6.8", ("/usr/local/bin/etcd",), (2379, 2380))
    (reason,) = judged(pod(labels={**APP, "component": "etcd"}, containers=(item,)))
    assert reason.code is Code.LOOKS_LIKE_ETCD
    assert reason.detail.split(", ") == [
        "label component=etcd",
        "image quay.io/coreos/etcd:v3.6.8",
        "command /usr/local/bin/etcd",
        "port 2379",
        "port 2380",
    ]


@named_rows(
    ("pods", "expected"),
    {
        "all Ready": ([pod(1), pod(2), pod(3)], []),
        "extra failed pod": ([pod(1), pod(2), pod(3), pod(4, phase=Phase.FAILED, ready=False)], []),
        "one missing": ([pod(1), pod(2)], ["notAllReady: 2 of 3 pods Ready"]),
        "one unready": (
            [pod(1), pod(2), pod(3, ready=False)],
            ["notAllReady: 2 of 3 pods Ready, not web-3"],
        ),
        "extra terminating pod": (
            [pod(1), pod(2), pod(3), pod(4, deleting=True)],
            ["terminating: terminating: web-4"],
        ),
        "one terminating": (
            [pod(1), pod(2), pod(3, deleting=True)],
            [
                "terminating: terminating: web-3",
                "notAllReady: 2 of 3 pods Ready",
            ],
        ),
        "one too many": ([pod(1), pod(2), pod(3), pod(4)], ["rollout: 4 pods where 3 are desired"]),
        "two unready": (
            [pod(1), pod(2, ready=False), pod(3, ready=False)],
            [
                "notAllReady: 1 of 3 pods Ready, not web-2, web-3",
                "tooFewReplicas: 1 Ready, minReplicas is 2",
            ],
        ),
        "no pods": (
            [],
            [
                "notAllReady: 0 of 3 pods Ready",
                "tooFewReplicas: 0 Ready, minReplicas is 2",
            ],
        ),
    },
)
def test_siblings(pods: list[Pod], expected: list[str]) -> None:
    """The pods themselves must be as complete as the status said."""
    assert texts(unhealthy_reasons(workload(), 2, pods)) == expected


def test_many_names_are_cut() -> None:
    """A reason stays readable for a workload of hundreds."""
    pods = [pod(number, ready=False) for number in range(1, 9)]
    result = texts(unhealthy_reasons(workload(desired=8, updated=8), 2, pods))
    assert result[0].endswith("not web-1, web-2, web-3, web-4, web-5 and 3 more")
