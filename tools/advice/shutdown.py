"""Try whether a request in flight survives the stop of npm and PHP-FPM.

Each runs as process 1 of a new PID namespace, as in a container: only it gets the signal, and
its exit ends all others.
"""

import asyncio
import json
import os
import struct
from contextlib import suppress
from pathlib import Path
from signal import Signals

from tools.advice.processes import LOOPBACK, find_port, running, wait_for_port

_CONTAINER = ("unshare", "--map-root-user", "--pid", "--fork", "--kill-child")
_GRACE = 30
_FPM = """[global]
error_log = {log}
{setting}
[www]
listen = 127.0.0.1:{port}
pm = static
pm.max_children = 2
"""


def _find_first_process(unshare: int) -> int:
    for status in Path("/proc").glob("[0-9]*/status"):
        with suppress(OSError):
            if f"\nPPid:\t{unshare}\n" in status.read_text():
                return int(status.parent.name)
    raise ProcessLookupError("the server has exited")


async def _stop(command: tuple[str, ...], port: int, request: bytes, signal: Signals) -> str:
    async with running(*_CONTAINER, *command) as container:
        await wait_for_port(port)
        first = _find_first_process(container.pid)
        reader, writer = await asyncio.open_connection(LOOPBACK, port)
        writer.write(request)
        await reader.readuntil(b"begun")
        os.kill(first, signal)
        fate, end = "cut", f"still running after {_GRACE} s"
        with suppress(ConnectionError, asyncio.IncompleteReadError):
            await reader.readuntil(b"finished")
            fate = "finished"
        writer.close()
        with suppress(TimeoutError):
            end = f"exit code {await asyncio.wait_for(container.wait(), _GRACE)}"
        return f"request {fate}, {end}"


def _try_node(script: str, *command: str) -> None:
    port = find_port()
    Path("package.json").write_text(json.dumps({"scripts": {"start": script}}))
    stop = _stop((*command, str(port)), port, b"GET / HTTP/1.0\r\n\r\n", Signals.SIGTERM)
    print(f"{' '.join(command)} ({script or 'no script'}): {asyncio.run(stop)}")


def _encode_fastcgi(script: Path) -> bytes:
    variables = {b"REQUEST_METHOD": b"GET", b"SCRIPT_FILENAME": bytes(script)}
    pairs = b"".join(bytes([len(k), len(v)]) + k + v for k, v in variables.items())
    begin, params, stdin = 1, 4, 5
    records = ((begin, struct.pack(">H6x", 1)), (params, pairs), (params, b""), (stdin, b""))
    return b"".join(struct.pack(">BBHH2x", 1, kind, 1, len(body)) + body for kind, body in records)


def _try_fpm(setting: str, signal: Signals) -> None:
    port, here = find_port(), Path.cwd()
    Path("fpm.conf").write_text(_FPM.format(log=here / "fpm.log", setting=setting, port=port))
    command = (os.environ.get("PHP_FPM", "php-fpm"), "-nFR", "-y", "fpm.conf")
    stop = _stop(command, port, _encode_fastcgi(here / "slow.php"), signal)
    print(f"PHP-FPM, {signal.name} ({setting or 'default'}): {asyncio.run(stop)}")


if __name__ == "__main__":
    _try_node("node server.js", "npm", "start")
    _try_node("exec node server.js", "npm", "start")
    _try_node("", "node", "server.js")
    for stop_signal in (Signals.SIGTERM, Signals.SIGQUIT):
        _try_fpm("", stop_signal)
        _try_fpm("process_control_timeout = 20s", stop_signal)
