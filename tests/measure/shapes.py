"""Random pods, and all the advice that chaosd can give for one."""

from collections.abc import Iterator
from random import Random

import msgspec
from msgspec.structs import replace

from chaosd.k8s.pods import ContainerStatus
from chaosd.ledger.shown import Shown
from chaosd.measure.freeze.readiness import suggest_probe
from chaosd.measure.service.containers import Patchable, ProbeHeaders, ServingPod
from chaosd.measure.service.pod_shape import shape_of
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.service.traffic_choice import Request
from chaosd.measure.shutdown.advice import fit_advice
from chaosd.measure.shutdown.failed_hooks import with_failed_sleeps
from chaosd.measure.shutdown.pod_exit import PodExit, evaluate_ending
from chaosd.measure.shutdown.readiness_fix import delay_readiness
from chaosd.measure.shutdown.sleep_fix import suggest_pod_sleep
from chaosd.measure.shutdown.stop_and_start import (
    EndpointSnapshot,
    Sample,
    Timeline,
    describe_dropped_connections,
    evaluate_shutdown,
)
from chaosd.measure.shutdown.stop_order import stop_order_of, suggest_same_sleep
from tests.contract.manifests import Json
from tests.measure.pods import META

GRACE = "terminationGracePeriodSeconds"
_NAMES = ("app", "proxy", "sql-proxy", "no", "123", "1e3", "null", "y")
_PATHS = ("/", "/ready", "/a,b:c?d={e}")
_LATE_START = Timeline(
    successor=[Sample(6, "refused", is_refused=True), Sample(7)],
    snapshots=[
        EndpointSnapshot(0, ready_pods=0),
        EndpointSnapshot(2, ready_pods=0),
        EndpointSnapshot(3, is_successor_ready=True),
    ],
)


def draw_spec(random: Random) -> Json:
    """A pod template's spec with one to four containers, and perhaps a native sidecar."""
    grace = random.choice((1, 5, 30, 120, random.randint(1, 120)))
    names = random.sample(_NAMES, random.randint(2, 5))
    ports = random.sample((80, 3000, 5000, 8000, 8080), len(names))
    native, *containers = (
        _draw_container(random, name, port, grace) for name, port in zip(names, ports, strict=True)
    )
    spec = {GRACE: grace, "containers": containers}
    if random.random() < 0.4:
        spec["initContainers"] = [native | {"restartPolicy": "Always"}]
    return spec


def _draw_container(random: Random, name: str, port: int, grace: int) -> Json:
    image = random.choice(("registry.example/web:1", "bitnami/express:4"))
    container = {"name": name, "image": image, "ports": [{"containerPort": port}]}
    request = {"httpGet": {"path": random.choice(_PATHS), "port": port}}
    command = {"exec": {"command": ["check"]}}
    handlers = (request, request, command, {"tcpSocket": {"port": port}}, {"grpc": {"port": port}})
    for probe, share in (("readinessProbe", 0.6), ("livenessProbe", 0.6), ("startupProbe", 0.2)):
        if random.random() < share:
            container[probe] = random.choice(handlers) | {"periodSeconds": random.randint(1, 12)}
    if "livenessProbe" in container and random.random() < 0.3:
        container["livenessProbe"][GRACE] = random.randint(1, 120)
    seconds = random.choice((grace, random.randint(1, grace)))
    sleep = {"sleep": {"seconds": seconds}}
    hooks = (sleep, sleep, request, command, {"exec": {"command": ["sleep", str(seconds)]}})
    if random.random() < 0.5:
        container["lifecycle"] = {"preStop": random.choice(hooks), "postStart": command}
    return container


def pod_of(spec: Json) -> ServingPod:
    return msgspec.convert({"metadata": {**META, "name": "web"}, "spec": spec}, ServingPod)


def advise(spec: Json, random: Random) -> Iterator[tuple[str, str]]:
    """Yield each weakness's code and fix. A webhook may have added a container to the pod."""
    injected = [_draw_container(random, "injected", 9000, spec[GRACE])] * (random.random() < 0.3)
    pod = pod_of(spec | {"containers": [*injected, *spec["containers"]]})
    names = tuple(container["name"] for container in spec["containers"])
    patchable = Patchable(names, has_sleep_action=random.random() < 0.7)
    server = random.choice(pod.spec.containers)
    serving = Serving("web", server.ports[0].container_port, server.name, spec[GRACE])
    request = random.choice((None, Request(path=random.choice(_PATHS), host="web")))
    killed = {"name": server.name, "state": {"terminated": {"exitCode": 137}}}
    ending = PodExit(
        serving.grace_seconds,
        serving.grace_seconds + 1,
        (msgspec.convert(killed, ContainerStatus),),
    )
    weaknesses = (
        describe_dropped_connections(serving, "it stopped"),
        *evaluate_shutdown(serving, _LATE_START, 1, request=request).weaknesses,
        *evaluate_ending(pod, serving.grace_seconds, ending).weaknesses,
    )
    shown = fit_advice(
        Shown(weaknesses), pod, serving, request, keeps_data=False, patchable=patchable
    )
    yield from ((weakness.code, weakness.remedy) for weakness in shown.weaknesses)
    if (failed := with_failed_sleeps(patchable, pod, ended=0)).failed_sleeps:
        yield "dropsConnections", suggest_pod_sleep(pod, server, serving, failed)
    yield "balancerLags", suggest_pod_sleep(pod, server, serving, patchable, random.randint(1, 90))
    probe = server.readiness_probe
    is_blind = probe is None or probe.tcp_socket is not None
    is_injected = patchable.is_injected(server.name)
    remedy = suggest_probe(
        server, serving.port, request, 30, is_blind=is_blind, is_injected=is_injected
    )
    yield "staysInService", remedy
    yield from _advise_behind_proxy(pod, serving, patchable, failed)


def _advise_behind_proxy(
    pod: ServingPod, serving: Serving, *patchables: Patchable
) -> Iterator[tuple[str, str]]:
    """Let each container be the one at the Service's port."""
    for proxy in pod.containers:
        port = proxy.ports[0].container_port
        shape = shape_of(pod, port)
        proxied = replace(serving, port=port, container=proxy.name, shape=shape)
        if order := stop_order_of(pod, proxied):
            fixes = {suggest_same_sleep(pod, order, proxied, each) for each in patchables}
            yield from (("stopsBeforeProxy", fix) for fix in sorted(fixes))
            request = Request(
                shape.path or "/", "web", headers=ProbeHeaders("web.example:80", "https")
            )
            yield "readyTooEarly", delay_readiness(pod, proxied, request, patchables[0])
