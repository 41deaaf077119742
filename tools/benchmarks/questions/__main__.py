"""Print what each command, page and API route costs, in simulated clusters with a year of kills.

Exits 1 if this checkout misses a goal for requests or lines.
"""

import argparse
import re
import subprocess
import sys
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime
from itertools import product
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import get_args

from tools.benchmarks.bench_history import night_settings
from tools.benchmarks.children import ROOT
from tools.benchmarks.questions import estate
from tools.benchmarks.questions.asking import Cost, Installation, prepare
from tools.benchmarks.questions.catalog import QUESTIONS, Question, write_configuration
from tools.benchmarks.questions.estate import Layout, Shape
from tools.benchmarks.questions.table import HEAD, format_row, list_missed_counts


def _parse(arguments: Sequence[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="python -m tools.benchmarks.questions", description=__doc__
    )
    add = parser.add_argument
    add("--deployments", type=int, nargs="+", default=[100, 1_000, 10_000], metavar="N")
    add("--policies", type=int, nargs="+", default=[1, 100], metavar="N")
    add(
        "--layout",
        nargs="+",
        default=["teams"],
        choices=get_args(Layout),
        help="50 namespaces (the default), one for each Deployment, or one for all",
    )
    add("--seed", type=int, default=1, help="another number gives other workloads")
    add("--only", type=re.compile, default="", metavar="REGEX", help="such as '^risks|^/why'")
    add("--against", metavar="COMMIT|FOLDER", help="measure this too, and print it first")
    add("--keep", type=Path, metavar="FOLDER", help="keep the answers there")
    options = parser.parse_args(arguments)
    options.questions = [it for it in QUESTIONS if options.only.search(it.text)]
    if not options.questions:
        parser.error("--only matches none of: " + ", ".join(it.text for it in QUESTIONS))
    return options


def main(arguments: Sequence[str] | None = None) -> int:
    """Print a table for each cluster and number of policies."""
    options = _parse(arguments)
    misses = 0
    with TemporaryDirectory(prefix="chaosd-bench-") as name:
        folder = Path(name)
        checkouts = {"before": _check_out(options.against, folder)} if options.against else {}
        checkouts["now"] = ROOT
        for checkout in checkouts.values():
            prepare(checkout)
        for deployments, layout in product(options.deployments, options.layout):
            shape = Shape(deployments, layout, options.seed)
            for question, costs in _measure(shape, checkouts, options, folder):
                print(format_row(question, costs, deployments), flush=True)
                misses += any(list_missed_counts(question, costs[-1], deployments))
    return 1 if misses else 0


def _check_out(against: str, folder: Path) -> Path:
    """Return a folder with the package of another checkout, or of a commit."""
    if Path(against, "chaosd").is_dir():
        return Path(against).resolve()
    archive = folder / "before.tar"
    subprocess.run(["git", "archive", "-o", archive, against, "chaosd"], cwd=ROOT, check=True)
    subprocess.run(["tar", "-xf", archive], cwd=folder, check=True)
    return folder


def _measure(
    shape: Shape, checkouts: dict[str, Path], options: argparse.Namespace, folder: Path
) -> Iterator[tuple[Question, list[Cost]]]:
    """Print each table's heading, and yield its rows. All checkouts get the same cluster."""
    with estate.running(shape, folder) as doors:
        night = night_settings(datetime.now(UTC))
        for policies in options.policies:
            title = f"{shape.deployments:,} Deployments, layout {shape.layout}, policies {policies}"
            print(f"\n### {title}\n\n{HEAD}", flush=True)
            configuration = write_configuration(policies, night)
            costs: dict[Question, list[Cost]] = {question: [] for question in options.questions}
            for name, checkout in checkouts.items():
                answers = (options.keep or folder) / _to_file_name(title) / name
                answers.mkdir(parents=True, exist_ok=True)
                chaosd = Installation(checkout, configuration, doors, folder)
                with chaosd.running():
                    for question, so_far in costs.items():
                        ask = chaosd.run if question.is_command else chaosd.get
                        answer = answers / _to_file_name(question.text)
                        so_far.append(ask(question.spell(shape, doors.kill), answer))
                        if len(so_far) == len(checkouts):
                            yield question, so_far


def _to_file_name(text: str) -> str:
    return re.sub(r"\W+", "-", text.replace("/", "_").replace(",", ""))


if __name__ == "__main__":
    sys.exit(main())
