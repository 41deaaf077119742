"""Single connections and requests, and their rate, against servers on loopback."""

import socket
import ssl
import struct
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from threading import Thread

import pytest

from chaosd.api_client.clock import ServerClock
from chaosd.daemon.wiring import run_in_background
from chaosd.ledger.shown import Method
from chaosd.measure.client.dial import Dialer, dial
from chaosd.measure.front_door.caller import Caller
from chaosd.measure.front_door.door import Door, Port
from chaosd.measure.service.traffic_choice import Request, Route
from chaosd.measure.shutdown.stop_and_start import Sample
from tests.support.etcd_members.authority import Authority
from tests.support.waiting import until

HERE = "127.0.0.1"
STRICT = Request("/cart", "web.shop.svc", strict=True)
PATIENT = 30.0


@contextmanager
def server(handle: Callable[[socket.socket], object]) -> Iterator[int]:
    """The port of a server that handles one connection after the other."""
    with socket.create_server((HERE, 0)) as listening:

        def serve() -> None:
            with suppress(OSError):
                while True:
                    with listening.accept()[0] as connection, suppress(OSError):
                        handle(connection)

        thread = Thread(target=serve, daemon=True)
        thread.start()
        yield listening.getsockname()[1]
        with suppress(OSError):
            listening.shutdown(socket.SHUT_RDWR)


def answering(answer: bytes, heard: list[bytes] | None = None) -> Callable[[socket.socket], None]:
    def handle(connection: socket.socket) -> None:
        request = connection.recv(4096)
        if heard is not None:
            heard.append(request)
        connection.sendall(answer)

    return handle


@pytest.mark.parametrize(
    ("answer", "strict", "expected"),
    [
        (b"HTTP/1.1 200 OK\r\n\r\n" + b"x" * 1_000_000, True, Sample(0, "", 200)),
        (b"HTTP/1.0 302 Found\r\nLocation: /other\r\n\r\n", True, Sample(0, "", 302)),
        (b"HTTP/1.1 503 No\r\n\r\n", True, Sample(0, "status 503", 503)),
        (b"HTTP/1.1 503 No\r\n\r\n", False, Sample(0, "", 503)),
        (b"", False, Sample(0, "no HTTP answer")),
        (b"SSH-2.0-something\r\n", False, Sample(0, "no HTTP answer")),
    ],
    ids=["large", "redirect", "5xx", "5xx of a probe", "closed", "no HTTP"],
)
def test_one_request_is_sent_and_judged_by_its_status(
    answer: bytes, expected: Sample, *, strict: bool
) -> None:
    heard: list[bytes] = []
    with server(answering(answer, heard)) as port:
        request = Request("/cart", "web.shop.svc", strict=strict)
        assert dial(0, HERE, port, request, PATIENT) == expected
    (sent,) = heard
    assert sent.startswith(b"GET /cart HTTP/1.1\r\nHost: web.shop.svc\r\n")


def test_https_needs_no_trusted_certificate(tmp_path: Path) -> None:
    files = Authority(tmp_path).issue("server")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(files.cert, files.key)

    def handle(connection: socket.socket) -> None:
        with context.wrap_socket(connection, server_side=True) as secure:
            answering(b"HTTP/1.1 200 OK\r\n\r\n")(secure)

    with server(handle) as port:
        request = Request("/", "web.shop.svc", tls=True)
        assert dial(0, HERE, port, request, PATIENT) == Sample(0, "", 200)


def test_a_front_door_is_tried_with_tls_after_a_redirect(tmp_path: Path) -> None:
    files = Authority(tmp_path).issue("server")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(files.cert, files.key)
    names = []
    context.sni_callback = lambda _socket, name, _context: names.append(name)

    def handle(connection: socket.socket) -> None:
        with context.wrap_socket(connection, server_side=True) as secure:
            answering(b"HTTP/1.1 200 OK\r\n\r\n")(secure)

    with server(answering(b"HTTP/1.1 301 Moved\r\n\r\n")) as plain, server(handle) as secure:
        ports = Port(plain, tls=False), Port(secure, tls=True)
        caller = Caller(Door("Ingress web", HERE, ports, "shop.example.com", "/"))
        caller.connect(lambda _: True)
        assert caller.send(0) == Sample(0, "", 200)
    assert names == ["shop.example.com"] * 2


def test_a_frozen_server_accepts_connections_and_answers_no_request() -> None:
    with socket.create_server((HERE, 0)) as frozen:
        port = frozen.getsockname()[1]
        assert dial(0, HERE, port, None, PATIENT, linger=0.05) == Sample(0)
        assert dial(0, HERE, port, STRICT, 0.2).error == "no answer within 0.2 s"


def test_a_reset_by_a_proxy_counts_as_refused() -> None:
    def reset(connection: socket.socket) -> None:
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))

    with server(reset) as port:
        tried = dial(0, HERE, port, None, PATIENT, linger=PATIENT)
    assert tried == Sample(0, "connection reset by peer")


@pytest.mark.realtime
@pytest.mark.parametrize(("method", "one_in"), [(Method.PATH, 1), (Method.PROBE_PATH, 5)])
def test_hanging_tries_block_no_others_and_a_probe_path_is_requested_rarely(
    method: Method, one_in: int
) -> None:
    """The server answers nothing. One try after the other would take 40 s for as many."""
    with socket.create_server((HERE, 0), backlog=1024) as frozen:
        route = Route(method, "", HERE, frozen.getsockname()[1], STRICT)
        dialer = Dialer(route, 0, ServerClock(speed=5), run_in_background)
        run_in_background(dialer.run)
        until(lambda: sum(bool(tried.error) for tried in dialer.tries()) >= 2)
        dialer.stop()
        dialer.join()
    tries = dialer.tries()
    assert len(tries) >= 10
    assert sum(bool(tried.error) for tried in tries) == -(-len(tries) // one_in)


def test_threads_are_reused_and_end_with_the_tries() -> None:
    threads: list[Thread] = []

    def start(function: Callable[[], None]) -> None:
        threads.append(Thread(target=function, daemon=True))
        threads[-1].start()

    with server(answering(b"HTTP/1.1 200 OK\r\n\r\n")) as port:
        dialer = Dialer(Route(Method.PATH, "", HERE, port, STRICT), 0, ServerClock(speed=5), start)
        start(dialer.run)
        until(lambda: len(dialer.tries()) > 5 * len(threads))
        dialer.stop()
        until(lambda: not any(thread.is_alive() for thread in threads))


def test_no_try_is_sent_without_permission() -> None:
    asked: list[None] = []

    def is_permitted() -> bool:
        asked.append(None)
        return False

    with socket.create_server((HERE, 0)) as listening:
        route = Route(Method.PATH, "", HERE, listening.getsockname()[1], STRICT)
        dialer = Dialer(route, route.port, ServerClock(speed=10), run_in_background, is_permitted)
        dialer.controls = {"1": HERE}
        run_in_background(dialer.run)
        until(lambda: len(asked) > 10)
        dialer.stop()
        dialer.join()
        listening.setblocking(False)
        with pytest.raises(BlockingIOError):
            listening.accept()
    assert (dialer.tries(), dialer.control_tries()) == ([], [])


@pytest.mark.parametrize(("bound", "address"), [(HERE, HERE), ("::1", "::1"), (HERE, "localhost")])
def test_a_try_reaches_either_address_family_or_a_name(bound, address):
    family = socket.AF_INET6 if ":" in bound else socket.AF_INET
    try:
        listening = socket.create_server((bound, 0), family=family)
    except OSError:
        pytest.skip(f"this machine has no address {bound}")
    with listening:
        port = listening.getsockname()[1]
        assert dial(0, address, port, None, PATIENT) == Sample(0)
    assert dial(0, bound, port, None, PATIENT) == Sample(0, "connection refused", is_refused=True)


def test_the_first_failure_is_the_try_of_the_service_that_began_first():
    results = iter([Sample(-4), Sample(2e12, "fast"), Sample(1e12, "slow"), Sample(3e12, "last")])
    with server(answering(b"")) as port:
        route = Route(Method.PATH, "", HERE, port, STRICT)
        clock = ServerClock(speed=10)
        dialer = Dialer(route, port, clock, run_in_background, send=lambda _: next(results, None))
        dialer.controls = {"1": HERE}  # its tries fail, and begin earlier than those above
        run_in_background(dialer.run)
        until(lambda: len(dialer.tries()) == 4 and dialer.control_tries())
        dialer.stop()
        dialer.join()
    assert dialer.first_failure == Sample(1e12, "slow")


def test_a_port_that_is_out_of_range_does_not_wrap_around():
    with socket.create_server((HERE, 0)) as listening:
        port = 2**16 + listening.getsockname()[1]
        assert dial(0, HERE, port, None, PATIENT) == Sample(0, f"port {port} is out of range")
