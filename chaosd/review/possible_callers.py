"""Choose the workloads that may hang on a dead node's pods, although they have none there.

chaosd doesn't know who calls whom. So it draws from all workloads that have opted in, and have
named a path for test requests. Neighbors are the likeliest callers, so every other place goes to a
workload in the namespaces that are hit.
"""

import dataclasses
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from itertools import chain, islice, takewhile, zip_longest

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
from chaosd.victims.draw import rank
from chaosd.victims.target import Candidate, Impact, Scope, Target


def choose_possible_callers(
    pod_target: Target,
    scope: Scope,
    impact: Impact,
    places: int,
    draw: tuple[str, str],
    has_time: Callable[[], bool],
) -> tuple[Subject, ...]:
    """Fill at most so many ``places``. Namespaces take turns, and each kill draws again.

    ``draw`` is the seed and the action's ID. Other namespaces are searched only while ``has_time``.
    """
    if places <= 0:
        return ()

    def order(surveyed: Iterable[Candidate]) -> list[WorkloadKey]:
        keys = (
            it.workload for it in surveyed if _asks(it) and str(it.workload) not in impact.workloads
        )
        drawn = sorted(keys, key=lambda key: rank(*draw, str(key)))
        return in_turns(drawn, lambda key: key.namespace)

    hit = {WorkloadKey.parse(name).namespace for name in impact.workloads}
    near = _survey(pod_target, scope, Select(namespaces=tuple(sorted(hit))))
    neighbors = order(it for it in near if it.workload.namespace in hit)
    everywhere = takewhile(lambda _: has_time(), _survey(pod_target, scope, Select()))
    others = order(it for it in everywhere if it.workload.namespace not in hit)
    in_order = filter(None, chain(*zip_longest(neighbors, others)))
    subjects = (
        _read_subject(pod_target, scope, impact, key)
        for key in islice(in_order, MAX_MEASURED_PER_NODE)
    )
    return tuple(islice(filter(None, subjects), places))


def _survey(pod_target: Target, scope: Scope, select: Select) -> Iterator[Candidate]:
    """Yield workloads as their own objects show them. A failed read spares no node."""
    scope = scope_for_pods(scope)
    policy = dataclasses.replace(scope.policy, select=select)
    with suppress(CallFailed):
        yield from pod_target.candidates(replace(scope, policy=policy), None)


def _asks(candidate: Candidate) -> bool:
    has_path = CHECK_PATH in candidate.annotations and allows_measuring(candidate.annotations)
    return has_path and is_consent(candidate.reasons)


def _read_subject(
    pod_target: Target, scope: Scope, impact: Impact, key: WorkloadKey
) -> Subject | None:
    """Read a workload and its pods. None unless all have opted in, and none is on the node."""
    with suppress(CallFailed):
        for workload in filter(_asks, read_named_workload(pod_target, scope, str(key))):
            pods = workload.seen.pods if workload.seen else ()
            ready = next((pod for pod in pods if pod.ready and not pod.deleting), None)
            if ready is None or any(pod.node in impact.nodes for pod in pods):
                return None
            victims = pod_target.victims(scope_for_pods(scope), workload)
            subject = measured_subject(pod_target, scope, workload, victims, ready.name)
            return None if subject.silent else replace(subject, is_bystander=True)
    return None
