"""What a pod takes from its node: CPU, memory, a pod slot, devices such as GPUs, and host ports."""

from collections import Counter

from chaosd.k8s.pods import Container, ContainerPort, PodSpec, ResourceNeeds
from chaosd.k8s.quantity import Resources, amount

HOST_PORT = "host port "
"""Starts the name of a resource of which each node has one."""


class SizedPort(ContainerPort, frozen=True):
    host_port: int = 0
    protocol: str = "TCP"


class SizedResources(ResourceNeeds, frozen=True):
    limits: dict[str, str] | None = None


class SizedContainer(Container, frozen=True):
    ports: tuple[SizedPort, ...] | None = None
    resources: SizedResources | None = None

    @property
    def devices(self) -> Counter[str]:
        """Its extended resources and huge pages. The request for each equals its limit."""
        limits = (self.resources.limits if self.resources else None) or {}
        names = (name for name in limits if "/" in name or name.startswith("hugepages-"))
        return Counter({name: amount(limits[name]) for name in names})


class SizedSpec(PodSpec, frozen=True):
    """A spec with the fields that :func:`count_needs` reads. Most lists leave them out."""

    containers: tuple[SizedContainer, ...] | None = None
    init_containers: tuple[SizedContainer, ...] | None = None


def count_needs(spec: SizedSpec, requests: Resources) -> Counter[str]:
    """Add a pod's devices and host ports to its ``requests``, by the name of each resource."""
    needs = Counter(memory=requests.memory, cpu=requests.cpu, pods=1)
    peak = Counter[str]()
    lasting = [*(spec.containers or ())]
    for container in spec.init_containers or ():
        if container.restart_policy == "Always":
            lasting.append(container)
        else:  # it ends before the containers start, and they get its devices
            for name, count in container.devices.items():
                peak[name] = max(peak[name], count)
    for container in lasting:
        needs.update(container.devices)
        for port in container.ports or ():
            if number := port.container_port if spec.host_network else port.host_port:
                needs[f"{HOST_PORT}{number}/{port.protocol}"] = 1
    return needs | peak
