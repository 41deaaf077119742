"""Fit the usual fixes to a pod. A patch for a plain pod can harm one that has a hook or data."""

from __future__ import annotations

from collections.abc import Collection

from msgspec.structs import replace

from chaosd.evidence.codes import (
    CUTS_REQUESTS,
    DROPS_CONNECTIONS,
    IGNORES_SIGTERM,
    NO_READY_ENDPOINT,
    READY_TOO_EARLY,
)
from chaosd.ledger.shown import Shown, Weakness
from chaosd.measure.service.containers import Container, ServingPod
from chaosd.measure.service.routes import Request
from chaosd.measure.service.serving import Serving
from chaosd.measure.shutdown.check import container_snippet, probe_handler
from chaosd.measure.shutdown.sleep import suggest_pod_sleep

_STARTUP_TIMING = "periodSeconds: 2, timeoutSeconds: 2, failureThreshold: 300"
"""Ten minutes: a startup probe that gives up has the container restarted."""
_REPLICATE = (
    "Add a second pod only if the program replicates its data or shares it safely. Two independent"
    " copies would each get some of the writes, and a ReadWriteOnce volume is on one node only."
)


def fit_advice(
    shown: Shown,
    pod: ServingPod,
    serving: Serving,
    request: Request | None,
    *,
    keeps_data: bool,
    written: Collection[str] = (),
) -> Shown:
    """Replace the fixes that don't fit the pod. ``request`` is what its successor was sent.

    ``written`` names the containers that are known to be in its template.
    """
    containers = (each for each in pod.spec.containers or () if each.name == serving.container)
    container = next(containers, Container(serving.container))

    def fit(weakness: Weakness) -> Weakness:
        if weakness.code == DROPS_CONNECTIONS:
            return replace(weakness, remedy=suggest_pod_sleep(pod, container, serving, written))
        if weakness.code == READY_TOO_EARLY and container.readiness_probe:
            return replace(weakness, remedy=_delay_readiness(container, serving, request))
        if weakness.code == NO_READY_ENDPOINT and weakness.remedy and keeps_data:
            return replace(weakness, remedy=_REPLICATE)
        return weakness

    fitted = replace(shown, weaknesses=tuple(map(fit, shown.weaknesses)))
    return _qualify_sleep(_qualify_finished_request(fitted))


def _delay_readiness(container: Container, serving: Serving, request: Request | None) -> str:
    """The readiness probe stays: it may notice what the new one wouldn't, such as a freeze."""
    if container.startup_probe:
        works = "answers the check path" if request else "accepts connections"
        return (
            f"Make the startup probe or the readiness probe of container {container.name} fail"
            f" until port {serving.port} {works}."
        )
    probe = f"startupProbe: {{{probe_handler(serving, request)}, {_STARTUP_TIMING}}}"
    return container_snippet(container.name, probe)


def _qualify_finished_request(shown: Shown) -> Shown:
    """A pod that finished one request, and was killed later, cut those that it had by then."""
    was_killed = any(weakness.code == IGNORES_SIGTERM for weakness in shown.weaknesses)
    if not was_killed or CUTS_REQUESTS not in shown.passed:
        return shown
    passed = {code: seen for code, seen in shown.passed.items() if code != CUTS_REQUESTS}
    why = "a container was killed when its grace period ended, which cuts any request in flight"
    return replace(shown, passed=passed, unknown=shown.unknown | {CUTS_REQUESTS: why})


def _qualify_sleep(shown: Shown) -> Shown:
    """A preStop sleep protects new connections only, so it must not read as an all-clear."""
    if DROPS_CONNECTIONS not in shown.passed or CUTS_REQUESTS in shown.passed:
        return shown
    is_cutting = any(weakness.code == CUTS_REQUESTS for weakness in shown.weaknesses)
    rest = "but it cuts requests in flight" if is_cutting else "requests in flight not checked"
    seen = f"{shown.passed[DROPS_CONNECTIONS]} ({rest})"
    return replace(shown, passed=shown.passed | {DROPS_CONNECTIONS: seen})
