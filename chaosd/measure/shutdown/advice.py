"""Fit the usual fixes to a pod. A patch for a plain pod can harm one that has a hook or data."""

from msgspec.structs import replace

from chaosd.evidence.codes import (
    CLOSES_WITHOUT_GOAWAY,
    CUTS_REQUESTS,
    DROPS_CONNECTIONS,
    DROPS_WORK,
    IGNORES_SIGTERM,
    NO_READY_ENDPOINT,
    PRE_STOP_USES_GRACE_PERIOD,
    READY_TOO_EARLY,
    STOPS_BEFORE_PROXY,
)
from chaosd.evidence.fixes.patches import with_note
from chaosd.k8s.mesh import mesh_sidecars
from chaosd.ledger.shown import Shown, Weakness
from chaosd.measure.service.containers import Container, Patchable, ServingPod
from chaosd.measure.service.routes import Request
from chaosd.measure.service.serving import Serving
from chaosd.measure.shutdown.ending import sleep_seconds, suggest_grace
from chaosd.measure.shutdown.failed_hooks import describe_failed_sleep
from chaosd.measure.shutdown.readiness import delay_readiness
from chaosd.measure.shutdown.sleep import suggest_mesh_delay, suggest_pod_sleep
from chaosd.measure.shutdown.stacks import advise_stack
from chaosd.measure.shutdown.stop_order import stop_order_of, suggest_same_sleep

_ENOUGH_SLEEP = 4  # seconds: the endpoints change, and then nodes learn of it
_SECOND_NODE = "A DaemonSet has one pod on each node, so let it run on a second node."
_UNKNOWN_TEMPLATE = Patchable()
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
    patchable: Patchable = _UNKNOWN_TEMPLATE,
) -> Shown:
    """Replace the fixes that don't fit the pod. ``request`` is what its successor failed."""
    containers = (each for each in pod.spec.containers or () if each.name == serving.container)
    container = next(containers, Container(serving.container))
    order = stop_order_of(pod, serving)

    def fit(weakness: Weakness) -> str:
        if weakness.code == DROPS_CONNECTIONS:
            for_mesh = _delay_sidecar(pod, container, patchable)
            return for_mesh or suggest_pod_sleep(pod, container, serving, patchable)
        if weakness.code == STOPS_BEFORE_PROXY and order:
            return suggest_same_sleep(pod, order, serving, patchable)
        if weakness.code == PRE_STOP_USES_GRACE_PERIOD:
            return suggest_grace(pod, patchable)
        if weakness.code == READY_TOO_EARLY:
            return delay_readiness(pod, serving, request, patchable)
        if weakness.code == NO_READY_ENDPOINT and weakness.remedy:
            return _add_pod(pod, keeps_data=keeps_data) or weakness.remedy
        if weakness.code in (CUTS_REQUESTS, CLOSES_WITHOUT_GOAWAY, IGNORES_SIGTERM, DROPS_WORK):
            stack = advise_stack(pod, serving.shape.application or container.name)
            return with_note(stack, weakness.remedy) if stack else weakness.remedy
        return weakness.remedy

    def describe(weakness: Weakness) -> str:
        if weakness.code == DROPS_CONNECTIONS:
            return describe_failed_sleep(patchable, container.name, weakness.said)
        if weakness.code == STOPS_BEFORE_PROXY:
            return describe_failed_sleep(patchable, serving.shape.application, weakness.said)
        return weakness.said

    weaknesses = tuple(
        replace(weakness, said=describe(weakness), remedy=fit(weakness))
        for weakness in shown.weaknesses
    )
    fitted = replace(shown, weaknesses=weaknesses)
    return _qualify_sleep(_qualify_finished_request(fitted))


def _add_pod(pod: ServingPod, *, keeps_data: bool) -> str | None:
    """How to get a second pod, if another replica won't do."""
    if keeps_data:
        return _REPLICATE
    return _SECOND_NODE if pod.owner and pod.owner.kind == "DaemonSet" else None


def _delay_sidecar(pod: ServingPod, server: Container, patchable: Patchable) -> str | None:
    """If a pod that sleeps long enough still fails, its mesh's sidecar has stopped without it."""
    sleep = sleep_seconds(server.pre_stop) or 0
    if sleep < _ENOUGH_SLEEP or patchable.failed_sleeps:
        return None
    of_mesh = mesh_sidecars(pod.containers)
    for sidecar in pod.spec.containers or ():
        if sidecar.name in of_mesh and not sidecar.pre_stop:
            advice = f"Keep {sidecar.name} running for the {sleep} s that {server.name} sleeps."
            return with_note(advice, suggest_mesh_delay(sidecar.name, sleep))
    return None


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
