"""One request over real sockets: bounded in time and size, sent once, and no surprises."""

import itertools
import socket
import ssl
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pytest

from chaosd.calls import CallFailed, NotSent, Unanswered
from chaosd.cleartext import is_private
from chaosd.config.model import TlsFiles
from chaosd.http import MAX_BODY_BYTES, Client, Deadline, url_origin
from tests.support.etcd_members.authority import Authority, Tls
from tests.support.waiting import until
from tests.victims.etcd.stub import BRIEF, Pieces, Request, Stub, http

NO_TLS = TlsFiles()
PATIENT = 60.0


@pytest.fixture
def client() -> Iterator[Client]:
    with closing(Client()) as client:
        yield client


def get(client: Client, url: str, timeout: float = PATIENT, tls: TlsFiles = NO_TLS) -> bytes:
    return client.send(tls, f"{url}/health", None, Deadline(timeout)).body


def files(tls: Tls, server_name: str = "") -> TlsFiles:
    return TlsFiles(str(tls.ca), str(tls.cert), str(tls.key), server_name)


def forever(stub: Stub, first: bytes, again: bytes) -> Iterator[bytes]:
    """``first``, and then a little more every now and then, without an end."""
    yield first
    while not stub.stopping.wait(0.05):
        yield again


def test_the_method_and_the_host_are_sent_as_asked() -> None:
    """POST with a body, GET without; the host as it was asked, without anything secret."""
    with Stub(http(b"abc", 418)) as stub, closing(Client()) as client:
        reply = client.send(NO_TLS, f"{stub.url}/a?b=c", b"{}", Deadline(PATIENT))
        client.send(NO_TLS, stub.url.replace("//", "//me:secret@"), None, Deadline(PATIENT))
    assert (reply.status, reply.body) == (418, b"abc")
    posted, got = stub.requests
    assert (posted.method, posted.path, posted.body) == ("POST", "/a?b=c", b"{}")
    assert (got.method, got.path) == ("GET", "/")
    assert posted.headers["host"] == got.headers["host"] == f"127.0.0.1:{stub.port}"
    assert "authorization" not in got.headers


@pytest.mark.realtime
@pytest.mark.parametrize(
    ("first", "again"),
    [
        (b"", b""),
        (b"HTTP/1.1 200 OK\r\n", b"X: y\r\n"),
        (b"HTTP/1.1 200 OK\r\nContent-Length: 900000\r\n\r\n", b" "),
        (b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n", b"1\r\n \r\n"),
        (b"HTTP/1.1 100 Continue\r\n\r\n", b"HTTP/1.1 100 Continue\r\n\r\n"),
    ],
    ids=["silence", "headers", "body", "chunks", "interim"],
)
def test_a_trickling_response_times_out(client: Client, first: bytes, again: bytes) -> None:
    """The deadline is for all of it: this server would go on forever."""
    with (
        Stub(lambda _: forever(stub, first, again)) as stub,
        pytest.raises(Unanswered, match=f"{stub.url}: no complete answer in time"),
    ):
        get(client, stub.url, BRIEF)


@pytest.mark.realtime
def test_a_stalled_tls_handshake_times_out(tmp_path: Path) -> None:
    """A frozen process: the kernel connects for it."""
    tls = Authority(tmp_path).issue("client")
    with socket.create_server(("127.0.0.1", 0)) as frozen, closing(Client()) as client:
        port = frozen.getsockname()[1]
        with pytest.raises(NotSent, match="no connection in time"):
            get(client, f"https://127.0.0.1:{port}", 0.3, files(tls))
        with pytest.raises(Unanswered, match="in time"):
            get(client, f"http://127.0.0.1:{port}", BRIEF)


def test_a_deadline_that_has_passed_sends_nothing(client: Client) -> None:
    """Also over a connection that is there."""
    with Stub(http()) as stub:
        with pytest.raises(NotSent):
            get(client, stub.url, 0.0)
        get(client, stub.url)
        with pytest.raises(CallFailed):
            get(client, stub.url, 0.0)
    assert len(stub.requests) == 1


@pytest.mark.parametrize("told", [True, False])
def test_a_huge_answer_is_not_read(client: Client, told: bool) -> None:
    """Whether its length is told or not; one of the size that is allowed is read."""
    head = b"HTTP/1.1 200 OK\r\n" + (b"Content-Length: 99999999999\r\n" if told else b"")

    def huge(request: Request) -> Iterator[bytes]:
        yield head + b"\r\n"
        yield from itertools.repeat(b"x" * 65_536)

    with Stub(huge) as stub:
        with pytest.raises(Unanswered, match=f"more than {MAX_BODY_BYTES} bytes"):
            get(client, stub.url)
        stub.answer = http(b"x" * MAX_BODY_BYTES)
        assert len(get(client, stub.url)) == MAX_BODY_BYTES


def test_a_redirect_is_returned_and_not_followed(client: Client) -> None:
    """Nobody is sent elsewhere."""
    with Stub(http(b"", 301, Location="/other")) as stub:
        get(client, stub.url)
        assert [request.path for request in stub.requests] == ["/health"]


@pytest.mark.parametrize(
    "answer",
    [
        b"SSH-2.0-OpenSSH_9.6\r\n",
        b"HTTP/1.1 two hundred OK\r\n\r\n",
        b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n",
        b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nabc",
        b"HTTP/1.1 200 OK\r\nX: " + b"x" * 200_000 + b"\r\n\r\n",
        b"\x15\x03\x01\x00\x02\x02\x16",
        b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
    ],
)
def test_a_non_http_response_is_reported(client: Client, answer: bytes) -> None:
    """Other protocols, and answers that break off."""
    with Stub([answer, b""]) as stub, pytest.raises(Unanswered, match=stub.url):
        get(client, stub.url)


def test_a_refused_connection_is_reported(client: Client) -> None:
    """In the system's words, and as not sent."""
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        url = f"http://127.0.0.1:{taken.getsockname()[1]}"
        with pytest.raises(NotSent, match=f"{url}: Connection refused"):
            get(client, url)
    with pytest.raises(NotSent, match=r"http://no-such-host.invalid: "):
        get(client, "http://no-such-host.invalid")


@pytest.mark.parametrize(
    "url",
    [
        "",
        "member-0:2379",
        "ftp://127.0.0.1",
        "unix:///run/etcd.sock",
        "http://",
        "http://h:port",
        "http://[::1",
        "http://h:99999",
        "http://h\x00ost",
        "http://ex ample",
        "http://é.invalid:1",
        "http://h/é",
        f"http://{'a' * 70}.invalid",
        "http://a..b",
        "https://.:1",
    ],
)
def test_an_invalid_address_is_reported(client: Client, url: str) -> None:
    """Nothing is sent, and nothing else is raised."""
    with pytest.raises(NotSent):
        get(client, url)


def test_a_printed_url_contains_no_secret() -> None:
    """No user, no password, no path; brackets stay."""
    assert url_origin("https://me:secret@host:1/path?token=x#y") == "https://host:1"
    assert url_origin("http://[::1]:2379/x") == "http://[::1]:2379"


def test_an_abandoned_connection_is_not_reused(client: Client) -> None:
    """A member that was restarted: the next request finds it."""
    with Stub([http(), b""]) as stub:
        for _ in range(3):
            get(client, stub.url)
            until(lambda: stub.hung_up == stub.connections)
    assert [request.connection for request in stub.requests] == [1, 2, 3]


def test_threads_share_a_client() -> None:
    """Each gets the answer to its own request."""

    def echo(request: Request) -> Pieces:
        return http(request.path.encode())

    wrong: list[bytes] = []

    def many(client: Client, number: int) -> None:
        for turn in range(20):
            path = f"/{number}/{turn}"
            reply = client.send(NO_TLS, f"{stub.url}{path}", None, Deadline(PATIENT))
            if reply.body != path.encode():
                wrong.append(reply.body)

    with Stub(echo) as stub, closing(Client()) as client:
        threads = [threading.Thread(target=many, args=(client, number)) for number in range(6)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
    assert wrong == []
    assert len(stub.requests) == 120
    assert stub.connections <= 6


def test_ipv6_addresses_work(client: Client) -> None:
    """The host keeps its brackets in the request."""
    with socket.create_server(("::1", 0), family=socket.AF_INET6) as server:
        seen: list[bytes] = []

        def serve() -> None:
            connection, _ = server.accept()
            with connection:
                seen.append(connection.recv(65_536))
                connection.sendall(http(b"there"))

        thread = threading.Thread(target=serve)
        thread.start()
        port = server.getsockname()[1]
        assert get(client, f"http://[::1]:{port}") == b"there"
        thread.join()
    assert f"Host: [::1]:{port}".encode() in seen[0]


# ---- TLS


@pytest.fixture
def authority(tmp_path: Path) -> Authority:
    return Authority(tmp_path)


def test_the_client_sends_its_certificate_and_verifies_the_servers(
    authority: Authority, client: Client
) -> None:
    """With the right files it works; each wrong one is told."""
    server, own = authority.issue("server"), authority.issue("client")
    foreign = Authority(own.ca.parent, "foreign").issue("stranger")
    with Stub(http(b"in"), tls=server, clients_of=own) as stub:
        assert get(client, stub.url, tls=files(own)) == b"in"
        with pytest.raises(NotSent, match=f"{stub.url}: its certificate is not trusted: "):
            get(client, stub.url, tls=files(foreign))
        with pytest.raises(NotSent, match="its certificate is not trusted"):
            get(client, stub.url)
        with pytest.raises(Unanswered, match=r"it refuses our certificate: .*unknown ca"):
            get(client, stub.url, tls=TlsFiles(str(own.ca), str(foreign.cert), str(foreign.key)))
        with pytest.raises(Unanswered, match=r"it refuses our certificate: .*required"):
            get(client, stub.url, tls=TlsFiles(str(own.ca)))


def test_a_refusal_is_named_if_the_server_hangs_up_during_the_request(
    authority: Authority, client: Client
) -> None:
    """With TLS 1.3, the client is already writing when the server checks its certificate."""
    server = authority.issue("server")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(server.cert, server.key)
    context.verify_mode = ssl.CERT_REQUIRED
    more_than_buffers_hold = bytes(32 << 20)
    with (
        context.wrap_socket(socket.create_server(("127.0.0.1", 0)), server_side=True) as listener,
        ThreadPoolExecutor() as threads,
    ):
        listener.settimeout(PATIENT)
        listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)  # the alert leaves at once
        threads.submit(listener.accept)
        url = f"https://127.0.0.1:{listener.getsockname()[1]}"
        with pytest.raises(Unanswered, match=r"it refuses our certificate: .*required"):
            client.send(TlsFiles(str(server.ca)), url, more_than_buffers_hold, Deadline(PATIENT))


def test_the_host_name_is_verified_and_can_be_overridden(
    authority: Authority, client: Client
) -> None:
    """The certificates are for localhost and 127.0.0.1."""
    own = authority.issue("client")
    with Stub(http(b"in"), tls=authority.issue("server")) as stub:
        assert get(client, stub.url, tls=files(own, "localhost")) == b"in"
        with pytest.raises(NotSent, match=r"not valid for 'example.com'"):
            get(client, stub.url, tls=files(own, "example.com"))
        with pytest.raises(NotSent):
            get(client, stub.url, tls=files(own, ".bad name"))


def test_an_expired_server_is_refused(authority: Authority, client: Client) -> None:
    """However trusted its authority is."""
    own = files(authority.issue("client"))
    with (
        Stub(http(), tls=authority.issue("server", expired=True)) as stub,
        pytest.raises(NotSent, match="not trusted: certificate has expired"),
    ):
        get(client, stub.url, tls=own)


def test_a_rotated_certificate_is_used_from_the_next_request_on(
    authority: Authority, client: Client
) -> None:
    """Connections with the one before are given up, but for those in use."""
    own = authority.issue("client")
    go_on = threading.Event()

    def slow(request: Request) -> Pieces:
        if request.connection == 1:
            go_on.wait(PATIENT)
        return http(b"in")

    def asked(into: list[bytes]) -> Callable[[], None]:
        return lambda: into.append(get(client, stub.url, tls=files(own)))

    with Stub(slow, tls=authority.issue("server"), clients_of=own) as stub:
        answers: list[bytes] = []
        before = threading.Thread(target=asked(answers))
        before.start()
        while not stub.requests:
            before.join(0.01)
        authority.issue("client")
        assert get(client, stub.url, tls=files(own)) == b"in"
        go_on.set()
        before.join()
        assert get(client, stub.url, tls=files(own)) == b"in"
    assert answers == [b"in"]
    assert [request.connection for request in stub.requests] == [1, 2, 2]


@pytest.mark.parametrize(
    ("host", "address", "is_allowed"),
    [
        ("localhost", "::1", True),
        ("prometheus.monitoring", "10.96.0.7", True),
        ("prometheus.monitoring", "100.64.0.7", True),
        ("prometheus.monitoring", "34.118.225.7", True),
        ("prometheus.monitoring", "fd00::7", True),
        ("prometheus.monitoring.svc", "11.0.0.7", True),
        ("prometheus.monitoring.svc.cluster.local.", "11.0.0.7", True),
        ("prometheus.svc.example.com", "11.0.0.7", False),
        ("example.com", "::ffff:11.0.0.7", False),
        ("example.com", "example.com", False),
    ],
)
def test_which_addresses_are_private(host: str, address: str, is_allowed: bool) -> None:
    assert is_private(host, address) is is_allowed


def test_no_credential_goes_over_http_to_a_public_address() -> None:
    """Nor on a connection that is open already."""
    with Stub(http(b"ok")) as stub, closing(Client(lambda *_: False)) as client:
        assert get(client, stub.url) == b"ok"
        with pytest.raises(NotSent, match=r"ends in \.svc, or use https"):
            client.send(None, stub.url, None, Deadline(PATIENT), "Bearer secret")
        with pytest.raises(NotSent, match="use https"):
            client.send(None, stub.url, b"secret", Deadline(PATIENT), has_secret=True)
    assert len(stub.requests) == 1
