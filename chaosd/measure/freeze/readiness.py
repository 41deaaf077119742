"""Works out how soon a readiness probe notices a frozen container, and suggests a quicker probe.

In a freeze, chaosd stops a container's processes. Requests to its pod then hang, until the
readiness probe fails and takes the pod out of its Service. If that took longer than the policy's
*tolerance*, :func:`suggest_probe` writes the suggested fix for the owner.

The fix is a YAML patch only if the new probe is known to pass on a healthy pod, since a wrong one
would keep every pod unready. Otherwise it is a sentence that says what to do.
"""

from chaosd.evidence.fixes.patches import with_note, write_container_patch
from chaosd.k8s.owner_values import is_path
from chaosd.k8s.patches import Settings
from chaosd.k8s.probe_timing import ProbeTiming
from chaosd.measure.service.containers import Container, ContainerProbe
from chaosd.measure.service.new_probe import (
    NEW_PROBE_TIMEOUT_SECONDS,
    PEERS_FIRST,
    repeat_request,
    warn_of_page,
)
from chaosd.measure.service.traffic_choice import Request

_TIMINGS = ((5, 3), (3, 3), (2, 3), (2, 2), (1, 2))
"""Periods and failure thresholds, the gentlest first. A threshold of 1 would make a pod flap."""
_SHARE_OF_TOLERANCE = 2 / 3
"""A suggested probe must notice within this part of the tolerance."""
_NEEDS_AN_ANSWER = (
    "Give container {name} a readiness probe that needs an answer from the program: httpGet, grpc,"
    " or a command that calls it. A frozen server still accepts connections, and its files are"
    " still there."
)


def promised_seconds(probe: ContainerProbe | None) -> float | None:
    """Return the seconds after which a probe's settings say that it notices a frozen container.

    Returns None without a probe, and for a TCP probe: a frozen server still accepts connections.
    """
    if probe is None or probe.tcp_socket:
        return None
    return probe.timing.seconds_for_hang


def suggest_probe(
    container: Container,
    port: int,
    request: Request | None,
    tolerance: float,
    *,
    is_blind: bool,
    is_injected: bool = False,
    has_peers: bool = False,
) -> str:
    """Return a patch, or a sentence, for a probe that notices a freeze well within ``tolerance``.

    ``request``, if given, is known to be answered at ``port``. ``is_blind``: the container has no
    readiness probe, or one that didn't notice when it should have. ``is_injected``: a webhook added
    the container. ``has_peers``: its pods may have to find each other in DNS before they are Ready.
    """
    if is_injected:  # a patch would add a container without an image
        return (
            f"Container {container.name} is not in the pod template. Where it is injected, give it"
            " a readiness probe that needs an answer from the program, and notices a hang well"
            " within the policy's tolerance."
        )
    current = container.readiness_probe
    # The probe works, and is only too slow.
    if current and not is_blind:
        return _write_probe_patch(container, {}, current.timeout_seconds, tolerance)
    # Don't replace the owner's own request or command: it may check more than any other would.
    if current and not current.tcp_socket:
        return _NEEDS_AN_ANSWER.format(name=container.name)
    # A new probe takes unready pods out of DNS, which could keep all of them from starting.
    if has_peers:
        return with_note(_NEEDS_AN_ANSWER.format(name=container.name), PEERS_FIRST)
    # Borrow what is known to pass: the liveness probe, or else chaosd's own test request.
    liveness = container.liveness_probe
    if liveness and (handler := _copy_handler(liveness)):
        timeout, note = liveness.timeout_seconds, None
    elif request:
        handler = repeat_request(request, port, container)
        timeout, note = NEW_PROBE_TIMEOUT_SECONDS, warn_of_page(request)
    else:
        return _NEEDS_AN_ANSWER.format(name=container.name)
    # A probe has one handler, and a patch removes the old one only when it is set to null.
    settings = {**handler, "tcpSocket": None} if current else handler
    return with_note(_write_probe_patch(container, settings, timeout, tolerance), note)


def _copy_handler(probe: ContainerProbe) -> Settings | None:
    """Return a probe's ``httpGet`` or ``grpc`` for a patch; None if it can't safely be copied."""
    if request := probe.http_get:
        # Headers can hold secrets, so none are copied, and the probe may fail without them.
        if request.host or request.http_headers or not is_path(request.path):
            return None
        return {"httpGet": {"path": request.path, "port": request.port, **request.transport}}
    if probe.grpc:
        service = {"service": probe.grpc.service} if probe.grpc.service else {}
        return {"grpc": {"port": probe.grpc.port, **service, **probe.grpc.transport}}
    return None


def _write_probe_patch(
    container: Container, handler: Settings, timeout: int, tolerance: float
) -> str:
    """Write a patch with ``handler`` and the gentlest timing that is quick enough, if any is.

    The ``timeout`` is never shortened, because the handler may need all of it.
    """
    for period, threshold in _TIMINGS:
        seconds = ProbeTiming(period, timeout, threshold).seconds_for_hang
        if seconds <= tolerance * _SHARE_OF_TOLERANCE:
            timing = {
                "periodSeconds": period,
                "timeoutSeconds": timeout,
                "failureThreshold": threshold,
            }
            return write_container_patch(container.name, {"readinessProbe": {**handler, **timing}})
    return (
        f"With a timeout of {timeout} s, no probe notices well within {tolerance:g} s. Give"
        f" container {container.name} a readiness probe that answers sooner, or raise the policy's"
        " tolerance."
    )
