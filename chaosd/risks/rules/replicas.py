"""Rules about how many pods serve a Service, and whether a budget keeps some of them up."""

from collections.abc import Sequence
from itertools import count
from typing import Any, NamedTuple

from chaosd.findings import Manifest
from chaosd.risks.advice import Advice, header, manifest, note_manager
from chaosd.risks.census import PodSet
from chaosd.risks.objects import Autoscaler, Budget, Role, ScaledObject, Service, StatefulSet
from chaosd.risks.rules.budgets import (
    BUDGETS,
    NO_JOBS,
    advise_tightening,
    limit_field,
    only_budget,
    with_requirements,
)
from chaosd.risks.rules.placement import keeps_pods_apart, scheduling_obstacle
from chaosd.risks.rules.subject import Scan, Subject, once_per_scan
from chaosd.risks.traits import (
    containers_behind,
    doubt_about_second_pod,
    elects_leader,
    has_disks,
    is_store,
    keeps_data,
)

_MAX_EXCLUSIONS = 20
"""With more foreign workloads than this under a selector, a person should choose the labels."""
_IF_TWO_CAN_RUN = (
    "Run a second replica only if the program's manual says that two can run at once. Many keep"
    " state in files or in memory, or run scheduled jobs, which no manifest shows."
)


class _Scope(NamedTuple):
    """The selector of a new budget, and the pods that it matches."""

    selector: Manifest
    sets: Sequence[PodSet]


def one_replica(subject: Subject) -> Advice | None:
    """Find a Service with a single pod.

    Incident: errors at each rollout (aws-load-balancer-controller, issue 1719).
    """
    if subject.replicas != 1:
        return None
    service = next((it for it in subject.services if subject.census.count_behind(it) == 1), None)
    if service is None or _is_meant_to_be_alone(subject, service):
        return None
    what = f"one pod serves all requests to Service {service.name}"
    autoscaler = subject.cluster.autoscalers.get(subject.key)
    is_autoscaled = autoscaler is not None and autoscaler.maximum > 1
    if doubt := doubt_about_second_pod(subject.workload, service, is_autoscaled=is_autoscaled):
        return Advice(what, check=f"Make sure that two pods can run at once, because {doubt}.")
    may_have_budget = subject.budgets or subject.cluster.is_unread(BUDGETS, subject.key)
    obstacle = scheduling_obstacle(subject, 2)
    # Two pods on one node do no harm, unless a budget then keeps the second from being drained.
    if obstacle and (may_have_budget or keeps_pods_apart(subject)):
        return Advice(what, check=f"Make room for a second pod first, because {obstacle}.")
    if isinstance(autoscaler, ScaledObject) and autoscaler.paused_replicas is not None:
        return Advice(what, check=f"ScaledObject {autoscaler.name} is paused at one replica.")
    # Many programs keep state that no manifest shows. An autoscaler says that two may run.
    if autoscaler is None or not is_autoscaled:
        return Advice(what, check=_IF_TWO_CAN_RUN)
    if obstacle:
        budget = _withhold(what, obstacle)
    elif (loose := only_budget(subject)) and _lets_all_go(subject, loose, service, added=1):
        budget = _advise_tighter_budget(subject, loose, what)
    else:
        budget = Advice(what) if may_have_budget else _advise_own_budget(subject, what)
    check = budget.check or "Make sure that it keeps no state in memory, which no manifest shows."
    advice = budget._replace(change=(_raise_minimum(autoscaler), *budget.change), check=check)
    return note_manager(advice, autoscaler)


def _is_meant_to_be_alone(subject: Subject, service: Service) -> bool:
    """Whether it can't run twice, wouldn't serve while on standby, or may have no pod at all."""
    workload = subject.workload
    autoscaler = subject.cluster.autoscalers.get(subject.key)
    if autoscaler is not None and autoscaler.minimum == 0:
        return True
    if isinstance(workload, StatefulSet) or workload.spec.strategy.type == "Recreate":
        return True
    serving = containers_behind(subject.spec, service)
    return has_disks(workload) or any(map(is_store, serving)) or bool(elects_leader(subject.spec))


def _raise_minimum(autoscaler: Autoscaler | ScaledObject) -> Manifest:
    if isinstance(autoscaler, ScaledObject):
        return manifest("keda.sh/v1alpha1", "ScaledObject", autoscaler, {"minReplicaCount": 2})
    return manifest("autoscaling/v2", "HorizontalPodAutoscaler", autoscaler, {"minReplicas": 2})


def no_budget(subject: Subject) -> Advice | None:
    """Find the pods of a Service that no budget covers, or whose budget lets all of them go.

    Incident: GKE evicted both pods of a Service within a minute, causing a 45-minute outage
    (dev.to/charlotte05478, 2026).
    """
    if subject.budgets:
        return _judge_existing_budget(subject)
    for service in subject.services:
        total = subject.census.count_behind(service)
        if subject.replicas > 1:
            share = "the" if total == subject.replicas else "its"
            what = f"no budget covers {share} {subject.replicas} pods behind Service {service.name}"
            return _advise_own_budget(subject, what)
        if total > 1 and _has_single_pods_only(subject, service):
            what = f"no budget covers its pod, one of {total} behind Service {service.name}"
            return _advise_shared_budget(subject, service, what)
    return None


def _judge_existing_budget(subject: Subject) -> Advice | None:
    if (budget := only_budget(subject)) is None:
        return None
    if subject.census.count_under(budget) < 2:
        return None
    for service in subject.services:
        if _lets_all_go(subject, budget, service):
            what = f"budget {budget.name} lets a drain evict all pods of Service {service.name}"
            return _advise_tighter_budget(subject, budget, what)._replace(field=limit_field(budget))
    return None


def _lets_all_go(subject: Subject, budget: Budget, service: Service, added: int = 0) -> bool:
    """Whether a budget keeps none of a Service's several pods up, with ``added`` more replicas."""
    allowed = budget.allowed_evictions(subject.census.count_under(budget) + added)
    return allowed >= subject.census.count_behind(service) + added > 1


def _advise_tighter_budget(subject: Subject, budget: Budget, what: str) -> Advice:
    obstacle = scheduling_obstacle(subject, subject.replicas)
    if subject.unready_for is not None:
        obstacle = "one of its pods is not Ready"
    return advise_tightening(subject, budget, what, obstacle)


@once_per_scan
def _has_single_pods_only(scan: Scan, service: Service) -> bool:
    """Whether only a budget across workloads can keep one of a Service's pods up."""
    return all(pods.count <= 1 for pods in scan.census.behind(service))


def _advise_own_budget(subject: Subject, what: str) -> Advice:
    """Advise a budget with the workload's selector, narrowed to leave out others' pods."""
    if covered := _already_advised(subject, what):
        return covered
    selected = subject.census.selected_by(subject.workload)
    if len(selected) > _MAX_EXCLUSIONS or not selected:
        return _withhold(what, "its selector doesn't single out its pods")
    exclusions = []
    sets = []
    for pods in selected:
        exclusion = None if pods.key == subject.key else _exclusion(subject, pods)
        if exclusion is None:
            sets.append(pods)
        elif exclusion not in exclusions:
            exclusions.append(exclusion)
    scope = _Scope(with_requirements(subject.workload.label_selector, exclusions), sets)
    if obstacle := _budget_obstacle(subject, scope):
        return _withhold(what, obstacle)
    return Advice(what, create=(_new_budget(subject, subject.key.name, scope),))


def _exclusion(subject: Subject, foreign: PodSet) -> Manifest | None:
    """A requirement that the subject's pods meet, and foreign ones don't.

    Only labels in a selector are used: others, such as a version, change with a release.
    """
    if foreign.role is Role.BATCH:
        return NO_JOBS
    own = subject.workload.pod_labels
    labels = foreign.workload.label_selector.get("matchLabels")
    for key, value in sorted(labels.items()) if isinstance(labels, dict) else ():
        if own.get(key) != value and foreign.labels.get(key) == value:
            return {"key": key, "operator": "NotIn", "values": [value]}
    return None


def _advise_shared_budget(subject: Subject, service: Service, what: str) -> Advice:
    """Advise one budget for all workloads behind a Service."""
    if covered := _already_advised(subject, what):
        return covered
    obstacles = subject.plan.unshareable
    name = (service.namespace, service.name)
    if name not in obstacles:
        behind = subject.census.behind(service)
        sets = [pods for pods in behind if pods.role is not Role.BATCH]
        exclusions = [NO_JOBS] if len(sets) < len(behind) else []
        scope = _Scope(with_requirements(service.label_selector, exclusions), sets)
        if (obstacle := _budget_obstacle(subject, scope)) is None:
            return Advice(what, create=(_new_budget(subject, service.name, scope),))
        obstacles[name] = obstacle
    return _withhold(what, obstacles[name])


def _already_advised(subject: Subject, what: str) -> Advice | None:
    if subject.key not in subject.plan.newly_covered:
        return None
    name, adviser = subject.plan.newly_covered[subject.key]
    return Advice(what, check=f"Budget {name}, which is suggested for {adviser}, covers it too.")


def _withhold(what: str, obstacle: str) -> Advice:
    return Advice(what, check=f"A new budget could block drains, because {obstacle}.")


def _budget_obstacle(subject: Subject, scope: _Scope) -> str | None:
    """Why a budget over these pods would block a drain, as a clause."""
    for pods in scope.sets:
        member = subject.subject(pods.key)
        obstacle: str | None
        if pods.role is not Role.REPLICATED or pods.key not in subject.cluster.workloads:
            obstacle = "Kubernetes may not be able to count its replicas"
        elif member.budgets or pods.key in subject.plan.newly_covered:
            obstacle = "it would then have two budgets"
        elif member.unready_for is not None:
            obstacle = "one of its pods is not Ready"
        else:
            obstacle = scheduling_obstacle(member, pods.count) if pods.count else None
        if obstacle and pods.key != subject.key:
            return f"it would also select {pods.key.kind} {pods.key.name}, and {obstacle}"
        if obstacle:
            return obstacle
    return None


def _new_budget(subject: Subject, stem: str, scope: _Scope) -> Manifest:
    """A budget that allows one eviction at a time, and of unhealthy pods if they hold no data."""
    plan = subject.plan
    namespace = subject.key.namespace
    names = (stem if number == 1 else f"{stem[:240]}-{number}" for number in count(1))
    name = next(
        name
        for name in names
        if (namespace, name) not in subject.cluster.budgets_by_name
        and (namespace, name) not in plan.new_names
    )
    plan.new_names.add((namespace, name))
    plan.newly_covered.update((pods.key, (name, subject.key)) for pods in scope.sets)
    spec: dict[str, Any] = {"maxUnavailable": 1, "selector": scope.selector}
    if not any(keeps_data(pods.workload) for pods in scope.sets):
        spec["unhealthyPodEvictionPolicy"] = "AlwaysAllow"
    return {**header("policy/v1", "PodDisruptionBudget", namespace, name), "spec": spec}
