"""Keeps tests that depend on real time out of `make test-slow`, which each change must pass."""

import sys
import threading
from collections.abc import Generator
from typing import Any

import pytest

_DEEDS = {
    "socket.connect": "opened a connection",
    "subprocess.Popen": "started a program",
    "time.sleep": "slept",
}
"""Python's audit events that a simulation never causes."""


class SimulationGuard:
    """A pytest plugin. It fails a test that is marked only ``slow``, but uses the real world."""

    def __init__(self) -> None:
        self._is_listening = False
        self._deed: str | None = None

    def _hear(self, event: str, arguments: tuple[Any, ...]) -> None:
        # Other threads may be left over from an earlier test.
        if event in _DEEDS and threading.current_thread() is threading.main_thread():
            is_empty_pause = event == "time.sleep" and not arguments[0]
            if not is_empty_pause:
                self._deed = _DEEDS[event]

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_setup(self, item: pytest.Item) -> None:
        self._deed = None
        # The hook costs time and can't be removed, so a run of the quick tests never gets it.
        if _is_simulation(item) and not self._is_listening:
            sys.addaudithook(self._hear)
            self._is_listening = True

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_call(self, item: pytest.Item) -> Generator[None]:
        yield
        if self._deed and _is_simulation(item):
            advice = "mark it `realtime` instead of `slow`"
            pytest.fail(f"this test {self._deed}, so it is no simulation: {advice}", pytrace=False)


def _is_simulation(item: pytest.Item) -> bool:
    return bool(item.get_closest_marker("slow")) and not item.get_closest_marker("realtime")
