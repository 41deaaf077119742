"""Suggests the fix for ``readyTooEarly``: a new pod was Ready before it could serve. Pure.

After an eviction has shown this weakness, :func:`delay_readiness` gets the pod's manifest, and the
request that the new pod failed. The fix is a probe that tests the same, so that the pod gets no
traffic until that works. Users get it as a YAML patch, or as a sentence where no patch is safe.
"""

from chaosd.evidence.fixes.patches import with_note, write_container_patch
from chaosd.k8s.patches import Settings
from chaosd.measure.service.containers import SUGGESTED_STARTUP, Container, Patchable, ServingPod
from chaosd.measure.service.new_probe import (
    NEW_PROBE_TIMEOUT_SECONDS,
    PEERS_FIRST,
    may_wait_for_peers,
    repeat_request,
    warn_of_page,
)
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.service.traffic_choice import Request

_STARTUP_TIMING = {
    "periodSeconds": SUGGESTED_STARTUP.period,
    "timeoutSeconds": SUGGESTED_STARTUP.timeout,
    "failureThreshold": SUGGESTED_STARTUP.threshold,
}
_STARTUP_COST = (
    "A container that hangs at startup is then restarted after"
    f" {round(SUGGESTED_STARTUP.seconds_for_hang / 60)} minutes."
)


def delay_readiness(
    pod: ServingPod, serving: Serving, request: Request | None, patchable: Patchable
) -> str:
    """Return the fix for a pod that failed ``request``, or refused connections if that is None.

    ``serving`` has the port that failed, and the containers behind it. ``patchable`` says which
    containers are in the workload's template.
    """
    shape = serving.shape
    # In the proxy's container, the probe would mark the path as one that the proxy answers.
    name = shape.application if request and shape.front else serving.container
    containers = (each for each in pod.spec.containers or () if each.name == name)
    container = next(containers, Container(name))
    has_both_probes = container.readiness_probe and container.startup_probe
    peers = PEERS_FIRST if may_wait_for_peers(pod) else None
    # No patch is safe if it would replace a probe, if the probe could keep pods that wait for each
    # other from starting, or if a webhook adds the container. None is written for gRPC.
    if has_both_probes or peers or patchable.is_injected(name) or (request and request.grpc):
        works = "answers requests" if request else "accepts connections"
        advice = (
            f"Make the startup probe or the readiness probe of container {name} fail until port"
            f" {serving.port} {works}."
        )
        return with_note(advice, peers)
    handler, note = _choose_handler(container, serving, request)
    if container.readiness_probe is None:
        probe = {**handler, "timeoutSeconds": NEW_PROBE_TIMEOUT_SECONDS} if request else handler
        return with_note(write_container_patch(name, {"readinessProbe": probe}), note)
    # The readiness probe stays: it may notice what the new one wouldn't, such as a freeze.
    patch = write_container_patch(name, {"startupProbe": {**handler, **_STARTUP_TIMING}})
    return with_note(patch, note, _STARTUP_COST if container.liveness_probe else None)


def _choose_handler(
    application: Container, serving: Serving, request: Request | None
) -> tuple[Settings, str | None]:
    """Choose what the new probe does, and return that with a note for the owner, if any."""
    if request is None:
        return {"tcpSocket": {"port": serving.port}}, None
    # Behind a proxy, prefer the liveness probe's request, which is known to work for the kubelet.
    liveness = application.liveness_probe.http_get if application.liveness_probe else None
    if liveness and serving.shape.proxy and liveness.absolute_path == request.path:
        # If a readiness or startup probe sends a request already, that wasn't enough.
        is_asked = any(probe.http_get for probe in application.gates)
        if not (is_asked or liveness.http_headers or liveness.host):
            get = {"path": request.path, "port": liveness.port, **liveness.transport}
            return {"httpGet": get}, None
    handler = repeat_request(request, serving.port, application)
    front = serving.shape.front  # a proxy container that has the port in the application's place
    of_front = front and f"Container {front} must pass the kubelet's request on."
    return handler, " ".join(filter(None, (of_front, warn_of_page(request)))) or None
