"""Real-time tests are kept apart from simulations, and only they are repeated."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.flaky import MAX_REPEATS

pytestmark = pytest.mark.realtime

SETTINGS = "[pytest]\nmarkers =\n  slow\n  realtime\n"
CONFTEST = """
from tests.support.flaky import Repeater
from tests.support.simulations import SimulationGuard

def pytest_addoption(parser):
    parser.addoption("--repeat", action="store_true")

def pytest_configure(config):
    config.pluginmanager.register(SimulationGuard())
    if config.getoption("--repeat"):
        config.pluginmanager.register(Repeater())
"""
TESTS = f"""
import socket, subprocess, sys, time, pytest

def count_runs(name):
    with open(name, "a") as runs:
        runs.write("x")
        return runs.tell()

@pytest.mark.realtime
@pytest.mark.xdist_group("group")
def test_flaky():
    assert count_runs("flaky") > 1

@pytest.mark.realtime
def test_broken():
    assert count_runs("broken") > 2

@pytest.mark.slow
def test_simulated():
    assert count_runs("simulated") > 1

@pytest.mark.realtime
@pytest.mark.parametrize("row", range({MAX_REPEATS} + 1))
def test_many(row):
    assert count_runs(f"many{{row}}") > 1

def connect():
    with socket.create_server(("127.0.0.1", 0)) as server:
        socket.create_connection(server.getsockname()).close()

DEEDS = dict(
    connects=connect,
    starts=lambda: subprocess.run([sys.executable, "-V"]),
    sleeps=lambda: time.sleep(0.001),
    computes=lambda: time.sleep(0),
)

@pytest.mark.slow
@pytest.mark.parametrize("deed", DEEDS)
def test_deed_of_a_simulation(deed):
    DEEDS[deed]()

@pytest.mark.slow
@pytest.mark.realtime
@pytest.mark.parametrize("deed", DEEDS)
def test_deed_in_real_time(deed):
    DEEDS[deed]()
"""
FLAKY = "FLAKY: test_some.py::test_flaky failed, and then passed alone"


def run(folder: Path, *options: str) -> tuple[int, list[str]]:
    (folder / "pytest.ini").write_text(SETTINGS)
    (folder / "conftest.py").write_text(CONFTEST)
    (folder / "test_some.py").write_text(TESTS)
    environ = {"PATH": os.defpath, "PYTHONPATH": str(Path(__file__).parents[1])}
    environ |= {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "PYTEST_PLUGINS": "xdist.plugin"}
    command = [sys.executable, "-m", "pytest", "-q", "--repeat", *options]
    done = subprocess.run(
        command, cwd=folder, env=environ, capture_output=True, text=True, check=False
    )
    return done.returncode, done.stdout.splitlines()


@pytest.mark.parametrize("options", [(), ("-n", "1", "--dist", "loadgroup")], ids=["one", "xdist"])
def test_a_flaky_test_passes_and_is_named(tmp_path, options):
    code, lines = run(tmp_path, "-k", "flaky", *options)
    assert (code, lines[-1]) == (0, FLAKY)


def test_a_second_failure_fails_the_run(tmp_path):
    code, lines = run(tmp_path, "-k", "flaky or broken")
    assert (code, lines[-2:]) == (1, [FLAKY, "FAILED TWICE: test_some.py::test_broken"])
    assert (tmp_path / "broken").read_text() == "xx"


def test_a_simulation_is_never_repeated(tmp_path):
    code, lines = run(tmp_path, "-k", "flaky or simulated")
    assert (code, lines[-1]) == (1, FLAKY)
    assert (tmp_path / "simulated").read_text() == "x"


def test_a_file_that_cannot_be_collected_fails_the_run(tmp_path):
    (tmp_path / "test_typo.py").write_text("def")
    assert run(tmp_path, "-k", "flaky", "-n", "1")[0] != 0


@pytest.mark.parametrize("workers", ["0", "1"])
def test_a_run_that_stopped_early_never_passes(tmp_path, workers):
    assert run(tmp_path, "-k", "flaky or broken", "-x", "-n", workers)[0] != 0


def test_many_failures_are_not_repeated(tmp_path):
    code, lines = run(tmp_path, "-k", "many")
    assert (code, lines[-1].partition(":")[0]) == (1, "NOT REPEATED")


def test_a_simulation_that_uses_the_real_world_fails(tmp_path):
    code, lines = run(tmp_path, "-k", "deed")
    failed = [line.split()[1] for line in lines if line.startswith("FAILED ")]
    test = "test_some.py::test_deed_of_a_simulation"
    assert (code, failed) == (1, [f"{test}[{deed}]" for deed in ("connects", "starts", "sleeps")])
    assert any("mark it `realtime` instead of `slow`" in line for line in lines)
