"""Reads ask for gzip, unless the kubeconfig says not to."""

import gzip
import json
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from threading import Thread

import pytest

from chaosd.api_client.transport import ApiServer

BODY = b'{"items": []}'


@pytest.mark.parametrize("disabled", [False, True])
def test_a_read_is_compressed_unless_that_is_disabled(tmp_path: Path, disabled: bool) -> None:
    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            compresses = "gzip" in self.headers.get("Accept-Encoding", "")
            self.send_response_only(200)
            if compresses:
                self.send_header("Content-Encoding", "gzip")
            self.end_headers()
            self.wfile.write(gzip.compress(BODY) if compresses else BODY)

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        thread = Thread(target=server.handle_request, daemon=True)
        thread.start()
        cluster = {
            "server": f"http://127.0.0.1:{server.server_port}",
            "disable-compression": disabled,
        }
        kubeconfig = {
            "current-context": "test",
            "contexts": [{"name": "test", "context": {"cluster": "test"}}],
            "clusters": [{"name": "test", "cluster": cluster}],
        }
        file = tmp_path / "kubeconfig"
        file.write_text(json.dumps(kubeconfig))
        reply = ApiServer(str(file), environ={}).send("GET", "/api/v1/pods", (), {}, None, 60)
        thread.join()
    assert reply.body == BODY
    assert ("content-encoding" in reply.headers) is not disabled
