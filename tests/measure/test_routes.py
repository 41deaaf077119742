"""Where chaosd connects to, what it sends there, and when it sends nothing."""

import tracemalloc
from collections.abc import Iterator
from itertools import permutations
from typing import Any

import msgspec
import pytest
from msgspec.structs import replace

from chaosd.config.model import Action, BudgetMode, TargetKind
from chaosd.k8s.endpoints import EndpointPort
from chaosd.k8s.meta import WorkloadKey
from chaosd.k8s.pods import Pod
from chaosd.kill.measurement_plan import Subject, allows_measuring, is_measured
from chaosd.ledger.shown import CheckCause, Method
from chaosd.measure.service.containers import Container, ContainerPort, ServingPod, ServingSpec
from chaosd.measure.service.service_choice import choose_serving
from chaosd.measure.service.services import Endpoint, Service, ServiceSlice
from chaosd.measure.service.traffic_choice import Request, Route, choose_route
from tests.measure.pods import META, pod
from tests.support.scenes.scene import policy
from tests.support.tables import named_rows


def behind(service: str = "web", pods: str = "12", **port: Any) -> ServiceSlice:
    """The slice of a Service whose only port is 8080; each digit is a pod."""
    headless = {"service.kubernetes.io/headless": ""} if "headless" in service else {}
    meta = {**META, "name": "x", "labels": {"kubernetes.io/service-name": service, **headless}}
    endpoints = [{"targetRef": {"kind": "Pod", "uid": uid, "name": f"web-{uid}"}} for uid in pods]
    item = {"metadata": meta, "endpoints": endpoints, "ports": [{"port": 8080, **port}]}
    return msgspec.convert(item, ServiceSlice, strict=False)


PORT = {"containerPort": 8080, "name": "web"}
ASKED = {"httpGet": {"port": "web", "host": "elsewhere.example"}}


@pytest.mark.parametrize(
    ("port", "container", "found"),
    [
        ({"name": "http-web"}, {}, 8080),
        ({"name": "api", "appProtocol": "kubernetes.io/h2c"}, {}, 8080),
        ({}, {"ports": [PORT], "readinessProbe": ASKED}, 8080),
        ({}, {"livenessProbe": {"grpc": {"port": 8080}}}, 8080),
        ({"name": "mysql"}, {"ports": [PORT]}, 0),
        ({"name": "http-metrics"}, {"ports": [PORT], "readinessProbe": ASKED}, 0),
        ({"name": "http", "appProtocol": "redis"}, {}, 0),
    ],
)
def test_only_http_and_grpc_are_ever_connected_to(
    port: dict[str, str], container: dict[str, Any], found: int
) -> None:
    """Some databases lock out who connects without a word."""
    assert choose_serving(pod(**container), [behind(**port)]).port == found


@pytest.mark.parametrize("port", ["http", "postgres"])
def test_of_several_services_the_one_for_all_callers_counts(port: str) -> None:
    """Whatever their order."""
    own, usual = behind("web-1", "1", name=port), behind(name=port)
    for slices in permutations([own, behind("web-headless", name=port), usual]):
        assert choose_serving(pod(), slices).service == "web"


def test_the_slices_of_other_services_are_not_kept() -> None:
    """Held at once, these 20,000 endpoints take over 5 MiB."""

    def namespace() -> Iterator[ServiceSlice]:
        yield behind(name="http")
        for number in range(200):
            yield behind(f"other-{number}", "".join(map(chr, range(0x100, 0x164))), name="http")

    tracemalloc.start()
    try:
        assert choose_serving(pod(), namespace()).service == "web"
        assert tracemalloc.get_traced_memory()[1] < 2**20
    finally:
        tracemalloc.stop()


def test_finding_a_port_reads_each_port_of_the_pod_only_a_few_times() -> None:
    """A tenant can give a pod and its Service thousands of ports."""
    reads = []

    class Counted(ContainerPort, frozen=True):
        def __getattribute__(self, name: str) -> Any:
            reads.append(name)
            return super().__getattribute__(name)

    numbers = range(1, 301)
    container = Container(name="main", ports=tuple(Counted(container_port=n) for n in numbers))
    many = replace(pod(), spec=ServingSpec(containers=(container,)))
    ports = (*(EndpointPort(f"tcp-{n}", n) for n in numbers), EndpointPort("http", 8080))
    assert choose_serving(many, [replace(behind(), ports=ports)]).port == 8080
    assert len(reads) < 10 * len(numbers)


def test_a_service_with_two_address_families_counts_each_pod_once() -> None:
    dual = [replace(behind("dual", "12"), address_type=family) for family in ("IPv4", "IPv6")]
    assert choose_serving(pod(), [*dual, behind("web", "123")]).service == "web"
    alone = [replace(behind("web", "1"), address_type=family) for family in ("IPv4", "IPv6")]
    assert choose_serving(pod(), alone).is_only_pod


def test_a_sidecar_answers_in_the_place_of_its_pod() -> None:
    """It accepts connections whether or not the application does."""
    sidecar = {"name": "istio-proxy", "restartPolicy": "Always"}
    item = msgspec.to_builtins(pod())
    item["spec"]["initContainers"] = [sidecar]
    meshed = msgspec.convert(item, ServingPod, strict=False)
    assert "istio-proxy" in choose_serving(meshed, [behind(name="http")]).why_blind


@pytest.mark.parametrize(
    ("probes", "why"),
    [
        ({}, "container main has no readiness probe"),
        ({"livenessProbe": ASKED}, "container main has no readiness probe"),
        ({"readinessProbe": {"tcpSocket": {"port": 8080}}}, "only connects"),
        ({"readinessProbe": ASKED}, None),
        ({"startupProbe": ASKED}, None),
        ({"readinessProbe": {"exec": {"command": ["check"]}}}, None),
    ],
)
def test_ready_means_serving_only_with_a_probe_that_calls_the_server(
    probes: dict[str, Any], why: str | None
) -> None:
    unprobed = choose_serving(pod(ports=[PORT], **probes), [behind(name="http")]).why_unprobed
    assert unprobed is None if why is None else why in str(unprobed)


def test_a_udp_port_is_not_connected_to() -> None:
    assert choose_serving(pod(), [behind(name="https", protocol="UDP")]).port == 0


NODE = {"target": TargetKind.NODE}


@named_rows(
    ("changes", "measured"),
    {
        "eviction": ({}, True),
        "crash": ({"action": Action.CRASH}, True),
        "budget drill": ({"pdb": BudgetMode.EXERCISE}, True),
        "drain with bypass": ({**NODE, "action": Action.DRAIN, "pdb": BudgetMode.BYPASS}, True),
        "reboot": ({**NODE, "action": Action.REBOOT}, True),
        "reboot with bypass": ({**NODE, "action": Action.REBOOT, "pdb": BudgetMode.BYPASS}, True),
        "etcd kill": ({"target": TargetKind.ETCD, "action": Action.KILL}, False),
        "probe turned off": ({"shutdown_probe": False}, False),
        "dry run": ({"dry_run": True}, False),
    },
)
def test_kills_that_evict_or_crash_pods_are_measured(
    changes: dict[str, Any], *, measured: bool
) -> None:
    assert is_measured(policy(**changes)) is measured


@pytest.mark.parametrize("value", ["false", "no"])
def test_an_owner_can_turn_it_off(value: str) -> None:
    assert allows_measuring({})
    assert not allows_measuring({"chaosd.io/shutdown-probe": value})


# ---- the route of the Service check

OWN = [
    msgspec.convert(
        {"metadata": {**META, "name": "web-1", "uid": "1"}, "status": {"podIP": "127.0.0.2"}}, Pod
    )
]
ENDPOINT = {"targetRef": {"uid": "1"}, "addresses": ["127.0.0.2"]}
PROBED = {"ports": [PORT], "readinessProbe": {"httpGet": {"port": "web", "path": "/ready"}}}


def route(
    container: dict[str, Any] = PROBED,
    spec: dict[str, Any] | None = None,
    endpoint: dict[str, Any] = ENDPOINT,
    port: str = "http",
    sidecar: str = "logs",
    **asked: Any,
) -> Route:
    usual = {
        "clusterIP": "127.0.0.9",
        "selector": {"app": "web"},
        "ports": [{"name": "other", "port": 81}, {"name": port, "port": 80}],
    }
    item = {"metadata": {**META, "name": "web"}, "spec": usual | (spec or {})}
    subject = Subject(WorkloadKey("shop", "Deployment", "web"), "web-1", **asked)
    own = pod(**container)
    containers = (*own.own_containers, Container(sidecar))
    served = choose_serving(
        replace(own, spec=ServingSpec(containers=containers)), [behind(name=port)]
    )
    endpoints = [msgspec.convert(endpoint, Endpoint)]
    return choose_route(subject, served, msgspec.convert(item, Service), endpoints, OWN)


def test_by_default_it_only_connects_to_the_port_of_the_service() -> None:
    assert route() == Route(Method.CONNECTIONS, "", "127.0.0.9", 80)


@pytest.mark.parametrize("asked", [{"requests": True, "freezes": True}, {"path": "/"}, {}])
def test_a_grpc_port_gets_health_calls_only_when_requests_are_asked_for(
    asked: dict[str, Any],
) -> None:
    chosen = route({}, port="grpc", **asked)
    assert chosen.method is (Method.PROBE_PATH if asked else Method.CONNECTIONS)
    assert bool(chosen.request and chosen.request.grpc) is bool(asked)


def test_requests_are_sent_only_when_asked_for() -> None:
    """Only on the owner's own path does the status count."""
    assert route(requests=True).request == Request("/ready", "web.shop.svc")
    assert route(requests=True).method is Method.PROBE_PATH
    named = route(requests=True, path="/cart?id=1")
    assert named.request == Request("/cart?id=1", "web.shop.svc", strict=True)
    assert named.method is Method.PATH
    assert route({}, port="https", path="/").request == Request("/", "web.shop.svc", True, True)


@pytest.mark.parametrize(
    ("asked", "why"),
    [
        ({"path": "cart"}, "must start with /"),
        ({"path": ""}, "must start with /"),
        ({"path": "/ HTTP/1.1\r\nHost: other\r\n\r\nDELETE /all"}, "no space"),
        ({"path": "/ü"}, "ASCII"),
        ({"path": "/" * 201}, "at most 200"),
        ({"requests": True, "container": {}}, "has no HTTP probe at port 8080"),
    ],
)
def test_a_port_that_cannot_take_requests_is_only_connected_to(
    asked: dict[str, Any], why: str
) -> None:
    chosen = route(**asked)
    assert (chosen.method, chosen.request) == (Method.CONNECTIONS, None)
    assert chosen.cause is (CheckCause.OWNERS_PATH if "path" in asked else None)
    assert why in chosen.why


@pytest.mark.parametrize("case", [{"sidecar": "istio-proxy"}, {"freezes": True}])
def test_an_invalid_path_is_the_cause_where_only_requests_would_do(case):
    chosen = route(path="cart", **case)
    assert (chosen.method, chosen.cause) == (Method.ENDPOINTS, CheckCause.OWNERS_PATH)
    assert "must start with /" in chosen.why


@named_rows(
    ("changes", "why"),
    {
        "headless": ({"spec": {"clusterIP": "None"}}, "no cluster IP"),
        "no selector": ({"spec": {"selector": None}}, "no selector"),
        "another pod": ({"endpoint": {"targetRef": {"uid": "canary"}}}, "not this workload's"),
        "endpoint without a pod": (
            {"endpoint": {"addresses": ["127.0.0.2"]}},
            "not this workload's",
        ),
        "another address": (
            {"endpoint": {**ENDPOINT, "addresses": ["127.0.0.66"]}},
            "not this workload's",
        ),
        "session affinity": ({"spec": {"sessionAffinity": "ClientIP"}}, "only some of its pods"),
        "local traffic policy": (
            {"spec": {"internalTrafficPolicy": "Local"}},
            "only some of its pods",
        ),
        "zone hints": (
            {"endpoint": {**ENDPOINT, "hints": {"forZones": [{"name": "a"}]}}},
            "only some",
        ),
    },
)
def test_nothing_is_sent_that_would_reach_others_or_miss_the_victim(
    changes: dict[str, Any], why: str
) -> None:
    chosen = route(path="/", **changes)
    assert (chosen.method, chosen.address) == (Method.ENDPOINTS, "")
    assert why in chosen.why


def test_in_a_mesh_only_requests_are_informative() -> None:
    """The sidecar accepts each connection, and answers 503 for a container that is down."""
    assert route(sidecar="istio-proxy").method is Method.ENDPOINTS
    assert route(sidecar="istio-proxy", requests=True).method is Method.PROBE_PATH
    assert route(sidecar="istio-proxy", path="/").method is Method.PATH
