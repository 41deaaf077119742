"""The numbers as Prometheus metrics. docs/witness.md has the contract."""

import socket
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from socketserver import ThreadingTCPServer
from threading import BoundedSemaphore, Thread
from typing import Any, override

from prometheus_client import CollectorRegistry, MetricsHandler
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric

from chaosd.witness.store import Unusable
from chaosd.witness.tally import Numbers

_PREFIX = "chaosd_witness_"
_MAX_CLIENTS = 32
_IDLE_SECONDS = 5.0


def to_metrics(numbers: Numbers) -> Iterator[Metric]:
    operations = CounterMetricFamily(f"{_PREFIX}operations", "Writes.", labels=["result"])
    for result, count in numbers.operations.items():
        operations.add_metric([result], count)
    yield operations
    counter, gauge = CounterMetricFamily, GaugeMetricFamily
    for family, name, value, text in (
        (counter, "outage_seconds", numbers.outage_seconds, "Time without a successful write."),
        (counter, "lost", numbers.lost, "Acknowledged writes that a read-back didn't find."),
        (counter, "checks", numbers.checks, "Finished read-backs."),
        (gauge, "safe", numbers.safe, "0 while a kill would do harm."),
        (gauge, "synchronous", numbers.synchronous, "1 if writes wait for a replica."),
        (gauge, "tolerance_seconds", numbers.tolerance_seconds, "The accepted outage."),
    ):
        if value is not None:
            yield family(_PREFIX + name, text, value=value)
    yield gauge("process_start_time_seconds", "When counting began.", value=numbers.started_at)


class _Collector:
    def __init__(self, read: Callable[[], Numbers]) -> None:
        self._read = read

    def collect(self) -> Iterator[Metric]:
        return to_metrics(self._read())


class _Handler(MetricsHandler):
    timeout = _IDLE_SECONDS

    @override
    def handle(self) -> None:
        with suppress(OSError):  # a client that leaves is not worth a traceback in the log
            super().handle()


class _Server(ThreadingTCPServer):
    """The library's own server keeps a thread and a socket for every client that hangs."""

    allow_reuse_address = daemon_threads = True
    request_queue_size = 128

    def __init__(self, host: str, port: int, registry: CollectorRegistry) -> None:
        self.address_family, *_, address = socket.getaddrinfo(host, port, type=self.socket_type)[0]
        self._places = BoundedSemaphore(_MAX_CLIENTS)
        super().__init__(address, _Handler.factory(registry))  # type: ignore[arg-type]

    @override
    def verify_request(self, request: Any, client_address: Any) -> bool:
        del request, client_address
        return self._places.acquire(blocking=False)

    @override
    def finish_request(self, request: Any, client_address: Any) -> None:
        try:
            super().finish_request(request, client_address)
        finally:
            self._places.release()


@contextmanager
def serve_metrics(host: str | None, port: int, read: Callable[[], Numbers]) -> Iterator[None]:
    """Serve on other threads, which call ``read``. Without a host, listen on every address."""
    registry = CollectorRegistry()
    registry.register(_Collector(read))
    host = host or ("::" if socket.has_dualstack_ipv6() else "0.0.0.0")  # noqa: S104
    try:
        server = _Server(host, port, registry)
    except OSError as error:
        raise Unusable(f"--listen: can't listen on port {port}: {error.strerror}") from None
    except UnicodeError:
        raise Unusable("--listen: can't listen on that host: not a name or an address") from None
    Thread(target=server.serve_forever, name="metrics", daemon=True).start()
    try:
        yield
    finally:
        server.shutdown()
        server.server_close()
