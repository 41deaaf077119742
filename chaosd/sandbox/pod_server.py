"""The HTTP server inside a pod: where it listens, and what it answers."""

import socket
import time
from contextlib import suppress
from datetime import datetime, timedelta
from http import HTTPStatus

lazy from h2.config import H2Configuration
lazy from h2.connection import H2Connection
lazy from h2.events import StreamEnded
lazy from h2.exceptions import H2Error

from chaosd.sandbox.annotations import seconds_of
from chaosd.sandbox.cluster import Cluster
from chaosd.sandbox.cuts import WHEN_CUT
from chaosd.sandbox.listener import IDLE_SECONDS
from chaosd.sandbox.objects import Json, annotations_of, field, is_deleting, key_of
from chaosd.sandbox.pods import UNREADY_ON_SHUTDOWN, WARM_UP
from chaosd.sandbox.witness import witness_key

_THAW_CHECK_SECONDS = 0.05
_GRPC_OK = ((":status", "200"), ("content-type", "application/grpc"), ("grpc-status", "0"))


def http_port(pod: Json) -> int | None:
    """The first port named `http` or `grpc` of its first container."""
    ports = [port for first in pod["spec"]["containers"][:1] for port in first.get("ports") or ()]
    named = (port for name in ("http", "grpc") for port in ports if port.get("name") == name)
    return next((port["containerPort"] for port in named), None)


def serve_request(
    cluster: Cluster, pod: Json, started: datetime, connection: socket.socket
) -> None:
    """Answer one request to a pod whose server has run since `started`."""
    data = connection.recv(65_536)
    request = data.decode("latin-1").split()
    if len(request) < 2 or not _wait_for_thaw(cluster, pod):
        return
    if request[0] == "PRI":  # the preface of HTTP/2
        _answer_call(connection, data)
        return
    current = cluster.get("pods", *key_of(pod)) or pod
    if request[1] == "/metrics" and (witness := cluster.witnesses.get(witness_key(current))):
        _send_metrics(connection, witness.render(current))
        return
    status = _status(current, request[1], (cluster.now() - started).total_seconds())
    if not _call_dependency(cluster, current):
        status = HTTPStatus.SERVICE_UNAVAILABLE
    head = f"HTTP/1.1 {status.value} {status.phrase}\r\nContent-Length: 3\r\nConnection: close"
    body = "hi" if status is HTTPStatus.OK else "no"
    connection.sendall(f"{head}\r\n\r\n{body}\n".encode())


def _answer_call(connection: socket.socket, data: bytes) -> None:
    """Answer each gRPC call with OK. An idle channel gets a GOAWAY."""
    server = H2Connection(H2Configuration(client_side=False))
    server.initiate_connection()
    with suppress(H2Error):
        while data:
            for event in server.receive_data(data):
                if isinstance(event, StreamEnded):
                    server.send_headers(event.stream_id, _GRPC_OK, end_stream=True)
            connection.sendall(server.data_to_send())
            try:
                data = connection.recv(65_536)
            except TimeoutError:
                server.close_connection()
                connection.sendall(server.data_to_send())
                return


def _send_metrics(connection: socket.socket, page: str | None) -> None:
    if page is not None:
        body = page.encode()
        head = f"HTTP/1.1 200 OK\r\nContent-Length: {len(body)}\r\nConnection: close\r\n\r\n"
        connection.sendall(head.encode() + body)


def _wait_for_thaw(cluster: Cluster, pod: Json) -> bool:
    """Wait while the server is frozen. False if it is killed, or the client has given up by now."""
    current = cluster.get("pods", *key_of(pod)) or pod
    freeze = cluster.freezer.holding(current, cluster.now(), pod["spec"]["containers"][0]["name"])
    if freeze is None:
        return True
    # On a clock that runs fast, a late thaw would still come before the client's real timeout.
    too_late = cluster.now() + timedelta(seconds=IDLE_SECONDS)
    deadline = time.monotonic() + IDLE_SECONDS
    while (left := deadline - time.monotonic()) > 0:
        now = cluster.now()
        if not freeze.holds(min(now, too_late)):
            return freeze.ended_by != "containerEnded"
        time.sleep(_THAW_CHECK_SECONDS if now < too_late else left)
    return False


def _call_dependency(cluster: Cluster, pod: Json) -> bool:
    """Whether the server gets what it needs. It may wait for the end of a cut."""
    cuts = [cut for cut in list(cluster.cuts.values()) if cut.pod == key_of(pod) and cut.is_used]
    if not cuts:
        return True
    behaviour = annotations_of(pod).get(WHEN_CUT)
    while behaviour == "hangs" and cuts[-1].holds(cluster.now()):
        time.sleep(_THAW_CHECK_SECONDS)
    return behaviour != "stays-broken" and not cuts[-1].holds(cluster.now())


def _status(pod: Json, path: str, age: float) -> HTTPStatus:
    container = pod["spec"]["containers"][0]
    readiness = _probed_path(container, "readinessProbe")
    if path == readiness:
        fails = is_deleting(pod) and annotations_of(pod).get(UNREADY_ON_SHUTDOWN) == "true"
    elif path == _probed_path(container, "livenessProbe"):
        fails = False
    else:
        fails = age < (seconds_of(pod, WARM_UP) or 0)
    return HTTPStatus.SERVICE_UNAVAILABLE if fails else HTTPStatus.OK


def _probed_path(container: Json, probe: str) -> str | None:
    request = field(container, f"{probe}.httpGet")
    return None if request is None else str(request.get("path", "/"))
