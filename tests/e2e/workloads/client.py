"""What a Service's callers meet: client.py http|grpc SERVICE PORT CONTROL [RATE].

It shares no code with chaosd. It sends RATE requests a second to SERVICE, by default ten, and five
to CONTROL, which nobody kills, each on a new connection and without waiting for the one before.
Prints "started" after three seconds. When its input ends, or after 15 minutes, it prints each
request's start and error as JSON.
"""

import http.client
import json
import socket
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

TIMEOUT = 2
MAX_ROUNDS = 9000


def get(address, port=80):
    connection = http.client.HTTPConnection(address, port, timeout=TIMEOUT)
    try:
        connection.request("GET", "/")
        response = connection.getresponse()
        response.read()
    except (OSError, http.client.HTTPException) as error:
        return type(error).__name__
    finally:
        connection.close()
    return None if response.status == 200 else str(response.status)


def call(address, port):
    import grpc  # noqa: PLC0415 - slow, and Debian's Python has no lazy imports

    options = [("grpc.use_local_subchannel_pool", 1)]
    with grpc.insecure_channel(f"ipv4:{address}:{port}", options) as to:
        try:
            to.unary_unary("/grpc.health.v1.Health/Check")(b"", timeout=TIMEOUT)
        except grpc.RpcError as error:
            return error.code().name
    return None


def main(protocol, service_name, port, control_name, rate="10"):
    per_round = int(rate) // 10
    send = {"http": get, "grpc": call}[protocol]
    service = socket.gethostbyname(service_name)
    control = socket.gethostbyname(control_name)
    send(service, int(port))
    stop = threading.Event()
    threading.Thread(target=lambda: (sys.stdin.read(), stop.set()), daemon=True).start()
    requests = {"service": [], "control": []}
    with ThreadPoolExecutor(24 + 24 * per_round) as pool:
        for number in range(MAX_ROUNDS):
            for _ in range(per_round):
                requests["service"].append((time.time(), pool.submit(send, service, int(port))))
            if number % 2 == 0:
                requests["control"].append((time.time(), pool.submit(get, control)))
            if number == 30:
                sys.stdout.write("started\n")
            if stop.wait(0.1):
                break
    results = {
        name: [(started, request.result()) for started, request in sent]
        for name, sent in requests.items()
    }
    json.dump(results, sys.stdout)


if __name__ == "__main__":
    main(*sys.argv[1:])
