"""``make`` says what to install if it finds no Python that is new enough."""

import subprocess
from pathlib import Path

import pytest

from tests.support.missing import find_program

ROOT = Path(__file__).parents[1]


@pytest.mark.parametrize(
    ("arguments", "problem"),
    [((), "found none on the PATH"), (("PYTHON=python3",), "python3 is older or doesn't start")],
)
def test_without_a_usable_python_it_says_what_to_install(tmp_path, arguments, problem):
    python = tmp_path / "python3"
    python.write_text("#!/bin/sh\nexit 1\n")
    python.chmod(0o755)
    command = [find_program("make", "make"), "find-python", *arguments]
    done = subprocess.run(
        command, cwd=ROOT, env={"PATH": str(tmp_path)}, capture_output=True, text=True, check=False
    )
    assert done.returncode == 2
    assert f"chaosd needs Python 3.15 or newer, and {problem}." in done.stderr
    assert "uv python install 3.15" in done.stderr
