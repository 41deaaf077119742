"""The last lines of a run: what it left out, what was missing, and which tests need a mark."""

import os
from collections import Counter
from collections.abc import Generator, Iterator, Sequence
from typing import Any

import pytest

from tests.support.missing import INSTALL
from tests.support.waiting import pauses

QUICK = "not slow"
"""What `make test` gives to pytest's ``-m``."""
MAX_SECONDS = 3.0
"""How long a quick test may compute, and how long it may wait."""
_MAX_WARNINGS = 5
_WARNINGS = {
    "cpu_seconds": "took {:.1f} s of CPU: make it quicker, or mark it slow",
    "waited_seconds": "waited for {:.1f} s: use virtual time, or mark it realtime",
}


def _cpu_seconds() -> float:
    """Of this process and its finished children. A busy machine hardly changes it."""
    return sum(os.times()[:4])


def describe_skips(reasons: Sequence[str]) -> Iterator[str]:
    """One line for all missing packages, and one for each other reason."""
    missing = [reason.split(f": {INSTALL}") for reason in reasons if INSTALL in reason]
    if missing:
        programs = ", ".join(sorted({what.removeprefix("missing ") for what, _ in missing}))
        packages = " ".join(sorted({package for _, package in missing}))
        yield f"SKIPPED {len(missing)}: missing {programs}: {INSTALL}{packages}"
    for reason, count in sorted(Counter(reasons).items()):
        if INSTALL not in reason:
            yield f"SKIPPED {count}: {reason}"


class Summary:
    """A pytest plugin. With xdist, the workers count and measure, and the controller prints."""

    def __init__(self, config: pytest.Config, max_seconds: float = MAX_SECONDS) -> None:
        self._is_quick = config.getoption("markexpr") == QUICK
        self._max_seconds = max_seconds
        self._counts: dict[str, Any] = getattr(config, "workeroutput", {})
        self._counts["slow"] = 0
        self._began = 0.0

    def pytest_deselected(self, items: Sequence[pytest.Item]) -> None:
        self._counts["slow"] += sum(bool(item.get_closest_marker("slow")) for item in items)

    @pytest.hookimpl(optionalhook=True)
    def pytest_testnodedown(self, node: Any) -> None:
        if hasattr(node, "workeroutput"):  # not if it crashed
            self._counts["slow"] = node.workeroutput["slow"]

    def pytest_runtest_logstart(self) -> None:
        self._began = _cpu_seconds()
        pauses.clear()

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self, item: pytest.Item) -> Generator[None, Any, Any]:
        report = yield
        if report.when == "teardown" and not item.get_closest_marker("static"):
            report.cpu_seconds = _cpu_seconds() - self._began
            report.waited_seconds = sum(pauses)
        return report

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        stats = terminalreporter.stats
        reasons = [skip.longrepr[2].removeprefix("Skipped: ") for skip in stats.get("skipped", ())]
        for line in describe_skips(reasons):
            terminalreporter.line(line, yellow=True)
        if not self._is_quick:
            return
        for figure, warning in _WARNINGS.items():
            costs = [(getattr(each, figure, 0), each.nodeid) for each in stats.get("", ())]
            for seconds, test in sorted(costs, reverse=True)[:_MAX_WARNINGS]:
                if seconds > self._max_seconds:
                    terminalreporter.line(f"WARNING: {test} {warning.format(seconds)}", yellow=True)
        if count := self._counts["slow"]:
            terminalreporter.line(
                f"LEFT OUT {count}: they need real time or a long simulation."
                " `make test-slow test-realtime` runs them"
            )
