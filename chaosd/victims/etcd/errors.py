"""What an error from etcd's JSON gateway means: whether the request may have taken effect."""

from contextlib import suppress

import msgspec
from msgspec import Struct

from chaosd.calls import Answered, CallFailed, Forbidden, ServerFault, Unanswered
from chaosd.http import UNREADABLE, Reply, printable_line

# https://grpc.io/docs/guides/status-codes/ as the gateway maps them to HTTP: given up on the way
# (Canceled is 499), which is not the same as refused.
_CUT_OFF = (408, 499)
_PERMISSION_DENIED = 7
_UNAUTHENTICATED = 16
# etcd's own client signs in again after these, too (client/v3/retry_interceptor.go). Some calls of
# older versions pass on the errors of server/auth/store.go as they are, with status 500.
_NEEDS_TOKEN = (
    "etcdserver: user name is empty",
    "etcdserver: revision of auth store is old",
    "auth: user name is empty",
    "auth: revision in header is old",
    "auth: invalid auth token",
)
# Plain text, from server/embed/serve.go.
_COMMON_NAME = b"CommonName of client sending a request against gateway"


class NotSignedIn(Forbidden):
    """The member doesn't know who is asking, so it did nothing."""


class _Error(Struct):
    """A gRPC status. etcd 3.4 has the text in ``error``, and a stream the status itself."""

    code: int = 0
    grpc_code: int = 0  # in streams, before etcd 3.6
    message: str = ""
    error: str | _Error = ""


def error_of(reply: Reply, where: str, token: str = "") -> CallFailed:
    """The exception for an answer that is not 200, without the ``token`` that was sent.

    Only etcd's own errors count as Answered, and only they are quoted.
    """
    if _COMMON_NAME in reply.body:
        why = "with authentication on, etcd's gateway refuses client certificates with a CommonName"
        return Forbidden(reply.status, "", f"{where}: {why}: use one without, and set auth")
    error = _Error()
    with suppress(*UNREADABLE):
        error = msgspec.json.decode(reply.body, type=_Error)
    if isinstance(error.error, _Error):
        error = error.error
    code = error.code or error.grpc_code
    message = error.message or (str(error.error) if code else "")
    if not message:
        why = f"it answers {reply.status}, not as etcd does"
        if reply.status == 404:
            why = "it has no JSON gateway (404): not etcd, or with --enable-grpc-gateway=false"
        return Unanswered(f"{where}: {why}")
    detail = f"{where}: {printable_line(message, token)}"
    if reply.status in _CUT_OFF or reply.status < 400:
        return Unanswered(f"{detail} ({reply.status})")
    if code == _UNAUTHENTICATED or message in _NEEDS_TOKEN:
        return NotSignedIn(reply.status, "", detail)
    if code == _PERMISSION_DENIED or message == "auth: permission denied":
        return Forbidden(reply.status, "", f"{detail}: the user needs the root role")
    kind = ServerFault if reply.status >= 500 else Answered
    return kind(reply.status, "", detail)
