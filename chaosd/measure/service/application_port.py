"""Find out who sent a 503: a stopping application, or the proxy in front of a dead one.

Apache's error looks like a failed readiness check. So chaosd sends the same request to the port at
which the kubelet probes the application.

It does so only in the eviction of one pod outside a mesh: once before the kill, and then after each
such 503 on the kept connection.
"""

from collections.abc import Callable

from chaosd.measure.client.dial import dial
from chaosd.measure.client.wire import SYSTEM_SOCKETS, Sockets
from chaosd.measure.service.containers import HTTP2_ONLY, TLS, ServingPod, bare_path
from chaosd.measure.service.readiness_path import may_say_unready
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.service.traffic_choice import Request
from chaosd.measure.shutdown.stop_and_start import Sample

_TIMEOUT = 0.5  # real seconds, for which the kept connection is idle


class ApplicationPort:
    """Asks the victim's application directly, if it has a port of its own behind its proxy."""

    def __init__(
        self,
        pod: ServingPod,
        serving: Serving,
        is_permitted: Callable[[], bool],
        sockets: Sockets = SYSTEM_SOCKETS,
    ) -> None:
        self._sockets = sockets
        self._address = pod.status.pod_ip
        self._is_permitted = is_permitted
        is_behind_front = serving.shape.front and not serving.why_blind
        self._probes = {
            probe.bare_path: (port, probe.spoken in TLS)
            for container in pod.own_containers
            if is_behind_front and container.name == serving.shape.application
            for port, probe in container.http_probes().items()
            if port != serving.port and not probe.host and probe.spoken not in HTTP2_ONLY
        }
        self._is_reachable: bool | None = None
        self.answers: tuple[Sample, ...] = ()
        """What the application said, each at the time of a 503 through the proxy."""

    def compare(self, request: Request, through_proxy: Sample) -> None:
        """Ask the application if the sender of an answer is in doubt. Only one thread may call."""
        if self._is_reachable is None and through_proxy.is_served:
            # A NetworkPolicy can refuse connections too.
            trial = self._ask(request, through_proxy.at)
            self._is_reachable = trial is not None and trial.is_served
        is_in_doubt = may_say_unready(through_proxy) and not through_proxy.has_mark
        if self._is_reachable and is_in_doubt and (answer := self._ask(request, through_proxy.at)):
            self.answers = (*self.answers, answer)

    def _ask(self, request: Request, at: float) -> Sample | None:
        probe = self._probes.get(bare_path(request.path))
        if probe is None or not self._is_permitted():
            return None
        port, tls = probe
        direct = Request(request.path, request.host, tls, headers=request.headers)
        return dial(at, self._address, port, direct, _TIMEOUT, sockets=self._sockets)
