"""Whether a kill is to blame for what did not recover, and what the cluster says is wrong."""

from typing import Any

import msgspec
import pytest

from chaosd.k8s.meta import Condition, Event, ObjectMeta
from chaosd.k8s.pods import ContainerStatus, Pod
from chaosd.ledger.ledger import Verdict, Victim
from chaosd.victims.recovery import find_disturbance
from chaosd.victims.unready import explain_unready_pod, find_pod_rejection
from tests.ledger.ledgers import WEB, intent
from tests.support.tables import named_rows
from tests.victims.subjects import NOW, ago, pod, workload

KILLED = intent(
    "web",
    WEB,
    ago(minutes=10),
    victim=Victim("shop", "web-1", "p-1", "7", "n1"),
    desired=3,
    generation=4,
    uids={WEB: "w-1"},
)
TWO = (pod(2), pod(3))


def kept_out(message: str) -> dict[str, Any]:
    """The status of a Deployment for which no pod can be made."""
    condition = {"type": "ReplicaFailure", "status": "True", "reason": "FailedCreate"}
    return {"status": {"conditions": [{**condition, "message": message}]}}


QUOTA = 'pods "web-x2k4p" is forbidden: exceeded quota: small, used: pods=3, limited: pods=3'
SECURITY = 'pods "web-x2k4p" is forbidden: violates PodSecurity "restricted:latest": runAsNonRoot'


@named_rows(
    ("changes", "pods", "why"),
    {
        "rollout": ({"generation": 5}, TWO, "its spec was changed after the kill, as by a rollout"),
        "scaled": ({"generation": 6, "desired": 5}, TWO, "it was scaled from 3 to 5 pods"),
        "recreated": ({"uid": "w-2"}, TWO, "it was deleted and recreated"),
        "long minReadySeconds": (
            {"min_ready_seconds": 600},
            TWO,
            "its minReadySeconds, 600, are no shorter than the policy's deadline",
        ),
        "sibling deleted": ({}, (pod(2), pod(3, deleting=True)), "web-3 was deleted, too"),
        "siblings replaced": (
            {},
            (pod(2), pod(8, created=NOW), pod(9, created=NOW)),
            "other pods of it were replaced, too: there are web-8, web-9",
        ),
        "another node down": (
            {},
            (pod(2), pod(3, ready=False, node="n2")),
            "web-3 is on node n2, which is not Ready",
        ),
    },
)
def test_an_unrelated_change_leaves_the_kill_without_a_verdict(
    changes: dict[str, Any], pods: tuple[Pod, ...], why: str
) -> None:
    """Each of these could be the reason, so nobody can tell."""
    of = workload(**changes)
    assert find_disturbance(KILLED, of, pods, {"n2"}) == why


def test_after_a_crash_any_new_pod_replaces_another() -> None:
    crashed = msgspec.structs.replace(
        KILLED, victim=Victim("shop", "web-1", "p-1", "7", container="web")
    )
    pods = (pod(1), pod(2), pod(8, created=NOW, ready=False))
    assert "were replaced" in find_disturbance(crashed, workload(), pods)
    assert find_disturbance(crashed, workload(), pods[1:]) is None


@pytest.mark.parametrize(
    ("changes", "pods"),
    [
        ({"replicas": 2, "updated": 2, "ready": 2}, TWO),
        ({}, (*TWO, pod(1, deleting=True))),
        ({}, (*TWO, pod(8, created=NOW, ready=False))),
        ({}, (*TWO, pod(8, created=NOW), pod(9, created=NOW, phase="Failed"))),
        ({}, (pod(2), pod(3, ready=False))),
        (kept_out(SECURITY), TWO),
    ],
    ids=["missing", "victim ends", "unready", "failed at once", "sibling fails", "forbidden"],
)
def test_a_kill_alone_is_to_blame(changes: dict[str, Any], pods: tuple[Pod, ...]) -> None:
    """The replacement doesn't come, or the others can't carry the load: chaos finds that."""
    of = workload(**changes)
    assert find_disturbance(KILLED, of, pods, {"n2"}) is None


@pytest.mark.parametrize(
    ("updated", "nodes_away", "why"),
    [
        (2, (), None),
        (2, {"n1"}, "web-1 is on node n1, which is not Ready"),
        (1, (), "a rollout is under way"),
    ],
)
def test_a_stateful_sets_terminating_pod_is_no_rollout(updated, nodes_away, why):
    pods = (pod(1, deleting=True, ready=False, node="n1"), *TWO)
    stateful = workload("StatefulSet", updated=updated, ready=2)
    assert find_disturbance(KILLED, stateful, pods, nodes_away) == why


def test_a_value_unknown_at_the_kill_is_not_a_change() -> None:
    """An intent of an older chaosd has no generation."""
    older = msgspec.structs.replace(KILLED, generation=0, uids={})
    assert find_disturbance(older, workload(generation=9, uid="w-2"), TWO) is None
    bad = workload(generation=9, updated=1)
    assert find_disturbance(older, bad, TWO) == "a rollout is under way"


@pytest.mark.parametrize(
    "said", ["Error creating: ", "Create Pod web-0 in StatefulSet web failed error: "]
)
def test_events_say_why_a_stateful_set_or_daemon_set_gets_no_new_pod(said: str) -> None:
    """The newest counts, if it came after the kill."""
    events = [
        Event(ObjectMeta(f"web.{n}", ago(hours=1)), said + text, ago(minutes=minutes))
        for n, (text, minutes) in enumerate(((SECURITY, 8), (QUOTA, 5)))
    ]
    assert find_pod_rejection(workload(), events, KILLED.reserved_at) == QUOTA.partition("den: ")[2]
    assert find_pod_rejection(workload(), events, NOW) is None


IMAGE = "docker.io/x/nginx:1.25"
PULL = f'failed to resolve reference "{IMAGE}": {IMAGE}: not found'


@pytest.mark.parametrize(
    ("status", "said"),
    [
        ({"state": {"waiting": {"reason": "ErrImagePull", "message": PULL}}}, f"{IMAGE} not found"),
        ({"state": {"waiting": {"reason": "ImagePullBackOff"}}}, f"{IMAGE} can't be pulled"),
        (
            {
                "state": {"waiting": {"reason": "CrashLoopBackOff", "message": "back-off 5m0s"}},
                "lastState": {"terminated": {"exitCode": 3, "reason": "Error"}},
            },
            "container app ended with exit code 3",
        ),
        (
            {"state": {"terminated": {"exitCode": 137, "reason": "OOMKilled"}}},
            "container app ran out of memory",
        ),
        (
            {
                "state": {
                    "waiting": {
                        "reason": "CreateContainerConfigError",
                        "message": 'secret "db" not found',
                    }
                }
            },
            'container app: secret "db" not found',
        ),
        ({"state": {"running": {}}}, "container app runs and is not ready"),
        ({"state": {"waiting": {"reason": "ContainerCreating"}}}, ""),
    ],
)
def test_a_pod_says_what_is_wrong(status: dict[str, Any], said: str) -> None:
    """In the words of its containers, as the kubelet writes them."""
    item = {"name": "app", "image": IMAGE, **status}
    new = pod(9, created=NOW, ready=False)
    container = msgspec.convert(item, ContainerStatus)
    changed = msgspec.structs.replace(new.status, container_statuses=(container,))
    result = explain_unready_pod(msgspec.structs.replace(new, status=changed))
    assert result.endswith(said)
    assert bool(result) is bool(said)


def test_unschedulable_and_forbidden_pods_are_reported() -> None:
    """By the scheduler, or by what would make the pod."""
    full = "0/3 nodes are available: 3 Insufficient cpu."
    condition = Condition("PodScheduled", "False", None, "Unschedulable", full)
    new = pod(9, created=NOW, ready=False, phase="Pending")
    status = msgspec.structs.replace(new.status, conditions=(condition,))
    result = explain_unready_pod(msgspec.structs.replace(new, status=status))
    assert result == f"web-9 fits on no node: {full}"
    output = find_pod_rejection(workload(**kept_out(SECURITY)), (), NOW)
    assert output.startswith('violates PodSecurity "restrict')


def test_an_older_chaosd_can_read_what_is_inconclusive() -> None:
    """During an upgrade both share the ledger; people and programs read the new word."""
    assert msgspec.json.encode(Verdict.INCONCLUSIVE) == b'"closed"'
    assert Verdict.INCONCLUSIVE.word == "inconclusive"
