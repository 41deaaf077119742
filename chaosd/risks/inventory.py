"""What a scan has read from a cluster. Selectors and budgets end at their namespace, so each
namespace can be judged alone, and memory grows with the largest one instead of the cluster."""

from collections.abc import Sequence
from sys import intern
from typing import Any

from msgspec import Struct, field

from chaosd.k8s.pods import Pod
from chaosd.risks.census import Census
from chaosd.risks.cluster import ZONE, Cluster, PodSummary
from chaosd.risks.compactor import Compactor
from chaosd.risks.objects import Budget, Role, Service, Workload
from chaosd.risks.shelf import Shelf


class Inventory(Struct, kw_only=True):
    """The objects in namespaces. ``cluster`` has the others, such as nodes and webhooks."""

    cluster: Cluster
    services: Shelf[Service]
    budgets: Shelf[Budget]
    autoscalers: list[Shelf[Any]]
    workloads: list[Shelf[Workload]]
    pods: Shelf[Pod]
    rare_workloads: list[Shelf[Workload]] = field(default_factory=list)
    """ReplicaSets and ReplicationControllers, which are added after their pods."""

    def namespaces(self) -> list[str]:
        """The namespaces with a workload or a pod, sorted."""
        shelves: list[Shelf[Any]] = [*self.workloads, *self.rare_workloads, self.pods]
        return sorted({namespace for shelf in shelves for namespace in shelf.namespaces})

    def census(self, namespaces: Sequence[str]) -> Census:
        """Unpack these namespaces, and count their pods."""
        cluster = self.cluster.empty_part()
        compactor = Compactor(cluster.owner_keys)  # unpacked objects share no parts
        for service in self.services.items(namespaces):
            cluster.add_service(compactor.service(service))
        for budget in self.budgets.items(namespaces):
            cluster.add_budget(compactor.metadata(budget))
        for autoscalers in self.autoscalers:
            for autoscaler in autoscalers.items(namespaces):
                cluster.add_autoscaler(autoscaler)
        for shelf in self.workloads:
            for workload in map(compactor.workload, shelf.items(namespaces)):
                cluster.workloads[workload.key] = workload
        census = Census(cluster)
        for pod in self.pods.items(namespaces):
            if not pod.mirror:
                _add_pod(census, pod)
        for shelf in self.rare_workloads:
            for workload in shelf.items(namespaces):
                census.add_workload(compactor.workload(workload))
        census.finish()
        return census


def _add_pod(census: Census, pod: Pod) -> None:
    cluster = census.cluster
    pods = census.add_pod(pod)
    if pods is None or pod.finished or pod.deleting:
        return
    node = intern(pod.node)
    if pods.role is Role.REPLICATED:
        summary = cluster.nodes.get(node)
        zone = summary.labels.get(ZONE, "") if summary else ""
        cluster.pods.setdefault(pods.key, PodSummary()).add(pod, node, zone)
    for service in pods.services:
        nodes = cluster.backends.get((service.namespace, service.name))
        if nodes is not None and pod.ready:
            nodes.add(node)
