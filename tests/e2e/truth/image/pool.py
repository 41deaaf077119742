"""Callers that keep their connections: pool.py http|grpc SERVICE PORT CALLERS. No code of chaosd.

Each caller has a urllib3 pool or a gRPC channel, and sends one request of three seconds after the
other. Prints "started" once all have had an answer. When its input ends, it prints each request's
start and error as JSON.
"""

import json
import socket
import sys
import threading
import time

import grpc
import urllib3

TIMEOUT = 10
IDLE_CLOSE_SECONDS = 0.3
"""A server may close an idle connection just as a request sets out. Like a browser, a caller then
tries once more. A request that fails later than this was in flight, and is lost."""


def http_caller(address, port):
    pool = urllib3.HTTPConnectionPool(address, port, timeout=TIMEOUT, retries=False)

    def send():
        try:
            status = pool.request("GET", "/slow").status
        except urllib3.exceptions.HTTPError as error:
            return type(error).__name__
        return None if status == 200 else str(status)

    return send


def grpc_caller(address, port):
    options = [("grpc.use_local_subchannel_pool", 1)]
    slow = grpc.insecure_channel(f"ipv4:{address}:{port}", options).unary_unary("/shop.Shop/Slow")

    def send():
        try:
            slow(b"", timeout=TIMEOUT)
        except grpc.RpcError as error:
            return error.code().name
        return None

    return send


def call(send, delay, requests, stop):
    stop.wait(delay)
    while not stop.wait(0.05):
        started = time.time()
        error = send()
        if error and time.time() - started < IDLE_CLOSE_SECONDS:
            error = send()
        requests.append((started, error))


def main(protocol, service, port, callers):
    connect = {"http": http_caller, "grpc": grpc_caller}[protocol]
    address = socket.gethostbyname(service)
    stop = threading.Event()
    sent = [[] for _ in range(int(callers))]
    threads = [
        threading.Thread(
            target=call, args=(connect(address, int(port)), 3 * number / len(sent), requests, stop)
        )
        for number, requests in enumerate(sent)
    ]
    for thread in threads:
        thread.start()
    while not all(sent):
        time.sleep(0.1)
    sys.stdout.write("started\n")
    sys.stdin.read()
    stop.set()
    for thread in threads:
        thread.join()
    json.dump({"slow": sorted((r for rs in sent for r in rs), key=lambda r: r[0])}, sys.stdout)


if __name__ == "__main__":
    main(*sys.argv[1:])
