"""Turn the API server's error responses into exceptions."""

import re
from typing import override

import msgspec
from msgspec import Struct

from chaosd.calls import (
    Answered,
    Conflict,
    Expired,
    Forbidden,
    Invalid,
    NotFound,
    ServerFault,
    TooManyRequests,
)
from chaosd.http import UNREADABLE, Reply, printable_line

_BY_STATUS: dict[int, type[Answered]] = {
    400: Invalid,
    401: Forbidden,
    403: Forbidden,
    404: NotFound,
    409: Conflict,
    410: Expired,
    413: Invalid,
    415: Invalid,
    422: Invalid,
    429: TooManyRequests,
}
_OBJECT_STATUSES = frozenset({404, 409, 410})


class _Cause(Struct):
    reason: str = ""
    message: str = ""
    field: str = ""

    @override
    def __str__(self) -> str:
        return ": ".join(part for part in (self.reason, self.field, self.message) if part)


class _Details(Struct):
    causes: list[_Cause] | None = None


class _Status(Struct):
    """meta/v1 Status, as far as it is needed."""

    kind: str
    code: int = 0
    message: str = ""
    reason: str = ""
    details: _Details | None = None


error_decoder = msgspec.json.Decoder(_Status)


def error_of(reply: Reply) -> Answered:
    """Build the exception for a response that is not 2xx.

    If the body is not a Kubernetes Status, a gateway wrote it. A gateway's 404 doesn't mean that a
    victim is gone, so it never becomes NotFound, Conflict or Expired.
    """
    try:
        status = error_decoder.decode(reply.body)
    except UNREADABLE:
        status = _Status(
            kind="", message=printable_line(reply.body[:1000].decode(errors="replace"))
        )
    causes = (status.details or _Details()).causes or []
    retry_after = reply.headers.get("retry-after", "")
    error_class = _BY_STATUS.get(reply.status, ServerFault if reply.status >= 500 else Answered)
    if reply.status in _OBJECT_STATUSES and status.kind != "Status":
        error_class = Answered
    return error_class(
        reply.status,
        reason=status.reason,
        message=status.message,
        causes=tuple(map(str, causes)),
        retry_after=float(retry_after) if re.fullmatch("[0-9]+", retry_after) else None,
        fields=tuple(cause.field for cause in causes if cause.field),
    )
