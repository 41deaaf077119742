"""What the daemon serves, over real HTTP on loopback."""

import socket
from collections.abc import Iterator
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from select import select

import httpx
import pytest
from prometheus_client.openmetrics.parser import text_string_to_metric_families as open_metrics
from prometheus_client.parser import text_string_to_metric_families as text_metrics

from chaosd.daemon.web import Answers, listen, serve
from chaosd.http_server import HttpServer
from chaosd.outputs.metrics.metrics import Metrics
from tests.support import plain_http

PATHS = ("/metrics", "/healthz", "/readyz", "/")


class Told:
    """What the process answers, set by a test."""

    def __init__(self) -> None:
        self.metrics = Metrics("1.2.3")
        self.well()

    def well(self) -> None:
        self.unhealthy: tuple[str, ...] = ()
        self.unready: tuple[str, ...] = ()
        self.more = b""

    def measured(self, accept: str) -> tuple[bytes, str]:
        body, kind = self.metrics.render(accept)
        return body + self.more, kind

    def answers(self) -> Answers:
        return Answers(
            self.measured,
            lambda: self.unhealthy,
            lambda: self.unready,
        )


@contextmanager
def serving(
    told: Told,
    host: str = "127.0.0.1",
    port: int = 0,
    **patience: float,
) -> Iterator[HttpServer]:
    server = serve(told.answers(), host, port, (), **patience)
    try:
        yield server
    finally:
        server.stop()
    assert not server._thread.is_alive()


def where(server: HttpServer) -> tuple[str, int]:
    host, port = server.address.removeprefix("http://").split(":")
    return host, int(port)


@pytest.fixture(scope="module")
def process() -> Told:
    return Told()


@pytest.fixture
def told(process: Told) -> Told:
    process.well()
    return process


@pytest.fixture(scope="module")
def client(process: Told) -> Iterator[httpx.Client]:
    with serving(process) as server, plain_http.client(base_url=server.address) as opened:
        yield opened


def test_metrics_as_text(client: httpx.Client) -> None:
    """What every Prometheus reads, with the version among it."""
    answer = client.get("/metrics")
    assert answer.status_code == 200
    assert answer.headers["content-type"].startswith("text/plain; version=")
    samples = {s.name: s for f in text_metrics(answer.text) for s in f.samples}
    assert samples["chaosd_build_info"].labels == {"version": "1.2.3"}


def test_metrics_as_openmetrics(client: httpx.Client) -> None:
    """For those who ask for it; the text ends as OpenMetrics demands."""
    accept = "application/openmetrics-text; version=1.0.0"
    answer = client.get("/metrics", headers={"Accept": accept})
    assert answer.headers["content-type"].startswith("application/openmetrics-text")
    assert answer.text.endswith("# EOF\n")
    assert "chaosd_build" in {family.name for family in open_metrics(answer.text)}  # type: ignore[no-untyped-call]


@pytest.mark.parametrize("path", ["/healthz", "/readyz"])
def test_health_is_ok(client: httpx.Client, told: Told, path: str) -> None:
    """200 and a word."""
    answer = client.get(path)
    assert (answer.status_code, answer.text) == (200, "ok\n")


@pytest.mark.parametrize(
    ("path", "other", "field"),
    [("/healthz", "/readyz", "unhealthy"), ("/readyz", "/healthz", "unready")],
)
def test_health_lists_problems(
    client: httpx.Client, told: Told, path: str, other: str, field: str
) -> None:
    """503, and every reason on a line of its own; the other answer is not touched by it."""
    setattr(told, field, ("loop lead is stuck", "the ledger is gone"))
    answer = client.get(path)
    assert answer.status_code == 503
    assert answer.text == "loop lead is stuck\nthe ledger is gone\n"
    assert client.get(other).status_code == 200
    setattr(told, field, ())
    assert client.get(path).status_code == 200


@pytest.mark.parametrize("path", [*PATHS, "/nothing"])
def test_security_headers(client: httpx.Client, path: str) -> None:
    """Nothing is stored or guessed at, and nobody learns which server this is."""
    headers = client.get(path).headers
    assert headers["cache-control"] == "no-store"
    assert headers["x-content-type-options"] == "nosniff"
    assert "server" not in headers


@pytest.mark.parametrize("method", ["POST", "PUT", "PATCH", "DELETE", "OPTIONS"])
@pytest.mark.parametrize("path", PATHS)
def test_the_server_is_read_only(client: httpx.Client, method: str, path: str) -> None:
    """Nothing can be changed over HTTP."""
    answer = client.request(method, path)
    assert answer.status_code == 405
    assert set(answer.headers["allow"].split(", ")) == {"GET", "HEAD"}


@pytest.mark.parametrize("path", ["/nothing", "/api/v1", "/healthz/x", "/..%2f"])
def test_no_such_page(client: httpx.Client, path: str) -> None:
    """404 and nothing else."""
    answer = client.get(path)
    assert (answer.status_code, answer.text) == (404, "Not Found\n")


def test_a_port_in_use() -> None:
    """Said at once, before anything starts."""
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        with pytest.raises(OSError, match="in use"):
            listen("localhost", port)


def test_the_port_is_free_again_after_the_end(told: Told) -> None:
    """A daemon that is started again can have it."""
    with serving(told) as server:
        port = int(server.address.rpartition(":")[2])
        plain_http.get(f"{server.address}/healthz")
    with serving(told, port=port) as server:
        assert plain_http.get(f"{server.address}/healthz").status_code == 200


def test_an_idle_client_does_not_delay_shutdown(told: Told) -> None:
    """Connections that are kept open, or never said anything, are closed."""
    with serving(told) as server, plain_http.client(base_url=server.address) as client:
        assert client.get("/healthz").status_code == 200
        silent = socket.create_connection(where(server))
    silent.close()


@pytest.mark.parametrize("said", [b"", b"GET /healthz HTTP/1.1\r\nHost: x\r\nX-Slow: "])
def test_a_client_that_sends_no_request_is_disconnected(told: Told, said: bytes) -> None:
    """Whether nothing comes, or a header without an end."""
    with (
        serving(told, silent=0.2) as server,
        socket.create_connection(where(server), timeout=20) as client,
    ):
        client.sendall(said)
        assert client.recv(100) == b""


def test_a_client_that_does_not_read_is_disconnected(told: Told) -> None:
    """Otherwise the server could not end, for one: it waits for its connections."""
    told.more = b"x" * 50_000_000
    with serving(told, seconds=0.5) as server:
        client = socket.create_connection(where(server))
        client.sendall(b"GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n")
        client.recv(1)
    client.close()


@pytest.mark.realtime
def test_a_client_that_keeps_asking_on_one_connection_loses_no_answer(told: Told) -> None:
    """It asks until a connection that was opened later has run out of time."""
    with (
        serving(told, seconds=4) as server,
        closing(HTTPConnection(*where(server), timeout=60)) as client,
    ):
        client.connect()
        with socket.create_connection(where(server)) as later:
            is_over = False
            while not is_over:
                is_over = bool(select([later], [], [], 0.05)[0])
                client.request("GET", "/healthz")
                assert client.getresponse().read() == b"ok\n"


def test_localhost_means_ipv4_and_ipv6_loopback(told: Told) -> None:
    """Whichever kubectl or a browser takes; and an address of IPv6 is a URL too."""
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        pytest.skip("this machine has no IPv6 loopback")
    with serving(told, host="localhost") as server:
        other = server.address.replace("127.0.0.1", "[::1]")
        assert plain_http.get(f"{server.address}/readyz").text == "ok\n"
        assert plain_http.get(f"{other}/readyz").text == "ok\n"
    with serving(told, host="::1") as server:
        assert server.address.startswith("http://[::1]:")


@pytest.mark.realtime
def test_the_deadline_of_a_finished_scrape_logs_nothing(
    told: Told, caplog: pytest.LogCaptureFixture
) -> None:
    told.more = b"x" * 20_000_000  # so that the server closes with data left to send
    with serving(told, seconds=2) as server:
        with socket.create_connection(where(server), timeout=60) as scraper:
            scraper.sendall(
                b"GET /metrics HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"
            )
            while scraper.recv(1 << 20):
                pass
        with socket.create_connection(where(server), timeout=60) as later:
            assert later.recv(1) == b""  # its deadline comes after the scraper's
    assert [record.message for record in caplog.records if record.exc_info] == []
