"""A gRPC server with the standard health service: grpc_server.py SECONDS_BEFORE_IT_LISTENS."""

import signal
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import grpc

SERVING = b"\x08\x01"
"""grpc.health.v1.HealthCheckResponse{status: SERVING}, encoded."""

check = grpc.unary_unary_rpc_method_handler(lambda *_: SERVING)
health = grpc.method_handlers_generic_handler("grpc.health.v1.Health", {"Check": check})
server = grpc.server(ThreadPoolExecutor(4), handlers=[health])
time.sleep(float(sys.argv[1]))
server.add_insecure_port("0.0.0.0:8080")
server.start()
signal.signal(signal.SIGTERM, lambda *_: server.stop(grace=2))
server.wait_for_termination()
