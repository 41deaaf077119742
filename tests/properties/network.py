"""Simulated sockets to the pods of a case, and a log of what each call really met."""

import errno
import os
from functools import cache
from itertools import count
from random import Random
from typing import NamedTuple, Self

from hpack import Encoder
from hyperframe.frame import HeadersFrame, SettingsFrame

from tests.properties.cases import PORTS, READY_PATH, Noise
from tests.properties.virtual_time import VirtualTime
from tests.properties.world import REPLICAS, SUCCESSOR, VICTIM, World

SERVICE_IP = "127.80.1.1"
OWN_PATH = "/ping"
"""A path that a proxy or a helper answers by itself."""
_ERRNOS = {"refused": errno.ECONNREFUSED, "reset": errno.ECONNRESET, "timeout": errno.ETIMEDOUT}
_ENVOY_MARK = "x-envoy-upstream-service-time"


def address_of(pod: int) -> str:
    return f"127.80.0.{pod + 1}"


class Answer(NamedTuple):
    """An HTTP status, or the name of a socket's error."""

    status: int | str = 200
    body: str = ""
    has_mark: bool = False
    closes: bool = False
    says_unready: bool = False
    """Whether it is a stopping application's own 503 on its readiness path."""

    @property
    def is_error(self) -> bool:
        return isinstance(self.status, str) or self.status >= 500


_ENVOY_ERROR = Answer(503, "upstream connect error or disconnect/reset before headers")
_WITHOUT_UPSTREAM = {
    "nginx": Answer(502, "<title>502 Bad Gateway</title>"),
    "envoy": _ENVOY_ERROR,
    "haproxy": Answer(503, "No server is available to handle this request."),
    "httpd": Answer(503, "<title>We will be right back</title>", closes=True),
    "istio-proxy": _ENVOY_ERROR,
    "linkerd-proxy": Answer(502),
    "ambient": Answer("reset"),
    None: Answer("reset"),
}


class Call(NamedTuple):
    """One of chaosd's calls, in the ``view`` ``service``, ``kept`` (a reused socket) or ``pod``."""

    at: float
    view: str
    answer: Answer


class Network:
    """Answers as the programs in the pods would."""

    def __init__(self, world: World, time: VirtualTime) -> None:
        self.world = world
        self.time = time
        self.calls: list[Call] = []
        self._dice = Random(world.case.noise.seed) if world.case.noise else None
        noise = world.case.noise or Noise(0)
        self._first_answers = {
            (SUCCESSOR, "pod"): noise.at_new_pod,
            (VICTIM, "kept"): noise.on_kept,
        }

    def connect(self, address: str, port: int, timeout: float) -> _Socket:
        return _Socket(self, address, port)

    def start_tls(self, connection: _Socket, host: str, protocol: str) -> _Socket:
        return connection

    def route(self) -> int:
        """Choose the pod for a connection to the Service. With noise, that is random too."""
        turn = self._dice.randrange(REPLICAS) if self._dice else None
        return self.world.route(self.time.now, turn)

    def add_noise(self, answer: Answer, pod: int, view: str) -> Answer:
        noise = self.world.case.noise
        if noise is None or answer.is_error:
            return answer
        if status := self._first_answers.pop((pod, view), None):
            return Answer(status)
        dice = self._dice.random()
        if dice < noise.errors:
            return Answer(500)
        return Answer("hangs") if dice < noise.errors + noise.hangs else answer

    def answer(self, number: int, part: str, path: str) -> Answer:
        """Answer a request that arrives at one part of a pod."""
        pod = self.world.case.pod
        answer = self._ask(number, part, path)
        if answer is None:
            return _WITHOUT_UPSTREAM[pod.mesh]
        return answer._replace(has_mark=True) if pod.mesh == "istio-proxy" else answer

    def _ask(self, number: int, part: str, path: str) -> Answer | None:
        pod, now = self.world.case.pod, self.time.now
        if (state := self.world.state_of(number, part, now)) != "up":
            return Answer("timeout") if state == "frozen" else None
        if part == "app":
            is_unready = pod.fails_readiness_in_stop and self.world.is_stopping(number, now)
            return Answer(503, says_unready=True) if is_unready and path == READY_PATH else Answer()
        if part == "helper" or path == OWN_PATH:
            return Answer()
        if path == READY_PATH and pod.proxy_route != "passes":
            return Answer(403 if pod.proxy_route == "denies" else 200)
        if answer := self._ask(number, "app", path):
            return answer._replace(has_mark=pod.proxy == "envoy")
        return _WITHOUT_UPSTREAM[pod.proxy]


class _Socket:
    """As much of a socket as a client needs. A timeout comes at once."""

    def __init__(self, network: Network, address: str, port: int) -> None:
        self._network = network
        self._world = network.world
        self._unread = b""
        self._is_http2 = self._hangs = False
        self._streams = count(1, 2)
        self._injected: int | str | None = None
        case, now = self._world.case, network.time.now
        if address == SERVICE_IP:
            self._view, self._pod, self._part = "service", network.route(), case.pod.listener
            self._injected = case.at_service.error if case.at_service.covers(now) else None
        else:
            self._view, self._pod = "pod", int(address.rpartition(".")[2]) - 1
            self._part = next((part for part in PORTS if PORTS[part] == port), "app")
        is_closed = self._world.state_of(self._pod, self._part, now) == "down"
        if isinstance(self._injected, str):
            self._note(Answer(self._injected))
        elif is_closed and not (case.pod.mesh and self._pod in self._world.list_pods(now)):
            self._note(Answer("refused"))

    def sendall(self, data: bytes) -> None:
        if self._is_http2 and data[3] != HeadersFrame.type:
            return
        self._is_http2 |= data.startswith(b"PRI")
        path = "*" if self._is_http2 else data.split()[1].decode()
        answer = self._network.answer(self._pod, self._part, path)
        answer = self._network.add_noise(answer, self._pod, self._view)
        if self._pod not in self._world.list_pods(self._network.time.now):
            answer = Answer("reset")
        elif self._view == "kept" and self._world.case.lingers and answer.status == "reset":
            answer = Answer(503)
        elif self._injected and not answer.is_error:
            answer = Answer(self._injected)
        self._note(answer)
        self._unread = _as_grpc(answer, next(self._streams)) if self._is_http2 else _as_http(answer)
        self._view = "kept"
        self._hangs = answer.status == "hangs"

    def _note(self, answer: Answer) -> None:
        self._network.calls.append(Call(self._network.time.now, self._view, answer))
        if number := _ERRNOS.get(answer.status):
            raise OSError(number, os.strerror(number))

    def recv(self, size: int) -> bytes:
        if self._hangs:
            if self._network.time.may_sleep:
                self._network.time.sleep(2.0)
            raise TimeoutError
        if self._is_http2 and not self._unread:  # an idle channel
            self._network.time.sleep(1.0)
            raise TimeoutError
        data, self._unread = self._unread[:size], self._unread[size:]
        return data

    def __enter__(self) -> Self:
        return self

    def _ignore(self, *_: object) -> None:
        pass

    settimeout = setsockopt = close = __exit__ = _ignore


@cache
def _as_http(answer: Answer) -> bytes:
    lines = [f"HTTP/1.1 {answer.status} X", f"Content-Length: {len(answer.body)}"]
    lines += [f"{_ENVOY_MARK}: 1"] * answer.has_mark + ["Connection: close"] * answer.closes
    return "\r\n".join((*lines, "", answer.body)).encode()


@cache
def _as_grpc(answer: Answer, stream: int) -> bytes:
    headers = [(":status", "200"), ("grpc-status", "14" if answer.is_error else "0")]
    headers += [(_ENVOY_MARK, "1")] * answer.has_mark
    frame = HeadersFrame(stream, Encoder().encode(headers), flags=("END_HEADERS", "END_STREAM"))
    return SettingsFrame().serialize() + frame.serialize()
