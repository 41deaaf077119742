"""Work out what the callers of each port of a frozen pod talk to. Pure."""

from collections.abc import Mapping

from msgspec import Struct

from chaosd.k8s.mesh import only_relays_tcp
from chaosd.ledger.callers import Protocol
from chaosd.measure.service.containers import HTTP2_ONLY, ServingPod
from chaosd.measure.service.pod_shape import shape_of
from chaosd.measure.service.service_choice import Serving


class Ports(Struct, frozen=True):
    """The ports whose callers can fail a freeze. Callers of any other can only prevent a pass."""

    judged: Mapping[int, Protocol] = {}
    has_channels: bool = False
    """Whether the port of the Service check speaks only HTTP/2, so that callers stay on one pod."""
    is_behind_proxy: bool = False
    """Whether those channels end at the pod's own proxy, which goes on reading in a freeze."""


def describe_ports(pod: ServingPod, serving: Serving) -> Ports:
    """Describe the ports that the pod's Services lead to."""
    mesh = serving.shape.mesh
    if mesh and not only_relays_tcp(mesh):
        return Ports()  # the mesh chooses a pod for each call
    judged = {number: _classify(name) for number, name in serving.http_ports}
    has_channels = judged.get(serving.port, Protocol.HTTP) is not Protocol.HTTP
    # Only the application's own sockets can show that a channel has let go of it.
    judged |= {number: Protocol.HTTP for number in judged if shape_of(pod, number).front}
    return Ports(judged, has_channels, has_channels and serving.shape.front is not None)


def _classify(protocol: str) -> Protocol:
    if protocol == "grpc":
        return Protocol.GRPC
    return Protocol.HTTP2 if protocol in HTTP2_ONLY else Protocol.HTTP
