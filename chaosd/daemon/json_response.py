"""Sends an answer of the API as JSON."""

from collections.abc import Iterator
from typing import override

from msgspec import Raw
from msgspec.json import encode
from msgspec.structs import replace
from starlette.responses import Response, StreamingResponse
from starlette.types import Receive, Scope, Send

from chaosd.evidence.fleet.report import Evidence

WORKLOADS_PER_CHUNK = 1000
_MEDIA_TYPE = "application/json"
_PLACEHOLDER = b"\0"
"""JSON escapes this byte, so no text can imitate it."""


class _UninterruptedStream(StreamingResponse):
    """Runs to its end even if the client leaves.

    A cancelled stream would keep its report in memory until the next full garbage collection.
    """

    @override
    async def __call__(self, _scope: Scope, _receive: Receive, send: Send) -> None:
        await self.stream_response(send)


def json_response(answer: object) -> Response:
    """Many workloads are sent in chunks: the JSON of 30,000 takes over 12 MiB."""
    if isinstance(answer, Evidence) and len(answer.workloads) > WORKLOADS_PER_CHUNK:
        return _UninterruptedStream(_encode_in_chunks(answer), media_type=_MEDIA_TYPE)
    return Response(encode(answer), media_type=_MEDIA_TYPE)


def _encode_in_chunks(evidence: Evidence) -> Iterator[bytes]:
    head, tail = encode(replace(evidence, workloads=[Raw(_PLACEHOLDER)])).split(_PLACEHOLDER)
    yield head
    for start in range(0, len(evidence.workloads), WORKLOADS_PER_CHUNK):
        if start:
            yield b","
        yield b",".join(map(encode, evidence.workloads[start : start + WORKLOADS_PER_CHUNK]))
    yield tail
