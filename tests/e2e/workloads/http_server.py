"""An HTTP server that may be slow to start. By default, it exits on SIGTERM."""

import argparse
import os
import signal
import socket
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

parser = argparse.ArgumentParser()
parser.add_argument("--refuse", type=float, default=0, help="seconds before it listens")
parser.add_argument("--unavailable", type=float, default=0, help="seconds of 503 after that")
parser.add_argument("--needs", help="a Service that must answer for /live to succeed")
parser.add_argument("--peers", help="a headless Service that must list 3 pods for / to succeed")
parser.add_argument("--no-handler", action="store_true", help="as PID 1, ignore SIGTERM")
options = parser.parse_args()


def is_dependency_up():
    try:
        socket.create_connection((options.needs, 80), timeout=1).close()
    except OSError:
        return False
    return True


def has_all_peers():
    try:
        return len(socket.gethostbyname_ex(options.peers)[2]) >= 3
    except OSError:
        return False


def is_well(path):
    if Path("/dev/shm/failing").exists():  # made by a test
        return False
    if path == "/live":
        return is_dependency_up()
    if path == "/" and options.peers:
        return has_all_peers()
    return time.monotonic() >= warm_at


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200 if is_well(self.path) else 503)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *arguments):
        pass


class Server(ThreadingHTTPServer):
    request_queue_size = 128


if not options.no_handler:
    signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
time.sleep(options.refuse)
warm_at = time.monotonic() + options.unavailable
Server(("", 8080), Handler).serve_forever()
