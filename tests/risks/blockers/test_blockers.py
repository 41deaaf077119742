"""What stops a drain, for whom, and for how long."""

from collections.abc import Collection
from typing import Any

import pytest

from chaosd.k8s.karpenter import DO_NOT_DISRUPT
from chaosd.k8s.meta import WorkloadKey
from chaosd.risks.blockers.blockers import MANAGERS, Outlook, forecast_upgrade
from chaosd.risks.blockers.drain import DrainedPod
from chaosd.risks.blockers.record import Blocker, Cause
from chaosd.risks.cluster import HOSTNAME, MANAGER_LABELS
from chaosd.risks.objects import Budget
from tests.risks.blockers.surveys import Json, ago, budget, pod, survey_of
from tests.support.tables import named_rows

SCRATCH = {"volumes": [{"name": "tmp", "emptyDir": {"medium": "Memory"}}]}
DISK = {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "local"}}]}


def forecast(*items: DrainedPod | Budget, ignored: Collection[Cause] = (), **nodes: str) -> Outlook:
    return forecast_upgrade(survey_of(*items, **nodes), ignored)


def only_blocker(*items: DrainedPod | Budget, **nodes: Any) -> Blocker:
    (blocker,) = forecast(*items, **nodes).blockers
    return blocker


def test_permanent_blockers_are_told_apart_from_temporary_ones() -> None:
    """A budget that can't allow anything, or has not for a day, won't tomorrow either."""
    never = only_blocker(budget(days=43), pod("a"), pod("b"))
    assert (never.always, never.owner, never.node_names) == (True, "shop", ("a", "b"))
    assert never.why == "budget web never allows an eviction, for 43 days"
    pods = (pod(), pod(), pod(phase="Pending", ready=False))
    assert only_blocker(budget(days=2), *pods).always
    recent = only_blocker(budget(days=0.1), *pods)
    assert (recent.always, recent.pods) == (False, 2)


def test_a_missing_pod_counts_as_spare_and_a_finished_one_does_not() -> None:
    evicted = pod(phase="Failed", ready=False)
    survey = survey_of(budget(expectedPods=3), pod(), pod(), evicted)
    assert forecast_upgrade(survey).blockers[0].always
    survey.workloads[WorkloadKey("shop", "StatefulSet", "web")].replicas = 3
    assert not forecast_upgrade(survey).blockers[0].always


def test_a_drain_removes_the_finished_pod_that_breaks_a_budget() -> None:
    message = "jobs.batch does not implement the scale subresource"
    failed = {"type": "DisruptionAllowed", "reason": "SyncFailed", "message": message}
    items = (budget(spec={"maxUnavailable": 1}, conditions=[failed]), pod("a"), pod("b"))
    finished = [pod(node, "Job", phase="Succeeded", ready=False) for node in "ab"]
    blocker = only_blocker(*items, finished[0])
    assert (blocker.always, blocker.node_names) == (True, ("b",))
    assert only_blocker(*items, *finished).node_names == ("a", "b")


def test_several_budgets_block_even_if_each_allows_an_eviction() -> None:
    budgets = (budget("old", disruptionsAllowed=1), budget("new", disruptionsAllowed=1))
    blocker = only_blocker(*budgets, pod())
    assert (blocker.cause, blocker.always) == (Cause.SEVERAL_BUDGETS, True)


@pytest.mark.parametrize(
    "exempt",
    [
        pod(phase="Pending"),
        pod(kind=None, phase="Succeeded", spec=SCRATCH),
        pod(node="", kind=None, phase="Pending"),
        pod(kind="DaemonSet", spec=SCRATCH),
        pod(kind=None, annotations={"kubernetes.io/config.mirror": "x"}),
        pod(deletionTimestamp=ago(seconds=30)),
        pod(kind="DaemonSet", deletionTimestamp=ago(days=3), finalizers=["a.b/c"]),
    ],
)
def test_pods_that_no_budget_and_no_filter_holds(exempt: DrainedPod) -> None:
    assert forecast(budget("old"), budget("new"), exempt).blockers == ()


def test_unhealthy_pods() -> None:
    """They may go while enough others are healthy, or if the policy says so."""
    broken = pod(ready=False)
    assert only_blocker(budget(currentHealthy=1), broken).cause == Cause.BUDGET
    assert forecast(budget(), broken).blockers == ()
    policy = {"minAvailable": 2, "unhealthyPodEvictionPolicy": "AlwaysAllow"}
    assert forecast(budget(spec=policy, currentHealthy=1), broken).blockers == ()


@pytest.mark.parametrize(
    "spec", [DISK, {"nodeSelector": {HOSTNAME: "a"}}, {"nodeSelector": {"pool": "a"}}]
)
def test_pods_that_cannot_come_back_use_up_the_budget(spec: Json) -> None:
    tied = pod(spec=spec)
    blocker = only_blocker(budget(disruptionsAllowed=1), tied, tied)
    assert (blocker.cause, blocker.always) == (Cause.NO_REPLACEMENT, True)
    assert forecast(budget(disruptionsAllowed=2), tied, tied).blockers == ()
    assert forecast(budget(disruptionsAllowed=1), tied, pod("b")).blockers == ()


def test_whether_a_pod_fits_on_another_node() -> None:
    items = (budget(disruptionsAllowed=1), pod(), pod())
    assert forecast(*items).blockers == ()
    assert forecast(*items, cordoned="a").blockers == ()
    assert not only_blocker(*items, cordoned="b").always
    assert forecast(*items, cordoned="b", manager="GKE").blockers == ()


@pytest.mark.parametrize(
    ("refused", "flag"),
    [(pod(kind=None), "--force"), (pod(spec=SCRATCH), "--delete-emptydir-data")],
)
def test_what_only_kubectl_refuses(refused: DrainedPod, flag: str) -> None:
    blocker = only_blocker(refused)
    assert blocker.holds_for == ("kubectl drain",)
    assert flag in str(blocker.override)
    for outlook in (forecast(refused, manager="EKS"), forecast(refused, ignored=[blocker.cause])):
        assert (outlook.blockers, outlook.notices) == ((), (blocker,))


def test_pods_that_never_end() -> None:
    held = pod(phase="Failed", deletionTimestamp=ago(seconds=5), finalizers=["a.b/c"])
    assert not only_blocker(held).always
    lost = pod(deletionTimestamp=ago(days=3))
    assert only_blocker(lost).always
    assert forecast(lost, manager="Karpenter").blockers == ()


def test_a_finalizer_of_a_running_pod_is_only_noted() -> None:
    outlook = forecast(pod(finalizers=["a.b/c"]))
    assert (outlook.blockers, outlook.notices[0].cause) == ((), Cause.FINALIZER)
    assert forecast(pod(kind="Job", finalizers=["batch.kubernetes.io/job-tracking"])).notices == ()


@pytest.mark.parametrize(
    ("kind", "value", "always", "words"),
    [
        ("StatefulSet", "true", [True], "replacing the node"),
        ("DaemonSet", "true", [True], "replacing the node"),
        ("Job", "true", [False], "until the pod has finished"),
        ("StatefulSet", "4h", [False], "for another 3 hours"),
        ("StatefulSet", "30m", [], ""),
        ("StatefulSet", "false", [], ""),
    ],
)
def test_karpenters_annotation(kind: str, value: str, always: list[bool], words: str) -> None:
    spec = {"restartPolicy": "Never" if kind == "Job" else "Always"}
    protected = pod(kind=kind, spec=spec, annotations={DO_NOT_DISRUPT: value})
    blockers = forecast(protected, manager="Karpenter").blockers
    assert [blocker.always for blocker in blockers] == always
    assert all(words in blocker.why for blocker in blockers)
    assert forecast(protected, manager="EKS").blockers == ()


def test_cloudnative_pg_needs_a_standby_and_a_cordon() -> None:
    labels = {"cnpg.io/cluster": "web", "cnpg.io/instanceRole": "primary"}
    spec = {"minAvailable": 1, "selector": {"matchLabels": labels}}
    database = (budget(days=40, spec=spec, desiredHealthy=1), pod(labels=labels))
    assert only_blocker(*database).always
    assert not only_blocker(*database, pod("b", ready=False)).always
    assert forecast(*database, pod("b")).blockers == ()
    assert only_blocker(*database, pod("b"), manager="Karpenter").holds_for == ("Karpenter",)


def test_another_operators_budget_is_not_permanent() -> None:
    labels = {"spilo-role": "master"}
    spec = {"minAvailable": 1, "selector": {"matchLabels": labels}}
    database = (budget(days=40, spec=spec, desiredHealthy=1), pod(labels=labels))
    assert only_blocker(*database).always
    assert not only_blocker(*database, pod("b")).always


@named_rows(
    ("items", "expected"),
    {
        "only pod": ([pod()], [(12, "its only pod")]),
        "all pods": ([pod(), pod()], [(12, "all of its 2 pods")]),
        "unknown startup time": ([pod(creationTimestamp=ago(days=1))], [(None, "its only pod")]),
        "a pod elsewhere": ([pod(), pod("b")], []),
        "budget allows one": ([budget(disruptionsAllowed=1), pod(), pod()], []),
        "budget allows none": ([budget(), pod()], []),
        "local volume": (
            [pod(spec=DISK)],
            [(None, "its volume is on that node: it waits until the node is back")],
        ),
        "no controller": (
            [pod(kind=None)],
            [(None, "no controller recreates the pod, so it is gone for good")],
        ),
        "Job": ([pod(kind="Job")], []),
    },
)
def test_which_workloads_are_down_and_for_how_long(
    items: list[DrainedPod | Budget], expected: object
) -> None:
    """As long as its last start took, unless the pod was not Ready in between."""
    assert [(down.seconds, down.why) for down in forecast(*items).down] == expected


def test_a_workload_without_a_service_is_down_too() -> None:
    """The daemon spares its node, whether or not it has a Service."""
    assert len(forecast(pod(namespace="batch")).down) == 1


def test_who_ignores_budgets_is_told_of_the_outages_that_they_prevent() -> None:
    assert forecast(budget(), pod(), pod(), ignored=[Cause.BUDGET]).down


def test_long_grace_periods_are_slow() -> None:
    (slow,) = forecast(pod(spec={"terminationGracePeriodSeconds": 3600})).slow
    assert slow.seconds == 3600


def test_every_manager_of_nodes_is_described() -> None:
    """Nodes that nobody marks are upgraded by people with kubectl."""
    assert {*MANAGER_LABELS, ""} == {*MANAGERS}
    assert forecast(manager="GKE").managers == {"GKE": 2}


@pytest.mark.parametrize(
    ("toleration", "may_return"),
    [
        ({}, True),
        ({"effect": "NoSchedule"}, True),
        ({"key": "node.kubernetes.io/unschedulable"}, True),
        ({"effect": "NoExecute"}, False),
        ({"key": "dedicated"}, False),
    ],
)
def test_a_tolerated_cordon_blocks_only_eks(toleration: Json, may_return: bool) -> None:
    spec = {"tolerations": [{"operator": "Exists", **toleration}]}
    assert bool(forecast(pod(spec=spec), manager="EKS").blockers) is may_return
    elsewhere = forecast(pod(spec=spec), manager="GKE")
    assert (elsewhere.blockers, bool(elsewhere.notices)) == ((), may_return)
    for kind in ("DaemonSet", "Job", None):
        assert not forecast(pod(kind=kind, spec=spec), manager="EKS").blockers


def test_a_budget_that_keeps_no_pod_prevents_no_downtime() -> None:
    assert forecast(budget(desiredHealthy=0, disruptionsAllowed=2), pod(), pod()).down
    assert not forecast(budget(desiredHealthy=1, disruptionsAllowed=1), pod(), pod()).down
