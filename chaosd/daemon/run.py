"""``chaosd run``: start the process and its HTTP servers, and stop them on a signal."""

import gc
import os
import secrets
import signal
import socket
import sys
from collections.abc import Callable, Collection, Iterable
from contextlib import suppress
from importlib.metadata import version
from pathlib import Path
from resource import RLIMIT_NOFILE, getrlimit, setrlimit
from threading import Event, Thread

import tzdata

from chaosd.api_client.clock import ServerClock
from chaosd.api_client.transport import is_in_pod
from chaosd.daemon.garbage import COLLECT_SECONDS, GarbageCollector
from chaosd.daemon.process import Process, make_process
from chaosd.daemon.web import Answers, serve
from chaosd.daemon.wiring import connect
from chaosd.loading.load import FileSettings
from chaosd.outputs.logs.log import configure
from chaosd.outputs.logs.reporter import Reporter
from chaosd.outputs.metrics.metrics import Metrics

_EXIT_FAILURE = 1
_STOP_SIGNALS = (signal.SIGTERM, signal.SIGINT)


def run_daemon(
    file: Path,
    where: tuple[str | None, str | None, str | None],
    listen: str,
    page_port: int,
    page_names: Collection[str],
    *,
    clock: ServerClock | None = None,
) -> int:
    """Run until SIGTERM or SIGINT, and return the exit code. Raises SignInFailed.

    ``where`` holds the kubeconfig, the context and the namespace. Metrics and health are served at
    ``listen`` (HOST:PORT). The page is served on loopback, or on the host of the metrics if
    ``page_names`` has the host names that an Ingress uses.

    In a pod, the daemon always starts. Without an API server, a valid file or a required
    permission, it only returns nodes to service.
    """
    ended = Event()

    def exit_now(*_: object) -> None:
        ended.set()  # a finalizer may swallow the exception
        sys.exit(0)

    for number in _STOP_SIGNALS:  # process 1 of a container ignores what has no handler
        signal.signal(number, exit_now)
    _raise_open_file_limit()
    clock = clock or ServerClock()
    metrics = Metrics(version("chaosd"))
    reporter = Reporter(metrics, configure(clock.now), clock.now)
    settings = FileSettings(file, os.environ, clock.now)
    connection = connect(*where, clock, metrics.observe_request)
    reporter.noted(
        "connecting",
        cluster=str(connection.where()),
        namespace=connection.namespace,
        time_zones=tzdata.IANA_VERSION,
    )
    on_signals(_STOP_SIGNALS, lambda _: ended.set())
    holder = f"{connection.pod or socket.gethostname()}-{secrets.token_hex(4)}"
    process = make_process(connection, settings, reporter, metrics, holder)
    address = _serve(process, process.answers(metrics), listen, page_port, page_names)
    if not address and not is_in_pod():
        return _EXIT_FAILURE
    _run_until(ended, process, address)
    return 0


def _run_until(ended: Event, process: Process, address: str) -> None:
    gc.freeze()  # a collection pauses the samplers, so it must not scan all imported code
    process.start()
    process.context.report.noted("started", address=address)
    collector = GarbageCollector(process.context.store)
    while not ended.wait(COLLECT_SECONDS):
        collector.step()
    _stop(process)


def _raise_open_file_limit() -> None:
    """Containers start with a limit of 1,024 open files, and connections count too."""
    with suppress(OSError, ValueError):
        setrlimit(RLIMIT_NOFILE, (4096, getrlimit(RLIMIT_NOFILE)[1]))


def _stop(process: Process) -> None:
    if not process.stop():
        # Python would wait for threads that hang. Nothing is lost with them: their work is in the
        # ledger, left open for the next leader.
        sys.stderr.flush()
        os._exit(0)


def _serve(
    process: Process, answers: Answers, listen: str, page_port: int, names: Collection[str]
) -> str:
    """Listen on both ports. Returns the address of the metrics, or "" if it can't listen."""
    host, port = split_address(listen)
    report = process.context.report
    try:
        process.http.append(serve(answers, host if names else "localhost", page_port, names))
        process.http.append(serve(answers._replace(web=None), host, port))
    except OSError as error:
        report.noted(
            "can't listen", problems=[f"{error}; choose other ports with --listen and --page-port"]
        )
        process.stop_serving()
        return ""
    page, public = process.http
    report.noted("serving", address=public.address, page=page.address)
    return public.address


def split_address(listen: str) -> tuple[str, int]:
    """Split ``HOST:PORT`` (``[::1]:8080`` for IPv6). Raises ValueError."""
    host, colon, port = listen.rpartition(":")
    if not colon or not port.isdigit() or int(port) > 65535:
        raise ValueError(f"{listen!r} is not HOST:PORT, like 0.0.0.0:8080")
    return host.strip("[]") or "0.0.0.0", int(port)  # noqa: S104 - a pod serves its cluster


def on_signals(numbers: Iterable[int], handler: Callable[[int], object]) -> None:
    """Call ``handler`` for each of these signals, except ignored ones (as under nohup).

    It runs on its own thread, so it may wait and take locks, unlike a real signal handler. Threads
    that already exist must not receive these signals.
    """
    handled = [number for number in numbers if signal.getsignal(number) is not signal.SIG_IGN]
    signal.pthread_sigmask(signal.SIG_BLOCK, handled)

    def wait() -> None:
        while True:
            handler(signal.sigwait(handled))

    Thread(target=wait, name="chaosd-signals", daemon=True).start()
