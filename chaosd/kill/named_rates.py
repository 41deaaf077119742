"""Kill rates of workloads that are known only by name, for a plan without a cluster."""

from collections.abc import Iterable, Iterator, Sequence
from datetime import datetime

from chaosd.config.model import Configuration, TargetKind
from chaosd.k8s.meta import ObjectMeta, WorkloadKey
from chaosd.k8s.workloads import Workload
from chaosd.schedule.times import MeanTime, Rate
from chaosd.victims.eligibility import Filter
from chaosd.victims.kinds import kind_of
from chaosd.victims.names import name_matches
from chaosd.victims.target import Scope


def rates_by_name(
    configuration: Configuration, keys: Sequence[WorkloadKey], now: datetime
) -> dict[str, list[Rate]]:
    """The workloads of each mean-time policy. Namespaces, kinds and names are judged as in a
    cluster. Each workload is taken to have opted in, and to have the labels that are selected."""
    return {
        policy.name: [
            Rate(name, policy.schedule.mean, policy.schedule.min_gap)
            for name in sorted(map(str, _select(Scope(configuration, policy, now), keys)))
        ]
        for policy in configuration.policies
        if isinstance(policy.schedule, MeanTime)
    }


def _select(scope: Scope, keys: Iterable[WorkloadKey]) -> Iterator[WorkloadKey]:
    policy = scope.policy
    namespaces = scope.configuration.namespaces
    rules = Filter(scope)
    for key in filter(kind_of(policy.target).has, keys):
        if policy.target is TargetKind.ETCD:
            is_selected = key.name in policy.clusters
        elif policy.target is TargetKind.CONTROL_PLANE:
            is_selected = key.name in policy.components
        elif not key.namespace:
            is_selected = name_matches(policy.select.names, key.name)
        elif not rules.in_namespace(key.namespace):  # as for most pairs of a policy and a workload
            continue
        else:
            workload = Workload(ObjectMeta(key.name, scope.now, key.namespace), known_as=key)
            reasons = rules.key_reasons(workload, None, pods_opted_in=True)
            is_visible = namespaces is None or key.namespace in namespaces
            is_left_out = any(reason.facts.is_selector for reason in reasons)
            is_selected = is_visible and not is_left_out
        if is_selected:
            yield key
