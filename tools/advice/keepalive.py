"""Try gRPC keepalive: whether it breaks a quiet call, and how soon Java leaves a frozen server."""

import asyncio
import signal
import time
from asyncio.subprocess import Process
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from pathlib import Path

from tools.advice.processes import LOOPBACK, find_port, read_line, running, wait_for_port

_JAVA = ("java", "-XX:TieredStopAtLevel=1", "-Djdk.net.hosts.file=hosts", "-cp", "lib/*:.", "Peer")
_PEERS = {"grpc-java": _JAVA, "grpc-js": ("node", "peer.js")}
_PODS = ("127.0.0.2", "127.0.0.3")
_LEAVES_SERVICE = 16
"""Seconds. It is after the first ping's timeout, so a caller dials the frozen server again."""
_HOLD = 45


@asynccontextmanager
async def _serving(library: str, settings: str, host: str, port: int) -> AsyncIterator[Process]:
    async with running(*_PEERS[library], "serve", f"{host}:{port}", settings) as server:
        await wait_for_port(port, host)
        yield server


async def _try_quiet_call(library: str, settings: str) -> None:
    port = find_port()

    async def call(caller: str) -> None:
        async with running(*_PEERS[caller], "wait", f"{LOOPBACK}:{port}", "documented") as client:
            print(f"quiet call of {caller} to {library} ({settings}): {await read_line(client)}")

    async with _serving(library, settings, LOOPBACK, port):
        await asyncio.gather(*map(call, _PEERS))


async def _start_service(endpoints: list[str], port: int) -> asyncio.Server:
    """Relay each connection to the first endpoint, like a Service with session affinity."""

    async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(ConnectionError):
            while chunk := await reader.read(65536):
                writer.write(chunk)
        writer.close()

    async def relay(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        from_pod, to_pod = await asyncio.open_connection(endpoints[0], port)
        await asyncio.gather(copy(reader, to_pod), copy(from_pod, writer))

    return await asyncio.start_server(relay, LOOPBACK, port)


async def _report_outage(settings: str, caller: Process) -> None:
    start, last_failure = time.monotonic(), 0.0
    while time.monotonic() - start < _HOLD + 10:
        if await read_line(caller) != "OK":
            last_failure = time.monotonic() - start
    print(f"freeze, grpc-java ({settings}): calls failed until {last_failure:.0f} s")


async def _try_freeze() -> None:
    port, endpoints = find_port(), list(_PODS)
    async with AsyncExitStack() as stack:
        enter = stack.enter_async_context
        pods = [await enter(_serving("grpc-java", "documented", pod, port)) for pod in _PODS]
        await enter(await _start_service(endpoints, port))
        callers = {}
        for settings in ("default", "keepalive", "documented", "round_robin"):
            host = "headless" if settings == "round_robin" else LOOPBACK
            callers[settings] = await enter(running(*_JAVA, "call", f"{host}:{port}", settings))
            while {await read_line(callers[settings]) for _ in range(10)} != {"OK"}:
                print(f"waiting for grpc-java ({settings})")
        pods[0].send_signal(signal.SIGSTOP)
        loop = asyncio.get_running_loop()
        loop.call_later(_LEAVES_SERVICE, endpoints.pop, 0)
        loop.call_later(_HOLD, pods[0].send_signal, signal.SIGCONT)
        await asyncio.gather(*map(_report_outage, callers, callers.values(), strict=True))


async def _main() -> None:
    await _try_freeze()
    await asyncio.gather(
        _try_quiet_call("grpc-java", "default"),
        _try_quiet_call("grpc-java", "documented"),
        _try_quiet_call("grpc-js", "default"),
    )


if __name__ == "__main__":
    Path("hosts").write_text("".join(f"{pod} headless\n" for pod in _PODS))
    asyncio.run(_main())
