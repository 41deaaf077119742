"""Try what two callers lose if a pod's proxy stops before, with or after its application.

Each caller keeps one connection. It ends when the proxy closes that, since a new connection would
go to another pod.
"""

import asyncio
import json
import os
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from signal import Signals

from tools.advice.processes import LOOPBACK, find_port, running, wait_for_port

_DELAYS = (-1.0, 0.0, 0.1, 1.0)
"""Seconds from the application's signal to the proxy's."""
_RUNS = 3
_PAUSE = 0.05
_MAX_REQUESTS = 200
_MAX_SECONDS = 30
_NGINX = """
daemon off;
pid nginx.pid;
events {{}}
http {{
  access_log off;
  {folders}
  server {{
    listen {host}:{port};
    location / {{ proxy_pass http://{host}:{application}; }}
  }}
}}
"""

type Configure = Callable[[int, int], tuple[str, ...]]
"""Writes a proxy's settings for its own port and the application's, and returns its command."""


def _configure_nginx(port: int, application: int) -> tuple[str, ...]:
    modules = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
    folders = " ".join(f"{module}_temp_path {module};" for module in modules)
    settings = _NGINX.format(folders=folders, host=LOOPBACK, port=port, application=application)
    Path("nginx.conf").write_text(settings)
    program = os.environ.get("NGINX_BIN", "nginx")
    return program, "-p", str(Path.cwd()), "-c", "nginx.conf", "-e", "nginx.log"


def _configure_envoy(port: int, application: int) -> tuple[str, ...]:
    route = {"match": {"prefix": "/"}, "route": {"cluster": "application"}}
    http = _envoy_filter(
        "network.http_connection_manager.v3.HttpConnectionManager",
        stat_prefix="inbound",
        route_config={"virtual_hosts": [{"name": "all", "domains": ["*"], "routes": [route]}]},
        http_filters=[_envoy_filter("http.router.v3.Router")],
    )
    listener = _envoy_address(port) | {"filter_chains": [{"filters": [http]}]}
    endpoints = [{"lb_endpoints": [{"endpoint": _envoy_address(application)}]}]
    assignment = {"cluster_name": "application", "endpoints": endpoints}
    cluster = {"name": "application", "load_assignment": assignment}
    resources = {"listeners": [listener], "clusters": [cluster]}
    Path("envoy.json").write_text(json.dumps({"static_resources": resources}))
    options = ("--concurrency", "1", "--disable-hot-restart", "--log-level", "error")
    return os.environ.get("ENVOY_BIN", "envoy"), "-c", "envoy.json", *options


def _envoy_filter(name: str, **settings: object) -> dict[str, object]:
    kind = f"type.googleapis.com/envoy.extensions.filters.{name}"
    return {"name": name, "typed_config": {"@type": kind, **settings}}


def _envoy_address(port: int) -> dict[str, object]:
    return {"address": {"socket_address": {"address": LOOPBACK, "port_value": port}}}


async def _call(port: int, milliseconds: int, served: asyncio.Event) -> tuple[int, bool]:
    """Send requests of that length. Returns the number of errors, and whether the last was cut."""
    reader, writer = await asyncio.open_connection(LOOPBACK, port)
    errors = 0
    with closing(writer):
        for _ in range(_MAX_REQUESTS):
            writer.write(f"HEAD /{milliseconds} HTTP/1.1\r\nHost: shop\r\n\r\n".encode())
            try:
                head = await reader.readuntil(b"\r\n\r\n")
            except ConnectionError, asyncio.IncompleteReadError:
                return errors, True
            if head.startswith(b"HTTP/1.1 200"):
                served.set()
            else:
                errors += 1
            await asyncio.sleep(_PAUSE)
            if reader.at_eof() or b"connection: close" in head.lower():
                return errors, False
    raise TimeoutError("the proxy never closed the connection")


async def _stop(configure: Configure, signal: Signals, delay: float) -> str:
    behind = find_port()
    async with running("node", "application.js", str(behind)) as application:
        await wait_for_port(behind)
        port = find_port()
        async with running(*configure(port, behind)) as proxy, asyncio.timeout(_MAX_SECONDS):
            await wait_for_port(port)
            served = asyncio.Event()
            calls = asyncio.gather(_call(port, 0, asyncio.Event()), _call(port, 800, served))
            await served.wait()
            await asyncio.sleep(0.3)  # into the second slow request
            later = asyncio.get_running_loop().call_later
            later(max(0, -delay), application.terminate)
            later(max(0, delay), proxy.send_signal, signal)
            quick, slow = await calls
            await asyncio.gather(application.wait(), proxy.wait())
    return f"quick: {quick[0]} errors, {quick[1]:d} cut; slow: {slow[0]} errors, {slow[1]:d} cut"


def _try_proxy(name: str, configure: Configure, signal: Signals) -> None:
    for delay in _DELAYS:
        for _ in range(_RUNS):
            lost = asyncio.run(_stop(configure, signal, delay))
            print(f"{name}, {signal.name} at {delay:+} s: {lost}")


if __name__ == "__main__":
    _try_proxy("nginx", _configure_nginx, Signals.SIGQUIT)
    _try_proxy("Envoy", _configure_envoy, Signals.SIGTERM)
