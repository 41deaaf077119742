"""A web server whose answer is the name of its node: server.py [OPTIONS].

With --backend, it first calls that Service on one of four kept connections, as a client library
with a pool does. GET /connect/NODE opens them, two of them to pods on that node.
With --lookup, it first resolves that name.
"""

import argparse
import http.client
import itertools
import os
import signal
import socket
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

parser = argparse.ArgumentParser()
parser.add_argument("--backend")
parser.add_argument("--timeout", type=float, help="also retries once, on a new connection")
parser.add_argument("--lookup")
options = parser.parse_args()


class Channel:
    def __init__(self):
        self.lock = threading.Lock()
        self.connection = http.client.HTTPConnection(options.backend, timeout=options.timeout)

    def call(self):
        try:
            self.connection.request("GET", "/")
            return self.connection.getresponse().read().decode()
        except (OSError, http.client.HTTPException):
            self.connection.close()
            return None


pool = []
turns = itertools.count()


def connect(node):
    channels = [Channel() for _ in range(60)]
    nodes = [channel.call() for channel in channels]
    there = [channel for channel, at in zip(channels, nodes, strict=True) if at == node]
    others = [
        channel for channel, at in zip(channels, nodes, strict=True) if at not in (node, None)
    ]
    pool[:] = itertools.chain(*zip(there[:2], others[:2], strict=False))
    return len(pool) == 4


def call_backend():
    channel = pool[next(turns) % len(pool)]
    if not channel.lock.acquire(timeout=5):  # only so that threads don't pile up
        return False
    try:
        return channel.call() or (options.timeout and channel.call())
    finally:
        channel.lock.release()


def work(path):
    if path == "/ready":
        return True
    if path.startswith("/connect/"):
        return connect(path.removeprefix("/connect/"))
    if options.lookup:
        try:
            return socket.getaddrinfo(options.lookup, 80, socket.AF_INET)
        except OSError:
            return False
    return not pool or call_backend()


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        status, body = 200 if work(self.path) else 502, os.environ["NODE"]
        self.wfile.write(
            f"HTTP/1.1 {status} X\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()
        )


class Server(ThreadingHTTPServer):
    request_queue_size = 1024

    def server_bind(self):  # without the lookup of its own name, which needs DNS
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self.socket.bind(self.server_address)

    def handle_error(self, *_):
        """Clients give up on requests that hang."""


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
    Server(("", 8080), Handler).serve_forever()
