"""Options and fixtures for all tests."""

import gc
import os
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from hypothesis import HealthCheck, given, settings, strategies

from tests.support.flaky import Repeater
from tests.support.simulations import SimulationGuard
from tests.support.summary import Summary
lazy from tests.real.control_plane import running_control_plane

# A slow machine is no failure, and a run of CI can be repeated as it was.
settings.register_profile(
    "chaosd",
    deadline=None,
    suppress_health_check=[HealthCheck.too_slow],
    derandomize="CI" in os.environ,
    print_blob=True,
)
settings.load_profile("chaosd")

_HERE = Path(__file__).parent
_OPTION_OF_FOLDER = {
    "real": "--real",
    "browser": "--real",
    "e2e": "--e2e",
    "neighbours": "--neighbours",
}


def pytest_addoption(parser: pytest.Parser) -> None:
    """``--real``: what needs a real control plane or a real browser runs too. ``--walks``: every
    request goes wrong (tests/years/test_walk.py). ``--e2e``: tests/e2e runs too.
    ``--neighbours``: tests/neighbours runs too. ``--repeat``: see tests/support/flaky.py."""
    parser.addoption("--real", action="store_true", help="test on a real control plane too")
    parser.addoption("--walks", action="store_true", help="let every request go wrong")
    parser.addoption("--e2e", action="store_true", help="test on the cluster of E2E_KUBECONFIG")
    parser.addoption("--neighbours", action="store_true", help="test beside other controllers")
    parser.addoption("--repeat", action="store_true", help="repeat failed real-time tests once")


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """The folders that need real parts are collected only with their options."""
    option = _OPTION_OF_FOLDER.get(collection_path.name)
    is_left_out = option and not config.getoption(option)
    return True if is_left_out and collection_path.parent == _HERE else None


@pytest.hookimpl(tryfirst=True)
def pytest_itemcollected(item: pytest.Item) -> None:
    """A test with real parts needs real time, and no test that needs real time is quick."""
    folder = item.nodeid.removeprefix("tests/").partition("/")[0]
    if folder in _OPTION_OF_FOLDER or "control_plane" in getattr(item, "fixturenames", ()):
        item.add_marker("realtime")
    if item.get_closest_marker("realtime"):
        item.add_marker("slow")


def pytest_configure(config: pytest.Config) -> None:
    config.pluginmanager.register(Summary(config))
    config.pluginmanager.register(SimulationGuard())
    if config.getoption("--repeat"):
        options = [name for name in set(_OPTION_OF_FOLDER.values()) if config.getoption(name)]
        if seconds := config.getoption("timeout"):
            options.append(f"--timeout={seconds}")
        config.pluginmanager.register(Repeater(options))
    gc.set_threshold(50_000)  # simulations make millions of objects, and hardly any cycles


def pytest_collection_finish(session: pytest.Session) -> None:
    if session.config.getoption("collectonly"):
        # `make test` collects first. In a fresh clone, Hypothesis needs seconds for its table of
        # Unicode, for which some test would be called slow.
        strategies.text().validate()
    # At its first test, Hypothesis asks the collector what refers to its generator of random
    # numbers, and warns if that is frozen.
    given(strategies.none())(lambda _: None)()
    gc.freeze()  # else the collector walks all modules and tests again and again


@pytest.fixture(scope="session")
def control_plane() -> Iterator[Any]:
    """A :class:`tests.real.control_plane.ControlPlane` for all tests of this process."""
    with running_control_plane() as plane:
        yield plane
