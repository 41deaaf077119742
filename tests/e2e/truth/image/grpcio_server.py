"""grpcio_server.py exit|cancel|drain: what it does on SIGTERM. Slow takes three seconds."""

import os
import signal
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import grpc

SERVING = b"\x08\x01"
"""grpc.health.v1.HealthCheckResponse{status: SERVING}, encoded."""


def service(name, method, answer):
    handler = grpc.unary_unary_rpc_method_handler(answer)
    return grpc.method_handlers_generic_handler(name, {method: handler})


handlers = [
    service("grpc.health.v1.Health", "Check", lambda *_: SERVING),
    service("shop.Shop", "Slow", lambda *_: time.sleep(3) or b""),
]
server = grpc.server(ThreadPoolExecutor(32), handlers=handlers)
server.add_insecure_port("0.0.0.0:8080")
server.start()
stop = {
    "exit": lambda *_: os._exit(0),
    "cancel": lambda *_: server.stop(grace=0),
    "drain": lambda *_: server.stop(grace=10),
}
signal.signal(signal.SIGTERM, stop[sys.argv[1]])
server.wait_for_termination()
