"""A simulated year of 300 services under config/fleet.yaml, and the cost of their report."""

import gc
import os
import subprocess
import sys
import time
from collections.abc import Iterator, Mapping, Sequence
from datetime import timedelta
from pathlib import Path
from tempfile import TemporaryDirectory

from chaosd.evidence.fleet.report import Evidence
from chaosd.outputs.pages.page import text_environment
from chaosd.outputs.pages.precompile import compile_templates
from chaosd.sandbox.server import SandboxServer
from tests.support.scenes.cluster_side import NAMESPACE
from tools.benchmarks import children
from tools.benchmarks.figures import Figure
from tools.benchmarks.lab import Lab
from tools.fleet.checks import MAX_EVICTION_WAIT, MAX_FIX_WAIT, MAX_PROGRAM_FIX_WAIT, Truth
from tools.fleet.copies import multiply
from tools.fleet.simulation import Fleet, read_live_file

_MAX_LINES = 40
_MAX_REPORT_SECONDS = 2.0
_TIMES_LARGER = 10
_FIRST_ROUND = timedelta(weeks=4)
_REPORT = ("-c", "from chaosd.cli.start import main; main()", "report")


def measure(lab: Lab) -> Iterator[Figure]:
    """Play the year, check it, and run the command on what it has left."""
    began = time.process_time()
    fleet = _play(lab.scale.fleet, lab.scale.fleet_weeks)
    yield Figure(f"kills in {fleet.day} days", len(fleet.hits), "")
    yield Figure("  simulating them", time.process_time() - began, "CPU s")
    yield from _check_queue(fleet.truth())
    yield from _check_reports(fleet.truth(), [*fleet.reports, fleet.read_report()])
    yield from _measure_command(fleet, lab.scale.repeat)


def _play(size: int, weeks: int) -> Fleet:
    fleet = Fleet(size)
    thresholds = gc.get_threshold()
    gc.set_threshold(100_000)  # a collection walks the whole simulated cluster
    try:
        for week in range(1, weeks + 1):
            fleet.play(7)
            print(f"fleet: week {week} of {weeks}, {len(fleet.hits):,} kills", file=sys.stderr)
    finally:
        gc.set_threshold(*thresholds)
    return fleet


def _check_queue(truth: Truth) -> Iterator[Figure]:
    wait = truth.longest_eviction_wait()
    yield Figure("longest wait for an eviction", wait, "days", at_most=MAX_EVICTION_WAIT)
    charts = truth.chart_waits()
    for what, waits, goal in (
        ("a lone fix in a manifest", truth.lone_fix_waits(of_setup=True), MAX_FIX_WAIT),
        ("a lone fix in a program", truth.lone_fix_waits(of_setup=False), MAX_PROGRAM_FIX_WAIT),
        ("the first service of a fixed chart", [min(each) for each in charts], MAX_FIX_WAIT),
        ("its last service", [max(each) for each in charts], None),
    ):
        name = f"confirming {what}, slowest of {len(waits)}"
        if waits:
            yield Figure(name, max(waits), "working days", at_most=goal)
        else:
            yield Figure(f"confirming {what}: never tried", 1, "", at_most=0)
    yield Figure("failures that were not earned", len([*truth.unearned_hits()]), "", at_most=0)
    yield Figure("failures that an owner excluded", len([*truth.excluded_hits()]), "", at_most=0)


def _check_reports(truth: Truth, reports: Sequence[Evidence]) -> Iterator[Figure]:
    reports = [report for report in reports if report.now >= truth.start + _FIRST_ROUND]
    yield Figure("reports after the first four weeks", len(reports), "")
    misordered = sum(not truth.has_charts_first(report) for report in reports)
    yield Figure("  that don't begin with the unfixed charts", misordered, "", at_most=0)
    errors = [report.overview.fixed - truth.count_confirmed(report.now) for report in reports]
    yield Figure("  that count too many fixes", sum(error > 0 for error in errors), "", at_most=0)
    yield Figure("  that count too few", sum(error < 0 for error in errors), "", at_most=0)


def _measure_command(fleet: Fleet, repeat: int) -> Iterator[Figure]:
    compile_templates(text_environment())  # as the image does
    weak = fleet.read_report().overview.counts.needs_fix
    with TemporaryDirectory() as folder, SandboxServer(fleet.cluster, controllers=None) as server:
        file = Path(folder, "fleet.yaml")
        file.write_text(read_live_file(), encoding="utf-8")
        kubeconfig = server.kubeconfig(Path(folder, "kubeconfig"), namespace=NAMESPACE)
        environ = {"KUBECONFIG": str(kubeconfig), "CHAOSD_FILE": str(file)}
        for times in (1, _TIMES_LARGER):
            multiply(fleet, times)
            services = f"{times * len(fleet.services):,} services"
            seconds, text = min(_run_report(environ) for _ in range(repeat))
            if f"{services}: {times * weak:,} need" not in text:
                raise RuntimeError(f"the report is not that of {times} such fleets:\n{text}")
            goal = times * _MAX_REPORT_SECONDS
            yield Figure(f"chaosd report for {services}", seconds, "CPU s", at_most=goal)
            yield Figure("  its length", len(text.splitlines()), "lines", at_most=_MAX_LINES)


def _run_report(environ: Mapping[str, str]) -> tuple[float, str]:
    """Return the CPU seconds of the whole process, and its output."""
    with children.start(*_REPORT, extra_environ=environ, stdout=subprocess.PIPE) as process:
        text = process.stdout.read() if process.stdout else ""
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
    if process.returncode:
        raise RuntimeError(f"chaosd report exited {process.returncode}:\n{text}")
    return usage.ru_utime + usage.ru_stime, text
