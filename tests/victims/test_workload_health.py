"""When a workload's own status says that it is healthy, for every kind."""

import pytest

from chaosd.victims.eligibility import unhealthy_reasons
from tests.victims.subjects import custom, texts, workload


@pytest.mark.parametrize(
    ("kind", "changes", "expected"),
    [
        ("Deployment", {}, []),
        ("Deployment", {"observed_generation": 3}, ["statusStale: its status is at generation 3"]),
        ("Deployment", {"ready": 2}, ["notAllReady: 2 of 3 pods Ready"]),
        ("Deployment", {"ready": 2, "replicas": 2}, ["notAllReady: 2 of 3 pods Ready"]),
        ("Deployment", {"updated": 1}, ["rollout: 1 of 3 pods are updated"]),
        ("Deployment", {"replicas": 4, "ready": 4}, ["rollout: 4 pods where 3 are desired"]),
        ("Deployment", {"replicas": 4, "ready": 3}, ["rollout: 4 pods where 3 are desired"]),
        ("Deployment", {"deleting": True}, ["terminating: it is being deleted"]),
        (
            "Deployment",
            {"desired": 0, "replicas": 0, "ready": 0, "updated": 0},
            ["tooFewReplicas: it is scaled to zero"],
        ),
        (
            "Deployment",
            {"min_ready_seconds": 30, "available": 2},
            ["notAllReady: 2 of 3 pods Ready for 30 s (minReadySeconds)"],
        ),
        ("Deployment", {"min_ready_seconds": 30}, []),
        ("Deployment", {"min_ready_seconds": 0, "available": 0}, []),
        ("StatefulSet", {"updated": 1}, ["rollout: 1 of 3 pods are updated"]),
        ("DaemonSet", {}, []),
        ("DaemonSet", {"updated": 2}, ["rollout: 2 of 3 pods are updated"]),
        ("DaemonSet", {"ready": 2}, ["notAllReady: 2 of 3 pods Ready"]),
        ("ReplicaSet", {"updated": 0}, []),
        ("Job", {}, []),
        ("Job", {"ready": 1}, ["notAllReady: 1 of 3 pods Ready"]),
        ("Job", {"finished": True}, ["finished: it has finished"]),
        ("Job", {"suspended": True}, ["tooFewReplicas: it is suspended"]),
        (
            "Job",
            {"finished": True, "desired": 0, "replicas": 0, "ready": 0},
            ["finished: it has finished"],
        ),
        ("CronJob", {"finished": True}, ["finished: no Job of it is active"]),
        ("CronJob", {"suspended": True}, []),
        (
            "Deployment",
            {"observed_generation": 3, "ready": 1, "updated": 2, "deleting": True},
            [
                "terminating: it is being deleted",
                "statusStale: its status is at generation 3",
                "rollout: 2 of 3 pods are updated",
                "notAllReady: 1 of 3 pods Ready",
            ],
        ),
    ],
)
def test_a_workload_is_healthy_by_its_status(
    kind: str, changes: dict[str, object], expected: list[str]
) -> None:
    """Every figure must be right, and each that is not is reported with its numbers."""
    result = texts(unhealthy_reasons(workload(kind, **changes)))
    assert len(result) == len(expected)
    assert [
        text for text, start in zip(result, expected, strict=True) if text[: len(start)] != start
    ] == []


def test_custom_kinds_are_judged_by_their_pods() -> None:
    """A kind whose status nobody can read is neither healthy nor broken by itself."""
    assert texts(unhealthy_reasons(custom())) == []
    assert texts(unhealthy_reasons(custom(deleting=True))) == ["terminating: it is being deleted"]
