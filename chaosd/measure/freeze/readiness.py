"""How soon a readiness probe notices a frozen container, and a probe that notices sooner."""

from chaosd.evidence.fixes.patches import with_note, write_container_patch
from chaosd.k8s.owner_values import is_path
from chaosd.k8s.patches import Settings
from chaosd.k8s.probe_timing import ProbeTiming
from chaosd.measure.service.containers import CheckedPort, Container, HealthCheck
from chaosd.measure.service.new_probe import NEW_TIMEOUT, PEERS_FIRST, repeat_request
from chaosd.measure.service.routes import Request

_TIMINGS = ((5, 3), (3, 3), (2, 3), (2, 2), (1, 2))
"""Periods and failure thresholds, the gentlest first. A threshold of 1 would make a pod flap."""
_SHARE_OF_TOLERANCE = 2 / 3
_NEEDS_AN_ANSWER = (
    "Give container {name} a readiness probe that needs an answer from the program: httpGet, grpc,"
    " or a command that calls it. A frozen server still accepts connections, and its files are"
    " still there."
)


def promised_seconds(probe: HealthCheck | None) -> float | None:
    """The seconds after which a probe has noticed a frozen container; None if it never does."""
    if probe is None or probe.tcp_socket:
        return None
    timing = ProbeTiming(probe.period_seconds, probe.timeout_seconds, probe.failure_threshold)
    return timing.seconds_for_hang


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
    """Suggest a readiness probe that notices a freeze well within the tolerance.

    ``is_blind``: the container has none, or one that didn't notice when it should have. ``request``
    is known to be answered at ``port``. Where no probe is known to pass, the result is a sentence.
    """
    if is_injected:  # a patch would add a container without an image
        return (
            f"Container {container.name} is not in the pod template. Where it is injected, give it"
            " a readiness probe that needs an answer from the program, and notices a hang well"
            " within the policy's tolerance."
        )
    current = container.readiness_probe
    if current and not is_blind:
        return _with_timing(container, {}, current.timeout_seconds, tolerance)
    if current and not current.tcp_socket:  # it may check more than any other probe would
        return _NEEDS_AN_ANSWER.format(name=container.name)
    if has_peers:
        return with_note(_NEEDS_AN_ANSWER.format(name=container.name), PEERS_FIRST)
    liveness = container.liveness_probe
    if liveness and (handler := _copy_handler(liveness)):
        timeout = liveness.timeout_seconds
    elif request:
        handler = repeat_request(request, port, container)
        timeout = NEW_TIMEOUT
    else:
        return _NEEDS_AN_ANSWER.format(name=container.name)
    # A probe has one handler, and a patch removes the old one only when it is set to null.
    settings = {**handler, "tcpSocket": None} if current else handler
    return _with_timing(container, settings, timeout, tolerance)


def _copy_handler(probe: HealthCheck) -> Settings | None:
    """The handler of a probe that already passes. Headers can hold secrets, so none are copied."""
    if request := probe.http_get:
        is_plain = not request.host and not request.http_headers
        return _http_get(request) if is_plain and is_path(request.path) else None
    if probe.grpc:
        service = {"service": probe.grpc.service} if probe.grpc.service else {}
        return {"grpc": {"port": probe.grpc.port, **service}}
    return None


def _http_get(request: CheckedPort) -> Settings:
    scheme = {"scheme": "HTTPS"} if request.scheme == "HTTPS" else {}
    return {"httpGet": {"path": request.path, "port": request.port, **scheme}}


def _with_timing(container: Container, handler: Settings, timeout: int, tolerance: float) -> str:
    """Add the gentlest timing that is quick enough. A handler may need all of its timeout."""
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
