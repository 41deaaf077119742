"""Querying Prometheus over TLS, with a token and a custom CA."""

from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path

import pytest

from chaosd.calls import Answered, CallFailed, Forbidden, NotSent
from chaosd.config.model import Prometheus, TlsFiles
from chaosd.http import Client, Deadline
from chaosd.probes.ask import query
from tests.support.etcd_members.authority import Authority
from tests.victims.etcd.json_encodings import WAYS
from tests.victims.etcd.stub import Pieces, Request, Stub, http

PATIENT = 60.0
TOKEN = "eyJhbGciOiJSUzI1NiJ9.e30.c2lnbmVk"
ONE = {"status": "success", "data": {"resultType": "scalar", "result": [1.5, "60"]}}


class Signed:
    """Answers only who shows the token, as Prometheus and proxies before it do."""

    def __init__(self, token: str = TOKEN, refusal: Pieces | None = None) -> None:
        self.token = token
        self.refusal = refusal or http(b"Unauthorized\n", 401)

    def __call__(self, request: Request) -> Pieces:
        shown = request.headers.get("authorization")
        return http(ONE) if shown == f"Bearer {self.token}" else self.refusal


@pytest.fixture
def authority(tmp_path: Path) -> Authority:
    return Authority(tmp_path)


@pytest.fixture
def client() -> Iterator[Client]:
    with closing(Client()) as client:
        yield client


def asked(
    client: Client,
    stub: Stub,
    folder: Path,
    token: str | None = TOKEN,
    ca: Path | None = None,
) -> float:
    """What it tells, asked as a configuration says; without a ``token`` none is shown."""
    file = folder / "token"
    if token is not None:
        file.write_text(token)
    server = Prometheus(
        url=stub.url,
        tls=TlsFiles(str(ca)) if ca else None,
        bearer_token_file=str(file) if token is not None else "",
    )
    return query(client, server, "up", Deadline(PATIENT)).series[0].value


@pytest.mark.parametrize("end", ["", "\n", "\r\n"])
def test_a_token_is_sent_over_tls(
    client: Client, authority: Authority, tmp_path: Path, end: str
) -> None:
    """Files of Secrets may end with a line break."""
    with Stub(Signed(), tls=authority.issue("prometheus")) as stub:
        assert asked(client, stub, tmp_path, TOKEN + end, authority.ca) == 60


@pytest.mark.parametrize("text", [f"\ufeff{TOKEN}\r\n", f"\n{TOKEN} \n"])
def test_what_an_editor_adds_is_not_part_of_the_token(
    client: Client, tmp_path: Path, text: str
) -> None:
    with Stub(Signed()) as stub:
        assert asked(client, stub, tmp_path, text) == 60


def test_the_token_is_read_again_for_each_query(client: Client, tmp_path: Path) -> None:
    """Tokens of service accounts last an hour."""
    answer = Signed()
    with Stub(answer) as stub:
        asked(client, stub, tmp_path)
        answer.token = "another"
        with pytest.raises(Forbidden):
            asked(client, stub, tmp_path)
        assert asked(client, stub, tmp_path, "another") == 60
    assert len(stub.requests) == 3


def test_the_servers_certificate_is_verified(
    client: Client, authority: Authority, tmp_path: Path
) -> None:
    """By the system's CAs, or by another one, it is nobody; no token is sent to nobody."""
    other = Authority(tmp_path, "other").ca
    with Stub(Signed(), tls=authority.issue("prometheus")) as stub:
        for ca in (None, other):
            with pytest.raises(NotSent, match="its certificate is not trusted"):
                asked(client, stub, tmp_path, ca=ca)
        with pytest.raises(NotSent, match=r"can't read .*/none\.crt"):
            asked(client, stub, tmp_path, ca=tmp_path / "none.crt")
    assert stub.requests == []


@pytest.mark.parametrize("status", [401, 403])
def test_a_token_that_is_refused(client: Client, tmp_path: Path, status: int) -> None:
    """There is no value then, and a reason that names the file."""
    answer = Signed("another", http(b"Unauthorized: " + TOKEN.encode(), status))
    with Stub(answer) as stub, pytest.raises(Forbidden) as failed:
        asked(client, stub, tmp_path)
    expected = f"it answers {status}: it refuses the token in {tmp_path / 'token'}"
    assert str(failed.value).endswith(expected)
    assert TOKEN not in str(failed.value)


def test_without_a_token_it_says_what_to_write(client: Client, tmp_path: Path) -> None:
    """Where one is asked for."""
    with Stub(Signed()) as stub, pytest.raises(Answered, match=r"401: set bearerTokenFile"):
        asked(client, stub, tmp_path, None)


@pytest.mark.parametrize(
    ("content", "words"),
    [
        (None, "can't read the token from .*: No such file"),
        (b"", "must hold a token and nothing else"),
        (b"two words", "must hold a token and nothing else"),
        (b"token\nHost: elsewhere", "must hold a token and nothing else"),
        ("tökèn".encode(), "must hold a token and nothing else"),
        (b"\xff", "must hold a token and nothing else"),
    ],
)
def test_without_a_good_file_nothing_is_sent(
    client: Client, tmp_path: Path, content: bytes | None, words: str
) -> None:
    """And what is in it stands in no error."""
    file = tmp_path / "token"
    if content is not None:
        file.write_bytes(content)
    with Stub(Signed()) as stub:
        server = Prometheus(url=stub.url, bearer_token_file=str(file))
        with pytest.raises(NotSent, match=words) as failed:
            query(client, server, "up", Deadline(PATIENT))
    assert stub.requests == []
    assert not any(part in str(failed.value) for part in ("words", "Host", "kèn"))


@pytest.mark.parametrize("status", [200, 400, 500])
def test_an_echoed_token_is_redacted(client: Client, tmp_path: Path, status: int) -> None:
    """As an error of Prometheus, or as no answer of it."""
    error = {"status": "error", "errorType": TOKEN, "error": f"bad token {TOKEN}"}
    for body in (http(error, status), http(f'"{TOKEN}"'.encode(), status)):
        with Stub(body) as stub, pytest.raises(CallFailed) as failed:
            asked(client, stub, tmp_path)
        assert TOKEN not in str(failed.value)


@pytest.mark.parametrize("written", WAYS.values(), ids=WAYS.keys())
def test_a_token_is_redacted_in_any_encoding(
    client: Client, tmp_path: Path, written: Callable[[str], str]
) -> None:
    """Each server has its own way of writing JSON."""
    reported = written("no such token: s3cr3t&</>==")
    with Stub(b"") as stub:
        for body in (
            f'{{"status":"error","errorType":{reported},"error":{reported}}}',
            f'{{"status":"success","data":{{"resultType":{reported},"result":[]}}}}',
            f"<html>{reported}",
        ):
            for status in (200, 422, 500):
                stub.answer = http(body.encode(), status)
                with pytest.raises(CallFailed) as failed:
                    asked(client, stub, tmp_path, "s3cr3t&</>==")
                assert "s3cr3t" not in str(failed.value)
