"""Which workloads are measured during a kill, and what may be sent to each."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator, Sequence
from functools import partial
from itertools import islice

from msgspec.structs import replace

from chaosd.actions import facts_of
from chaosd.config.model import Select
from chaosd.k8s.meta import WorkloadKey
from chaosd.probes.plan import CHECK_PATH, NOT_OPTED_IN, Consent, Subject, allows_measuring
from chaosd.reasons import Code
from chaosd.victims.target import Candidate, Impact, Scope, Target

_MAX_MEASURED_PER_DRAIN = 20
"""Workloads that are measured during one drain. Each costs a request a second."""
_MAX_READ_PER_DRAIN = 50
_NO_CONSENT = frozenset({Code.NOT_OPTED_IN, Code.VETOED, Code.UNREADABLE})
"""What can't be read may hold a veto."""


def measured_subject(
    pod_target: Target, scope: Scope, workload: Candidate, pods: Sequence[Candidate], pod: str
) -> Subject:
    """Describe what to measure of a workload that will lose the pod named ``pod``.

    Its Service leads to all its ``pods``, so traffic is sent only if all of them have opted in.
    """
    policy = scope.policy
    return Subject(
        workload.workload,
        pod,
        replicas=len(pods),
        silent=None if all(map(_has_consented, pods)) else NOT_OPTED_IN,
        path=workload.annotations.get(CHECK_PATH),
        requests=policy.service_check == "requests",
        setup=workload.setup,
        freezes=facts_of(policy.action).hangs,
        read_consent=partial(_read_consent, pod_target, scope, workload.workload),
    )


def _has_consented(pod: Candidate) -> bool:
    return all(reason.code not in _NO_CONSENT for reason in pod.reasons)


def _read_consent(pod_target: Target, scope: Scope, key: WorkloadKey) -> Consent:
    """Read a workload, its namespace and its pods again. Raises CallFailed."""
    scope = _for_pods(scope)
    for workload in pod_target.candidates(scope, key):
        if (drawn := workload.seen) is not None:  # a DrawnWorkload, unless it is gone
            refusing = {
                pod.key for pod in pod_target.victims(scope, workload) if not _has_consented(pod)
            }
            uids = frozenset(pod.uid for pod in drawn.pods if str(pod) in refusing)
            return Consent(drawn.pods, uids, workload.annotations)
    return Consent()


def drained_subjects(pod_target: Target, scope: Scope, impact: Impact) -> tuple[Subject, ...]:
    """Return the workloads that a drain affects, those that opted in first. Raises CallFailed."""
    subjects = islice(_drained(pod_target, scope, impact), _MAX_READ_PER_DRAIN)
    return tuple(
        sorted(subjects, key=lambda subject: bool(subject.silent))[:_MAX_MEASURED_PER_DRAIN]
    )


def _drained(pod_target: Target, scope: Scope, impact: Impact) -> Iterator[Subject]:
    for name in impact.workloads:
        for workload in read_named_workload(pod_target, scope, name):
            if not allows_measuring(workload.annotations):
                continue
            pods = pod_target.victims(_for_pods(scope), workload)
            if taken := next((pod for pod in pods if pod.key in impact.pods), None):
                pod = taken.key.partition("/")[2]
                yield measured_subject(pod_target, scope, workload, pods, pod)


def read_named_workload(pod_target: Target, scope: Scope, workload: str) -> list[Candidate]:
    """Read a workload by name, whatever the policy selects. Raises CallFailed."""
    return list(pod_target.candidates(_for_pods(scope), WorkloadKey.parse(workload)))


def _for_pods(scope: Scope) -> Scope:
    """Drop the policy's selectors and roles, or nodes and Leases would be listed for each read."""
    return replace(scope, policy=dataclasses.replace(scope.policy, select=Select(), member="any"))
