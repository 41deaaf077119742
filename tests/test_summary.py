"""The last lines of `make test`."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.summary import QUICK

pytestmark = pytest.mark.realtime

CONFTEST = """
from tests.support.summary import Summary

def pytest_configure(config):
    config.addinivalue_line("markers", "slow")
    config.pluginmanager.register(Summary(config, max_seconds=0.4))
"""
TESTS = """
import time, pytest
from tests.support.missing import find_program
from tests.support.waiting import until

def test_computes():
    end = time.process_time() + 0.5
    while time.process_time() < end: pass

def test_waits():
    answers = iter([False] * 7 + [True])
    until(lambda: next(answers))

@pytest.mark.slow
@pytest.mark.parametrize("row", range(3))
def test_marked(row):
    assert False

@pytest.mark.parametrize("name", ["no-b", "no-a", "no-b"])
def test_needs(name):
    find_program(name, f"{name}-server")
"""


def run(folder: Path, *options: str, **environ: str) -> subprocess.CompletedProcess[str]:
    (folder / "conftest.py").write_text(CONFTEST)
    (folder / "test_some.py").write_text(TESTS)
    command = [sys.executable, "-m", "pytest", "-q", "-p", "xdist.plugin", "-m", QUICK, *options]
    environ |= {"PATH": os.defpath, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    environ["PYTHONPATH"] = str(Path(__file__).parents[1])
    return subprocess.run(
        command, cwd=folder, env=environ, capture_output=True, text=True, check=False
    )


@pytest.mark.parametrize("workers", ["0", "2"])
def test_it_says_what_was_missing_slow_and_left_out(tmp_path: Path, workers: str) -> None:
    done = run(tmp_path, "-n", workers)
    assert done.returncode == 0, done
    *_, skipped, computed, waited, left_out, _ = done.stdout.splitlines()
    assert skipped == (
        "SKIPPED 3: missing no-a, no-b: on Debian, apt-get install no-a-server no-b-server"
    )
    assert computed.startswith("WARNING: test_some.py::test_computes took ")
    assert waited.startswith("WARNING: test_some.py::test_waits waited for ")
    assert left_out.startswith("LEFT OUT 3: ")


def test_in_ci_a_missing_program_fails(tmp_path: Path) -> None:
    assert "3 failed" in run(tmp_path, "-k", "needs", CI="true").stdout
