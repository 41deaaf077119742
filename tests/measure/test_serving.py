"""Which Service and which port are checked, on the objects that common charts write."""

from itertools import permutations
from typing import Any

import msgspec
import pytest
from msgspec.structs import replace

from chaosd.k8s.meta import Condition, WorkloadKey
from chaosd.kill.measurement_plan import Subject
from chaosd.ledger.shown import MAX_UNCHECKED, Served
from chaosd.measure.service.kept_serving import KillTimes, Observed, check_service
from chaosd.measure.service.service_choice import Serving, choose_serving
from chaosd.measure.service.services import Endpoint, Service, ServiceSlice
from chaosd.measure.service.traffic_choice import Route
from tests.measure.pods import META, pod

type Exposed = tuple[Service, ServiceSlice]
PROTOCOLS = {"monitor": "http", "db-http": "mysql"}


def exposed(name: str, ports: str, pods: str = "123", **spec: Any) -> Exposed:
    """A Service with ports 80, 81, ... that lead to 8080, 8081, ...; each digit is a pod.

    Its slice has the ports in another order.
    """
    names = [port.strip("_") for port in ports.split()]
    listed = [{"name": port, "port": 80 + index} for index, port in enumerate(names)]
    spec = {"clusterIP": "127.0.0.9", "selector": {"app": "web"}, "ports": listed, **spec}
    labels = {"kubernetes.io/service-name": name}
    if spec["clusterIP"] == "None":
        labels["service.kubernetes.io/headless"] = ""
    part = {
        "metadata": {**META, "name": name, "labels": labels},
        "endpoints": [{"targetRef": {"uid": uid}} for uid in pods],
        "ports": [
            {"name": port, "port": 8080 + index, "appProtocol": PROTOCOLS.get(port)}
            for index, port in reversed(list(enumerate(names)))
        ],
    }
    service = {"metadata": {**META, "name": name}, "spec": spec}
    return msgspec.convert(service, Service), msgspec.convert(part, ServiceSlice)


def chosen(*services: Exposed, is_readable: bool = True, **owner: Any) -> Serving:
    """The choice for the first of three pods, which is the same in any order."""
    subject = Subject(WorkloadKey("shop", "StatefulSet", "web"), "web-1", replicas=3, **owner)
    (served,) = {
        choose_serving(
            pod(), [part for _, part in order], [s for s, _ in order if is_readable], subject
        )
        for order in permutations(services)
    }
    return served


@pytest.mark.parametrize(
    ("ports", "owner", "port", "others"),
    [
        ("http grpc http-admin", {}, "http", ("grpc", "http-admin")),
        ("http-admin http", {}, "http", ("http-admin",)),
        ("http-health menu-http", {}, "menu-http", ("http-health",)),
        ("http-admin grpc", {"path": "/"}, "grpc", ("http-admin",)),
        ("redis http-admin", {}, "http-admin", ("redis",)),
        ("grpc http", {}, "grpc", ("http",)),
        ("redis menu-https", {}, "menu-https", ("redis",)),
        ("menu-grpc menu-http", {"path": "/"}, "menu-http", ("menu-grpc",)),
        ("menu-https http", {}, "http", ("menu-https",)),
        ("menu-http grpc", {"path": "/"}, "grpc", ("menu-http",)),
        ("grpc http", {"path": "/"}, "http", ("grpc",)),
        ("http-metrics redis http grpc", {}, "http", ("grpc", "redis")),
        ("http grpc", {"service": "web:grpc"}, "grpc", ("http",)),
        ("http grpc", {"service": "web:81"}, "grpc", ("http",)),
        ("http http-metrics", {"service": "web:http-metrics"}, "http-metrics", ("http",)),
    ],
)
def test_the_port_is_the_services_first_unless_its_owner_chose(
    ports: str, owner: dict[str, str], port: str, others: tuple[str, ...]
) -> None:
    served = chosen(exposed("web", ports), **owner)  # type: ignore[arg-type]
    assert (served.shown_port, served.other_ports) == (port, others)
    assert served.port == 8080 + ports.split().index(port)


def test_a_port_without_a_name_is_shown_by_the_services_number() -> None:
    service, part = exposed("web", "_")
    probed = pod(readinessProbe={"httpGet": {"port": 8080}})
    assert choose_serving(probed, [part], [service]).shown_port == "80"


H2C = {"httpGet": {"port": 8080, "protocol": "HTTP2"}}
HTTP1 = {"httpGet": {"port": 8080, "protocol": "HTTP1"}}


@pytest.mark.parametrize(
    ("probes", "protocol"),
    [
        ({"readinessProbe": H2C}, "h2c"),
        ({"startupProbe": H2C}, "h2c"),
        ({"readinessProbe": H2C, "livenessProbe": HTTP1}, "http"),
        ({"readinessProbe": {"grpc": {"port": 8080, "mode": "TLS"}}}, "grpc"),
    ],
)
def test_a_port_speaks_what_its_probes_speak(probes, protocol) -> None:
    service, part = exposed("web", "_")
    assert choose_serving(pod(**probes), [part], [service]).protocol == protocol


@pytest.mark.parametrize(("pinned_uid", "service"), [("1", "z"), ("2", "a")])
def test_a_service_that_is_pinned_to_the_victim_comes_first(pinned_uid: str, service: str) -> None:
    services, slices = zip(exposed("a", "http"), exposed("z", "http", pinned_uid), strict=True)
    served = choose_serving(pod(), slices, services, pins={pinned_uid: ["z"]})
    assert (served.service, served.is_dedicated(3), served.has_pins) == (service, False, True)


def test_only_a_few_unchecked_ports_are_kept() -> None:
    ports = " ".join(f"http-{number}" for number in range(50))
    assert len(chosen(exposed("web", ports)).other_ports) == MAX_UNCHECKED


HEADLESS: dict[str, Any] = {"clusterIP": "None", "publishNotReadyAddresses": True}
PRIMARY = {"app": "web", "role": "primary"}
POD_NAME = {"statefulset.kubernetes.io/pod-name": "web-1"}
POD_INDEX = {"app": "web", "apps.kubernetes.io/pod-index": "1"}


@pytest.mark.parametrize(
    ("right", "wrong"),
    [
        (exposed("z", "nats"), exposed("a", "nats cluster monitor", **HEADLESS)),
        (exposed("z", "postgres", "1", selector=None), exposed("a", "postgres http")),
        (exposed("z", "postgres", "1", selector=PRIMARY), exposed("a", "postgres")),
        (
            exposed("z", "postgres", "1", selector=PRIMARY),
            exposed("a", "postgres", "1", selector=POD_NAME, **HEADLESS),
        ),
        (exposed("z", "redis", **HEADLESS), exposed("a", "http", "1", selector=POD_NAME)),
        (exposed("z", "redis"), exposed("a", "redis", "1", selector=POD_INDEX)),
        (exposed("z", "redis", **HEADLESS), exposed("a", "http-metrics")),
        (exposed("z", "http"), exposed("a", "http-admin")),
        (exposed("z", "http"), exposed("a", "http", publishNotReadyAddresses=True)),
    ],
    ids=[
        "NATS",
        "Patroni",
        "role label",
        "member",
        "pod name",
        "pod index",
        "metrics",
        "operators",
        "unready pods",
    ],
)
def test_the_service_is_the_one_that_callers_use(right: Exposed, wrong: Exposed) -> None:
    served = chosen(right, wrong)
    assert (served.service, served.is_dedicated(3)) == ("z", False)


@pytest.mark.parametrize("selector", [POD_NAME, POD_INDEX])
def test_a_service_that_names_its_pod_is_for_that_pod_alone(selector: dict[str, str]) -> None:
    assert chosen(exposed("web-1", "http", "1", selector=selector)).is_dedicated(3)


@pytest.mark.parametrize("value", ["admin:http", "admin:http\n", "admin.shop.svc:http"])
def test_an_owner_chooses_among_services(value: str) -> None:
    served = chosen(exposed("web", "http"), exposed("admin", "http", "12"), service=value)
    assert served.service == "admin"


@pytest.mark.parametrize(
    ("value", "why"),
    [
        *((value, "must be SERVICE:PORT") for value in ("", "web", "web:", "web:80\nx")),
        *((value, "names another namespace") for value in ("a/web:80", "web.a.svc:80")),
        ("shop:80", "names Service shop, which doesn't list this pod"),
        ("replicas:80", "names Service replicas, which doesn't list this pod"),
        ("web:8080", "names port 8080, which Service web doesn't have"),
    ],
)
def test_a_bad_choice_is_not_measured_and_nothing_else_is_checked(value: str, why: str) -> None:
    served = chosen(exposed("web", "http"), exposed("replicas", "http", "23"), service=value)
    check = check_service(served, Route(), Observed([KillTimes(0, 0)], recovered_at=1), 3)
    assert (served.port, check.served) == (0, Served.NOT_MEASURED)
    assert f"chaosd.io/check-service {why}" in check.why


def test_a_services_port_number_is_not_guessed_from_its_slice() -> None:
    served = chosen(exposed("web", "http"), is_readable=False, service="web:8080")
    assert "could not read Service web" in str(served.why_bad_choice)


def test_a_database_gets_no_connections_even_if_its_owner_chose_its_port() -> None:
    served = chosen(exposed("web", "http mysql"), service="web:mysql", path="/")
    assert (served.service, served.port) == ("web", 0)
    assert "port mysql of Service web doesn't say that it speaks HTTP" in served.why_blind


@pytest.mark.parametrize(
    ("conditions", "serves", "gets_requests"),
    [
        ({}, True, True),
        ({"ready": False}, False, False),
        ({"ready": False, "serving": True, "terminating": True}, True, True),
        ({"ready": True, "serving": False}, False, True),
    ],
)
def test_an_unready_pod_that_is_published_does_not_serve(
    conditions: dict[str, bool], *, serves: bool, gets_requests: bool
) -> None:
    endpoint = msgspec.convert({"conditions": conditions}, Endpoint)
    assert (endpoint.serves, endpoint.gets_requests) == (serves, gets_requests)


def annotated(key: str) -> Exposed:
    service, part = exposed("public", "http")
    return replace(service, metadata=replace(service.metadata, annotations={key: "x"})), part


@pytest.mark.parametrize(
    ("other", "has_balancer"),
    [
        (exposed("public", "tcp", type="LoadBalancer"), True),
        (exposed("public", "http", "9", type="LoadBalancer"), False),
        (exposed("public", "http", "9", type="LoadBalancer", selector=None), False),
        (annotated("cloud.google.com/neg-status"), True),
        (annotated("alb.ingress.kubernetes.io/target-type"), True),
        (annotated("cloud.google.com/neg"), False),
    ],
)
def test_any_service_of_the_pod_can_show_a_balancer(other: Exposed, has_balancer: bool) -> None:
    assert chosen(exposed("api", "http"), other).has_balancer is has_balancer


def test_choosing_another_service_does_not_hide_the_balancer() -> None:
    services, slices = zip(
        exposed("api", "http"), annotated("cloud.google.com/neg-status"), strict=True
    )
    labelled = replace(pod(), metadata=replace(pod().metadata, labels={"app": "web"}))
    subject = Subject(WorkloadKey("shop", "Deployment", "web"), "web-1", service="api:http")
    assert choose_serving(labelled, slices, services, subject).has_balancer


def test_a_readiness_gate_shows_a_balancer_even_if_no_service_can_be_read() -> None:
    gate = Condition(type="target-health.elbv2.k8s.aws/k8s-shop-web", status="True")
    gated = replace(pod(), status=replace(pod().status, conditions=(gate,)))
    assert choose_serving(gated, [exposed("api", "http")[1]]).has_balancer


@pytest.mark.parametrize("owner", [{}, {"service": "web:http"}, {"path": "/"}])
@pytest.mark.parametrize("number", [-1, 2**16 + 8080])
def test_a_slices_port_that_is_out_of_range_is_not_tried(number, owner):
    service, part = exposed("web", "http")
    served = chosen((service, replace(part, ports=(replace(part.ports[0], port=number),))), **owner)
    assert served.why_blind
    assert not served.port


@pytest.mark.parametrize(
    "port", ["metrics-http", "prom-http", "menu-admin-http", "menu-httpd", "a-http-b", "db-http"]
)
def test_a_last_word_opens_no_port_for_metrics_or_another_protocol(port: str) -> None:
    assert chosen(exposed("web", port)).port == 0


def test_a_last_word_does_not_change_which_service_is_checked() -> None:
    assert chosen(exposed("all", "menu-http", "12345"), exposed("web", "http")).service == "web"
