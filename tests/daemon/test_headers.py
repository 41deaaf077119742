"""The Accept and Host headers decide what is served."""

from collections.abc import Iterator
from typing import Any

import pytest
from starlette.responses import PlainTextResponse
from starlette.routing import Route

from chaosd.daemon.pages import wants_html
from chaosd.daemon.web import Answers, application, listen
from chaosd.http_server import HttpServer
from chaosd.on_demand import OnDemand
from tests.support import plain_http


@pytest.mark.parametrize(
    ("accept", "html"),
    [
        ("text/html", True),
        ("text/html,application/xhtml+xml,application/xml;q=0.9,image/avif,*/*;q=0.8", True),
        ("", False),
        ("*/*", False),
        ("text/plain", False),
        ("application/json", False),
    ],
)
def test_html_depends_on_the_accept_header(accept: str, html: bool) -> None:
    """Whoever asks for it by name."""
    assert wants_html(accept) is html


class Pages:
    """A page that has nothing but its text."""

    def routes(self) -> list[Any]:
        return [Route("/", lambda _: PlainTextResponse("the page"))]

    def explain_error(self, *_: object) -> None:
        return None


@pytest.fixture(scope="module")
def page() -> Iterator[str]:
    """The address of a page that has a name besides loopback's."""
    pages: Any = Pages()
    answers = Answers(lambda _: (b"", ""), tuple, tuple, OnDemand(lambda: pages))
    server = HttpServer(application(answers, {"Chaos.example"}), listen("127.0.0.1", 0))
    server.start()
    yield server.address
    server.stop()


@pytest.mark.parametrize(
    ("host", "status"),
    [
        ("localhost", 200),
        ("LocalHost:8081", 200),
        ("127.0.0.1:8081", 200),
        ("[::1]:9000", 200),
        ("chaos.example:443", 200),
        ("evil.example", 400),
        ("chaos.example.evil.example", 400),
        ("evil.example@localhost", 400),
        ("127.0.0.1.nip.io", 400),
        ("10.0.0.7:8081", 400),
        ("", 400),
    ],
)
def test_the_page_is_served_only_for_known_host_names(page: str, host: str, status: int) -> None:
    """So no web site can read it through a browser, by a name of its own that leads here."""
    answer = plain_http.get(page, headers={"Host": host})
    assert answer.status_code == status
    assert ("the page" in answer.text) is (status == 200)
