"""What the users of some Services meet: clients.py NAME=ADDRESS...

It shares no code with chaosd. Each Service gets four requests a second, each on a new connection
from a new port. Prints "started" after three seconds. When its input ends, or after 15 minutes, it
prints each request's start and whether it succeeded, as JSON.
"""

import asyncio
import json
import random
import socket
import sys
import threading
import time

MAX_ROUNDS = 3600
FIRST_PORT = random.randrange(10_000, 28_000)  # its pod's own server listens on 8080


async def get(address, source_port):
    loop, started = asyncio.get_running_loop(), time.time()
    with socket.socket() as connection:
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        connection.bind(("", source_port))
        connection.setblocking(False)
        try:
            async with asyncio.timeout(2):
                await loop.sock_connect(connection, (address, 80))
                await loop.sock_sendall(connection, b"GET / HTTP/1.0\r\n\r\n")
                return started, b" 200 " in await loop.sock_recv(connection, 999)
        except OSError:
            return started, False


async def main(services):
    stop = threading.Event()
    threading.Thread(target=lambda: (sys.stdin.read(), stop.set()), daemon=True).start()
    requests = {name: [] for name in services}
    for number in range(MAX_ROUNDS):
        for name, address in services.items():
            requests[name].append(asyncio.create_task(get(address, FIRST_PORT + number)))
        if number == 12:
            sys.stdout.write("started\n")
        await asyncio.sleep(0.25)
        if stop.is_set():
            break
    json.dump({name: await asyncio.gather(*sent) for name, sent in requests.items()}, sys.stdout)


if __name__ == "__main__":
    asyncio.run(main(dict(argument.split("=") for argument in sys.argv[1:])))
