"""Decoding API objects, and their derived properties."""

from typing import Any

import msgspec
import pytest
from msgspec.structs import astuple

from chaosd.k8s.budgets import Budget
from chaosd.k8s.meta import Owner
from chaosd.k8s.nodes import Node
from chaosd.k8s.pods import Pod
from chaosd.k8s.quantity import Resources, amount
from chaosd.k8s.volumes import PersistentVolume
from chaosd.k8s.workloads import WORKLOADS, Workload
from chaosd.victims.workloads import workload_of
from tests.support.tables import named_rows
from tests.victims import subjects

META = {"name": "web", "namespace": "shop", "creationTimestamp": "2026-01-05T09:00:00Z"}
MI = 1 << 20


def sent(into: type[Any], /, meta: dict[str, Any] | None = None, **parts: Any) -> Any:
    item = {"metadata": {**META, **(meta or {})}, **parts}
    return msgspec.json.decode(msgspec.json.encode(item), type=into)


@pytest.mark.parametrize(
    ("text", "scale", "expected"),
    [
        ("", 1000, 0),
        ("100m", 1000, 100),
        ("1.5", 1000, 1500),
        ("0.0001", 1000, 1),
        ("1100u", 1000, 2),
        ("2k", 1000, 2_000_000),
        ("1e3", 1000, 1_000_000),
        ("128Mi", 1, 128 * MI),
        ("1G", 1, 10**9),
        ("129e6", 1, 129_000_000),
        ("128974848000m", 1, 128_974_848),
        ("1E", 1, 10**18),
        ("1Ei", 1, 1 << 60),
    ],
)
def test_quantities(text: str, scale: int, expected: int) -> None:
    """Binary, decimal and exponent forms, rounded up as the scheduler does."""
    assert amount(text, scale) == expected


@pytest.mark.parametrize("text", ["lots", "Mi", "NaN", "1kI", "1 Mi", "1e"])
def test_invalid_quantities(text: str) -> None:
    """It is not taken for nothing."""
    with pytest.raises(ValueError, match="can't read the quantity"):
        amount(text)


def needs(cpu: str, memory: str = "0", **more: Any) -> dict[str, Any]:
    return {"name": "main", "resources": {"requests": {"cpu": cpu, "memory": memory}}, **more}


SIDECAR = {"restartPolicy": "Always"}


@pytest.mark.parametrize(
    ("spec", "cpu", "memory"),
    [
        ({"containers": [{"name": "main"}]}, 0, 0),
        ({"containers": [needs("100m", "64Mi"), needs("200m")]}, 300, 64 * MI),
        ({"containers": [needs("100m")], "initContainers": [needs("50m", "1Mi")]}, 100, MI),
        ({"containers": [needs("100m")], "initContainers": [needs("500m")] * 2}, 500, 0),
        (
            {
                "containers": [needs("100m")],
                "initContainers": [needs("50m", **SIDECAR), needs("200m")],
            },
            250,
            0,
        ),
        (
            {
                "containers": [needs("100m")],
                "initContainers": [needs("200m"), needs("50m", **SIDECAR)],
            },
            200,
            0,
        ),
        (
            {
                "containers": [needs("100m", "1Mi")],
                "resources": {"requests": {"cpu": "1"}},
                "overhead": {"cpu": "10m"},
            },
            1010,
            MI,
        ),
    ],
    ids=["none", "sum", "larger", "alone", "after sidecar", "before sidecar", "pod-level"],
)
def test_requests(spec: dict[str, Any], cpu: int, memory: int) -> None:
    """What the scheduler counts."""
    assert sent(Pod, spec=spec).spec.requests == Resources(cpu, memory, 1)


def test_what_ties_a_pod_to_its_node() -> None:
    """Volumes by kind; memory and configuration tie nothing."""
    volumes = [
        {"name": "scratch", "emptyDir": {}},
        {"name": "ram", "emptyDir": {"medium": "Memory"}},
        {"name": "logs", "hostPath": {"path": "/var/log"}},
        {"name": "data", "persistentVolumeClaim": {"claimName": "data-0"}},
        {"name": "tmp", "ephemeral": {"volumeClaimTemplate": {"spec": {}}}},
        {"name": "config", "configMap": {"name": "c"}},
    ]
    pod = sent(Pod, spec={"volumes": volumes})
    assert pod.host_paths == ("logs",)
    assert pod.claims == ("data-0", "web-tmp")


def test_containers() -> None:
    """Sidecars are among them; only what runs has an ID."""
    runs: Any = {"running": {"startedAt": META["creationTimestamp"]}}
    ended: Any = {"terminated": {}}
    pod = sent(
        Pod,
        spec={
            "containers": [{"name": "main", "command": ["etcd"], "args": ["--x"]}, {"name": "b"}],
            "initContainers": [{"name": "setup"}, {"name": "proxy", **SIDECAR}],
        },
        status={
            "containerStatuses": [
                {"name": "main", "containerID": "containerd://m", "state": runs},
                {"name": "b", "containerID": "containerd://old", "state": ended},
            ],
            "initContainerStatuses": [
                {"name": "proxy", "containerID": "containerd://p", "state": runs}
            ],
        },
    )
    assert [container.name for container in pod.containers] == ["main", "b", "proxy"]
    assert pod.containers[0].command_line == ("etcd", "--x")
    ids = [pod.running_id(name) for name in ("main", "b", "proxy", "nobody")]
    assert ids == ["containerd://m", "", "containerd://p", ""]


@pytest.mark.parametrize("kind", [Pod, Node])
@pytest.mark.parametrize("status", ["False", "Unknown", "", "true"])
def test_only_a_true_ready_condition_is_ready(kind: type[Any], status: str) -> None:
    """Doubt is not Ready, nor is what has no status yet."""
    assert not sent(kind, status={"conditions": [{"type": "Ready", "status": status}]}).ready
    assert not sent(kind, status={"conditions": None}).ready
    assert not sent(kind).ready


@pytest.mark.parametrize(
    ("selector", "covers"),
    [
        (None, None),
        ({}, True),
        ({"matchExpressions": [{"key": "a", "operator": "Near", "values": []}]}, True),
        ({"matchLabels": {"app": "other"}}, False),
    ],
)
def test_which_pods_a_budget_covers(selector: Any, covers: bool | None) -> None:
    """No selector covers nothing, an empty one all, one that can't be read all too."""
    result = sent(Budget, spec={"selector": selector}).selector
    assert (None if result is None else result.matches({"app": "web"})) == covers


def test_a_budget_that_cannot_be_computed() -> None:
    """The disruption controller says why in a condition; other reasons are no failure."""
    why = {"type": "DisruptionAllowed", "status": "False", "reason": "SyncFailed", "message": "no"}
    assert sent(Budget, status={"conditions": [why]}).sync_failed == "no"
    short = {**why, "reason": "InsufficientPods"}
    assert sent(Budget, status={"conditions": [short]}).sync_failed is None


def on(key: str, part: str = "matchExpressions") -> dict[str, Any]:
    return {part: [{"key": key, "operator": "In", "values": ["a"]}]}


ZONE = on("topology.kubernetes.io/zone")


@pytest.mark.parametrize(
    ("spec", "terms", "local"),
    [
        ({"local": {"path": "/disk"}}, [], True),
        ({"hostPath": {"path": "/disk"}}, [], True),
        ({}, [ZONE, on("kubernetes.io/hostname")], True),
        ({}, [on("metadata.name", "matchFields")], True),
        ({"csi": {"driver": "ebs.csi.aws.com"}}, [ZONE], False),
        ({}, None, False),
    ],
)
def test_volumes_that_live_on_one_node(spec: Any, terms: Any, *, local: bool) -> None:
    """By their kind or by their affinity."""
    affinity = {"required": {"nodeSelectorTerms": terms}}
    assert sent(PersistentVolume, spec={**spec, "nodeAffinity": affinity}).local is local


TEMPLATE = {
    "metadata": {"labels": {"app": "web"}, "creationTimestamp": None},
    "spec": {"priorityClassName": "high", "containers": [{"name": "a", "image": "b"}]},
}


def workload(kind: str, status: dict[str, Any] | None = None, **spec: Any) -> Workload:
    spec = {"template": TEMPLATE, "selector": {"matchLabels": {"app": "web"}}, **spec}
    spec = {"jobTemplate": {"spec": spec}} if kind == "CronJob" else spec
    result: Workload = sent(WORKLOADS[kind], spec=spec, status=status or {})
    return result


def test_counts() -> None:
    """Each kind says in its own way what it wants and has; replicas are 1 when left out."""
    status = {"replicas": 5, "readyReplicas": 4, "updatedReplicas": 3, "availableReplicas": 2}
    assert astuple(workload("Deployment", status, replicas=6).counts) == (6, 5, 4, 3, 2)
    assert astuple(workload("StatefulSet", status).counts) == (1, 5, 4, 3, 2)
    assert astuple(workload("ReplicaSet", status, replicas=0).counts) == (0, 5, 4, None, 2)
    scheduled = {"desiredNumberScheduled": 5, "currentNumberScheduled": 4, "numberReady": 3}
    assert astuple(workload("DaemonSet", scheduled).counts) == (5, 4, 3, 0, 0)
    assert astuple(workload("CronJob").counts) == (None,) * 5


@pytest.mark.parametrize(
    ("parallelism", "completions", "succeeded", "active", "desired"),
    [
        (None, 1, 0, 1, 1),
        (3, 10, 0, 3, 3),
        (3, 10, 8, 2, 2),
        (3, 2, 3, 0, 0),
        (0, 5, 0, 0, 0),
        (3, None, 0, 1, 3),
        (3, None, 1, 2, 2),
        (2, None, 1, 3, 2),
    ],
)
def test_how_many_pods_a_job_desires(
    parallelism: int | None, completions: int | None, succeeded: int, active: int, desired: int
) -> None:
    """Never more than the completions left; a work queue gets no new pods after a success."""
    status = {"succeeded": succeeded, "active": active}
    job = workload("Job", status, parallelism=parallelism, completions=completions)
    assert job.desired == desired


@pytest.mark.parametrize(
    ("kind", "status", "finished"),
    [
        ("Complete", "True", True),
        ("Failed", "True", True),
        ("FailureTarget", "True", True),
        ("SuccessCriteriaMet", "True", True),
        ("Complete", "False", False),
        ("Suspended", "True", False),
    ],
)
def test_a_job_that_ends(kind: str, status: str, finished: bool) -> None:
    """It is finished from the moment that its end is decided."""
    job = workload("Job", {"conditions": [{"type": kind, "status": status}]})
    assert job.finished is finished


@pytest.mark.parametrize(
    ("active", "finished"), [(None, True), ([], True), ([{"name": "x"}], False)]
)
def test_a_cron_job_runs_when_a_job_does(active: Any, finished: bool) -> None:
    """What it wants is not known from itself, but whether it runs anything is."""
    assert workload("CronJob", {"active": active}).finished is finished


@named_rows(
    ("owner", "labels", "key"),
    {
        "Deployment": (("ReplicaSet", "web-7f"), {"pod-template-hash": "7f"}, "Deployment/web"),
        "hash twice in the name": (
            ("ReplicaSet", "a-7f-7f"),
            {"pod-template-hash": "7f"},
            "Deployment/a-7f",
        ),
        "no hash label": (("ReplicaSet", "web-7f"), {}, "ReplicaSet/web-7f"),
        "another hash": (
            ("ReplicaSet", "web-8a"),
            {"pod-template-hash": "7f"},
            "ReplicaSet/web-8a",
        ),
        "DaemonSet": (("DaemonSet", "agent"), {"pod-template-hash": "7f"}, "DaemonSet/agent"),
        "custom resource": (("Cluster", "pg", "postgresql.cnpg.io/v1"), {}, "Cluster/pg"),
        "ReplicaSet of another group": (
            ("ReplicaSet", "web-b", "example.com/v1"),
            {"pod-template-hash": "b"},
            "ReplicaSet.example.com/web-b",
        ),
        "no owner": (None, {}, "Pod/web-1"),
    },
)
def test_a_pod_names_its_workload(owner: Any, labels: dict[str, str], key: str) -> None:
    """A Deployment is known by the hash in its ReplicaSet's name, everything else by the owner."""
    by = Owner(owner[0], owner[1], "o", *(owner[2:] or ("apps/v1",))) if owner else None
    assert str(workload_of(subjects.pod(owner=by, labels=labels))) == f"shop/{key}"
