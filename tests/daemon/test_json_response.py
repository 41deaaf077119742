"""A large answer of the API is sent in chunks."""

import asyncio
import sys
from urllib.request import urlopen

import msgspec
import pytest

from chaosd.daemon.json_response import WORKLOADS_PER_CHUNK, json_response
from chaosd.daemon.web import SecureHeaders, listen
from chaosd.evidence.fleet.report import Running, judge_workloads
from chaosd.http_server import HttpServer
from tests.evidence.kills import NEW, NOW


def evidence_of(workloads):
    names = (f"shop/Deployment/web-{number}" for number in range(workloads))
    return judge_workloads(Running(dict.fromkeys(names, NEW)), (), NOW)


@pytest.mark.parametrize("more", [0, 1, WORKLOADS_PER_CHUNK])
def test_the_chunks_add_up_to_the_same_json(more):
    evidence = evidence_of(WORKLOADS_PER_CHUNK + more)
    evidence = msgspec.structs.replace(evidence, unread=('a tenant wrote "workloads":[\0]',))
    server = HttpServer(SecureHeaders(json_response(evidence)), listen("127.0.0.1", 0))
    server.start()
    try:
        with urlopen(server.address, timeout=60) as answer:
            assert answer.read() == msgspec.json.encode(evidence)
            assert answer.headers["content-type"] == "application/json"
            assert answer.chunked is bool(more)
    finally:
        server.stop()


def test_the_report_is_released_if_the_client_leaves():
    async def receive():
        return {"type": "http.disconnect"}

    async def send(_):
        """uvicorn drops what is sent after a disconnect."""

    evidence = evidence_of(WORKLOADS_PER_CHUNK + 1)
    before = sys.getrefcount(evidence)
    response = json_response(evidence)
    asyncio.run(response({"type": "http"}, receive, send))
    after = sys.getrefcount(evidence)
    assert after == before
