"""Probes over HTTP, and servers that answer badly or not at all."""

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from chaosd.config.model import Probe, Prometheus, TlsFiles
from chaosd.probes.ask import ProbeChecker
from chaosd.probes.judge import State, probes
from tests.probes.prometheus import vector
from tests.support.etcd_members.authority import Authority
from tests.support.ports import steady_ports
from tests.support.scenes.scene import configured
from tests.support.tables import named_rows
from tests.victims.etcd.stub import Pieces, Stub, http

TOKEN = "s3cr3t"
HINT = 'PromQL info: metric might not be a counter: "errors" (1:6)'
PARTIAL = "receive series from Addr: 10.0.0.7:10901: rpc error: code = Unavailable"


@pytest.fixture
def asker() -> Iterator[ProbeChecker]:
    with closing(ProbeChecker()) as asker:
        yield asker


def ask_prometheus(asker: ProbeChecker, url: str, **server: Any) -> tuple[State, str]:
    probe = Probe(name="errors", query="errors", expect="< 1")
    whole = configured(prometheus=Prometheus(url=url, **server), probes=(probe,))
    return asker.ask(whole, probe)[:2]


@pytest.mark.parametrize(("warning", "state"), [(HINT, State.HOLDS), (PARTIAL, State.UNKNOWN)])
def test_a_prometheus_hint_does_not_count_as_missing_data(
    asker: ProbeChecker, warning: str, state: State
) -> None:
    """Thanos sends both as warnings."""
    empty = Probe(name="errors", query="errors", expect="empty")
    answer = http(vector() | {"warnings": [warning]})
    with Stub(lambda request: http(b"", 404) if "/rules" in request.path else answer) as stub:
        whole = configured(prometheus=Prometheus(url=stub.url), probes=(empty,))
        assert [asker.ask(whole, probe)[0] for probe in probes(whole)] == [state, state]


def ask_url(asker: ProbeChecker, url: str, **more: Any) -> tuple[State, str]:
    return asker.ask(configured(), Probe(name="shop", url=url, **more))[:2]


@named_rows(
    ("answer", "state", "words"),
    {
        "holds": (http(vector("0.5")), State.HOLDS, "0.5, expected < 1"),
        "fails": (http(vector("2")), State.FAILS, "2, expected < 1"),
        "no data": (http(vector()), State.UNKNOWN, "no data"),
        "two values": (http(vector("0", "0")), State.UNKNOWN, "2 values"),
        "NaN": (http(vector("NaN")), State.UNKNOWN, "NaN"),
        "a word": (http(vector("soon")), State.UNKNOWN, "NaN"),
        "login page": (http(b"<html>Sign in"), State.UNKNOWN, "not with a vector"),
        "server error": (
            http({"status": "error", "error": "overload"}, 500),
            State.UNKNOWN,
            "overload",
        ),
        "redirect": (http(b"", 302, Location="/login"), State.UNKNOWN, "it answers 302"),
        "no answer": (b"", State.UNKNOWN, "no complete answer"),
        "partial, would hold": (
            http(vector("0") | {"warnings": [HINT, PARTIAL]}),
            State.UNKNOWN,
            "warns: receive",
        ),
        "partial, would fail": (
            http(vector("2") | {"warnings": [PARTIAL]}),
            State.UNKNOWN,
            "warns: receive",
        ),
        "PromQL warning": (
            http(vector("0") | {"warnings": ["PromQL warning: a mix"]}),
            State.UNKNOWN,
            "a mix",
        ),
        "partial flag": (
            http(vector("0") | {"isPartial": True}),
            State.UNKNOWN,
            "partial response",
        ),
        "hint as a warning": (
            http(vector("0") | {"warnings": [HINT]}),
            State.HOLDS,
            "0, expected < 1",
        ),
        "hint as info": (
            http(vector("0") | {"warnings": None, "infos": [HINT]}),
            State.HOLDS,
            "0, expected < 1",
        ),
    },
)
def test_a_query_must_return_exactly_one_number(
    asker: ProbeChecker, answer: Pieces, state: State, words: str
) -> None:
    """Whatever else it answers is no data, never a good or a bad sign."""
    with Stub(answer) as stub:
        result = ask_prometheus(asker, stub.url)
    assert result[0] is state
    assert words in result[1]


@pytest.mark.parametrize(
    ("answer", "state"),
    [
        (http(b"ok"), State.HOLDS),
        (http(b"", 204), State.HOLDS),
        (http(b"", 302, Location="/"), State.UNKNOWN),
        (http(b"", 401), State.UNKNOWN),
        (http(b"", 404), State.FAILS),
        (http(b"", 503), State.FAILS),
        (b"", State.FAILS),
    ],
)
def test_a_url_must_return_a_good_status(asker: ProbeChecker, answer: Pieces, state: State) -> None:
    """A redirect is never followed: it may lead anywhere."""
    with Stub(answer) as stub:
        assert ask_url(asker, f"{stub.url}/healthz")[0] is state
    assert len(stub.requests) == 1


def test_a_server_that_is_down_fails_and_an_unknown_host_is_inconclusive(
    asker: ProbeChecker,
) -> None:
    """A wrong name is an error in the configuration, and nobody's fault."""
    [port] = steady_ports(1)
    assert ask_url(asker, f"http://127.0.0.1:{port}")[0] is State.FAILS
    assert ask_url(asker, "http://nowhere.invalid")[0] is State.UNKNOWN
    assert ask_prometheus(asker, f"http://127.0.0.1:{port}")[0] is State.UNKNOWN


@pytest.mark.realtime
def test_a_hanging_server_times_out(asker: ProbeChecker) -> None:
    """After 5 seconds, although it goes on sending."""
    with Stub(lambda _: iter(lambda: (stub.stopping.wait(0.1) and b"") or b" ", b"")) as stub:
        state, words = ask_prometheus(asker, stub.url)
    assert state is State.UNKNOWN
    assert "in time" in words


def test_an_expired_certificate_is_inconclusive(asker: ProbeChecker, tmp_path: Path) -> None:
    """Neither of Prometheus nor of a server; and it is shown no token."""
    authority = Authority(tmp_path)
    token = tmp_path / "token"
    token.write_text(TOKEN)
    tls = TlsFiles(ca=str(authority.ca))
    with Stub(http(vector("0")), tls=authority.issue("server", expired=True)) as stub:
        for ask in (ask_prometheus, ask_url):
            state, words = ask(asker, stub.url, tls=tls, bearer_token_file=str(token))
            assert state is State.UNKNOWN
            assert "certificate has expired" in words
    assert stub.requests == []


def test_a_token_is_sent_and_never_reported(asker: ProbeChecker, tmp_path: Path) -> None:
    """Also when the server repeats it."""
    token = tmp_path / "token"
    token.write_text(f"{TOKEN}\n")
    with Stub(http({"status": "error", "error": f"bad token {TOKEN}"}, 400)) as stub:
        reported = [
            ask(asker, stub.url, bearer_token_file=str(token)) for ask in (ask_prometheus, ask_url)
        ]
    assert {request.headers["authorization"] for request in stub.requests} == {f"Bearer {TOKEN}"}
    assert TOKEN not in str(reported)
