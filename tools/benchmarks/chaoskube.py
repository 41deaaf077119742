"""chaoskube as a baseline, if it is on the PATH."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

from tools.benchmarks.children import environment, until
from tools.benchmarks.timing import cpu_seconds_of


def measure_cpu(kubeconfig: Path, label: str, every: str, attempts: int) -> float | None:
    """Its CPU seconds until it has made so many dry runs; None if it isn't installed."""
    program = shutil.which("chaoskube")
    if program is None:
        return None
    command = [program, "--dry-run", "--metrics-address=", f"--kubeconfig={kubeconfig}"]
    command += [f"--labels={label}=true", f"--interval={every}"]
    file = kubeconfig.with_name("chaoskube.log")
    with (
        file.open("wb") as log,
        subprocess.Popen(command, stdout=log, stderr=log, env=environment()) as process,
    ):
        try:
            until(lambda: file.read_text().count("terminating pod") >= attempts, file, every=0.2)
            return cpu_seconds_of(process.pid)
        finally:
            process.kill()
