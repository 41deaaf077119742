"""Repeats each failed real-time test once, alone, and names those that pass then as flaky."""

import subprocess
import sys
from collections.abc import Sequence

import pytest

MAX_REPEATS = 10
"""More failures than this are no accident, and repeating them would only delay the result."""
_PROPERTY = "repeatable as"


class Repeater:
    """A pytest plugin. ``options`` are what pytest needs to run one of these tests by itself."""

    def __init__(self, options: Sequence[str] = ()) -> None:
        self._options = options
        self._failed: dict[str, None] = {}
        self._has_other_failures = False
        self._lines: list[str] = []

    @pytest.hookimpl(trylast=True)
    def pytest_itemcollected(self, item: pytest.Item) -> None:
        # Properties reach xdist's controller. The ID there may have a suffix that selects nothing.
        if item.get_closest_marker("realtime"):
            item.user_properties.append((_PROPERTY, item.nodeid))

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        self._has_other_failures |= report.failed

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if not report.failed:
            return
        if test := dict(report.user_properties).get(_PROPERTY):
            self._failed[str(test)] = None
        else:
            self._has_other_failures = True

    @pytest.hookimpl(trylast=True)
    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        is_worker = hasattr(session.config, "workerinput")
        if is_worker or not self._failed or session.exitstatus != pytest.ExitCode.TESTS_FAILED:
            return
        if len(self._failed) > MAX_REPEATS:
            self._lines.append(f"NOT REPEATED: more than {MAX_REPEATS} real-time tests failed")
            return
        passes = [self._repeat(test, session.config) for test in self._failed]
        # A run that stopped at its first failures has left other tests out.
        if all(passes) and not self._has_other_failures and not session.shouldfail:
            session.exitstatus = pytest.ExitCode.OK

    def _repeat(self, test: str, config: pytest.Config) -> bool:
        print(f"\nRepeating {test} alone", flush=True)
        command = [sys.executable, "-m", "pytest", "-q", *self._options, test]
        has_passed = subprocess.run(command, cwd=config.rootpath, check=False).returncode == 0
        self._lines.append(
            f"FLAKY: {test} failed, and then passed alone"
            if has_passed
            else f"FAILED TWICE: {test}"
        )
        return has_passed

    def pytest_unconfigure(self) -> None:
        for line in self._lines:
            print(line)
