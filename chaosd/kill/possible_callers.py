"""Choose the workloads that may hang on a dead node's pods, although they have none there.

chaosd doesn't know who calls whom. So it takes the neighbors of the workloads that are hit: those
in the same namespaces that have opted in, and have named a path for test requests.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator
from contextlib import suppress
from itertools import islice

from msgspec.structs import replace

from chaosd.calls import CallFailed
from chaosd.config.model import Select
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.owner_keys import CHECK_PATH
from chaosd.kill.measurement_plan import (
    MAX_MEASURED_PER_NODE,
    Subject,
    allows_measuring,
    is_consent,
    measured_subject,
    read_named_workload,
    scope_for_pods,
)
from chaosd.ledger.fair_bound import in_turns
from chaosd.victims.draw import lowest
from chaosd.victims.target import Candidate, Impact, Scope, Target


def choose_possible_callers(
    pod_target: Target, scope: Scope, impact: Impact, places: int, seed: str, action_id: str
) -> tuple[Subject, ...]:
    """Fill at most so many ``places``. Namespaces take turns, and each kill draws again."""
    if places <= 0:
        return ()
    drawn = lowest(_survey(pod_target, scope, impact), seed, action_id, 50 * MAX_MEASURED_PER_NODE)
    in_order = in_turns(drawn, lambda workload: workload.workload.namespace)
    subjects = (
        _read_subject(pod_target, scope, impact, workload)
        for workload in in_order[:MAX_MEASURED_PER_NODE]
    )
    return tuple(islice(filter(None, subjects), places))


def _survey(pod_target: Target, scope: Scope, impact: Impact) -> Iterator[Candidate]:
    """Yield the workloads that qualify by their own objects. A failed read spares no node."""
    namespaces = sorted({WorkloadKey.parse(name).namespace for name in impact.workloads})
    scope = scope_for_pods(scope)
    policy = dataclasses.replace(scope.policy, select=Select(namespaces=tuple(namespaces)))
    with suppress(CallFailed):
        for workload in pod_target.candidates(replace(scope, policy=policy), None):
            is_neighbor = workload.workload.namespace in namespaces
            if is_neighbor and str(workload.workload) not in impact.workloads and _asks(workload):
                yield workload


def _asks(candidate: Candidate) -> bool:
    has_path = CHECK_PATH in candidate.annotations and allows_measuring(candidate.annotations)
    return has_path and is_consent(candidate.reasons)


def _read_subject(
    pod_target: Target, scope: Scope, impact: Impact, surveyed: Candidate
) -> Subject | None:
    """Read a workload and its pods. None unless all have opted in, and none is on the node."""
    with suppress(CallFailed):
        for workload in filter(_asks, read_named_workload(pod_target, scope, surveyed.key)):
            pods = workload.seen.pods if workload.seen else ()
            ready = next((pod for pod in pods if pod.ready and not pod.deleting), None)
            if ready is None or any(pod.node in impact.nodes for pod in pods):
                return None
            victims = pod_target.victims(scope_for_pods(scope), workload)
            subject = measured_subject(pod_target, scope, workload, victims, ready.name)
            return None if subject.silent else replace(subject, is_bystander=True)
    return None
