"""EndpointSlices."""

from collections.abc import Iterator
from typing import Any

from chaosd.k8s.meta import Record


class EndpointPort(Record, frozen=True):
    name: str | None = None
    port: int | None = None
    protocol: str = "TCP"
    app_protocol: str | None = None


class EndpointSlice(Record, frozen=True):
    """discovery.k8s.io/v1 EndpointSlice: some of the places that serve a Service."""

    endpoints: tuple[dict[str, Any], ...] | None = None
    ports: tuple[EndpointPort, ...] | None = None

    @property
    def addresses(self) -> Iterator[str]:
        """The addresses of all its endpoints, ready or not."""
        for endpoint in self.endpoints or ():
            yield from endpoint.get("addresses") or ()

    def port_named(self, name: str) -> int | None:
        """The endpoints' number for a Service's port. The API server accepts any number there."""
        numbers = (port.port for port in self.ports or () if (port.name or "") == name)
        return next((number for number in numbers if number and 0 < number < 1 << 16), None)

    @property
    def ready_addresses(self) -> Iterator[str]:
        """The addresses of its ready endpoints. One without that condition counts as ready."""
        for endpoint in self.endpoints or ():
            if (endpoint.get("conditions") or {}).get("ready") is not False:
                yield from endpoint.get("addresses") or ()
