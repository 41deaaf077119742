"""Real child processes that a fake /proc places in a container."""

import subprocess
import sys
from collections.abc import Callable
from contextlib import redirect_stderr
from datetime import UTC, datetime, timedelta
from io import StringIO
from pathlib import Path

from chaosd.helper.__main__ import World, main
from tests.helper.machines import rfc3339, scope_of

ROOT = Path(__file__).parents[2]
SLEEP = [sys.executable, "-c", "print('up', flush=True); import time; time.sleep(600)"]
OPEN_PROCESS = World().open_process


def never() -> None:
    raise AssertionError("a test must not restart the machine")


class Processes:
    """Real processes, and a /proc that says of some of them that they are in a container."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.proc = folder / "proc"
        self.proc.mkdir()
        self.running: list[subprocess.Popen[str]] = []

    def start(self, command: list[str] | None = None) -> subprocess.Popen[str]:
        """A process that runs until it is killed; returned once it is up."""
        started = subprocess.Popen(command or SLEEP, stdout=subprocess.PIPE, text=True)
        self.running.append(started)
        assert started.stdout is not None
        assert started.stdout.readline() == "up\n"
        return started

    def contain(self, pid: int, container: str) -> None:
        """Say that a process is in a container; all else about it is as it really is."""
        place = self.proc / str(pid)
        place.mkdir()
        (place / "cgroup").write_text(scope_of(container))
        for file in ("stat", "status", "task", "ns", "net"):
            (place / file).symlink_to(f"/proc/{pid}/{file}")

    def crash(
        self,
        container: str,
        ordered: datetime | None = None,
        opens: Callable[[int], int] = OPEN_PROCESS,
    ) -> tuple[int, str]:
        """Carry out an order that is given now; the exit code, and what it says.

        Clocks are read in ticks, by which a process of this very moment may seem a little younger:
        the order is for a second later, which the program takes for clocks that differ.
        """
        now = ordered or datetime.now(UTC) + timedelta(seconds=1)
        order = ["crash", "--container-id", f"containerd://{container}"]
        order += ["--not-before", rfc3339(now)]
        order += ["--not-after", rfc3339(now + timedelta(minutes=10))]
        with redirect_stderr(StringIO()) as output:
            code = main(order, World(restart=never, open_process=opens, proc=self.proc))
        return code, output.getvalue()
