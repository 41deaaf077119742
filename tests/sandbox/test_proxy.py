"""Pods that are real HTTP servers, and the cluster IPs in front of them."""

import secrets
import socket
import sys
from collections.abc import Iterator
from contextlib import ExitStack, closing
from datetime import timedelta
from functools import partial
from http.client import HTTPConnection

import pytest

from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.controllers import Controllers
from chaosd.sandbox.examples import demo
from chaosd.sandbox.objects import Json, is_ready
from chaosd.sandbox.pods import LISTEN_AFTER, START, UNREADY_ON_SHUTDOWN, WARM_UP, Timings
from chaosd.sandbox.scenarios import HTTP, add
from chaosd.sandbox.server import HttpPods, SandboxServer
from chaosd.sandbox.services import SERVICE_LABEL, SLICES
from tests.sandbox.freezes import freeze
from tests.sandbox.support import PODS, World, make_world
from tests.support import plain_http, scenarios
from tests.support.clock import VirtualClock
from tests.support.waiting import until

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="pods need all of 127.0.0.0/8")

PORT = HTTP["containerPort"]
PRE_STOP = {"lifecycle": {"preStop": {"sleep": {"seconds": 10}}}}
PROBED = {"readinessProbe": {"httpGet": {"path": "/ready", "port": "http"}}}
TIMINGS = Timings(schedule=(0, 0), start=(2, 2), stop=(1, 1), proxy=(0.5, 0.5))


@pytest.fixture
def stack() -> Iterator[ExitStack]:
    with ExitStack() as ending:
        yield ending


def web(stack: ExitStack, replicas: int, container: Json, notes: Json | None = None) -> World:
    """Deployment shop/web behind a Service. Its pods are an hour old and listen."""
    world = make_world()
    world.controllers.close()
    cluster = world.cluster
    cluster.salt = secrets.randbits(24)
    with cluster.backdated(timedelta(hours=1)):
        container = {"ports": [HTTP], **container}
        scenarios.deployment(cluster, "shop", "web", replicas, container=container)
        scenarios.service(cluster, "shop", "web")
        scenarios.settle(cluster)
    with cluster.edit("deployments.apps", "shop", "web") as deployment:
        deployment["spec"]["template"]["metadata"]["annotations"] = notes or {}
    world.controllers = stack.enter_context(closing(Controllers(cluster, TIMINGS, HttpPods)))
    world.controllers.step()
    return world


def cluster_ip(world: World, name: str = "web") -> str:
    return str(world.workload("services", name)["spec"]["clusterIP"])


def outcome(address: str, path: str) -> int | str:
    with closing(HTTPConnection(address, PORT, timeout=30)) as connection:
        try:
            connection.request("GET", path)
            return connection.getresponse().status
        except ConnectionRefusedError:
            return "refused"
        except ConnectionResetError, BrokenPipeError:
            return "reset"


def outcomes(world: World, path: str = "/", service: str = "web") -> set[int | str]:
    """Those of so many requests that each of two pods gets one."""
    return {outcome(cluster_ip(world, service), path) for _ in range(30)}


def delete_a_pod(world: World) -> None:
    world.ok("DELETE", f"{PODS}/{world.pod()['metadata']['name']}")


@pytest.mark.parametrize(("container", "at_first"), [({}, {200, "reset"}), (PRE_STOP, {200})])
def test_requests_fail_until_the_rules_follow_unless_a_pod_sleeps_before_it_stops(
    stack: ExitStack, container: Json, at_first: set[int | str]
) -> None:
    world = web(stack, 2, container)
    delete_a_pod(world)
    world.pass_time(0.4)
    assert outcomes(world) == at_first
    world.pass_time(0.2)
    assert outcomes(world) == {200}


def test_a_frozen_pod_accepts_a_request_and_answers_after_the_thaw(stack: ExitStack) -> None:
    world = web(stack, 1, {})
    freeze(world, 3, world.pod()["metadata"]["name"])
    with socket.create_connection((cluster_ip(world), PORT), timeout=0.1) as client:
        client.sendall(b"GET / HTTP/1.1\r\n\r\n")
        with pytest.raises(TimeoutError):
            client.recv(12)
        world.pass_time(3)
        client.settimeout(30)
        assert client.recv(12) == b"HTTP/1.1 200"


def test_the_only_pod_serves_while_it_terminates_and_then_connects_fail(stack: ExitStack) -> None:
    """No endpoint is ready, so kube-proxy falls back to the terminating one."""
    world = web(stack, 1, PRE_STOP, {START: "20"})
    delete_a_pod(world)
    world.pass_time(9)
    assert outcomes(world) == {200}
    world.pass_time(1.1)
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection((cluster_ip(world), PORT))
    world.pass_time(10.1)
    assert is_ready(world.pod())
    assert outcomes(world) == {"refused"}
    world.pass_time(0.5)
    assert outcomes(world) == {200}


def test_a_pod_that_warms_up_passes_its_probe_and_fails_requests(stack: ExitStack) -> None:
    world = web(stack, 1, PROBED, {WARM_UP: "8"})
    delete_a_pod(world)
    world.pass_time(9)
    assert outcomes(world) == {503}
    assert outcomes(world, "/ready") == {200}
    world.pass_time(1.1)
    assert outcomes(world) == {200}


def test_a_pod_can_be_ready_before_it_listens(stack: ExitStack) -> None:
    world = web(stack, 1, {}, {LISTEN_AFTER: "8"})
    delete_a_pod(world)
    world.pass_time(9)
    assert is_ready(world.pod())
    assert outcomes(world) == {"refused"}
    world.pass_time(1.1)
    assert outcomes(world) == {200}


def test_only_the_readiness_path_fails_during_shutdown(stack: ExitStack) -> None:
    world = web(stack, 1, PROBED | PRE_STOP, {START: "20"})
    with world.cluster.edit("pods", "shop", world.pod()["metadata"]["name"]) as pod:
        pod["metadata"]["annotations"][UNREADY_ON_SHUTDOWN] = "true"
    assert outcomes(world, "/ready") == {200}
    delete_a_pod(world)
    world.pass_time(1)
    assert outcomes(world, "/ready") == {503}
    assert outcomes(world) == {200}


def test_only_pods_get_connections(stack: ExitStack) -> None:
    """Not another server on this machine that somebody wrote into an EndpointSlice."""
    world = web(stack, 1, {})
    other = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
    scenarios.service(world.cluster, "shop", "other", selector={})
    ports = [{"name": "http", "port": other.getsockname()[1]}]
    part = {"endpoints": [{"addresses": ["127.0.0.1"]}], "ports": ports}
    add(world.cluster, SLICES, "shop", "other", part, {SERVICE_LABEL: "other"})
    world.pass_time(1)
    assert outcomes(world, service="other") == {"refused"}


def test_two_sandboxes_have_addresses_of_their_own(stack: ExitStack) -> None:
    """Though their objects have the same UIDs; one goes on when the other has ended."""
    first = web(stack, 1, {})
    with ExitStack() as shorter:
        second = web(shorter, 1, {})
        assert outcomes(second) == {200}
    assert outcomes(second) == {"refused"}
    assert outcome(second.pod()["status"]["podIP"], "/") == "refused"
    assert outcomes(first) == {200}


def test_a_deleted_service_refuses(stack: ExitStack) -> None:
    world = web(stack, 1, {})
    address = cluster_ip(world)
    world.ok("DELETE", "/api/v1/namespaces/shop/services/web")
    world.pass_time(1)
    assert outcome(address, "/") == "refused"


def test_the_services_of_the_demo_answer_through_the_api_server() -> None:
    cluster = demo(Cluster(VirtualClock().now, salt=secrets.randbits(24)))
    server = SandboxServer(cluster, controllers=partial(Controllers, kubelet=HttpPods))
    with server, plain_http.client(base_url=server.url) as client:

        def status(namespace: str, name: str) -> int:
            return client.get(f"/api/v1/namespaces/{namespace}/services/{name}/proxy").status_code

        services = [("shop", "web"), ("shop", "api"), ("billing", "reports")]
        until(lambda: all(status(*service) == 200 for service in services))
        assert status("default", "kubernetes") == 503
        assert status("shop", "unknown") == 503
