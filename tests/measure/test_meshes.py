"""Pods as the injectors of meshes write them, and a small proxy in front of a server."""

from collections.abc import Callable, Iterator
from contextlib import closing
from typing import Any

import msgspec
import pytest

from chaosd.k8s.mesh import mesh_proxy
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.pods import Pod
from chaosd.kill.measurement_plan import Subject
from chaosd.ledger.shown import Method, Served
from chaosd.measure.client.dial import dial
from chaosd.measure.freeze.readiness import suggest_probe
from chaosd.measure.service.kept_serving import KillTimes, Observed, check_service
from chaosd.measure.service.service_choice import Serving
from chaosd.measure.service.service_samples import ServiceSamples
from chaosd.measure.service.traffic_choice import Request, Route
from chaosd.measure.shutdown.stop_and_start import EndpointSnapshot, Sample
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.scenarios import HTTP
from chaosd.victims.pod.drawn import DEFAULT_CONTAINER, container_of
from tests.measure.pods import META
from tests.measure.proxies import ENVOY, NO_ROUTE, Answer, Proxy
from tests.support import scenarios
from tests.support.sandbox import Denial
from tests.support.scenes.scene import Scene, configured, policy

type Json = dict[str, Any]
PORT = HTTP["containerPort"]
APP = {
    "ports": [HTTP],
    "readinessProbe": {"tcpSocket": {"port": PORT}},
    "livenessProbe": {"httpGet": {"path": "/live", "port": PORT}},
}
ISTIO = {"name": "istio-proxy", "args": ["proxy", "sidecar"]}


def istio(spec: Json) -> None:
    app = spec["containers"][0]
    for probe, path in (("readinessProbe", "readyz"), ("livenessProbe", "livez")):
        app[probe] = {"httpGet": {"path": f"/app-health/{app['name']}/{path}", "port": 15020}}
    spec["containers"].append(ISTIO)


def istio_native(spec: Json) -> None:
    istio(spec)
    spec["initContainers"] = [{**spec["containers"].pop(), "restartPolicy": "Always"}]


def linkerd(spec: Json) -> None:
    probe = {"httpGet": {"path": "/ready", "port": 4191}}
    spec["containers"].insert(0, {"name": "linkerd-proxy", "readinessProbe": probe})


def kuma(spec: Json) -> None:
    app = spec["containers"][0]
    app["readinessProbe"] = {"httpGet": {"path": f"/tcp/{PORT}", "port": 9001}}
    app["livenessProbe"] = {"httpGet": {"path": f"/{PORT}/live", "port": 9001}}
    spec["containers"].insert(0, {"name": "kuma-sidecar"})


def consul(spec: Json) -> None:
    spec["containers"][0]["livenessProbe"] = {"httpGet": {"path": "/live", "port": 20300}}
    spec["containers"].insert(0, {"name": "consul-dataplane-web"})


INJECTORS = [istio, istio_native, linkerd, kuma, consul]


def injected(inject: Callable[[Json], None], annotations: Json | None = None) -> Pod:
    spec = {"containers": [{"name": "main", **APP}]}
    inject(spec)
    meta = {**META, "name": "web-1", "annotations": annotations}
    return msgspec.convert({"metadata": meta, "spec": spec}, Pod)


@pytest.mark.parametrize("inject", INJECTORS)
def test_a_crash_or_freeze_hits_the_proxy_only_if_the_policy_names_it(
    inject: Callable[[Json], None],
) -> None:
    proxy = str(mesh_proxy(injected(inject)))
    assert container_of(injected(inject), "")[0] == "main"
    assert container_of(injected(inject, {DEFAULT_CONTAINER: proxy}), "")[0] == "main"
    assert container_of(injected(inject), proxy)[0] == proxy != "None"


@pytest.mark.parametrize(
    "containers",
    [[{"name": "istio-proxy"}], [{**ISTIO, "args": ["proxy", "router"]}, {"name": "logs"}]],
)
def test_the_proxy_of_a_gateway_is_its_program(containers: list[Json]) -> None:
    gateway = injected(lambda spec: spec.update(containers=containers))
    assert (mesh_proxy(gateway), container_of(gateway, "")[0]) == (None, "istio-proxy")


@pytest.mark.parametrize(
    ("templates", "proxy"), [("grpc-agent", None), ("sidecar,spire", "istio-proxy")]
)
def test_the_agent_of_proxyless_grpc_is_neither_proxy_nor_victim(templates, proxy) -> None:
    notes = {"inject.istio.io/templates": templates}
    pod = injected(lambda spec: spec["containers"].insert(0, ISTIO), notes)
    assert (mesh_proxy(pod), container_of(pod, "")[0]) == (proxy, "main")


def sampled(inject: Callable[[Json], None], *denials: Denial) -> ServiceSamples:
    """The beginning of a check of a pod that was injected, unlike its template."""

    def shop(cluster: Cluster) -> None:
        scenarios.deployment(cluster, "shop", "web", 1, opt_in=True, container=APP)
        scenarios.service(cluster, "shop", "web")

    scene = Scene(configured(policy()), shop)
    api = scene.process().start().connection.api
    ((_, name),) = scene.cluster.keys("pods", "shop")
    with scene.cluster.edit("pods", "shop", name) as pod:
        inject(pod["spec"])
    for denial in denials:
        scene.sandbox.api.access.deny(denial)
    subject = Subject(WorkloadKey("shop", "Deployment", "web"), name)
    return ServiceSamples(api, subject, None, lambda _: None)


def suggested(samples: ServiceSamples) -> str:
    (container,) = samples.pod.own_containers
    return suggest_probe(container, PORT, None, 30, is_blind=True)


@pytest.mark.parametrize("inject", INJECTORS)
def test_probes_are_those_that_the_owner_wrote(inject: Callable[[Json], None]) -> None:
    samples = sampled(inject)
    assert "accepts them in its place" in samples.serving.why_blind
    assert "only connects" in str(samples.serving.why_unprobed)
    assert f'httpGet: {{path: "/live", port: {PORT}}}' in suggested(samples)


@pytest.mark.parametrize("inject", [istio, kuma, consul])
def test_without_the_template_no_probe_is_copied(inject: Callable[[Json], None]) -> None:
    assert suggested(sampled(inject, Denial(resource="replicasets"))).startswith("Give container")


@pytest.fixture
def proxy() -> Iterator[Proxy]:
    with closing(Proxy(ENVOY)) as running:
        yield running


@pytest.mark.parametrize(
    ("headers", "status"),
    [
        (NO_ROUTE.headers, 404),
        ((("server", "istio-envoy"),), 404),
        ((*NO_ROUTE.headers, *ENVOY.forwarded), 200),
        ((*NO_ROUTE.headers, ("grpc-message", "unknown service")), 200),
        ((), 200),
    ],
)
def test_unimplemented_is_an_answer_only_if_the_application_says_it(proxy, headers, status):
    proxy.own_answer = NO_ROUTE._replace(headers=headers)
    request = Request("/", "web.shop.svc", grpc=True, is_proxied=True)
    assert dial(0, *proxy.address, request, 30) == Sample(0, status=status)


DOWN = 0


@pytest.mark.parametrize(
    ("method", "before", "after", "result", "why"),
    [
        (Method.PATH, None, None, (Served.YES, Method.PATH), ""),
        (Method.PATH, None, DOWN, (Served.NO, Method.PATH), ""),
        (Method.PATH, None, 403, (Served.NO, Method.PATH), ""),
        (Method.PATH, None, 429, (Served.NOT_MEASURED, Method.PATH), "the first 429"),
        (Method.PATH, 403, 403, (Served.NOT_MEASURED, Method.PATH), "answers 403, not 2xx"),
        (Method.PATH, 302, 302, (Served.NOT_MEASURED, Method.PATH), "answers 302, not 2xx"),
        (Method.PATH, 302, DOWN, (Served.NO, Method.PATH), ""),
        (Method.PROBE_PATH, 401, 401, (Served.YES, Method.CONNECTIONS), "answers 401, not 2xx"),
        (Method.PROBE_PATH, None, 503, (Served.NOT_MEASURED, Method.PROBE_PATH), "the first 503"),
        (Method.PROBE_PATH, 401, 502, (Served.NOT_MEASURED, Method.PROBE_PATH), "the first 502"),
        (Method.PROBE_PATH, None, 502, (Served.NOT_MEASURED, Method.PROBE_PATH), "the first 502"),
    ],
)
def test_the_answers_of_a_proxy_do_not_pass_for_those_of_the_program(
    proxy: Proxy,
    method: Method,
    before: int | None,
    after: int | None,
    result: tuple[Served, Method],
    why: str,
) -> None:
    request = Request("/", "web.shop.svc", strict=method is Method.PATH)

    def answers(times: range) -> list[Sample]:
        return [tried for at in times if (tried := dial(at / 2, *proxy.address, request, 30))]

    proxy.own_answer = Answer(before) if before else None
    tries = answers(range(-4, 0))
    proxy.own_answer = Answer(after) if after else None
    if after == DOWN:
        proxy.application = None
    tries += answers(range(8))
    snapshots = [EndpointSnapshot(at / 2) for at in range(-4, 10)]
    observed = Observed([KillTimes(0, 0)], tries, snapshots=snapshots, recovered_at=3)
    check = check_service(
        Serving("web", PORT, "main", mesh_proxy="istio-proxy"), Route(method), observed, 3
    )
    assert (check.served, check.method) == result
    assert why in check.why
