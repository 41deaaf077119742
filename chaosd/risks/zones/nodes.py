"""The nodes of a cluster, with their zones, addresses and free resources."""

from collections import defaultdict
from sys import intern

from chaosd.k8s.quantity import amount
from chaosd.k8s.scheduling import CORDON, NodeIndex, NodeSet
from chaosd.risks.cluster import ZONE
from chaosd.risks.zones.objects import Node

ZONE_LABELS = (ZONE, "failure-domain.beta.kubernetes.io/zone")


class Nodes(NodeIndex):
    """Nodes by number. Add all of them before you ask for a set."""

    def __init__(self) -> None:
        super().__init__()
        self.by_address: dict[str, int] = {}
        self.zone_of: list[str | None] = []
        self.zones: dict[str, NodeSet] = defaultdict(int)
        self.free: dict[str, dict[int, int]] = defaultdict(dict)
        """What is left of each resource on each node. CPU is in thousandths."""

    def add(self, node: Node) -> None:
        """Add a node without any pods."""
        labels = {intern(key): intern(value) for key, value in node.labels.items()}
        cordon = (CORDON,) if node.spec.unschedulable else ()
        number = self.add_node(node.name, labels, (*(node.spec.taints or ()), *cordon))
        zone = next(filter(None, map(labels.get, ZONE_LABELS)), None)
        self.zone_of.append(zone)
        if zone is not None:
            self.zones[zone] |= 1 << number
        for resource, quantity in (node.status.allocatable or {}).items():
            if allocatable := amount(quantity, 1000 if resource == "cpu" else 1):
                self.free[resource][number] = allocatable
        for entry in node.status.addresses or ():
            self.by_address[entry["address"].lower()] = number
