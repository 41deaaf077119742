"""The application, its proxy and its request, for the pods that public fleets run."""

import pytest
from msgspec.structs import replace

from chaosd.measure.service.containers import ProbeHeaders
from chaosd.measure.service.pod_shape import Shape, shape_of
from tests.measure.pod_shapes import (
    APP,
    CACHE,
    ENVOY,
    EXPORTER,
    HAPROXY,
    HTTPD,
    NGINX,
    PORT,
    SERVER,
    Json,
    box,
    get,
    pod_of,
    tcp,
)
from tests.support.tables import named_rows


def behind(front: str, path: str | None = None, host: str | None = None) -> Shape:
    return Shape("app", front, path=path, headers=ProbeHeaders(host), passes_grpc=False)


DIRECT = Shape("app", path="/up")


@named_rows(
    ("containers", "shape"),
    {
        "Envoy, with the same path at its management port": ([APP, ENVOY], behind("tls", "/up")),
        "Envoy among helpers": ([APP, CACHE, ENVOY, EXPORTER], behind("tls", "/up")),
        "Envoy and helpers first": ([ENVOY, CACHE, EXPORTER, APP], behind("tls", "/up")),
        "a probe that sets Host": (
            [box("app", 8080, probe=get("up", 8080, host="shop.example")), ENVOY],
            behind("tls", "/up", "shop.example"),
        ),
        "nginx with its own probe": ([APP, NGINX], behind("nginx", "/up")),
        "nginx with the same probe": (
            [APP, box("nginx", PORT, probe=get("/up/?full", PORT))],
            behind("nginx"),
        ),
        "FastCGI with an exec probe": (
            [HTTPD, box("app", probe={"exec": {}}), EXPORTER, ENVOY],
            behind("tls"),
        ),
        "FastCGI with a TCP probe": ([HTTPD, box("app", probe=tcp(9000)), ENVOY], behind("tls")),
        "FastCGI without a probe": ([NGINX, box("app", image="php:8-fpm")], behind("nginx")),
        "an application alone": ([SERVER], DIRECT),
        "with helpers": ([SERVER, EXPORTER, CACHE, box("other", 1)], DIRECT),
        "after a log shipper": ([box("tailer"), SERVER], DIRECT),
        "after a log shipper with a port": ([box("fluent-bit", 2020), SERVER], DIRECT),
        "after an exporter": ([EXPORTER, SERVER], DIRECT),
        "with a proxy for its own calls": ([SERVER, box("envoy", 9000)], DIRECT),
        "itself nginx": ([EXPORTER, NGINX, box("logs")], Shape("nginx", path="/nginx-up")),
        "itself Envoy": ([ENVOY, EXPORTER], Shape("tls")),
        "a server with a TCP probe": ([box("app", PORT, probe=tcp(PORT)), EXPORTER], Shape("app")),
        "a server that declares nothing": ([box("app"), box("other", 1)], Shape("app")),
        "probed at Envoy's port": (
            [box("app", 8080, probe=get("/up", PORT)), ENVOY],
            behind("tls", "/up"),
        ),
        "probed at its metrics port": (
            [box("app", 8080, 9394, probe=get("/metrics", 9394)), NGINX],
            behind("nginx"),
        ),
        "HAProxy before unprobed applications": (
            [HAPROXY, box("app", 8081), box("app-2", 8082), EXPORTER],
            behind("haproxy"),
        ),
        "HAProxy before applications without ports": (
            [HAPROXY, box("app"), box("app-2"), EXPORTER],
            behind("haproxy"),
        ),
        "a proxy that declares no port": ([APP, box("nginx")], behind("nginx", "/up")),
        "nginx before Apache": ([NGINX, {**APP, "image": "httpd:2"}], behind("nginx", "/up")),
        "a login's proxy first": ([box("auth-proxy", PORT), APP], behind("auth-proxy", "/up")),
        "an unknown proxy": ([APP, box("gate", PORT)], behind("gate", "/up")),
        "a Service for the exporter": ([APP, box("exporter", PORT)], behind("exporter")),
        "gRPC behind Envoy": (
            [box("app", 9000, probe={"grpc": {"port": 9000}}), ENVOY],
            Shape("app", "tls"),
        ),
        "a mesh": (
            [box("linkerd-proxy", 4143), SERVER],
            Shape("app", mesh="linkerd-proxy", path="/up"),
        ),
    },
)
def test_common_pods(containers: list[Json], shape: Shape) -> None:
    """``test_hit.py`` has the pods for which the application is only a guess."""
    assert replace(shape_of(pod_of(*containers), PORT), is_guess=False) == shape


def test_a_worker_has_no_proxy() -> None:
    assert shape_of(pod_of(box("app"), ENVOY, EXPORTER)) == Shape("app")


def test_the_default_container_is_the_application() -> None:
    containers = (box("gate", PORT, probe=get("/up", PORT)), box("app", 8080, probe=tcp(8080)))
    assert shape_of(pod_of(*containers, default="app"), PORT) == behind("gate")
    in_doubt = Shape("gate", path="/up", alternative="app")
    assert shape_of(pod_of(*containers, default="gone"), PORT) == in_doubt


def test_a_native_sidecar_can_be_in_front() -> None:
    pod = pod_of(APP, initContainers=[box("nginx", PORT), {**ENVOY, "restartPolicy": "Always"}])
    assert shape_of(pod, PORT) == behind("tls", "/up")


@pytest.mark.parametrize(
    "headers", [{"Token": "secret"}, {"Host": "secret\r\nX: y"}, {"Host": "secret" * 20}]
)
def test_only_a_valid_host_is_kept_of_the_headers(headers: dict[str, str]) -> None:
    pod = pod_of(box("app", PORT, probe=get("/up", PORT, **headers)))
    assert shape_of(pod, PORT) == DIRECT
    assert "secret" not in repr(pod)
