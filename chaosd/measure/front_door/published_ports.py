"""Find the port at which a Gateway's listener is reached. It only reads from the API server.

Traefik's listeners name the ports of its pods, such as 8000, while its address is a Service's.
"""

from itertools import chain, islice

from msgspec.structs import replace

from chaosd.api_client.api import Api
from chaosd.api_client.resources import ENDPOINT_SLICES, SERVICES
from chaosd.calls import Forbidden
from chaosd.measure.front_door.door import HTTP, HTTPS, Port
from chaosd.measure.front_door.ways import Way
from chaosd.measure.service.services import SERVICE, Service, ServiceSlice

_MAX_READ = 500
"""Services of the Gateway's namespace, and EndpointSlices of one Service."""


def with_published_port(api: Api, way: Way) -> Way:
    """The way through the Service that has its Gateway's address, if any. Raises CallFailed."""
    if way.parent is None or way.offer.ports[0] in (HTTP, HTTPS):
        return way
    (listener,) = way.offer.ports
    try:
        numbers = _read_ports(api, way.parent.namespace, way.offer.addresses, listener.number)
    except Forbidden:
        return way
    ports = tuple(Port(number, listener.tls) for number in numbers)
    return replace(way, offer=replace(way.offer, ports=ports or (listener,)))


def _read_ports(api: Api, namespace: str, addresses: tuple[str, ...], target: int) -> list[int]:
    services = islice(chain.from_iterable(api.pages(SERVICES, namespace, Service)), _MAX_READ)
    service = next((each for each in services if _addresses_of(each).issuperset(addresses)), None)
    if service is None or any(port.port == target for port in service.spec.ports or ()):
        return []
    # A targetPort is often a name. Only the endpoints have its number.
    pages = api.pages(ENDPOINT_SLICES, namespace, ServiceSlice, labels=f"{SERVICE}={service.name}")
    parts = islice(chain.from_iterable(pages), _MAX_READ)
    names = {port.name or "" for part in parts for port in part.ports or () if port.port == target}
    return sorted({port.port for port in service.spec.ports or () if port.name in names})


def _addresses_of(service: Service) -> set[str]:
    entries = service.status.load_balancer.ingress or ()
    names = (name.lower() for entry in entries for name in (entry.ip, entry.hostname))
    return {service.spec.cluster_ip, *names}
