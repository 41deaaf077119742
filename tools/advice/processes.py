"""Start the programs of a trial, and end them with all their children."""

import asyncio
import os
import signal
import socket
from asyncio.subprocess import DEVNULL, PIPE, Process
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress

LOOPBACK = "127.0.0.1"


@asynccontextmanager
async def running(*command: str) -> AsyncIterator[Process]:
    """Run a command in a process group of its own."""
    process = await asyncio.create_subprocess_exec(
        *command, stdin=DEVNULL, stdout=PIPE, start_new_session=True
    )
    try:
        yield process
    finally:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        await process.wait()


async def read_line(process: Process) -> str:
    """Read the next line of a process's output. Raises an error at its end."""
    assert process.stdout is not None
    return (await process.stdout.readuntil()).decode().strip()


def find_port() -> int:
    """Return a port that is free on loopback."""
    with socket.create_server((LOOPBACK, 0)) as listener:
        return int(listener.getsockname()[1])


async def wait_for_port(port: int, host: str = LOOPBACK) -> None:
    """Wait until a server accepts connections."""
    async with asyncio.timeout(120):
        while True:
            with suppress(ConnectionError):
                _, writer = await asyncio.open_connection(host, port)
                writer.close()
                return
            await asyncio.sleep(0.2)
