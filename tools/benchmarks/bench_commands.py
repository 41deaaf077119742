"""The CPU time of `--help`, `halt` and `status`, each as a whole process with bytecode.

They talk to a sandbox on loopback whose daemon is running, and read its seven policies from a file,
as in chaosd's pod. For a profile of one, run it with ``python -X importtime``.
"""

import io
import logging
import os
import subprocess
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress

from chaosd.cli.sandbox import Stage
from chaosd.kill.halt import resume_now
from chaosd.ledger.ledger import Ledger
from chaosd.ledger.store import LedgerStore, LedgerUnusable
from chaosd.outputs.logs.log import configure
from chaosd.outputs.logs.reporter import Reporter
from chaosd.outputs.metrics.metrics import Metrics
from chaosd.outputs.pages.page import text_environment
from chaosd.outputs.pages.precompile import compile_templates
from chaosd.sandbox.server import AcceleratedClock
from tools.benchmarks import children
from tools.benchmarks.figures import Figure
from tools.benchmarks.lab import Lab

_GOAL_SECONDS = {"--help": 0.5, "halt": 0.5}
_BARE = "import ssl, http.client"
_CHAOSD = ("-c", "from chaosd.cli.start import main; main()")
_LIBRARIES = """
import gc; gc.disable()
import os, msgspec, typer, yaml
from pydantic import Field, TypeAdapter
from chaosd.api_client.official_client import import_client
import_client()
os._exit(0)
"""
"""What no command that talks to a cluster can do without. Typer checks options with pydantic."""
_VARIABLE = {"CHAOSD_LIMITS__PER_HOUR": "50"}


def measure(lab: Lab) -> Iterator[Figure]:
    """Measure each command, and compare it with importing its libraries and nothing else."""
    compile_templates(text_environment())  # as the image does
    with Stage(0.1, None, None, 0, 0, _make_silent_reporter) as stage:
        store = LedgerStore(stage.connection.ledger)
        children.until(lambda: _read_ledger(store), "the sandbox's ledger")
        environ = {"KUBECONFIG": str(stage.kubeconfig), "CHAOSD_FILE": str(stage.file)}
        rounds = [_measure_round(store, environ) for _ in range(lab.scale.repeat)]
    fastest = {name: min(costs[name] for costs in rounds) for name in rounds[0]}
    libraries = fastest.pop("libraries")
    bare = fastest.pop("bare")
    yield Figure("Python and the libraries of halt, alone: CPU", libraries, "s", bare, _BARE)
    status = fastest["status"]
    yield Figure("status beside Python", status, "s", bare, _BARE, is_paired=True)
    for name, seconds in fastest.items():
        goal = _GOAL_SECONDS.get(name)
        yield Figure(f"{name}: CPU", seconds, "s", libraries, "libraries", goal, is_paired=True)


def _measure_round(store: LedgerStore, environ: Mapping[str, str]) -> dict[str, float]:
    """Run everything once, so that noise affects all of it alike."""
    costs = {
        "bare": _cpu_seconds(("-c", _BARE), {}),
        "libraries": _cpu_seconds(("-c", _LIBRARIES), {}),
        "--help": _cpu_seconds((*_CHAOSD, "--help"), {}),
        "status": _cpu_seconds((*_CHAOSD, "status"), environ),
        "status with a variable": _cpu_seconds((*_CHAOSD, "status"), {**environ, **_VARIABLE}),
        "halt": _cpu_seconds((*_CHAOSD, "halt"), environ),
    }
    if store.read().ledger.halt is None:
        raise RuntimeError("chaosd halt did not halt")
    resume_now(store)
    return costs


def _cpu_seconds(arguments: Sequence[str], environ: Mapping[str, str]) -> float:
    """Run Python to its end, and return its user and system time."""
    process = children.start(
        *arguments, extra_environ=environ, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE
    )
    with process:
        errors = process.stderr.read() if process.stderr else ""
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
    if process.returncode:
        raise RuntimeError(f"{arguments[-1]} exited {process.returncode}: {errors}")
    return usage.ru_utime + usage.ru_stime


def _read_ledger(store: LedgerStore) -> Ledger | None:
    with suppress(LedgerUnusable):
        return store.read().ledger
    return None


def _make_silent_reporter(metrics: Metrics, clock: AcceleratedClock) -> Reporter:
    root = logging.Logger("unused")  # noqa: LOG001 - the process's own logging stays as it is
    return Reporter(metrics, configure(clock.now, stream=io.StringIO(), root=root), clock.now)
