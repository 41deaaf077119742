"""The sandbox over HTTP: a server around `Api.handle`, a controller thread, and their clock."""

import socket
import threading
import time
from collections.abc import Callable
from contextlib import closing, suppress
from datetime import UTC, datetime, timedelta
from functools import partial
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from typing import Any, Self, override

import msgspec
from starlette.applications import Starlette
from starlette.concurrency import run_in_threadpool
from starlette.requests import Request as HttpRequest
from starlette.responses import Response as HttpResponse
from starlette.responses import StreamingResponse
from starlette.routing import Route

from chaosd.http_server import HttpServer
from chaosd.sandbox.annotations import seconds_of
from chaosd.sandbox.api import Api
from chaosd.sandbox.cluster import Change, Cluster
from chaosd.sandbox.connections import Connections
from chaosd.sandbox.control import CONTROL_PATH
from chaosd.sandbox.controllers import Controllers
from chaosd.sandbox.faults import ConnectionLost
from chaosd.sandbox.kube_proxy import KubeProxy
from chaosd.sandbox.listener import Address, Listener
from chaosd.sandbox.objects import Json, field, find_condition, is_loopback, is_ready
from chaosd.sandbox.pod_server import http_port, serve_request
from chaosd.sandbox.pods import LISTEN_AFTER, Kubelet, Timings
from chaosd.sandbox.requests import Request
from chaosd.sandbox.services import SERVICES


class AcceleratedClock:
    """A clock that starts at `start` (None: now) and runs `speed` times as fast as real time.

    Several parts (cluster, daemon) that share one instance share one time.
    """

    def __init__(self, start: datetime | None = None, speed: float = 1.0) -> None:
        self.start = (start or datetime.now(UTC)).astimezone(UTC)
        self.speed = speed
        self._origin = time.monotonic()

    def now(self) -> datetime:
        """The accelerated time."""
        return self.start + timedelta(seconds=self.elapsed() * self.speed)

    def elapsed(self) -> float:
        """Real seconds since the start."""
        return time.monotonic() - self._origin


class HttpPods(Kubelet):
    """A kubelet whose pods answer HTTP at their own addresses, if a container has a port `http`,
    and the kube-proxy that leads to them."""

    def __init__(self, cluster: Cluster, timings: Timings) -> None:
        super().__init__(cluster, timings)
        self._listeners: dict[Address, Listener] = {}
        self._listens_at: dict[str, datetime] = {}
        """When the server of each running pod begins to listen, by the pod's UID."""
        self._proxy = KubeProxy(cluster, timings.proxy, self._listeners)

    @override
    def observe(self, change: Change) -> None:
        """Also closes the ports of Services that are gone."""
        super().observe(change)
        if change.resource == SERVICES and change.new is None:
            self._proxy.forget(change.key)

    @override
    def route(self, service: Json, now: datetime) -> datetime | None:
        """Route connections as kube-proxy does."""
        return self._proxy.sync(service, now)

    @override
    def ready(self, pod: Json) -> bool:
        """Starts the server of a pod that has none yet."""
        now = self._cluster.now()
        delay = timedelta(seconds=seconds_of(pod, LISTEN_AFTER) or 0)
        # A pod that was Ready before this kubelet came has been up since then.
        ready_since = is_ready(pod) and find_condition(pod, "Ready").get("lastTransitionTime")
        up_since = datetime.fromisoformat(ready_since) if ready_since else now
        start = self._listens_at.setdefault(pod["metadata"]["uid"], up_since + delay)
        address = self._server_address(pod)
        if address is not None and address not in self._listeners and start <= now:
            serve = partial(serve_request, self._cluster, pod, start)
            with suppress(OSError):  # see Listener: then nobody listens there
                self._listeners[address] = Listener(address, serve)
            self._proxy.update_ports()
        return super().ready(pod)

    @override
    def run(self, pod: Json, node: Json, now: datetime) -> datetime | None:
        """Also comes back when a server that is slow to start begins to listen."""
        due = super().run(pod, node, now)
        start = self._listens_at.get(pod["metadata"]["uid"], now)
        return min(start, due or start) if start > now else due

    @override
    def kill(self, pod: Json) -> None:
        """From now on its server refuses connections."""
        self._listens_at.pop(pod["metadata"]["uid"], None)
        address = self._server_address(pod)
        if address is not None and address in self._listeners:
            self._listeners.pop(address).close()
            self._proxy.update_ports()

    @override
    def close(self) -> None:
        """End all servers."""
        while self._listeners:
            self._listeners.popitem()[1].close()
        self._proxy.update_ports()

    def _server_address(self, pod: Json) -> Address | None:
        port = http_port(pod)
        return None if port is None else (self.address(pod), port)


def proxy(cluster: Cluster, http: HttpRequest) -> HttpResponse:
    """Pass a request for a Service on to its cluster IP, at its first port."""
    key = http.path_params["ns"], http.path_params["name"]
    spec = field(cluster.get(SERVICES, *key), "spec") or {}
    if not is_loopback(spec.get("clusterIP", "")) or not spec.get("ports"):
        return HttpResponse(f"no Service {'/'.join(key)} has a cluster IP and a port\n", 503)
    address = spec["clusterIP"], spec["ports"][0]["port"]
    try:
        with closing(HTTPConnection(*address, timeout=5)) as connection:
            connection.request("GET", "/")
            response = connection.getresponse()
            return HttpResponse(response.read(), response.status)
    except ConnectionRefusedError:
        return HttpResponse(f"no pod of Service {'/'.join(key)} takes requests\n", 503)
    except OSError, HTTPException:
        return HttpResponse(f"a pod of Service {'/'.join(key)} didn't answer\n", 502)


METHODS = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE"]
STEP_SECONDS = 0.01
"""Real seconds between two steps of the controllers."""


class SandboxServer:
    """Serves a cluster on loopback until `stop` or the end of the `with` block.

    Without `controllers`, nothing happens by itself. `port` 0 picks a free port. `speed` is the
    speed of the cluster's clock, for faults that delay. `http` is passed on to uvicorn. Raises
    OSError if the port is taken.
    """

    def __init__(
        self,
        cluster: Cluster,
        port: int = 0,
        *,
        speed: float = 1.0,
        api: Api | None = None,
        controllers: Callable[[Cluster], Controllers] | None = Controllers,
        **http: Any,
    ) -> None:
        self.cluster = cluster
        self._speed = speed
        self._ended = threading.Event()
        self._connections = Connections()
        self.api = api or Api(cluster, sleep=self._sleep)
        pods = Route("/api/v1/namespaces/{ns}/services/{name}/proxy", partial(proxy, cluster))
        self._http = HttpServer(
            Starlette(routes=[pods, Route("/{path:path}", self._endpoint, methods=METHODS)]),
            [socket.create_server(("127.0.0.1", port), backlog=512)],
            timeout_graceful_shutdown=2,
            # An API server keeps idle connections; one that closes first breaks the next POST.
            timeout_keep_alive=3600,
            http=self._connections.protocol(),
            **http,
        )
        self.url = self._http.address
        """`http://127.0.0.1:PORT`, or `https` with a certificate."""
        self._controllers = controllers(cluster) if controllers else None
        self._ticking = threading.Thread(target=self._tick, daemon=True)

    def kubeconfig(self, path: Path, *, namespace: str = "default") -> Path:
        """Write a kubeconfig without credentials for this server, and return its path."""
        name = "chaosd-sandbox"
        context = {"cluster": name, "user": name, "namespace": namespace}
        content = {
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{"name": name, "cluster": {"server": self.url}}],
            "users": [{"name": name, "user": {}}],
            "contexts": [{"name": name, "context": context}],
            "current-context": name,
        }
        path.touch(0o600)
        path.write_bytes(msgspec.json.format(msgspec.json.encode(content), indent=2) + b"\n")
        return path

    def start(self) -> Self:
        """Start serving."""
        self._http.start()
        self._ticking.start()
        return self

    def stop(self) -> None:
        """End every delay, connection and thread."""
        self._ended.set()
        self._http.stop(60)
        if self._ticking.ident is not None:
            self._ticking.join()

    def __enter__(self) -> Self:
        return self.start()

    def __exit__(self, *_: object) -> None:
        self.stop()

    def _sleep(self, seconds: float) -> None:
        """Wait on the cluster's clock, but not past the end."""
        self._ended.wait(seconds / self._speed)

    def _tick(self) -> None:
        """Let the controllers do what is due, until the end."""
        while self._controllers is not None and not self._ended.wait(STEP_SECONDS):
            self._controllers.step()
        if self._controllers is not None:
            self._controllers.close()

    async def _endpoint(self, http: HttpRequest) -> HttpResponse:
        request = Request(
            http.method,
            http.scope["path"],
            http.query_params.multi_items(),
            dict(http.headers),
            await http.body(),
        )
        try:
            if request.path.startswith(CONTROL_PATH):  # delays may have taken all threads
                answer = self.api.handle(request)
            else:
                answer = await run_in_threadpool(self.api.handle, request)
        except ConnectionLost as lost:
            if http.client is not None:
                await self._connections.cut((http.client.host, http.client.port), reset=lost.reset)
            return HttpResponse(status_code=500)
        if answer.stream is not None:
            lines = answer.stream(self._ended.is_set)
            return StreamingResponse(lines, answer.status, answer.headers)
        return HttpResponse(answer.body, answer.status, answer.headers)
