"""``chaosd run`` in a process of its own."""

import json
import signal
import subprocess
import sys
import time
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from http import HTTPStatus
from pathlib import Path
from types import TracebackType
from typing import Any, Self, override
from urllib.error import HTTPError, URLError
from urllib.request import urlopen

from tools.benchmarks.children import TIMEOUT, start, until
from tools.benchmarks.timing import (
    PROC,
    Memory,
    bytes_read_by,
    cpu_seconds_of,
    cpu_wait_seconds_of,
    memory_of,
)


class Daemon:
    """A context manager that starts a daemon, and stops it with SIGTERM.

    ``seconds`` is the time from start to ready, and ``stages`` splits it up. ``waited`` is the
    part spent waiting for a free core. ``cpu`` is the CPU seconds used until it was ready.
    """

    def __init__(
        self,
        folder: Path,
        kubeconfig: Path,
        home: str,
        configuration: str,
        environ: Mapping[str, str],
        *,
        command: Sequence[str] = ("-m", "chaosd.cli.main", "run"),
    ) -> None:
        self._file = folder / f"{home}.yaml"
        self._file.write_text(configuration, encoding="utf-8")
        self._log = folder / f"{home}.log"
        self._arguments = [*command, str(self._file)]
        self._arguments += ["--listen", "127.0.0.1:0", "--page-port", "0"]
        self._arguments += ["--kubeconfig", str(kubeconfig)]
        self._arguments += ["--namespace", home]
        self._environ = environ
        self.seconds = self.waited = self.cpu = 0.0
        self.stages: dict[str, float] = {}

    def __enter__(self) -> Self:
        with self._log.open("wb") as log:
            begin = time.monotonic()
            wall = time.time()
            self._process = start(
                *self._arguments, extra_environ=self._environ, stdout=log, stderr=subprocess.STDOUT
            )
        try:
            started = until(lambda: self.first_log_line("started"), self)
            self._address = started["address"]
            self._page_url = self.first_log_line("serving")["page"]
            until(self._is_ready, self)
        except BaseException:
            self._process.kill()
            self._process.wait()
            raise
        self.seconds = time.monotonic() - begin
        self.waited = cpu_wait_seconds_of(self._process.pid)
        self.cpu = cpu_seconds_of(self._process.pid)
        loaded = _unix_time(started) - wall
        self.stages = {
            "imports, configuration": loaded,
            "permissions, lease, ledger": self.seconds - loaded,
        }
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        self._process.send_signal(signal.SIGTERM)
        code = self._process.wait(TIMEOUT)
        if code and error is None:
            raise RuntimeError(f"it ended with exit code {code}: {self}")

    @override
    def __repr__(self) -> str:
        return f"chaosd run said\n{self._log.read_text(errors='replace')}"

    def first_log_line(self, event: str) -> dict[str, Any]:
        """The first log line of this event; empty when there is none yet."""
        return next(iter(self.log_lines(event)), {})

    def log_lines(self, event: str) -> list[dict[str, Any]]:
        """The log lines of this event so far."""
        if self._process.poll() is not None:
            raise RuntimeError(f"it ended early: {self}")
        lines = self._log.read_text(errors="replace").splitlines(keepends=True)
        records = [
            json.loads(line) for line in lines if line.startswith("{") and line.endswith("}\n")
        ]
        return [record for record in records if record.get("event") == event]

    def has_logged_outlook(self) -> bool:
        """Whether the surveys of its start are over."""
        return "Candidates now" in self._log.read_text(errors="replace")

    def dry_runs(self, policy: str = "") -> int:
        """Count the dry runs of all policies, or of one. Late attempts don't count."""
        records = [
            record for record in self.log_lines("attempt ended") if policy in ("", record["policy"])
        ]
        return sum(record["result"] == "dryRun" for record in records)

    def decisions(self) -> int:
        """Count the dry runs, and the attempts that a busy machine made too late for one."""
        return sum(
            record["result"] == "dryRun"
            or any(reason["code"] == "tooLate" for reason in record.get("reasons", ()))
            for record in self.log_lines("attempt ended")
        )

    def cpu_seconds(self) -> float:
        """CPU seconds since its start."""
        return cpu_seconds_of(self._process.pid)

    def read(self) -> int:
        """Bytes that it has read since its start, files among them."""
        return bytes_read_by(self._process.pid)

    def requests(self) -> int:
        """How many requests it has sent, as it counts them itself."""
        return round(sum(self.scrape("chaosd_api_requests_total")))

    def scrape(self, metric: str) -> list[float]:
        """Scrape it as Prometheus does, and return the values of a metric that has labels."""
        with urlopen(f"{self._address}/metrics", timeout=30) as response:
            lines = response.read().decode().splitlines()
        return [float(line.rpartition(" ")[2]) for line in lines if line.startswith(f"{metric}{{")]

    def ask(self, name: str) -> dict[str, Any]:
        """Return the JSON of ``/api/v1/<name>``."""
        body: dict[str, Any] = json.loads(self.view(f"api/v1/{name}"))
        return body

    def workloads(self) -> list[dict[str, Any]]:
        """Return the report's rows, or none if a busy machine misses the route's time limit."""
        try:
            return list(self.ask("workloads")["workloads"])
        except HTTPError as error:
            if error.code != HTTPStatus.BAD_GATEWAY:
                raise
            print(f"/api/v1/workloads gave no report: {error.read().decode()}", file=sys.stderr)
            return []

    def view(self, path: str) -> bytes:
        """Fetch a path of the status page."""
        with urlopen(f"{self._page_url}/{path}", timeout=60) as response:
            return bytes(response.read())

    def url(self, path: str) -> str:
        """The address of a path, on the port that serves it."""
        return f"{self._address if path == '/metrics' else self._page_url}{path}"

    def threads(self) -> int:
        """Count its threads."""
        return len([*(PROC / str(self._process.pid) / "task").iterdir()])

    def descriptors(self) -> int:
        """Count its open files and sockets."""
        return len([*(PROC / str(self._process.pid) / "fd").iterdir()])

    def memory(self) -> Memory:
        """Return its current memory use."""
        return memory_of(self._process.pid)

    def reset_peak(self) -> None:
        """Let its peak memory begin again at what it uses now."""
        (PROC / str(self._process.pid) / "clear_refs").write_text("5")

    def _is_ready(self) -> bool:
        try:
            with urlopen(f"{self._address}/readyz", timeout=5):
                return True
        except HTTPError as refused:
            refused.close()
        except URLError:
            pass
        return False


def zone_at_noon() -> str:
    """A time zone in which it is about noon now, so that no nightly scan is due."""
    return f"Etc/GMT{datetime.now(UTC).hour - 12:+}"


def _unix_time(line: dict[str, Any]) -> float:
    return datetime.fromisoformat(line["timestamp"]).timestamp()
