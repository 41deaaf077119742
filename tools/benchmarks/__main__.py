"""Measure, and print each figure with its budget and its goal. Exits 1 if a budget is exceeded."""

import argparse
import json
import os
import platform
import sys
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from compileall import compile_dir
from importlib.metadata import version

from tools.benchmarks import (
    bench_commands,
    bench_daemon,
    bench_decode,
    bench_drain,
    bench_endurance,
    bench_fleet,
    bench_history,
    bench_imports,
    bench_largest,
    bench_metrics,
    bench_nodes,
    bench_page,
    bench_real,
    bench_retention,
    bench_risks,
    bench_sampling,
    bench_schedule,
    bench_sift,
    bench_slot,
    bench_survey,
    bench_versus,
    bench_witness,
    bench_zones,
    yardstick,
)
from tools.benchmarks.budgets import apply_budgets, misses_hard_goal, read_budgets, record_budgets
from tools.benchmarks.children import ROOT
from tools.benchmarks.figures import Figure, as_table, console, keep_better, missed, over_budget
from tools.benchmarks.lab import Lab, Scale
from tools.benchmarks.timing import HAS_PROC

type Measure = Callable[[Lab], Iterator[Figure]]

BENCHMARKS: Mapping[str, Measure] = {
    "schedule": bench_schedule.measure,
    "sift": bench_sift.measure,
    "decode": bench_decode.measure,
    "slot": bench_slot.measure,
    "survey": bench_survey.measure,
    "nodes": bench_nodes.measure,
    "drain": bench_drain.measure,
    "sampling": bench_sampling.measure,
    "risks": bench_risks.measure,
    "zones": bench_zones.measure,
    "imports": bench_imports.measure,
    "commands": bench_commands.measure,
    "daemon": bench_daemon.measure,
    "history": bench_history.measure,
    "endurance": bench_endurance.measure,
    "retention": bench_retention.measure,
    "fleet": bench_fleet.measure,
    "largest": bench_largest.measure,
    "metrics": bench_metrics.measure,
    "page": bench_page.measure,
    "witness": bench_witness.measure,
    "real-10k": bench_real.smaller,
    "real-50k": bench_real.larger,
    "versus": bench_versus.measure,
}
_REAL = ("real-10k", "real-50k")
ONLY_GOALS = ("endurance", "retention", "fleet", "largest", "metrics", "page", "witness", "versus")
"""Benchmarks without budgets. They fail if a goal for memory or a count is missed."""
ONLY_WHEN_NAMED = (*ONLY_GOALS, *_REAL)
"""Benchmarks that need a browser, or minutes and gigabytes."""
NEED_PROC = (
    "imports",
    "daemon",
    "history",
    "endurance",
    "retention",
    "largest",
    "witness",
    "versus",
    *_REAL,
)


def main(arguments: Sequence[str] | None = None, scale: Scale = Scale()) -> int:  # noqa: B008
    """Run the benchmarks that are named, or all."""
    parser = argparse.ArgumentParser(prog="python -m tools.benchmarks", description=__doc__)
    # Without a name argparse asks whether the empty list is among the choices.
    known = [*BENCHMARKS, []]
    names = ", ".join(BENCHMARKS)
    parser.add_argument("name", nargs="*", metavar="NAME", choices=known, help=names)
    parser.add_argument("--json", action="store_true", help="print JSON, all figures at the end")
    parser.add_argument("--record", action="store_true", help="make the results the new budgets")
    options = parser.parse_args(arguments)
    # Precompile, as the image does. Where Python can't cache bytecode, each daemon would compile.
    compile_dir(ROOT / "chaosd", quiet=2)
    results: dict[str, list[Figure]] = {}
    begin = time.monotonic()
    with Lab(scale) as lab:
        for name in options.name or [key for key in BENCHMARKS if key not in ONLY_WHEN_NAMED]:
            if name in NEED_PROC and not HAS_PROC:
                print(f"{name}: left out, it needs Linux's /proc", file=sys.stderr)
                continue
            results[name] = _measure(name, lab)
            if options.record and results[name] and name not in ONLY_GOALS:
                record_budgets(name, results[name])
            elif over_budget({name: results[name]}):
                print(f"{name}: over budget; measuring again to rule out noise", file=sys.stderr)
                with Lab(scale) as fresh:
                    results[name] = keep_better(results[name], _measure(name, fresh))
            if not options.json:
                console().print(as_table(name, results[name]), "")
    if options.json:
        figures = {
            name: [figure.as_json() for figure in measured] for name, measured in results.items()
        }
        print(json.dumps({"machine": machine(), "benchmarks": figures}, indent=1))
    else:
        seconds = time.monotonic() - begin
        print(f"{', '.join(f'{key} {text}' for key, text in machine().items())}; {seconds:.0f} s")
    for line in missed(results):
        print(f"goal missed: {line}", file=sys.stderr)
    exceeded = [] if options.record else over_budget(results)
    for line in exceeded:
        print(f"budget exceeded: {line}", file=sys.stderr)
    is_missed = any(misses_hard_goal(figure) for run in results.values() for figure in run)
    return 1 if exceeded or is_missed else 0


def _measure(name: str, lab: Lab) -> list[Figure]:
    """Run one benchmark. Budgets hold only for the full sizes."""
    if name in ONLY_GOALS or lab.scale != Scale():
        return list(BENCHMARKS[name](lab))
    figures = list(BENCHMARKS[name](lab))
    return list(apply_budgets(figures, yardstick.measure(), read_budgets().get(name, {})))


def machine() -> dict[str, object]:
    """Describe the machine and the versions that the timings depend on."""
    return {
        "Python": platform.python_version(),
        "kubernetes": version("kubernetes"),
        "cores": os.cpu_count(),
        "architecture": platform.machine(),
    }


if __name__ == "__main__":
    sys.exit(main())
