"""An HTTP server whose pages wait in one queue, while /healthz skips it. It exits on SIGTERM."""

import argparse
import asyncio
import os
import signal
import time

parser = argparse.ArgumentParser()
parser.add_argument("--refuse", type=float, default=0, help="seconds before it listens")
parser.add_argument("--capacity", type=float, default=1000, help="pages a second")
parser.add_argument("--cold", type=float, default=0, help="seconds that its first page takes")
options = parser.parse_args()


class Queue:
    """It only computes when a page is done, so that a busy machine doesn't lower its capacity."""

    def __init__(self):
        self._free_at = None

    def seconds_to_wait(self):
        now = time.monotonic()
        begins = now + options.cold if self._free_at is None else max(now, self._free_at)
        self._free_at = begins + 1 / options.capacity
        return self._free_at - now


async def answer(reader, writer):
    try:
        head = await reader.readuntil(b"\r\n\r\n")
        if not head.startswith(b"GET /healthz"):
            await asyncio.sleep(queue.seconds_to_wait())
        writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
        await writer.drain()
    except (OSError, asyncio.IncompleteReadError):
        pass
    finally:
        writer.close()


async def main():
    server = await asyncio.start_server(answer, "0.0.0.0", 8080, backlog=1024)
    await server.serve_forever()


signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
time.sleep(options.refuse)
queue = Queue()
asyncio.run(main())
