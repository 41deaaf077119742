"""The shop's service in grpcio: checkout.py SHIPPING default|documented."""

import socket
import sys
from concurrent.futures import ThreadPoolExecutor

import grpc

# docs/fixes.md quotes these options.
CHANNEL_OPTIONS = [
    ("grpc.keepalive_time_ms", 10_000),
    ("grpc.keepalive_timeout_ms", 3_000),
    ("grpc.http2.ping_timeout_ms", 3_000),  # without it, grpcio 1.86 stays on the pod
    ("grpc.http2.max_pings_without_data", 0),
    ("grpc.keepalive_permit_without_calls", 1),  # or rare calls can miss every ping
    ("grpc.min_reconnect_backoff_ms", 3_000),  # the timeout for connecting
]

SERVER_OPTIONS = [
    ("grpc.http2.min_ping_interval_without_data_ms", 5_000),
    ("grpc.keepalive_permit_without_calls", 1),
]

SERVING = b"\x08\x01"
"""grpc.health.v1.HealthCheckResponse{status: SERVING}, encoded."""


def service(name, method, answer):
    handler = grpc.unary_unary_rpc_method_handler(answer)
    return grpc.method_handlers_generic_handler(name, {method: handler})


def main(shipping, settings):
    channel = grpc.insecure_channel(shipping, CHANNEL_OPTIONS if settings == "documented" else [])
    quote = channel.unary_unary("/shop.Shipping/Quote")

    def buy(_, context):
        """Both answers are a google.protobuf.StringValue: a tag, a length and the text."""
        try:
            pods = socket.gethostname().encode() + b" " + quote(b"", timeout=2)[2:]
        except grpc.RpcError as error:
            context.abort(error.code(), "no quote")
        return bytes((0x0A, len(pods))) + pods

    handlers = [
        service("shop.Checkout", "Buy", buy),
        service("grpc.health.v1.Health", "Check", lambda *_: SERVING),
    ]
    server = grpc.server(ThreadPoolExecutor(32), handlers=handlers, options=SERVER_OPTIONS)
    server.add_insecure_port("0.0.0.0:8080")
    server.start()
    server.wait_for_termination()


if __name__ == "__main__":
    main(*sys.argv[1:])
