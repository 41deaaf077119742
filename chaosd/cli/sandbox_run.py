"""Run ``chaosd sandbox``: start it, print its addresses, and wait until it ends."""

import errno
import signal
from contextlib import suppress
from functools import partial
from pathlib import Path
from threading import Event

from chaosd.cli.console import out
from chaosd.cli.output import Failed
from chaosd.cli.sandbox import SCENARIOS, SPEED, START, Stage
from chaosd.cli.sandbox_demo import run_demo
from chaosd.cli.sandbox_etcd import find_etcd
from chaosd.cli.sandbox_own_demo import Commentary, run_own_demo
from chaosd.cli.sandbox_try import run_without_daemon
from chaosd.daemon.run import on_signals
from chaosd.outputs.logs.log import configure
from chaosd.outputs.logs.reporter import Reporter
from chaosd.outputs.metrics.metrics import Metrics
from chaosd.sandbox.controllers import Controllers
from chaosd.sandbox.pods import Timings
from chaosd.sandbox.server import AcceleratedClock, HttpPods

LAGGING = partial(Controllers, timings=Timings(proxy=(4, 4)), kubelet=HttpPods)
"""Routing lags for so long that `web`, which has no preStop sleep, fails its evictions."""
_SCAN_SECONDS = 60.0
"""Real seconds between scans for risks, so that the page soon shows a patch's effect."""


def run_sandbox(
    speed: float | None,
    file: Path | None,
    port: int,
    listen: int,
    scenario: str,
    *,
    demo: bool,
    etcd: Path | None = None,
) -> int:
    """Run the sandbox until it is stopped, or the demo to its end. Returns the exit code."""
    speed = speed or (SPEED if demo else 1.0)
    start = START if demo else None
    program = find_etcd(etcd) if scenario == "etcd" else None
    ended = Event()
    stop_signals = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)  # SIGHUP: the terminal was closed
    on_signals(stop_signals, lambda _: ended.set())
    try:
        if demo and file is None:
            run_demo(speed, port, listen, ended)
            return 0
        if scenario == "try":
            run_without_daemon(port, ended)
            return 0
        fill = SCENARIOS[scenario]
        reporting = Commentary if demo else _make_log_reporter
        controllers = LAGGING if scenario == "shop" and file is None else None
        with Stage(
            speed, start, file, port, listen, reporting, fill, controllers, etcd=program
        ) as stage:
            if not ended.is_set():
                _print_addresses(stage, demo=demo)
            if isinstance(stage.reporter, Commentary):
                run_own_demo(stage, stage.reporter, ended)
                return 0
            pause = 0.0
            while not ended.wait(pause):
                pause = _SCAN_SECONDS if stage.scan_for_risks() else 1.0
            with suppress(OSError):  # the terminal is gone
                out.print("\nstopping")
    except OSError as error:
        if error.errno != errno.EADDRINUSE:
            raise
        raise Failed(f"{error.strerror}: --port and --listen choose other ports") from None
    return 0


def _make_log_reporter(metrics: Metrics, clock: AcceleratedClock) -> Reporter:
    return Reporter(metrics, configure(clock.now), clock.now)


def _print_addresses(stage: Stage, *, demo: bool) -> None:
    speed = stage.clock.speed
    pace = "in real time" if speed == 1 else f"{speed:g} times as fast as real time"
    out.print(
        f"The sandbox runs {pace}, until {'the demo ends' if demo else 'Ctrl-C'}.\n"
        f"  page           {stage.address}/ (what may be killed, and how to stop it)\n"
        f"  kubeconfig     {stage.kubeconfig}\n"
        f"  configuration  {stage.file}\n"
        f"  metrics        {stage.address}/metrics"
    )
    if not demo:
        out.print(
            f"Try:\n"
            f"  kubectl --kubeconfig {stage.kubeconfig} get pods -A -w\n"
            f"  chaosd status --kubeconfig {stage.kubeconfig}\n"
            f"  chaosd explain --kubeconfig {stage.kubeconfig}\n"
            f"  chaosd halt --kubeconfig {stage.kubeconfig} --for 10m\n"
        )
    if stage.members is not None:
        out.print(
            f"The members' data and logs are in {stage.members.folder}. Try:\n"
            f"  etcdctl --endpoints {','.join(stage.members.endpoints)} endpoint status -w table\n"
        )
