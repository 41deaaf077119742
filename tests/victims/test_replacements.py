"""Replacements that admission, a gate or a Job's backoff holds back."""

from datetime import datetime, timedelta
from typing import Any

import msgspec
import pytest
from msgspec.structs import replace

from chaosd.k8s.admission import find_denier
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.pods import Pod
from chaosd.kill.verdict import decide
from chaosd.ledger.ledger import Verdict, Victim
from chaosd.victims.recovery import find_replacement_delay, read_recovery
from chaosd.victims.unready import explain_failed_pods, explain_unready_pod
from tests.ledger.ledgers import WEB, intent
from tests.support import scenarios
from tests.support.lab import Lab
from tests.support.tables import named_rows
from tests.victims.subjects import NOW, ago, pod, workload

WEBHOOK = 'admission webhook "labels.example" denied the request: no team'
POLICY = "ValidatingAdmissionPolicy 'labels' with binding 'labels' denied request: no team"
REFUSALS = {
    "quota": "exceeded quota: small, requested: pods=1, used: pods=2, limited: pods=2",
    "webhook": WEBHOOK,
    "policy": POLICY,
    "webhook that is down": 'failed calling webhook "labels.example": connection refused',
    "long": "no " * 100_000,
}
RESOURCES = {
    "Deployment": ("deployments.apps", scenarios.deployment),
    "StatefulSet": ("statefulsets.apps", scenarios.stateful_set),
    "Job": ("jobs.batch", scenarios.job),
}


@pytest.mark.parametrize("kind", RESOURCES)
@pytest.mark.parametrize("refusal", REFUSALS.values(), ids=REFUSALS)
def test_a_refused_replacement_is_not_recovered(kind: str, refusal: str) -> None:
    """Its only Event is from the second of the kill, and a Job's backoff doesn't excuse it."""
    lab = Lab()
    resource, create = RESOURCES[kind]
    with lab.filled() as cluster:
        size = {"parallelism": 3, "completions": 3} if kind == "Job" else {"replicas": 3}
        uid = create(cluster, "shop", "web", **size)["metadata"]["uid"]
    victim = next(iter(lab.reads.pods("shop", "")))[0]
    cluster.remove("pods", "shop", victim.name)
    killed_at = lab.clock.now().replace(microsecond=500_000)
    message = f'pods "web-x" is forbidden: {refusal}'
    if kind == "Deployment":
        with cluster.edit(resource, "shop", "web") as item:
            failure = {"type": "ReplicaFailure", "status": "True", "message": message}
            item["status"]["conditions"] = [failure]
    else:
        event = {"metadata": {"name": "web.1", "namespace": "shop"}, "reason": "FailedCreate"}
        event |= {"involvedObject": {"uid": uid}, "message": f"Error creating: {message}"}
        cluster.add("events", event | {"lastTimestamp": f"{killed_at:%Y-%m-%dT%H:%M:%SZ}"})
    name = str(WorkloadKey("shop", kind, "web"))
    killed = intent("web", name, killed_at, victim=Victim("shop", victim.name, victim.uid, "1"))
    killed = replace(killed, deadline=15, recover_by=killed_at + timedelta(seconds=15))
    now = killed.recover_by + timedelta(seconds=1)
    recovery = read_recovery(lab.reads, killed, name, now)
    decision = decide(killed, recovery, now, now, may_blame=True)
    assert decision.verdict is Verdict.NOT_RECOVERED
    assert f"2 of 3 pods Ready: the API server refused its new pod: {refusal[:99]}" in decision.seen
    assert len(decision.seen) < 300


KILLED = replace(intent("web", WEB, ago(minutes=10)), deadline=600, recover_by=NOW)
WAITS = {"podReplacementPolicy": "Failed"}


def stopping(until: datetime) -> Pod:
    """The victim, whose grace period ends at ``until``."""
    victim = pod(1)
    return replace(victim, metadata=replace(victim.metadata, deletion_timestamp=until))


@pytest.mark.parametrize("kind", ["StatefulSet", "DaemonSet", "Deployment"])
@pytest.mark.parametrize(("minutes_left", "is_in_grace"), [(5, True), (0, True), (-5, False)])
def test_a_slow_stop_excuses_only_within_its_grace_period(kind, minutes_left, is_in_grace):
    victim = stopping(NOW + timedelta(minutes=minutes_left))
    delay = find_replacement_delay(KILLED, workload(kind), [victim, pod(2), pod(3)])
    assert bool(delay) is (is_in_grace and kind != "Deployment")


@named_rows(
    ("failed", "spec", "pods", "excuse"),
    {
        "a short backoff": (1, {}, [], None),
        "a long backoff": (6, {}, [], "waits up to 320 s"),
        "the longest backoff": (10**9, {}, [], "waits up to 600 s"),
        "a late replacement": (6, {}, [pod(9, created=ago(minutes=4))], "waits up to 320 s"),
        "a success has reset it": (6, {}, [pod(9, created=ago(minutes=9), ready=False)], None),
        "the replacement failed": (6, {}, [pod(9, created=NOW, phase="Failed")], None),
        "it waits for the victim": (0, WAITS, [stopping(NOW)], "has to wait for it"),
        "a frozen victim needs none": (6, {}, [pod(1, uid="uid-1", ready=False)], None),
        "a crashed victim has failed": (6, {}, [pod(1, uid="uid-1", phase="Failed")], "320 s"),
        "it doesn't wait for the victim": (1, {}, [pod(1, deleting=True)], None),
    },
)
def test_a_job_is_excused_while_kubernetes_holds_back_its_pod(
    failed: int, spec: dict[str, Any], pods: list[Pod], excuse: str | None
) -> None:
    found = find_replacement_delay(
        KILLED, workload("Job", spec=spec, status={"failed": failed}), pods
    )
    assert excuse in found if excuse else found is None


def new_pod(spec: dict[str, Any], status: dict[str, Any]) -> Pod:
    metadata = {"name": "web-9", "creationTimestamp": NOW.isoformat()}
    return msgspec.convert({"metadata": metadata, "spec": spec, "status": status}, Pod)


def unmet(condition: str, reason: str, message: str) -> dict[str, Any]:
    fields = {"type": condition, "status": "False", "reason": reason, "message": message}
    return {"conditions": [fields]}


@named_rows(
    ("spec", "status", "why"),
    {
        "scheduling gate": (
            {"schedulingGates": [{"name": "queue.example/admission"}]},
            unmet("PodScheduled", "SchedulingGated", "blocked"),
            "web-9 can't be scheduled until its scheduling gates are removed: queue.example/",
        ),
        "scheduler error": (
            {},
            unmet("PodScheduled", "SchedulerError", "binding failed"),
            "web-9 is not scheduled: binding failed",
        ),
        "resource claim": ({"resourceClaims": [{"name": "gpu"}]}, {}, "its resource claims (gpu)"),
        "no scheduler": ({}, {}, "no scheduler has tried to place web-9: check its scheduler"),
        "readiness gate": (
            {"nodeName": "n1"},
            unmet("Ready", "ReadinessGatesNotReady", 'gate "lb.example/up" is not "True"'),
            'web-9 is waiting for a readiness gate: gate "lb.example/up"',
        ),
        "sidecar": (
            {"nodeName": "n1"},
            {"initContainerStatuses": [{"name": "proxy", "state": {"running": {}}}]},
            "container proxy runs and is not ready",
        ),
    },
)
def test_what_holds_back_a_pod_is_named(
    spec: dict[str, Any], status: dict[str, Any], why: str
) -> None:
    assert why in explain_unready_pod(new_pod(spec, {"phase": "Pending", **status}))


def test_a_pod_that_its_kubelet_refused_is_named() -> None:
    refused = new_pod({}, {"phase": "Failed", "message": "Pod was rejected: no cpu"})
    assert explain_failed_pods([refused], NOW) == "web-9 failed: Pod was rejected: no cpu"
    assert explain_failed_pods([refused], NOW + timedelta(seconds=5)) is None


def test_who_denied_a_request() -> None:
    assert find_denier(WEBHOOK) == "admission webhook labels.example"
    assert find_denier(POLICY) == "ValidatingAdmissionPolicy labels"
    assert find_denier("The disruption budget web needs 2 healthy pods") is None
