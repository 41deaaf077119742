"""Suggest a probe for a pod that is Ready before it serves. Pure."""

from chaosd.evidence.fixes.patches import with_note, write_container_patch
from chaosd.k8s.patches import Settings
from chaosd.k8s.probe_timing import ProbeTiming
from chaosd.measure.service.containers import Container, Patchable, ServingPod
from chaosd.measure.service.new_probe import (
    NEW_TIMEOUT,
    PEERS_FIRST,
    may_wait_for_peers,
    repeat_request,
)
from chaosd.measure.service.routes import Request
from chaosd.measure.service.serving import Serving

_STARTUP = ProbeTiming(period=2, timeout=NEW_TIMEOUT, threshold=300)
"""Patient, because a startup probe that gives up has the container restarted."""
_STARTUP_TIMING = {
    "periodSeconds": _STARTUP.period,
    "timeoutSeconds": _STARTUP.timeout,
    "failureThreshold": _STARTUP.threshold,
}
_STARTUP_COST = (
    "A container that hangs at startup is then restarted after"
    f" {round(_STARTUP.seconds_for_hang / 60)} minutes."
)


def delay_readiness(
    pod: ServingPod, serving: Serving, request: Request | None, patchable: Patchable
) -> str:
    """The fix for a pod that failed ``request``, or else connections.

    A readiness probe stays: it may notice what the new one wouldn't, such as a freeze.
    """
    shape = serving.shape
    # In the proxy's container, the probe would mark the path as one that the proxy answers.
    name = shape.application if request and shape.front else serving.container
    containers = (each for each in pod.spec.containers or () if each.name == name)
    container = next(containers, Container(name))
    has_both_probes = container.readiness_probe and container.startup_probe
    peers = PEERS_FIRST if may_wait_for_peers(pod) else None
    if has_both_probes or peers or patchable.is_injected(name) or (request and request.grpc):
        works = "answers requests" if request else "accepts connections"
        advice = (
            f"Make the startup probe or the readiness probe of container {name} fail until port"
            f" {serving.port} {works}."
        )
        return with_note(advice, peers)
    handler, note = _choose_handler(container, serving, request)
    if container.readiness_probe is None:
        probe = {**handler, "timeoutSeconds": NEW_TIMEOUT} if request else handler
        return with_note(write_container_patch(name, {"readinessProbe": probe}), note)
    patch = write_container_patch(name, {"startupProbe": {**handler, **_STARTUP_TIMING}})
    return with_note(patch, note, _STARTUP_COST if container.liveness_probe else None)


def _choose_handler(
    application: Container, serving: Serving, request: Request | None
) -> tuple[Settings, str | None]:
    """Prefer the liveness probe's request, which is known to work for the kubelet."""
    if request is None:
        return {"tcpSocket": {"port": serving.port}}, None
    live = application.liveness_probe.http_get if application.liveness_probe else None
    is_asked = any(probe.http_get for probe in application.gates)  # and that wasn't enough
    if (
        live
        and serving.shape.proxy
        and live.absolute_path == request.path
        and not (is_asked or live.http_headers or live.host)
    ):
        scheme = {"scheme": "HTTPS"} if live.scheme == "HTTPS" else {}
        return {"httpGet": {"path": request.path, "port": live.port, **scheme}}, None
    handler = repeat_request(request, serving.port, application)
    front = serving.shape.front
    return handler, front and f"Container {front} must pass the kubelet's request on."
