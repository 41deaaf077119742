"""Ask one checkout a question, and measure what the answer costs."""

import hashlib
import json
import re
import shlex
import subprocess
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

import httpx

from tools.benchmarks import children
from tools.benchmarks.bench_real import IMAGE
from tools.benchmarks.daemon import Daemon
from tools.benchmarks.questions.estate import HOME, Doors

MAX_SECONDS = 300
_CHAOSD = "from chaosd.cli.start import main; main()"
_COMPILE = """
import compileall, importlib.util, runpy, chaosd
compileall.compile_dir(chaosd.__path__[0], quiet=2)
# In 0.5.0, the module that reads the templates' bytecode also wrote it.
names = ("chaosd.outputs.pages.precompile", "chaosd.outputs.pages.template_bytecode")
runpy.run_module(next(filter(importlib.util.find_spec, names)), run_name="__main__")
"""
# A child's peak memory begins at that of its parent, so this small one starts the command.
_LAUNCHER = f"""
import json, os, signal, sys, time
began = time.monotonic()
pid = os.posix_spawn(sys.executable, [sys.executable, *sys.argv[2:]], os.environ)
signal.signal(signal.SIGALRM, lambda *_: os.kill(pid, signal.SIGKILL))
signal.alarm({MAX_SECONDS})
_, status, usage = os.wait4(pid, 0)
cpu, wall = usage.ru_utime + usage.ru_stime, time.monotonic() - began
with open(sys.argv[1], "w") as file:
    json.dump([os.waitstatus_to_exitcode(status), cpu, wall, usage.ru_maxrss / 1024], file)
"""
_HEARTBEAT = re.compile(r"/leases|/configmaps/chaosd-ledger")
_INSTANT = re.compile(rb"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d[\d.]*(Z|[+-]\d\d:\d\d)")
_QUIET_SECONDS = 1.0
_QUIET_CPU_SECONDS = 0.05
_SCAN_SECONDS = 1800.0
_CLIENT = httpx.Client(
    timeout=MAX_SECONDS, trust_env=False, limits=httpx.Limits(max_keepalive_connections=0)
)


class Cost(NamedTuple):
    """What one answer cost. ``peak`` is in MiB, and of a path it is that of the whole daemon.

    ``code`` is the exit code, or the HTTP status, which is 0 without an answer. ``digest`` is that
    of an answer in JSON, without its times.
    """

    code: int
    requests: int
    cpu: float
    wall: float
    peak: float
    lines: int
    size: int
    digest: str | None


def prepare(checkout: Path) -> None:
    """Compile the code and the templates, as the image does."""
    if children.start("-c", _COMPILE, extra_environ=_select(checkout)).wait():
        raise RuntimeError(f"{checkout} can't be compiled, so its commands would seem slow")


def _select(checkout: Path) -> Mapping[str, str]:
    return {**IMAGE, "PYTHONPATH": str(checkout), "PYTHONSAFEPATH": "1"}


class Installation:
    """The commands of one checkout, and its daemon. ``folder`` has the kubeconfigs."""

    def __init__(self, checkout: Path, configuration: str, doors: Doors, folder: Path) -> None:
        self._doors = doors
        self._folder = folder
        self._daemon = Daemon(folder, folder / "daemon", HOME, configuration, _select(checkout))
        self._environ = {
            **_select(checkout),
            "KUBECONFIG": str(folder / "commands"),
            "CHAOSD_FILE": str(folder / f"{HOME}.yaml"),
        }

    @contextmanager
    def running(self) -> Iterator[None]:
        """Run the daemon, from the moment that it has the findings of a nightly scan."""
        with self._daemon as daemon:
            children.until(lambda: daemon.ask("risks")["zones"], daemon, _SCAN_SECONDS, every=1)
            # On a busy machine, it can seem at rest in the middle of these surveys.
            children.until(daemon.has_logged_outlook, daemon, _SCAN_SECONDS, every=1)
            yield

    def run(self, command: str, answer: Path) -> Cost:
        """Run a command as a whole process, and write what it prints to ``answer``."""
        usage = self._folder / "usage"
        arguments = ("-S", "-c", _LAUNCHER, str(usage), "-c", _CHAOSD, *shlex.split(command))
        _clear_requests(self._doors.commands)
        with answer.open("wb") as output, answer.with_suffix(".err").open("wb") as errors:
            children.start(
                *arguments,
                extra_environ=self._environ,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=errors,
            ).wait()
        code, cpu, wall, peak = json.loads(usage.read_text())
        requests = len(_list_requests(self._doors.commands))
        return Cost(code, requests, cpu, wall, peak, *_describe(answer))

    def get(self, path: str, answer: Path) -> Cost:
        """Fetch a path as a browser does, and write the body to ``answer``."""
        daemon = self._daemon
        children.until(self._is_quiet, "the daemon comes to rest", _SCAN_SECONDS)
        daemon.reset_peak()
        began, cpu_before = time.monotonic(), daemon.cpu_seconds()
        try:
            response = _CLIENT.get(daemon.url(path), headers={"Accept": "text/html"})
        except httpx.TransportError:  # the daemon hangs up on a request that takes too long
            response = httpx.Response(0)
        cpu, wall = daemon.cpu_seconds() - cpu_before, time.monotonic() - began
        answer.write_bytes(response.content)
        requests, peak = self._count_daemon_requests(), daemon.memory().peak
        return Cost(response.status_code, requests, cpu, wall, peak, *_describe(answer))

    def _is_quiet(self) -> bool:
        """Whether it does none of its own work, such as a survey, which would be counted."""
        _clear_requests(self._doors.daemon)
        before = self._daemon.cpu_seconds()
        time.sleep(_QUIET_SECONDS)
        is_idle = self._daemon.cpu_seconds() - before < _QUIET_CPU_SECONDS
        return is_idle and not self._count_daemon_requests()

    def _count_daemon_requests(self) -> int:
        return sum(not _HEARTBEAT.search(path) for path in _list_requests(self._doors.daemon))


def _clear_requests(server: str) -> None:
    _CLIENT.delete(f"{server}/sandbox/requests")


def _list_requests(server: str) -> list[str]:
    return [request["path"] for request in _CLIENT.get(f"{server}/sandbox/requests").json()]


def _describe(answer: Path) -> tuple[int, int, str | None]:
    """Return an answer's lines, bytes and digest. It may be too large to hold."""
    digest = hashlib.sha256()
    lines = 0
    with answer.open("rb") as file:
        is_json = file.peek(1).startswith(b"{")
        for line in file:
            lines += 1
            digest.update(_INSTANT.sub(b"", line) if is_json else b"")
    return lines, answer.stat().st_size, digest.hexdigest() if is_json else None
