"""``chaosd risks`` and ``chaosd blockers`` as whole processes, on 5,000 nodes and 50,000 pods.

Each Deployment is behind a Service, and none has a budget, so every one of them is a finding.
``chaosd risks --file`` reads 10,000 such documents, as kube-linter or kube-score do if installed.
"""

import json
import os
import shutil
import subprocess
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory
from textwrap import indent
from typing import TypedDict

import yaml
from typer.testing import CliRunner

from tools.benchmarks.figures import Figure
from tools.benchmarks.lab import Lab
from tools.benchmarks.timing import HAS_PROC, memory_of
lazy from chaosd.cli.main import app  # its import is part of the cost

CPU = 10.0
"""Goal: seconds, with the start of the process."""
PEAK = 128.0
"""Goal: MiB of the process."""
FILE_CPU = 5.0
FILE_PEAK = 150.0
"""The same goals for 10,000 documents."""
LINEAR = 4.4
"""Goal: how much more CPU four times the documents take."""
_MAX_FILE_ROUNDS = 2

LINTERS = {
    "kube-linter": "lint --do-not-auto-add-defaults --include "
    "minimum-three-replicas,no-readiness-probe,no-anti-affinity,pdb-max-unavailable",
    "kube-score": "score",
}
"""Their arguments. kube-linter gets only the checks that are like ours."""
APP = """\
apiVersion: apps/v1
kind: Deployment
metadata:
  name: NAME
  namespace: SPACE
  labels:
    app: NAME
    team: shop
spec:
  replicas: 2
  selector:
    matchLabels:
      app: NAME
  template:
    metadata:
      labels:
        app: NAME
    spec:
      containers:
      - name: app
        image: registry.example/NAME:1.4.2
        env:
        - name: LOG_LEVEL
          value: info
        ports:
        - name: http
          containerPort: 8080
        readinessProbe:
          httpGet:
            path: /ready
            port: http
        resources:
          requests:
            cpu: 100m
            memory: 128Mi
---
apiVersion: v1
kind: Service
metadata:
  name: NAME
  namespace: SPACE
spec:
  selector:
    app: NAME
  ports:
  - name: http
    port: 80
    targetPort: http
"""


class CommandCost(TypedDict):
    """CPU seconds, peak MiB, and lines of output of a command."""

    cpu: float
    peak: float
    lines: int


def run_command(arguments: list[str]) -> CommandCost:
    """Run one command, and return what this process has used."""
    result = CliRunner().invoke(app, arguments)
    if result.exit_code > 1 or result.stdout == "":
        raise RuntimeError(f"chaosd {arguments[0]} failed: {result.output}")
    peak = memory_of().peak if HAS_PROC else 0.0
    return {"cpu": time.process_time(), "peak": peak, "lines": result.stdout.count("\n")}


def write_manifests(folder: Path, count: int) -> dict[str, Path]:
    """Write ``count`` objects in each form, by the name of the form."""

    def repeat(text: str, separator: str) -> str:
        return separator.join(
            text.replace("NAME", f"web-{number}").replace("SPACE", f"team-{number // 50}")
            for number in range(count // 2)
        )

    items = "".join(f"- {indent(text, '  ')[2:]}" for text in APP.split("---\n"))
    as_json = ",\n".join(json.dumps(item, indent=4) for item in yaml.safe_load_all(APP))
    json_items = repeat(indent(as_json, " " * 8), ",\n")
    texts = {
        "documents": repeat(APP, "---\n"),
        "one List": f"apiVersion: v1\nitems:\n{repeat(items, '')}kind: List\n",
        "one List in JSON": f'{{"apiVersion": "v1", "items": [\n{json_items}], "kind": "List"}}',
    }
    files = {form: folder / f"{count} as {form}.yaml" for form in texts}
    for form, text in texts.items():
        files[form].write_text(text)
    return files


def run_linter(name: str, file: Path) -> float:
    """Return the CPU seconds of another tool."""
    command = [name, *LINTERS[name].split(), str(file)]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as linter:
        _, _, usage = os.wait4(linter.pid, 0)
    return usage.ru_utime + usage.ru_stime


def _read_in_turns(lab: Lab, files: Sequence[Path]) -> list[CommandCost]:
    """Run ``chaosd risks --file`` on each file in turn, and return the fastest run of each."""
    rounds = [
        [lab.run(run_command, arguments=["risks", "--file", str(file)]) for file in files]
        for _ in range(min(lab.scale.repeat, _MAX_FILE_ROUNDS))
    ]
    return [min(runs, key=lambda run: run["cpu"]) for runs in zip(*rounds, strict=True)]


def measure_files(lab: Lab, folder: Path) -> Iterator[Figure]:
    """CPU and peak memory of ``chaosd risks --file``."""
    count = lab.scale.deployments
    goals = (FILE_CPU, FILE_PEAK, LINEAR) if lab.scale.isolated else (None, None, None)
    files = write_manifests(folder, count)
    larger_files = write_manifests(folder, 4 * count)
    costs = {}
    for form, file in files.items():
        cost, larger = _read_in_turns(lab, (file, larger_files[form]))
        costs[form] = cost
        yield Figure(f"{count:,} objects as {form}: CPU", cost["cpu"], "s", at_most=goals[0])
        yield Figure("  peak memory", cost["peak"], "MiB", at_most=goals[1])
        yield Figure(
            "  four times as many",
            larger["cpu"],
            "s",
            cost["cpu"],
            "these",
            None,
            goals[2],
            is_paired=True,
        )
    ours = costs["documents"]
    for name in filter(shutil.which, LINTERS):
        cpu = run_linter(name, files["documents"])
        yield Figure(f"{name} on the documents: CPU", cpu, "s", ours["cpu"], "chaosd")


def measure(lab: Lab) -> Iterator[Figure]:
    """CPU and peak memory of both commands, and of reading files."""
    with TemporaryDirectory() as folder:
        yield from measure_files(lab, Path(folder))
    for command in ("risks", "blockers"):
        arguments = [command, "--kubeconfig", str(lab.cluster.kubeconfig)]
        cost = lab.run(run_command, arguments=arguments)
        # In a process that did other things before, neither means anything.
        goals = (CPU, PEAK) if lab.scale.isolated else (None, None)
        yield Figure(f"chaosd {command}: CPU", cost["cpu"], "s", at_most=goals[0])
        yield Figure("  peak memory", cost["peak"], "MiB", at_most=goals[1])
        yield Figure("  its answer", cost["lines"], "lines")
