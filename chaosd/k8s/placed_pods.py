"""A pod with all that ties it to a node, or keeps it off others.

Only the lists of one node's pods and of waiting pods have these fields.
Other lists leave them out, to save memory.
"""

from collections import Counter
from typing import Any, override

from chaosd.k8s.meta import find_condition
from chaosd.k8s.needs import SizedSpec, count_needs
from chaosd.k8s.pods import (
    REQUIRED,
    Affinity,
    Container,
    ContainerStatus,
    Pod,
    PodStatus,
    ResourceNeeds,
    requested,
)
from chaosd.k8s.quantity import Quantities, Resources
from chaosd.k8s.topology import TopologyRules


class PlacedAffinity(Affinity, frozen=True):
    pod_anti_affinity: dict[str, Any] | None = None


class PlacedSpec(SizedSpec, frozen=True):
    affinity: PlacedAffinity | None = None
    topology_spread_constraints: tuple[dict[str, Any], ...] | None = None
    priority: int = 0
    preemption_policy: str = ""


class PlacedContainerStatus(ContainerStatus, frozen=True):
    """``allocated_resources`` is what the kubelet has granted, ``resources`` what is in effect."""

    allocated_resources: Quantities | None = None
    resources: ResourceNeeds | None = None


class PlacedStatus(PodStatus, frozen=True):
    """Its own ``allocated_resources`` and ``resources`` include the pod's overhead."""

    container_statuses: tuple[PlacedContainerStatus, ...] | None = None
    init_container_statuses: tuple[PlacedContainerStatus, ...] | None = None
    allocated_resources: Quantities | None = None
    resources: ResourceNeeds | None = None
    nominated_node_name: str = ""


class PlacedPod(Pod, frozen=True):
    spec: PlacedSpec = PlacedSpec()
    status: PlacedStatus = PlacedStatus()

    @property
    def needs(self) -> Counter[str]:
        """All that it takes from its node, by the name of each resource."""
        return count_needs(self.spec, self.requests)

    @property
    def topology_rules(self) -> TopologyRules:
        """Its required anti-affinity and topology spread."""
        anti_affinity = self.spec.affinity.pod_anti_affinity if self.spec.affinity else None
        terms = (anti_affinity or {}).get(REQUIRED)
        return TopologyRules.of(self, terms, self.spec.topology_spread_constraints)

    @property
    @override
    def requests(self) -> Resources:
        """What the scheduler counts for it, also while it is resized in place.

        That is the largest of what it wants, was granted, and has in effect. What it wants doesn't
        count if its node can never grant that.
        Source: ``PodRequests`` in k8s.io/component-helpers/resource/helpers.go
        """
        return Resources(self._count_held("cpu"), self._count_held("memory"), 1)

    def _count_held(self, resource: str) -> int:
        spec, status = self.spec, self.status
        pending = find_condition(status.conditions, "PodResizePending")
        is_feasible = pending.reason != "Infeasible"
        overhead = requested(spec.overhead, resource)
        if spec.has_own_request(resource):
            reports = (status.allocated_resources, _requests_of(status.resources))
            held = max(requested(report, resource) for report in reports)
            return max(held, spec.total_request(resource)) if is_feasible or not held else held
        statuses = (*(status.container_statuses or ()), *(status.init_container_statuses or ()))
        granted = {each.name: each.allocated_resources for each in statuses}
        in_effect = {each.name: _requests_of(each.resources) for each in statuses}

        def wanted(container: Container) -> Quantities | None:
            return _requests_of(container.resources) if is_feasible else None

        def was_granted(container: Container) -> Quantities | None:
            return granted.get(container.name) or wanted(container)

        def has_in_effect(container: Container) -> Quantities | None:
            return in_effect.get(container.name) or was_granted(container)

        views = (wanted, was_granted, has_in_effect)
        return overhead + max(spec.add_up(resource, view) for view in views)


def _requests_of(needs: ResourceNeeds | None) -> Quantities | None:
    return needs.requests if needs else None
