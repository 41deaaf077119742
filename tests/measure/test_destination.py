"""Whether traffic may go on when a Service or a consent changes. Nothing is sent here."""

from collections.abc import Callable
from datetime import timedelta
from typing import Any

import pytest

from chaosd.api_client.resources import PODS
from chaosd.config.model import TargetKind
from chaosd.k8s.meta import WorkloadKey
from chaosd.kill.measurement_plan import measured_subject
from chaosd.ledger.shown import CheckCause, Method
from chaosd.measure.service.containers import ServingPod
from chaosd.measure.service.destination import Destination
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.scenarios import HTTP, OPT_IN, add
from chaosd.sandbox.services import SERVICE_LABEL, SLICES
from chaosd.victims.target import Scope
from tests.measure.reach import add_canary
from tests.support import scenarios
from tests.support.sandbox import Denial
from tests.support.scenes.scene import Scene, configured, policy

INTERVAL = 0.5
PORT = HTTP["containerPort"]
DEPLOYMENTS = "deployments.apps"


def shop(cluster: Cluster) -> None:
    scenarios.deployment(cluster, "shop", "web", 3, opt_in=True, container={"ports": [HTTP]})
    scenarios.deployment(cluster, "shop", "bank", 1, opt_in=False, container={"ports": [HTTP]})
    scenarios.service(cluster, "shop", "web")
    with cluster.edit(DEPLOYMENTS, "shop", "web") as deployment:
        deployment["metadata"].setdefault("annotations", {})["chaosd.io/check-path"] = "/"


def pods_of(cluster: Cluster, app: str) -> list[dict[str, Any]]:
    return [pod for pod in cluster.all("pods", "shop") if pod["metadata"]["labels"]["app"] == app]


def begin(scene: Scene) -> Destination:
    """The destination of a check of web, whose first pod is the victim."""
    process = scene.process().start()
    target = process.context.targets[TargetKind.POD]
    scope = Scope(scene.configuration, scene.configuration.policies[0], scene.now())
    (workload,) = target.candidates(scope, WorkloadKey("shop", "Deployment", "web"))
    name = pods_of(scene.cluster, "web")[0]["metadata"]["name"]
    subject = measured_subject(target, scope, workload, target.victims(scope, workload), name)
    api = process.connection.api
    return Destination(api, subject, api.get(PODS, "shop", name, ServingPod), connects=True)


@pytest.fixture
def scene() -> Scene:
    return Scene(configured(policy()), shop)


def write_slice(cluster: Cluster, *endpoints: dict[str, Any], port: int = PORT) -> None:
    item = {
        "addressType": "IPv4",
        "endpoints": [*endpoints],
        "ports": [{"name": "http", "port": port, "protocol": "TCP"}],
    }
    add(
        cluster, SLICES, "shop", f"by-hand-{len(cluster.all(SLICES))}", item, {SERVICE_LABEL: "web"}
    )


def endpoint(pod: dict[str, Any], at: dict[str, Any] | None = None) -> dict[str, Any]:
    reference = {"kind": "Pod", "name": pod["metadata"]["name"], "uid": pod["metadata"]["uid"]}
    return {"addresses": [(at or pod)["status"]["podIP"]], "targetRef": reference}


def another_pod(cluster: Cluster) -> None:
    write_slice(cluster, endpoint(pods_of(cluster, "bank")[0]))


def an_address_without_a_pod(cluster: Cluster) -> None:
    write_slice(cluster, {"addresses": [pods_of(cluster, "bank")[0]["status"]["podIP"]]})


def its_pod_at_another_address(cluster: Cluster) -> None:
    write_slice(cluster, endpoint(pods_of(cluster, "web")[1], at=pods_of(cluster, "bank")[0]))


def its_pod_at_another_port(cluster: Cluster) -> None:
    write_slice(cluster, endpoint(pods_of(cluster, "web")[1]), port=5432)


def too_many_endpoints(cluster: Cluster) -> None:
    for _ in range(20):
        write_slice(cluster, *[{}] * 1000)


def service_with(**spec: Any) -> Callable[[Cluster], None]:
    def change(cluster: Cluster) -> None:
        with cluster.edit("services", "shop", "web") as service:
            service["spec"].update(spec)

    return change


def deleted(cluster: Cluster) -> None:
    cluster.remove("services", "shop", "web")


def recreated(cluster: Cluster) -> None:
    deleted(cluster)
    scenarios.service(cluster, "shop", "web")


def marked(resource: str, part: str, key: str, value: str) -> Callable[[Cluster], None]:
    def change(cluster: Cluster) -> None:
        pod = pods_of(cluster, "web")[1]["metadata"]["name"]
        where = {"pods": ("shop", pod), "namespaces": ("", "shop")}.get(resource, ("shop", "web"))
        with cluster.edit(resource, *where) as item:
            item["metadata"].setdefault(part, {})[key] = value

    return change


OTHER_PORT = [{"name": "http", "port": 81, "targetPort": PORT, "protocol": "TCP"}]


@pytest.mark.parametrize(
    ("change", "why"),
    [
        (another_pod, "not this workload's pods"),
        (an_address_without_a_pod, "not this workload's pods"),
        (its_pod_at_another_address, "not this workload's pods"),
        (its_pod_at_another_port, "a port other than"),
        (too_many_endpoints, "too many endpoints"),
        (service_with(selector={"app": "bank"}), "the selector of Service web changed"),
        (service_with(selector={"app": "nothing"}), "the selector of Service web changed"),
    ],
)
def test_the_next_read_of_the_endpoints_stops_traffic_that_would_go_elsewhere(
    scene: Scene, change: Callable[[Cluster], None], why: str
) -> None:
    destination = begin(scene)
    assert (destination.route.method, destination.is_permitted) == (Method.PATH, True)
    change(scene.cluster)
    scenarios.settle(scene.cluster)
    assert not destination.read_endpoints(INTERVAL)
    assert why in str(destination.why_diverted)
    assert not destination.is_permitted


@pytest.mark.parametrize(
    ("change", "why"),
    [
        (deleted, "Service web was deleted"),
        (recreated, "Service web was deleted"),
        (service_with(ports=OTHER_PORT), "the port of Service web changed"),
        (service_with(sessionAffinity="ClientIP"), "the routing of Service web changed"),
        (marked("pods", "labels", OPT_IN, "false"), "vetoed"),
        (marked(DEPLOYMENTS, "labels", OPT_IN, "false"), "vetoed"),
        (marked("namespaces", "labels", OPT_IN, "false"), "vetoed"),
        (marked(DEPLOYMENTS, "annotations", "chaosd.io/paused-until", "2099-01-01"), "vetoed"),
        (marked(DEPLOYMENTS, "annotations", "chaosd.io/shutdown-probe", "false"), "check off"),
        (marked(DEPLOYMENTS, "annotations", "chaosd.io/check-path", "/cheap"), "path changed"),
        (marked(DEPLOYMENTS, "annotations", "chaosd.io/check-service", "a:1"), "service changed"),
    ],
)
def test_a_recheck_finds_what_the_endpoints_do_not_show(
    scene: Scene, change: Callable[[Cluster], None], why: str
) -> None:
    destination = begin(scene)
    change(scene.cluster)
    scenarios.settle(scene.cluster)
    destination.recheck()
    assert why in str(destination.why_diverted)
    assert not any(destination.may_connect(uid) for uid in destination.pods)


def test_a_successor_is_no_change_and_a_deleted_pods_address_is_not_used(
    scene: Scene,
) -> None:
    destination = begin(scene)
    victim = pods_of(scene.cluster, "web")[0]["metadata"]
    assert destination.may_connect(victim["uid"])
    scene.cluster.remove("pods", "shop", victim["name"])
    destination.recheck()  # while the slice still lists it
    scenarios.settle(scene.cluster)
    assert destination.read_endpoints(INTERVAL)
    assert all(destination.may_connect(p["metadata"]["uid"]) for p in pods_of(scene.cluster, "web"))
    assert not destination.may_connect(victim["uid"])


@pytest.mark.parametrize(("lag", "is_followed"), [(8, True), (13, False)])
def test_a_slice_may_list_a_pod_that_is_gone_for_some_seconds(
    scene: Scene, lag: int, is_followed: bool
) -> None:
    """A busy controller is slow to remove it. Later, another pod may have got its address."""
    destination = begin(scene)
    victim = pods_of(scene.cluster, "web")[0]
    write_slice(scene.cluster, endpoint(victim))
    scene.cluster.remove("pods", "shop", victim["metadata"]["name"])
    for _ in range(lag):
        scene.clock.advance(1)
        destination.recheck()
        destination.read_endpoints(INTERVAL)
    assert destination.is_permitted is is_followed
    assert not destination.may_connect(victim["metadata"]["uid"])


def test_a_pod_that_has_ended_no_longer_owns_its_address(scene: Scene) -> None:
    """A finalizer can keep its object, with the address that another pod has by now."""
    destination = begin(scene)
    victim = pods_of(scene.cluster, "web")[0]
    write_slice(scene.cluster, endpoint(victim))
    with scene.cluster.edit("pods", "shop", victim["metadata"]["name"]) as ended:
        ended["status"]["phase"] = "Failed"
    for _ in range(13):
        scene.clock.advance(1)
        destination.recheck()
        destination.read_endpoints(INTERVAL)
    assert "not this workload's pods" in str(destination.why_diverted)


def test_a_slice_does_not_keep_a_deleted_pods_address_open_for_requests(scene: Scene) -> None:
    destination = begin(scene)
    victim = pods_of(scene.cluster, "web")[0]
    write_slice(scene.cluster, endpoint(victim) | {"conditions": {"terminating": True}})
    assert destination.read_endpoints(INTERVAL)
    assert destination.may_request(victim["metadata"]["uid"])
    scene.cluster.remove("pods", "shop", victim["metadata"]["name"])
    destination.recheck()
    assert destination.is_permitted
    assert not destination.may_request(victim["metadata"]["uid"])


@pytest.mark.parametrize("resource", ["endpointslices", "services", "pods"])
def test_nothing_is_sent_while_a_read_fails(scene: Scene, resource: str) -> None:
    destination = begin(scene)
    scene.sandbox.api.access.deny(Denial(resource=resource))
    destination.recheck()
    assert not destination.read_endpoints(INTERVAL)
    assert not destination.is_permitted
    assert str(destination.why_unread).endswith("permission denied")
    scene.sandbox.api.access.allow_all()
    assert destination.read_endpoints(INTERVAL)
    assert destination.is_permitted


def test_nothing_is_sent_while_a_read_hangs(scene: Scene) -> None:
    destination = begin(scene)
    assert destination.read_endpoints(INTERVAL)
    scene.clock.advance(timedelta(seconds=4))
    assert not destination.is_permitted


@pytest.mark.parametrize(
    ("choice", "method", "why"),
    [
        ("web:http", Method.PATH, ""),
        ("shared:http", Method.ENDPOINTS, "Deployment bank, which has not opted in"),
        ("bank:http", Method.ENDPOINTS, "doesn't list this pod"),
    ],
)
def test_an_owners_choice_sends_nothing_to_the_pods_of_others(
    scene: Scene, choice: str, method: Method, why: str
) -> None:
    for app in ("web", "bank"):
        with scene.cluster.edit(
            "pods", "shop", pods_of(scene.cluster, app)[0]["metadata"]["name"]
        ) as pod:
            pod["metadata"]["labels"]["shared"] = "yes"
    scenarios.service(scene.cluster, "shop", "shared", selector={"shared": "yes"})
    scenarios.service(scene.cluster, "shop", "bank")
    marked(DEPLOYMENTS, "annotations", "chaosd.io/check-service", choice)(scene.cluster)
    scenarios.settle(scene.cluster)
    route = begin(scene).route
    assert (route.method, why in route.why) == (method, True)
    assert route.cause is (CheckCause.SIBLING_REFUSES if choice == "shared:http" else None)


def test_only_the_pods_that_consent_are_connected_to_if_one_is_vetoed_from_the_start(
    scene: Scene,
) -> None:
    marked("pods", "labels", OPT_IN, "false")(scene.cluster)
    destination = begin(scene)
    destination.recheck()
    assert destination.route.method is Method.ENDPOINTS
    assert destination.route.cause is CheckCause.NOT_OPTED_IN
    uids = [pod["metadata"]["uid"] for pod in pods_of(scene.cluster, "web")]
    assert [destination.may_connect(uid) for uid in uids] == [True, False, True]


def with_canaries(scene: Scene, count: int = 1) -> None:
    for number in range(count):
        add_canary(scene.cluster, {"ports": [HTTP]}, name=f"web-x{number}")
    scenarios.settle(scene.cluster)


@pytest.mark.parametrize(
    ("part", "key", "value", "why"),
    [
        ("labels", OPT_IN, "false", "has not opted in"),
        ("annotations", "chaosd.io/shutdown-probe", "false", "has turned the check off"),
        ("annotations", "chaosd.io/check-path", "/other", "has another chaosd.io/check-path"),
    ],
)
def test_a_sibling_can_refuse_before_or_during_the_check(
    scene: Scene, part: str, key: str, value: str, why: str
) -> None:
    with_canaries(scene)
    destination = begin(scene)
    destination.recheck()
    assert (destination.route.method, destination.is_permitted) == (Method.PATH, True)
    with scene.cluster.edit(DEPLOYMENTS, "shop", "web-x0") as item:
        item["metadata"].setdefault(part, {})[key] = value
    destination.recheck()
    assert (destination.is_permitted, why in str(destination.why_diverted)) == (False, True)
    route = begin(scene).route
    assert (route.method, why in route.why) == (Method.ENDPOINTS, True)


def test_a_sibling_may_grow_but_lends_no_other_address(scene: Scene) -> None:
    with_canaries(scene)
    destination = begin(scene)
    with scene.cluster.edit(DEPLOYMENTS, "shop", "web-x0") as item:
        item["spec"]["replicas"] = 2
    scenarios.settle(scene.cluster)
    assert destination.read_endpoints(INTERVAL)
    canary = pods_of(scene.cluster, "web")[-1]
    assert canary["metadata"]["uid"] in destination.siblings.uids
    write_slice(scene.cluster, endpoint(canary, at=pods_of(scene.cluster, "bank")[0]))
    assert not destination.read_endpoints(INTERVAL)
    assert begin(scene).route.method is Method.ENDPOINTS


@pytest.mark.parametrize(("count", "method"), [(5, Method.PATH), (6, Method.ENDPOINTS)])
def test_only_a_few_siblings_are_followed(scene: Scene, count: int, method: Method) -> None:
    with_canaries(scene, count)
    assert begin(scene).route.method is method
