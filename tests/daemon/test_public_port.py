"""The port of metrics and health has the page too, but only for callers on loopback."""

from __future__ import annotations

from collections.abc import Iterator

import httpx
import pytest

from chaosd.daemon.web import serve
from tests.daemon.served import served
from tests.support import plain_http


@pytest.fixture(scope="module")
def ports(tmp_path_factory: pytest.TempPathFactory) -> Iterator[dict[str, str]]:
    """That port on loopback, and at 127.0.0.2, which stands for the pod's address."""
    with served(tmp_path_factory.mktemp("public"), started=False) as site:
        answers = site.daemon.process.answers(site.daemon.metrics)
        servers = {
            host: serve(answers, host, 0, public=True) for host in ("127.0.0.1", "127.0.0.2")
        }
        site.daemon.process.http.extend(servers.values())
        yield {host: server.address for host, server in servers.items()}


@pytest.mark.parametrize(
    ("source", "destination", "headers", "status"),
    [
        ("127.0.0.1", "127.0.0.1", {}, 200),
        ("127.0.0.1", "127.0.0.1", {"Host": "evil.example"}, 400),
        ("127.0.0.1", "127.0.0.2", {}, 404),
        ("127.0.0.6", "127.0.0.1", {}, 404),
        ("127.0.0.6", "127.0.0.2", {"X-Forwarded-For": "127.0.0.1"}, 404),
        ("127.0.0.1", "127.0.0.1", {"X-Forwarded-For": "127.0.0.1"}, 404),
        ("127.0.0.1", "127.0.0.1", {"X-Forwarded-Proto": "http"}, 404),
        ("127.0.0.1", "127.0.0.1", {"l5d-client-id": "web.shop"}, 404),
    ],
)
def test_only_loopback_clients_get_the_page(
    ports: dict[str, str], source: str, destination: str, headers: dict[str, str], status: int
) -> None:
    """Not other pods, nor sidecars on their behalf. Everybody gets metrics and health."""
    with plain_http.client(
        base_url=ports[destination],
        headers={"Host": "localhost:8080", **headers},
        transport=httpx.HTTPTransport(local_address=source),
        timeout=60,
    ) as client:
        for path in ("/api/v1/status", "/policies"):
            assert client.get(path).status_code == status
        assert ("can be killed" in client.get("/").text) is (status == 200)
        assert "chaosd_build_info" in client.get("/metrics").text
        assert client.get("/healthz").text == "ok\n"
