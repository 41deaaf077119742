"""Where the pod's token goes, on real TLS connections over loopback."""

import ssl
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from threading import Thread

import pytest

from chaosd.api_client.transport import ApiServer
from chaosd.ledger.api_reads import ApiReads
from chaosd.measure.kubernetes_api.reader import ApiReader
from chaosd.measure.kubernetes_api.stalls import Answer
from tests.support.etcd_members.authority import Authority

SERVICE = "kubernetes.default.svc"


@contextmanager
def serving(tls):
    """Yield a server's address, and the credentials that it has received."""
    received = []

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            received.append(self.headers["Authorization"])
            self.send_response_only(200)
            self.send_header("Content-Length", "0")
            self.end_headers()

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tls.cert, tls.key)
    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield f"127.0.0.1:{server.server_port}", received
        finally:
            server.shutdown()


def reader_in(folder, *, is_pod=True):
    (folder / "token").write_text("secret")
    environ = {"KUBERNETES_SERVICE_HOST": "127.0.0.1"} if is_pod else {}
    return ApiReader(ApiServer(environ=environ, service_account=folder).at, "chaosd")


def test_an_api_server_gets_the_token_and_its_refusal_counts(tmp_path):
    reader = reader_in(tmp_path)
    with serving(Authority(tmp_path).issue("server", good_for=SERVICE)) as (address, received):
        assert reader.read(ApiReads(), address) is Answer.OK
    assert received == ["Bearer secret"]
    assert reader.read(ApiReads(), address) is Answer.FAILED


@pytest.mark.parametrize(
    ("signer", "name", "is_pod"),
    [("ca", "", True), ("other", SERVICE, True), ("ca", SERVICE, False)],
    ids=["certified only for its address", "another CA", "outside a pod"],
)
def test_nobody_else_gets_the_token(tmp_path, signer, name, is_pod):
    authorities = {each: Authority(tmp_path, each) for each in ("ca", "other")}
    with serving(authorities[signer].issue("server", good_for=name)) as (address, received):
        assert reader_in(tmp_path, is_pod=is_pod).read(ApiReads(), address) is Answer.UNKNOWN
    assert received == []
