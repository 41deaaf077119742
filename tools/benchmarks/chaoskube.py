"""chaoskube as a baseline, if it is on the PATH."""

import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import NamedTuple

from tools.benchmarks.children import environment, until
from tools.benchmarks.timing import Memory, cpu_seconds_of, memory_of

NAME = "chaoskube"


class Chaoskube(NamedTuple):
    """A running chaoskube."""

    pid: int
    log: Path

    def cpu_seconds(self) -> float:
        """CPU seconds since its start."""
        return cpu_seconds_of(self.pid)

    def memory(self) -> Memory:
        """Return its current memory use."""
        return memory_of(self.pid)

    def decisions(self) -> int:
        """Count the pods that it would have deleted."""
        return self.log.read_text().count("terminating pod")


def is_installed() -> bool:
    """Whether the program is on the PATH."""
    return shutil.which(NAME) is not None


@contextmanager
def run(kubeconfig: Path, selector: str, every: str) -> Iterator[Chaoskube]:
    """Start it in dry-run mode, and wait for its first decision, which it makes at once."""
    command = [NAME, "--dry-run", "--metrics-address=", f"--kubeconfig={kubeconfig}"]
    command += [f"--labels={selector}", f"--interval={every}"]
    with (
        NamedTemporaryFile(prefix="chaoskube-") as log,
        subprocess.Popen(command, stdout=log, stderr=log, env=environment()) as process,
    ):
        try:
            running = Chaoskube(process.pid, Path(log.name))
            until(running.decisions, "chaoskube's first decision", every=0.2)
            yield running
        finally:
            process.kill()
