"""A witness that buys through the frontend, and so uses its channel: witness.py FRONTEND."""

import socket
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.request import urlopen


class Witness:
    def __init__(self):
        self.lock = threading.Lock()
        self.counts = {"ok": 0, "failed": 0}
        self.outage = 0.0
        self.last_success = time.monotonic()

    def gap(self):
        seconds = time.monotonic() - self.last_success
        return seconds if seconds > 1 else 0

    def buy(self, address):
        try:
            urlopen(f"http://{address}/buy", timeout=3).close()
        except OSError:
            with self.lock:
                self.counts["failed"] += 1
            return
        with self.lock:
            self.counts["ok"] += 1
            self.outage += self.gap()
            self.last_success = time.monotonic()

    def metrics(self):
        with self.lock:
            return (
                f'chaosd_witness_operations_total{{result="ok"}} {self.counts["ok"]}\n'
                f'chaosd_witness_operations_total{{result="failed"}} {self.counts["failed"]}\n'
                f"chaosd_witness_outage_seconds_total {self.outage + self.gap()}\n"
                "chaosd_witness_tolerance_seconds 30\n"
            )


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(witness.metrics().encode())


if __name__ == "__main__":
    frontend = socket.gethostbyname(sys.argv[1])
    witness = Witness()
    threading.Thread(target=ThreadingHTTPServer(("", 8080), Handler).serve_forever).start()
    while True:
        threading.Thread(target=witness.buy, args=[frontend]).start()
        time.sleep(0.2)
