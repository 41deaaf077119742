"""How all checks read HTTP responses, against servers on loopback."""

import socket
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from threading import Thread

import pytest

from chaosd.http import Deadline
from chaosd.measure.client.dial import dial
from chaosd.measure.client.http1 import ClosedEarly, HttpConnection
from chaosd.measure.client.wire import BadAnswer
from chaosd.measure.front_door.caller import Caller
from chaosd.measure.front_door.door import Door, Port
from chaosd.measure.service.traffic_choice import Request
from chaosd.measure.shutdown.stop_and_start import Sample
from tests.measure.servers import OK

HERE = "127.0.0.1"
PATIENT = 30.0
HINTS = b"HTTP/1.1 103 Early Hints\r\nLink: </a.css>\r\n\r\n"
STATUS = b"HTTP/1.1 200 OK\r\n"
CHUNKED = STATUS + b"Transfer-Encoding: chunked\r\n\r\n"
SLOPPY = {
    "bare newlines": b"HTTP/1.0 200 OK\nA: b\n\nok",
    "doubled returns": b"HTTP/1.1 200 OK\r\r\n\r\r\n",
    "no space before the reason": b"HTTP/1.1 200OK\r\n\r\n",
    "invalid headers": STATUS + b"My Header : \0\r\nno colon\r\n\r\n",
    "two lengths": STATUS + b"Content-Length: 1\r\nContent-Length: 2\r\n\r\nok",
    "unknown encoding": STATUS + b"Transfer-Encoding: identity\r\n\r\nok",
    "short body": OK[:-1],
    "no chunks": CHUNKED + b"ok\r\n",
}


@contextmanager
def answering(answer: bytes, times: int = 1) -> Iterator[int]:
    with socket.create_server((HERE, 0)) as listening:

        def serve() -> None:
            for _ in range(times):
                with suppress(OSError), listening.accept()[0] as connection:
                    connection.recv(4096)
                    connection.sendall(answer)

        Thread(target=serve, daemon=True).start()
        yield listening.getsockname()[1]


def ask_service(answer: bytes) -> Sample | None:
    with answering(answer) as port:
        return dial(0, HERE, port, Request("/", "web", strict=True), PATIENT)


def ask_door(answer: bytes) -> Sample | None:
    with answering(answer, times=2) as port:
        caller = Caller(Door("Ingress web", HERE, (Port(port, tls=False),), "web", "/"))
        caller.connect(lambda _: True)
        return caller.send(0)


def is_kept_after(answer: bytes) -> bool:
    deadline = Deadline(PATIENT)
    with (
        answering(answer) as port,
        closing(HttpConnection(HERE, port, deadline, None)) as connection,
    ):
        connection.get("web", "/", deadline, keep=True)
        connection.read_to_end(deadline)
        return connection.is_kept


@pytest.mark.parametrize(
    ("answer", "expected"),
    [
        (b"HTTP/1.1 100 Continue\n\n" + HINTS + OK, Sample(0, "", 200)),
        (HINTS + b"HTTP/1.1 502 No\r\n\r\n", Sample(0, "status 502", 502)),
        (HINTS, Sample(0, "no HTTP answer")),
        (HINTS * 1000 + OK, Sample(0, "no HTTP answer")),
        (b"HTTP/1.1 101 Switching\r\n\r\n", Sample(0, "", 101)),
    ],
    ids=["success", "error", "nothing", "endless hints", "101 is final"],
)
def test_an_interim_response_is_not_the_answer(answer: bytes, expected: Sample) -> None:
    assert ask_service(answer) == expected


@pytest.mark.parametrize("answer", SLOPPY.values(), ids=SLOPPY)
def test_a_sloppy_response_is_no_failure(answer: bytes) -> None:
    assert ask_service(answer) == Sample(0, "", 200)
    assert ask_door(answer) == Sample(0, "", 200)


@pytest.mark.parametrize("rest", [b"", b"X: " + b"x" * 200_000], ids=["none", "endless"])
def test_the_service_check_needs_no_headers(rest: bytes) -> None:
    assert ask_service(STATUS + rest) == Sample(0, "", 200)


@pytest.mark.parametrize(
    ("answer", "expected"),
    [
        (HINTS + OK, True),
        (CHUNKED + b"2\r\nok\r\n0\r\nTrailer: 1\r\n\r\n", True),
        (STATUS + b"X:" + b" " * 60_000 + b"\0\r\ncontent-length: 0\r\n\r\n", True),
        (b"HTTP/1.1 204 No Content\r\n\r\n", True),
        (OK.replace(b"1.1", b"1.0"), False),
        (STATUS + b"Connection: close\r\nContent-Length: 0\r\n\r\n", False),
        (STATUS + b"\r\nok", False),
        (OK + b"more", False),
    ],
    ids=["hints", "chunks", "invalid header", "204", "1.0", "close", "no length", "surplus"],
)
def test_a_connection_is_kept_only_after_a_clean_end(answer: bytes, *, expected: bool) -> None:
    assert is_kept_after(answer) is expected


@pytest.mark.parametrize(
    ("answer", "error"),
    [
        (STATUS, ClosedEarly),
        (OK[:-1], ClosedEarly),
        (SLOPPY["two lengths"], BadAnswer),
        (STATUS + b"Connection: a\r\n" * 1000 + b"\r\n", BadAnswer),
        (CHUNKED + b"0\r\nX:" + b" " * 60_000 + b"x\r\n\r\n", BadAnswer),
    ],
    ids=["half a head", "half a body", "two lengths", "many headers", "long trailer"],
)
def test_a_cut_response_differs_from_an_unreadable_one(answer: bytes, error: type[OSError]) -> None:
    with pytest.raises(error):
        is_kept_after(answer)
