"""Signing in, against a member that may answer anything. Real members: tests/real."""

import json
from contextlib import closing
from pathlib import Path

import pytest

from chaosd.calls import CallFailed, NotSent, ServerFault, Unanswered
from chaosd.config.model import EtcdAuth, EtcdCluster
from chaosd.victims.etcd.gateway import HttpGateway
from tests.victims.etcd.stub import LEADER, Etcd, Pieces, Request, Stub, http

PASSWORD = "hunter2-secret"
TOKEN = "abcdef.17"
PATIENT = 60.0
NO_USER = http({"code": 3, "message": "etcdserver: user name is empty"}, 400)
EXPIRED = {"code": 16, "message": "etcdserver: invalid auth token"}
SIGN_IN = "/v3/auth/authenticate"
MOVE = "/v3/maintenance/transfer-leadership"


@pytest.fixture
def cluster(tmp_path: Path) -> EtcdCluster:
    (tmp_path / "password").write_text(f"{PASSWORD}\r\n")
    return EtcdCluster("main", ("http://a:1",), auth=EtcdAuth("root", str(tmp_path / "password")))


def guarded(refusal: Pieces = NO_USER, **answers: Pieces) -> Stub:
    """A member that refuses requests without the token."""
    etcd = Etcd(**{"authenticate": http({"token": TOKEN}), **answers})

    def answer(request: Request) -> Pieces:
        is_open = request.path == SIGN_IN or request.path.startswith("/health")
        return (
            etcd(request) if is_open or request.headers.get("authorization") == TOKEN else refusal
        )

    return Stub(answer)


@pytest.mark.parametrize(
    "refusal",
    [
        NO_USER,
        http({"code": 2, "message": "auth: invalid auth token"}, 500),
        http(EXPIRED, 401),
        http({"error": EXPIRED}, 401),
        http({"error": {"grpc_code": 16, "message": EXPIRED["message"]}}, 401),
        http({"code": 3, "message": "etcdserver: revision of auth store is old"}, 400),
    ],
)
def test_it_signs_in_once_and_keeps_the_token(cluster: EtcdCluster, refusal: bytes) -> None:
    with guarded(refusal) as stub, closing(HttpGateway()) as gateway:
        for _ in range(2):
            assert gateway.read_member(cluster, stub.url, PATIENT).error == ""
    [sign_in] = [request for request in stub.requests if request.path == SIGN_IN]
    assert json.loads(sign_in.body) == {"name": "root", "password": PASSWORD}


@pytest.mark.parametrize("text", ["\ufeff{}", "\ufeff{}\r\n", "{}\n\n"])
def test_line_ends_and_a_byte_order_mark_are_not_part_of_the_password(
    cluster: EtcdCluster, tmp_path: Path, text: str
) -> None:
    (tmp_path / "password").write_bytes(text.format(" sé same ").encode())
    with guarded() as stub, closing(HttpGateway()) as gateway:
        gateway.status(cluster, stub.url, PATIENT)
    [sign_in] = [request for request in stub.requests if request.path == SIGN_IN]
    assert json.loads(sign_in.body)["password"] == " sé same "


def test_a_member_without_authentication_gets_no_password(cluster: EtcdCluster) -> None:
    with Stub(Etcd()) as stub, closing(HttpGateway()) as gateway:
        gateway.read_member(cluster, stub.url, PATIENT)
    assert SIGN_IN not in [request.path for request in stub.requests]


@pytest.mark.parametrize(
    ("answer", "kind"),
    [
        (b"", Unanswered),
        (http(b"<html>Unauthorized</html>", 401), Unanswered),
        (http({"code": 2, "message": f"request timed out for {TOKEN}"}, 500), ServerFault),
        (http(EXPIRED, 401), CallFailed),
    ],
)
def test_a_move_is_repeated_only_once_and_only_after_etcd_refused_it(
    cluster: EtcdCluster, answer: bytes, kind: type[CallFailed]
) -> None:
    with guarded(**{"transfer-leadership": answer}) as stub, closing(HttpGateway()) as gateway:
        gateway.status(cluster, stub.url, PATIENT)
        stub.requests.clear()
        with pytest.raises(kind) as failure:
            gateway.move_leader(cluster, stub.url, LEADER, PATIENT)
    expected = [MOVE, SIGN_IN, MOVE] if kind is CallFailed else [MOVE]
    assert [request.path for request in stub.requests] == expected
    assert TOKEN not in str(failure.value)


@pytest.mark.parametrize(
    "answer",
    [
        http({"code": 3, "message": f"bad password {PASSWORD}"}, 400),
        http({"code": 3, "message": f"authentication failed: {PASSWORD}"}, 400),
        http({"code": 14, "message": PASSWORD}, 503),
        http({"token": f"{PASSWORD}\r\nX: y"}),
        http({"token": [PASSWORD]}),
        f"{PASSWORD}\r\n\r\n".encode(),
        b"",
    ],
)
def test_no_answer_puts_the_password_into_an_error(cluster: EtcdCluster, answer: bytes) -> None:
    fails = pytest.raises(NotSent, match="can't sign in as root")
    with guarded(authenticate=answer) as stub, closing(HttpGateway()) as gateway, fails as failure:
        gateway.move_leader(cluster, stub.url, LEADER, PATIENT)
    assert PASSWORD not in str(failure.value)
    assert [request.path for request in stub.requests] == [MOVE, SIGN_IN]


@pytest.mark.parametrize("content", [None, b"\n", b"\xff", b"x" * 70_000], ids=range(4))
def test_an_unusable_password_file_is_named(
    cluster: EtcdCluster, tmp_path: Path, content: bytes | None
) -> None:
    file = tmp_path / "password"
    file.unlink()
    if content is not None:
        file.write_bytes(content)
    fails = pytest.raises(NotSent, match=str(file))
    with guarded() as stub, closing(HttpGateway()) as gateway, fails:
        gateway.status(cluster, stub.url, PATIENT)
    assert len(stub.requests) == 1
