"""The official client's transport over real HTTP, against the sandbox and faulty servers."""

import logging
import socket
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest

from chaosd.api_client.api import Api
from chaosd.api_client.clock import ServerClock
from chaosd.api_client.cluster import ClusterClient
from chaosd.api_client.resources import NAMESPACES, PODS
from chaosd.api_client.retries import RetryPolicy
from chaosd.api_client.transport import ApiServer
from chaosd.calls import Forbidden, NotSent, ServerFault, TooManyRequests, Unanswered
from chaosd.k8s.meta import Object
from chaosd.ledger.ledger import Victim
from chaosd.sandbox.cluster import Cluster
from tests.real.kubeconfig import write_kubeconfig
from tests.support import scenarios
from tests.support.etcd_members.authority import Authority, Tls
from tests.support.ports import steady_ports
from tests.support.sandbox import Access, Rule, SandboxServer
from tests.support.sandbox import Api as SandboxApi
from tests.support.scripted import NO_RETRIES

SECRET = "s3cr3t-t0k3n"
QUICK = RetryPolicy(attempts=3, deadline=10.0, wait=0.001)


@pytest.fixture(scope="module")
def tls(tmp_path_factory: pytest.TempPathFactory) -> Tls:
    return Authority(tmp_path_factory.mktemp("tls")).issue("server")


@pytest.fixture(scope="module")
def server(tls: Tls) -> Iterator[SandboxServer]:
    cluster = Cluster(lambda: datetime.now(UTC), seed=1)
    with cluster.backdated(timedelta(days=1)):
        scenarios.namespace(cluster, "kube-system")
        scenarios.node(cluster, "node-a")
        scenarios.deployment(cluster, "shop", "web", 12)
        scenarios.settle(cluster)
    api = SandboxApi(cluster, access=Access(SECRET))
    certificate: dict[str, Any] = {"ssl_certfile": tls.cert, "ssl_keyfile": tls.key}
    with SandboxServer(cluster, api=api, controllers=None, **certificate) as server:
        yield server


@pytest.fixture
def sandbox(server: SandboxServer) -> Iterator[SandboxApi]:
    server.api.faults.clear()
    server.api.journal.clear()
    yield server.api
    server.api.faults.clear()


def transport(path: Path) -> ApiServer:
    return ApiServer(str(path), environ={})


@pytest.fixture
def api(server: SandboxServer, tls: Tls, tmp_path: Path) -> Iterator[Api]:
    path = tmp_path / "kubeconfig"
    item = transport(write_kubeconfig(path, server.url, token=SECRET, ca=tls.ca))
    yield Api(item, ServerClock(), retry=QUICK)
    item.close()


def pods(api: Api) -> list[Victim]:
    return [
        Victim(pod.namespace, pod.name, pod.uid, pod.resource_version)
        for page in ClusterClient(api).pods("shop", "app=web")
        for pod in page
        if not pod.deleting
    ]


def test_reads_in_pages_over_http(api: Api, sandbox: SandboxApi) -> None:
    """The whole way through the official client works, selectors and all."""
    pages = list(api.pages(PODS, None, Object, labels="app in (web)", limit=5))
    assert [len(page) for page in pages] == [5, 5, 2]
    assert {request.user_agent for request in sandbox.journal.requests} == {"chaosd"}


def test_a_lost_answer_to_a_deletion_is_not_sent_again(api: Api, sandbox: SandboxApi) -> None:
    """The pod is gone, we do not know, and no replacement was taken too."""
    [victim, *rest] = pods(api)
    sandbox.journal.clear()
    sandbox.faults.add(Rule(do="lost", when="after", verbs=("delete",)))
    with pytest.raises(Unanswered):
        ClusterClient(api).delete_pod(victim, None, 5.0)
    assert [request.method for request in sandbox.journal.requests] == ["DELETE"]
    assert [removal.uid for removal in sandbox.journal.removals] == [victim.uid]
    assert {pod.uid for pod in pods(api)} == {item.uid for item in rest}


@pytest.mark.parametrize("do", ["lost", "reset"])
@pytest.mark.parametrize("when", ["before", "after"])
def test_a_cut_connection_may_have_been_an_eviction(
    api: Api, sandbox: SandboxApi, do: str, when: str
) -> None:
    """Whether it took effect or not, it was sent once, and nobody claims to know."""
    victim = pods(api)[0]
    sandbox.journal.clear()
    sandbox.faults.add(
        Rule(do=do, when=when, verbs=("create",))  # type: ignore[arg-type]
    )
    with pytest.raises(Unanswered):
        ClusterClient(api).evict(victim, None, 5.0)
    assert len(sandbox.journal.requests) == 1
    assert len(sandbox.journal.removals) == (when == "after")


@pytest.mark.parametrize("status", [429, 503])
def test_retry_after_never_repeats_a_write(api: Api, sandbox: SandboxApi, status: int) -> None:
    """The official client alone would have sent it four times."""
    victim = pods(api)[0]
    sandbox.journal.clear()
    sandbox.faults.add(Rule(do="status", status=status, retry_after=1))
    with pytest.raises((TooManyRequests, ServerFault)):
        ClusterClient(api).delete_pod(victim, None, 5.0)
    with pytest.raises((TooManyRequests, ServerFault)):
        ClusterClient(api).evict(victim, None, 5.0)
    assert [request.method for request in sandbox.journal.requests] == ["DELETE", "POST"]


def test_reads_survive_temporary_errors(api: Api, sandbox: SandboxApi) -> None:
    """Two cut connections do not fail a read."""
    sandbox.faults.add(Rule(do="reset", verbs=("get",), count=2))
    assert api.get(NAMESPACES, None, "shop", Object).metadata.name == "shop"
    assert [request.status for request in sandbox.journal.requests] == [None, None, 200]


@pytest.mark.realtime
def test_a_server_side_timeout_is_reported(api: Api, sandbox: SandboxApi) -> None:
    """``?timeout=`` bounds a write on the server, which answers 504 before we hang up."""
    victim = pods(api)[0]
    sandbox.journal.clear()
    sandbox.faults.add(Rule(do="delay", seconds=30))
    with pytest.raises(ServerFault) as failed:
        ClusterClient(api).evict(victim, None, 1.0)
    assert failed.value.status == 504


def test_a_wrong_token_is_forbidden_and_not_shown(
    server: SandboxServer, tls: Tls, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    """What is refused is told; what was sent to be let in is not, in no log either."""
    caplog.set_level(logging.DEBUG)
    path = write_kubeconfig(tmp_path / "config", server.url, token="wr0ng-t0k3n", ca=tls.ca)
    item = Api(transport(path), ServerClock(), retry=NO_RETRIES)
    with pytest.raises(Forbidden) as failed:
        item.seed()
    assert "wr0ng-t0k3n" not in f"{failed.value!r} {caplog.text}"


def test_a_refused_connection_was_not_sent(tmp_path: Path) -> None:
    """Nobody listens: the world is as it was."""
    [port] = steady_ports(1)
    path = write_kubeconfig(tmp_path / "config", f"http://127.0.0.1:{port}")
    with pytest.raises(NotSent, match="refused"):
        transport(path).send("DELETE", "/x", (), {}, None, 2.0)


def test_a_proxy_that_refuses_is_named(tmp_path: Path) -> None:
    """It may be forgotten in some file of a shell; its password is not shown."""
    [port] = steady_ports(1)
    path = write_kubeconfig(tmp_path / "config", "https://api.example", token=SECRET)
    environ = {"HTTPS_PROXY": f"http://me:{SECRET}@127.0.0.1:{port}"}
    item = ApiServer(str(path), environ=environ)
    with pytest.raises(NotSent, match=f"through the proxy http://127.0.0.1:{port}: .*refused"):
        item.send("DELETE", "/x", (), {}, None, 2.0)


def test_an_unknown_host_was_not_sent(tmp_path: Path) -> None:
    """A name that does not resolve never got a byte."""
    path = write_kubeconfig(tmp_path / "config", "http://chaosd.invalid")
    with pytest.raises(NotSent):
        transport(path).send("DELETE", "/x", (), {}, None, 5.0)


def test_a_failed_sign_in_means_not_sent(tmp_path: Path) -> None:
    """A missing kubeconfig is a sentence."""
    with pytest.raises(NotSent, match="no cluster is configured"):
        transport(tmp_path / "nothing").send("GET", "/x", (), {}, None, 2.0)


@contextmanager
def answering(*chunks: bytes, pause: float = 0.0) -> Iterator[str]:
    """A server that says these bytes to its first request, whatever it is, and then waits."""
    listener = socket.create_server(("127.0.0.1", 0))
    done = threading.Event()

    def serve() -> None:
        connection, _ = listener.accept()
        with connection:
            connection.recv(65_536)
            for chunk in chunks:
                if done.wait(pause):
                    return
                try:
                    connection.sendall(chunk)
                except OSError:
                    return
            if pause:
                done.wait(10)

    thread = threading.Thread(target=serve)
    thread.start()
    try:
        yield f"http://127.0.0.1:{listener.getsockname()[1]}"
    finally:
        done.set()
        thread.join()
        listener.close()


HEAD = b"HTTP/1.1 200 OK\r\nContent-Type: application/json\r\n"


@pytest.mark.parametrize(
    "chunks",
    [
        [],
        [b"not HTTP at all\r\n\r\n"],
        [HEAD + b"Content-Length: 100\r\n\r\n{}"],
        [HEAD + b"Transfer-Encoding: chunked\r\n\r\n5\r\n{}"],
        [HEAD + b"Transfer-Encoding: chunked\r\n\r\nzz\r\n{}"],
        [HEAD + b"Content-Encoding: gzip\r\nContent-Length: 2\r\n\r\n{}"],
        [b"HTTP/1.1 twohundred OK\r\n\r\n"],
    ],
)
def test_a_truncated_response_counts_as_unanswered(tmp_path: Path, chunks: list[bytes]) -> None:
    """An answer that breaks off or is no HTTP leaves open what happened."""
    with answering(*chunks) as url:
        item = transport(write_kubeconfig(tmp_path / "config", url))
        with pytest.raises(Unanswered):
            item.send("DELETE", "/x", (), {}, None, 5.0)
        item.close()


@pytest.mark.realtime
@pytest.mark.parametrize(
    "chunks", [[], [HEAD], [HEAD + b"Content-Length: 1000\r\n\r\n", *[b"x"] * 900]]
)
def test_a_silent_server_cannot_exceed_the_timeout(tmp_path: Path, chunks: list[bytes]) -> None:
    """Neither silence nor a trickle: the timeout is for the whole answer."""
    with answering(*chunks, pause=0.05) as url:
        item = transport(write_kubeconfig(tmp_path / "config", url))
        with pytest.raises(Unanswered):
            item.send("DELETE", "/x", (), {}, None, 1.5)
        item.close()


@pytest.mark.realtime
def test_a_redirect_is_not_followed(tmp_path: Path) -> None:
    """Nobody can send our requests, and our token, elsewhere."""
    head = b"HTTP/1.1 307 Temporary Redirect\r\nLocation: http://127.0.0.1:1/y\r\n"
    with answering(head + b"Content-Length: 0\r\n\r\n") as url:
        item = transport(write_kubeconfig(tmp_path / "config", url, token=SECRET))
        assert item.send("DELETE", "/x", (), {}, None, 5.0).status == 307
        item.close()
