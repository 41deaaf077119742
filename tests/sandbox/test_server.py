"""The same API over real HTTP: answers, cut connections, watches, signing in."""

import json
import threading
import time
from collections.abc import Iterator
from email.utils import parsedate_to_datetime
from pathlib import Path
from typing import Any

import httpx
import kubernetes.client
import kubernetes.config
import pytest

from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.examples import demo
from chaosd.sandbox.objects import is_deleting, is_ready
from chaosd.sandbox.server import AcceleratedClock
from tests.sandbox.support import PODS
from tests.support import plain_http
from tests.support.sandbox import Rule, SandboxServer

SPEED = 50.0
WATCH_NODES = "/api/v1/nodes?watch=true"


@pytest.fixture
def server() -> Iterator[SandboxServer]:
    clock = AcceleratedClock(speed=SPEED)
    with SandboxServer(demo(Cluster(clock.now, seed=3)), speed=SPEED) as running:
        yield running


@pytest.fixture
def client(server: SandboxServer) -> Iterator[httpx.Client]:
    with plain_http.client(base_url=server.url) as opened:
        yield opened


def victim(client: httpx.Client, app: str = "web") -> str:
    listed = client.get(PODS, params={"labelSelector": f"app={app}"}).json()
    name: str = listed["items"][0]["metadata"]["name"]
    return name


def evict(client: httpx.Client, name: str) -> httpx.Response:
    body = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
    return client.post(f"{PODS}/{name}/eviction", json=body)


def events(response: httpx.Response) -> Iterator[dict[str, Any]]:
    for line in response.iter_lines():
        yield json.loads(line)


def test_a_kill_and_the_recovery(server: SandboxServer, client: httpx.Client) -> None:
    """Evict over HTTP; a watch sees the victim go and its replacement become Ready."""
    version = client.get(PODS).json()["metadata"]["resourceVersion"]
    name = victim(client)
    assert evict(client, name).status_code == 201
    params = {"watch": "true", "resourceVersion": version, "labelSelector": "app=web"}
    gone = ready = False
    with client.stream("GET", PODS, params=params) as stream:
        for event in events(stream):
            result = event["object"]["metadata"]["name"]
            if result == name:
                gone = event["type"] == "DELETED"
            elif event["object"]["status"]["phase"] == "Running":
                ready = is_ready(event["object"])
            if gone and ready:
                break
    assert [removal.name for removal in server.api.journal.removals] == [name]


def test_the_date_is_the_clusters(client: httpx.Client) -> None:
    """One Date header, from the accelerated clock, and none of the web server's own."""
    response = client.get("/version")
    assert len(response.headers.get_list("date")) == 1
    assert "server" not in response.headers
    before = parsedate_to_datetime(response.headers["date"])
    later = parsedate_to_datetime(client.get("/version").headers["date"])
    assert later >= before


@pytest.mark.parametrize(
    ("do", "when"), [("lost", "after"), ("lost", "before"), ("reset", "after")]
)
def test_a_cut_connection(server: SandboxServer, client: httpx.Client, do: Any, when: Any) -> None:
    """The client gets no answer; whether the pod is hit depends on when the line was cut."""
    name = victim(client)
    rule = Rule(do=do, when=when, verbs=("create",), path="/eviction$", count=1)
    server.api.faults.add(rule)
    expected = httpx.ReadError if do == "reset" else httpx.RemoteProtocolError
    with pytest.raises(expected):
        evict(client, name)
    assert len(server.api.journal.removals) == (when == "after")
    assert client.get(PODS).status_code == 200  # the next connection is fine


def test_a_delay_is_cut_by_the_timeout(server: SandboxServer, client: httpx.Client) -> None:
    """The server answers 504 when `?timeout=` is over, on its own clock."""
    server.api.faults.add(Rule(do="delay", seconds=3600))
    assert client.get(PODS, params={"timeout": "2s"}).status_code == 504


def test_stopping_does_not_wait_for_delays() -> None:
    """A request that hangs in a fault does not hold the server."""
    cluster = demo(Cluster(AcceleratedClock().now))
    with SandboxServer(cluster) as server, plain_http.client(base_url=server.url) as client:
        server.api.faults.add(Rule(do="delay", seconds=3600))
        hanging = threading.Thread(target=lambda: client.get(PODS, timeout=60))
        hanging.start()
        while not any(struck for _, _, struck in server.api.faults.rules()):
            time.sleep(0.01)
        server.stop()
        hanging.join(timeout=30)
        assert not hanging.is_alive()


def test_a_watch_can_meet_a_fault(server: SandboxServer, client: httpx.Client) -> None:
    """Watches are requests too."""
    server.api.faults.add(Rule(do="lost", verbs=("watch",), count=1))
    with pytest.raises(httpx.RemoteProtocolError):
        client.get(WATCH_NODES)
    assert server.api.journal.requests[-1].verb == "watch"


@pytest.mark.realtime
def test_the_official_client_works(
    server: SandboxServer, client: httpx.Client, tmp_path: Path
) -> None:
    """It signs in by the kubeconfig, lists, reads Status bodies, and deletes with preconditions."""
    path = server.kubeconfig(tmp_path / "config", namespace="shop")
    configuration = kubernetes.client.Configuration()
    kubernetes.config.load_kube_config(str(path), client_configuration=configuration)
    configuration.retries = False
    with kubernetes.client.ApiClient(configuration) as api:
        core: Any = kubernetes.client.CoreV1Api(api)
        pods = core.list_namespaced_pod("shop", limit=3, label_selector="app=web")
        assert len(pods.items) == 3
        name = victim(client)
        wrong = kubernetes.client.V1Preconditions(uid="x")
        options = kubernetes.client.V1DeleteOptions(preconditions=wrong)
        with pytest.raises(kubernetes.client.ApiException) as refused:
            core.delete_namespaced_pod(name, "shop", body=options)
        assert refused.value.status == 409
        raw = core.delete_namespaced_pod(name, "shop", _preload_content=False)
        assert raw.status == 200
        raw.read()
        api.rest_client.pool_manager.clear()
    pod = server.cluster.get("pods", "shop", name)
    assert pod is None or is_deleting(pod)


def test_a_taken_port_is_an_error() -> None:
    """OSError, at once."""
    cluster = Cluster(AcceleratedClock().now)
    with SandboxServer(cluster) as server:
        port = int(server.url.rpartition(":")[2])
        with pytest.raises(OSError, match="in use"):
            SandboxServer(cluster, port=port)
