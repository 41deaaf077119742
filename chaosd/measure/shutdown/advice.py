"""Fits the suggested fixes of an eviction's weaknesses to the pod that was evicted. Pure.

The checks give each weakness a general fix (its ``remedy``), or none. But a patch for a plain pod
can harm one that has a preStop hook, sidecars or data. So as the last step before the results of a
kill (``Shown``) are stored, :func:`fit_advice` replaces the fixes with ones for this pod. It also
qualifies passes that would promise too much.
"""

import re

from msgspec.structs import replace

from chaosd.evidence.fixes.patches import with_note
from chaosd.evidence.weakness_table import (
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
from chaosd.k8s.mesh import mesh_sidecars
from chaosd.ledger.shown import Shown, Weakness
from chaosd.measure.service.containers import Container, Patchable, ServingPod
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.service.traffic_choice import Request
from chaosd.measure.shutdown.failed_hooks import describe_failed_sleep
from chaosd.measure.shutdown.pod_exit import sleep_seconds, suggest_grace
from chaosd.measure.shutdown.readiness_fix import delay_readiness
from chaosd.measure.shutdown.sleep_fix import suggest_mesh_delay, suggest_pod_sleep
from chaosd.measure.shutdown.stop_order import stop_order_of, suggest_same_sleep

_ENOUGH_SLEEP = 4  # seconds: the endpoints change, and then nodes learn of it
_SECOND_NODE = "A DaemonSet has one pod on each node, so let it run on a second node."
_REPLICATE = (
    "Add a second pod only if the program replicates its data or shares it safely. Two independent"
    " copies would each get some of the writes, and a ReadWriteOnce volume is on one node only."
)
_UNKNOWN_TEMPLATE = Patchable()
_MAX_SEARCHED_CHARS = 4096
_NPM = re.compile(r"(?<![\w.-])npm (?:start|run)\b")
_FPM = re.compile(r"(?<![a-z])fpm(?![a-z])")
_EXEC_NODE = (
    "Container {} runs npm, whose shell may keep SIGTERM from the server. Run node directly, or"
    " begin the script in package.json with exec."
)
_DRAIN_FPM = (
    "Container {} seems to run PHP-FPM, which finishes its requests only with STOPSIGNAL SIGQUIT"
    " and a process_control_timeout that covers them."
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
    """Replace the fixes in ``shown`` that don't fit the evicted ``pod``.

    ``serving`` says at which container and port the pod serves its Service. ``request`` is what the
    pod's replacement failed while it was Ready, or None for a connection. ``keeps_data`` says that
    the workload stores data, and ``patchable`` what a patch of its template can use.
    """
    containers = (each for each in pod.spec.containers or () if each.name == serving.container)
    container = next(containers, Container(serving.container))
    order = stop_order_of(pod, serving)

    def fit(weakness: Weakness) -> str:
        if weakness.code == DROPS_CONNECTIONS:
            for_mesh = _advise_mesh_sidecar(pod, container, patchable)
            return for_mesh or suggest_pod_sleep(pod, container, serving, patchable)
        if weakness.code == STOPS_BEFORE_PROXY and order:
            return suggest_same_sleep(pod, order, serving, patchable)
        if weakness.code == PRE_STOP_USES_GRACE_PERIOD:
            return suggest_grace(pod, patchable)
        if weakness.code == READY_TOO_EARLY:
            return delay_readiness(pod, serving, request, patchable)
        if weakness.code == NO_READY_ENDPOINT and weakness.remedy:
            # The general fix is a second replica.
            return _advise_second_pod(pod, keeps_data=keeps_data) or weakness.remedy
        if weakness.code in (CUTS_REQUESTS, CLOSES_WITHOUT_GOAWAY, IGNORES_SIGTERM, DROPS_WORK):
            stack = _advise_stack(pod, serving.shape.application or container.name)
            return with_note(stack, weakness.remedy) if stack else weakness.remedy
        return weakness.remedy

    # These two may come from a preStop hook that failed to sleep, in the container named here.
    sleepers = {DROPS_CONNECTIONS: container.name, STOPS_BEFORE_PROXY: serving.shape.application}
    weaknesses = []
    for weakness in shown.weaknesses:
        seen = weakness.said
        if weakness.code in sleepers:
            seen = describe_failed_sleep(patchable, sleepers[weakness.code], seen)
        weaknesses.append(replace(weakness, said=seen, remedy=fit(weakness)))
    return _qualify_passes(replace(shown, weaknesses=tuple(weaknesses)))


def _advise_second_pod(pod: ServingPod, *, keeps_data: bool) -> str | None:
    """Say how to get a second pod; None if simply another replica will do."""
    if keeps_data:
        return _REPLICATE
    return _SECOND_NODE if pod.owner and pod.owner.kind == "DaemonSet" else None


def _advise_mesh_sidecar(pod: ServingPod, server: Container, patchable: Patchable) -> str | None:
    """Advise keeping a mesh's sidecar running, if it seems to have dropped the connections."""
    sleep = sleep_seconds(server.pre_stop) or 0
    if sleep < _ENOUGH_SLEEP or patchable.failed_sleeps:
        return None
    # The server sleeps long enough and still failed, so a sidecar without a hook stopped first.
    mesh_names = mesh_sidecars(pod.containers)
    for sidecar in pod.spec.containers or ():
        if sidecar.name in mesh_names and not sidecar.pre_stop:
            advice = f"Keep {sidecar.name} running for the {sleep} s that {server.name} sleeps."
            return with_note(advice, suggest_mesh_delay(sidecar.name, sleep))
    return None


def _advise_stack(pod: ServingPod, name: str) -> str | None:
    """Say what container ``name`` needs besides a handler of SIGTERM, if it runs npm or PHP-FPM.

    ``tools/advice`` tries this advice.
    """
    for container in (own for own in pod.own_containers if own.name == name):
        command = " ".join(container.command_line)[:_MAX_SEARCHED_CHARS]
        if _NPM.search(command):
            return _EXEC_NODE.format(name)
        if _FPM.search(f"{name} {container.image[:_MAX_SEARCHED_CHARS]} {command}"):
            return _DRAIN_FPM.format(name)
    return None


def _qualify_passes(shown: Shown) -> Shown:
    """Withdraw or limit the passes that say too much about requests in flight."""
    codes = {weakness.code for weakness in shown.weaknesses}
    passed, unknown = dict(shown.passed), dict(shown.unknown)
    # A pod that finished one request, and was killed later, cut those that it had by then.
    if IGNORES_SIGTERM in codes and CUTS_REQUESTS in passed:
        del passed[CUTS_REQUESTS]
        why = "a container was killed when its grace period ended, which cuts any request in flight"
        unknown[CUTS_REQUESTS] = why
    # A preStop sleep protects new connections only, so it must not read as an all-clear.
    if DROPS_CONNECTIONS in passed and CUTS_REQUESTS not in passed:
        is_cutting = CUTS_REQUESTS in codes
        rest = "but it cuts requests in flight" if is_cutting else "requests in flight not checked"
        passed[DROPS_CONNECTIONS] += f" ({rest})"
    return replace(shown, passed=passed, unknown=unknown)
