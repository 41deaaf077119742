"""The daemon's threads can decode a kind for the first time concurrently."""

import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.realtime

ROOT = Path(__file__).parents[2]


def test_threads_can_decode_a_kind_for_the_first_time_concurrently() -> None:
    """The ledger, the lease, pods and nodes: no thread fails, and no process crashes."""
    command = [sys.executable, "-m", "tests.daemon.first_use"]
    done = subprocess.run(
        command, cwd=ROOT, capture_output=True, text=True, timeout=150, check=False
    )
    assert done.returncode == 0, done.stderr
